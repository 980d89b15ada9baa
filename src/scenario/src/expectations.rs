//! Ready-made expectations.
//!
//! Nodes that end by themselves, and panics and alarms in their logs, fail every scenario without an expectation.

use std::{fmt, time::Duration};

use async_trait::async_trait;
use trellis_apps::SILENCE_MAX;
use trellis_chain::Inclusion;

use crate::{
    Context, Expectation, Needs, Plan, StepResult, chain::Witnesses, values::parse_statement,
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
        let grown = context.chain()?.confirm(
            Witnesses::All,
            "a block after the workloads",
            self.0,
            |view| {
                view.best_head()
                    .is_some_and(|best| best.height > *first.get_or_insert(best.height))
            },
        );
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

/// Every transaction that a node accepted is in a block that is final for all nodes. Those that were lost with the mempool of a restarted node are submitted again, as wallets do.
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

/// Every acknowledged write is on every node with its last value. The history of [`Clients`](crate::Clients) must also have enough evidence.
#[derive(Debug, Clone, Copy)]
pub struct NothingLost(Duration);

impl NothingLost {
    /// The deadline, counted from the end of the workloads.
    pub fn within(duration: Duration) -> Self {
        Self(duration)
    }
}

impl fmt::Display for NothingLost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("no acknowledged write is lost")
    }
}

#[async_trait]
impl Expectation for NothingLost {
    fn plan(&self, plan: &mut Plan) {
        plan.require_kv(self);
        plan.history.is_judged = true;
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let evidence = context.kv()?.confirm_nothing_lost(self.0).await?;
        context.record_evidence(self, evidence);
        Ok(())
    }
}

/// A statement about the nodes that is true all the time: during faults, and until all other expectations are evaluated.
#[derive(Debug, Clone)]
pub struct Always {
    statement: String,
    silence_max: Duration,
}

impl Always {
    /// For example `at most 1 node has metric etcd_server_is_leader = 1`.
    pub fn that(statement: impl Into<String>) -> Self {
        Self {
            statement: statement.into(),
            silence_max: SILENCE_MAX,
        }
    }

    /// Sets how long the statement may be unknown because a running node gives no usable answer; 5 seconds by default.
    #[must_use]
    pub fn with_silence_max(mut self, silence_max: Duration) -> Self {
        self.silence_max = silence_max;
        self
    }
}

impl fmt::Display for Always {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "always {}", self.statement)
    }
}

#[async_trait]
impl Expectation for Always {
    fn plan(&self, plan: &mut Plan) {
        plan.require_statement(self, &self.statement);
    }

    async fn watch(&self, context: &Context) -> StepResult {
        let values = context.values();
        let claim = values.claim(&self.statement)?;
        let mut guard = values.add_invariant(self.to_string(), claim, self.silence_max);
        Err(guard.breached().await.into())
    }

    fn is_evaluated_last(&self) -> bool {
        true
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let values = context.values();
        let evidence = if let Some(guard) = values.take_invariant(&self.to_string()) {
            guard.prove(Duration::ZERO).await?
        } else {
            // A caller that has not watched it gets the result for this moment.
            let mut claim = values.claim(&self.statement)?;
            values.watcher().prove(&mut claim).await?.evidence
        };
        context.record_evidence(self, evidence);
        Ok(())
    }
}

/// A statement about the nodes that becomes true after the workloads.
#[derive(Debug, Clone)]
pub struct Finally {
    statement: String,
    within: Duration,
}

impl Finally {
    /// For example `every node has status/height >= 10`. `within` counts from the end of the workloads.
    pub fn within(within: Duration, statement: impl Into<String>) -> Self {
        let statement = statement.into();
        Self { statement, within }
    }
}

impl fmt::Display for Finally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "finally {}", self.statement)
    }
}

#[async_trait]
impl Expectation for Finally {
    fn plan(&self, plan: &mut Plan) {
        plan.require_statement(self, &self.statement);
        if let Ok((nodes, ..)) = parse_statement(&self.statement)
            && let Err(problem) = nodes.check_awaitable()
        {
            plan.refuse(format!("{self}: {problem}"));
        }
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let values = context.values();
        let mut claim = values.claim(&self.statement)?;
        let proof = values.watcher().prove_within(&mut claim, self.within);
        context.record_evidence(self, proof.await?.evidence);
        Ok(())
    }
}
