//! An Ethereum node that only its application file describes.

mod transactions;

use std::{
    env, fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::TcpStream,
    process::{Child, Command, Stdio},
};

use test_support::{
    copy_program,
    machine::has,
    trellis_command::{Printed, TrellisCommand},
};

use super::{assert_steps, trellis};

/// Ten blocks, of which six are final.
const MINED: &str = "Given the application is \"ethereum\"
    And a cluster of 1 node
    When I mine 10 blocks on NODE_1";
const REPLACED: &str = "a final block was replaced: NODE_1 reported";

fn has_anvil() -> bool {
    let install = "npm install --global @foundry-rs/anvil-linux-amd64";
    has(&["anvil", "--version"], install)
}

#[test]
fn the_chain_steps_leave_out_a_kind_that_serves_no_chain() {
    if !has_anvil() {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "anvil"]);
    let file = "extends = 'ethereum.toml'\n[kinds.node]\n[kinds.signer]
        program = 'sh'\nargs = ['-c', 'echo up; exec sleep 1000']\nports = {}\nready = ['log up']";
    trellis.write("apps/mine.toml", file);
    let mined = "Given the application is \"mine\"
        And a cluster of 1 node and 1 signer nodes
        When I mine 10 blocks on NODE_1";
    let claims = format!(
        "{mined}\nThen all nodes have at least 10 blocks and converged to within 0 blocks in 30 seconds
        And all nodes share the same LIB at or above height 2 in 30 seconds"
    );
    assert_steps(&trellis, &claims, 0, &["1 passed"]);
    let events = fs::read_to_string(trellis.path("target/trellis/latest/events.ndjson"));
    assert!(events.unwrap().contains("it serves no chain"));
    let of_signer = format!("{mined}\nThen NODE_2 is at height 5 in 3 seconds");
    assert_steps(&trellis, &of_signer, 2, &["NODE_2 serves no chain"]);
}

#[test]
fn new_heads_arrive_over_a_websocket() {
    if !has_anvil() {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "anvil"]);
    let steps = format!(
        r#"{MINED}
        And I send ws / to NODE_1:
          """
          {{"jsonrpc": "2.0", "id": 1, "method": "eth_subscribe", "params": ["newHeads"]}}
          """
        And NODE_1 answers ws / with /0/result within 30 seconds
        And I mine 2 blocks on NODE_1
        Then NODE_1 answers ws / with `.[1:] | map(.params.result.number)` = ["0xb", "0xc"] within 30 seconds"#
    );
    assert_steps(&trellis, &steps, 0, &["1 passed"]);
}

#[test]
fn the_first_feature_passes_for_an_ordinary_user() {
    if !has_anvil() {
        return;
    }
    let trellis = trellis().without_root();
    trellis.ok(&["init", "anvil"]);
    // That user may not be able to reach the installed program.
    let path = env::var_os("PATH").unwrap();
    let mut installed = env::split_paths(&path).map(|folder| folder.join("anvil"));
    let installed = installed.find(|it| it.is_file()).unwrap();
    copy_program(installed, trellis.path("anvil"));
    let output = trellis
        .command(&["test"])
        .env("PATH", trellis.path(""))
        .output();
    Printed::from(output.unwrap()).assert(0, &["1 passed, 0 failed, 0 skipped"]);
    trellis.assert_clean();
}

#[test]
fn heights_follow_mining_and_a_rollback_and_an_error_of_json_rpc_fails_its_step() {
    if !has_anvil() {
        return;
    }
    let steps = format!(
        r#"{MINED}
        Then NODE_1 is exactly at height 10
        When I send rpc eth_getBlockByNumber ["0xa", false] to NODE_1
        And I record /hash of the answer as "tenth"
        And I send rpc eth_getBlockByHash ["{{{{ tenth }}}}", false] to NODE_1
        Then the answer has /number = "0xa"
        When I send rpc anvil_rollback [2] to NODE_1
        Then NODE_1 is exactly at height 8
        When I mine 300 blocks on NODE_1
        Then all nodes share the same LIB at or above height 304 in 30 seconds
        When I send rpc net_peerCount to NODE_1, expecting -32601
        Then the answer has /error/message = "Method not found"
        When I send rpc admin_nodeInfo to NODE_1"#
    );
    let refused = "NODE_1 answered rpc admin_nodeInfo with -32601";
    assert_steps(&trellis(), &steps, 1, &[refused]);
}

