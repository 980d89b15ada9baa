//! Expectations about watched values.

use std::{fmt, time::Duration};

use trellis_macros::async_trait;
use trellis_watch::SILENCE_MAX;

use crate::{Context, Expectation, Plan, StepResult, values::parse_statement};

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
