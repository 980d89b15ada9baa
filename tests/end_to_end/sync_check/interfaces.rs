//! A node with a fixed chain, on each shipped interface.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

/// The seconds between two blocks.
pub(super) const INTERVAL: u64 = 12;
const FINAL_DEPTH: usize = 30;

pub(super) struct Block {
    id: String,
    parent: String,
    time: u64,
    /// Its Bitcoin header.
    raw: String,
}

/// The blocks up to `top`, from the Unix time `start`. Those from `fork` on are a branch.
pub(super) fn blocks(start: u64, top: u64, fork: u64) -> Arc<[Block]> {
    dated_blocks(|height| start + height * INTERVAL, top, fork)
}

/// The same with the Unix time of each height.
pub(super) fn dated_blocks(time: impl Fn(u64) -> u64, top: u64, fork: u64) -> Arc<[Block]> {
    let shown = |mut id: [u8; 32]| {
        id.reverse();
        hex::encode(id)
    };
    let mut id = [0; 32];
    let block = |height| {
        let parent = id;
        let raw = [&[0; 4][..], &parent, &[u8::from(height >= fork); 44]].concat();
        id = Sha256::digest(Sha256::digest(&raw)).into();
        Block {
            id: shown(id),
            parent: shown(parent),
            time: time(height),
            raw: hex::encode(raw),
        }
    };
    (0..=top).map(block).collect()
}

#[derive(Clone)]
pub(super) struct Node {
    pub(super) blocks: Arc<[Block]>,
    pub(super) top: usize,
    pub(super) chain_id: usize,
    pub(super) peer_id: usize,
    pub(super) is_downloading: bool,
    /// The time that each answer takes.
    pub(super) delay: Duration,
    /// The top of a second node, to which a balancer leads three of every six connections.
    pub(super) other_top: Option<usize>,
    /// It has pruned the blocks below this height.
    pub(super) lowest: usize,
    /// The height at which its final block stays.
    pub(super) final_stuck: Option<usize>,
}

impl Node {
    pub(super) fn new(blocks: &Arc<[Block]>, peer_id: usize, top: usize) -> Self {
        Self {
            blocks: Arc::clone(blocks),
            top,
            chain_id: 1,
            peer_id,
            is_downloading: false,
            delay: Duration::ZERO,
            other_top: None,
            lowest: 0,
            final_stuck: None,
        }
    }

    /// The node that the connection with this `number` reaches.
    pub(super) fn for_connection(&self, number: usize) -> Self {
        let other = self.other_top.filter(|_| number % 6 >= 3);
        Self {
            top: other.unwrap_or(self.top),
            ..self.clone()
        }
    }

    /// The answer of Logos or CometBFT; `None` is the status 404.
    pub(super) fn get(&self, path: &str, query: &BTreeMap<String, String>) -> Option<Value> {
        let (head, lib) = (&self.blocks[self.top], self.lib());
        let slot = |it: &Block| it.time - self.blocks[0].time;
        let whole = |it: &Block| json!({"header": {"id": it.id, "parent_block": it.parent, "slot": slot(it)}, "transactions": []});
        let (chain_id, peer_id) = (self.chain_id.to_string(), self.peer_id.to_string());
        Some(match path {
            "/cryptarchia/info" => json!({
                "phase": if self.is_downloading { "InitialBlockDownload" } else { "Following" },
                "cryptarchia_info": {
                    "tip": head.id, "slot": slot(head), "height": self.top, "state": "Online",
                    "lib": self.blocks[lib].id, "lib_slot": slot(&self.blocks[lib]),
                },
            }),
            "/time/info" => json!({
                "genesis_time_unix_ms": self.blocks[0].time * 1000,
                "slot_duration_ms": 1000,
                "current_slot": slot(self.blocks.last()?),
            }),
            "/chain/id" => json!({"chain_id": chain_id}),
            "/network/info" => json!({"peer_id": peer_id, "n_peers": 3}),
            "/cryptarchia/headers" => {
                let listed = self.blocks.get(lib..=self.find(&query["from"])?.0)?;
                listed.iter().rev().map(|it| &*it.id).collect()
            }
            "/cryptarchia/blocks" => {
                let slots =
                    query["slot_from"].parse().ok()?..=query["slot_to"].parse::<u64>().ok()?;
                self.blocks[1..=lib]
                    .iter()
                    .filter(|it| slots.contains(&slot(it)))
                    .map(whole)
                    .collect()
            }
            "/status" => json!({"result": {
                "node_info": {"id": peer_id, "network": chain_id},
                "sync_info": {"latest_block_hash": head.id, "catching_up": self.is_downloading},
            }}),
            "/commit" => {
                let id = &self.at(query["height"].parse().ok()?)?.id;
                json!({"result": {"signed_header": {"commit": {"block_id": {"hash": id}}}}})
            }
            "/header_by_hash" => {
                let (height, it) = self.find(&query["hash"])?;
                let time = humantime::format_rfc3339(UNIX_EPOCH + Duration::from_secs(it.time))
                    .to_string();
                json!({"result": {"header": {"height": height, "time": time, "last_block_id": {"hash": it.parent}}}})
            }
            _ => whole(self.find(path).filter(|it| it.0 > 0)?.1),
        })
    }

