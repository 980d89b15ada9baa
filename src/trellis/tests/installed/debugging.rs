//! What a failure leaves to examine, and runs against a cluster that stays up.

use std::{fs, process::Command};

use serde_json::Value;
use test_support::{
    machine::has,
    trellis_command::{Printed, TrellisCommand, is_alive},
};

use super::{SLEEPER, assert_steps, texts_below, with_file};

pub(crate) const CLUSTER: &str = "Given a cluster of 1 api and 1 worker node";

/// Nodes without ports over a database. Each writes a file, and logs what is written to its pipe `say`.
pub(crate) fn product() -> TrellisCommand {
    let node = r#"program = 'sh'
        args = ['-c', 'cd "$0"; echo row >table.log; [ -p say ] || mkfifo say; exec 3<>say; echo up; exec cat <&3', '{{ node.data }}']
        ready = ['log up']"#;
    let trellis = with_file(&format!(
        "{node}\nneeds.db = 'needs/db.toml'\nalarms.fail = ['on fire']\nkinds.api.env.KIND = 'api'\nkinds.worker.env.KIND = 'worker'"
    ));
    trellis.write("apps/needs/db.toml", node);
    trellis.write(
        "say",
        r#"folder=$1; shift; printf '%s\n' "$@" >"$folder/say""#,
    );
    trellis
}

#[test]
fn a_failure_shows_the_first_error_in_each_format() {
    let errors = [
        r#"{"level":"error","msg":"no cache"}"#,
        "E0105 12:00:00 main.go:1] no cache",
        "[ERR] no cache",
        "Error opening the cache",
    ];
    for error in errors {
        let trellis = with_file(&format!(
            "program = 'sh'\nargs = ['-c', 'printf \"%s\\n\" \"$@\"; exec sleep 1000', 'sh', 'level=info msg=ERROR', '{error}', 'up']\nready = ['log up']"
        ));
        let steps = "Given a cluster of 1 node\nThen NODE_1 is stopped";
        let shown = format!("NODE_1 (first error): {error}");
        assert_steps(&trellis, steps, 1, &[&shown]);
    }
}

#[test]
fn a_harmless_line_that_mentions_an_error_comes_after_errors_and_warnings() {
    let steps = format!(
        r#"{CLUSTER}
        When I stop DB
        And I run "sh say {{{{ node.data }}}} 'level=info error=<nil>' 'level=warn slow' '[ERR] store gone'" on NODE_1
        Then NODE_1 logs "store gone" within 30 seconds
        And 5 nodes are running"#
    );
    let lines = [
        "[ERR] store gone",
        "level=warn slow",
        "level=info error=<nil>",
    ];
    let shown = lines.map(|line| format!("NODE_1 (api, since the fault): {line}"));
    assert_steps(&product(), &steps, 1, &[&shown.join(" ")]);
}

