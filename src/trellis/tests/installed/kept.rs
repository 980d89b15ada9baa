//! Scenarios on a cluster that stays up are judged as on new nodes, and leave it whole.

use std::{fs, io::Write as _};

use test_support::trellis_command::{Printed, Running, TrellisCommand};

use super::{
    SLEEPER,
    debugging::{CLUSTER, product},
    eventually, with_file,
};

const AGAINST: [&str; 3] = ["test", "--against", "up:mine"];
const ALLOW: &str = "--allow-changes";

/// A cluster of [`product`] that is up.
struct Kept {
    trellis: TrellisCommand,
    up: Running,
}

impl Kept {
    /// `more` is added to the file of its database.
    fn new(more: &str) -> Self {
        let trellis = product();
        let file = fs::read_to_string(trellis.path("apps/needs/db.toml")).unwrap();
        trellis.write("apps/needs/db.toml", &format!("{file}\n{more}"));
        let up = trellis.up(&["mine", "--kinds", "1 api and 1 worker"]);
        Self { trellis, up }
    }

    fn run(&self, steps: &str, options: &[&str]) -> Printed {
        self.trellis.write_scenario(&format!("{CLUSTER}\n{steps}"));
        self.trellis.call(&[&AGAINST, options].concat())
    }

    fn state(&self, node: &str) -> String {
        let status = self.trellis.ok(&["status"]);
        let line = status.lines().find(|it| it.starts_with(node)).unwrap();
        let (_, rest) = line.split_once(" owned ").unwrap();
        rest.split_whitespace().next().unwrap().to_owned()
    }

    fn end(self) {
        self.trellis.ok(&["down"]);
        self.up.wait();
        self.trellis.assert_clean();
    }
}

fn say(text: &str) -> String {
    format!(
        r#"When I run "sh say {{{{ node.data }}}} '{text}'" on NODE_1
        Then NODE_1 logs "{text}" within 30 seconds"#
    )
}

