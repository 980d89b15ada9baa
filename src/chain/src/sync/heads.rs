//! Tells from the heads of an address whether unequal nodes answer there, as behind a balancer.

use node_http::on_a_new_connection;

use crate::{BlockId, BlockPosition, BlockRef, ChainSource, SourceError};

/// A peer confirms a node, or is given up as stale, after this many heads in a row, since one could be that of a stale node.
const IN_A_ROW: usize = 8;
const IN_A_ROW_IF_UNEVEN: usize = 16;
/// The number of requests for one block to an uneven address.
pub(super) const ATTEMPTS_IF_UNEVEN: usize = 4;
/// After this many lower heads in a row, the peer itself has gone back.
const LOWER_MAX: usize = 60;

/// One more sample of the nodes behind the address of `source`.
pub(super) async fn sample(source: &dyn ChainSource) -> Result<BlockPosition, SourceError> {
    on_a_new_connection(source.tip_position()).await
}

/// The number of heads in a row that decide.
pub(super) fn in_a_row(is_uneven: bool) -> usize {
    if is_uneven {
        IN_A_ROW_IF_UNEVEN
    } else {
        IN_A_ROW
    }
}

#[derive(Default)]
pub(super) struct Heads {
    /// Whether its head has ever gone back.
    pub(super) is_uneven: bool,
    highest: Option<BlockRef>,
    /// The highest head before that one.
    replaced: Option<BlockId>,
    /// The number of lower heads since the highest.
    lower: usize,
    count: usize,
    /// The highest of its first row of heads. A rise within that row may only be a change from a stale node to another.
    pub(super) initial_height: u64,
}

/// How a head relates to the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Move {
    /// It is the same, or a new one that is not lower.
    Forward,
    /// It is the one that another of its height had replaced.
    Back,
    /// It is below the highest, and does not replace that.
    Lower,
}

impl Heads {
    pub(super) fn add(&mut self, head: &BlockPosition) -> Move {
        self.count += 1;
        if self.count <= in_a_row(self.is_uneven) {
            self.initial_height = self.initial_height.max(head.height);
        }
        let highest = self.highest.unwrap_or(head.block_ref());
        if head.height < highest.height && self.lower < LOWER_MAX {
            (self.lower, self.is_uneven) = (self.lower + 1, true);
            return Move::Lower;
        }
        let is_back = self.replaced == Some(head.id);
        if highest.id != head.id {
            self.replaced = Some(highest.id);
        }
        (self.highest, self.lower) = (Some(head.block_ref()), 0);
        self.is_uneven |= is_back;
        if is_back { Move::Back } else { Move::Forward }
    }

    /// Whether its first row of heads is complete.
    pub(super) fn has_row(&self) -> bool {
        self.count >= in_a_row(self.is_uneven)
    }
}
