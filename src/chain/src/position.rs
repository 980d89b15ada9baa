//! What a comparison of two nodes needs to know of their blocks and networks.

use std::fmt;

use crate::{
    error::SourceError, graph::BlockRef, id::BlockId, model::NO_BLOCK, source::ChainSource,
};

/// The number of lists of ancestors that are requested for one block.
pub const LISTS_MAX: usize = 8;

/// A block, and its place on the chain of the node that reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockPosition {
    /// The block.
    pub id: BlockId,
    /// Its height.
    pub height: u64,
    /// Its slot, on chains whose blocks are found by slots.
    pub slot: Option<u64>,
    /// Its parent, if that is known.
    pub parent: Option<BlockId>,
}

impl BlockPosition {
    /// A block without a known slot or parent.
    pub fn new(id: BlockId, height: u64) -> Self {
        Self {
            id,
            height,
            slot: None,
            parent: None,
        }
    }

    /// Whether it is the tip of a node that has no block yet.
    pub(crate) fn is_empty(&self) -> bool {
        self.id == NO_BLOCK
    }

    pub(crate) fn block_ref(&self) -> BlockRef {
        let Self { id, height, .. } = *self;
        BlockRef { height, id }
    }

    /// The id at `height` on its chain, if that is the block itself or its parent.
    pub(crate) fn id_at(&self, height: u64) -> Option<BlockId> {
        match self.height.checked_sub(height)? {
            0 => Some(self.id),
            1 => self.parent,
            _ => None,
        }
    }
}

/// Where the last final block of a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finality {
    /// It reports none.
    Unreported,
    /// So many blocks below its head, so that nodes with the same head agree.
    Depth(u64),
    /// At this height.
    Height(u64),
    /// In this slot.
    Slot(u64),
}

impl Finality {
    /// The number by which it is compared with that of another node, if it needs one.
    #[doc(hidden)]
    pub fn position(self) -> Option<u64> {
        match self {
            Self::Unreported | Self::Depth(_) => None,
            Self::Height(number) | Self::Slot(number) => Some(number),
        }
    }
}

impl fmt::Display for Finality {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreported => f.write_str("an unknown height"),
            Self::Depth(blocks) => write!(f, "depth {blocks}"),
            Self::Height(height) => write!(f, "height {height}"),
            Self::Slot(slot) => write!(f, "slot {slot}"),
        }
    }
}

/// What tells the network of a node from others, and the node from its peers. What it does not reveal is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NetworkIdentity {
    /// The name or number of the chain.
    pub chain_id: Option<String>,
    /// When the chain began, in milliseconds since 1970.
    pub genesis_time_unix_ms: Option<u64>,
    /// The first block.
    pub genesis: Option<BlockId>,
    /// The id of the node among its peers.
    pub peer_id: Option<String>,
}

/// A property of networks, and its values in two of them.
pub(crate) type Difference = (&'static str, String, String);

impl NetworkIdentity {
    /// The first property in which the networks are known to differ.
    pub(crate) fn difference(&self, other: &Self) -> Option<Difference> {
        fn differing<T: PartialEq>(one: Option<T>, other: Option<T>) -> Option<(T, T)> {
            one.zip(other).filter(|(one, other)| one != other)
        }
        if let Some((its, theirs)) = differing(self.genesis, other.genesis) {
            return Some(("genesis block", its.short(), theirs.short()));
        }
        if let Some((its, theirs)) = differing(self.chain_id.as_ref(), other.chain_id.as_ref()) {
            return Some(("chain id", format!("{its:?}"), format!("{theirs:?}")));
        }
        let (its, theirs) = differing(self.genesis_time_unix_ms, other.genesis_time_unix_ms)?;
        Some(("genesis time", format!("{its} ms"), format!("{theirs} ms")))
    }
}

/// The ids from `tip` down to `height` at least, or as far as `lists_max` lists of ancestors reach.
pub async fn listed_ids(
    source: &(impl ChainSource + ?Sized),
    tip: &BlockPosition,
    height: u64,
    lists_max: usize,
) -> Result<Vec<BlockId>, SourceError> {
    let mut ids = vec![tip.id];
    for _ in 0..lists_max {
        if id_in(&ids, tip, height).is_some() {
            break;
        }
        let listed = source.ancestors(ids[ids.len() - 1], None).await?;
        let Some(older) = listed.get(1..).filter(|older| !older.is_empty()) else {
            break;
        };
        ids.extend(older);
    }
    Ok(ids)
}

/// The id at `height` among `ids`, which begin with `tip`.
pub fn id_in(ids: &[BlockId], tip: &BlockPosition, height: u64) -> Option<BlockId> {
    let depth = usize::try_from(tip.height.checked_sub(height)?).ok()?;
    ids.get(depth).copied()
}
