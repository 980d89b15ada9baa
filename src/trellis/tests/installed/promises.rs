//! The standard scenarios: the run without a fault, rare work of a node, and what a trial has reached.

mod kinds;

use test_support::{
    machine::{has, is_selected},
    trellis_command::{Printed, TrellisCommand},
};

use crate::{texts_below, with_file};

const SURVIVOR: &str = r#"program = "python3"
args = [
  "-S", "{{ app.dir }}/survivor.py", "{{ values.flaw }}", "{{ node.data }}", "{{ node.http.listen }}",
  { words = "{% for it in nodes if it.name != node.name %}{{ it.http.address }} {% endfor %}" },
]
ports = { http = 8080 }
error = "false"
logs = []
ready = ["GET /ready"]
requests.compact = "POST /compact"
faults.compaction.inject = "POST /compact"
membership = { add = "POST /add/{{ member.id }}", remove = "POST /remove/{{ member.id }}" }
client.write = { request = "PUT /{{ key }}", body = "{{ value }}" }
client.read = "GET /{{ key }}"
client.delete = "DELETE /{{ key }}"
"#;
const KILLS: &str = "cluster = '1 node'\nsurvives = ['kills']";

fn is_runnable() -> bool {
    is_selected() && has(&["python3", "--version"], "apt-get install python3")
}

fn survivor(flaw: &str, promises: &str) -> TrellisCommand {
    changed_survivor(flaw, promises, &[])
}

/// With these replacements in its application file and its program.
fn changed_survivor(flaw: &str, promises: &str, changes: &[(&str, &str)]) -> TrellisCommand {
    let file = format!("{SURVIVOR}values.flaw = '{flaw}'\n[promises]\n{promises}\n");
    let mut texts = [file, include_str!("promises/survivor.py").to_owned()];
    for (old, new) in changes {
        assert!(texts.iter().any(|it| it.contains(old)), "{old}");
        texts = texts.map(|it| it.replace(old, new));
    }
    let trellis = with_file(&texts[0]);
    trellis.write("apps/survivor.py", &texts[1]);
    trellis
}

/// The standard feature, with only the scenarios of these `names`.
fn only_scenarios(trellis: &TrellisCommand, names: &[&str]) -> String {
    let feature = trellis.ok(&["explore", "--app", "mine", "--print"]);
    let is_wanted = |part: &&str| {
        !part.contains("Scenario:")
            || names
                .iter()
                .any(|it| part.contains(&format!("Scenario: {it}\n")))
    };
    let parts: Vec<&str> = feature.split("\n\n").filter(is_wanted).collect();
    parts.join("\n\n")
}

fn explore(trellis: &TrellisCommand, options: &str) -> Printed {
    let line = format!("explore {options} --seed 1 --shrink-for 0s --confirm 1 -j1");
    trellis.call(&line.split(' ').collect::<Vec<_>>())
}

#[test]
fn a_wrong_file_ends_the_search_with_one_message() {
    if !is_runnable() {
        return;
    }
    for (changes, promises, cause) in [
        (&[("/survivor.py", "/missing.py")][..], "", "missing.py"),
        (
            &[("GET /{{ key }}", "GET /x{{ key }}")],
            "largest_value_kib = 0",
            "reads nothing",
        ),
        (
            &[("DELETE /", "PATCH /")],
            "largest_value_kib = 0",
            "a delete of key",
        ),
        (
            &[("DELETE /", "GET /")],
            "largest_value_kib = 0",
            "although it was deleted",
        ),
        (
            &[],
            "during = ['PATCH /compact']\nlargest_value_kib = 0",
            "501",
        ),
    ] {
        let trellis = changed_survivor("none", &format!("{KILLS}\n{promises}"), changes);
        let printed = explore(&trellis, "--app mine");
        printed.assert(2, &["fails without any fault", cause]);
        let all = printed.out + &printed.err;
        assert_eq!(all.matches("FAILED").count(), 1, "{all}");
        assert!(
            !all.contains("scenario 2 of") && !all.contains("small values"),
            "{all}"
        );
    }
}

#[test]
fn an_anomaly_without_a_fault_is_reported_as_that() {
    if !is_runnable() {
        return;
    }
    let keeps_old_value = (
        "        store(entry)\n        copies",
        "        entry[2] and entry[1] in latest or store(entry)\n        copies",
    );
    let trellis = changed_survivor("none", KILLS, &[keeps_old_value]);
    let found = ["a lost write", "It needs no fault", "2 not searched"];
    explore(&trellis, "--app mine").assert(1, &found);
}