#[test]
fn an_error_of_json_rpc_in_a_plain_post_must_be_read() {
    if !has_anvil() {
        return;
    }
    let call = r#"{"jsonrpc":"2.0","id":1,"method":"nothing","params":[]}"#;
    let sent = format!("{MINED}\nAnd I send POST / to NODE_1:\n\"\"\"\n{call}\n\"\"\"");
    assert_steps(&trellis(), &sent, 1, &["no step read it"]);
    let read = format!("{sent}\nThen the answer has /error/code = -32601");
    assert_steps(&trellis(), &read, 0, &[]);
}

#[test]
fn mining_that_adds_no_block_and_heights_that_jump_fail() {
    if !has_anvil() {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "ethereum"]);
    let file = fs::read_to_string(trellis.path("apps/ethereum.toml")).unwrap();
    for (old, new, problem) in [
        (
            "anvil_mine [{{ count }}]",
            "anvil_mine [{{ count - 1 }}]",
            "NODE_1 answered `mine` with",
        ),
        (
            "height: .number",
            "height: ((.number | tonumber) * 2)",
            "numbers must fall",
        ),
    ] {
        trellis.write("apps/ethereum.toml", &file.replace(old, new));
        assert_steps(&trellis, MINED, 1, &[problem]);
    }
}

#[test]
fn a_final_block_that_is_replaced_just_before_a_stop_fails_the_scenario() {
    if !has_anvil() {
        return;
    }
    let steps =
        format!("{MINED}\nAnd I send rpc anvil_reorg [7, []] to NODE_1\nAnd I stop all nodes");
    assert_steps(&trellis(), &steps, 1, &[REPLACED]);
}

#[test]
fn a_final_block_that_is_replaced_just_before_a_restart_as_another_kind_fails_the_scenario() {
    if !has_anvil() {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "ethereum"]);
    let file = fs::read_to_string(trellis.path("apps/ethereum.toml")).unwrap();
    // Without its state, the new process cannot show what the old one did.
    let kind =
        "[kinds.forgetful]\nargs = ['--port', '{{ node.http.port }}', '--timestamp', '1700000000']";
    trellis.write("apps/ethereum.toml", &format!("{file}\n{kind}"));
    let restart = "And I restart NODE_1 as \"forgetful\"";
    assert_steps(&trellis, &format!("{MINED}\n{restart}"), 0, &[]);
    let steps = format!("{MINED}\nAnd I send rpc anvil_reorg [7, []] to NODE_1\n{restart}");
    assert_steps(&trellis, &steps, 1, &[REPLACED]);
}

#[test]
fn a_final_block_that_is_replaced_fails_the_scenario() {
    if !has_anvil() {
        return;
    }
    // Another interval between blocks makes them different.
    let other_blocks = "And I send rpc anvil_setBlockTimestampInterval [77] to NODE_1";
    for ending in [
        "And I send rpc anvil_reorg [5, []] to NODE_1",
        "And I send rpc anvil_rollback [7] to NODE_1
        And I mine 1 blocks on NODE_1
        Then NODE_1 is at height 99 in 600 seconds",
    ] {
        let steps = format!("{MINED}\n{other_blocks}\n{ending}");
        assert_steps(&trellis(), &steps, 1, &[REPLACED, "(height 6) as final"]);
    }
}

#[test]
fn a_node_that_is_restored_from_a_snapshot_has_replaced_nothing() {
    if !has_anvil() {
        return;
    }
    let steps = r#"Given the application is "ethereum"
        And a cluster of 2 nodes
        When I send rpc anvil_setBlockTimestampInterval [77] to NODE_2
        And I mine 10 blocks on NODE_1
        And I mine 12 blocks on NODE_2
        And I record the tip of NODE_2 as "other"
        And I create a snapshot "other" of NODE_2
        And I stop NODE_1
        And I restore NODE_1 from snapshot "other" of NODE_2
        And I start NODE_1
        Then NODE_1 has the recorded block "other" on its chain in 30 seconds"#;
    assert_steps(&trellis(), steps, 0, &[]);
}

