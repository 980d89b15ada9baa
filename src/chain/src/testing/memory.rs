//! A node in memory that can fail, hang and report false data.

use std::{collections::HashMap, future::pending, sync::Arc};

use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use trellis_macros::async_trait;

use crate::{
    error::{SourceError, SourceErrorKind},
    graph::Entry,
    id::{BlockId, TxId},
    model::{Block, ChainIdentity, Head, Mode, Peers, Transaction},
    source::ChainSource,
};

/// Blocks this far below the tip are final.
const FINAL_DEPTH: usize = 4;
/// The number of blocks in a batch.
const BATCH: usize = 100;

/// A fault of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    None,
    /// Every call returns an error.
    Refuses,
    /// No call returns.
    Hangs,
    /// Only the call for the head returns.
    HangsOnBlocks,
    /// The reported height is this much too high.
    InflatesHeight(u64),
    /// Headers do not hash to their ids.
    Forges,
    /// The tip is reported as a child of this block.
    Grafts(BlockId),
}

/// A node. All nodes of a network share the genesis block.
pub(crate) struct MemoryNode {
    name: &'static str,
    inner: Mutex<Inner>,
}

struct Inner {
    blocks: HashMap<BlockId, Block>,
    tip: BlockId,
    fault: Fault,
    mode: Mode,
    mempool: Vec<TxId>,
}

/// A block on top of `parent`. The same `salt` makes the same block.
pub(crate) fn child_of(parent: BlockId, salt: u8, transactions: Vec<Transaction>) -> Block {
    let hash = Sha256::digest([&parent.as_bytes()[..], &[salt]].concat());
    let mut block = Block::header(BlockId::from_bytes(hash.into()), Some(parent));
    block.transactions = Some(transactions);
    block
}

impl Inner {
    /// The chain that ends with `tip`, newest first.
    fn chain(&self, tip: BlockId) -> Vec<BlockId> {
        let tip = self.blocks.contains_key(&tip).then_some(tip);
        std::iter::successors(tip, |id| self.blocks[id].parent).collect()
    }
}

impl MemoryNode {
    pub(crate) fn new(name: &'static str) -> Arc<Self> {
        Self::of_network(name, 0)
    }

    /// A node with another genesis block for each `network`.
    pub(crate) fn of_network(name: &'static str, network: u8) -> Arc<Self> {
        let genesis = Block::header(BlockId::from_bytes([network; 32]), None);
        let inner = Inner {
            tip: genesis.id,
            blocks: HashMap::from([(genesis.id, genesis)]),
            fault: Fault::None,
            mode: Mode::Online,
            mempool: Vec::new(),
        };
        Arc::new(Self {
            name,
            inner: Mutex::new(inner),
        })
    }

    pub(crate) fn tip(&self) -> BlockId {
        self.inner.lock().tip
    }

    /// Adds a block and makes it the tip.
    pub(crate) fn take(&self, block: Block) {
        let mut inner = self.inner.lock();
        inner.tip = block.id;
        inner.blocks.insert(block.id, block);
    }

    /// Adds `count` empty blocks on top of the tip.
    pub(crate) fn grow(&self, count: usize, salt: u8) -> BlockId {
        for _ in 0..count {
            self.take(child_of(self.tip(), salt, Vec::new()));
        }
        self.tip()
    }

    /// Takes over the blocks and the tip of `other`.
    pub(crate) fn follow(&self, other: &Self) {
        if std::ptr::eq(self, other) {
            return;
        }
        let blocks = other.inner.lock().blocks.clone();
        let tip = other.tip();
        let mut inner = self.inner.lock();
        inner.blocks.extend(blocks);
        inner.tip = tip;
    }

    pub(crate) fn set_fault(&self, fault: Fault) {
        self.inner.lock().fault = fault;
    }

    pub(crate) fn set_mode(&self, mode: Mode) {
        self.inner.lock().mode = mode;
    }

    pub(crate) fn set_mempool(&self, mempool: Vec<TxId>) {
        self.inner.lock().mempool = mempool;
    }

