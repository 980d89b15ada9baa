//! [`ChainSource`] for a node that a `[chain]` table describes.

mod comparing;
mod first_block;
mod standing;
mod wallets;

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use crate::chain::resending::until_admitted_once;
use futures::future::{join_all, try_join};
use parking_lot::Mutex;
use trellis_chain::{
    Block, BlockId, BlockPosition, ChainIdentity, ChainSource, Entry, Finality, Freshness, Head,
    Mode, NO_BLOCK, NetworkIdentity, Peers, SourceError, SourceErrorKind, TxId, optional,
};
use trellis_clock::Instant;
use trellis_domain::NodeHandle;
use trellis_macros::async_trait;

use super::{
    FileChain, LIST_TRANSACTIONS,
    headers::{Asked, Header, Headers},
};

/// The number of recent blocks with which an observation or a comparison begins.
const RECENT: usize = 128;
/// A longer way to a known block is fetched in batches, if there is `at_height`.
const GAP_MAX: u64 = 256;
/// The length of a walk to a known block, with and without `at_height`.
const SHORT_WALK_MAX: usize = 2_048;
const LONG_WALK_MAX: usize = 100_000;
/// The time for a list of ancestors; the next call continues it.
const WALK_WITHIN: Duration = Duration::from_millis(500);
/// A batch is this many runs of blocks, which are fetched at the same time.
const RUNS: u64 = 16;
const RUN_LENGTH_MAX: u64 = 64;
/// The runs get longer after a batch that took less, and shorter after one that took twice as long.
const BATCH_WITHIN: Duration = Duration::from_millis(200);
/// A reorg may replace the head before its block is requested.
const HEAD_ATTEMPTS: usize = 3;
/// The codes with which Ethereum clients answer while no block is final: geth, and Besu and Erigon.
const NOTHING_FINAL: [i64; 2] = [-32000, -39001];

pub(super) struct FileSource {
    chain: FileChain,
    node: NodeHandle,
    headers: Headers,
    /// The height of the last head.
    height: Mutex<Option<u64>>,
    run_length: AtomicU64,
    compared: standing::Compared,
}

impl FileSource {
    pub(super) fn new(chain: &FileChain, node: &NodeHandle, name: &str) -> Self {
        let client = chain.app.client(node).chain();
        let client = client.expect("all kinds have the [chain] table of the file");
        let client = match chain.answer_within {
            Some(within) => client.answering_within(within),
            None => client,
        };
        Self {
            chain: chain.clone(),
            node: node.clone(),
            headers: Headers::new(name, client, chain.depth.unwrap_or(0) as usize),
            height: Mutex::default(),
            run_length: AtomicU64::new(1),
            compared: standing::Compared::new(chain.table.block_time()),
        }
    }

    pub(super) async fn mine(&self, blocks: u32, owner: &str) -> Asked<Option<String>> {
        let client = &self.headers.client;
        let mut answer = None;
        for count in client.mining_calls(blocks) {
            let mine = || async move {
                let mined = client.mine_for(count, owner).await;
                mined.map_err(|error| self.headers.error("mine", error))
            };
            answer = Some(until_admitted_once(mine).await?);
        }
        Ok(answer)
    }

    /// `None` if the node has no block yet.
    pub(super) async fn tip(&self) -> Asked<Option<Arc<Header>>> {
        let headers = &self.headers;
        let mut text = String::new();
        for _ in 0..HEAD_ATTEMPTS {
            let Some(head) = headers.head().await? else {
                return Ok(None);
            };
            text = head;
            if let Some(tip) = headers.get(headers.parse("head", &text)?).await? {
                return self.check_numbers(&tip).await.map(|()| Some(tip));
            }
        }
        Err(self.no_block_for(&text))
    }

    fn no_block_for(&self, head: &str) -> SourceError {
        let problem = format!("it gives nothing for the head {head}");
        self.headers.invalid("block", problem)
    }

    /// Compares the number of `tip` with that of its parent.
    async fn check_numbers(&self, tip: &Arc<Header>) -> Asked<()> {
        let headers = &self.headers;
        headers
            .walk(Arc::clone(tip), None, |_, length| length > 1)
            .await?;
        headers.misnumbered.get().cloned().map_or(Ok(()), Err)
    }

