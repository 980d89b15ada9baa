//! The ground truth of a world with a replicated store: what its nodes did, and the verdicts that fit.

use std::collections::BTreeSet;

use super::{
    stalled_share,
    world::{Bug, Followers, Subject, World},
};
use crate::play::{
    Outcome,
    Verdict::{self, Environment, Inconclusive, Pass, Violation},
};

/// What the nodes have noted.
#[derive(Debug, Default)]
pub(super) struct Facts {
    pub(super) has_bug_shown: bool,
    /// An acknowledged write is gone, or two nodes have led.
    pub(super) is_refuted: bool,
    pub(super) has_restarted: bool,
    /// No node led in the end, before any last stop of all nodes.
    pub(super) is_leaderless: bool,
    /// The writes of clients that were applied and answered with a success.
    pub(super) acknowledged: u64,
    /// A write was applied, but answered with an error.
    pub(super) has_hidden_write: bool,
    pub(super) served: u64,
    /// A request was answered with an error before any was served.
    pub(super) began_with_error: bool,
    /// The requests that a running majority has failed long after the promised failover.
    pub(super) failed_late: u64,
    /// The acknowledged messages that a bug has taken from queues.
    pub(super) dropped: usize,
    /// The dequeues whose clients got neither a result nor a refusal.
    pub(super) unanswered: usize,
    /// The acknowledged messages that those have taken.
    pub(super) swallowed: BTreeSet<String>,
    /// The messages that were acknowledged after the claim about losses, and that no client has received.
    pub(super) missing_later: BTreeSet<String>,
}

impl Facts {
    /// The verdicts that fit. The caller adds `environment` for a stall in a stated time.
    pub(super) fn verdicts(&self, world: &World, outcome: &Outcome) -> BTreeSet<Verdict> {
        let mut verdicts = self.verdicts_without_stall(world);
        // These are claims about each moment, which Trellis cannot know if it was away for so long.
        let share_max = match world.subject {
            // During a fault, there may be no node to send load to.
            Subject::Load if !world.stalls_early => 0.2,
            Subject::OneLeader => 0.125,
            _ => return verdicts,
        };
        // Load ends with the last step, so a later stall only delays the wait for a recovery.
        let last_end = outcome.steps.last().map(|(_, time)| time.end);
        let is_during_steps = outcome.stall.as_ref().map(|it| it.start) < last_end;
        if is_during_steps && stalled_share(outcome).is_some_and(|share| share > share_max) {
            verdicts.remove(&Pass);
        }
        verdicts
    }

    /// Several verdicts fit where a bug has shown too little to refute the claim for certain.
    fn verdicts_without_stall(&self, world: &World) -> BTreeSet<Verdict> {
        if world.subject == Subject::Queues {
            return self.verdicts_of_queues(world);
        }
        // A page with the status 200 is a success unless the file says otherwise, and no response has shown a better one.
        if world.subject == Subject::Load
            && self.began_with_error
            && world.dialect.has_only_suspects()
        {
            return [Pass, Inconclusive].into();
        }
        let red = match world.bug {
            // These keep the evidence from Trellis.
            Some(Bug::HiddenLeader | Bug::RefusesAfterRestart) => Inconclusive,
            Some(Bug::UnseenLeader) => Environment,
            // A guess must not blame the system.
            _ if matches!(world.subject, Subject::Load | Subject::Writer)
                && world.dialect.needs_guess() =>
            {
                Inconclusive
            }
            _ => Violation,
        };
        if self.is_false(world) {
            [red].into()
        } else if self.is_doubtful(world) {
            // If an undeclared error was the answer to a write, Trellis cannot know whether that write counts.
            let is_unknown = self.has_hidden_write && world.dialect.needs_guess();
            let unknown = is_unknown.then_some(Inconclusive);
            [red, Pass].into_iter().chain(unknown).collect()
        } else {
            [Pass].into()
        }
    }

    fn is_false(&self, world: &World) -> bool {
        match world.bug {
            Some(Bug::BreaksDown | Bug::NoReplication) => true,
            Some(Bug::BrokenAfterRestart) => self.has_restarted,
            Some(Bug::NoFailover) => {
                self.is_leaderless
                    || world.subject == Subject::Load && self.failed_late > self.served + 10
            }
            // A node that sheds load may never have served all reads.
            Some(Bug::RefusesAfterRestart) => {
                self.has_restarted
                    && world.followers != Followers::Refuse
                    && world.rough_percent == 0
                    && world.last_kill.is_none()
            }
            _ => self.is_refuted,
        }
    }

    fn is_doubtful(&self, world: &World) -> bool {
        match world.bug {
            // The leader came back, and a writer only needs a success in the end.
            Some(Bug::NoFailover) => world.subject == Subject::Load && self.failed_late > 0,
            _ => self.has_bug_shown,
        }
    }

    fn verdicts_of_queues(&self, world: &World) -> BTreeSet<Verdict> {
        let missing = self.dropped + self.swallowed.len();
        let has_faults = !world.faults.is_empty() || world.last_kill.is_some();
        if missing == 0 {
            return [Pass].into();
        }
        // No correct queue could have given these responses.
        if missing > self.unanswered {
            return [Violation].into();
        }
        let mut verdicts = BTreeSet::from([Inconclusive]);
        verdicts.extend((self.dropped > 0).then_some(Violation));
        // Any queue loses the messages whose responses a fault destroys.
        verdicts.extend(has_faults.then_some(Pass));
        verdicts
    }
}
