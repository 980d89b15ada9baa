//! Network and disk faults: their proof, their check, and the ways to cause them.

use std::{fs, process::Command};

use test_support::{
    machine::{has, has_namespaces},
    trellis_command::{Printed, TrellisCommand},
};

use super::{SLEEPER, assert_steps, trellis};

/// Sends a datagram to its dependency ten times a second.
const CALLER: &str = r#"
program = "bash"
args = ["-c", "echo up; while sleep 0.1; do echo >/dev/udp/{{ needs.chain.http.host }}/9; done"]
ready = ["log up"]
needs = { chain = "devchain.toml" }
"#;

/// Appends to its data until that fails, and logs each change.
const WRITER: &str = r#"
program = "sh"
args = ["-c", "cd {{ node.data }}; echo found $(ls); while sleep 0.05; do if head -c 8192 /dev/zero >>file; then now=wrote; else now=failed; fi; [ $now = \"$last\" ] || echo $now; last=$now; done"]
ready = ["log found"]
"#;

/// The command with one application; `None` where namespaces are denied.
fn with_app(file: &str) -> Option<TrellisCommand> {
    let trellis = trellis();
    trellis.write("apps/mine.toml", file);
    has_namespaces().then_some(trellis)
}

fn with_devchain() -> Option<TrellisCommand> {
    let trellis = trellis();
    trellis.ok(&["init", "devchain"]);
    has_namespaces().then_some(trellis)
}

fn latest(trellis: &TrellisCommand, file: &str) -> String {
    fs::read_to_string(trellis.path("target/trellis/latest").join(file)).unwrap()
}

#[test]
fn a_fault_that_touches_no_packet_fails_the_scenario() {
    let Some(trellis) = with_app(SLEEPER) else {
        return;
    };
    for (steps, fault) in [
        (
            "I isolate NODE_1\nAnd I heal the network",
            "isolation of NODE_1",
        ),
        (
            "I cut the link from NODE_1 to NODE_2",
            "cut from NODE_1 to NODE_2",
        ),
        (
            "the links of NODE_1 have 1 ms delay\nAnd the links of NODE_1 have 2 ms delay",
            "delay of 1ms on the links of NODE_1",
        ),
    ] {
        let message = format!("the {fault} had no effect: no packet was sent on its links");
        let steps = format!("Given a cluster of 2 nodes\nWhen {steps}");
        assert_steps(&trellis, &steps, 1, &[&message, "0 passed, 1 failed"]);
    }
}

