//! Nodes that fetch their files from the cfgsync server of their cluster, through the command.

use test_support::trellis_command::TrellisCommand;

/// Each node first asks for the files of `NODE_1` with its own token, and then for its own.
const FILE: &str = r#"program = "sh"
args = ["-c", """
echo "files before: [$(ls "$CFGSYNC_OUTPUT_DIR")]"
[ {{ node.name }} = NODE_1 ] || "$CLIENT" --identifier NODE_1
echo "token $CFGSYNC_TOKEN"
exec "$CLIENT" -- sh -c 'cat "$CFGSYNC_OUTPUT_DIR/own.yaml"; echo up; exec sleep 1000'"""]
ready = ["log up"]
files."own.yaml" = "greeting: hello {{ node.name }}\n"

[env]
CFGSYNC_SERVER = "{{ cfgsync.url }}"
CFGSYNC_TOKEN = "{{ cfgsync.token }}"
CFGSYNC_IDENTIFIER = "{{ node.name }}"
CFGSYNC_OUTPUT_DIR = "{{ node.files }}"
"#;

fn project() -> TrellisCommand {
    let trellis = TrellisCommand::new(env!("CARGO_BIN_EXE_trellis-command"));
    let client = env!("CARGO_BIN_EXE_cfgsync-client-command");
    trellis.write("apps/mine.toml", &format!("{FILE}CLIENT = '{client}'"));
    trellis
}

#[test]
fn a_node_gets_only_its_own_files_and_no_report_has_its_token() {
    let trellis = project();
    trellis.write_scenario(
        r#"Given a cluster of 2 nodes
        Then every node has logged "files before: []"
        And NODE_2 has logged "with the token of that node"
        And NODE_2 has logged "hello NODE_2"
        And NODE_2 has logged "hello NODE_1""#,
    );
    let printed = trellis.call(&["test"]);
    printed.assert(1, &["no node logged \"hello NODE_1\""]);
    let log = "target/trellis/latest/scenarios/features-a/2-s/nodes/NODE_2/node.log";
    let log = std::fs::read_to_string(trellis.path(log)).unwrap();
    assert!(log.contains("token ***"), "{log}");
    trellis.assert_clean();
}

#[test]
fn a_cluster_that_stays_up_serves_a_restarted_node() {
    let trellis = project();
    let up = trellis.up(&["mine", "--nodes", "1"]);
    trellis.ok(&["restart", "NODE_1"]);
    let log = trellis.ok(&["logs", "NODE_1"]);
    assert_eq!(log.matches("wrote ").count(), 2, "{log}");
    trellis.ok(&["down"]);
    up.wait();
    trellis.assert_clean();
}

#[test]
fn a_token_in_the_command_line_is_refused() {
    let trellis = project();
    trellis.write(
        "apps/mine.toml",
        &FILE.replace("$CFGSYNC_TOKEN", "{{ cfgsync.token }}"),
    );
    trellis.write_scenario("Given a cluster of 1 node");
    trellis
        .call(&["test"])
        .assert(2, &["not allowed in a command line"]);
}
