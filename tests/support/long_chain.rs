//! A node with a chain of millions of computed blocks, behind the rough proxy. No real node can mine that in a test.
//!
//! It has the interfaces of Logos and of Ethereum.

use std::{
    collections::HashMap,
    ops::Deref,
    sync::{Arc, LazyLock},
    time::{Duration, Instant, UNIX_EPOCH},
};

use axum::{
    Json, Router,
    extract::{Path, Query, State},
    http::StatusCode,
    routing::{get, post},
};
use rough_proxy::RoughProxy;
pub use rough_proxy::Roughness;
use serde_json::{Value, json};
use tokio::{net::TcpListener, runtime::Runtime};

/// The number of slots from one block to the next.
const GAP: u64 = 30;
/// The number of ids that a Logos node lists in one response.
const LISTED_MAX: usize = 512;
/// Blocks this far below the tip are final, unless a test chooses another depth.
const FINAL_DEPTH: u64 = 120;

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("a runtime starts"));

/// A chain. Copies grow together.
#[derive(Clone, Copy)]
pub struct LongChain {
    /// Its height when it was made.
    pub height: u64,
    /// The last height that it shares with other chains.
    pub fork: u64,
    /// The number of blocks that it has missed after the fork, which makes its slots later.
    pub missed: u64,
    /// Its chain id.
    pub chain_id: u8,
    /// The time from one block to the next.
    pub block_time: Duration,
    /// When it was made.
    pub began: Instant,
}

/// A served chain.
pub struct LongChainNode(RoughProxy);

impl LongChainNode {
    /// Its address.
    pub fn url(&self) -> String {
        self.0.url()
    }

    /// The number of requests that it got.
    pub fn requests(&self) -> u64 {
        self.0.requests()
    }
}

struct Served {
    chain: LongChain,
    final_depth: u64,
}

type Chain = State<Arc<Served>>;
type Parameters<T> = Query<HashMap<String, T>>;

impl Served {
    fn lib(&self) -> u64 {
        self.tip().saturating_sub(self.final_depth)
    }
}

impl Deref for Served {
    type Target = LongChain;

    fn deref(&self) -> &LongChain {
        &self.chain
    }
}

impl LongChain {
    /// A chain that does not grow during a test.
    pub fn of_height(height: u64) -> Self {
        Self {
            height,
            fork: u64::MAX,
            missed: 0,
            chain_id: 1,
            block_time: Duration::from_hours(1),
            began: Instant::now(),
        }
    }

    /// Serves it on the loopback until the process ends.
    pub fn serve(self, roughness: Roughness) -> LongChainNode {
        self.serve_with_final_depth(FINAL_DEPTH, roughness)
    }

    /// The same, with blocks that are final this far below the tip.
    pub fn serve_with_final_depth(self, final_depth: u64, roughness: Roughness) -> LongChainNode {
        RUNTIME.block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
            let url = format!("http://{}", listener.local_addr().expect("it listens"));
            let peer = json!({"peer_id": url, "n_peers": 3});
            let chain_id = json!({"chain_id": self.chain_id.to_string()});
            let router = Router::new()
                .route("/", post(ethereum))
                .route("/chain/id", get(async move || Json(chain_id)))
                .route("/network/info", get(async move || Json(peer)))
                .route("/time/info", get(time))
                .route("/cryptarchia/info", get(info))
                .route("/cryptarchia/headers", get(headers))
                .route("/cryptarchia/blocks", get(final_blocks))
                .route("/cryptarchia/blocks/{id}", get(block))
                .with_state(Arc::new(Served {
                    chain: self,
                    final_depth,
                }));
            tokio::spawn(async { axum::serve(listener, router).await });
            let proxy = RoughProxy::start([url], roughness).await;
            LongChainNode(proxy.expect("the proxy starts"))
        })
    }

    fn tip(&self) -> u64 {
        let blocks = self.began.elapsed().as_millis() / self.block_time.as_millis();
        self.height + u64::try_from(blocks).expect("a test is short")
    }

    fn id(&self, height: u64) -> String {
        let branch = u8::from(height > self.fork);
        format!("aa{branch:02x}{height:060x}")
    }

    fn slot(&self, height: u64) -> u64 {
        GAP * (height + if height > self.fork { self.missed } else { 0 })
    }

    fn height_of(&self, id: &str) -> Option<u64> {
        let id = id.trim_start_matches("0x");
        let height = u64::from_str_radix(id.get(4..)?, 16).ok()?;
        (height <= self.tip() && self.id(height) == id).then_some(height)
    }

    fn logos_block(&self, height: u64) -> Value {
        let (id, parent) = (self.id(height), self.id(height - 1));
        json!({"header": {"id": id, "parent_block": parent, "slot": self.slot(height)}, "transactions": []})
    }
}

