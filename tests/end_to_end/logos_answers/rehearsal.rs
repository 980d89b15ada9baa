//! Takes the rehearsal through the situations of a recording. With that at hand, the shapes of its answers are compared too.

use std::{mem::discriminant, time::Duration};

use serde_json::{Value, json};
use test_support::test_folder::{TestFolder, node};
use trellis::{
    scenario::chain::{AccountRef, ChainApp as _, ChainOptions, Defect},
    systems::logos::{LogosPort, rehearsal},
};
use trellis_runtime::{Cluster, Journal};

use super::{recording, text};

const UNKNOWN: &str = "0100000000000000000000000000000000000000000000000000000000000000";
const HOUR: Option<Duration> = Some(Duration::from_hours(1));

struct Node {
    cluster: Cluster,
    folder: TestFolder,
    url: String,
    /// That of its funding wallet.
    key: String,
    genesis: String,
    /// A transaction with an unknown input.
    invalid: Value,
}

impl Node {
    async fn start(label: &str, change: impl FnOnce(&mut ChainOptions)) -> Self {
        let (spec, mut options) = (node("NODE_1", &[]), ChainOptions::default());
        options.nodes.insert(spec.name.clone());
        change(&mut options);
        let app = rehearsal(env!("CARGO_BIN_EXE_devchain-node"));
        let chain = LogosPort::new(app.clone()).deploy(&options).unwrap();
        let (folder, account) = (TestFolder::new(label), AccountRef::Node(spec.name.clone()));
        let mut request = folder.request(app, vec![spec]);
        request.app = chain.application();
        let cluster = Cluster::boot(request, Journal::default()).await.unwrap();
        let (node, wallets) = (cluster.running().remove(0), chain.wallets("").unwrap());
        let key = wallets.owner(&account, &node).await.unwrap();
        let invalid = wallets
            .defective(&account, &node, &[], &key, Defect::UnknownInput)
            .await
            .unwrap();
        Self {
            url: node.endpoint("http").unwrap().url().expose().to_string(),
            key: key.to_string(),
            genesis: node.network.genesis.clone().unwrap(),
            invalid: serde_json::from_str(&invalid.signed).unwrap(),
            cluster,
            folder,
        }
    }

    async fn get(&self, about: &str, path: &str, status: u16) -> Value {
        self.send(about, path, Value::Null, status).await
    }

