//! `trellis sync-check` gives the same verdicts through the rough proxy as without it, with real nodes of three interfaces.

mod chains;

use std::{process::Stdio, time::Duration};

use futures::future::join_all;
use rough_proxy::{Outage, RoughProxy, Roughness};
use serde_json::{Value, json};
use test_support::{machine, trellis_command::Printed};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::Command,
    time::{Instant, timeout_at},
};

use chains::{Chains, PASSWORD, rpc};

/// Fewer than lie between the head and the fork, or the node that is behind.
const KEPT_BLOCKS: u64 = 10;
/// The deadline for a verdict, on a busy machine.
const WITHIN: Duration = Duration::from_secs(40);
/// How long a check that does not end by itself is watched after its verdict. Longer than an outage.
const WATCHED_FOR: Duration = Duration::from_secs(3);

/// What stands between the check and the peers.
#[derive(Clone, Copy, Debug)]
enum Way {
    Direct,
    /// Distance, rate limits, an outage, and a firewall.
    Distant,
    /// Pruning, and no optional method.
    Restricted,
    /// One peer has a stale node behind its balancer, and another is sometimes down.
    Balanced,
}

impl Way {
    const ALL: [Self; 4] = [
        Self::Direct,
        Self::Distant,
        Self::Restricted,
        Self::Balanced,
    ];

    async fn proxy(self, chains: &Chains, peer: usize) -> Option<RoughProxy> {
        let (lasts, every) = (Duration::from_secs(1), Duration::from_secs(8));
        let outage = (peer == 1).then_some(Outage { lasts, every });
        let mut upstreams = vec![chains.peer(peer)];
        let mut rough = Roughness::default();
        match self {
            Self::Direct => return None,
            Self::Distant => {
                rough.delay = Duration::from_millis(300);
                rough.requests_per_second = Some(5);
                rough.retry_after = (peer == 0).then_some(Duration::from_secs(1));
                rough.needs_user_agent = true;
                rough.outage = outage;
            }
            Self::Restricted => {
                let optional = ["/network", "getnetworkinfo", "eth_syncing"].map(String::from);
                match peer {
                    0 => rough.forbidden = optional.into(),
                    _ => rough.disabled = optional.into(),
                }
                rough.has_no_final_block = true;
                rough.keeps_blocks = Some(KEPT_BLOCKS);
            }
            Self::Balanced => {
                upstreams.extend((peer == 0).then(|| chains.url("STALE")));
                rough.outage = outage;
            }
        }
        Some(RoughProxy::start(upstreams, rough).await.unwrap())
    }
}

/// The local nodes, each with its verdict and the exit code if the check must end by itself.
const CASES: [(&str, &str, Option<i32>); 4] = [
    ("SYNCED", "synced", Some(0)),
    ("BEHIND", "behind", None),
    ("FORKED", "forked", None),
    ("OTHER", "other_network", Some(4)),
];

/// The verdict of a line, where `not_yet` is `behind` if the local node has that state.
fn verdict(line: &str) -> String {
    let line: Value = serde_json::from_str(line).expect("each line is JSON");
    match (
        line["verdict"].as_str(),
        line["locals"][0]["state"].as_str(),
    ) {
        (Some("not_yet"), Some("behind")) => "behind".to_owned(),
        (verdict, _) => verdict.unwrap_or_default().to_owned(),
    }
}

fn command(chains: &Chains, local: &str, peers: impl Iterator<Item = String>) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_trellis-command"));
    command
        .args([
            "sync-check",
            "--json",
            "--local",
            &chains.url(local),
            "--public",
        ])
        .args(peers)
        .args(chains.options.split(' '))
        .envs([
            ("RPC_USER", trellis::systems::bitcoin::USER),
            ("RPC_PASSWORD", PASSWORD),
        ])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    command
}

/// Runs one check. Fails with its last line unless it reaches the expected verdict, without a false one on the way.
async fn check(chains: &Chains, way: Way, case: (&str, &str, Option<i32>)) -> Result<(), String> {
    let (local, expected, code) = case;
    let proxies = join_all((0..3).map(|peer| way.proxy(chains, peer))).await;
    let url = |(peer, proxy): (_, &Option<RoughProxy>)| {
        let proxy = proxy.as_ref();
        proxy.map_or_else(|| chains.peer(peer), RoughProxy::url)
    };
    let mut command = command(chains, local, proxies.iter().enumerate().map(url));
    let mut child = command.spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let (mut deadline, mut is_reached, mut last) = (Instant::now() + WITHIN, false, String::new());
    let failure = |what: &str, last: &str| Err(format!("{local}, {way:?}: {what}: {last}"));
    while let Ok(line) = timeout_at(deadline, lines.next_line()).await {
        let Some(line) = line.unwrap() else {
            let ended = child.wait_with_output().await.unwrap();
            if is_reached && ended.status.code() == code {
                return Ok(());
            }
            let error = String::from_utf8_lossy(&ended.stderr);
            return failure(&format!("{}, {error}", ended.status), &last);
        };
        let verdict = verdict(&line);
        last = line;
        if verdict != expected && ["synced", "forked", "other_network"].contains(&&*verdict) {
            return failure("a false verdict", &last);
        }
        if verdict == expected && !std::mem::replace(&mut is_reached, true) && code.is_none() {
            deadline = Instant::now() + WATCHED_FOR;
        }
    }
    if is_reached && code.is_none() {
        return Ok(());
    }
    failure("no verdict in time", &last)
}

