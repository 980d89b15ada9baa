//! Searches in a cluster of three, whose majority hides what one node forgets; and the standard scenarios.

use test_support::{
    machine::{has, is_selected},
    trellis_command::{Printed, TrellisCommand},
};

use super::{SLEEPER, with_file};

const MAJORITY: &str = r#"program = "python3"
args = [{ words = "{{ app.dir }}/majority.py {{ values.bug }} {{ node.data }} {{ node.http.listen }} {% for it in nodes %}{{ it.http.address }} {% endfor %}" }]
ports = { http = 8080 }
client.write = { request = "PUT /{{ key }}", body = "{{ value }}" }
client.read = "GET /{{ key }} | ."
client.no_quorum = [504]
"#;
const CLIENT: &str = "client.write = 'run true {{ node.data }} {{ key }} {{ value }}'\nclient.read = 'run true {{ node.data }} {{ key }}'";
const BRIEFLY: &str = "--seed 1 --shrink-for 0s --confirm 1 -j1";

fn is_runnable() -> bool {
    is_selected() && has(&["python3", "--version"], "apt-get install python3")
}

fn store(bug: &str, more: &str) -> TrellisCommand {
    let trellis = with_file(&format!("{MAJORITY}values.bug = '{bug}'\n{more}"));
    trellis.write(
        "apps/majority.py",
        include_str!("search_clusters/majority.py"),
    );
    trellis
}

fn explore(trellis: &TrellisCommand, options: &str) -> Printed {
    let words = ["explore"].into_iter().chain(options.split(' '));
    trellis.call(&words.collect::<Vec<_>>())
}

fn search(bug: &str, faults: &str, options: &str) -> Printed {
    let trellis = store(bug, "");
    trellis.write_scenario(&format!(
        "Given a cluster of 3 nodes
        And I keep writing
        And 3 more writes are acknowledged within 30 seconds
        When I inject random {faults} for 2 seconds
        And I stop writing
        Then every node has every acknowledged write within 5 seconds"
    ));
    explore(&trellis, &format!("features/a.feature {BRIEFLY} {options}"))
}

#[test]
fn slowly_the_disk_of_the_victim_decides_at_a_crash_point() {
    if !is_runnable() {
        return;
    }
    let first = "--crash-points --for 0s --resume table --only";
    let found = [
        "a lost write",
        "beside a lagging peer",
        "1 finding in 1 trial",
    ];
    search("in-place", "kills", &format!("{first} resizes")).assert(1, &found);
    let spared = search(
        "in-place",
        "kills",
        &format!("{first} resizes --spare-majority"),
    );
    spared.assert(0, &["healthy peers may have refilled the victim"]);
    // The three nodes share their points.
    search("none", "kills", &format!("{first} renames"))
        .assert(0, &["2 points so far", "no failure"]);
}

#[test]
fn slowly_a_search_with_seeds_begins_with_a_crash_of_all_nodes() {
    if !is_runnable() {
        return;
    }
    let found = ["a lost write", "Its fault: all nodes lose power"];
    search("unsynced", "power losses", "--for 0s").assert(1, &found);
    search("none", "power losses", "--for 0s").assert(0, &["all nodes lose power: passed"]);
    search("none", "power losses", "--for 0s --spare-majority").assert(0, &["seed 1: passed"]);
}

#[test]
fn slowly_the_promises_alone_find_a_bug() {
    if !is_runnable() {
        return;
    }
    let promises = "promises = { cluster = '3 nodes', survives = ['power losses'] }";
    let options = format!("--app mine --for 0s {BRIEFLY}");
    let found = [
        "a lost write",
        "Random faults: not searched",
        "findings in 1 of 7 scenarios, 5 not searched; 2 trials",
    ];
    explore(&store("unsynced", promises), &options).assert(1, &found);
}

#[test]
fn slowly_a_series_is_resumed_with_its_first_seed_and_ends_with_its_coverage() {
    if !is_runnable() {
        return;
    }
    let trellis = store(
        "none",
        "promises = { cluster = '1 node', survives = ['kills'] }",
    );
    let options = "--app mine --for 0s -j1 --resume";
    let mut first = trellis.start(&["explore", "--app=mine", "--seed=77", "--resume=one"]);
    first.wait_for(": passed");
    first.signal("INT");
    assert_eq!(first.wait().0, Some(130));
    let expected = ["seed 77: passed", "no failure in 3 scenarios;", "covering"];
    explore(&trellis, &format!("{options} all --resume one")).assert(0, &expected);
}