#[test]
fn a_failure_shows_kinds_dependencies_and_what_was_logged_since_the_fault() {
    let trellis = product();
    trellis.write_scenario(&format!(
        r#"{CLUSTER}
        When I run "sh say {{{{ node.data }}}} 'ERROR no cache yet' 'served 1'" on NODE_1
        Then NODE_1 logs "served 1" within 30 seconds
        When I run "sh say {{{{ node.data }}}} 'ERROR still starting' accepting" on DB
        Then DB logs "accepting" within 30 seconds
        When I stop DB
        And I run "sh say {{{{ node.data }}}} 'served 2' reconnecting 'WARN store gone' 'served 3'" on NODE_1
        Then NODE_1 logs "served 3" within 30 seconds
        And 5 nodes are running"#
    ));
    let printed = trellis.call(&["test"]);
    printed.assert(1, &[
        "DB stopped (suspect), NODE_1 (api) running, NODE_2 (worker) running",
        "DB managed (local) owned stopped - ",
        "logs: NODE_1 (api, since the fault): WARN store gone NODE_1 (api, since the fault): reconnecting DB (last line): accepting",
    ]);
    assert!(!printed.out.contains("unused"), "{printed:?}");
    let page = texts_below(&trellis.path("target/trellis/latest/run.html"));
    assert!(page.contains(r#""NODE_2":["worker"]"#));
}

#[test]
fn data_is_kept_on_request_and_nothing_pauses_without_a_terminal() {
    let trellis = product();
    trellis.write_scenario(&format!(
        "{CLUSTER}\nThen 5 nodes are running\nScenario: T\n{CLUSTER}"
    ));
    let printed = trellis.call(&["test", "--keep-data", "--pause-on-failure"]);
    printed.assert(1, &["no effect without a terminal", "1 passed, 1 failed"]);
    let folder = printed
        .out
        .lines()
        .find_map(|it| it.strip_prefix("  | data: "));
    let folder = trellis.path(folder.unwrap());
    for node in ["NODE_1", "NODE_2", "DB"] {
        assert_eq!(texts_below(&folder.join(node).join("table.log")), "row\n");
    }
    let beside = fs::read_dir(folder.with_file_name("")).unwrap();
    assert_eq!(beside.count(), 2, "only the failure and its data are kept");
    trellis.assert_clean();
}

#[test]
fn data_that_does_not_fit_on_the_disk_costs_neither_the_verdict_nor_the_reports() {
    if !has(
        &["unshare", "-rm", "true"],
        "install util-linux, and allow user namespaces",
    ) {
        return;
    }
    let fill = "head -c 5000000 /dev/zero >{{ node.data }}/table; echo up";
    let trellis = with_file(&SLEEPER.replace("echo up", fill));
    trellis.write_scenario("Given a cluster of 1 node\nThen 5 nodes are running");
    let script = r#"mkdir small && mount -t tmpfs -o size=8m none small || exit
        "$0" test --keep-data --out small; echo "exit code $?"
        echo "copies: $(find small -name table | wc -l)"; grep -o '<failure' small/latest/junit.xml"#;
    let mut call = Command::new("unshare");
    call.args(["-rm", "sh", "-c", script, env!("CARGO_BIN_EXE_trellis")]);
    call.current_dir(trellis.path(""))
        .env("TRELLIS_STATE", trellis.state());
    let parts = [
        "kind: violation",
        "data: not kept",
        "No space left",
        "exit code 1",
        "copies: 0",
    ];
    Printed::from(call.output().unwrap()).assert(0, &parts);
}

#[test]
fn a_run_against_a_cluster_that_is_up_waits_for_its_dependencies() {
    let trellis = with_file(&format!("{SLEEPER}\nneeds.db = 'needs/db.toml'"));
    let database = "program = 'sleep'\nargs = ['1000']\nready = ['run sh {{ app.dir }}/probe']";
    trellis.write("apps/needs/db.toml", database);
    // It fails once for each of these files.
    let probe = r#"for file in "${0%/*}"/busy-*; do ! rm "$file"; exit; done"#;
    trellis.write("apps/needs/probe", probe);
    let up = trellis.up(&["mine", "--nodes", "1"]);
    let attached = "Given the attached cluster \"up:mine\"\nAnd the nodes are ready";
    for (given, call) in [
        (
            "Given a cluster of 1 node",
            &["test", "--against", "up:mine"][..],
        ),
        (attached, &["test"]),
    ] {
        for number in 1..=3 {
            trellis.write(&format!("apps/needs/busy-{number}"), "");
        }
        trellis.write_scenario(&format!(
            "{given}\nWhen I run \"test ! -e apps/needs/busy-3\" on NODE_1"
        ));
        trellis.call(call).assert(0, &["1 passed"]);
    }
    trellis.ok(&["down"]);
    up.wait();
}

#[test]
fn commands_and_features_use_a_cluster_that_is_up_with_its_kinds_and_dependencies() {
    let trellis = product();
    trellis.write("apps/another.toml", SLEEPER);
    trellis.write("trellis.toml", "[run]\napp = 'another'");
    let against = |steps: &str| {
        trellis.write_scenario(steps);
        trellis.call(&["test", "--against", "up:mine"])
    };
    against(CLUSTER).assert(2, &["no cluster mine is up"]);
    let up = trellis.up(&["mine", "--kinds", "1 api and 1 worker"]);
    let database = || trellis.status("mine")["dependencies"][0].clone();
    trellis.call(&["status"]).assert(0, &["DB managed"]);
    assert_eq!(trellis.ok(&["logs", "DB"]), "up\n");
    trellis.ok(&["restart", "DB"]);
    assert_eq!(database()["incarnation"], 2);

    let worker = trellis.pid("mine", "NODE_2");
    against(&format!(
        r#"{CLUSTER}
        Then the worker node is borrowed
        And the worker node is running
        When I run "echo {{{{ node.name }}}}" on DB
        Then the answer is "DB""#
    ))
    .assert(0, &["on up:mine with mine", "1 passed"]);
    against("Given a cluster of 2 api nodes").assert(2, &["NODE_2 (worker)", "--kinds '2 api'"]);
    against("When I start NODE_1").assert(2, &["without --against"]);
    for node in ["NODE_1", "DB"] {
        against(&format!("{CLUSTER}\nWhen I kill {node}")).assert(2, &["borrowed"]);
    }
    let allowed = format!(
        "Given the application is \"mine\"\nAnd DB may be stopped and started although it is borrowed\n{CLUSTER}\nWhen I stop DB\nAnd I start DB"
    );
    against(&allowed).assert(0, &["1 passed"]);
    assert_steps(&trellis, &allowed, 0, &["1 passed"]);
    assert_eq!(database()["incarnation"], 3);
    assert!(is_alive(&worker));
    trellis.call(&["down"]).assert(0, &["NODE_2, DB"]);
    up.wait();
}

#[test]
fn an_attempt_begins_when_it_leaves_the_queue() {
    let trellis = with_file(SLEEPER);
    trellis.write_scenario("Given a cluster of 1 node\nScenario: T\nGiven a cluster of 1 node");
    trellis.ok(&["test", "-c", "2", "--nodes", "1"]);
    let events = texts_below(&trellis.path("target/trellis/latest/events.ndjson"));
    let events: Vec<Value> = events.lines().map(|it| it.parse().unwrap()).collect();
    let of_type = |name: &'static str| events.iter().filter(move |it| it["type"] == name);
    let micros = |event: &Value, field: &str| event[field].as_u64().unwrap();
    let first_is_up = micros(of_type("step_finished").next().unwrap(), "at_us");
    let second = of_type("attempt_finished").next_back().unwrap();
    assert!(micros(second, "at_us") - micros(second, "duration_us") >= first_is_up);
    assert!(micros(of_type("attempt_started").next_back().unwrap(), "at_us") >= first_is_up);
}

#[test]
fn data_files_are_in_the_folder_of_a_failure_once_its_secret_can_be_masked() {
    let trellis = with_file(SLEEPER);
    trellis.write("users.json", r#"{"token": "t0k3n-of-ada"}"#);
    trellis.write("seed.sql", "insert 't0k3n-of-ada'");
    let login = r#"When I run "test -s seed.sql" on NODE_1
        And I run "cat users.json" on NODE_1
        And I record /token of the answer as secret "token""#;
    let failure = "Then 5 nodes are running";
    for (first, second, expected) in [
        (login, failure, "insert '***'"),
        (failure, login, "seed.sql: it may be secret"),
    ] {
        let steps = format!("Given a cluster of 1 node\n{first}\n{second}");
        assert_steps(&trellis, &steps, 1, &["not 5"]);
        let kept = texts_below(&trellis.path("target/trellis/latest/scenarios"));
        assert!(kept.contains(expected) && !kept.contains("t0k3n"), "{kept}");
    }
}
