//! Requests the chain of one node in each round.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, timeout};

use crate::{error::SourceError, id::BlockId, model::ChainIdentity, source::ChainSource};

/// A node of a check, and its state between rounds.
pub(super) struct Node {
    source: Arc<dyn ChainSource>,
    identity: Option<ChainIdentity>,
    chain: Vec<BlockId>,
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
        let head = self.source.head().await?;
        let identity = match &self.identity {
            Some(identity) => identity.clone(),
            None => self.identity.insert(self.source.identity().await?).clone(),
        };
        if self.chain.first() != Some(&head.tip) {
            let chain = self.source.ancestors(head.tip, None).await?;
            if let (None, Some(parent)) = (&self.forged, chain.get(1)) {
                let forged = self.source.forged_header(head.tip, *parent).await?;
                self.forged = forged.map(Into::into);
            }
            (self.chain, self.moved) = (chain, Instant::now());
        }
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
}

impl Answer {
    /// The blocks of the chain with their heights, newest first.
    pub(super) fn blocks(&self) -> impl Iterator<Item = (BlockId, u64)> + '_ {
        let heights = (0..=self.height).rev();
        self.chain.iter().copied().zip(heights)
    }

    /// How many blocks are on top of `block`; `None` if it is not on the chain.
    pub(super) fn above(&self, block: &BlockId) -> Option<u64> {
        let above = self.chain.iter().position(|id| id == block)?;
        Some(above as u64)
    }
}
