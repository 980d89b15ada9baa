//! Waits until a claim is true, or checks that it stays true.
//!
//! The `sampler` polls each node at its own pace. For each claim, a `timeline` keeps the answers of each node.
//! A result that rests on several nodes needs a `confirmation`. A `guard` feeds the `invariant` monitor.
//! Pollers and guards are tasks of a `host`.

#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use thiserror::Error;
use trellis_apps::FileApp;
use trellis_bootstrap::SharedInventory;
use trellis_clock::{Deadline, Instant, timeout};
use trellis_domain::{Evidence, VerdictKind};

use crate::{
    claim::{Claim, Truth},
    confirmation::Confirmation,
    members::Membership,
    sampler::{Feed, POLL_EVERY, Sampler},
    timeline::Timelines,
    trace::Trace,
    view::{ANSWER_WITHIN, Problem, Reading, ValuesView},
};
pub use crate::{guard::Guard, host::WatchHost};

/// How long an invariant may be unknown by default, if no step or fault explains it.
pub const SILENCE_MAX: Duration = Duration::from_secs(5);
/// The number of requests in a check: one in progress, a fresh one, and its confirmation.
const CHECK_REQUESTS: u32 = 3;

/// A claim that did not become true, or did not stay true.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{problem} {claim}; last seen: {seen}")]
pub struct Unmet {
    pub(crate) kind: VerdictKind,
    /// `waited 10s for`
    pub(crate) problem: String,
    pub(crate) claim: String,
    /// The values of all nodes.
    pub(crate) seen: String,
}

impl Unmet {
    /// Whether the claim was false, or could not be judged.
    pub fn verdict_kind(&self) -> VerdictKind {
        self.kind
    }

    pub(crate) fn of((kind, problem): Problem, timelines: &Timelines<'_>) -> Self {
        Self::with(kind, format!("{problem}; expected"), timelines)
    }

    /// `words` precede the claim, after the reason why it is unknown, if it is.
    fn doubting(words: &str, timelines: &Timelines<'_>) -> Self {
        let doubt = timelines.doubt();
        let kind = VerdictKind::of_unmet(doubt.is_none());
        let doubt = doubt.map_or_default(|it| format!("{it}; "));
        Self::with(kind, doubt + words, timelines)
    }

    fn with(kind: VerdictKind, problem: String, timelines: &Timelines<'_>) -> Self {
        let kind = match kind {
            // Its name may be misspelt.
            VerdictKind::Violation if timelines.claim().fails_by_unreported(&timelines.view()) => {
                VerdictKind::Inconclusive
            }
            VerdictKind::Inconclusive => timelines.view().kind_of_errors(),
            kind => kind,
        };
        Self {
            kind,
            problem,
            claim: timelines.claim().to_string(),
            seen: timelines.describe(),
        }
    }
}

/// A claim that was seen to be true.
#[derive(Debug, Clone)]
pub struct Proof {
    /// The answers for which it is true.
    pub view: Arc<ValuesView>,
    /// The observations that led to them.
    pub evidence: Evidence,
}

/// Evaluates claims on the nodes of a cluster, which it polls only while a claim needs them. Cheap to clone.
#[derive(Clone)]
pub struct Watcher {
    pub(crate) sampler: Sampler,
}

impl Watcher {
    /// Watches the nodes of `inventory`, which run `app`. `host` runs its tasks and knows the faults.
    pub fn new(app: FileApp, inventory: SharedInventory, host: Arc<dyn WatchHost>) -> Self {
        Self {
            sampler: Sampler::new(Membership::new(app, inventory, host)),
        }
    }

    /// The last values of `readings`, a line for each node.
    pub fn describe(&self, readings: &[Reading]) -> String {
        let mut view = self.sampler.latest();
        view.nodes.retain(|_, node| node.oldest(readings).is_some());
        if view.nodes.is_empty() {
            return "nothing yet".to_owned();
        }
        view.describe(readings)
    }

    /// Like [`Watcher::prove`], without the evidence.
    pub async fn check(&self, claim: &mut Claim) -> Result<Arc<ValuesView>, Unmet> {
        Ok(self.prove(claim).await?.view)
    }

