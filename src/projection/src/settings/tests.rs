//! Tests of settings.

use super::*;

const REQUIRED: [(&str, &str); 3] = [
    ("PROJECTION_STREAM", "EVENTS"),
    ("PROJECTION_STORAGE_PATH", "/data"),
    ("PROJECTION_MANIFEST", "manifest.yaml"),
];

fn load(name: &str, text: &str, variables: &[(&str, &str)]) -> Result<Settings, SettingsError> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join(name);
    fs::write(&file, text).unwrap();
    let variables = variables.iter();
    let variables = variables.map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
    Settings::load(Some(&file), &variables.collect())
}

#[track_caller]
fn check_error(text: &str, variables: &[(&str, &str)], wanted: &str) {
    let error = load("p.yaml", text, variables).unwrap_err().to_string();
    assert!(error.contains(wanted), "{wanted:?} is not in {error:?}");
    assert!(!error.contains("s3cret"), "{error}");
}

#[test]
fn yaml_toml_and_json_have_the_same_settings() {
    let yaml = "stream: EVENTS\nstorage_path: /data\nmanifest: m.yaml\nsubjects: [ev.>]\nbatch_delay: 20ms\nmemory_max: 64MiB\ncopies: 2\n";
    let toml = "stream = 'EVENTS'\nstorage_path = '/data'\nmanifest = 'm.yaml'\nsubjects = ['ev.>']\nbatch_delay = '20ms'\nmemory_max = '64MiB'\ncopies = 2\n";
    let json = r#"{"stream":"EVENTS","storage_path":"/data","manifest":"m.yaml","subjects":["ev.>"],"batch_delay":"20ms","memory_max":67108864,"copies":2}"#;
    let read = load("p.yaml", yaml, &[]).unwrap();
    assert_eq!(read.batch_delay, Duration::from_millis(20));
    assert_eq!(read.memory_max, 64 << 20);
    assert_eq!(load("p.toml", toml, &[]).unwrap(), read);
    assert_eq!(load("p.json", json, &[]).unwrap(), read);
}

#[test]
fn variables_override_the_file() {
    let variables = [
        ("PROJECTION_STREAM", "EVENTS"),
        ("PROJECTION_SUBJECTS", "a.>, b.>"),
        ("PROJECTION_MULTI_TENANT", "true"),
        ("PROJECTION_READY_LAG_MAX", "7"),
        ("PROJECTION_STORAGE_BYTES_MAX", "1GiB"),
        ("PROJECTION_QUERY_TOKENS", "t1=north,t2=south"),
        ("PROJECTION_SETTINGS", "p.yaml"),
        ("HOSTNAME", "machine.local"),
    ];
    let yaml = "stream: OTHER\nstorage_path: /data\nmanifest: m.yaml\n";
    let read = load("p.yaml", yaml, &variables).unwrap();
    assert_eq!((&*read.stream, &*read.node), ("EVENTS", "machine-local"));
    assert_eq!(read.subjects, ["a.>", "b.>"]);
    assert_eq!((read.multi_tenant, read.ready_lag_max), (true, Some(7)));
    assert_eq!(read.storage_bytes_max, 1 << 30);
    assert_eq!(read.query_tokens.0.len(), 2);
}

#[test]
fn an_invalid_setting_is_reported_with_the_expected_form() {
    check_error(
        "strem: A\n",
        &REQUIRED,
        "unknown field `strem`, expected one of",
    );
    check_error("copies: many\n", &REQUIRED, "invalid setting copies");
    check_error("batch_delay: 5\n", &REQUIRED, "invalid setting batch_delay");
    check_error("node: a.b\n", &REQUIRED, "node: expected letters");
    check_error(
        "",
        &REQUIRED[..1],
        "missing settings: storage_path, manifest",
    );
    let tokens = [&REQUIRED[..], &[("PROJECTION_QUERY_TOKENS", "s3cret")]].concat();
    check_error("", &tokens, "invalid setting query_tokens");
    let error = load("p.ini", "", &REQUIRED).unwrap_err().to_string();
    assert!(error.contains("ends in .yaml, .toml or .json"), "{error}");
}

#[test]
fn a_subject_with_a_placeholder_is_refused() {
    for subject in ["events.{region}.>", "events.${TENANT}"] {
        let text = format!("subjects: ['audit.*', '{subject}']\n");
        check_error(&text, &REQUIRED, &format!("subjects: {subject} has braces"));
    }
}

#[test]
fn secrets_are_not_shown() {
    let settings = Settings {
        query_tokens: Tokens([("s3cret".to_owned(), "north".into())].into()),
        operator_token: Some(Secret("s3cret".into())),
        ..Settings::default()
    };
    assert!(!format!("{settings:?}").contains("s3cret"));
}

/// The manual lists all settings, with the names that the node accepts.
#[test]
fn the_manual_lists_all_settings() {
    let error = load("p.yaml", "none: 1\n", &[]).unwrap_err().to_string();
    let (_, expected) = error.split_once("expected one of ").unwrap();
    let expected: Vec<_> = expected.split('`').skip(1).step_by(2).collect();
    let manual = include_str!("../../../../docs/src/projection/run.md");
    let rows = manual.lines().filter_map(|line| line.strip_prefix("| `"));
    let listed: Vec<_> = rows.filter_map(|row| row.split('`').next()).collect();
    assert_eq!(listed, expected);
}
