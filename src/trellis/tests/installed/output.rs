//! The output and the files of a run: secrets, evidence, tags, and commands for pasting.

use std::{fs, process::Command};

use serde_json::{Value, json};
use test_support::trellis_command::{Printed, TrellisCommand};

use super::{SLEEPER, trellis};

/// Its first and last words are searched for.
const SECRET: &str = "FRONT it's \"a&b\" $x\\ é BACK";

fn latest(trellis: &TrellisCommand, file: &str) -> String {
    fs::read_to_string(trellis.path("target/trellis/latest").join(file)).unwrap()
}

fn call_with(trellis: &TrellisCommand, arguments: &[&str], token: &str) -> Printed {
    let mut command = trellis.command(arguments);
    command.env("TOKEN", token).output().unwrap().into()
}

#[track_caller]
fn assert_hidden(trellis: &TrellisCommand, printed: &Printed) {
    assert_hides(trellis, printed, &["FRONT", "BACK"]);
}

#[track_caller]
fn assert_hides(trellis: &TrellisCommand, printed: &Printed, parts: &[&str]) {
    assert!(!parts.is_empty());
    let mut texts = vec![format!("{}{}", printed.out, printed.err)];
    let mut pending = vec![trellis.path("target/trellis/latest")];
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(fs::read_dir(path).unwrap().map(|it| it.unwrap().path()));
        } else if !path.ends_with("node.log") {
            let text = fs::read_to_string(&path).unwrap();
            texts.push(format!("{}: {text}", path.display()));
        }
    }
    for text in texts {
        assert!(!parts.iter().any(|part| text.contains(part)), "{text}");
    }
}

#[test]
fn a_recorded_secret_is_masked_in_every_quoting_and_every_file() {
    let trellis = trellis();
    trellis.write("apps/sleeper.toml", SLEEPER);
    trellis.write("login.json", &json!({ "token": SECRET }).to_string());
    trellis.write_scenario(
        r#"Given a cluster of 1 node
        When I run "cat login.json" on NODE_1
        And I record /token of the answer as secret "token"
        And I run "true {{ token }}" on NODE_1
        And I run "cat login.json" on NODE_1
        Then the answer has /token = other"#,
    );
    let printed = trellis.call(&["test", "-v", "--log", "debug"]);
    printed.assert(1, &["at Then the answer has", "***"]);
    assert_hidden(&trellis, &printed);
    assert!(latest(&trellis, "junit.xml").contains("***"));
}

#[test]
fn a_secret_is_not_shown_for_a_misspelt_pointer_or_as_part_of_a_table() {
    let trellis = trellis();
    trellis.write("apps/sleeper.toml", SLEEPER);
    trellis.write(
        "login.json",
        &json!({ "auth": { "token": SECRET } }).to_string(),
    );
    for (pointer, shown) in [("/oauth", "its keys are: auth"), ("/auth", "it is \"***\"")] {
        trellis.write_scenario(&format!(
            r#"Given a cluster of 1 node
            When I run "cat login.json" on NODE_1
            And I record {pointer} of the answer as secret "auth"
            Then the answer has /auth/token = other"#
        ));
        let printed = trellis.call(&["test"]);
        printed.assert(1, &[shown]);
        assert_hidden(&trellis, &printed);
    }
}

/// A node that logs its secret and ends.
const TALKER: &str = r#"
program = "sh"
args = ["-c", "printf 'bad token %s\n' \"$KEY\"; exit 1"]
env = { KEY = "{{ secrets.token }}" }
secrets = { token = "env(TOKEN)" }
ready = ["log never"]
"#;

#[test]
fn a_secret_of_an_application_is_masked_on_every_way_in() {
    let trellis = trellis();
    trellis.write("apps/talker.toml", TALKER);
    trellis.write_scenario("Given a cluster of 1 node");
    let file =
        "name = 'talk'\nnodes = 1\nrun_for = '60s'\n[[workload]]\ntype = 'restarts'\nevery = '1s'";
    trellis.write("talk.toml", file);
    for arguments in [&["test"][..], &["run", "talk.toml"], &["up", "talker"]] {
        let printed = call_with(&trellis, arguments, SECRET);
        printed.assert(1, &["bad token ***"]);
        assert_hidden(&trellis, &printed);
    }
}

