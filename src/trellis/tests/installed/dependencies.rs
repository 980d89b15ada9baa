//! The nodes of `needs` in steps, in random faults and in searches.

use std::fs;

use test_support::{
    machine::{has, has_etcd, has_namespaces, is_selected},
    trellis_command::TrellisCommand,
};

use super::{SLEEPER, assert_steps, trellis, with_file};

/// Logs what it finds in its file `rows`, and appends to it without a sync.
pub(super) const STORE: &str = r#"
program = "sh"
args = ["-c", "cd {{ node.data }}; echo found [$(cat rows)]; echo 1 >>rows; echo {{ values.word }} up; exec sleep 1000"]
ready = ["log up"]
values.word = "plain"
requests.word = "run echo {{ values.word }}"
watch.rows = "run grep -c . {{ node.data }}/rows"
faults.lock = { inject = "run touch {{ node.data }}/lock", confirm = "run test -e {{ node.data }}/lock", heal = "run rm {{ node.data }}/lock" }
kinds.large.values.word = "large"
"#;
const START: &str = "Given a cluster of 1 node";

fn product(need: &str) -> TrellisCommand {
    let trellis = with_file(&format!("{SLEEPER}needs.db = {need}"));
    trellis.write("apps/needs/store.toml", STORE);
    trellis
}

fn plain_product() -> TrellisCommand {
    product("'needs/store.toml'")
}

#[test]
fn a_dependency_is_asked_with_its_own_file() {
    let steps = r#"Given a cluster of 1 node
        When I run "echo {{ node.name }} {{ values.word }}" on DB
        Then the answer is "DB plain"
        And DB has rows = 1
        And DB has logged "plain up"
        And no node has logged "plain up"
        When I keep sending word 5 times a second to DB
        Then no request has failed
        When I inject lock on DB
        And I heal lock on DB
        And I restart DB as "large"
        Then DB logs "large up" within 10 seconds
        And rows rises by 1 on DB within 10 seconds
        When I send word to DB
        Then the answer is "large"
        When I kill NODE_1 and DB
        And I start the stopped nodes
        Then DB is stopped"#;
    assert_steps(&plain_product(), steps, 0, &[]);
}

#[test]
fn false_claims_about_a_dependency_fail_and_mistakes_are_refused() {
    let trellis = plain_product();
    for (steps, code, text) in [
        ("Then DB has logged \"deadlock\"", 1, "deadlock"),
        (
            "When I restart DB\nThen DB logs \"found []\" within 1 second",
            1,
            "since the step",
        ),
        (
            "Then from now on, DB has rows = 1\nWhen I restart DB",
            1,
            "rows is 2",
        ),
        ("Then DB has rowz = 1", 2, "did you mean rows?"),
        ("Then NODE_1 has rows = 1", 2, "mine does not have"),
        ("When I kill BD", 2, "NODE_1, DB"),
        (
            "When I inject random cuts for 1 s, only on DB",
            2,
            "two nodes",
        ),
    ] {
        assert_steps(&trellis, &format!("{START}\n{steps}"), code, &[text]);
    }
}

#[test]
fn a_dependency_starts_as_the_kind_that_is_needed() {
    let steps = format!("{START}\nThen DB has logged \"large up\"");
    for (kind, code, text) in [
        ("large", 0, "1 passed"),
        ("lrage", 2, "did you mean large?"),
    ] {
        let trellis = product(&format!("{{ file = 'needs/store.toml', kind = '{kind}' }}"));
        assert_steps(&trellis, &steps, code, &[text]);
    }
}

#[test]
fn a_kind_without_a_port_is_told_what_it_has_inherited() {
    for field in [
        "ready = ['GET /']",
        "args = ['{{ node.http.port }}']",
        "kinds.worker.watch.a = 'GET /'",
    ] {
        let trellis = with_file(&format!(
            "image = 'i'\nports.http = 80\nkinds.worker.ports = {{}}\n{field}"
        ));
        assert_steps(&trellis, START, 2, &["the kind worker has no port http"]);
    }
}

#[test]
fn an_unknown_role_lists_each_known_one_once() {
    let trellis = with_file(&format!("{STORE}roles.first = 'rows = 1'"));
    assert_steps(
        &trellis,
        &format!("{START}\nWhen I kill the zzz node"),
        2,
        &["known: first, large"],
    );
}

#[test]
fn a_dependency_has_disk_faults() {
    if !has_namespaces() {
        return;
    }
    let trellis = plain_product();
    for steps in [
        "And the disks keep only what is synced\nWhen I cut the power of DB\nAnd I start DB\nThen DB has rows = 1",
        "And all earlier writes have reached the disks\nWhen I cut the power of DB\nAnd I start DB\nThen DB has rows = 2",
        "When I stop DB\nAnd I wipe the data of DB\nAnd I start DB\nThen DB has rows = 1",
        "And DB has a disk of 1 MiB\nWhen I fill the disk of DB\nAnd I make room on the disk of DB",
    ] {
        assert_steps(&trellis, &format!("{START}\n{steps}"), 0, &[]);
    }
}

