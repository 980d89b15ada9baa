//! The cost of the observer, relative to minimal code for the same nodes:
//!
//! - chain ingestion, against a plain loop that fetches and decodes the same blocks,
//! - a cycle without new blocks, against concurrent requests for the heads.
//!
//! The nodes are HTTP servers in this process with the interface of Logos nodes. Only `cargo bench`
//! measures in full: it passes `--bench`, which `cargo test` does not.

use std::{
    hint::black_box,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{Router, extract::Query, http::StatusCode, routing::get};
use futures::future::join_all;
use serde::Deserialize;
use serde_json::json;
use tokio::net::TcpListener;
use trellis_chain::{
    Block, BlockId, ChainObserver, ChainObserverConfig, ChainSource, Entry, StartAt,
    http::{HttpAuth, HttpConfig},
};
use trellis_observation::{ObservedSource, Observer as _};
use trellis_systems::logos::rpc::LogosSource;

type Source = ObservedSource<Arc<dyn ChainSource>>;

/// Transactions in each block.
const TRANSACTIONS: u64 = 4;

#[tokio::main]
async fn main() {
    let is_full = std::env::args().any(|argument| argument == "--bench");
    let (blocks, rounds, counts) = if is_full {
        (20_000, 5, &[10, 100, 1_000][..])
    } else {
        (100, 1, &[2][..])
    };
    ingestion(blocks, rounds).await;
    for count in counts {
        cycles(*count, 100 * rounds).await;
    }
}

/// A number as 32 bytes in hexadecimal digits.
fn hex(number: u64) -> String {
    format!("{number:064x}")
}

#[derive(Deserialize)]
struct Slots {
    slot_from: u64,
    slot_to: u64,
}

/// A node with this many blocks, all of them final, one in each slot.
async fn node(name: String, blocks: u64) -> Source {
    let block = |number: u64| {
        let transactions = (0..TRANSACTIONS).map(|n| {
            let outputs = json!([{"value": 1, "pk": hex(n)}, {"value": 2, "pk": hex(n + 1)}]);
            let payload = json!({"inputs": [hex(number), hex(n)], "outputs": outputs});
            let ops = json!([{"opcode": 0, "payload": payload}]);
            json!({"mantle_tx": {"hash": hex(number * TRANSACTIONS + n), "ops": ops}})
        });
        let header = json!({"id": hex(number), "parent_block": hex(number - 1), "slot": number});
        json!({"header": header, "transactions": transactions.collect::<Vec<_>>()}).to_string()
    };
    // Block 1 is the genesis block, which nodes do not serve: the id 0 stands for no parent.
    let chain: Arc<[String]> = (2..=blocks).map(block).collect();
    let chain_info = json!({"lib": hex(blocks), "lib_slot": blocks, "tip": hex(blocks),
        "slot": blocks, "height": blocks - 1, "state": "Online"});
    let info = json!({"cryptarchia_info": chain_info}).to_string();
    let range = async move |Query(slots): Query<Slots>| {
        let index = |slot: u64| usize::try_from(slot).expect("few blocks").min(chain.len());
        let (from, to) = (
            slots.slot_from.saturating_sub(2),
            slots.slot_to.saturating_sub(1),
        );
        format!("[{}]", chain[index(from)..index(to)].join(","))
    };
    let router = Router::new()
        .route("/cryptarchia/info", get(async move || info))
        .route(
            "/cryptarchia/headers",
            get(async move || json!([hex(blocks)]).to_string()),
        )
        .route("/cryptarchia/blocks", get(range))
        .route(
            "/cryptarchia/blocks/{id}",
            get(async || (StatusCode::NOT_FOUND, "unknown")),
        );
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("it is bound"));
    tokio::spawn(async { axum::serve(listener, router).await });
    let config = HttpConfig::new(&*name, url.parse().expect("a URL"), HttpAuth::None);
    ObservedSource::new(
        &*name,
        Arc::new(LogosSource::new(config).expect("a node")) as _,
    )
}

async fn ingestion(blocks: u64, rounds: usize) {
    let node = node("NODE_1".to_owned(), blocks).await;
    let tip: BlockId = hex(blocks).parse().expect("an id");
    let config = ChainObserverConfig::default().with_start(StartAt::Genesis);
    let observer = ChainObserver::new(config);
    let sources = [node.clone()];
    let (mut bare, mut observed) = (Vec::new(), Vec::new());
    for _ in 0..rounds {
        let began = Instant::now();
        let mut state = observer.init(&sources).await.expect("an empty state");
        while !observer.snapshot(&state).graph.contains(&tip) {
            black_box(observer.poll(&sources, &mut state).await.ok());
        }
        observed.push(began.elapsed());
        let began = Instant::now();
        let mut last = Entry {
            height: 0,
            block: Block::header(tip, None),
        };
        while let Some(block) = node.source.blocks_after(&last).await.expect("blocks").pop() {
            last = Entry { height: 0, block };
        }
        assert_eq!(last.block.id, tip);
        bare.push(began.elapsed());
    }
    let (bare, observed) = (median(bare), median(observed));
    println!(
        "ingestion of {blocks} blocks: {observed:.0?}, bare {bare:.0?}, ratio {:.2} (goal >= 0.8)",
        bare.as_secs_f64() / observed.as_secs_f64()
    );
}

async fn cycles(nodes: usize, cycles: usize) {
    let sources = (1..=nodes).map(|number| node(format!("NODE_{number}"), 2));
    let sources: Vec<Source> = join_all(sources).await;
    let observer = ChainObserver::new(ChainObserverConfig::default());
    let mut state = observer.init(&sources).await.expect("an empty state");
    let (mut bare, mut observed) = (Vec::new(), Vec::new());
    for _ in 0..cycles {
        let began = Instant::now();
        black_box(observer.poll(&sources, &mut state).await.ok());
        black_box(observer.snapshot(&state));
        observed.push(began.elapsed());
        let began = Instant::now();
        black_box(join_all(sources.iter().map(|node| node.source.head())).await);
        bare.push(began.elapsed());
    }
    let (bare, observed) = (median(bare), median(observed));
    println!(
        "a cycle over {nodes} nodes: {observed:.0?}, bare {bare:.0?}, ratio {:.2} (goal <= 1.10)",
        observed.as_secs_f64() / bare.as_secs_f64()
    );
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort_unstable();
    times[times.len() / 2]
}