/// Checks all local nodes in all ways at once, and ends the nodes.
async fn assert_same_verdicts(chains: Chains) {
    let checks = Way::ALL.map(|way| CASES.map(|case| check(&chains, way, case)));
    let results = join_all(checks.into_iter().flatten()).await;
    let failures: Vec<String> = results.into_iter().filter_map(Result::err).collect();
    chains.end().await;
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

async fn pruned(chains: &Chains) -> RoughProxy {
    Way::Restricted.proxy(chains, 0).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn devchain_has_the_same_verdicts_with_rough_peers() {
    let chains = Chains::devchain().await;
    let (real, proxy) = (chains.peer(0), pruned(&chains).await);
    let get = async |url: &str, path: &str| {
        let request = node_http::client().get(format!("{url}/cryptarchia/blocks{path}"));
        request.send().await.unwrap()
    };
    let finals = async |url: &str| -> Vec<Value> {
        let response = get(url, "?slot_from=0&slot_to=1000000").await;
        response.json().await.unwrap()
    };
    let (all, kept) = (finals(&real).await, finals(&proxy.url()).await);
    let (old, recent) = all.split_at(all.len() - usize::try_from(KEPT_BLOCKS).unwrap());
    assert_eq!(kept, recent);
    for (block, status) in [(&old[old.len() - 1], 404), (&recent[0], 200)] {
        let path = format!("/{}", block["header"]["id"].as_str().unwrap());
        assert_eq!(get(&proxy.url(), &path).await.status(), status);
    }
    assert_same_verdicts(chains).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn litecoind_has_the_same_verdicts_with_rough_peers() {
    if !crate::litecoin::has_litecoind() {
        return;
    }
    let chains = Chains::litecoind().await;
    let proxy = pruned(&chains).await;
    for (depth, code) in [(KEPT_BLOCKS - 1, Value::Null), (KEPT_BLOCKS, json!(-1))] {
        let height = chains::HEIGHT - depth;
        let id = rpc(&proxy.url(), "getblockhash", json!([height])).await["result"].take();
        let header = rpc(&proxy.url(), "getblockheader", json!([id])).await;
        assert_eq!(header["result"]["height"], height);
        let block = rpc(&proxy.url(), "getblock", json!([id])).await;
        assert_eq!(block["error"]["code"], code, "{block}");
    }
    assert_same_verdicts(chains).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn anvil_has_the_same_verdicts_with_rough_peers() {
    let install = "npm install --global @foundry-rs/anvil-linux-amd64";
    if !machine::has(&["anvil", "--version"], install) {
        return;
    }
    let chains = Chains::anvil().await;
    let proxy = pruned(&chains).await;
    for (depth, code) in [(KEPT_BLOCKS - 1, Value::Null), (KEPT_BLOCKS, json!(4444))] {
        let by_number = json!([format!("{:#x}", chains::HEIGHT - depth), false]);
        let real = rpc(&chains.peer(0), "eth_getBlockByNumber", by_number.clone()).await;
        let by_hash = json!([real["result"]["hash"], false]);
        for (method, params) in [
            ("eth_getBlockByNumber", by_number),
            ("eth_getBlockByHash", by_hash),
        ] {
            let block = rpc(&proxy.url(), method, params).await;
            assert_eq!(block["error"]["code"], code, "{block}");
        }
    }
    assert_same_verdicts(chains).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn litecoind_peers_that_cannot_know_confirm_nothing() {
    if !crate::litecoin::has_litecoind() {
        return;
    }
    let chains = Chains::unmined_litecoind("stale-litecoind").await;
    let mine =
        async |name, blocks, branch| chains::mine_litecoin(&chains.url(name), blocks, branch).await;
    let expect = async |local, third, code, part| {
        let peers = ["PEER_1", "PEER_2", third]
            .into_iter()
            .map(|it| chains.url(it));
        let output = command(&chains, local, peers)
            .args(["--within", "15s"])
            .output()
            .await;
        Printed::from(output.unwrap()).assert(code, &[part]);
    };
    mine("SYNCED", 120, 1).await;
    expect("SYNCED", "PEER_3", 3, "has only the genesis block").await;
    for name in ["PEER_1", "PEER_2", "PEER_3", "BEHIND", "FORKED"] {
        mine(name, 20, 1).await;
    }
    mine("FORKED", 9, 2).await;
    tokio::join!(
        expect("BEHIND", "PEER_3", 0, "confirmed by"),
        expect("BEHIND", "SYNCED", 1, "100 blocks behind"),
        expect("FORKED", "SYNCED", 1, "forked"),
        expect("FORKED", "PEER_3", 3, "lacks its last 9 blocks"),
    );
    for height in 21..=120 {
        let id = rpc(&chains.url("SYNCED"), "getblockhash", json!([height])).await["result"].take();
        let header =
            rpc(&chains.url("SYNCED"), "getblockheader", json!([id, false])).await["result"].take();
        for name in ["PEER_1", "PEER_2", "PEER_3", "BEHIND"] {
            rpc(&chains.url(name), "submitheader", json!([header])).await;
        }
    }
    expect("BEHIND", "PEER_3", 3, "is downloading the chain").await;
    chains.end().await;
}