#[test]
fn the_standard_scenarios_follow_the_promises_and_pass_the_check() {
    let leader =
        "requests.sync = 'run true'\nwatch.s = 'run echo {{ node.data }}'\nroles.leader = 's/ = 1'";
    let lists = "client.driver = { command = 'run cat {{ node.data }}', transactions = true, log = true, queue = true }";
    let all = "survives = ['kills', 'pauses', 'power losses']";
    for (client, promises, present, absent) in [
        (
            CLIENT,
            "consistency = 'linearizable'",
            "leader is paused",
            "isolate",
        ),
        (
            CLIENT,
            "largest_value_kib = 30",
            "up to 30 KiB",
            "linearizable",
        ),
        (
            CLIENT,
            "largest_value_kib = 0",
            "or delete earlier keys",
            "KiB",
        ),
        (CLIENT, "during = ['sync']", "@during(sync)", "refuse"),
        (
            CLIENT,
            "needs_majority = true",
            "20 seconds, sparing a majority",
            "20 seconds\n",
        ),
        (CLIENT, "write_once = true", "keep writing", "overwrite"),
        (
            CLIENT,
            "needs_majority = true",
            "@crash-points @spare-majority",
            "all nodes\n",
        ),
        (
            CLIENT,
            "needs_peers = true",
            "a follower as the victim",
            "1 node",
        ),
        (
            lists,
            "consistency = 'serializable'",
            "are serializable",
            "keep writing",
        ),
        (
            lists,
            "consistency = 'consistent logs'",
            "polling",
            "keep writing",
        ),
        (
            lists,
            "consistency = 'no doubled messages'",
            "queues",
            "keep writing",
        ),
    ] {
        let table = format!("[promises]\ncluster = '3 nodes'\n{all}\n{promises}");
        let trellis = with_file(&format!("{SLEEPER}{leader}\n{client}\n{table}"));
        let printed = explore(&trellis, "--app mine --print");
        printed.assert(0, &[present]);
        assert!(!printed.out.contains(absent), "{}", printed.out);
        trellis.write("features/a.feature", &printed.out);
        trellis.ok(&["test", "--dry-run", "--missing", "skip"]);
    }
}

#[test]
fn promises_that_cannot_be_searched_are_refused() {
    for (promises, expected) in [
        ("", "has no table [promises]"),
        (
            "cluster = 'three', survives = ['kills']",
            "`promises.cluster`",
        ),
        ("cluster = '1 node', survives = []", "is empty"),
        ("cluster = '3', survives = []", "apps/mine.toml:"),
        ("cluster = '1 node', survives = ['floods']", "unknown fault"),
        (
            "cluster = '1 node', survives = ['kills'], during = ['driver flush']",
            "give it a name",
        ),
        (
            "cluster = '1 node', survives = ['pauses'], during = ['run sync']",
            "`promises.during` needs",
        ),
        (
            "cluster = '1 node', survives = ['kills'], during = ['flush']",
            "flush",
        ),
        (
            "cluster = '1 node', survives = ['kills'], skip = ['renames [']",
            "`promises.skip`",
        ),
        (
            "cluster = '1 node', survives = ['kills'], consistency = 'good'",
            "unknown isolation",
        ),
        (
            "cluster = '1 node', survives = ['kills'], consistency = 'serializable'",
            "for lists",
        ),
        (
            "cluster = '1 node', survives = ['kills'], consistency = 'linearizable', write_once = true",
            "remove one of the two",
        ),
    ] {
        let table = Some(promises).filter(|it| !it.is_empty());
        let table = table.map(|it| format!("promises = {{ {it} }}"));
        let trellis = with_file(&format!("{SLEEPER}{CLIENT}\n{}", table.unwrap_or_default()));
        explore(&trellis, "--app mine").assert(2, &[expected]);
    }
}

#[test]
fn slowly_a_search_aims_at_the_calls_of_one_request() {
    if !is_runnable() {
        return;
    }
    let trellis = store(
        "in-place",
        "requests.save = { request = 'PUT /b', body = 'c' }",
    );
    trellis.write_scenario(
        "Given a cluster of 1 node
        When I write 2 keys
        And I inject random kills for 5 seconds
        Then every node has every acknowledged write within 1 second",
    );
    let options = format!("features/a.feature --crash-points {BRIEFLY}");
    let printed = explore(&trellis, &format!("{options} --during save"));
    printed.assert(1, &["a lost write", "resizes \"state\""]);
}

#[test]
fn slowly_the_clients_work_again_during_the_second_start() {
    if !is_runnable() {
        return;
    }
    let trellis = store("none", "");
    // Because of the last step, each crash needs a trial.
    trellis.write_scenario(
        "Given a cluster of 1 node
        And 3 clients keep reading and writing 2 keys
        When I inject random kills for 1 second
        Then no acknowledged write is lost
        And the history is linearizable
        When I kill NODE_1",
    );
    let options = format!("features/a.feature --crash-points --for 0s --resume table {BRIEFLY}");
    explore(&trellis, &options).assert(0, &["no failure in 1 trial"]);
}

#[test]
fn slowly_the_error_of_a_store_is_a_part_of_the_symptom() {
    if !is_selected() {
        return;
    }
    let trellis = with_file(
        r#"program = 'sh'
        args = ['-c', 'cd $0; [ ! -e used ] || touch broken; touch used; echo up; exec sleep 1000', '{{ node.data }}']
        ready = ['log up']
        client.write = "run sh -c 'test ! -e $0/broken || { echo index $$ of $0 is torn; exit 1; }; echo $2 >$0/$1' {{ node.data }} {{ key }} {{ value }}"
        client.read = "run sh -c 'cat $0/$1 2>&- || true' {{ node.data }} {{ key }}""#,
    );
    trellis.write_scenario(
        "Given a cluster of 1 node
        And I keep writing
        When I inject random kills for 1 second
        Then 3 more writes are acknowledged within 5 seconds",
    );
    let found = [
        "writes keep failing (",
        "index of is torn)",
        "Hit rate: 1 of 1",
    ];
    explore(&trellis, &format!("features/a.feature {BRIEFLY}")).assert(1, &found);
}
