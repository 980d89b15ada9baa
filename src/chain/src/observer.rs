//! Observes one chain through many nodes.
//!
//! Each cycle
//! 1. requests the head of every node,
//! 2. fetches the blocks between new heads and the graph,
//! 3. updates the nodes' positions in the graph, and detects reorgs,
//! 4. checks that each node still has the blocks that it reported as final.
//!
//! A node that fails, hangs or reports a false height delays the others at most once: nodes that
//! did not serve their blocks are tried last in the next cycle.

mod config;
mod event;
mod fetch;
mod finality;
mod pruned;
mod reported;
mod state;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use tokio::time::timeout;
use trellis_observation::{DynError, ObservedSource, Observer, PollFailure, poll_sources};

pub(crate) use self::reported::Reports;
pub use self::{
    config::{ChainObserverConfig, StartAt},
    event::{ChainEvent, Reorg},
    finality::ReplacedFinal,
    reported::ReportedWallets,
    state::ChainState,
};
use crate::{source::ChainSource, view::ChainView};

/// The deadline for the head of a node.
const HEAD_WITHIN: Duration = Duration::from_millis(1_500);
/// Shorter, so that a hanging mempool does not make the node fail.
const MEMPOOL_WITHIN: Duration = Duration::from_secs(1);
/// The deadline for fetching blocks in one cycle. The next cycle continues.
const FETCH_WITHIN: Duration = Duration::from_secs(3);

/// Watches a chain. The names of its sources are the names of the nodes.
#[derive(Clone, Debug, Default)]
pub struct ChainObserver {
    config: ChainObserverConfig,
}

impl ChainObserver {
    /// An observer with this configuration.
    pub fn new(config: ChainObserverConfig) -> Self {
        Self { config }
    }

    async fn poll_heads(
        &self,
        sources: &[ObservedSource<Arc<dyn ChainSource>>],
        state: &mut ChainState,
    ) {
        let with_mempool = self.config.mempools;
        let ask = async |source: Arc<dyn ChainSource>| {
            let mempool = async {
                let ids = with_mempool.then(|| timeout(MEMPOOL_WITHIN, source.mempool()));
                ids?.await.ok()?.ok()
            };
            let (head, mempool) = futures::join!(source.head(), mempool);
            head.map(|head| (head, mempool))
        };
        for poll in poll_sources(sources, usize::MAX, HEAD_WITHIN, ask).await {
            match poll.result {
                Ok((head, mempool)) => state.answered(&poll.name, head, mempool),
                Err(error) => state.failed(&poll.name, readable::in_one_line(&error).into()),
            }
        }
    }
}

#[async_trait]
impl Observer for ChainObserver {
    type Source = Arc<dyn ChainSource>;
    type State = ChainState;
    type Snapshot = ChainView;
    type Event = ChainEvent;

    async fn init(&self, _: &[ObservedSource<Self::Source>]) -> Result<ChainState, DynError> {
        Ok(ChainState::new(self.config.ledger.clone()))
    }

    async fn poll(
        &self,
        sources: &[ObservedSource<Self::Source>],
        state: &mut ChainState,
    ) -> Result<Vec<ChainEvent>, PollFailure<ChainEvent>> {
        state.observe_only(sources.iter().map(|source| source.name.as_str()));
        self.poll_heads(sources, state).await;
        let fetched = fetch::new_blocks(self.config.start, sources, state);
        if timeout(FETCH_WITHIN, fetched).await.is_err() {
            tracing::debug!("the next cycle continues to fetch blocks");
        }
        let reorgs = state.update_nodes().into_iter().map(ChainEvent::Reorg);
        finality::check(&self.config, sources, state).await;
        state.prune();
        if let Some(wallets) = &self.config.reported {
            wallets.refresh(sources, state).await;
        }
        let blocks = std::mem::take(&mut state.discovered);
        let blocks = (!blocks.is_empty()).then_some(ChainEvent::Blocks(blocks));
        Ok(blocks.into_iter().chain(reorgs).collect())
    }

    fn snapshot(&self, state: &ChainState) -> ChainView {
        state.view()
    }
}

#[cfg(test)]
mod tests;
