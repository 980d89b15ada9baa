//! The cost of a chain that a `[chain]` table describes, with the shipped file for Ethereum:
//!
//! - ingestion, against a bare loop that fetches and decodes the same blocks by their numbers, as many at a time;
//! - the memory of the process after 10,000 and 100,000 blocks. It must stay flat with headers, and grows with the ids of up to a million transactions.
//!
//! `cargo bench -p trellis-sessions --bench chain`. The node is a server in this process that keeps no blocks.
//! Only `cargo bench` measures in full: it passes `--bench`, which `cargo test` does not.

use std::{
    fs,
    hint::black_box,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Instant,
};

use axum::{Router, routing::post, serve::ListenerExt as _};
use futures::{StreamExt as _, stream};
use serde::Deserialize;
use tokio::net::TcpListener;
use trellis_apps::{AppFile, FileApp};
use trellis_chain::{
    BlockId, ChainObserver, ChainSource, ChainState, TxId,
    http::{HttpAuth, HttpConfig},
};
use trellis_observation::{ObservedSource, Observer as _};
use trellis_sessions::ScenarioApp;

/// Requests at a time, as in a batch of the source.
const CONCURRENT: usize = 16;
const TRANSACTIONS: u64 = 4;
const FINAL_DEPTH: u64 = 64;
/// The end of the filter for blocks in the shipped file.
const TRANSACTIONS_FIELD: &str = ", transactions}";

#[tokio::main]
async fn main() {
    let is_full = std::env::args().any(|argument| argument == "--bench");
    let (blocks, rounds) = if is_full { (10_000, 5) } else { (1_000, 1) };
    let shipped = include_str!("../../systems/apps/ethereum.toml");
    let headers = shipped.replace(TRANSACTIONS_FIELD, "}");
    assert_ne!(headers, shipped, "the shipped file reads transactions");
    let files = [("headers", &*headers), ("with transaction ids", shipped)];
    // First, while the heap is small.
    for (name, file) in files {
        memory(name, file, blocks).await;
    }
    for (name, file) in files {
        ingestion(name, file, blocks, rounds).await;
    }
}

/// A node, and an observer of it.
struct Observed {
    url: String,
    top: Arc<AtomicU64>,
    observer: ChainObserver,
    sources: [ObservedSource<Arc<dyn ChainSource>>; 1],
    state: ChainState,
}

impl Observed {
    async fn start(file: &str) -> Self {
        let top = Arc::new(AtomicU64::new(0));
        let height = Arc::clone(&top);
        let node = post(async move |call: String| answer(&call, height.load(Relaxed)));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("it is bound"));
        let listener = listener.tap_io(|stream| drop(stream.set_nodelay(true)));
        tokio::spawn(async { axum::serve(listener, Router::new().route("/", node)).await });
        let file = AppFile::parse("ethereum.toml".as_ref(), file).expect("it is valid");
        let chain = ScenarioApp::from(FileApp::new(file)).chain;
        let config = HttpConfig::new("NODE_1", url.parse().expect("a URL"), HttpAuth::None);
        let source = chain.expect("it has a chain").source_at(config);
        let sources = [ObservedSource::new("NODE_1", source.expect("a node"))];
        let observer = ChainObserver::default();
        let state = observer.init(&sources).await.expect("an empty state");
        let mut observed = Self {
            url,
            top,
            observer,
            sources,
            state,
        };
        observed.grow_to(0).await;
        observed
    }

    /// Lets the node jump to `height`, and polls until the graph has all blocks.
    async fn grow_to(&mut self, height: u64) {
        self.top.store(height, Relaxed);
        let tip: BlockId = id(height).parse().expect("an id");
        while !self.observer.snapshot(&self.state).graph.contains(&tip) {
            black_box(
                self.observer
                    .poll(&self.sources, &mut self.state)
                    .await
                    .ok(),
            );
        }
    }
}

fn id(height: u64) -> String {
    format!("0x{:064x}", height + 1)
}

