//! Waits until a claim is true, or checks that it stays true.

#[cfg(test)]
mod tests;

use std::{fmt, sync::Arc, time::Duration};

use thiserror::Error;
use tokio::sync::watch;
use trellis_observation::ObservationHandle;

use crate::{
    Claim,
    observer::{GuardState, Subscription, ValuesObserver},
    view::{Reading, ValuesView},
};

/// A claim that did not become true, or did not stay true.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{problem} {claim}; last seen: {seen}")]
pub struct Unmet {
    /// `waited 10s for`
    problem: String,
    claim: String,
    /// The values of all nodes.
    seen: String,
}

/// Evaluates claims on a running [`ValuesObserver`]. Cheap to clone.
#[derive(Clone)]
pub struct Watcher {
    observer: ValuesObserver,
    handle: ObservationHandle<ValuesObserver>,
}

impl Watcher {
    /// `handle` must be the observation of `observer`.
    pub fn new(observer: ValuesObserver, handle: ObservationHandle<ValuesObserver>) -> Self {
        Self { observer, handle }
    }

    /// The last values of `readings`, a line for each node.
    pub fn describe(&self, readings: &[Reading]) -> String {
        match self.handle.latest() {
            Some(view) => view.snapshot.describe(readings),
            None => "nothing yet".to_owned(),
        }
    }

    /// Evaluates the claim on one fresh poll.
    ///
    /// # Errors
    /// A claim that is not true, or not known to be.
    pub async fn check(&self, claim: &mut Claim) -> Result<Arc<ValuesView>, Unmet> {
        let _subscription = self.observer.add(claim.readings());
        let view = self.handle.refresh().await;
        let view = view.map_err(|_| self.unmet("cannot poll the nodes; expected", claim))?;
        match claim.evaluate(&view.snapshot) {
            Some(true) => Ok(Arc::clone(&view.snapshot)),
            Some(false) => Err(self.unmet("expected", claim)),
            None => Err(self.unmet("not every node answers; expected", claim)),
        }
    }

    /// Waits for the first fresh poll that shows the claim to be true.
    ///
    /// # Errors
    /// The claim, the time, and the values of all nodes.
    ///
    /// # Cancel safety
    /// Dropping it loses nothing.
    pub async fn wait_until(
        &self,
        claim: &mut Claim,
        within: Duration,
    ) -> Result<Arc<ValuesView>, Unmet> {
        let _subscription = self.observer.add(claim.readings());
        let goal = claim.to_string();
        let is_true = |view: &Arc<ValuesView>| claim.evaluate(view) == Some(true);
        let waited = self.handle.wait_from_now(goal, within, is_true).await;
        match waited {
            Ok(view) => Ok(Arc::clone(&view.snapshot)),
            Err(_) => Err(self.unmet(&format!("waited {within:?} for"), claim)),
        }
    }

    fn unmet(&self, problem: &str, claim: &Claim) -> Unmet {
        Unmet {
            problem: problem.to_owned(),
            claim: claim.to_string(),
            seen: self.describe(claim.readings()),
        }
    }

    /// Evaluates a claim in every poll until the guard is dropped.
    pub fn guard(&self, claim: Claim) -> Guard {
        let (text, readings) = (claim.to_string(), claim.readings().to_vec());
        let (subscription, state) = self.observer.guard(claim);
        Guard {
            _subscription: subscription,
            watcher: self.clone(),
            state,
            text,
            readings,
        }
    }
}

/// A claim that must stay true.
pub struct Guard {
    _subscription: Subscription,
    watcher: Watcher,
    state: watch::Receiver<GuardState>,
    text: String,
    readings: Vec<Reading>,
}

impl Guard {
    /// Waits for a poll in which the claim is false, and returns its values.
    pub async fn breached(&mut self) -> Unmet {
        let breached = self.state.wait_for(|state| state.breach.is_some()).await;
        let seen = breached.ok().and_then(|state| state.breach.clone());
        match seen {
            Some(seen) => Unmet {
                problem: "invariant violated; expected".to_owned(),
                claim: self.text.clone(),
                seen,
            },
            // The observation has ended.
            None => std::future::pending().await,
        }
    }

    /// Waits for `duration` and one more poll. With no duration, for the first poll.
    ///
    /// # Errors
    /// A poll in which the claim is false, or, where `must_be_seen`, no poll in which it is true.
    pub async fn hold(&mut self, duration: Duration, must_be_seen: bool) -> Result<(), Unmet> {
        let watcher = self.watcher.clone();
        let whole = async {
            tokio::time::sleep(duration).await;
            // A failed poll leaves the state of the guard unchanged.
            let _ = watcher.handle.refresh().await;
        };
        tokio::select! {
            biased;
            breach = self.breached() => return Err(breach),
            () = whole => {}
        }
        let state = self.state.borrow().clone();
        if state.breach.is_some() {
            return Err(self.breached().await);
        }
        if must_be_seen && !state.was_true {
            return Err(Unmet {
                problem: "too few nodes ever reported the value; expected".to_owned(),
                claim: self.text.clone(),
                seen: self.watcher.describe(&self.readings),
            });
        }
        Ok(())
    }
}

/// The claim.
impl fmt::Display for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