    /// Like [`Watcher::prove_within`], without the evidence.
    pub async fn wait_until(
        &self,
        claim: &mut Claim,
        within: Duration,
    ) -> Result<Arc<ValuesView>, Unmet> {
        Ok(self.prove_within(claim, within).await?.view)
    }

    /// Evaluates the claim on fresh answers.
    ///
    /// # Errors
    /// A claim that is false or unknown.
    pub async fn prove(&self, claim: &mut Claim) -> Result<Proof, Unmet> {
        let mut refutation = Confirmation::of(Truth::False);
        let is_lost = |timelines: &Timelines<'_>, feed: &Feed, now| {
            if timelines.asked().any(|(_, node)| node.latest.is_none()) {
                return false;
            }
            let refuted = feed.confirms(&mut refutation, timelines, now);
            refuted || matches!(timelines.latest(), Truth::Unknown(_))
        };
        let slowest = claim.readings().iter().map(|it| it.answer_within).max();
        let within = slowest.unwrap_or_default().max(ANSWER_WITHIN);
        let within = within.saturating_mul(CHECK_REQUESTS);
        self.search(claim, within, "expected", None, is_lost).await
    }

    /// Waits until fresh answers show the claim to be true.
    ///
    /// # Errors
    /// The claim, the time, and the values of all nodes.
    ///
    /// # Cancel safety
    /// Dropping it loses nothing.
    pub async fn prove_within(&self, claim: &mut Claim, within: Duration) -> Result<Proof, Unmet> {
        claim.let_commands_take(within);
        let waited = format!("waited {within:?} for", within = readable::rounded(within));
        let trace = Some(Trace::new(self, within));
        self.search(claim, within, &waited, trace, |_, _, _| false)
            .await
    }

    /// Follows the nodes until the claim is true, `within` has passed, or it `is_lost`.
    async fn search(
        &self,
        claim: &mut Claim,
        within: Duration,
        failure: &str,
        trace: Option<Trace>,
        mut is_lost: impl FnMut(&Timelines<'_>, &Feed, Instant) -> bool,
    ) -> Result<Proof, Unmet> {
        let begun = Instant::now();
        let mut feed = self.sampler.subscribe(claim);
        let mut timelines = Timelines::new(claim, begun);
        timelines.trace = trace;
        let mut proof = Confirmation::of(Truth::True);
        let mut is_last_poll_due = timelines.claim().watch_every > POLL_EVERY;
        loop {
            let left = within.saturating_sub(begun.elapsed());
            // The next regular poll may come after the deadline. This loop turns at least once in `POLL_EVERY`.
            if is_last_poll_due && left <= 2 * POLL_EVERY {
                is_last_poll_due = false;
                feed.ask_again();
            }
            // A result from before the deadline may be confirmed after it. The requests for that have deadlines of their own.
            let now = match timeout(left, feed.advance(&mut timelines)).await {
                Ok(now) => now,
                Err(_) if proof.is_pending_since(begun + within) => {
                    feed.advance(&mut timelines).await
                }
                Err(_) => break,
            };
            let is_confirmed = feed.confirms(&mut proof, &timelines, now);
            // Only now, since the last answer may have refuted an earlier suggestion.
            let seen = proof.suggested.unwrap_or(now);
            if is_confirmed && let Ok(evidence) = timelines.evidence(now) {
                if let Err(stalled) = Deadline::new(begun, within).check_at(seen) {
                    let problem = (VerdictKind::Environment, stalled.to_string());
                    return Err(Unmet::of(problem, &timelines));
                }
                if let Some(trace) = timelines.trace.take() {
                    trace.discard();
                }
                let view = Arc::new(timelines.view());
                return Ok(Proof { view, evidence });
            }
            if timelines.is_stuck() {
                return Err(Unmet::doubting("expected", &timelines));
            }
            let is_late = now - begun > within && !proof.is_pending_since(begun + within);
            if is_late || is_lost(&timelines, &feed, now) {
                break;
            }
        }
        Err(Unmet::doubting(failure, &timelines))
    }

    /// Checks a claim until the guard is dropped. It may be unknown for `silence_max`.
    pub fn guard(&self, claim: Claim, silence_max: Duration) -> Guard {
        Guard::start(&self.sampler, claim, silence_max)
    }
}
