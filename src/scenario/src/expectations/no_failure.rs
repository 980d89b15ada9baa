//! The expectation that no request has failed.

use std::fmt;

use trellis_domain::{Evidence, VerdictKind};
use trellis_macros::async_trait;

use super::latency::unasked_target;
use crate::{
    Context, Expectation, StepError, StepResult,
    latency::{FirstFailure, Tally},
};

/// Each of the [`Requests`](crate::Requests) has succeeded. No fault excuses a failure.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct NoFailedRequest;

impl NoFailedRequest {
    /// Judges all requests that are due by now, and waits for those that have no answer yet.
    ///
    /// # Errors
    /// A request that failed or could not be sent, or a target without a request.
    pub async fn check(&self, context: &Context) -> StepResult<Evidence> {
        context.cluster.timeline().await_load_in_outages().await;
        let latencies = context.latencies();
        let tally = latencies.tally_until_failure().await;
        if tally.failed() > 0 {
            let kind = VerdictKind::of_unmet(tally.failed() > latencies.unknown());
            return Err(StepError::of(kind, describe(context, &tally)));
        }
        let answers = tally.nodes.iter().map(|node| (&node.name, node.answered()));
        let evidence = Evidence::of_answers(answers, tally.duration);
        let evidence = evidence.map_err(|_| StepError::inconclusive("no request was sent"))?;
        match unasked_target(context, &evidence) {
            Some(node) => Err(StepError::inconclusive(format!(
                "{node} has had no request yet; let the load run longer"
            ))),
            None => Ok(context.cluster.with_left_out(evidence)),
        }
    }
}

fn describe(context: &Context, tally: &Tally) -> String {
    let mut lines = vec![format!(
        "{} of {} requests failed",
        tally.failed(),
        tally.due() - tally.skipped
    )];
    let nodes = tally.nodes.iter().filter(|node| node.failed > 0);
    lines.extend(nodes.map(|node| format!("{}: {} failed", node.name, node.failed)));
    if tally.unsent > 0 {
        lines.push(format!("{} could not be sent", tally.unsent));
    }
    let first = context.latencies().first_failure();
    if let Some(FirstFailure { due, ended, error }) = first {
        lines.push(format!("the first error: {error}"));
        let timeline = context.cluster.timeline();
        let view = timeline.view();
        let faults = view.during(timeline.time_us(due), timeline.time_us(ended));
        lines.extend(faults.map(|fault| format!("it came during the {fault}")));
    }
    lines.join("\n  ")
}

impl fmt::Display for NoFailedRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("no request has failed")
    }
}

#[async_trait]
impl Expectation for NoFailedRequest {
    async fn evaluate(&self, context: &Context) -> StepResult {
        let evidence = self.check(context).await?;
        context.record_evidence(self, evidence);
        Ok(())
    }
}
