//! The one order of saved states and trials, which follows from what the search has tried so far.
//!
//! Each kind of fault finds other bugs, so the kinds take turns, and so do the workload and the recovery.
//! States are quick enough to take those turns at each point, as [`crate::order`] describes.

use std::{
    cmp::Reverse,
    collections::{HashMap, HashSet},
};

use trellis_bootstrap::FileCall;

use super::{
    names::{Facts, Name},
    plan::{Action, Crash, Crashes},
};
use crate::{
    order::{Cause, Turns},
    table::{Outcome, Phase, Row},
};

/// A trial takes longer if it waits, or has another start. It gets only one of so many turns.
const TURNS_IF_SLOW: usize = 2;
/// The same for a plain crash at a point that has had another one. A new point is more likely to show a bug.
const TURNS_IF_TRIED: usize = 8;

/// The lowest comes first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    precedence: Precedence,
    /// The path of a single run may never come again.
    is_unconfirmed: bool,
    round: Round,
    /// The turn in which its kind is due.
    turn: usize,
    gain: Gain,
    /// Whether a trial waits, is late or harms the disk, and the round for which it was planned.
    cost: (bool, bool, bool, Round),
    /// Whether the point of a state is before a call, and the call. The crashes after renames and deletes find the most.
    call: Option<(bool, FileCall)>,
    tie: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Precedence {
    /// A trial, while failing disks have had less than their share of the time.
    OverdueTrial,
    #[default]
    State,
    Trial,
}

/// Within each, and for each kind of fault, rare calls come before frequent ones. All states are in the first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Round {
    /// A crash after the next call of each name and after a late one, a stall before it, and the faults of its disk.
    #[default]
    First,
    /// A crash after each call of a start, which follows a crash in steady work. It takes turns with the first.
    Recovery,
    /// A power loss in the start after a kill.
    Mixed,
    /// Crashes before calls, and the recovery from rare crashes.
    Before,
    /// The second and the third call of a name, and writes that are cut short, for which a trial may wait in vain.
    Later,
    /// Stalls and torn writes once more, at other calls, since one can miss.
    Again,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Gain {
    #[default]
    NewPoint,
    Recovery,
    KnownPoint,
}

/// A name, and whether the point is after its call.
pub(super) type Point = (Name, bool);

/// What a worker can do with one of its saved states.
#[expect(
    clippy::large_enum_variant,
    reason = "a member on the heap is as large"
)]
pub(super) enum Task {
    /// Checks the one state that all these crashes leave.
    Check(Vec<Member>),
    /// Checks a state, and records its start.
    Recovery {
        start: Member,
        /// The calls of that start that no recording has had, if the task is for their sake.
        missing: Vec<Name>,
        /// How often the workload makes the call of its crash.
        calls: u64,
    },
}

/// One crash at one moment of a recording.
#[derive(Clone)]
pub(super) struct Member {
    pub(super) crashes: Crashes,
    pub(super) point: Point,
    /// The number of its state for the worker.
    pub(super) state: usize,
    /// The number of operations that had ended by then.
    pub(super) operations: usize,
}

/// What has been tried, or is being tried.
#[derive(Default)]
pub(super) struct Progress {
    /// The turns of the states, by their action and whether that stalls.
    points: Turns<Point, (Action, bool)>,
    /// The crashes that need no further state.
    taken: HashSet<Crashes>,
    /// The points at which a state was checked, each with whether that was of a kill.
    checked: HashSet<(Point, bool)>,
    /// After a crash that fails by itself, each state of the recovery would be blamed for that.
    failed: HashSet<Crash>,
    /// The crashes whose recovery some worker has recorded.
    recovered: HashSet<(Name, Action)>,
    /// The calls of those recoveries.
    pub(super) recorded: HashSet<Name>,
    /// Their number for each worker and action.
    recoveries: HashMap<(usize, Action), usize>,
    /// The trials, each with whether it has ended.
    trials: HashMap<Crashes, bool>,
    turns_of_trials: HashMap<Kind, usize>,
    /// The points of the trials, each with whether that was at a late call.
    crashed: HashSet<(Point, bool)>,
}

/// The trials of one kind share their turns.
#[derive(PartialEq, Eq, Hash)]
struct Kind {
    action: Action,
    stalls: bool,
    is_late: bool,
    phase: Phase,
}

impl Rank {
    /// The lowest with this `precedence`.
    pub(super) fn first_of(precedence: Precedence) -> Self {
        Self {
            precedence,
            ..Self::default()
        }
    }
}

