//! The JSON Schemas, with an independent validator.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use test_support::{machine::has, trellis_command::TrellisCommand};

use super::trellis;

/// Debian's, which has its packages.
const PYTHON: &str = "/usr/bin/python3";
/// Prints the first error of each file.
const VALIDATE: &str = "
import json, sys, tomllib, jsonschema
schema = json.load(open(sys.argv[1]))
jsonschema.Draft7Validator.check_schema(schema)
for file in sys.argv[2:]:
    errors = jsonschema.Draft7Validator(schema).iter_errors(tomllib.load(open(file, 'rb')))
    for error in list(errors)[:1]:
        print(file, error.message)
";

fn errors(trellis: &TrellisCommand, kind: &str, files: &[PathBuf]) -> String {
    let schema = trellis.path(&format!(".trellis/{kind}.schema.json"));
    let mut python = Command::new(PYTHON);
    let output = python
        .args(["-c", VALIDATE])
        .arg(schema)
        .args(files)
        .output();
    let output = output.unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn files_in(folder: &str) -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .join(folder);
    let files = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path());
    let files = files.filter(|it| it.extension().is_some_and(|end| end == "toml"));
    let files: Vec<PathBuf> = files.collect();
    assert!(!files.is_empty());
    files
}

#[test]
fn init_links_each_file_to_the_schema_that_the_command_prints() {
    let trellis = trellis();
    trellis.ok(&["init", "server"]);
    for (file, kind) in [
        ("apps/server.toml", "application"),
        ("trellis.toml", "settings"),
    ] {
        let text = fs::read_to_string(trellis.path(file)).unwrap();
        let link = text.lines().next().unwrap().strip_prefix("#:schema ");
        let schema = fs::read_to_string(trellis.path(file).with_file_name(link.unwrap()));
        assert_eq!(schema.unwrap(), trellis.ok(&["schema", kind]));
    }
}

#[test]
fn the_schemas_accept_our_files_and_refuse_mistakes() {
    let probe = [PYTHON, "-c", "import jsonschema, tomllib"];
    if !has(&probe, "apt-get install python3-jsonschema") {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "server"]);
    let settings = "[run]\nports = '1-2'\nretry_after = '1s'\n[nodes.A]\nurl = 'http://a'";
    trellis.write("more.toml", settings);
    for (kind, files) in [
        ("application", files_in("src/systems/apps")),
        ("application", files_in("fixtures/apps")),
        ("scenario", files_in("fixtures/scenarios")),
        (
            "settings",
            vec![trellis.path("trellis.toml"), trellis.path("more.toml")],
        ),
    ] {
        assert_eq!(errors(&trellis, kind, &files), "");
    }
    for (kind, text, expected) in [
        ("application", "redy = []", "'redy' was unexpected"),
        (
            "application",
            "kinds.a.args = 'b'",
            "is not of type 'array'",
        ),
        ("application", "stop.singal = 'INT'", "singal"),
        (
            "application",
            "chain.head = 'GET /'",
            "{'head': 'GET /'} is not valid",
        ),
        ("scenario", "nodes = 3", "'run_for' is a required property"),
        (
            "scenario",
            "run_for = '1s'\n[[workload]]\ntype = 'kill'",
            "kill",
        ),
        ("settings", "run.color = 'red'", "red"),
    ] {
        trellis.write("wrong.toml", text);
        let errors = errors(&trellis, kind, &[trellis.path("wrong.toml")]);
        assert!(errors.contains(expected), "{text}: {errors}");
    }
}
