//! The order of the trials: what finds most comes first.

use std::{collections::BTreeSet, time::Duration};

use trellis_bootstrap::{CrashPoint, FileCall};

use super::{
    names::Names,
    plan::{Action, Actions, Crash, Plan},
};

/// A late call of a name is one of the first so many.
const NTH_MAX: u64 = 30;
/// A name with so many calls in one run has two in any run.
const REPEATED_MIN: u64 = 4;

/// Within each, rare calls come before frequent ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Round {
    /// A crash after each call, a stall before it, and the faults of its disk.
    First,
    /// A crash after each call of a start, which follows a crash in steady work.
    Recovery,
    /// A power loss in the start after a kill.
    Mixed,
    /// The trials without a result.
    Repeats,
    /// Crashes before calls, and the recovery from rare crashes.
    Before,
    /// The second and the third call of a name.
    Later,
    /// Stalls and torn writes once more, at seeded calls, since one can miss.
    Seeded,
}

/// A crash at the name with an index in [`Names`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shot {
    pub(super) name: usize,
    pub(super) is_after: bool,
    action: Action,
    stalls: bool,
    nth: u32,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Trial {
    pub(super) first: Shot,
    pub(super) second: Option<Shot>,
    pub(super) seed: u64,
    pub(super) is_repeat: bool,
}

pub(super) struct Queue {
    actions: Actions,
    waiting: Vec<(Round, Trial)>,
    /// The names of starts that have trials.
    recoveries: BTreeSet<usize>,
    /// Those with a power loss after a kill, each with the name of that kill if it leaves unsynced writes.
    mixed: BTreeSet<(usize, Option<usize>)>,
    begun: usize,
    random: fastrand::Rng,
    last_seed: u64,
}

impl Queue {
    pub(super) fn new(actions: Actions, seed: u64) -> Self {
        Self {
            actions,
            waiting: Vec::new(),
            recoveries: BTreeSet::new(),
            mixed: BTreeSet::new(),
            begun: 0,
            random: fastrand::Rng::with_seed(seed),
            last_seed: seed,
        }
    }

    pub(super) fn add_workload(&mut self, name: usize, names: &Names) {
        let own = &names[name];
        let at = |is_after, action| Shot::new(name, is_after, action);
        let mut repeated = Vec::new();
        for action in self.actions.crashes() {
            // The second call finds the state that the first has left, such as that after a compaction.
            let stall = Shot {
                stalls: true,
                nth: if own.count >= REPEATED_MIN { 2 } else { 1 },
                ..at(false, action)
            };
            self.add(Round::First, at(true, action), None);
            self.add(Round::First, stall, None);
            self.add(Round::Before, at(false, action), None);
            for nth in (2..=3).filter(|it| u64::from(*it) <= own.count) {
                let later = Shot {
                    nth,
                    ..at(true, action)
                };
                self.add(Round::Later, later, None);
            }
            repeated.push(stall);
        }
        let has = |call| {
            names.iter().any(|(_, it)| {
                (&it.node, it.phase, it.call) == (&own.node, own.phase, call)
                    && it.pattern == own.pattern
            })
        };
        // A file has the most unsynced writes before its sync. One without a sync may have synchronous writes.
        if own.call == FileCall::Syncs || own.call == FileCall::Writes && !has(FileCall::Syncs) {
            if self.actions.power_losses {
                let is_after = own.call == FileCall::Writes;
                // A folder has no writes of its own to tear.
                let round = if has(FileCall::Writes) {
                    Round::First
                } else {
                    Round::Before
                };
                for shot in [Action::Torn, Action::Reordered].map(|it| at(is_after, it)) {
                    self.add(round, shot, None);
                    repeated.push(shot);
                }
            }
            if self.actions.failing_disks {
                self.add(Round::First, at(false, Action::DiskFailure), None);
                // A node needs time to repeat its sync, but its next checkpoint mends the loss.
                for shot in [100, 1000].map(|ms| at(false, Action::DiskError(ms))) {
                    self.add(Round::First, shot, None);
                    repeated.push(shot);
                }
            }
        }
        for shot in repeated {
            // Half of the calls of one run are reached in any run.
            let nth = self.random.u64(1..=(own.count / 2).clamp(1, NTH_MAX));
            let nth = u32::try_from(nth).unwrap_or(1);
            self.add(Round::Seeded, Shot { nth, ..shot }, None);
        }
    }

