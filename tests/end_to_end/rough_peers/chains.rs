//! Real nodes whose chains no longer change: three peers, and one node for each verdict.

use std::{path::Path, time::Duration};

use devchain::DevchainClient;
use futures::future::join_all;
use serde_json::{Value, json};
use test_support::test_folder::{TestFolder, node};
use tokio::time::{sleep, timeout};
use trellis::{
    AppFile, FileApp,
    systems::bitcoin::{BitcoinApp, USER},
};
use trellis_bootstrap::{Application, in_one_line};
use trellis_domain::ManagedNode;
use trellis_runtime::{Cluster, Journal};

/// The password of all nodes that have one.
pub(super) const PASSWORD: &str = "rough-peers";
/// The height of a mined chain. The fork is below the recent blocks that a source lists.
pub(super) const HEIGHT: u64 = 250;
const TIMEOUT: Duration = Duration::from_mins(2);

/// The nodes of a mined network, each with its number of blocks of the common chain and of a branch.
const MINED: [(&str, u64, u64); 7] = [
    ("PEER_1", HEIGHT, 0),
    ("PEER_2", HEIGHT, 0),
    ("PEER_3", HEIGHT, 0),
    ("SYNCED", HEIGHT - 1, 0),
    ("BEHIND", HEIGHT - 40, 0),
    ("STALE", HEIGHT - 40, 0),
    ("FORKED", 5, HEIGHT - 6),
];

/// The nodes of [`MINED`], and `OTHER` on another network.
pub(super) struct Chains {
    /// The options of `sync-check` for their interface.
    pub(super) options: &'static str,
    clusters: [(Cluster, TestFolder); 2],
}

