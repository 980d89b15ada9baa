//! Expectations about a chain.

use std::{fmt, time::Duration};

use trellis_chain::Inclusion;
use trellis_macros::async_trait;

use crate::{
    Context, Expectation, Needs, Plan, StepResult,
    chain::{ChainFeature, Witnesses},
};

/// The chain gets new blocks all the time, also during faults.
#[derive(Debug, Clone, Copy)]
pub struct Liveness(Duration);

impl Liveness {
    /// The best chain grows at least once in each such interval.
    pub fn blocks_every(interval: Duration) -> Self {
        Self(interval)
    }
}

impl fmt::Display for Liveness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a new block every {:?}", self.0)
    }
}

#[async_trait]
impl Expectation for Liveness {
    fn plan(&self, plan: &mut Plan) {
        plan.require_chain(self);
    }

    async fn watch(&self, context: &Context) -> StepResult {
        let chain = context.chain()?;
        let mut height = 0;
        loop {
            let goal = format!("a block at height {}", height + 1);
            let grown = chain.wait_for(Needs::Nothing, &goal, self.0, |view| {
                let best = view.best_head().map_or(0, |best| best.height);
                let has_grown = best > height;
                height = height.max(best);
                has_grown
            });
            grown.await?;
        }
    }

    /// The chain may have stopped less than an interval ago.
    async fn evaluate(&self, context: &Context) -> StepResult {
        let mut first = None;
        let goal = "a block after the workloads";
        let chain = context.chain()?;
        let grown = chain.confirm(Witnesses::All, goal, self.0, |view| {
            view.best_head()
                .is_some_and(|best| best.height > *first.get_or_insert(best.height))
        });
        context.record_evidence(self, grown.await?);
        Ok(())
    }
}

/// All nodes agree on one chain after the workloads.
#[derive(Debug, Clone, Copy)]
pub struct Convergence {
    blocks: u64,
    within: Duration,
}

impl Convergence {
    /// All nodes are on one chain, at most this many blocks behind its head.
    pub fn to(blocks: u64, within: Duration) -> Self {
        Self { blocks, within }
    }
}

impl fmt::Display for Convergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "all nodes on one chain within {} blocks", self.blocks)
    }
}

#[async_trait]
impl Expectation for Convergence {
    fn plan(&self, plan: &mut Plan) {
        plan.require_chain(self);
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let chain = context.chain()?;
        let goal = self.to_string();
        let converged = chain.confirm(Witnesses::All, &goal, self.within, |view| {
            view.converged(self.blocks)
        });
        context.record_evidence(self, converged.await?);
        Ok(())
    }
}

/// Every transaction that a node accepted is in a block that is final for all nodes. Those that were lost with the mempool of a restarted node are submitted again, as wallets do, unless they were ever final.
#[derive(Debug, Clone, Copy)]
pub struct AllSubmitted(Duration);

impl AllSubmitted {
    /// The deadline, counted from the end of the workloads.
    pub fn settled_within(duration: Duration) -> Self {
        Self(duration)
    }
}

impl fmt::Display for AllSubmitted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "all submitted transactions settled within {:?}", self.0)
    }
}

#[async_trait]
impl Expectation for AllSubmitted {
    fn plan(&self, plan: &mut Plan) {
        plan.require_chain(self);
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let chain = context.chain()?;
        chain.resubmit().await?;
        let is_settled = |inclusion: &Inclusion| matches!(inclusion, Inclusion::Finalised { .. });
        let settled = chain.confirm_transactions(None, "settled", self.0, is_settled);
        context.record_evidence(self, settled.await?);
        Ok(())
    }
}

/// Every transaction that was ever final for a node is on the chain of all nodes. One must have become final before a fault, and one after the last.
#[derive(Debug, Clone, Copy)]
pub struct FinalTransactions(Duration);

impl FinalTransactions {
    /// The deadline, counted from the end of the workloads.
    pub fn everywhere_within(duration: Duration) -> Self {
        Self(duration)
    }
}

impl fmt::Display for FinalTransactions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("every node has every final transaction")
    }
}

#[async_trait]
impl Expectation for FinalTransactions {
    fn plan(&self, plan: &mut Plan) {
        plan.require_chain(self);
        plan.require_feature(self, ChainFeature::Wallets);
        plan.require_feature(self, ChainFeature::Finality);
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let evidence = context.chain()?.confirm_finals_everywhere(self.0).await?;
        context.record_evidence(self, evidence);
        Ok(())
    }
}
