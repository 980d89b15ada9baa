//! Expectations about a key-value store.

use std::{fmt, time::Duration};

use trellis_macros::async_trait;

use crate::{Context, Expectation, Plan, StepResult};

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
        if !plan.history.serves_any() {
            plan.require_kv(self);
        }
        plan.history.is_judged = true;
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let evidence = context.kv()?.confirm_nothing_lost(self.0).await?;
        context.record_evidence(self, evidence);
        Ok(())
    }
}