    /// The answer of Bitcoin, Ethereum or Substrate.
    pub(super) fn call(&self, call: &Value) -> Value {
        if let Some(calls) = call.as_array() {
            return calls.iter().map(|it| self.call(it)).collect();
        }
        let method = call["method"].as_str().unwrap();
        if method == "hardhat_getAutomine" {
            return json!({"id": call["id"], "error": {"code": -32601, "message": "no method"}});
        }
        match self.result(method, &call["params"]) {
            None if method.starts_with("get") => {
                json!({"id": call["id"], "error": {"code": -5, "message": "not found"}})
            }
            result => json!({"jsonrpc": "2.0", "id": call["id"], "result": result}),
        }
    }

    fn result(&self, method: &str, params: &Value) -> Option<Value> {
        let about = params[0].as_str().unwrap_or_default();
        let header = |(height, it): (usize, &Block)| json!({"hash": it.id, "number": format!("{height:#x}"), "parentHash": it.parent, "timestamp": it.time});
        Some(match method {
            "getblockchaininfo" => json!({
                "chain": "main",
                "blocks": self.top,
                "headers": self.top + 100 * usize::from(self.is_downloading),
                "bestblockhash": self.blocks[self.top].id,
            }),
            "getnetworkinfo" => json!({"protocolversion": 1, "subversion": ""}),
            "getbestblockhash" | "getblockhash" | "chain_getBlockHash" => json!(
                self.at(params[0].to_string().parse().unwrap_or(self.top))?
                    .id
            ),
            "getblockheader" if params[1] == false => json!(self.find(about)?.1.raw),
            "getblockheader" => {
                let (height, it) = self.find(about)?;
                json!({"height": height, "confirmations": 1, "time": it.time, "previousblockhash": it.parent})
            }
            "eth_getBlockByNumber" => {
                let tagged = if about == "finalized" {
                    self.lib()
                } else {
                    self.top
                };
                let height = usize::from_str_radix(&about[2..], 16).unwrap_or(tagged);
                header((height, self.at(height)?))
            }
            "eth_getBlockByHash" | "chain_getHeader" => header(self.find(about)?),
            "chain_getFinalizedHead" => json!(self.at(self.lib())?.id),
            "eth_chainId" => json!(format!("{:#x}", self.chain_id)),
            "eth_syncing" => json!(self.is_downloading),
            "system_health" => json!({"isSyncing": self.is_downloading}),
            "system_localPeerId" => json!(self.peer_id.to_string()),
            _ => panic!("a sync check called {method}"),
        })
    }

    fn lib(&self) -> usize {
        self.final_stuck
            .unwrap_or(self.top.saturating_sub(FINAL_DEPTH))
    }

    fn at(&self, height: usize) -> Option<&Block> {
        self.blocks[..=self.top]
            .get(height)
            .filter(|_| height >= self.lowest)
    }

    /// The block with whose id `text` ends, and its height.
    fn find(&self, text: &str) -> Option<(usize, &Block)> {
        self.blocks[..=self.top]
            .iter()
            .enumerate()
            .skip(self.lowest)
            .rfind(|(_, it)| text.ends_with(&it.id))
    }
}