/// The answer of a node at the height `top`, with blocks of the size of anvil's.
fn answer(call: &str, top: u64) -> String {
    let Some((_, params)) = call.split_once("\"params\":[\"") else {
        return r#"{"jsonrpc":"2.0","id":1,"result":false}"#.to_owned();
    };
    let number = |digits: &str| u64::from_str_radix(&digits[2..], 16).expect("a number");
    let height = match params.split('"').next().unwrap_or_default() {
        "latest" => top,
        "finalized" => top.saturating_sub(FINAL_DEPTH),
        hash if hash.len() == 66 => number(hash) - 1,
        digits => number(digits),
    };
    let ids = (0..TRANSACTIONS).map(|n| format!("\"{}\"", id(height * TRANSACTIONS + n)));
    let (ids, own) = (ids.collect::<Vec<_>>().join(","), id(height));
    let bloom = "0".repeat(512);
    format!(
        r#"{{"jsonrpc":"2.0","id":1,"result":{{"hash":"{own}","parentHash":"0x{height:064x}","sha3Uncles":"{own}","miner":"{own}","stateRoot":"{own}","transactionsRoot":"{own}","receiptsRoot":"{own}","logsBloom":"0x{bloom}","difficulty":"0x0","number":"{height:#x}","gasLimit":"0x1c9c380","gasUsed":"0x0","timestamp":"0x6553f100","extraData":"0x","mixHash":"{own}","nonce":"0x0000000000000000","baseFeePerGas":"0x3b9aca00","withdrawalsRoot":"{own}","size":"0x268","uncles":[],"transactions":[{ids}]}}}}"#
    )
}

#[derive(Deserialize)]
struct Reply<T> {
    result: T,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Header<T> {
    hash: BlockId,
    parent_hash: BlockId,
    number: String,
    transactions: T,
}

/// Fetches the blocks 1 to `blocks`, and decodes their transactions as `T`.
async fn bare<T: serde::de::DeserializeOwned>(url: &str, blocks: u64) {
    let (client, url): (_, url::Url) = (node_http::client(), url.parse().expect("a URL"));
    let fetch = async |height: u64| {
        let call = format!(
            r#"{{"jsonrpc":"2.0","id":1,"method":"eth_getBlockByNumber","params":["{height:#x}",false]}}"#
        );
        let request = client
            .post(url.clone())
            .header("content-type", "application/json");
        let response = request.body(call).send().await.expect("an answer");
        let body = response.bytes().await.expect("a body");
        let reply: Reply<Header<T>> = serde_json::from_slice(&body).expect("a block");
        let block = reply.result;
        black_box((
            block.hash,
            block.parent_hash,
            block.number,
            block.transactions,
        ));
    };
    let fetched = stream::iter(1..=blocks).map(fetch).buffered(CONCURRENT);
    fetched.count().await;
}

async fn ingestion(name: &str, file: &str, blocks: u64, rounds: usize) {
    let mut measured = Vec::new();
    for _ in 0..rounds {
        let mut node = Observed::start(file).await;
        let began = Instant::now();
        node.grow_to(blocks).await;
        let (observed, began) = (began.elapsed(), Instant::now());
        if file.contains(TRANSACTIONS_FIELD) {
            bare::<Vec<TxId>>(&node.url, blocks).await;
        } else {
            bare::<serde::de::IgnoredAny>(&node.url, blocks).await;
        }
        let bare = began.elapsed();
        measured.push((bare.div_duration_f64(observed), observed, bare));
    }
    measured.sort_by(|one, other| one.0.total_cmp(&other.0));
    let (ratio, observed, bare) = measured[rounds / 2];
    println!(
        "ingestion of {blocks} blocks, {name}: {observed:.0?}, bare {bare:.0?}, ratio {ratio:.2} (goal >= 0.70)"
    );
}

/// The chain grows by a thousand blocks between two polls.
async fn memory(name: &str, file: &str, blocks: u64) {
    let mut node = Observed::start(file).await;
    for height in (1_000..=10 * blocks).step_by(1_000) {
        node.grow_to(height).await;
        if height == blocks || height == 10 * blocks {
            let status = fs::read_to_string("/proc/self/status").expect("this is Linux");
            let resident = status.lines().find_map(|it| it.strip_prefix("VmRSS:"));
            let resident = resident.expect("it has that line").trim();
            let kept = node.observer.snapshot(&node.state).graph.len();
            println!("memory after {height} blocks, {name}: {resident}, {kept} blocks kept");
        }
    }
}