    async fn send(&self, about: &str, path: &str, body: Value, status: u16) -> Value {
        let path = path
            .replace("KEY", &self.key)
            .replace("GENESIS", &self.genesis)
            .replace("UNKNOWN", UNKNOWN);
        let (client, url) = (node_http::client(), format!("{}{}", self.url, &path[1..]));
        let request = if body.is_null() {
            client.get(url)
        } else {
            client.post(url).json(&body)
        };
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), status, "{about}: {path}");
        let answer = response.json().await.unwrap_or_default();
        if let Some(all) = recording() {
            let route = |path: &str| path.replace(|c: char| c.is_ascii_hexdigit(), "");
            let real = all
                .iter()
                .find(|it| it["about"] == about && route(text(&it["path"])) == route(&path));
            let real = real.unwrap_or_else(|| panic!("not recorded: {about}: {path}"));
            assert_eq!(real["status"], status, "{about}: {path}");
            if let Ok(real) = serde_json::from_str(text(&real["body"])) {
                assert!(
                    has_shape(&answer, &real),
                    "{about}: {path}: {answer}, not {real}"
                );
            }
        }
        answer
    }

    async fn until(&self, about: &str, path: &str, holds: impl Fn(&Value) -> bool) -> Value {
        for _ in 0..600 {
            let answer = self.get(about, path, 200).await;
            if holds(&answer) {
                return answer;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        panic!("the node did not get to: {about}");
    }

    async fn answers_in(&self, about: &str, phase: &str) {
        self.until(about, "/cryptarchia/info", |it| it["phase"] == phase)
            .await;
        for path in [
            "/time/info",
            "/cryptarchia/headers",
            "/network/info",
            "/wallet/KEY/balance",
            "/mempool/view",
            "/mantle/gas-prices",
            "/cryptarchia/blocks?slot_from=0&slot_to=9",
        ] {
            self.get(about, path, 200).await;
        }
    }

    async fn end(self) {
        self.cluster.release().await.unwrap();
        self.folder.assert_clean();
    }
}

/// Whether `real` has all that `answer` has, in the same types. Keys that are ids may differ.
fn has_shape(answer: &Value, real: &Value) -> bool {
    match (answer, real) {
        (Value::Object(own), Value::Object(_)) => own
            .iter()
            .all(|(key, it)| key.len() == UNKNOWN.len() || has_shape(it, &real[key])),
        (Value::Array(own), Value::Array(real)) => {
            own.iter().zip(real).all(|(own, real)| has_shape(own, real))
        }
        _ => discriminant(answer) == discriminant(real),
    }
}

#[tokio::test]
async fn it_answers_before_the_genesis_time_and_during_its_download() {
    let node = Node::start("logos-early", |it| it.begins_in = HOUR).await;
    node.answers_in("before the genesis time", "AwaitingGenesisTime")
        .await;
    node.end().await;
    let absent = format!("12D3KooW{}", "K".repeat(44)).parse().unwrap();
    let node = Node::start("logos-late", |it| {
        (it.uses_ibd, it.ibd_peers) = (true, [absent].into());
    })
    .await;
    node.answers_in("in the initial download", "InitialBlockDownload")
        .await;
    node.end().await;
}

#[tokio::test]
async fn it_refuses_what_a_node_refuses() {
    const TRANSFER: &str = "/wallet/transactions/transfer-funds";
    let node = Node::start("logos-halted", |it| it.prolonged_bootstrap = HOUR).await;
    node.answers_in("bootstrapping", "ProlongedBootstrapPeriod")
        .await;
    for (about, path, status) in [
        ("online", "/chain/id", 404),
        ("an unknown key", "/wallet/UNKNOWN/balance", 404),
        ("an empty key", "/wallet//balance", 400),
        ("an unknown block", "/wallet/KEY/balance?tip=UNKNOWN", 500),
        ("an unknown block", "/mantle/gas-prices?tip=UNKNOWN", 404),
        ("an unknown block", "/cryptarchia/blocks/UNKNOWN", 404),
        (
            "at the genesis block",
            "/wallet/KEY/balance?tip=GENESIS",
            200,
        ),
        (
            "at the genesis block",
            "/mantle/gas-prices?tip=GENESIS",
            200,
        ),
        ("the genesis block", "/cryptarchia/blocks/GENESIS", 404),
        (
            "from an unknown block",
            "/cryptarchia/headers?from=UNKNOWN",
            500,
        ),
        ("no id", "/cryptarchia/blocks/zz", 400),
        ("no id", "/cryptarchia/headers?from=zz", 400),
        ("no slots", "/cryptarchia/blocks", 400),
    ] {
        node.get(about, path, status).await;
    }
    let pays = |key: &str, amount: u64| json!({"funding_public_keys": [key], "change_public_key": key, "recipient_public_key": key, "amount": amount});
    let signs = |keys: &[&str]| json!({"tx_hash": UNKNOWN, "pks": keys});
    let mut empty = node.invalid.clone();
    empty["mantle_tx"]["ops"][0]["payload"]["inputs"] = json!([]);
    for (about, path, body, status) in [
        ("too much", TRANSFER, pays(&node.key, 1 << 40), 500),
        ("an unknown key", TRANSFER, pays(UNKNOWN, 5), 500),
        ("the only note pays", TRANSFER, pays(&node.key, 5), 201),
        (
            "again, while the change is pending",
            TRANSFER,
            pays(&node.key, 5),
            500,
        ),
        (
            "an inscription and a transfer",
            "/wallet/sign/zk",
            signs(&[&node.key]),
            200,
        ),
        ("an unknown key", "/wallet/sign/zk", signs(&[UNKNOWN]), 500),
        ("33 keys", "/wallet/sign/zk", signs(&[&*node.key; 33]), 422),
        (
            "a key of another node",
            "/wallet/sign/ed25519",
            json!({"tx_hash": UNKNOWN, "pk": UNKNOWN}),
            500,
        ),
        ("malformed", "/mempool/add/tx", json!({}), 422),
        ("no inputs", "/mempool/add/tx", empty, 422),
        (
            "an unknown input",
            "/mempool/add/tx",
            node.invalid.clone(),
            200,
        ),
        (
            "no address",
            "/network/dial_peer",
            json!({"addr": "x"}),
            422,
        ),
    ] {
        node.send(about, path, body, status).await;
    }
    let listed = node
        .get("after these invalid transactions", "/mempool/view", 200)
        .await;
    assert_eq!(listed.as_array().unwrap().len(), 2);
    node.end().await;
}

#[tokio::test]
async fn it_forgets_invalid_transactions_and_the_state_below_its_last_final_block() {
    let node = Node::start("logos-online", |it| it.security_parameter = Some(5)).await;
    node.send(
        "an unknown input",
        "/mempool/add/tx",
        node.invalid.clone(),
        200,
    )
    .await;
    node.until("two blocks later", "/mempool/view", |it| it[0].is_null())
        .await;
    let finals = node
        .until(
            "all slots",
            "/cryptarchia/blocks?slot_from=0&slot_to=99999",
            |it| it[1].is_object(),
        )
        .await;
    for (about, path, status) in [
        (
            "from below the last final block",
            "/cryptarchia/headers?from=OLD",
            500,
        ),
        (
            "from below the last final block to the genesis block",
            "/cryptarchia/headers?from=OLD&to=GENESIS",
            200,
        ),
        (
            "to is no ancestor",
            "/cryptarchia/headers?from=OLD&to=UNKNOWN",
            500,
        ),
        ("below the last final block", "/cryptarchia/blocks/OLD", 200),
        (
            "below the last final block",
            "/wallet/KEY/balance?tip=OLD",
            500,
        ),
        (
            "the genesis block, below the last final one",
            "/mantle/gas-prices?tip=GENESIS",
            404,
        ),
    ] {
        node.get(
            about,
            &path.replace("OLD", text(&finals[0]["header"]["id"])),
            status,
        )
        .await;
    }
    node.end().await;
}
