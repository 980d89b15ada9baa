//! Stalls: reasons why the goal of a wait cannot be reached, so that the wait fails before its deadline.
//!
//! They are detected only if all nodes are managed: other nodes may produce blocks and pay wallets.

use std::time::Duration;

use trellis_chain::{ChainView, NodeView, TxId};
use trellis_clock::{Instant, timeout};
use trellis_domain::NodeHandle;

use super::{ChainSession, WalletView, all_answer};

/// How long a block may take from one node to another.
const PROPAGATION: Duration = Duration::from_secs(1);
/// The deadline for a node to report whether it produces blocks.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// The number of blocks without a change after which wallets count as settled.
const BLOCKS_WITHOUT_CHANGE: u64 = 2;

impl ChainSession {
    /// Whether only managed nodes of this cluster take part in its chain.
    fn is_isolated(&self) -> bool {
        let nodes = self.cluster().inventory().snapshot();
        !self.cluster().has_pending_starts()
            && !self.options().joins_existing
            && self.options().initial_peers.is_empty()
            && nodes.nodes().all(NodeHandle::is_managed)
    }
}

/// Detects that the chain does not grow.
pub struct BlockStall {
    since: Option<Instant>,
}

impl BlockStall {
    /// `None` if a running node makes blocks, or nodes outside the cluster may.
    pub async fn detect(session: &ChainSession) -> Option<Self> {
        if !session.is_isolated() {
            return None;
        }
        for node in session.running() {
            let request = session.deployment().makes_blocks(&node);
            let answer = timeout(ANSWER_WITHIN, request).await;
            if !matches!(answer, Ok(Ok(false))) {
                return None;
            }
        }
        Some(Self { since: None })
    }

    /// Why no running node will be at `height`.
    pub fn reason(&mut self, height: u64, view: &ChainView) -> Option<String> {
        let best = view.running().filter_map(NodeView::height).max();
        if !all_answer(view) || best.is_some_and(|best| best >= height) {
            self.since = None;
            return None;
        }
        let since = *self.since.get_or_insert_with(Instant::now);
        (since.elapsed() >= PROPAGATION)
            .then(|| "no running node makes blocks, and none has that height".to_owned())
    }
}

/// Detects that wallets do not change any more: all transactions are in blocks, and further blocks change nothing.
pub struct PaymentStall {
    sent: Vec<TxId>,
    /// The height since which no transaction is pending.
    since: Option<u64>,
}

impl PaymentStall {
    /// `None` if blocks, or nodes outside the cluster, may pay wallets.
    pub fn detect(session: &ChainSession) -> Option<Self> {
        let pays_rewards = session.deployment().pays_rewards();
        (session.is_isolated() && !pays_rewards).then(|| Self {
            sent: session.sent().into_iter().map(|sent| sent.id).collect(),
            since: None,
        })
    }

    /// Why `wallets` will not change.
    pub fn reason(&mut self, wallets: &[WalletView], view: &ChainView) -> Option<String> {
        let height = view.best_head().map_or(0, |head| head.height);
        if !self.is_settled(wallets, view) {
            self.since = None;
            return None;
        }
        let since = *self.since.get_or_insert(height);
        let lasted = height >= since.saturating_add(BLOCKS_WITHOUT_CHANGE);
        lasted.then(|| "no transaction is pending that could change it".to_owned())
    }

    fn is_settled(&self, wallets: &[WalletView], view: &ChainView) -> bool {
        let is_included = |wallet: &WalletView, id: &TxId| {
            let inclusion = wallet.inclusion(view, id);
            inclusion.is_some_and(|inclusion| inclusion.is_included())
        };
        let mut mempools = view.running().map(|node| node.mempool.as_ref());
        all_answer(view)
            && view.converged(1)
            && mempools.all(|mempool| mempool.is_some_and(|mempool| mempool.is_empty()))
            && wallets
                .iter()
                .all(|wallet| self.sent.iter().all(|id| is_included(wallet, id)))
    }
}