async fn info(chain: Chain) -> Json<Value> {
    let (tip, lib) = (chain.tip(), chain.lib());
    Json(
        json!({"phase": "Following", "cryptarchia_info": {"state": "Online", "height": tip,
        "tip": chain.id(tip), "slot": chain.slot(tip), "lib": chain.id(lib), "lib_slot": chain.slot(lib)}}),
    )
}

async fn time(chain: Chain) -> Json<Value> {
    let slot_ms = chain.block_time.as_millis() / u128::from(GAP);
    Json(json!({"slot_duration_ms": slot_ms, "current_slot": chain.slot(chain.tip())}))
}

/// Only blocks down to the last final one are listed.
async fn headers(chain: Chain, query: Parameters<String>) -> Json<Vec<String>> {
    let from = chain.height_of(&query["from"]).unwrap_or(0);
    let heights = (chain.lib()..=from).rev().take(LISTED_MAX);
    Json(heights.map(|it| chain.id(it)).collect())
}

async fn final_blocks(chain: Chain, slots: Parameters<u64>) -> Json<Vec<Value>> {
    let (from, to) = (slots["slot_from"], slots["slot_to"]);
    let heights = (from / GAP).saturating_sub(chain.missed).max(1)..=chain.lib().min(to / GAP);
    let heights = heights.filter(|it| (from..=to).contains(&chain.slot(*it)));
    Json(heights.map(|it| chain.logos_block(it)).collect())
}

async fn block(chain: Chain, id: Path<String>) -> Result<Json<Value>, (StatusCode, &'static str)> {
    let height = chain.height_of(&id).filter(|height| *height > 0);
    let block = height.map(|height| Json(chain.logos_block(height)));
    block.ok_or((StatusCode::NOT_FOUND, "unknown block"))
}

async fn ethereum(chain: Chain, call: Json<Value>) -> Json<Value> {
    let block = |height: Option<u64>| {
        json!(height.filter(|it| *it <= chain.tip()).map(|height| {
            let parent = height
                .checked_sub(1)
                .map_or("0".repeat(64), |it| chain.id(it));
            let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
            let age = chain.tip().saturating_sub(height) * chain.block_time.as_secs();
            json!({"number": format!("{height:#x}"), "hash": format!("0x{}", chain.id(height)),
                "parentHash": format!("0x{parent}"), "timestamp": now.saturating_sub(age)})
        }))
    };
    let about = call["params"][0].as_str().unwrap_or_default();
    let result = match (call["method"].as_str().unwrap_or_default(), about) {
        ("eth_chainId", _) => json!(format!("{:#x}", chain.chain_id)),
        ("eth_blockNumber", _) => json!(format!("{:#x}", chain.tip())),
        ("eth_syncing", _) => json!(false),
        ("hardhat_getAutomine", _) => {
            let error = json!({"code": -32601, "message": "no such method"});
            return Json(json!({"jsonrpc": "2.0", "id": call["id"], "error": error}));
        }
        ("eth_getBlockByHash", id) => block(chain.height_of(id)),
        (_, "latest") => block(Some(chain.tip())),
        (_, "finalized") => block(Some(chain.lib())),
        (_, number) => block(u64::from_str_radix(number.trim_start_matches("0x"), 16).ok()),
    };
    Json(json!({"jsonrpc": "2.0", "id": call["id"], "result": result}))
}
