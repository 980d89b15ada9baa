//! Ends the load of a scenario and begins it again, for each crash state that a search checks.

use std::sync::atomic::Ordering;

use trellis_scenario::Requests;
use trellis_sessions::StepResult;

use super::{BackgroundLoad, begin_load};
use crate::{
    phrase::VALUE,
    world::{Ending, Extension as _, TrellisWorld},
};

/// The requests of each `I keep sending`.
#[derive(Default)]
pub(crate) struct Senders {
    requests: Vec<Requests>,
    /// How often steps had used the load.
    uses: usize,
}

impl Senders {
    /// Those that run now.
    pub(crate) fn of(world: &TrellisWorld) -> Self {
        let Ok(load) = world.session::<BackgroundLoad>(VALUE) else {
            return Self::default();
        };
        let senders = load.senders();
        Self {
            requests: senders.iter().map(|it| it.requests.clone()).collect(),
            uses: load.uses.load(Ordering::Relaxed),
        }
    }

    /// Call before a recording, which holds the node at its file calls and so slows the load down.
    pub(crate) fn allow_missed_rate(world: &TrellisWorld) {
        if let Ok(load) = world.session::<BackgroundLoad>(VALUE) {
            load.context.latencies().allow_missed_rate();
        }
    }

    /// Whether a later step has looked at the load. The few requests of one check would give it another result.
    pub(crate) fn are_judged(&self, world: &TrellisWorld) -> bool {
        let load = world.session::<BackgroundLoad>(VALUE);
        load.is_ok_and(|it| it.uses.load(Ordering::Relaxed) != self.uses)
    }

    /// Ends and judges them, as the end of a scenario does.
    pub(crate) async fn stop(world: &TrellisWorld, steps_passed: bool) {
        if let Ok(load) = world.session::<BackgroundLoad>(VALUE) {
            let ending = Ending {
                cluster: load.context.cluster.clone(),
                steps_passed,
            };
            load.clone().finish(&ending).await;
        }
    }

    pub(crate) fn start(&self, world: &mut TrellisWorld) -> StepResult {
        if !self.requests.is_empty() {
            let load = begin_load(world)?;
            self.requests.iter().for_each(|it| load.send(it.clone()));
        }
        Ok(())
    }
}
