//! Products on a real replicated store, which must go on serving when that fails over.

use test_support::{
    machine::{has, has_etcd, has_namespaces, is_selected},
    trellis_command::TrellisCommand,
};

use super::{assert_steps, lists::has_postgres, trellis};

const GUIDE: &str = include_str!("../../../../docs/src/how-to/dependencies.md");
const GATEWAY: &str = "Given the application is \"gateway\"\nAnd a cluster of 2 nodes";
/// Makes the gateway forget all addresses but that of the first leader.
const ONE_ADDRESS: &str = r#"
ETCD = [url for url in ETCD if b"\netcd_server_is_leader 1" in urllib.request.urlopen(f"{url}/metrics").read()]
def read"#;

fn has_python() -> bool {
    has(&["python3", "--version"], "apt-get install python3")
}

fn can_run_gateway() -> bool {
    is_selected() && has_etcd() && has_python() && has_namespaces()
}

fn file_of_guide(path: &str) -> &'static str {
    let (_, rest) = GUIDE
        .split_once(&format!("<!-- file: {path} -->\n```"))
        .unwrap();
    let (_, rest) = rest.split_once('\n').unwrap();
    rest.split_once("```").unwrap().0
}

fn gateway() -> TrellisCommand {
    let trellis = trellis();
    trellis.ok(&["init", "etcd"]);
    for path in [
        "apps/gateway.toml",
        "apps/gateway.py",
        "features/failover.feature",
    ] {
        trellis.write(path, file_of_guide(path));
    }
    trellis
}

fn gateway_with_one_address() -> TrellisCommand {
    let trellis = gateway();
    let program = file_of_guide("apps/gateway.py").replace("\ndef read", ONE_ADDRESS);
    trellis.write("apps/gateway.py", &program);
    trellis
}

#[test]
fn a_product_on_three_etcd_nodes_needs_more_than_one_address() {
    if !can_run_gateway() {
        return;
    }
    let test = ["test", "features/failover.feature"];
    gateway().call(&test).assert(0, &["2 passed"]);
    let failed = gateway_with_one_address().call(&test);
    failed.assert(1, &["0 passed, 2 failed", "violation", "503"]);
}

#[test]
fn only_a_lost_majority_excuses_the_load_on_the_product() {
    if !can_run_gateway() {
        return;
    }
    let load = format!("{GATEWAY}\nWhen I keep sending GET /orders 5 times a second");
    let steps = format!("{load}\nAnd in DB, I kill the leader");
    assert_steps(&gateway(), &steps, 0, &[]);
    assert_steps(&gateway_with_one_address(), &steps, 1, &["violation"]);
    let outage = format!(
        "{load}\nAnd I kill DB_1 and DB_2\nAnd the cluster runs for 18 seconds\nAnd in DB, I start the stopped nodes"
    );
    assert_steps(&gateway(), &outage, 0, &[]);
}

#[test]
fn a_dependency_has_its_own_keys_members_and_partitions() {
    if !can_run_gateway() {
        return;
    }
    let steps = "When I keep sending GET /orders 5 times a second
        And in DB, I keep writing
        And in DB, I partition the network into:
          | the leader      |
          | the other nodes |
        Then in DB, another leader is agreed on within 15 seconds
        And in DB, 5 more writes are acknowledged within 15 seconds
        When I heal the network
        And I cut the link from NODE_1 to DB_1
        Then every node answers GET /orders with 200 within 10 seconds
        When I heal the network
        And I inject random kills and partitions for 6 seconds, including DB
        And in DB, I stop writing
        Then in DB, no acknowledged write is lost
        And in DB, 3 nodes have a vote within 10 seconds";
    assert_steps(&gateway(), &format!("{GATEWAY}\n{steps}"), 0, &[]);
    let wiped = "When in DB, I write 3 keys\nAnd in DB, I kill all nodes
        And I wipe the data of DB_1\nAnd I wipe the data of DB_2\nAnd I wipe the data of DB_3
        And in DB, I start the stopped nodes\nThen in DB, no acknowledged write is lost";
    assert_steps(
        &gateway(),
        &format!("{GATEWAY}\n{wiped}"),
        1,
        &["violation", "lost"],
    );
}

/// Logs each row that it has inserted through `HOSTS`.
const CLERK: &str = r#"
needs.db = { file = "postgres.toml", kinds = "1 primary and 1 standby" }
program = "sh"
args = ["-c", "echo up; while sleep 0.2; do $PSQL $URL -c \"insert into kv values (gen_random_uuid(), 'a')\" 2>/dev/null && echo stored; done"]
env.PSQL = "/usr/lib/postgresql/15/bin/psql -Xq"
env.URL = "postgres://postgres@{{ HOSTS | map(attribute='client.address') | join(',') }}?target_session_attrs=read-write"
ready = ["log stored"]
"#;

#[test]
fn a_product_on_postgresql_goes_through_a_promotion() {
    if !(is_selected() && has_postgres()) {
        return;
    }
    let steps = r#"Given the application is "clerk"
        And a cluster of 2 nodes
        When in DB, I kill the leader
        And in DB, I send promote to a replica node
        And I send sql to DB_2:
          """
          alter system set synchronous_standby_names = '';
          select pg_reload_conf();
          """
        Then DB_2 is the leader
        When the cluster runs for 1 second
        Then every node logs "stored" within 5 seconds"#;
    for (hosts, code, text) in [
        ("needs.db.nodes", 0, "1 passed"),
        ("needs.db.kinds.primary", 1, "stored"),
    ] {
        let trellis = trellis().without_root();
        trellis.ok(&["init", "postgres"]);
        trellis.write("apps/clerk.toml", &CLERK.replace("HOSTS", hosts));
        assert_steps(&trellis, steps, code, &[text]);
    }
}