    /// The start after the crash `first` has shown `name`.
    pub(super) fn add_recovery(&mut self, name: usize, first: Shot, names: &Names) {
        if matches!(first.action, Action::DiskFailure | Action::DiskError(_)) {
            return;
        }
        if first.action == Action::Kill && self.actions.power_losses {
            self.add_mixed(name, first, names);
        }
        let action = first.action.min(Action::PowerLoss);
        let [before, after] = [false, true].map(|it| Shot::new(name, it, action));
        if self.recoveries.insert(name) {
            self.add(Round::Recovery, first, Some(after));
            self.add(Round::Before, first, Some(before));
            return;
        }
        // A crash in steady work leaves the most to recover.
        let is_steadier = |other: Shot| names[first.name].count > names[other.name].count;
        let found = self.waiting.iter_mut().find(|(round, it)| {
            *round == Round::Recovery && it.second.is_some_and(|it| it.name == name)
        });
        if let Some((_, trial)) = found.filter(|(_, it)| is_steadier(it.first)) {
            let rare = std::mem::replace(&mut trial.first, first);
            trial.second = Some(after);
            self.add(Round::Before, rare, Some(after));
        }
    }

    /// A recovery may trust what a kill has left unsynced, and discard the older copy.
    fn add_mixed(&mut self, name: usize, kill: Shot, names: &Names) {
        use FileCall::{Deletes, Renames, Resizes, Writes};
        let is_risky = (names[kill.name].call, kill.is_after) == (Writes, true)
            && matches!(names[name].call, Renames | Deletes | Resizes);
        if self.mixed.insert((name, is_risky.then_some(kill.name))) {
            let round = if is_risky {
                Round::Mixed
            } else {
                Round::Before
            };
            self.add(round, kill, Some(Shot::new(name, true, Action::PowerLoss)));
        }
    }

    /// Tries it once more, unless it is such a try.
    pub(super) fn repeat(&mut self, trial: Trial) {
        if !trial.is_repeat {
            let is_repeat = true;
            self.waiting
                .push((Round::Repeats, Trial { is_repeat, ..trial }));
        }
    }

    pub(super) fn next(&mut self, names: &Names) -> Option<Trial> {
        self.waiting.retain(|(_, it)| it.is_current(names));
        let rank = |(_, (round, trial)): &(usize, &(Round, Trial))| {
            let name = &names[trial.last().name];
            (*round, name.call, name.count)
        };
        let (index, _) = self.waiting.iter().enumerate().min_by_key(rank)?;
        self.begun += 1;
        Some(self.waiting.remove(index).1)
    }

    pub(super) fn first_round(&self, names: &Names) -> usize {
        self.waiting
            .iter()
            .filter(|it| it.0 == Round::First && it.1.is_current(names))
            .count()
    }

    pub(super) fn left(&self, names: &Names) -> usize {
        self.waiting
            .iter()
            .filter(|it| it.1.is_current(names))
            .count()
    }

    /// It grows with each new name.
    pub(super) fn total(&self) -> usize {
        self.begun + self.waiting.len()
    }

    fn add(&mut self, round: Round, first: Shot, second: Option<Shot>) {
        self.last_seed = self.last_seed.wrapping_add(1);
        let trial = Trial {
            first,
            second,
            seed: self.last_seed,
            is_repeat: false,
        };
        self.waiting.push((round, trial));
    }
}

impl Trial {
    /// The crash that it is for.
    pub(super) fn last(&self) -> Shot {
        self.second.unwrap_or(self.first)
    }

    pub(super) fn plan(&self, names: &Names, within: Duration) -> Plan {
        Plan::Crashes {
            node: names[self.first.name].node.clone(),
            first: self.first.crash(names),
            second: self.second.map(|it| it.crash(names)),
            within,
            lists_recovery: self.second.is_none(),
        }
    }

    fn is_current(&self, names: &Names) -> bool {
        !names[self.last().name].is_replaced()
    }
}

impl Shot {
    fn new(name: usize, is_after: bool, action: Action) -> Self {
        Self {
            name,
            is_after,
            action,
            stalls: false,
            nth: 1,
        }
    }

    fn crash(self, names: &Names) -> Crash {
        let name = &names[self.name];
        let mut point = CrashPoint::new(name.call, name.pattern.clone());
        (point.is_after, point.nth) = (self.is_after, self.nth);
        Crash {
            point,
            action: self.action,
            stalls: self.stalls,
        }
    }
}
