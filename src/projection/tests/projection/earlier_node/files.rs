//! Settings and manifests, their versions, and `QueryEngine`.

use std::{collections::BTreeMap, fs, process::Stdio, sync::Arc, time::Duration};

use projection::{
    manifest::ProjectionManifest,
    query::{Query, QueryError, QueryLimits},
    settings::{Cutover, Settings},
    storage::ViewStore,
};
use serde_json::{Value, json};

use super::{Running, STREAM, assert_fails, eventually, projection, read, sample, server_with};

fn load(file: Option<&str>, variables: &[(&str, &str)]) -> Result<Settings, String> {
    let variables = variables.iter();
    let variables = variables.map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
    let settings = Settings::load(file.map(sample).as_deref(), &variables.collect());
    settings.map_err(|error| error.to_string())
}

fn first_words(text: &str) -> Vec<&str> {
    text.lines().filter_map(|it| it.split(' ').next()).collect()
}

#[test]
fn every_earlier_setting_is_read_from_files_and_variables() {
    let written: BTreeMap<String, Value> = serde_saphyr::from_str(&read("settings.yaml")).unwrap();
    let listed = read("settings.txt");
    let mut listed = first_words(&listed);
    listed.sort_unstable();
    assert_eq!(written.keys().collect::<Vec<_>>(), listed);

    let settings = load(Some("settings.yaml"), &[]).unwrap();
    assert_eq!(settings.batch_delay, Duration::from_millis(20));
    assert_eq!(settings.shutdown_timeout, Duration::from_secs(9));
    assert_eq!(settings.cutover, Cutover::Command);
    assert_eq!(settings.keep_old, Duration::from_hours(2));
    assert_eq!(settings.query_timeout, Duration::from_secs(3));
    assert_eq!(settings.quarantine_events_max, 777);
    assert_eq!(settings.memory_max, 48 << 20);
    assert_eq!(settings.ready_lag_max, None);
    assert_eq!(settings.subjects, ["ev.*.>"]);
    assert_eq!(settings.group, "leases-group");

    let variables = written.iter().map(|(key, value)| {
        let value = value.get(0).unwrap_or(value);
        let text = value.as_str().map_or(value.to_string(), str::to_owned);
        (format!("PROJECTION_{}", key.to_uppercase()), text)
    });
    let same = Settings::load(None, &variables.collect()).unwrap();
    assert_eq!(same, settings);
}

#[test]
fn a_variable_overrides_the_file_under_either_name() {
    let current = ("PROJECTION_SHUTDOWN_TIMEOUT", "1s");
    let settings = load(Some("settings.yaml"), &[current]).unwrap();
    assert_eq!(settings.shutdown_timeout, Duration::from_secs(1));
    let error = load(Some("node.yaml"), &[current, ("PROJECTION_GRACE", "2s")]).unwrap_err();
    assert!(
        error.contains("earlier name of shutdown_timeout"),
        "{error}"
    );
    let error = load(Some("node.yaml"), &[("PROJECTION_GAS_MAX", "much")]).unwrap_err();
    assert!(error.contains("invalid setting gas_max"), "{error}");
}

#[test]
fn ignored_settings_cause_one_warning_without_values() {
    let output = projection("--settings settings.yaml check")
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let warning = String::from_utf8(output.stderr).unwrap();
    assert_eq!(warning.lines().count(), 1, "{warning}");
    for named in ["lanes", "query_cursor_secret", "indexes", "leases-group"] {
        assert!(warning.contains(named), "{warning}");
    }
    for absent in ["cursor-secret", "gas_max", "grace"] {
        assert!(!warning.contains(absent), "{warning}");
    }
}

#[test]
fn the_highest_generation_of_a_type_counts() {
    let manifest = ProjectionManifest::load(&sample("generations.yaml")).unwrap();
    let tables = manifest.projections().iter().map(|it| it.table.to_string());
    assert_eq!(tables.collect::<Vec<_>>(), ["last@2"]);
}

#[test]
fn a_newer_version_is_refused_before_its_unknown_keys() {
    let folder = tempfile::tempdir().unwrap();
    let check = |settings: &str, manifest: &str| {
        let write = |name, start: &str| {
            fs::write(folder.path().join(name), format!("{start}\n{}", read(name))).unwrap();
        };
        write("node.yaml", settings);
        write("manifest.yaml", manifest);
        let mut command = projection("check --settings node.yaml");
        command.current_dir(folder.path()).output().unwrap()
    };
    assert!(check("version: 1", "version: 1").status.success());
    let (newer, advice) = ("future: 1\nversion: 2", "has version 2, and this program");
    assert_fails(&check(newer, ""), &format!("node.yaml: the file {advice}"));
    assert_fails(
        &check("", newer),
        &format!("manifest.yaml: the file {advice}"),
    );
    assert_fails(&check("version: 0", ""), "invalid version 0");
    assert_fails(&check("", "version: one"), "invalid version \"one\"");
}

