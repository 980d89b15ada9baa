//! The watcher: waits until a claim is true, or sees to it that it stays true.

#[cfg(test)]
mod tests;

use std::{fmt, sync::Arc, time::Duration};

use thiserror::Error;
use tokio::sync::watch;
use trellis_observation::ObservationHandle;

use crate::{
    Claim,
    observer::{GuardState, Interest, ValuesObserver},
    view::{Reading, ValuesView},
};

/// A claim that did not come true, or did not stay true.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{problem} {claim}; last seen: {seen}")]
pub struct Unmet {
    /// `waited 10s for`
    problem: String,
    claim: String,
    /// The values of all nodes.
    seen: String,
}

/// The phrases' side of the observation. Cheap to clone.
#[derive(Clone)]
pub struct Watcher {
    watch: ValuesObserver,
    handle: ObservationHandle<ValuesObserver>,
}

impl Watcher {
    /// Joins a watch and its running observation.
    pub fn new(watch: ValuesObserver, handle: ObservationHandle<ValuesObserver>) -> Self {
        Self { watch, handle }
    }

    /// The last values of `readings`, a line for each node.
    pub fn describe(&self, readings: &[Reading]) -> String {
        match self.handle.latest() {
            Some(look) => look.snapshot.describe(readings),
            None => "nothing yet".to_owned(),
        }
    }

    /// Looks once, now.
    ///
    /// # Errors
    /// A claim that is not true, or not known to be.
    pub async fn check(&self, claim: &mut Claim) -> Result<Arc<ValuesView>, Unmet> {
        let _interest = self.watch.add(claim.readings());
        let look = self.handle.refresh().await;
        let look = look.map_err(|_| self.unmet("cannot poll the nodes; expected", claim))?;
        match claim.evaluate(&look.snapshot) {
            Some(true) => Ok(Arc::clone(&look.snapshot)),
            Some(false) => Err(self.unmet("expected", claim)),
            None => Err(self.unmet("not every node answers; expected", claim)),
        }
    }

    /// Waits for the first fresh look that shows the claim to be true.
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
        let _interest = self.watch.add(claim.readings());
        let goal = claim.to_string();
        let is_true = |look: &Arc<ValuesView>| claim.evaluate(look) == Some(true);
        let waited = self.handle.wait_from_now(goal, within, is_true).await;
        match waited {
            Ok(look) => Ok(Arc::clone(&look.snapshot)),
            Err(_) => Err(self.unmet(&format!("waited {within:?} for"), claim)), } }

fn unmet(&self, problem: &str, claim: &Claim) -> Unmet {
Unmet { problem: problem.to_owned(), claim: claim.to_string(), seen: self.describe(claim.readings()) }
}

    /// Judges a claim by every look from now on, until the guard is dropped.
    pub fn guard(&self, claim: Claim) -> Guard {
        let (text, readings) = (claim.to_string(), claim.readings().to_vec());
        let (interest, state) = self.watch.guard(claim);
        Guard {
            _interest: interest,
            watcher: self.clone(),
            state, text, readings,
        }
    }
}

/// A claim that must stay true.
pub struct Guard {
    _interest: Interest,
    watcher: Watcher,
    state: watch::Receiver<GuardState>, text: String, readings: Vec<Reading>,
}

impl Guard {
    /// Waits until the claim is false in a look, and gives what the nodes said then.
    pub async fn breached(&mut self) -> Unmet {
        let breached = self.state.wait_for(|state| state.breach.is_some()).await;
        let seen = breached.ok().and_then(|state| state.breach.clone());
        match seen {
            Some(seen) => Unmet {
                problem: "it was not true any more; expected".to_owned(),
                claim: self.text.clone(),
                seen,
            },
            // The observation has ended.
            None => std::future::pending().await,
        }
    }

    /// Waits for `duration` and one more look. With no duration, for the first look.
    ///
    /// # Errors
    /// A look in which the claim is false, or, where `must_be_seen`, no look in which it is true.
    pub async fn hold(&mut self, duration: Duration, must_be_seen: bool) -> Result<(), Unmet> {
        let watcher = self.watcher.clone();
        let whole = async {
            tokio::time::sleep(duration).await;
            // An error is a node that cannot be asked, which is for the guard to judge.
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