    async fn finalized(&self) -> Asked<Option<BlockId>> {
        let headers = &self.headers;
        let answer = headers.client.finalized().await;
        match answer.map_err(|error| headers.error("finalized", error)) {
            Err(error) if error.code().is_some_and(|it| NOTHING_FINAL.contains(&it)) => Ok(None),
            answer => answer?
                .map(|id| headers.parse("finalized", &id))
                .transpose(),
        }
    }

    async fn mode(&self) -> Asked<Mode> {
        let answer = self.headers.client.is_syncing().await;
        let is_syncing = match answer.map_err(|error| self.headers.error("syncing", error)) {
            // That is a mistake in the file.
            Err(error) if matches!(error.kind, SourceErrorKind::Described { .. }) => {
                return Err(error);
            }
            answer => optional(answer)?,
        };
        Ok(match is_syncing {
            Some(true) => Mode::Bootstrapping,
            Some(false) => Mode::Online,
            None => Mode::Other("in an unknown mode (it refuses chain.syncing)".to_owned()),
        })
    }

    async fn genesis(&self) -> Asked<Option<BlockId>> {
        let first = match unless_refused(self.at_height(0).await)? {
            Some(id) => unless_refused(self.headers.fetch(id).await)?,
            None => None,
        };
        // A chain without block 0 may take that height for the newest.
        Ok(first.filter(|it| it.number == 0).map(|it| it.block.id))
    }

    async fn peer_id(&self) -> Option<String> {
        // Gateways hide some requests.
        let peer_id = self.headers.client.peer_id().await.unwrap_or_default();
        peer_id.or_else(|| self.chain.loopback_id(&self.node))
    }

    async fn at_height(&self, height: u64) -> Asked<Option<BlockId>> {
        let id = self.headers.client.at_height(height).await;
        let id = id.map_err(|error| self.headers.error("at_height", error))?;
        id.map(|id| self.headers.parse("at_height", &id))
            .transpose()
    }

    async fn height_of(&self, tip: &Arc<Header>) -> Asked<u64> {
        if tip.block.slot.is_none() {
            return Ok(tip.number);
        }
        let before = *self.height.lock();
        let length_max = before.map_or(RECENT, |_| SHORT_WALK_MAX);
        let heights = &self.chain.heights;
        let is_last = |it: &Header, length| length >= length_max || heights.contains(&it.block.id);
        let chain = self.headers.walk(Arc::clone(tip), None, is_last).await?;
        let oldest = &chain[chain.len() - 1];
        let lowest = oldest.block.parent.map(|_| before.unwrap_or(oldest.number));
        Ok(heights.count(&chain, lowest.unwrap_or(0).min(oldest.number)))
    }

    /// The block `depth` below `tip`, or block 0 of a shorter chain.
    async fn at_depth(&self, tip: &Arc<Header>, depth: u32) -> Asked<Option<BlockId>> {
        let can_ask = self.chain.table.has_at_height() && tip.number > depth.into();
        let length = depth as usize + 1;
        let only_known = can_ask.then(Instant::now);
        let is_last = |_: &Header, walked| walked >= length;
        let chain = self
            .headers
            .walk(Arc::clone(tip), only_known, is_last)
            .await?;
        let oldest = &chain[chain.len() - 1];
        if chain.len() == length || oldest.number == 0 {
            Ok(Some(oldest.block.id))
        } else if can_ask {
            // The chain may begin above that height.
            unless_refused(self.at_height(tip.number - u64::from(depth)).await)
        } else {
            Ok(None)
        }
    }

    /// The blocks at the heights `first` to `last`, oldest first. Only the last needs a request for its id.
    async fn run(&self, first: u64, last: u64) -> Asked<Vec<Block>> {
        let mut blocks = Vec::new();
        let mut next = self.at_height(last).await?;
        for height in (first..=last).rev() {
            let Some(id) = next else { break };
            let Some(Header { block, number, .. }) = self.headers.fetch(id).await? else {
                break;
            };
            if number != height {
                let problem = format!("it leads to block {number} for the height {height}");
                return Err(self.headers.invalid("at_height", problem));
            }
            next = block.parent;
            blocks.push(block);
        }
        // The chain has changed if the run is incomplete.
        if blocks.len() as u64 <= last - first {
            blocks.clear();
        }
        blocks.reverse();
        Ok(blocks)
    }

