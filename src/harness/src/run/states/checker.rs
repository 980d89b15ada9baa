//! Takes the cluster of a worker back to a recorded moment, with its history and its background work.

use std::{collections::HashMap, sync::Arc};

use trellis_apps::renew_drivers;
use trellis_bootstrap::{Moment, Recorded, State};
use trellis_runtime::CrashStates;
use trellis_sessions::{Past, StepResult, fail_in_background};

use super::protocol::{FORGOTTEN_FAILURE, Offer};
use crate::world::{Senders, TrellisWorld};

/// What it takes to return to a moment of the recorded step.
pub(super) struct Checker {
    pub(super) states: CrashStates,
    past: Option<Past>,
    pub(super) senders: Senders,
    /// By the numbers of their states.
    origins: HashMap<usize, (State, Arc<Origin>)>,
    /// The number of a state that passes, unless the passing of time has spoilt all of them.
    pub(super) control: usize,
}

struct Origin {
    moment: Moment,
    /// The end of its history.
    cut_us: u64,
    /// The texts of the crashes that it was recovering from.
    earlier: Vec<String>,
}

impl Checker {
    /// Call at the end of the recorded step, which has had these `moments`.
    pub(super) fn new(world: &TrellisWorld, states: CrashStates, moments: &[Moment]) -> Self {
        Self {
            past: world.kv().ok().map(Past::of),
            origins: HashMap::new(),
            control: moments.last().map_or(0, |it| it.states[0].number),
            states,
            senders: Senders::of(world),
        }
    }

    /// Judges what the end of a scenario would, and kills the node. Returns whether there is no incident.
    pub(super) async fn end_node(&self, world: &TrellisWorld) -> StepResult<bool> {
        let cluster = &self.states.cluster;
        let journal = cluster.journal();
        if let Ok(kv) = world.kv()
            && let Err(error) = kv.confirm_writer_works().await
        {
            fail_in_background(journal, &error);
        }
        self.stop_work(world, true).await?;
        cluster.report_logs().await;
        if !journal.failures().is_empty() || cluster.is_ending(&self.states.node) {
            return Ok(false);
        }
        cluster.kill(&self.states.node).await?;
        cluster.report_logs().await;
        Ok(journal.failures().is_empty())
    }

    /// Makes room for another check after one that has failed.
    pub(super) async fn forget_failure(&self, world: &TrellisWorld) -> StepResult {
        self.stop_work(world, false).await?;
        self.states.forget_failure().await?;
        world.observe(FORGOTTEN_FAILURE, true);
        Ok(())
    }

    /// Returns the texts of the crashes that have left the state with this `number`, unless it cannot be restored at present.
    pub(super) async fn restore(&self, number: usize) -> StepResult<Option<Vec<String>>> {
        let (state, origin) = &self.origins[&number];
        let restored = self
            .states
            .restore(&origin.moment, *state, &origin.earlier, origin.cut_us);
        let crashes = restored.await?;
        renew_drivers(&self.states.cluster.node(&self.states.node)?);
        if let Some(past) = &self.past {
            past.rewind_to(origin.cut_us);
        }
        Ok(crashes)
    }

    /// Call when the node has started from a restored state.
    pub(super) async fn resume_work(&self, world: &mut TrellisWorld) -> StepResult {
        if let Some(past) = &self.past {
            let node = self.states.cluster.node(&self.states.node)?;
            past.read_shared_keys(&node).await;
            past.resume_work()?;
        }
        self.senders.start(world)
    }

    /// Keeps the data of the state with this `number` for the report.
    pub(super) async fn keep(&self, number: usize) {
        let (state, origin) = &self.origins[&number];
        self.states.keep(*state, origin.earlier.len() + 1).await;
    }

    async fn stop_work(&self, world: &TrellisWorld, has_passed: bool) -> StepResult {
        world
            .interruptible(Senders::stop(world, has_passed))
            .await?;
        if let Some(past) = &self.past {
            past.stop_work().await;
        }
        Ok(())
    }

    /// The recording of a `recovery` has the number of the state from which it began, and the texts of its crashes.
    pub(super) fn offer(
        &mut self,
        recorded: Recorded,
        recovery: Option<(usize, Vec<String>)>,
    ) -> Offer {
        // No client works during a start, so its history is that of its state.
        let recovery = recovery.map(|(number, crashes)| (self.origins[&number].1.cut_us, crashes));
        let node = &self.states.node;
        let obstacle = recorded.obstacle.iter();
        let notes =
            obstacle.map(|it| format!("note: a recording of {node} has ended early, because {it}"));
        let mut offer = Offer {
            notes: notes.collect(),
            calls: recorded.calls,
            moments: Vec::new(),
        };
        let timeline = self.states.cluster.timeline();
        for moment in recorded.moments {
            let own = || (timeline.time_us(moment.instant()), Vec::new());
            let (cut_us, earlier) = recovery.clone().unwrap_or_else(own);
            let ended = self.past.as_ref().map_or(0, |it| it.ended_by(cut_us));
            let origin = Arc::new(Origin {
                moment: moment.clone(),
                cut_us,
                earlier,
            });
            for state in &moment.states {
                self.origins
                    .insert(state.number, (*state, Arc::clone(&origin)));
            }
            offer.moments.push((moment, ended));
        }
        offer
    }
}
