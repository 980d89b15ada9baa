//! The expectation that requests are answered in time.

use std::{collections::BTreeSet, fmt, time::Duration};

use trellis_domain::{Evidence, NodeName};
use trellis_macros::async_trait;

use crate::{Context, Expectation, Plan, StepError, StepResult, share::Share};

/// The fewest requests on which any share passes.
const SAMPLES_MIN: u64 = 10;

/// A share of all [`Requests`](crate::Requests) is answered in time. A request that failed, was not sent or is overdue counts as too slow.
/// One that the harness has delayed proves nothing; if the result depends on those, the failure names the harness.
///
/// A share needs so many requests that one of them may be too slow: 100 for 99 %, 1,000 for 99.9 %, and 10 at least.
///
/// A share below half also lowers the share that each workload must get answered.
#[derive(Debug, Clone, Copy)]
pub struct Latency {
    percent: f64,
    within: Duration,
}

impl Latency {
    /// `percent` of the requests are answered `within` this time.
    pub fn of(percent: f64, within: Duration) -> Self {
        Self { percent, within }
    }

    /// Judges all requests that are due by now. Waits, at most as long as the limit and the stalls of the harness, for the answers that the result depends on.
    ///
    /// # Errors
    /// A limit above the time for which requests wait, a running node without a request, too few requests, or too few answers in time. The error names the slow nodes.
    pub async fn check(&self, context: &Context) -> StepResult<Evidence> {
        let limit = context.latencies().default_limit();
        if let Some(limit) = limit.filter(|limit| *limit < self.within) {
            return Err(StepError::mistake(format!(
                "requests are given up after {limit:?}, so a limit of {:?} cannot be judged; lower it, or set `answer_within` in the application file",
                self.within
            )));
        }
        context.cluster.timeline().await_load_in_outages().await;
        let share = Share::from_percent(self.percent);
        let evidence = context.latencies().judge(share, self.within).await?;
        if let Some(node) = unasked_target(context, &evidence) {
            return Err(StepError::inconclusive(format!(
                "{node} has had no request yet, so its latency is unknown; let the load run longer"
            )));
        }
        let needed = share.resolution().max(SAMPLES_MIN);
        if evidence.samples() < needed {
            return Err(StepError::inconclusive(format!(
                "too few requests: a claim about {} % needs {needed}, and there were {}; let the load run longer, or raise its rate",
                self.percent,
                evidence.samples()
            )));
        }
        Ok(context.cluster.with_left_out(evidence))
    }
}

/// A running node that the load is meant for, and of which `evidence` says nothing.
pub(super) fn unasked_target(context: &Context, evidence: &Evidence) -> Option<NodeName> {
    let left_out = evidence.left_out().map(|(node, _)| node);
    let asked: BTreeSet<&str> = evidence.sources().chain(left_out).collect();
    let running = context.cluster.running();
    let mut running = running.iter().map(|it| it.name().clone());
    running.find(|node| !asked.contains(node.as_str()) && context.latencies().is_target(node))
}

impl fmt::Display for Latency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { percent, within } = self;
        write!(f, "{percent} % of requests answered within {within:?}")
    }
}

#[async_trait]
impl Expectation for Latency {
    fn plan(&self, plan: &mut Plan) {
        plan.require_percent(self, self.percent);
    }

    /// The workloads judge their requests before this expectation is evaluated.
    async fn watch(&self, context: &Context) -> StepResult {
        let share = Share::from_percent(self.percent);
        context.latencies().accept(share);
        context.latencies().wait_at_least(self.within);
        Ok(())
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let evidence = self.check(context).await?;
        context.record_evidence(self, evidence);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chain::ChainOptions;

    #[test]
    fn an_expectation_is_named_and_needs_a_share_that_can_fail() {
        let mut plan = Plan::new(Vec::new(), ChainOptions::default(), false, false);
        Latency::of(99.9, Duration::from_millis(5)).plan(&mut plan);
        Latency::of(0.0, Duration::from_millis(5)).plan(&mut plan);
        assert_eq!(
            plan.mistakes,
            ["0 % of requests answered within 5ms: expected more than 0 and at most 100 %"]
        );
    }
}