#[test]
fn settings_lists_what_the_node_accepts_and_help_hides_it() {
    let error = load(None, &[("PROJECTION_NONE", "1")]).unwrap_err();
    let (_, accepted) = error.split_once("expected one of ").unwrap();
    let accepted: Vec<_> = accepted.split('`').skip(1).step_by(2).collect();
    let output = |line| String::from_utf8(projection(line).output().unwrap().stdout).unwrap();
    assert_eq!(first_words(&output("settings")), accepted);
    let help = output("--help");
    assert!(
        help.contains("accept-gap") && !help.contains("rollback"),
        "{help}"
    );
    assert_fails(&projection("status --jsno").output().unwrap(), "'--json'");
}

#[tokio::test]
async fn a_node_without_http_exits_with_3_when_its_projection_halts() {
    let Some(nats) = server_with(&read("events.ndjson")).await else {
        return;
    };
    let folder = tempfile::tempdir().unwrap();
    let manifest = folder.path().join("manifest.yaml");
    let halting = read("manifest.yaml").replace("indexes: [balance]", "poison: halt");
    fs::write(&manifest, halting).unwrap();
    let mut command = projection("--settings node.yaml run");
    command
        .env("PROJECTION_HTTP_LISTEN", "none")
        .env("PROJECTION_NATS_URL", nats.url())
        .env("PROJECTION_STREAM", &*STREAM)
        .env("PROJECTION_GROUP", &*STREAM)
        .env("PROJECTION_MANIFEST", manifest)
        .env("PROJECTION_STORAGE_PATH", folder.path().join("views"));
    let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
    let deadline = std::time::Instant::now() + super::WITHIN / 2;
    eventually(async || {
        if std::time::Instant::now() > deadline {
            child.kill().unwrap();
        }
        let ended = child.try_wait().unwrap();
        ended.map(drop).ok_or("the node runs".to_owned())
    })
    .await;
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    assert_fails(&output, "projection drop account 3");
    let log = String::from_utf8(output.stderr).unwrap();
    assert_eq!(log.matches("ignoring settings").count(), 1, "{log}");
    assert!(!log.contains("address="), "{log}");
}

#[tokio::test]
async fn a_halted_projection_continues_after_an_earlier_drop() {
    let folder = tempfile::tempdir().unwrap();
    let manifest = folder.path().join("manifest.yaml");
    let halting = read("manifest.yaml").replace("indexes: [balance]", "poison: halt");
    let other = read("generations.yaml");
    let (_, other) = other.split_once("projections:\n").unwrap();
    fs::write(&manifest, halting + other).unwrap();
    let (changes, events) = (json!({"manifest": manifest}), read("events.ndjson"));
    let Some(running) = Running::start("node.yaml", changes, &events, "last").await else {
        return;
    };
    for sequence in [3, 7] {
        eventually(async || {
            let line = format!("--settings node.yaml quarantine drop account {sequence}");
            let output = running.run(&line);
            output
                .status
                .success()
                .then_some(())
                .ok_or(format!("{output:?}"))
        })
        .await;
    }
    let line = "--settings node.yaml query account --tenant north --id a --min-seq 7";
    eventually(async || {
        let output = running.run(line);
        let is_applied = output.stdout == b"a\t{\"balance\":7}\n";
        is_applied.then_some(()).ok_or(format!("{output:?}"))
    })
    .await;
}

#[tokio::test]
#[expect(deprecated, reason = "the earlier API is the subject")]
async fn the_query_engine_answers_from_a_store() {
    use projection::query::{Consistency, CursorKey, QueryEngine};

    let Some(running) = Running::recorded().await else {
        return;
    };
    assert!(running.node.stop().success());
    let store = ViewStore::open(&running.folder.path().join("views"), 16 << 30).unwrap();
    let manifest = ProjectionManifest::load(&sample("manifest.yaml")).unwrap();
    let key = CursorKey::of_secret("secret");
    let engine = QueryEngine::new(manifest, Arc::new(store), QueryLimits::default(), key);

    let (north, south) = ("north".into(), "south".into());
    let query =
        br#"{"view": "account", "filter": {"balance": {"lt": 5}}, "consistency": {"min_seq": 7}}"#;
    let answer = engine
        .query(&north, &Query::from_json(query).unwrap())
        .await
        .unwrap();
    let ids: Vec<_> = answer.rows.iter().map(|row| row.id.as_str()).collect();
    assert_eq!(ids, ["b", "c"]);
    let (id, mut consistency) = ("a".into(), Consistency::default());
    let got = engine.get(&south, "account", &id, None, &consistency).await;
    assert_eq!(got.unwrap().row.unwrap().view, json!({"balance": 11}));
    consistency.min_seq = Some(8);
    let behind = engine.get(&south, "account", &id, None, &consistency).await;
    assert!(matches!(
        behind,
        Err(QueryError::Behind { checkpoint: 7, .. })
    ));
    let unknown = Query::from_value(&json!({"view": "missing"})).unwrap();
    let unknown = engine.query_now(&north, &unknown);
    assert!(matches!(unknown, Err(QueryError::UnknownView { .. })));
}