    fn unsupported<T>(&self, call: &str) -> Asked<T> {
        Err(SourceError {
            node: Arc::clone(&self.headers.node),
            call: call.to_owned(),
            kind: SourceErrorKind::Described {
                problem: "the file has no request for it".to_owned(),
            },
        })
    }
}

#[async_trait]
impl ChainSource for FileSource {
    fn name(&self) -> &str {
        &self.headers.node
    }

    async fn identity(&self) -> Asked<ChainIdentity> {
        Ok(ChainIdentity {
            genesis: self.genesis().await?,
            peer_id: self.peer_id().await,
            ..ChainIdentity::default()
        })
    }

    async fn head(&self) -> Asked<Head> {
        // The final block comes first, so that it is not above the head.
        let blocks = async { Ok((self.finalized().await?, self.tip().await?)) };
        let ((last, tip), mode) = try_join(blocks, self.mode()).await?;
        let Some(tip) = tip else {
            return Ok(Head {
                tip: NO_BLOCK,
                height: 0,
                finalised: Head::NOTHING_FINAL,
                mode,
            });
        };
        let last = match self.chain.depth {
            Some(depth) => self.at_depth(&tip, depth).await?,
            None => last,
        };
        let head = Head {
            tip: tip.block.id,
            height: self.height_of(&tip).await?,
            finalised: last.unwrap_or(Head::NOTHING_FINAL),
            mode,
        };
        self.headers.trim(&tip);
        *self.height.lock() = Some(head.height);
        Ok(head)
    }

    async fn ancestors(&self, from: BlockId, until: Option<BlockId>) -> Asked<Vec<BlockId>> {
        let (headers, mut deadline) = (&self.headers, Instant::now() + WALK_WITHIN);
        let Some(top) = unless_refused(headers.get(from).await)? else {
            return Ok(Vec::new());
        };
        // A node may forget a block that it has replaced.
        let mut other = match until {
            Some(until) => unless_refused(headers.get(until).await)?,
            None => None,
        };
        let has_batches = self.chain.table.has_at_height();
        let is_far = |other: &Arc<Header>| top.number.saturating_sub(other.number) > GAP_MAX;
        if has_batches && other.as_ref().is_some_and(is_far) {
            deadline = Instant::now();
        }
        let length_max = match until {
            None => RECENT,
            Some(_) if has_batches => SHORT_WALK_MAX,
            Some(_) => LONG_WALK_MAX,
        };
        // If `until` is on another branch, the list ends where that begins.
        let is_last = |header: &Header, length| {
            while let Some(higher) = other.take_if(|other| other.number > header.number) {
                other = higher.block.parent.and_then(|id| headers.known(&id));
            }
            let end = other.as_ref().map(|other| other.block.id);
            length >= length_max || [until, end].contains(&Some(header.block.id))
        };
        let chain = headers.walk(top, Some(deadline), is_last).await?;
        Ok(chain.iter().map(|header| header.block.id).collect())
    }

    async fn block(&self, id: BlockId) -> Asked<Option<Block>> {
        Ok(self.headers.get(id).await?.map(|it| it.block.clone()))
    }

    async fn transaction_ids(&self, block: BlockId) -> Asked<Option<Vec<TxId>>> {
        let headers = &self.headers;
        let listed = headers.client.transaction_ids(&block.to_string()).await;
        if let Some(ids) = listed.map_err(|error| headers.error("transactions", error))? {
            let ids = ids.iter().map(|it| headers.listed("transactions", it));
            return ids.collect::<Asked<_>>().map(Some);
        }
        let problem = || format!("it lists no transactions; {LIST_TRANSACTIONS}");
        let unlisted = || headers.invalid("block", problem());
        let header = headers.fetch(block).await?;
        header
            .map(|it| it.block.transaction_ids().ok_or_else(unlisted))
            .transpose()
    }

    async fn block_json(&self, id: BlockId) -> Asked<Option<String>> {
        let response = self.headers.client.block_response(&id.to_string()).await;
        response.map_err(|error| self.headers.error("block", error))
    }

