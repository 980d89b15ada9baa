//! Requests the chain of one node in each round.

use std::{collections::HashMap, sync::Arc, time::Duration};

use tokio::time::{Instant, timeout};

use crate::{
    error::SourceError,
    id::BlockId,
    model::{ChainIdentity, Head},
    source::ChainSource,
};

/// The number of attempts in one round to get a head together with its ancestors.
const ATTEMPTS_MAX: usize = 4;
/// A chain with fewer known blocks is requested again in each round, since a node may list more then.
const CHAIN_MIN: usize = 128;
/// The number of blocks that are kept from earlier rounds.
const CHAIN_MAX: usize = 512;

/// A node of a check, and its state between rounds.
pub(super) struct Node {
    source: Arc<dyn ChainSource>,
    identity: Option<ChainIdentity>,
    chain: Vec<BlockId>,
    /// The parents that it has listed, also in earlier rounds.
    parents: HashMap<BlockId, BlockId>,
    forged: Option<Arc<str>>,
    /// When the tip changed.
    moved: Instant,
    /// The time and the height of the first answer.
    first: Option<(Instant, u64)>,
}

/// The answer of a node in one round.
#[derive(Clone, Debug)]
pub(super) struct NodeResult {
    pub(super) name: Arc<str>,
    /// Its chain, or the error.
    pub(super) answer: Result<Answer, Arc<str>>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Answer {
    /// The reported height of the tip.
    pub(super) height: u64,
    /// The tip and the blocks below it, newest first.
    pub(super) chain: Vec<BlockId>,
    pub(super) identity: ChainIdentity,
    /// Why one of its headers is invalid.
    pub(super) forged: Option<Arc<str>>,
    /// The time since the tip last changed.
    pub(super) unchanged_for: Duration,
    pub(super) blocks_per_second: f64,
}

impl Node {
    pub(super) fn new(source: Arc<dyn ChainSource>) -> Self {
        Self {
            source,
            identity: None,
            chain: Vec::new(),
            parents: HashMap::new(),
            forged: None,
            moved: Instant::now(),
            first: None,
        }
    }

    pub(super) async fn poll(&mut self, within: Duration) -> NodeResult {
        let name = self.source.name().into();
        let answer = match timeout(within, self.request_chain()).await {
            Ok(answer) => answer.map_err(|error| readable::in_one_line(&error).into()),
            Err(_elapsed) => Err(format!("no answer within {within:.0?}").into()),
        };
        NodeResult { name, answer }
    }

    async fn request_chain(&mut self) -> Result<Answer, SourceError> {
        let mut head = self.source.head().await?;
        let identity = match &self.identity {
            Some(identity) => identity.clone(),
            None => self.identity.insert(self.source.identity().await?).clone(),
        };
        let mut chain = self.chain_of(&head).await?;
        for _ in 1..ATTEMPTS_MAX {
            // Behind one address, a node that does not have the head yet may have got the question.
            if chain.len() > 2 || chain.len() as u64 > head.height {
                break;
            }
            head = self.source.head().await?;
            chain = self.chain_of(&head).await?;
        }
        if self.chain.first() != Some(&head.tip) {
            if let (None, Some(parent)) = (&self.forged, chain.get(1)) {
                let forged = self.source.forged_header(head.tip, *parent).await?;
                self.forged = forged.map(Into::into);
            }
            self.moved = Instant::now();
        }
        self.chain = chain;
        let (began, height) = *self.first.get_or_insert((Instant::now(), head.height));
        let blocks = u32::try_from(head.height.saturating_sub(height)).unwrap_or(u32::MAX);
        Ok(Answer {
            height: head.height,
            chain: self.chain.clone(),
            identity,
            forged: self.forged.clone(),
            unchanged_for: self.moved.elapsed(),
            blocks_per_second: f64::from(blocks) / began.elapsed().as_secs_f64().max(1.0),
        })
    }

    /// The tip of `head` and its known ancestors, newest first.
    async fn chain_of(&mut self, head: &Head) -> Result<Vec<BlockId>, SourceError> {
        let known = self.chain.len();
        let is_enough = known >= CHAIN_MIN || known as u64 > head.height;
        if self.chain.first() == Some(&head.tip) && is_enough {
            return Ok(self.chain.clone());
        }
        let listed = self.source.ancestors(head.tip, None).await?;
        let links =
            |ids: &[BlockId]| -> Vec<_> { ids.windows(2).map(|it| (it[0], it[1])).collect() };
        if self.parents.len() > 4 * CHAIN_MAX {
            self.parents = links(&self.chain).into_iter().collect();
        }
        self.parents.extend(links(&listed));
        let chain = std::iter::successors(Some(head.tip), |id| self.parents.get(id).copied());
        Ok(chain.take(CHAIN_MAX.max(listed.len())).collect())
    }
}

impl Answer {
    /// The blocks of the chain with their heights, newest first.
    pub(super) fn blocks(&self) -> impl Iterator<Item = (BlockId, u64)> + '_ {
        let heights = (0..=self.height).rev();
        self.chain.iter().copied().zip(heights)
    }

    /// Whether both have listed a height at which their blocks differ.
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        let height = self.height.min(other.height);
        let at = |answer: &Self| {
            let depth = usize::try_from(answer.height - height).ok()?;
            answer.chain.get(depth).copied()
        };
        at(self)
            .zip(at(other))
            .is_some_and(|(one, other)| one != other)
    }

    /// How many blocks are on top of `block`; `None` if it is not on the chain.
    pub(super) fn above(&self, block: &BlockId) -> Option<u64> {
        let above = self.chain.iter().position(|id| id == block)?;
        Some(above as u64)
    }
}
