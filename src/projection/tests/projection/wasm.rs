//! Programs in `wasm/v1`.

use std::{fs, path::Path};

use projection::{
    manifest::ProjectionManifest,
    program::{Meta, ProgramError},
    types::Envelope,
};
use serde_json::{Value, json};

use crate::running::{OPERATOR, Running, TENANT};

/// SHA-256 of `wasm/v1`, `wasmtime 48`, the gas limit 2000 in eight bytes, and `account.wasm`.
const HASH: &str = "bb55edb236731d7d";

fn event(id: &str, event_type: &str) -> Value {
    json!({
        "tenant_id": "north", "aggregate_id": id, "aggregate_type": "account",
        "event_type": event_type, "payload": {"amount": 5}, "timestamp": "2026-01-01T00:00:00Z",
    })
}

#[tokio::test]
async fn a_module_folds_events_within_its_limits() {
    let events = [
        ("a", "Deposited"),
        ("a", "Bomb"),
        ("a", "Trap"),
        ("a", "Garbage"),
        ("a", "Outside"),
        ("a", "Huge"),
        ("a", "Viewed"),
        ("a", "Deposited"),
        ("b", "Deposited"),
        ("b", "Closed"),
    ];
    let events = events.map(|(id, kind)| event(id, kind));
    let manifest =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/projection/wasm/manifest.yaml");
    let Some(running) = Running::start(&manifest, &events).await else {
        return;
    };
    assert_eq!(running.get("/info").await["projections"]["binary"], HASH);
    for view_type in ["binary", "text"] {
        let query = ["query", view_type, "--token", TENANT, "--min-seq", "10"];
        let rows = running.until(&query, "balance");
        let row: Value = serde_json::from_str(&rows).expect("one view");
        // `calls` counts in a global and in the memory: both are fresh for each event.
        assert_eq!(row["view"], json!({"balance": 10, "calls": 2}));
        assert_eq!((&row["last_seq"], &row["applied"]), (&json!(8), &json!(2)));
        let records = running.get(&format!("/v1/quarantine/{view_type}")).await;
        let faults = records
            .as_array()
            .unwrap()
            .iter()
            .map(|it| &it["record"]["fault"]);
        let wanted = ["gas", "contract", "contract", "contract", "size"];
        assert_eq!(faults.collect::<Vec<_>>(), wanted);
    }
    running.until(&["verify", "binary", "--token", OPERATOR], " 0 differ");
}

/// Loads a module with `items`, and with `key` as the body of that function.
fn load(items: &str, key: &str) -> Result<ProjectionManifest, String> {
    let module = format!(
        r#"(module {items}
             (func (export "alloc") (param i32) (result i32) (i32.const 1024))
             (func $key (export "key") (param i32 i32) (result i64) {key})
             (func (export "project") (param i32 i32) (result i64) (i64.const 0)))"#
    );
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("m.wat"), module).unwrap();
    let file = folder.path().join("manifest.yaml");
    fs::write(&file, "projections: [{view_type: a, program: m.wat}]").unwrap();
    ProjectionManifest::load(&file).map_err(|error| error.to_string())
}

fn keys(items: &str, key: &str) -> Result<usize, ProgramError> {
    let manifest = load(items, key).unwrap();
    let event = Envelope::decode(event("a", "Any").to_string().as_bytes()).unwrap();
    let meta = Meta {
        stream_seq: 1,
        tenant: &event.tenant_id,
        view_type: &"a".into(),
        view_id: None,
    };
    let keys = manifest.projections()[0].program.keys(&event, &meta);
    keys.map(|keys| keys.len())
}

const MEMORY: &str = r#"(memory (export "memory") 1) (data (i32.const 0) "[\"a\",\"a\"]")"#;
/// The answer at the address 0.
const ANSWER: &str = "(i64.const 9)";

#[test]
fn a_module_with_imports_or_without_its_exports_is_refused() {
    let importing = format!(r#"(import "env" "now" (func)) {MEMORY}"#);
    for (items, key, wanted) in [
        (importing.as_str(), ANSWER, "it imports env.now"),
        ("(memory 1)", ANSWER, "must export its memory"),
        (MEMORY, "(i32.const 0)", "type mismatch"),
        (MEMORY, "(fly)", "cannot read"),
    ] {
        let error = load(items, key).err().unwrap();
        assert!(error.contains(wanted), "{error}");
    }
}

#[test]
fn limits_hold_at_instantiation_and_in_recursion() {
    let simd = format!("(drop (i32x4.splat (i32.const 1))) {ANSWER}");
    assert_eq!(keys(MEMORY, &simd), Ok(1));
    let recursion = keys(MEMORY, "(call $key (i32.const 0) (i32.const 0))");
    std::assert_matches!(recursion, Err(ProgramError::Contract { .. }));
    let looping = format!("{MEMORY} (func $start (loop $on (br $on))) (start $start)");
    assert_eq!(
        keys(&looping, ANSWER),
        Err(ProgramError::Gas { gas_max: 100_000 })
    );
    let large = keys(r#"(memory (export "memory") 1025)"#, ANSWER);
    std::assert_matches!(large, Err(ProgramError::Size { .. }));
}