#[test]
fn logs_alarms_and_crashes_count_from_the_beginning_of_a_scenario() {
    let kept = Kept::new("");
    kept.run(&say("hello"), &[]).assert(0, &["1 passed"]);
    kept.run(r#"Then NODE_1 logs "hello" within 300 ms"#, &[])
        .assert(1, &["kind: violation"]);
    kept.run(&say("on fire"), &[])
        .assert(1, &["alarm", "kind: violation"]);
    kept.run(r#"Then for 100 ms, no node logs "on fire""#, &[])
        .assert(0, &["1 passed"]);

    // No step needs the node, so only its crash can fail the scenario.
    let pid = kept.trellis.pid("mine", "NODE_2");
    let crash = format!("When I run \"sh -c 'kill -9 {pid}'\" on NODE_1");
    kept.run(&crash, &[])
        .assert(1, &["NODE_2 ended by itself", "kind: violation"]);
    kept.run("Then NODE_2 is running", &[ALLOW])
        .assert(0, &["1 passed"]);
    kept.end();
}

#[test]
fn only_the_option_allows_faults_and_a_reset() {
    let kept = Kept::new("reset = ['run rm -f {{ node.data }}/table.log']");
    let has_row = r#"When I run "test -e {{ node.data }}/table.log" on DB"#;
    let faults = "When I kill DB\nAnd I pause NODE_1\nAnd I stop NODE_2";
    kept.run(faults, &[]).assert(2, &["add --allow-changes"]);
    kept.run(has_row, &[]).assert(0, &["1 passed"]);
    kept.run(has_row, &[ALLOW]).assert(1, &["exit code 1"]);

    kept.run(faults, &[ALLOW]).assert(0, &["1 passed"]);
    for node in ["DB", "NODE_1", "NODE_2"] {
        assert_eq!(kept.state(node), "running", "{node}");
    }
    kept.run("When I isolate NODE_1", &[ALLOW])
        .assert(2, &["trellis up --network-faults"]);
    kept.run("When I cut the power of NODE_1", &[ALLOW])
        .assert(2, &["without --against"]);
    kept.end();
}

#[test]
fn the_faults_of_a_killed_run_are_undone_and_its_numbers_are_not_used_again() {
    let kept = Kept::new("");
    let count = r#"When I run "mkdir number-{{ sequence }}" on NODE_1"#;
    kept.trellis.write_scenario(&format!(
        "{CLUSTER}\n{count}\nAnd I kill DB\nAnd I pause NODE_1\nAnd the cluster runs for 60 seconds"
    ));
    let run = kept.trellis.start(&[&AGAINST[..], &[ALLOW]].concat());
    eventually("the pause", || kept.state("NODE_1") == "paused");
    run.signal("KILL");
    run.wait();

    let steps = format!("{count}\n{}\nAnd DB is running", say("awake"));
    for _ in 0..2 {
        kept.run(&steps, &[]).assert(0, &["1 passed"]);
    }
    kept.trellis.ok(&["clean"]);
    kept.end();
}

#[test]
fn a_scenario_gets_the_results_of_the_setup_unless_the_start_was_edited() {
    let setup = "setup = [{ name = 'table', request = 'run echo t-17' }]";
    let file = format!("{SLEEPER}{setup}\nrequests.table = 'run echo {{{{ setup.table }}}}'\n");
    let trellis = with_file(&file);
    let up = trellis.up(&["mine", "--nodes", "1"]);
    trellis.write_scenario(
        "Given a cluster of 1 node\nWhen I send table to NODE_1\nThen the answer is \"t-17\"",
    );
    for (edit, code, text) in [
        ("requests.other = 'run true'", 0, "1 passed"),
        ("env.A = 'b'", 1, "has changed since `trellis up`"),
    ] {
        trellis.write("apps/mine.toml", &format!("{file}{edit}"));
        trellis.call(&AGAINST).assert(code, &[text]);
    }
    Kept { trellis, up }.end();
}

#[test]
fn a_node_of_an_older_build_is_restarted_or_refused() {
    let trellis = with_file(
        "program = 'sh'\nargs = ['{{ app.dir }}/node.sh', '{{ node.data }}', '{{ app.dir }}/own.log']\nready = ['log up']",
    );
    let build =
        |price| format!("echo {price} > \"$1/price\"; echo a >> \"$2\"; echo up; exec sleep 1000");
    trellis.write("apps/own.log", "");
    trellis.write("apps/node.sh", &build(4));
    let up = trellis.up(&["mine", "--nodes", "1"]);
    trellis.write_scenario(
        "Given a cluster of 1 node\nWhen I run \"cat {{ node.data }}/price\" on NODE_1\nThen the answer has / = 4",
    );
    let allowed = [&AGAINST[..], &[ALLOW]].concat();
    let pid = trellis.pid("mine", "NODE_1");
    trellis.ok(&allowed);
    assert_eq!(trellis.pid("mine", "NODE_1"), pid);

    trellis.write("apps/node.sh", &build(40));
    let refusal = ["node.sh has changed since NODE_1 started"];
    trellis.call(&AGAINST).assert(1, &refusal);
    for arguments in [&allowed[..], &AGAINST] {
        trellis.call(arguments).assert(1, &["it is 40"]);
    }

    trellis.write("apps/node.sh", &build(4));
    trellis.ok(&["restart", "NODE_1"]);
    trellis.ok(&AGAINST);
    Kept { trellis, up }.end();
}

#[test]
fn a_file_that_a_script_could_load_counts_as_its_build() {
    let trellis = with_file(
        "program = 'sh'\nargs = ['{{ app.dir }}/../dist/node.sh', '{{ app.dir }}/..']\nready = ['log up']",
    );
    let script = r#". "$1/dist/near.sh"; . "$1/lib/far.sh"; echo up; exec sleep 1000"#;
    trellis.write("dist/node.sh", script);
    trellis.write(".gitignore", "dist\nnotes.txt");
    for file in ["dist/near.sh", "lib/far.sh", "notes.txt", "out.log"] {
        trellis.write(file, "");
    }
    trellis.write_scenario("Given a cluster of 1 node");
    let up = trellis.up(&["mine", "--nodes", "1"]);

    trellis.write_scenario("Given a cluster of 1 node\nThen NODE_1 is running");
    trellis.write("notes.txt", "ignored");
    trellis.write("new.txt", "was not there to be loaded");
    let mut log = fs::File::create(trellis.path("out.log")).unwrap();
    log.write_all(b"still open").unwrap();
    trellis.ok(&AGAINST);

    for module in ["dist/near.sh", "lib/far.sh"] {
        trellis.write(module, "price=40");
        let refusal = format!("{module} has changed since NODE_1 started");
        trellis.call(&AGAINST).assert(1, &[&refusal]);
        trellis.ok(&[&AGAINST[..], &[ALLOW]].concat());
        trellis.ok(&AGAINST);
    }
    Kept { trellis, up }.end();
}

#[test]
fn steps_and_the_command_select_the_nodes_of_a_kind() {
    let trellis = with_file(
        "program = 'sh'\nargs = ['-c', 'echo up; exec sleep 1000']\nready = ['log up']\n[kinds.api]\n[kinds.worker]",
    );
    trellis.write_scenario(
        r#"Given a cluster of 1 api and 2 worker nodes
        When I restart all worker nodes one after the other
        And I restart NODE_1 and NODE_2
        Then NODE_2 has logged exactly 3 lines matching "up"
        When I kill all worker nodes
        Then NODE_3 has logged exactly 2 lines matching "up"
        And NODE_3 is stopped
        And NODE_1 is running
        When I start all worker nodes
        And I pause NODE_1 and NODE_2
        And I resume all api nodes
        Then NODE_3 has logged exactly 3 lines matching "up"
        And NODE_1 is running"#,
    );
    trellis.ok(&["test"]);
    trellis.write_scenario("Given a cluster of 1 api node\nWhen I kill all wroker nodes");
    trellis.call(&["test"]).assert(2, &["wroker"]);

    let up = trellis.up(&["mine", "--kinds", "1 api and 2 worker"]);
    let pids = || ["NODE_1", "NODE_2", "NODE_3"].map(|it| trellis.pid("mine", it));
    let before = pids();
    trellis.ok(&["restart", "all", "worker", "nodes"]);
    let are_new = [0, 1, 2].map(|it| pids()[it] != before[it]);
    assert_eq!(are_new, [false, true, true]);
    let unknown = trellis.call(&["restart", "all wroker nodes"]);
    unknown.assert(2, &["has no node"]);
    Kept { trellis, up }.end();
}
