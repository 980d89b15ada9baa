//! Compares the chains of two nodes by block ids, and finds the block after which they differ.

use node_http::on_a_new_connection;

use super::heads::{ATTEMPTS_IF_UNEVEN, sample};
use crate::{
    error::{SourceError, SourceErrorKind},
    graph::BlockRef,
    position::BlockPosition,
    source::ChainSource,
};

/// Until a common block is found, each step of a search goes this many times deeper.
const STRIDE: u64 = 16;
/// The call in the error of a node that contradicts itself.
const CONTRADICTED: &str = "repeated requests for one block";

/// Whether a node has answered from two branches.
pub(super) fn is_contradiction(error: &SourceError) -> bool {
    error.call == CONTRADICTED
}

/// How the chains of two nodes relate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    /// The higher one has the tip of the other, which is at this height.
    Same { height: u64 },
    /// They have different blocks at this height.
    Different { height: u64 },
    /// The higher one does not tell, for example because it is pruned.
    Unknown,
}

impl Relation {
    /// The relation, given whether the higher chain has the lower `tip`.
    pub(super) fn of(tip: &BlockPosition, is_shared: Option<bool>) -> Self {
        let height = tip.height;
        match is_shared {
            Some(true) => Self::Same { height },
            Some(false) => Self::Different { height },
            None => Self::Unknown,
        }
    }
}

/// The chain of a node.
#[derive(Clone, Copy)]
pub(super) struct Chain<'a> {
    pub(super) source: &'a dyn ChainSource,
    pub(super) tip: BlockPosition,
    /// Whether unequal nodes answer at its address.
    pub(super) is_uneven: bool,
}

impl Chain<'_> {
    /// The number of requests for a block. Behind one address, some reach a node that lacks it, or has another one.
    pub(super) fn attempts(&self) -> usize {
        if self.is_uneven {
            ATTEMPTS_IF_UNEVEN
        } else {
            1
        }
    }

    /// Whether it has `block`; `None` if it is too short, or the node does not tell.
    pub(super) async fn has(&self, block: &BlockPosition) -> Result<Option<bool>, SourceError> {
        if block.is_empty() {
            return Ok(Some(true));
        }
        if block.height > self.tip.height || self.tip.is_empty() {
            return Ok(None);
        }
        if let Some(id) = self.tip.id_at(block.height) {
            return Ok(Some(id == block.id));
        }
        let mut answer = Ok(None);
        for _ in 0..self.attempts() {
            let asked = self.source.has_block(&self.tip, block);
            let told = if self.is_uneven {
                on_a_new_connection(asked).await
            } else {
                asked.await
            };
            match (told, &answer) {
                (Ok(Some(one)), Ok(Some(other))) if one != *other => {
                    return Err(SourceError {
                        node: self.source.name().into(),
                        call: CONTRADICTED.to_owned(),
                        kind: SourceErrorKind::UnexpectedAnswer {
                            path: format!("height {}", block.height),
                            reason: "it gives different blocks".to_owned(),
                        },
                    });
                }
                (Err(error), _) if !error.is_answer() => return Err(error),
                (_, Ok(Some(_))) => {}
                (next, _) => answer = next,
            }
        }
        answer
    }

    /// The same, asked again while it does not tell: a stale node behind its address may answer all but the requests for heads.
    pub(super) async fn insist_on(
        &self,
        block: &BlockPosition,
    ) -> Result<Option<bool>, SourceError> {
        for _ in self.attempts()..ATTEMPTS_IF_UNEVEN {
            if let told @ Some(_) = self.has(block).await? {
                return Ok(told);
            }
        }
        self.has(block).await
    }

    /// The chain as it is now. A lower tip may be that of a stale node behind its address, so it is requested again.
    pub(super) async fn again(mut self) -> Result<Self, SourceError> {
        let height = self.tip.height;
        for _ in 0..ATTEMPTS_IF_UNEVEN {
            self.tip = sample(self.source).await?;
            if self.tip.height >= height {
                break;
            }
        }
        Ok(self)
    }

    /// Its block at `height`. An error counts as no answer; the node's own task reports it.
    pub(super) async fn block_at(&self, height: u64) -> Option<BlockPosition> {
        let id = match self.tip.id_at(height) {
            Some(id) => id,
            None => self.source.id_at_height(&self.tip, height).await.ok()??,
        };
        Some(BlockPosition::new(id, height))
    }
}

/// The search for the last block that a local node and a peer share.
pub(super) struct ForkSearch {
    /// The lowest block of the node that the peer is known not to have. `None` while only the peer's side is known.
    pub(super) own: Option<BlockPosition>,
    /// The lowest height at which they are known to differ.
    pub(super) differs_at: u64,
    /// The highest height below that at which they agree, or cannot be compared; with the block if they agree.
    floor: Option<(u64, Option<BlockRef>)>,
    stride: u64,
}

impl ForkSearch {
    pub(super) fn below(height: u64) -> Self {
        Self {
            own: None,
            differs_at: height,
            floor: None,
            stride: 1,
        }
    }

    /// The last common block, once it is found.
    pub(super) fn common(&self) -> Option<BlockRef> {
        let (_, common) = self.floor.filter(|_| self.next_height().is_none())?;
        common
    }

    /// Compares one more height; `false` if the search has ended.
    pub(super) async fn step(
        &mut self,
        local: Chain<'_>,
        peer: Chain<'_>,
    ) -> Result<bool, SourceError> {
        let Some(height) = self.next_height() else {
            return Ok(false);
        };
        let own = local.block_at(height).await;
        let is_shared = match &own {
            Some(own) => peer.has(own).await?,
            None => None,
        };
        if is_shared == Some(false) {
            (self.own, self.differs_at) = (own, height);
            self.stride = self.stride.saturating_mul(STRIDE);
        } else {
            let common = own.filter(|_| is_shared.is_some());
            self.floor = Some((height, common.map(|it| it.block_ref())));
        }
        Ok(true)
    }

    fn next_height(&self) -> Option<u64> {
        let next = match self.floor {
            None => self.differs_at.saturating_sub(self.stride),
            Some((floor, _)) => floor + (self.differs_at - floor).div_ceil(2),
        };
        (next < self.differs_at).then_some(next)
    }
}