impl Member {
    fn cause(&self) -> Cause<'_, Point, (Action, bool)> {
        let (crash, _) = self.crashes.last();
        let (name, is_after) = &self.point;
        Cause {
            point: &self.point,
            fault: (crash.action, crash.stalls),
            call: name.call,
            is_after: *is_after,
        }
    }

    /// The name and the action of its first crash.
    pub(super) fn crash(&self) -> (Name, Action) {
        let Crashes { node, first, .. } = &self.crashes;
        (Name::of(node, Phase::Workload, first), first.action)
    }
}

impl Progress {
    /// Returns whether the `row` changes the coverage. Most states do not, and a long search has many.
    pub(super) fn learn(&mut self, row: &Row) -> bool {
        let all = row.all_crashes();
        if matches!(row.outcome, Outcome::Failed { .. }) {
            let single = all.iter().filter(|it| it.second.is_none());
            self.failed.extend(single.map(|it| it.first.clone()));
        }
        if row.has_result() {
            self.take(all.iter().filter(|it| !it.is_again));
        }
        if row.same.is_none() {
            for crashes in all {
                self.begin_trial(&crashes);
                self.trials.insert(crashes, true);
            }
            return true;
        }
        let before = self.checked.len();
        self.checked.extend(all.iter().map(checked_as));
        row.outcome != Outcome::Passed || self.checked.len() > before
    }

    /// `None` if the trial has begun. `facts` are those of the name of its last crash.
    pub(super) fn rank_trial(
        &self,
        crashes: &Crashes,
        planned: Round,
        facts: &Facts,
        precedence: Precedence,
    ) -> Option<Rank> {
        if self.trials.contains_key(crashes) {
            return None;
        }
        let (crash, _) = crashes.last();
        let is_new = !self.points.knows(&crashes.point());
        let is_of_disk = !crash.is_plain();
        Some(Rank {
            precedence,
            is_unconfirmed: !facts.is_confirmed,
            round: match planned {
                Round::Recovery => Round::First,
                Round::Before if is_new => Round::First,
                round => round,
            },
            turn: self.turn_of(crashes),
            gain: if is_new || is_of_disk {
                Gain::NewPoint
            } else {
                Gain::KnownPoint
            },
            cost: (crash.waits(), crash.is_late(), is_of_disk, planned),
            // A late crash matters most at rare calls of any kind, such as those of a snapshot.
            call: (crash.is_plain() && !crash.is_late()).then_some((false, crash.call)),
            // A fault of the disk matters most at the file that is synced most, which is the log.
            tie: if is_of_disk {
                u64::MAX - facts.count
            } else {
                facts.count
            },
        })
    }

    /// `None` if the task of this `worker` is needless by now.
    pub(super) fn rank_task(&self, worker: usize, task: &Task) -> Option<Rank> {
        match task {
            Task::Check(members) => {
                let open: Vec<&Member> = self.open(members).collect();
                let causes: Vec<_> = open.iter().map(|it| it.cause()).collect();
                let due = self.points.due(&causes)?;
                Some(Rank {
                    turn: due.turn,
                    gain: if due.is_known_point {
                        Gain::KnownPoint
                    } else {
                        Gain::NewPoint
                    },
                    call: Some(due.call),
                    // A short history is quick to read back.
                    tie: open.iter().map(|it| it.operations as u64).max()?,
                    ..Rank::default()
                })
            }
            Task::Recovery { start, .. } if self.failed.contains(&start.crashes.first) => None,
            Task::Recovery {
                start,
                missing,
                calls,
            } => {
                let turn = if missing.iter().any(|it| !self.recorded.contains(it)) {
                    0
                } else if missing.is_empty() && !self.recovered.contains(&start.crash()) {
                    let key = (worker, start.crashes.first.action);
                    self.recoveries.get(&key).copied().unwrap_or(0)
                } else {
                    return None;
                };
                Some(Rank {
                    turn,
                    gain: Gain::Recovery,
                    // A crash in steady work leaves the most to recover.
                    tie: u64::MAX - calls,
                    ..Rank::default()
                })
            }
        }
    }

    pub(super) fn begin_trial(&mut self, crashes: &Crashes) {
        if self.trials.contains_key(crashes) {
            return;
        }
        self.trials.insert(crashes.clone(), false);
        *self.turns_of_trials.entry(kind_of(crashes)).or_default() += 1;
        self.points.visit(crashes.point());
        let (crash, _) = crashes.last();
        self.crashed.insert((crashes.point(), crash.is_late()));
    }