#[test]
fn a_store_that_cuts_large_values_gets_small_ones_unless_it_promises_more() {
    if !is_runnable() {
        return;
    }
    let pauses = "cluster = '1 node'\nsurvives = ['pauses']";
    let cuts = [("self.body() if", "self.body()[:255] if")];
    let trellis = changed_survivor("none", pauses, &cuts);
    explore(&trellis, "--app mine --for 0s")
        .assert(0, &["trying again with small values", "no failure in 2"]);
    let trellis = changed_survivor("none", &format!("{pauses}\nlargest_value_kib = 1"), &cuts);
    explore(&trellis, "--app mine").assert(2, &["damaged: its 255 bytes"]);
}

#[test]
fn the_crash_points_of_a_request_come_first_and_a_known_one_is_skipped() {
    if !is_runnable() {
        return;
    }
    let moves = (
        "        self.respond(True)\n",
        "        with lock:\n            path.rename(f'{data}/old')\n            os.rename(f'{data}/old', path)\n        self.respond(True)\n",
    );
    let promises = format!("{KILLS}\nduring = ['POST /compact']");
    let found = [
        "after it next renames \"log\", during POST /compact",
        "Crash points: not searched",
    ];
    let trellis = changed_survivor("none", &promises, &[moves]);
    explore(&trellis, "--app mine --only renames").assert(1, &found);
    let title =
        "a lost write, following the kill of NODE_1 after it renames log, during POST /compact`";
    assert!(texts_below(&trellis.path("")).contains(title));

    let trellis = changed_survivor(
        "none",
        &format!("{promises}\nskip = ['renames log']"),
        &[moves],
    );
    trellis.write(
        "a.feature",
        &only_scenarios(&trellis, &["Crash points during POST /compact"]),
    );
    let printed = explore(
        &trellis,
        "a.feature --all --only old --for 0s --resume table",
    );
    printed.assert(
        0,
        &[
            "as `promises.skip` says",
            "after it next renames \"old\": passed",
        ],
    );
}

#[test]
fn writes_after_a_request_must_survive_a_crash() {
    if !is_runnable() {
        return;
    }
    let keeps_old_file = (
        "        self.respond(True)\n",
        "        with lock:\n            Path(data, 'new').write_bytes(path.read_bytes())\n            Path(data, 'new').rename(path)\n        self.respond(True)\n",
    );
    let promises = format!("{KILLS}\nduring = ['POST /compact']");
    for (changes, code, text) in [
        (&[][..], 0, "no failure"),
        (&[keeps_old_file], 1, "a lost write"),
    ] {
        let trellis = changed_survivor("none", &promises, changes);
        let name = "A crash after POST /compact and more writes";
        trellis.write("a.feature", &only_scenarios(&trellis, &[name]));
        explore(&trellis, "a.feature --all --for 0s").assert(code, &[text]);
    }
}

#[test]
fn a_follower_is_crashed_while_it_catches_up() {
    if !is_runnable() {
        return;
    }
    let changes = [
        ("        time.sleep(0.02)\n", ""),
        (
            "            for entry in news:\n",
            "            if len(news) > 400:\n                Path(data, 'mark').touch()\n                Path(data, 'mark').unlink()\n            for entry in news:\n",
        ),
        (
            "recover()\nsignal",
            "assert not Path(data, 'mark').exists(), 'half a snapshot'\nrecover()\nsignal",
        ),
    ];
    let trellis = changed_survivor(
        "none",
        "cluster = '3 nodes'\nsurvives = ['kills']\nlargest_value_kib = 0",
        &changes,
    );
    trellis.write(
        "a.feature",
        &only_scenarios(&trellis, &["Crash points of a follower that catches up"]),
    );
    let found = [
        "while it catches up",
        "saying \"AssertionError half a snapshot\"",
    ];
    explore(&trellis, "a.feature --all --only mark").assert(1, &found);
}