    async fn blocks_after(&self, after: &Entry) -> Asked<Vec<Block>> {
        if !self.chain.table.has_at_height() {
            return Ok(Vec::new());
        }
        let known = *self.height.lock();
        let top = match known {
            Some(top) => top,
            None => self.head().await?.height,
        };
        let length = self.run_length.load(Relaxed);
        // It stays shorter if the caller does not wait for the batch.
        self.run_length.store(length.div_ceil(2), Relaxed);
        let belows = (0..RUNS).map(|run| after.height.saturating_add(run * length));
        let runs = belows.filter(|below| *below < top);
        let runs = runs.map(|below| self.run(below + 1, below.saturating_add(length).min(top)));
        let (runs, begun): (Vec<_>, _) = (runs.collect(), Instant::now());
        let runs = join_all(runs).await;
        if begun.elapsed() < BATCH_WITHIN {
            self.run_length
                .store(RUN_LENGTH_MAX.min(2 * length), Relaxed);
        } else if begun.elapsed() < 2 * BATCH_WITHIN {
            self.run_length.store(length, Relaxed);
        }
        let mut blocks = Vec::new();
        for run in runs {
            match run {
                Ok(run) if !run.is_empty() => blocks.extend(run),
                Err(error) if blocks.is_empty() => return Err(error),
                _ => break,
            }
        }
        Ok(blocks)
    }

    async fn lowest_block(&self, head: &Head) -> Asked<Option<Entry>> {
        if self.chain.accounts.is_some() {
            return self.oldest_block(head).await;
        }
        let Some(tip) = self.headers.get(head.tip).await? else {
            return Ok(None);
        };
        let mut has_final = head.finalised == Head::NOTHING_FINAL;
        let is_last = |header: &Header, length| {
            has_final |= header.block.id == head.finalised;
            has_final && length >= RECENT || length >= LONG_WALK_MAX
        };
        let chain = self.headers.walk(tip, None, is_last).await?;
        Ok(chain.last().map(|oldest| Entry {
            height: head.height.saturating_sub(chain.len() as u64 - 1),
            block: oldest.block.clone(),
        }))
    }

    async fn mempool(&self) -> Asked<Vec<TxId>> {
        self.pending().await
    }

    async fn submit(&self, transaction: &str) -> Asked<()> {
        self.send(transaction).await
    }

    async fn slot(&self) -> Asked<u64> {
        let slot = self.headers.client.slot().await;
        let slot = slot.map_err(|error| self.headers.error("slot", error))?;
        slot.map_or_else(|| self.unsupported("chain.slot"), Ok)
    }

    async fn epoch(&self) -> Asked<u64> {
        let epoch = self.headers.client.epoch().await;
        let epoch = epoch.map_err(|error| self.headers.error("epoch", error))?;
        epoch.map_or_else(|| self.unsupported("chain.epoch"), Ok)
    }

    async fn peers(&self) -> Asked<Peers> {
        match self.headers.client.peers().await {
            Ok(Some(count)) => Ok(Peers {
                count: count.try_into().unwrap_or(usize::MAX),
                ids: Vec::new(),
            }),
            Ok(None) => self.unsupported("chain.peers"),
            Err(error) => Err(self.headers.error("peers", error)),
        }
    }

    async fn connect(&self, _: &str) -> Asked<()> {
        self.unsupported("connecting to a peer")
    }

    fn treat_as_public(&self) {
        self.headers.client.treat_as_public();
    }

    async fn tip_position(&self) -> Asked<BlockPosition> {
        self.position().await
    }

    async fn freshness(&self, tip: &BlockPosition, recent: Duration) -> Asked<Freshness> {
        self.freshness_of(tip, recent).await
    }

    async fn finality(&self) -> Asked<Finality> {
        self.final_position().await
    }

    async fn network_identity(&self) -> Asked<NetworkIdentity> {
        self.network().await
    }

    fn is_searching_genesis(&self) -> bool {
        self.compared.genesis.is_walking()
    }

    async fn id_at_height(&self, tip: &BlockPosition, height: u64) -> Asked<Option<BlockId>> {
        self.id_at(tip, height).await
    }

    async fn has_block(&self, tip: &BlockPosition, block: &BlockPosition) -> Asked<Option<bool>> {
        if let Some(slot) = block.slot {
            return self.has_in_slot(tip, block.id, slot).await;
        }
        let id = self.id_at(tip, block.height).await?;
        Ok(id.map(|id| id == block.id))
    }
}

/// `None` if the node answers with an error, as some do for a block that they do not have.
fn unless_refused<T>(answer: Asked<Option<T>>) -> Asked<Option<T>> {
    match answer {
        Err(error) if error.code().is_some() => optional(Err(error)),
        answer => answer,
    }
}