#[test]
fn random_faults_hit_a_named_dependency() {
    let steps =
        format!("{START}\nWhen I inject random kills for 1 s, only on DB\nThen DB has rows = 2");
    let trellis = plain_product();
    assert_steps(&trellis, &steps, 0, &[]);
    trellis
        .call(&["explore", "my.feature", "--crash-points"])
        .assert(2, &["searches the members"]);
}

#[test]
fn a_scenario_file_aims_load_and_faults_at_a_dependency() {
    let trellis = plain_product();
    let load = "nodes = 1\nrun_for = '4s'\n[[expect]]\ntype = 'no_failed_request'\n[[workload]]\ntype = 'requests'\nrequest = 'word'\nper_second = 5\nto = 'DB'\n";
    let kills = "[[workload]]\ntype = 'random_faults'\nfaults = ['kills']\nonly_on = ['DB']";
    for (faults, code, text) in [("", 0, "passed"), (kills, 1, "kill of DB")] {
        trellis.write("load.toml", &format!("{load}{faults}"));
        trellis
            .call(&["run", "load.toml", "--seed", "1"])
            .assert(code, &[text]);
    }
}

/// Repeats an increment on a new connection if the reply stays away, and reports if it was applied twice.
///
/// The first connection is reset, so only a request that has arrived at once can count.
const CASHIER: &str = r#"
import socket, struct, sys, time
def connect():
    link = socket.create_connection((sys.argv[1], int(sys.argv[2])), 0.4)
    link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    return link
link, paid = connect(), 0
print("up", flush=True)
while True:
    try:
        link = link or connect()
        link.sendall(f"incr {sys.argv[3]}\r\n".encode())
        total = int(link.recv(99)[1:])
        if total > paid + 1:
            print("charged twice", flush=True)
        paid = total
    except OSError:
        link = None
    time.sleep(0.05)
"#;

#[test]
fn a_lost_reply_is_found_shrunk_and_replayed() {
    if !(is_selected()
        && has_namespaces()
        && has_redis()
        && has(&["python3", "--version"], "apt-get install python3"))
    {
        return;
    }
    let trellis = needing(
        trellis(),
        "redis-sentinel",
        r#"
        program = "python3"
        args = [{ words = "{{ app.dir }}/cashier.py {{ needs.db.client.host }} {{ needs.db.client.port }} {{ node.name }}" }]
        ready = ["log up"]
        "#,
    );
    trellis.write("apps/cashier.py", CASHIER);
    trellis.write_scenario(
        "Given a cluster of 3 nodes
        When I inject random cuts for 12 seconds, including DB
        And the cluster runs for 2 seconds
        Then no node has logged \"charged twice\"",
    );
    let explore = ["explore", "features/a.feature", "--seed", "1"];
    // Shrinking runs to its end, so that the result does not depend on the speed of the machine.
    let limits = ["--for", "3m", "-j", "4", "--confirm", "2"];
    trellis
        .call(&[&explore[..], &limits].concat())
        .assert(1, &["to 1. Hit rate: 2 of 2 runs"]);
    let shrunk = fs::read_to_string(trellis.path("features/a-shrunk.feature")).unwrap();
    assert!(shrunk.contains("I cut the link from \"DB\" to"), "{shrunk}");
    trellis
        .call(&["test", "features/a-shrunk.feature"])
        .assert(1, &["charged twice"]);
}

fn has_redis() -> bool {
    has(
        &["redis-server", "--version"],
        "apt-get install redis-server",
    )
}

/// Adds the default application `file`, which needs a shipped `system`.
fn needing(trellis: TrellisCommand, system: &str, file: &str) -> TrellisCommand {
    trellis.ok(&["init", system]);
    trellis.write(
        "apps/mine.toml",
        &format!("{file}needs.db = '{system}.toml'"),
    );
    trellis.write("trellis.toml", "run.app = 'mine'");
    trellis
}

#[test]
fn shipped_servers_work_as_dependencies() {
    let postgres = ["/usr/lib/postgresql/15/bin/postgres", "--version"];
    if !(has_redis()
        && has_etcd()
        && has(&postgres, "apt-get install postgresql-15")
        && has(&["nats-server", "--version"], "apt-get install nats-server")
        && has(&["nc.openbsd", "-h"], "apt-get install netcat-openbsd"))
    {
        return;
    }
    let writes = r#"Then "redis-cli -e -u redis://{{ node.client.address }} set a 1" succeeds on DB within 20 seconds"#;
    let sql = "When I send sql to DB:\n\"\"\"\nselect 6 * 7\n\"\"\"\nThen the answer is \"42\"";
    for (system, steps) in [
        ("postgres", sql),
        ("redis", writes),
        ("redis-sentinel", writes),
        ("nats", "Then DB has varz/server_name = DB"),
        ("nats-upgrade", "Then DB has jsz/streams = 1"),
        ("etcd", "Then DB has metric etcd_server_is_leader = 1"),
        ("etcd-tls", "Then DB is running"),
    ] {
        let trellis = needing(trellis().without_root(), system, SLEEPER);
        assert_steps(&trellis, &format!("{START}\n{steps}"), 0, &["1 passed"]);
    }
}
