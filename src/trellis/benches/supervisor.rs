//! The writes a second of etcd and PostgreSQL under the supervisor, to those without it.
//!
//! `cargo bench -p trellis --all-features --bench supervisor`. After `--`, the path of an installed command replaces the one that cargo builds.
//! Each server has one client, which waits for each write. The two modes run in turns, so that load on the machine affects both.

mod command;

use std::fs;

use serde_json::Value;
use test_support::trellis_command::TrellisCommand;

const ROUNDS: usize = 7;
const WRITES: u32 = 3_000;

const ETCD: &str = include_str!("../../../fixtures/durability/apps/etcd.toml");
const POSTGRES: &str = include_str!("../../../fixtures/durability/apps/postgres.toml");

fn main() {
    let pgbench = format!(
        r#"I run "{{{{ values.bin }}}}/pgbench -n -t {WRITES} -f insert.sql postgres://postgres@{{{{ node.client.address }}}}" on NODE_1"#
    );
    for (name, file, step) in [
        ("etcd", ETCD, format!("I write {WRITES} keys")),
        ("postgres", POSTGRES, pgbench),
    ] {
        let trellis = TrellisCommand::new(command::measured()).without_root();
        trellis.write(&format!("apps/{name}.toml"), file);
        trellis.write(
            "insert.sql",
            "insert into kv values (gen_random_uuid(), 'value')",
        );
        // A later step is enough to have the node traced from its start.
        let ends = ["I kill NODE_1", "I cut the power of NODE_1"];
        let rounds: Vec<_> = (0..ROUNDS)
            .map(|_| ends.map(|end| rate(&trellis, &step, end)))
            .collect();
        let [plain, traced] = [0, 1].map(|mode| median(rounds.iter().map(|it| it[mode]).collect()));
        let ratio = traced / plain;
        println!("{name}: {plain:.0} writes a second, traced {traced:.0}, ratio {ratio:.2}");
    }
}

/// The writes a second of `step`, in a scenario that ends with `end`.
fn rate(trellis: &TrellisCommand, step: &str, end: &str) -> f64 {
    trellis.write_scenario(&format!(
        "Given a cluster of 1 node\nAnd I write 1 key\nWhen {step}\nAnd {end}"
    ));
    trellis.ok(&["test"]);
    let events = fs::read_to_string(trellis.path("target/trellis/latest/events.ndjson"));
    let events = events.expect("a run has events");
    let mut events = events.lines().flat_map(serde_json::from_str::<Value>);
    let finished = events.find(|it| it["type"] == "step_finished" && it["text"] == step);
    let duration_us = finished.and_then(|it| it["duration_us"].as_f64());
    f64::from(WRITES) * 1e6 / duration_us.expect("the step has run")
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