#[test]
fn a_scenario_whose_fault_meets_no_write_is_not_covered() {
    if !is_runnable() {
        return;
    }
    let trellis = survivor("none", KILLS);
    let scenario = |nodes: usize| {
        format!(
            "Scenario: {nodes} nodes
            Given a cluster of {nodes} nodes
            And I write 3 keys
            When I kill NODE_2
            And I write 7 times, for at most 3 seconds
            And I start NODE_2
            Then no acknowledged write is lost\n"
        )
    };
    trellis.write(
        "a.feature",
        &format!("Feature: F\n{}{}", scenario(2), scenario(3)),
    );
    let expected = [
        "passed; 7 writes during faults",
        "2 nodes: not covered",
        "2 scenarios, 1 not covered",
    ];
    explore(&trellis, "a.feature --all --for 0s").assert(0, &expected);
    trellis.write("a.feature", &format!("Feature: F\n{}", scenario(2)));
    explore(&trellis, "a.feature --all --for 0s").assert(2, &["no write during its fault"]);
}

#[test]
fn a_title_names_the_whole_fault() {
    if !is_runnable() {
        return;
    }
    let trellis = survivor("power losses", KILLS);
    trellis.write_scenario(
        "Given a cluster of 3 nodes
        And I write 3 keys
        When I cut the power of all nodes
        And I start the stopped nodes
        Then every node has every acknowledged write within 1 second",
    );
    trellis.call(&["test"]).assert(1, &["a lost write"]);
    let title = "a lost write, following the power loss of all nodes`";
    assert!(texts_below(&trellis.path("")).contains(title));
}

#[test]
fn a_finding_that_does_not_repeat_has_a_report_without_a_hidden_file() {
    if !is_runnable() {
        return;
    }
    let fails_once = (
        "recover()\nsignal",
        "once = Path(sys.argv[0] + '.once')\nif path.stat().st_size and not once.exists():\n    once.touch()\n    sys.exit('opening\\nfatal: once')\nrecover()\nsignal",
    );
    let trellis = changed_survivor("none", KILLS, &[fails_once]);
    let printed = explore(&trellis, "--app mine");
    printed.assert(1, &["Hit rate: 0 of 1", "its report: "]);
    let all = printed.out + &printed.err;
    let path = all.lines().find_map(|it| it.strip_prefix("its report: "));
    let report = std::fs::read_to_string(trellis.path(path.unwrap())).unwrap();
    assert!(report.contains("The scenario `trial.feature:"), "{report}");
    assert!(
        !report.contains(".explore-") && !all.contains(".explore-"),
        "{report}\n{all}"
    );
    assert_eq!(report.matches("| opening").count(), 1, "{report}");
}

#[test]
fn a_request_of_a_tool_that_touches_no_file_has_no_crash_point() {
    if !is_selected() {
        return;
    }
    let trellis = with_file(&format!(
        "client.write = \"run sh -c 'echo $1 >$0' {{{{ node.data }}}}/{{{{ key }}}} {{{{ value }}}}\"
        client.read = 'run cat {{{{ node.data }}}}/{{{{ key }}}}'
        requests.idle = 'run sleep 0.2'
        [promises]\n{KILLS}\nduring = ['idle']"
    ));
    trellis.write(
        "a.feature",
        &only_scenarios(&trellis, &["Crash points during idle"]),
    );
    explore(&trellis, "a.feature --all")
        .assert(2, &["no call in its data folder before it answered idle"]);
}

#[test]
fn strict_disks_apply_to_each_scenario_with_a_power_loss() {
    if !is_runnable() {
        return;
    }
    let promises = "cluster = '1 node'\nstrict_disks = true\nsurvives = ['power losses']";
    let feature = only_scenarios(&survivor("none", promises), &["Crash points"]);
    assert!(feature.contains("disks\n    And the disks keep only what is synced"));
    explore(
        &survivor("none", &promises.replace("power losses", "kills")),
        "--app mine",
    )
    .assert(2, &["`promises.strict_disks` needs \"power losses\""]);
}

#[test]
fn a_request_without_a_file_call_is_not_covered_by_those_of_the_writer() {
    if !is_runnable() {
        return;
    }
    let trellis = survivor("none", &format!("{KILLS}\nduring = ['GET /ready']"));
    let names = ["No fault", "Crash points during GET /ready"];
    trellis.write("a.feature", &only_scenarios(&trellis, &names));
    explore(&trellis, "a.feature --all").assert(0, &["2 scenarios, 1 not covered"]);
}
