//! Nodes with the habits of real ones: distant, and strict about the blocks that they list.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use tokio::time::sleep;

use super::*;
use crate::{
    error::{SourceError, SourceErrorKind},
    graph::Entry,
    model::{Block, ChainIdentity, Head, Peers},
};

/// A node that refuses to list ancestors up to a block of another branch, as Logos nodes do.
struct RoughNode {
    node: Arc<MemoryNode>,
    /// The time of a request.
    latency: Duration,
    /// The number of requests for a head.
    head_requests: u32,
    /// Whether it gets a block with each call.
    grows: bool,
    is_broken: AtomicBool,
}

impl RoughNode {
    fn near(node: &Arc<MemoryNode>) -> Self {
        Self {
            node: Arc::clone(node),
            latency: Duration::ZERO,
            head_requests: 1,
            grows: false,
            is_broken: AtomicBool::new(false),
        }
    }

    async fn after(&self, requests: u32) -> &MemoryNode {
        sleep(self.latency * requests).await;
        self.node.grow(self.grows.into(), 1);
        &self.node
    }
}

#[async_trait]
impl ChainSource for RoughNode {
    fn name(&self) -> &str {
        self.node.name()
    }

    async fn identity(&self) -> Result<ChainIdentity, SourceError> {
        self.after(6).await.identity().await
    }

    async fn head(&self) -> Result<Head, SourceError> {
        self.after(self.head_requests).await.head().await
    }

    async fn ancestors(
        &self,
        from: BlockId,
        until: Option<BlockId>,
    ) -> Result<Vec<BlockId>, SourceError> {
        let node = self.after(3).await;
        let mut chain = vec![from];
        while let Some(block) = node.block(chain[chain.len() - 1]).await? {
            let Some(parent) = block.parent else { break };
            chain.push(parent);
        }
        if self.is_broken.load(Relaxed) || until.is_some_and(|id| !chain.contains(&id)) {
            let message = "no parent".to_owned();
            return Err(SourceError {
                node: self.name().into(),
                call: "GET /headers".to_owned(),
                kind: SourceErrorKind::Node { code: 500, message },
            });
        }
        node.ancestors(from, until).await
    }

    async fn block(&self, id: BlockId) -> Result<Option<Block>, SourceError> {
        self.after(2).await.block(id).await
    }

    async fn blocks_after(&self, after: &Entry) -> Result<Vec<Block>, SourceError> {
        self.after(2).await.blocks_after(after).await
    }

    async fn mempool(&self) -> Result<Vec<TxId>, SourceError> {
        self.after(1).await.mempool().await
    }

    async fn submit(&self, transaction: &str) -> Result<(), SourceError> {
        self.node.submit(transaction).await
    }

    async fn peers(&self) -> Result<Peers, SourceError> {
        self.node.peers().await
    }

    async fn connect(&self, address: &str) -> Result<(), SourceError> {
        self.node.connect(address).await
    }
}

#[tokio::test(start_paused = true)]
async fn a_reorg_is_seen_on_a_node_that_refuses_its_old_head_as_the_end_of_a_list() {
    let [one, two, _] = three();
    one.grow(3, 1);
    two.follow(&one);
    one.grow(2, 1);
    let source = Arc::new(RoughNode::near(&one));
    let mut observation = Observation::of(from_genesis(), vec![source]);
    observation.poll().await;
    two.grow(3, 2);
    one.follow(&two);

    assert_eq!(head(&observation.poll().await, "NODE_1"), Some(6));
    assert_eq!(observation.reorgs()[0].depth(), 2);
}

#[tokio::test(start_paused = true)]
async fn the_view_says_why_blocks_are_missing_until_they_are_fetched() {
    for is_broken_at_first in [true, false] {
        let [one, ..] = three();
        let source = Arc::new(RoughNode::near(&one));
        source.is_broken.store(is_broken_at_first, Relaxed);
        let config = ChainObserverConfig::default();
        let observation = Observation::of(config, vec![Arc::clone(&source) as _]);
        observation.poll().await;
        source.is_broken.store(true, Relaxed);
        one.grow(2, 1);
        let view = observation.poll().await;
        let why = view.fetch_failure("NODE_1").unwrap();
        assert!(why.contains("error 500: no parent"), "{why}");

        source.is_broken.store(false, Relaxed);
        assert_eq!(observation.poll().await.fetch_failure("NODE_1"), None);

        one.grow(1, 1);
        one.set_fault(Fault::HangsOnBlocks);
        let view = observation.poll().await;
        let why = view.fetch_failure("NODE_1").unwrap();
        assert_eq!(why, "it did not send the ids of its blocks within 1.0s");
    }
}

#[tokio::test(start_paused = true)]
async fn a_distant_node_with_a_growing_chain_is_followed() {
    for config in [from_genesis(), ChainObserverConfig::default()] {
        for (latency_ms, head_requests) in [(300, 1), (700, 1), (300, 4), (700, 4)] {
            let [one, ..] = three();
            one.grow(250, 1);
            let source = Arc::new(RoughNode {
                latency: Duration::from_millis(latency_ms),
                head_requests,
                grows: true,
                ..RoughNode::near(&one)
            });
            let observation = Observation::of(config.clone(), vec![source]);
            let mut followed = Vec::new();
            for _ in 0..12 {
                followed.push(observation.poll().await.converged(0));
            }
            let case = format!("{head_requests} x {latency_ms} ms: {followed:?}");
            assert_eq!(followed[8..], [true; 4], "{case}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_distant_node_that_hangs_gets_no_more_time_than_a_near_one() {
    let [one, ..] = three();
    let source = Arc::new(RoughNode {
        latency: Duration::from_millis(700),
        ..RoughNode::near(&one)
    });
    let observation = Observation::of(from_genesis(), vec![source]);
    observation.poll().await;
    one.set_fault(Fault::Hangs);
    observation.poll().await;
    for _ in 0..10 {
        let begun = tokio::time::Instant::now();
        assert_eq!(observation.poll().await.running().count(), 0);
        assert_eq!(begun.elapsed(), HEAD_WITHIN);
    }
}