#[test]
fn a_secret_that_is_a_word_or_a_digit_of_the_formats_leaves_them_readable() {
    let trellis = trellis();
    let app = format!("{SLEEPER}secrets = {{ token = 'env(TOKEN)' }}");
    trellis.write("apps/sleeper.toml", &app);
    trellis.write_scenario("Given a cluster of 1 node\nThen 1 node is running");
    for token in ["1", "passed", "\"", "a.feature", "running"] {
        let printed = call_with(&trellis, &["test"], token);
        printed.assert(0, &["1 passed, 0 failed, 0 skipped"]);
        let history = call_with(&trellis, &["history", "--json"], token);
        let history: Value = serde_json::from_str(&history.out).unwrap();
        let attempt = &history["attempts"][0];
        assert_eq!(attempt["scenario"], "features/a.feature:2", "{token}");
        assert_eq!(attempt["status"], "passed", "{token}");
        let events = latest(&trellis, "events.ndjson");
        assert!(events.contains(r#""state":"running""#), "{events}");
    }
}

#[test]
fn a_private_key_that_a_node_logs_stays_in_its_log() {
    let pem = "-----BEGIN PRIVATE KEY-----\nFRONTxxxxxxxxBACK\n-----END PRIVATE KEY-----";
    let copied = "files.own = { from = 'own.pem' }";
    for (key, more) in [("{{ node.tls.key }}", ""), ("{{ node.files }}/own", copied)] {
        let trellis = trellis();
        let talker = SLEEPER.replace(
            "echo up",
            &format!("cat {key} | tee {{{{ app.dir }}}}/seen; echo; echo up"),
        );
        trellis.write("apps/talker.toml", &format!("{talker}{more}"));
        trellis.write("apps/own.pem", pem);
        trellis.write_scenario("Given a cluster of 1 node\nThen NODE_1 is stopped");
        let printed = trellis.call(&["test"]);
        printed.assert(1, &["is running, not stopped"]);
        assert!(latest(&trellis, "run.html").contains("END PRIVATE KEY"));
        let seen = fs::read_to_string(trellis.path("apps/seen")).unwrap();
        let lines = seen
            .lines()
            .filter(|it| !it.starts_with('-') && it.len() > 8);
        assert_hides(&trellis, &printed, &lines.collect::<Vec<_>>());
    }
}

#[test]
fn every_test_case_of_a_run_has_a_name_of_its_own() {
    let trellis = trellis();
    trellis.write("apps/sleeper.toml", SLEEPER);
    for (file, title) in [("a", "S"), ("b", "S"), ("c", "")] {
        let text = format!("Feature: F\nScenario: {title}\nGiven a cluster of 1 node");
        trellis.write(&format!("features/{file}.feature"), &text);
    }
    trellis.ok(&["test"]);
    let junit = latest(&trellis, "junit.xml");
    for (file, name) in [("a", "S"), ("b", "S"), ("c", "line 2")] {
        let case = format!(r#"name="{name}" classname="F (features/{file}.feature)""#);
        assert!(junit.contains(&case), "{junit}");
    }
}

#[test]
fn the_evidence_of_a_declared_scenario_follows_its_step() {
    let trellis = trellis();
    trellis.write_scenario(
        r#"Given the application is "devchain"
        And topology has 2 validators
        When run scenario
        Then scenario should succeed"#,
    );
    let printed = trellis.ok(&["test", "-v"]);
    let expected = "Then scenario should succeed\n        evidence: 2 samples of NODE_1, NODE_2 ";
    assert!(printed.contains(expected), "{printed}");
}

#[test]
fn a_scenario_has_the_tags_of_its_feature_and_rule_in_the_report() {
    let trellis = trellis();
    trellis.write("apps/sleeper.toml", SLEEPER);
    let feature = "@a\nFeature: F\n@b\nRule: R\n@c @a\nScenario: S\nGiven a cluster of 1 node\n";
    trellis.write("features/a.feature", feature);
    trellis.ok(&["test"]);
    let report: Value = serde_json::from_str(&latest(&trellis, "cucumber.json")).unwrap();
    let tags = report[0]["elements"][0]["tags"].as_array().unwrap();
    let names: Vec<&Value> = tags.iter().map(|tag| &tag["name"]).collect();
    assert_eq!(names, ["@a", "@b", "@c"]);
}

#[test]
fn a_shell_reads_the_paths_of_the_command_to_run_again() {
    let trellis = trellis();
    trellis.write("apps/sleeper.toml", SLEEPER);
    let (config, feature) = ("qa's $HOME.toml", "features/(a);b's&.feature");
    trellis.write(config, "");
    let steps = "Given a cluster of 1 node\nThen NODE_1 is stopped";
    trellis.write(feature, &format!("Feature: F\nScenario: S\n{steps}"));
    let printed = trellis.call(&["test", "--config", config]);
    let (_, again) = printed.out.split_once("run again: trellis ").unwrap();
    let script = format!("printf '%s\\n' {}", again.lines().next().unwrap());
    let mut shell = Command::new("sh");
    shell.args(["-c", &script]).current_dir(trellis.path(""));
    let words = Printed::from(shell.output().unwrap()).out;
    assert_eq!(words, format!("test\n--config\n{config}\n{feature}:2\n"));
}

#[test]
fn a_credential_of_the_settings_or_of_a_table_is_masked() {
    let trellis = trellis();
    let url = "http://127.0.0.1:9";
    let credential = "credential = { bearer = { token_env = 'TOKEN' } }";
    let settings = format!("[nodes.FAR]\nendpoints = {{ http = '{url}' }}\n{credential}");
    trellis.write("trellis.toml", &settings);
    let own = format!("| node | url | token |\n| NEAR | {url} | env(TOKEN) |");
    for table in ["| node |\n| FAR |", &own] {
        trellis.write_scenario(&format!("Given external nodes:\n{table}\nThen say sesame"));
        call_with(&trellis, &["test", "--app", "devchain"], "sesame").assert(2, &["say ***"]);
    }
}

#[test]
fn quoted_log_lines_have_no_colour_codes() {
    for command in [
        "args = ['{{ app.dir }}/fails']",
        "init = ['run sh {{ app.dir }}/fails']",
    ] {
        let trellis = super::with_file(&format!("program = 'sh'\nready = ['log up']\n{command}"));
        trellis.write("apps/fails", "echo '\x1b[31mERROR\x1b[0m no peer'; exit 1");
        trellis.write_scenario("Given a cluster of 1 node");
        trellis.call(&["test"]).assert(1, &["| ERROR no peer"]);
    }
}
