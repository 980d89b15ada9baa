//! The files of `trellis init`, as the language service of the Cucumber extension reads them.

use std::{fs, os::unix::fs::symlink, path::Path};

use serde_json::json;
use test_support::trellis_command::TrellisCommand;
use trellis_harness::{editor_glue, world::TrellisWorld};

use super::{has_cucumber, repository, script};
use crate::trellis;

const GLUE: &str = ".trellis/steps.rs";
const SETTINGS: &str = ".vscode/settings.json";

fn read(trellis: &TrellisCommand, file: &str) -> String {
    fs::read_to_string(trellis.path(file)).unwrap()
}

#[test]
fn the_editor_finds_all_shipped_phrases_and_a_misspelt_one() {
    if !has_cucumber() {
        return;
    }
    let trellis = trellis();
    // A project without applications gets all phrases.
    trellis.ok(&["init", "--editor"]);
    fs::create_dir_all(trellis.path("features")).unwrap();
    for starter in fs::read_dir(repository().join("src/systems/features")).unwrap() {
        let starter = starter.unwrap();
        // It has a phrase of its application file.
        if starter.file_name() == "cosmos.feature" {
            continue;
        }
        fs::copy(
            starter.path(),
            trellis.path("features").join(starter.file_name()),
        )
        .unwrap();
    }
    trellis.write_scenario("Given a cluster of 3 nodes\nWhen I kil NODE_1");
    let printed = script("editor.mjs", [&trellis.path(""), Path::new("I pau")]);
    assert_eq!(
        printed.err,
        "features/a.feature:4: Undefined step: I kil NODE_1\n"
    );
    printed.assert(1, &["completion: I pause {node}"]);

    // The features of the repository, which also use the phrases of its tests.
    symlink(repository(), trellis.path("repository")).unwrap();
    let settings = json!({
        "cucumber.features": ["repository/features/**/*.feature"],
        "cucumber.glue": [GLUE, "repository/tests/support/**/*.rs"],
    });
    trellis.write(SETTINGS, &settings.to_string());
    script("editor.mjs", [&trellis.path(""), Path::new("")]).assert(0, &[": 0 problems"]);
}

#[test]
fn a_run_keeps_the_phrases_that_fit_the_project_up_to_date() {
    let trellis = trellis();
    trellis.ok(&["init", "sleep"]);
    let phrases = read(&trellis, GLUE);
    assert!(phrases.contains("I pause {node}") && !phrases.contains("wallet {string}"));
    assert!(phrases.contains("\n/// When I pause NODE_2\n/// And I resume NODE_2\n"));
    let is_updated = || {
        let printed = trellis.call(&["test", "--list", "features/sleep.feature"]);
        printed.assert(0, &[]);
        printed.err.contains("updated the phrases")
    };
    assert!(!is_updated());

    let app = read(&trellis, "apps/sleep.toml");
    trellis.write(
        "apps/sleep.toml",
        &format!("{app}[phrases]\n'I order tea' = ['I stop NODE_1']"),
    );
    trellis.write_scenario("Given the application is \"devchain\"");
    assert!(is_updated());
    let phrases = read(&trellis, GLUE);
    assert!(phrases.contains("I order tea") && phrases.contains("wallet {string}"));

    trellis.write(GLUE, "// The team's own file.");
    assert!(!is_updated());
    fs::remove_file(trellis.path(GLUE)).unwrap();
    assert!(!is_updated());
}

#[test]
fn init_renews_the_phrases_and_keeps_the_settings_of_the_user() {
    let trellis = trellis();
    let own = "{\n  // Mine.\n  \"editor.tabSize\": 2,\n  \"cucumber.glue\": [\"mine/*.rs\"],\n}\n";
    trellis.write(SETTINGS, own);
    trellis.write(GLUE, "of an earlier version");
    trellis.ok(&["init", "--editor"]);
    assert!(read(&trellis, GLUE).contains("I pause {node}"));
    assert!(!trellis.path("apps").exists() && !trellis.path("trellis.toml").exists());
    let settings = read(&trellis, SETTINGS);
    for part in [
        "// Mine.\n  \"editor.tabSize\": 2,",
        r#"["mine/*.rs", ".trellis/steps.rs"]"#,
    ] {
        assert!(settings.contains(part), "{settings}");
    }
    trellis.ok(&["init", "server"]);
    assert_eq!(read(&trellis, SETTINGS), settings);

    for broken in ["{ \"a\": ", "[]", r#"{ "cucumber.glue": "mine" }"#] {
        trellis.write(SETTINGS, broken);
        let printed = trellis.call(&["init", "--editor"]);
        printed.assert(0, &["cannot update .vscode/settings.json", GLUE]);
        assert_eq!(read(&trellis, SETTINGS), broken);
    }
}

#[cucumber::given(regex = r#"the (?P<colour>red|green) "lamp" is \w+"#)]
fn regular_expression(_: &mut TrellisWorld) {}

#[cucumber::given("the lamp (all of it) is on/off")]
fn literal(_: &mut TrellisWorld) {}

#[cucumber::given(expr = "the \"lamp\" has {int} bulb(s)")]
fn quotes(_: &mut TrellisWorld) {}

#[test]
fn the_editor_finds_each_form_of_a_step_that_a_program_adds() {
    if !has_cucumber() {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "--editor"]);
    trellis.write(GLUE, &editor_glue());
    trellis.write_scenario(
        r#"Given now the red "lamp" is lit
        And the lamp (all of it) is on/off
        And the "lamp" has 2 bulbs
        And the lamp is on"#,
    );
    let printed = script("editor.mjs", [&trellis.path(""), Path::new("")]);
    assert_eq!(
        printed.err,
        "features/a.feature:6: Undefined step: the lamp is on\n"
    );
}