    /// Returns the member that the `worker` checks, and the last crashes of the others for which its state stands.
    pub(super) fn begin_task(&mut self, worker: usize, task: &Task) -> (Member, Vec<Crash>) {
        match task {
            Task::Check(members) => {
                let strongest = self.strongest(members).expect("it has a rank").clone();
                let open: Vec<&Crashes> = self.open(members).map(|it| &it.crashes).collect();
                let others = open.iter().filter(|it| ***it != strongest.crashes);
                let same = others.map(|it| it.last().0.clone()).collect();
                self.take(open);
                (strongest, same)
            }
            Task::Recovery { start, missing, .. } => {
                self.recovered.insert(start.crash());
                self.recorded.extend(missing.iter().cloned());
                let key = (worker, start.crashes.first.action);
                *self.recoveries.entry(key).or_default() += 1;
                (start.clone(), Vec::new())
            }
        }
    }

    /// Lets another worker check these `crashes`.
    pub(super) fn release(&mut self, crashes: &Crashes) {
        self.taken.remove(crashes);
    }

    /// Lets another worker record the recovery from the first crash of `member`.
    pub(super) fn release_recovery(&mut self, member: &Member) {
        self.recovered.remove(&member.crash());
    }

    pub(super) fn has_running_trial(&self) -> bool {
        self.trials.values().any(|has_ended| !has_ended)
    }

    pub(super) fn has_ended(&self, trial: &Crashes) -> bool {
        self.trials.get(trial) == Some(&true)
    }

    /// Whether a state of the same kind of crash was checked at the point of `trial`.
    pub(super) fn has_checked(&self, trial: &Crashes) -> bool {
        self.checked.contains(&checked_as(trial))
    }

    /// Of the crashes that leave one state, the first of those after which it must have the most.
    pub(super) fn strongest<'a>(&self, members: &'a [Member]) -> Option<&'a Member> {
        self.open(members).min_by_key(|it| Reverse(it.operations))
    }

    fn open<'a>(&self, members: &'a [Member]) -> impl Iterator<Item = &'a Member> {
        members
            .iter()
            .filter(|it| !self.taken.contains(&it.crashes))
    }

    /// Enters the crashes that leave one state. Together they use one turn of each action at each of their points.
    fn take<'a>(&mut self, all: impl IntoIterator<Item = &'a Crashes>) {
        let mut turns = HashSet::new();
        for crashes in all {
            let (crash, _) = crashes.last();
            let member = Crashes {
                stops: false,
                ..crashes.clone()
            };
            if self.taken.insert(member) {
                turns.insert((crashes.point(), (crash.action, crash.stalls)));
            }
        }
        for (point, fault) in turns {
            self.points.take(point, fault);
        }
    }

    fn turn_of(&self, trial: &Crashes) -> usize {
        let (crash, _) = trial.last();
        let mut turn = 1 + self.turns_of_trials.get(&kind_of(trial)).unwrap_or(&0);
        if crash.waits() || crash.is_late() || trial.second.is_some() {
            turn *= TURNS_IF_SLOW;
        }
        if crash.is_plain() && self.crashed.contains(&(trial.point(), crash.is_late())) {
            turn *= TURNS_IF_TRIED;
        }
        turn
    }
}

fn checked_as(crashes: &Crashes) -> (Point, bool) {
    (crashes.point(), crashes.last().0.action.is_kill())
}

fn kind_of(crashes: &Crashes) -> Kind {
    let (crash, phase) = crashes.last();
    Kind {
        action: crash.action,
        stalls: crash.stalls,
        is_late: crash.is_late(),
        phase,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trial(action: Action, path: &str) -> Crashes {
        let first = Crash {
            call: FileCall::Syncs,
            path: path.to_owned(),
            is_after: true,
            nth: 1,
            action,
            stalls: false,
            variant: 0,
        };
        Crashes {
            node: "A".to_owned(),
            first,
            second: None,
            is_again: false,
            stops: false,
        }
    }

    #[test]
    fn a_new_point_and_a_new_outcome_come_before_another_plain_crash() {
        let mut progress = Progress::default();
        progress.begin_trial(&trial(Action::Kill, "a"));
        let due = |action, path| progress.turn_of(&trial(action, path));
        assert!(due(Action::PowerLoss, "b") < due(Action::Kill, "b"));
        assert!(due(Action::Kill, "b") < due(Action::PowerLoss, "a"));
        assert!(due(Action::Torn, "a") < due(Action::Kill, "b"));
        let mut late = trial(Action::Kill, "a");
        late.first.nth = 9;
        assert!(progress.turn_of(&late) < due(Action::PowerLoss, "a"));
    }
}
