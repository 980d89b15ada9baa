//! A workload that uses the key-value port of the application.

use std::fmt;

use trellis::{
    StepError, StepResult, async_trait,
    kv::Read,
    scenario::{Context, Plan, Workload},
};

use super::WITHIN;

/// Writes `ready` to the key `status`, and compares what the leader then returns with `expected`.
pub(super) struct WriteAndRead {
    pub(super) expected: &'static str,
}

impl fmt::Display for WriteAndRead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a write and a read")
    }
}

#[async_trait]
impl Workload for WriteAndRead {
    fn plan(&self, plan: &mut Plan) {
        plan.require_kv(self);
    }

    async fn run(&self, context: &Context) -> StepResult {
        let kv = context.kv()?;
        let leader = context.cluster.node(&kv.leader(WITHIN).await?)?;
        kv.put("status", "ready").await?;
        let found = kv.get(&leader, "status", Read::Linearizable).await?;
        if found.as_deref() == Some(self.expected) {
            return Ok(());
        }
        let message = format!("expected {}, but read {found:?}", self.expected);
        Err(StepError::violation(message))
    }
}