#[test]
fn a_fault_that_another_one_hides_fails_the_scenario() {
    let Some(trellis) = with_devchain() else {
        return;
    };
    trellis.write("apps/caller.toml", CALLER);
    let steps = "Given the application is \"caller\"\nAnd a cluster of 1 node\nWhen the links of NODE_1 have 9 ms delay\nAnd the links of CHAIN have 1 ms delay";
    let message = "the delay of 1ms on the links of CHAIN had no effect: a stronger fault";
    assert_steps(&trellis, steps, 1, &[message]);
    let steps = "Given the application is \"devchain\"\nAnd a cluster of 2 nodes\nWhen I isolate NODE_1\nAnd the links of NODE_1 lose 50 % of packets\nAnd I heal the network";
    let parts = [
        "the loss of 50 % on the links of NODE_1 had no effect: another fault cut",
        "network: healed",
        "NODE_1 -> NODE_2:",
        " cut",
    ];
    assert_steps(&trellis, steps, 1, &parts);
    let events = latest(&trellis, "events.ndjson");
    assert!(events.contains(r#"{"from":"NODE_1","to":"NODE_2","packets":{"cut":"#));
    let page = latest(&trellis, "run.html");
    assert!(
        page.contains(r#""packets cut":{"NODE_1 -> NODE_2":"#) && page.contains(r#""Network":"#)
    );
}

#[test]
fn a_relay_does_not_make_a_node_ready() {
    for (probe, seen) in [
        ("tcp http", "port http does not accept connections"),
        ("GET /", "must listen on {{ node.http.listen }}"),
    ] {
        let file = format!(
            "program = \"sleep\"\nargs = [\"600\"]\nenv = {{ UNUSED = \"{{{{ node.http.listen }}}}\" }}\nports = {{ http = 80 }}\nready = [\"{probe}\"]"
        );
        let Some(trellis) = with_app(&file) else {
            return;
        };
        let steps = "Given nodes must be ready within 1 second\nAnd a cluster of 2 nodes\nWhen I isolate NODE_1";
        assert_steps(&trellis, steps, 1, &[seen]);
    }
}

#[test]
fn only_a_scenario_with_faults_gets_other_addresses() {
    let Some(trellis) = with_devchain() else {
        return;
    };
    assert_steps(&trellis, "Given a cluster of 1 node", 0, &["//127.0.0.1:"]);
    trellis.write_scenario("Given a cluster of 2 nodes\nWhen I isolate NODE_1");
    let out = trellis.ok(&["test", "features/a.feature"]);
    assert!(
        out.contains("//127.") && !out.contains("//127.0.0.1:"),
        "{out}"
    );
}

#[test]
fn faults_apply_to_dependencies() {
    let Some(trellis) = with_devchain() else {
        return;
    };
    trellis.write("apps/caller.toml", CALLER);
    let start = "Given the application is \"caller\"\nAnd a cluster of 2 nodes\nWhen";
    for (fault, code) in [
        ("I isolate NODE_1", 0),
        ("I isolate CHAIN", 0),
        ("I cut the link from NODE_2 to CHAIN", 0),
        (
            "I partition the network into:\n| NODE_1 | CHAIN |\n| NODE_2 | |",
            0,
        ),
        // The nodes send nothing to each other, and both still reach it.
        ("I partition the network into:\n| NODE_1 |\n| NODE_2 |", 1),
    ] {
        assert_steps(&trellis, &format!("{start} {fault}"), code, &[]);
    }
}

#[test]
fn the_check_refuses_faults_that_cannot_work() {
    let trellis = trellis();
    trellis.write("apps/mine.toml", SLEEPER);
    for (steps, message) in [
        (
            "I heal the network",
            "needs a step `I isolate` or `I partition`",
        ),
        ("I stop the isolated node", "there is no isolated node"),
        ("I isolate NODE_4", "there is no node \"NODE_4\""),
        ("I cut the link from NODE_1 to NODE_1", "to itself"),
        (
            "I partition the network into:\n| NODE_1 |\n| NODE_2 |",
            "no group for NODE_3",
        ),
        (
            "I partition the network into:\n| the other nodes |",
            "at least two rows",
        ),
        (
            "I partition the network into:\n| NODE_1 |\n| the rest |",
            "\"the rest\" is not a node",
        ),
        ("the links of NODE_1 have 0 ms delay", "more than 0"),
        (
            "the links of NODE_1 have 1 ms delay with 2 ms jitter",
            "more than the delay",
        ),
        (
            "the links of NODE_1 lose 0.00001 % of packets",
            "0.0001 to 100 %",
        ),
        ("the links of NODE_1 carry at most 10 Mbps", "the units are"),
        ("NODE_1 has a disk of 0 MiB", "expected 1 to 4096"),
        (
            "I make room on the disk of NODE_1",
            "needs a step `I fill the disk`",
        ),
        (
            "nodes may be silent for 9 seconds",
            "needs a step `from now on`",
        ),
        ("nodes may be silent for 0 seconds", "more than 0 seconds"),
    ] {
        let steps = format!("Given a cluster of 3 nodes\nWhen {steps}");
        assert_steps(&trellis, &steps, 2, &[message, "nothing was started"]);
    }
    let borrowed = "Given external nodes:\n| node | url |\n| THEIRS | http://127.0.0.1:1 |\nAnd a cluster of 1 node\nWhen I isolate THEIRS";
    assert_steps(
        &trellis,
        borrowed,
        2,
        &["refused to disturb the network of THEIRS"],
    );
}

/// Containers mount it that way.
#[test]
fn network_faults_work_with_a_read_only_proc_sys() {
    let Some(trellis) = with_devchain() else {
        return;
    };
    if !has(&["unshare", "-Urm", "true"], "apt-get install util-linux") {
        return;
    }
    trellis.write("apps/caller.toml", CALLER);
    trellis.write_scenario(
        "Given the application is \"caller\"\nAnd a cluster of 1 node\nWhen I isolate NODE_1",
    );
    let script = "mount --bind -o ro /proc/sys /proc/sys && exec \"$0\" test features/a.feature --missing fail --state state";
    let mut call = Command::new("unshare");
    call.args(["-Urm", "sh", "-c", script, env!("CARGO_BIN_EXE_trellis")]);
    Printed::from(call.current_dir(trellis.path("")).output().unwrap()).assert(0, &["1 passed"]);
}

#[test]
fn denied_namespaces_are_reported_before_the_run_with_the_remedy() {
    let Some(trellis) = with_app(SLEEPER) else {
        return;
    };
    if !has(&["unshare", "-Ur", "true"], "apt-get install util-linux") {
        return;
    }
    trellis.write_scenario("Given a cluster of 2 nodes\nWhen I isolate NODE_1\nScenario: Plain\nGiven a cluster of 1 node");
    // The limit belongs to the new user namespace, and ends with it.
    let script = "echo 0 >/proc/sys/user/max_net_namespaces && exec \"$@\"";
    let call = |missing| {
        let mut call = Command::new("unshare");
        call.args([
            "-Ur",
            "sh",
            "-c",
            script,
            "sh",
            env!("CARGO_BIN_EXE_trellis"),
        ]);
        call.args(["test", "--missing", missing, "--state", "state"]);
        Printed::from(call.current_dir(trellis.path("")).output().unwrap())
    };
    let remedy = "kernel.apparmor_restrict_unprivileged_userns=0";
    call("skip").assert(
        0,
        &[
            "support for its faults is denied",
            remedy,
            "1 passed, 0 failed, 1 skipped",
        ],
    );
    call("fail").assert(2, &["cannot inject the faults of", "a.feature:2", remedy]);
}

#[test]
fn a_cluster_that_is_up_takes_faults_from_the_command_line() {
    let Some(trellis) = with_devchain() else {
        return;
    };
    let up = trellis.up(&["devchain", "--nodes", "1"]);
    trellis.fails(&["network", "isolate", "NODE_1"], 1, &["--network-faults"]);
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));

    let up = trellis.up(&["devchain", "--network-faults"]);
    trellis.fails(&["network", "heal"], 1, &["no network fault to heal"]);
    trellis.fails(&["network", "isolate", "NODE_9"], 1, &["there is no node"]);
    trellis.ok(&["network", "partition", "NODE_1,NODE_2", "NODE_3"]);
    let shown = trellis.ok(&["network", "delay", "NODE_1", "5ms", "--jitter", "1ms"]);
    let faults =
        "partition into NODE_1, NODE_2 | NODE_3; delay of 5ms ± 1ms on the links of NODE_1";
    assert!(shown.contains(faults), "{shown}");
    let healed = trellis.call(&["network", "heal", "--cluster", "devchain"]);
    healed.assert(0, &["network: healed", " cut", " delayed"]);
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
    trellis.assert_clean();
}

#[test]
fn a_scenario_fails_when_the_process_behind_its_network_dies() {
    let Some(trellis) = with_devchain() else {
        return;
    };
    // The parent of a command is the harness, and the keeper is its child.
    let kill = "for f in /proc/[0-9]*; do grep -qsa trellis-namespaces $f/cmdline && grep -qs \"^PPid:.$PPID$\" $f/status && kill -9 ${f#/proc/}; done; true";
    trellis.write("kill.sh", kill);
    let steps =
        "Given a cluster of 2 nodes\nWhen I isolate NODE_1\nAnd I run \"sh kill.sh\" on NODE_1";
    assert_steps(
        &trellis,
        steps,
        1,
        &["connects the harness to the nodes failed", "SIGKILL"],
    );
}

#[test]
fn an_interruption_during_a_fault_leaves_nothing() {
    let Some(trellis) = with_app(SLEEPER) else {
        return;
    };
    trellis.write_scenario("Given a cluster of 2 nodes\nWhen I isolate NODE_1\nThen NODE_1 logs \"never\" within 60 seconds");
    let mut run = trellis.start(&["test"]);
    run.wait_for("I isolate NODE_1");
    run.signal("INT");
    let (code, output) = run.wait();
    assert!(
        code == Some(130) && !output.contains("no effect"),
        "{output}"
    );
    trellis.assert_clean();
}

#[test]
fn a_cut_excuses_failed_requests_and_a_delay_does_not() {
    let Some(trellis) = with_devchain() else {
        return;
    };
    trellis.write("apps/caller.toml", CALLER);
    // During the run only the first request succeeds. The attempts in the end reach the eleventh, so the load recovers.
    let script = "echo >>calls; calls=$(wc -l <calls); [ $calls = 1 ] || [ $calls -gt 10 ]";
    trellis.write("request.sh", script);
    let requests = "type = 'requests', request = 'run sh request.sh', per_second = 2";
    for (keys, code) in [
        ("fault = 'isolate'", 0),
        ("fault = 'delay', delay = '1ms'", 1),
    ] {
        let fault = format!("type = 'network', every = '100ms', lasting = '5s', {keys}");
        let workloads = format!("workload = [{{ {requests} }}, {{ {fault} }}]");
        let file = format!("app = 'caller'\nnodes = 1\nrun_for = '3s'\n{workloads}");
        trellis.write("faults.toml", &file);
        trellis
            .call(&["run", "faults.toml"])
            .assert(code, &["1 request"]);
        fs::remove_file(trellis.path("calls")).unwrap();
    }
}

#[test]
fn scenario_files_have_network_faults() {
    let Some(trellis) = with_devchain() else {
        return;
    };
    let run = |keys: &str| {
        let workload = format!("type = 'network', every = '200ms', lasting = '500ms', {keys}");
        let file = format!("app = 'devchain'\nrun_for = '1s'\nworkload = [{{ {workload} }}]");
        trellis.write("faults.toml", &file);
        trellis.call(&["run", "faults.toml"])
    };
    for (keys, event) in [
        (
            "fault = 'isolate', sparing = ['NODE_1', 'NODE_2']",
            "isolation of NODE_3",
        ),
        ("fault = 'partition'", "partition into NODE_"),
        (
            "fault = 'cut', from = 'NODE_2', to = 'NODE_1'",
            "cut from NODE_2 to NODE_1",
        ),
        (
            "fault = 'rate', node = 'NODE_1', rate = '10 kB/s'",
            "limit of 80 kbit/s on the links of NODE_1",
        ),
    ] {
        run(keys).assert(0, &[]);
        let ended = format!(r#""what":"fault_ended","fault":"{event}"#);
        assert!(latest(&trellis, "events.ndjson").contains(&ended), "{keys}");
    }
    run("fault = 'loss', percent = 0.0001").assert(1, &["touched none of the packets"]);
    for (keys, mistake) in [
        ("fault = 'delay'", "missing key `delay`"),
        ("fault = 'isolate', percent = 5", "it has no key `percent`"),
        (
            "fault = 'isolate', node = 'NODE_7'",
            "starts no node NODE_7",
        ),
        (
            "fault = 'partition', groups = [['NODE_1'], ['NODE_2']]",
            "no group for NODE_3",
        ),
    ] {
        run(keys).assert(2, &[mistake]);
    }
}

#[test]
fn a_disk_is_limited_and_filled_and_keeps_its_data() {
    let Some(trellis) = with_app(WRITER) else {
        return;
    };
    let steps = r#"Given NODE_2 has a disk of 1 MiB
        And a cluster of 2 nodes
        Then NODE_2 logs "No space left on device" within 60 seconds
        When I fill the disk of NODE_1
        Then NODE_1 logs "failed" within 30 seconds
        When I make room on the disk of NODE_1
        Then NODE_1 logs "wrote" within 30 seconds
        When I create a snapshot "full" of NODE_2
        Then NODE_2 has logged "found file"
        When I stop NODE_1
        And I restore NODE_1 from snapshot "full" of NODE_2
        And NODE_1 has a disk of 1 MiB
        And I start NODE_1
        Then NODE_1 logs "failed" within 2 seconds"#;
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    trellis.assert_clean();
}