    async fn read<T>(&self, read: impl FnOnce(&Inner) -> T) -> Result<T, SourceError> {
        let fault = self.inner.lock().fault;
        match fault {
            Fault::Refuses => Err(SourceError {
                node: self.name.into(),
                call: "any call".to_owned(),
                kind: SourceErrorKind::Unsupported,
            }),
            Fault::Hangs => pending().await,
            _ => Ok(read(&self.inner.lock())),
        }
    }

    async fn read_blocks<T>(&self, read: impl FnOnce(&Inner) -> T) -> Result<T, SourceError> {
        let fault = self.inner.lock().fault;
        if fault == Fault::HangsOnBlocks {
            pending::<()>().await;
        }
        self.read(read).await
    }
}

#[async_trait]
impl ChainSource for MemoryNode {
    fn name(&self) -> &str {
        self.name
    }

    async fn identity(&self) -> Result<ChainIdentity, SourceError> {
        let genesis = |inner: &Inner| inner.chain(inner.tip).last().copied();
        Ok(ChainIdentity {
            genesis: self.read(genesis).await?,
            ..ChainIdentity::default()
        })
    }

    async fn head(&self) -> Result<Head, SourceError> {
        let head = |inner: &Inner| {
            let chain = inner.chain(inner.tip);
            let excess = match inner.fault {
                Fault::InflatesHeight(blocks) => blocks,
                _ => 0,
            };
            Head {
                tip: inner.tip,
                height: (chain.len() as u64 - 1).saturating_add(excess),
                finalised: *chain.get(FINAL_DEPTH).unwrap_or(&chain[chain.len() - 1]),
                mode: inner.mode.clone(),
            }
        };
        self.read(head).await
    }

    async fn ancestors(
        &self,
        from: BlockId,
        until: Option<BlockId>,
    ) -> Result<Vec<BlockId>, SourceError> {
        let ancestors = |inner: &Inner| {
            let mut chain = inner.chain(from);
            if let Fault::Grafts(parent) = inner.fault {
                chain.truncate(1);
                chain.extend(inner.chain(parent));
            }
            // As on Logos nodes, the list ends at the last final block.
            let end = chain.iter().position(|id| Some(*id) == until);
            chain.truncate(end.unwrap_or(FINAL_DEPTH).min(FINAL_DEPTH) + 1);
            chain
        };
        self.read_blocks(ancestors).await
    }

    async fn block(&self, id: BlockId) -> Result<Option<Block>, SourceError> {
        self.read_blocks(|inner| inner.blocks.get(&id).cloned())
            .await
    }

    async fn blocks_after(&self, after: &Entry) -> Result<Vec<Block>, SourceError> {
        let first = usize::try_from(after.height).expect("a short chain") + 1;
        let blocks = |inner: &Inner| {
            let mut chain = inner.chain(inner.tip);
            chain.reverse();
            let end = chain.len().saturating_sub(FINAL_DEPTH).min(first + BATCH);
            let ids = chain.get(first..end).unwrap_or_default();
            ids.iter().map(|id| inner.blocks[id].clone()).collect()
        };
        self.read_blocks(blocks).await
    }

    async fn mempool(&self) -> Result<Vec<TxId>, SourceError> {
        self.read_blocks(|inner| inner.mempool.clone()).await
    }

    async fn submit(&self, _: &str) -> Result<(), SourceError> {
        unreachable!("tests do not submit to a node in memory")
    }

    async fn peers(&self) -> Result<Peers, SourceError> {
        unreachable!("tests do not request the peers of a node in memory")
    }

    async fn connect(&self, _: &str) -> Result<(), SourceError> {
        unreachable!("tests do not connect nodes in memory")
    }

    async fn forged_header(&self, _: BlockId, _: BlockId) -> Result<Option<String>, SourceError> {
        let forged = |inner: &Inner| inner.fault == Fault::Forges;
        let forged = self.read(forged).await?;
        Ok(forged.then(|| "the hash of the header is another one".to_owned()))
    }
}