#[test]
fn a_final_block_that_is_replaced_fails_a_scenario_file() {
    if !has_anvil() {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "ethereum"]);
    let file = fs::read_to_string(trellis.path("apps/ethereum.toml")).unwrap();
    let setup = r#"setup = ["rpc anvil_mine [10]", "rpc anvil_setBlockTimestampInterval [77]"]"#;
    trellis.write("apps/ethereum.toml", &format!("{setup}\n{file}"));
    let scenario = r#"app = "ethereum"
        nodes = 1
        run_for = "2s"
        [[workload]]
        type = "requests"
        per_second = 2
        request = "rpc anvil_reorg [8, []]""#;
    trellis.write("reorgs.toml", scenario);
    trellis.call(&["run", "reorgs.toml"]).assert(1, &[REPLACED]);
}

/// A node that mines the same blocks as all others with the same interval.
struct Anvil {
    process: Child,
    address: String,
}

impl Anvil {
    fn with_blocks(blocks: u32) -> Self {
        let arguments = "--host 127.0.0.1 --port 0 --timestamp 1700000000 --no-mining";
        let mut command = Command::new("anvil");
        let command = command.args(arguments.split(' ')).stdout(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let listening = |line: String| Some(line.strip_prefix("Listening on ")?.to_owned());
        let address = lines.find_map(|line| listening(line.unwrap())).unwrap();
        std::thread::spawn(move || lines.map_while(Result::ok).count());
        let node = Self { process, address };
        node.mine(blocks, 1);
        node
    }

    fn mine(&self, blocks: u32, interval: u32) {
        for (method, number) in [("setBlockTimestampInterval", interval), ("mine", blocks)] {
            let body = format!(
                r#"{{"jsonrpc":"2.0","id":1,"method":"anvil_{method}","params":[{number}]}}"#
            );
            let head = "POST / HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length";
            let mut stream = TcpStream::connect(&self.address).unwrap();
            write!(stream, "{head}: {}\r\n\r\n{body}", body.len()).unwrap();
            let mut answer = String::new();
            stream.read_to_string(&mut answer).unwrap();
            assert!(answer.contains("\"result\""), "{answer}");
        }
    }

    fn url(&self) -> String {
        format!("http://{}", self.address)
    }
}

impl Drop for Anvil {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Checks `local` until the output has `part`.
fn check_until(trellis: &TrellisCommand, local: &Anvil, peers: &[Anvil], part: &str) {
    let urls: Vec<String> = peers.iter().map(Anvil::url).collect();
    let line = format!(
        "sync-check --app apps/ethereum.toml --json --every-ms 100 --local {} --public {}",
        local.url(),
        urls.join(" ")
    );
    let mut check = trellis.start(&line.split(' ').collect::<Vec<_>>());
    check.wait_for(part);
}

#[test]
fn sync_check_tells_synced_behind_and_forked_nodes_apart() {
    if !has_anvil() {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "ethereum"]);
    let peers = [20, 20, 21].map(Anvil::with_blocks);
    let (local, forked) = (Anvil::with_blocks(10), Anvil::with_blocks(17));
    forked.mine(5, 2);

    check_until(&trellis, &local, &peers, r#""10 blocks behind""#);
    check_until(&trellis, &forked, &peers, r#""forked, 5 blocks above "#);
    local.mine(9, 1);
    let node = &local;
    let local = node.url();
    let public = peers.each_ref().map(Anvil::url).join(" ");
    let check = |options: &str| {
        let line = format!("sync-check {options} --local {local} --public {public}");
        trellis.call(&line.split(' ').collect::<Vec<_>>())
    };
    check("--app ethereum").assert(0, &["all nodes follow the chain of", "(height 20)"]);
    node.mine(2, 1);
    let stalls = format!(
        "sync-check --app ethereum --stall-after 1m --json --local {local} --public {public}"
    );
    trellis
        .start(&stalls.split(' ').collect::<Vec<_>>())
        .wait_for(r#""why":"stalled""#);
    check("--wire bitcoin").assert(2, &["has another interface", "use --app ethereum"]);
}