impl Chains {
    pub(super) async fn anvil() -> Self {
        let file = include_str!("../../../src/systems/apps/ethereum.toml");
        let other = replaced(file, "\"1700000000\"", r#""1700000001", "--chain-id", "7""#);
        let apps = [file, &other].map(|text| file_app("ethereum.toml", text));
        let chains =
            Self::start("anvil", "--app ethereum", apps, MINED.map(|it| alone(it.0))).await;
        // Equal intervals give equal blocks.
        let mine = async |url: &str, blocks: u64, branch: u8| {
            call(url, "anvil_setBlockTimestampInterval", json!([branch])).await;
            call(url, "anvil_mine", json!([blocks])).await;
        };
        chains.mine(mine).await;
        mine(&chains.url("OTHER"), 20, 1).await;
        chains
    }

    pub(super) async fn litecoind() -> Self {
        let chains = Self::unmined_litecoind("litecoind").await;
        chains.mine(mine_litecoin).await;
        chains
    }

    pub(super) async fn unmined_litecoind(name: &str) -> Self {
        let file = include_str!("../../../src/systems/apps/litecoin.toml");
        // All regtest nodes have one genesis block. This node of the test network connects to no peer.
        let other = replaced(file, "regtest=1", "testnet=1");
        let other = replaced(&other, "[regtest]", "[test]\nconnect=0");
        let apps = [file, &other].map(|text| {
            BitcoinApp::new(file_app("litecoin.toml", text), PASSWORD.to_owned().into())
        });
        let options = "--wire bitcoin --local-user-env RPC_USER --local-password-env RPC_PASSWORD \
            --public-user-env RPC_USER --public-password-env RPC_PASSWORD";
        Self::start(name, options, apps, MINED.map(|it| alone(it.0))).await
    }

    /// `PEER_1` and `FORKED` make a chain each, and then stop leading.
    pub(super) async fn devchain() -> Self {
        let program = env!("CARGO_BIN_EXE_devchain-node");
        let app = trellis::systems::devchain::application("devchain", program)
            .with_value("leaders", 1)
            .with_value("security_parameter", 5);
        let follows = || [("leads".to_owned(), "false".to_owned())].into();
        let nodes = MINED.map(|(name, ..)| match name {
            "PEER_1" | "FORKED" => alone(name),
            _ => ManagedNode {
                overrides: follows(),
                ..node(name, &["PEER_1"])
            },
        });
        let options = "--wire logos --stall-after 1h";
        let chains = Self::start("devchain", options, [app.clone(), app], nodes).await;
        for name in ["BEHIND", "STALE"] {
            chains.reaches(name, 3).await;
            chains.client(name).block_peers(["*"]).await.unwrap();
        }
        let top = chains.client("STALE").height().await.unwrap() + 25;
        let freeze = async |name: &str| {
            chains.reaches(name, top).await;
            let (cluster, name) = (&chains.clusters[0].0, name.parse().unwrap());
            cluster.restart_with(&name, &follows()).await.unwrap();
        };
        tokio::join!(freeze("PEER_1"), freeze("FORKED"));
        let top = chains.client("PEER_1").height().await.unwrap();
        for name in ["PEER_2", "PEER_3", "SYNCED"] {
            chains.reaches(name, top).await;
        }
        chains
    }

    /// The address of a peer, from 0.
    pub(super) fn peer(&self, index: usize) -> String {
        self.url(MINED[index].0)
    }

    pub(super) fn url(&self, name: &str) -> String {
        let mut clusters = self.clusters.iter();
        let node = clusters.find_map(|(it, _)| it.node(&name.parse().unwrap()).ok());
        let node = node.unwrap();
        let url = node.endpoint("http").unwrap().url().expose();
        url.as_str().trim_end_matches('/').to_owned()
    }

    /// Stops all nodes and checks that nothing is left.
    pub(super) async fn end(self) {
        let ends = self.clusters.map(async |(cluster, folder)| {
            cluster.release().await.unwrap();
            folder.assert_clean();
        });
        join_all(ends).await;
    }

    async fn start(
        name: &str,
        options: &'static str,
        [main, other]: [impl Application; 2],
        nodes: [ManagedNode; MINED.len()],
    ) -> Self {
        let clusters = tokio::join!(
            boot(format!("rough-{name}"), main, nodes.into()),
            boot(format!("rough-other-{name}"), other, vec![alone("OTHER")])
        );
        let clusters = clusters.into();
        Self { options, clusters }
    }

    /// `mine` takes the address of a node, a number of blocks, and their branch.
    async fn mine(&self, mine: impl AsyncFn(&str, u64, u8)) {
        let mined = MINED.map(async |(name, common, own)| {
            mine(&self.url(name), common, 1).await;
            if own > 0 {
                mine(&self.url(name), own, 2).await;
            }
        });
        join_all(mined).await;
    }

    fn client(&self, name: &str) -> DevchainClient {
        DevchainClient::new(self.url(name))
    }

    async fn reaches(&self, name: &str, height: u64) {
        let client = self.client(name);
        let reached = timeout(TIMEOUT, async {
            while client.height().await.unwrap() < height {
                sleep(Duration::from_millis(20)).await;
            }
        });
        let reached = reached.await;
        reached.unwrap_or_else(|_| panic!("{name} did not get to height {height}"));
    }
}

/// Equal times and outputs give equal blocks.
pub(super) async fn mine_litecoin(url: &str, blocks: u64, branch: u8) {
    call(url, "setmocktime", json!([1_700_000_000])).await;
    call(
        url,
        "generatetodescriptor",
        json!([blocks, format!("raw(5{branch})")]),
    )
    .await;
}

/// The reply to a JSON-RPC call.
pub(super) async fn rpc(url: &str, method: &str, params: Value) -> Value {
    let call = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params});
    let request = node_http::client().post(url).json(&call);
    let response = request.basic_auth(USER, Some(PASSWORD)).send().await;
    response.unwrap().json().await.unwrap()
}

async fn call(url: &str, method: &str, params: Value) {
    let reply = rpc(url, method, params).await;
    assert!(reply["error"].is_null(), "{method}: {reply}");
}

async fn boot(
    name: String,
    app: impl Application,
    nodes: Vec<ManagedNode>,
) -> (Cluster, TestFolder) {
    let folder = TestFolder::new(&name);
    let mut request = folder.request(app, nodes);
    request.spec.ready_within = TIMEOUT;
    request.cluster.network = name;
    let cluster = Cluster::boot(request, Journal::default()).await;
    let cluster = cluster.unwrap_or_else(|error| panic!("{}", in_one_line(&error)));
    (cluster, folder)
}

/// A node without peers.
fn alone(name: &str) -> ManagedNode {
    ManagedNode {
        connected_to: Some(Vec::new()),
        ..node(name, &[])
    }
}

fn file_app(name: &str, text: &str) -> FileApp {
    FileApp::new(AppFile::parse(Path::new(name), text).unwrap())
}

fn replaced(text: &str, old: &str, new: &str) -> String {
    assert!(text.contains(old), "{old} is not in the file");
    text.replace(old, new)
}
