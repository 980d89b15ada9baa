//! The crashes that are left. An entry has a saved state, or runs as a trial.
//!
//! The trials follow from the rows of the table alone, and the states from the offers of the workers.

mod states;

use std::{
    cell::Cell,
    collections::{BTreeSet, HashMap, HashSet},
};

use trellis_bootstrap::{CallCount, FileCall};
use trellis_harness::Order;

use super::{
    names::{Name, Names},
    paths::Folder,
    plan::{Action, Actions, Crash, Crashes},
    rank::{Member, Point, Precedence, Progress, Rank, Round, Task},
    share::Share,
};
use crate::{
    Arguments,
    choice::Choice,
    subject::stable_hash,
    table::{Outcome, Phase, Row},
    trial::Job,
};

/// A repeated fault comes at one of the first so many calls.
const NTH_MAX: u64 = 30;
/// A name with so many calls in one run has two in any run.
const REPEATED_MIN: u64 = 4;

/// What the search can begin now.
#[derive(Clone, Copy)]
pub(super) struct Opening {
    /// The idle worker whose states can be checked.
    pub(super) worker: Option<usize>,
    /// The place of trials among the states, if a trial can run.
    pub(super) trials: Option<Precedence>,
    /// While they do, only a failing disk needs a trial.
    pub(super) states_go_on: bool,
}

enum Entry {
    Trial(Waiting),
    State(Saved),
}

struct Saved {
    worker: usize,
    task: Task,
    /// Its last rank, which can only have grown since. So few of the many states need a new one for each choice. `None` once it is needless.
    floor: Cell<Option<Rank>>,
}

struct Waiting {
    round: Round,
    /// That of its last crash.
    name: Name,
    crashes: Crashes,
}

pub(super) struct Queue<'a> {
    actions: Actions,
    arguments: &'a Arguments,
    /// The calls of the runs that have shown something new about paths, and what follows from them.
    runs: Vec<Vec<CallCount>>,
    data: Folder,
    pub(super) names: Names,
    entries: Vec<Entry>,
    pub(super) progress: Progress,
    /// The last check of each worker.
    checking: HashMap<usize, Member>,
    /// The points that have trials.
    points: BTreeSet<Point>,
    /// The names that have got their trials.
    planned: HashSet<Name>,
    /// Those with a power loss after a kill, each with the name of that kill if it leaves unsynced writes.
    mixed: HashSet<(Name, Option<Name>)>,
    share: Share,
}

impl Entry {
    fn trial(&self) -> Option<&Waiting> {
        match self {
            Self::Trial(waiting) => Some(waiting),
            Self::State(_) => None,
        }
    }

    fn state(&self) -> Option<&Saved> {
        match self {
            Self::Trial(_) => None,
            Self::State(saved) => Some(saved),
        }
    }
}

impl Saved {
    fn rank(&self, progress: &Progress) -> Option<Rank> {
        self.floor.get()?;
        self.floor.set(progress.rank_task(self.worker, &self.task));
        self.floor.get()
    }
}

impl<'a> Queue<'a> {
    pub(super) fn of(rows: &[Row], actions: Actions, arguments: &'a Arguments) -> Self {
        let mut queue = Self::empty(actions, arguments);
        for row in rows {
            queue.progress.learn(row);
            queue.measure(row);
        }
        queue.replay(rows)
    }

    /// Takes note of the last of the `rows`, and returns whether it changes the coverage.
    pub(super) fn learn(&mut self, rows: &[Row]) -> bool {
        let row = rows.last().expect("a trial has ended");
        let changes_coverage = self.progress.learn(row);
        if self.measure(row) {
            // Any name may have changed.
            let empty = Self::empty(self.actions, self.arguments);
            *self = std::mem::replace(self, empty).replay(rows);
        } else {
            self.add_row(row);
            self.ensure_work();
        }
        changes_coverage
    }

    /// Begins the best entry that fits the `opening`. A state has the job for its worker, beside the crashes of the trial that may have to decide.
    pub(super) fn next(&mut self, opening: Opening) -> Option<(Crashes, Option<Job>)> {
        let mut best = None;
        for (index, entry) in self.entries.iter().enumerate() {
            let bound = best.map(|(rank, _)| rank);
            if let Some(rank) = self.rank_below(bound, entry, opening) {
                best = Some((rank, index));
            }
        }
        let (_, index) = best?;
        match &self.entries[index] {
            Entry::Trial(Waiting { crashes, .. }) => {
                self.progress.begin_trial(crashes);
                Some((crashes.clone(), None))
            }
            Entry::State(Saved {
                worker,
                task,
                floor,
            }) => {
                floor.set(None);
                let (member, same) = self.progress.begin_task(*worker, task);
                let order = Order {
                    state: member.state,
                    records: matches!(task, Task::Recovery { .. }),
                };
                let crashes = Crashes {
                    is_again: order.records,
                    ..member.crashes.clone()
                };
                self.checking.insert(*worker, member);
                Some((crashes, Some(Job::Check(*worker, order, same))))
            }
        }
    }

    pub(super) fn first_round(&self) -> usize {
        self.due(false)
            .filter(|waiting| waiting.round == Round::First)
            .count()
    }

    /// It grows with each new name. While `states_go_on`, it has only the failing disks.
    pub(super) fn trials_left(&self, states_go_on: bool) -> usize {
        self.due(states_go_on).count()
    }

    fn is_in_shard(&self, (name, is_after): &Point) -> bool {
        self.share.has(name, *is_after)
    }

    /// Whether `--only`, `--skip` and the application file allow these crashes.
    fn allows(&self, crashes: &Crashes) -> bool {
        let first = Name::of(&crashes.node, Phase::Workload, &crashes.first);
        let names = [first, crashes.point().0];
        let is_named = |choice: &Choice| {
            let mut known = names
                .iter()
                .filter_map(|name| Some((name, self.names.get(name)?)));
            known.any(|(name, facts)| choice.matches(name.call, &name.path, &facts.example))
        };
        let Arguments {
            only,
            skip,
            known_failures,
            ..
        } = self.arguments;
        (only.is_empty() || only.iter().any(is_named))
            && !skip.iter().chain(known_failures).any(is_named)
    }

    /// The points that this search is to try.
    pub(super) fn points(&self) -> impl Iterator<Item = &Point> {
        self.points.iter().filter(|point| self.is_in_shard(point))
    }

    fn empty(actions: Actions, arguments: &'a Arguments) -> Self {
        Self {
            actions,
            arguments,
            runs: Vec::new(),
            data: Folder::default(),
            names: Names::default(),
            entries: Vec::new(),
            progress: Progress::default(),
            checking: HashMap::new(),
            points: BTreeSet::new(),
            planned: HashSet::new(),
            mixed: HashSet::new(),
            share: Share::new(arguments.shard),
        }
    }

    /// The rank of `entry`, if it fits the `opening` and comes before the `bound`.
    fn rank_below(&self, bound: Option<Rank>, entry: &Entry, opening: Opening) -> Option<Rank> {
        let is_below = |rank: Rank| bound.is_none_or(|bound| rank < bound);
        let rank = match entry {
            Entry::State(saved)
                if opening.worker == Some(saved.worker) && is_below(saved.floor.get()?) =>
            {
                saved.rank(&self.progress)
            }
            Entry::Trial(waiting)
                if is_below(Rank::first_of(opening.trials?))
                    && self.is_due(waiting, opening.states_go_on) =>
            {
                let Waiting {
                    round,
                    name,
                    crashes,
                } = waiting;
                let facts = self.names.get(name).expect("its name was learnt");
                self.progress
                    .rank_trial(crashes, *round, facts, opening.trials?)
            }
            _ => None,
        };
        rank.filter(|rank| is_below(*rank))
    }

    fn due(&self, states_go_on: bool) -> impl Iterator<Item = &Waiting> {
        let trials = self.entries.iter().filter_map(Entry::trial);
        trials.filter(move |waiting| self.is_due(waiting, states_go_on))
    }

    fn is_due(&self, Waiting { name, crashes, .. }: &Waiting, states_go_on: bool) -> bool {
        let (crash, _) = crashes.last();
        let has_state = || states_go_on || self.progress.has_checked(crashes);
        (crash.action.fails_disk() || !has_state())
            && !self.progress.has_ended(crashes)
            && self.share.has(name, crash.is_after)
    }

    /// Compares the paths of `row` with those of earlier runs. Returns whether it has shown something new.
    fn measure(&mut self, row: &Row) -> bool {
        let calls = || row.calls.iter().flat_map(|list| &list.counts);
        let is_known = |call| {
            self.data
                .glob_of(call)
                .is_some_and(|glob| glob.is_confirmed)
        };
        if calls().all(is_known) {
            return false;
        }
        self.runs.push(calls().cloned().collect());
        self.data = Folder::of(&self.runs);
        true
    }

    /// A queue with what this one has measured and tried, with its states, and with the trials that follow from the `rows`.
    fn replay(mut self, rows: &[Row]) -> Self {
        self.entries.retain(|entry| entry.state().is_some());
        let mut queue = Self {
            runs: self.runs,
            data: self.data,
            entries: self.entries,
            progress: self.progress,
            checking: self.checking,
            ..Self::empty(self.actions, self.arguments)
        };
        // The trials of a name depend on its count, and on the other calls on its file.
        let profiles = rows.iter().filter(|row| row.is_profile());
        for list in profiles.flat_map(|row| &row.calls) {
            queue.names.learn(&queue.data, list);
        }
        for row in rows {
            queue.add_row(row);
        }
        queue.ensure_work();
        queue
    }

    fn ensure_work(&mut self) {
        while self.due(false).next().is_none() && self.share.borrow(&self.points) {}
    }

    fn add_row(&mut self, row: &Row) {
        let crashes = row.trial.crashes();
        // After a crash that fails by itself, each point of the recovery would be blamed for that.
        let is_sound = matches!(row.outcome, Outcome::Passed | Outcome::NotReached);
        let lists = row.calls.iter();
        for list in lists.filter(|it| is_sound || it.phase == Phase::Workload) {
            let names = self.names.learn(&self.data, list);
            match crashes.filter(|_| list.phase == Phase::Recovery) {
                Some(crashes) => {
                    if crashes.second.is_none() {
                        self.share.add_recovery(&list.node, &names);
                    }
                    for name in names {
                        self.add_recovery(&name, &crashes.first);
                    }
                }
                None => names.iter().for_each(|name| self.add_workload(name)),
            }
        }
    }

    fn add_workload(&mut self, name: &Name) {
        if !self.planned.insert(name.clone()) {
            return;
        }
        let count = self.names.count(name);
        let at = |is_after, action| crash_at(name, is_after, action);
        let mut repeated = Vec::new();
        let mut random = fastrand::Rng::with_seed(stable_hash(&name.path));
        // The first call may find little data to harm. Half of the calls of one run are reached in any run.
        let late = (count > 1).then(|| random.u64((count / 4).max(2)..=count / 2 + 1));
        for action in self.actions.crashes() {
            // The second call finds the state that the first has left, such as that after a compaction.
            let stall = Crash {
                stalls: true,
                nth: if count >= REPEATED_MIN { 2 } else { 1 },
                ..at(false, action)
            };
            self.add(Round::First, name, at(true, action), None);
            self.add(Round::First, name, stall.clone(), None);
            self.add(Round::Before, name, at(false, action), None);
            let early = (2..=count.min(3)).filter(|nth| Some(*nth) != late);
            let early = early.map(|nth| (Round::Later, nth));
            for (round, nth) in late.map(|nth| (Round::First, nth)).into_iter().chain(early) {
                let nth = u32::try_from(nth).unwrap_or(1);
                let crash = Crash {
                    nth,
                    ..at(true, action)
                };
                self.add(round, name, crash, None);
            }
            repeated.push(stall);
        }
        for (round, crash) in self.disk_faults(name) {
            repeated.extend(
                Some(crash.clone()).filter(|it| !it.is_plain() && it.action != Action::DiskFailure),
            );
            self.add(round, name, crash, None);
        }
        for crash in repeated {
            let nth = random.u64(1..=(count / 2).clamp(1, NTH_MAX));
            let nth = u32::try_from(nth).unwrap_or(1);
            self.add(Round::Again, name, Crash { nth, ..crash }, None);
        }
    }

    /// The faults at `name` that need unsynced changes, or a write that is under way.
    fn disk_faults(&self, name: &Name) -> Vec<(Round, Crash)> {
        let has = |call| {
            self.names
                .get(&Name {
                    call,
                    ..name.clone()
                })
                .is_some()
        };
        let mut faults = Vec::new();
        let after = |action| crash_at(name, true, action);
        match name.call {
            FileCall::Writes if self.actions.kills => {
                faults.push((Round::Later, after(Action::CutWrite)));
            }
            // These leave a file empty that had a content.
            FileCall::Renames | FileCall::Resizes if self.actions.power_losses => {
                faults.push((Round::First, after(Action::KeptNames)));
            }
            FileCall::Creates | FileCall::Deletes if self.actions.power_losses => {
                faults.push((Round::Before, after(Action::KeptNames)));
            }
            _ => {}
        }
        // A file has the most unsynced writes before its sync. One without a sync may have synchronous writes.
        let is_last_chance =
            name.call == FileCall::Syncs || name.call == FileCall::Writes && !has(FileCall::Syncs);
        if is_last_chance && self.actions.power_losses {
            // A folder has no writes of its own to tear.
            let round = if has(FileCall::Writes) {
                Round::First
            } else {
                Round::Before
            };
            let is_after = name.call == FileCall::Writes;
            faults.extend(
                [Action::Torn, Action::Reordered]
                    .map(|action| (round, crash_at(name, is_after, action))),
            );
        }
        if name.call == FileCall::Writes && self.actions.failing_disks {
            faults.push((Round::First, crash_at(name, false, Action::NoSpace)));
        }
        if is_last_chance && self.actions.failing_disks {
            // A node needs time to repeat its sync, but its next checkpoint mends the loss.
            let actions = [
                Action::DiskFailure,
                Action::DiskError(100),
                Action::DiskError(1000),
            ];
            faults.extend(actions.map(|action| (Round::First, crash_at(name, false, action))));
        }
        faults
    }

    /// The start after the crash `first` has shown `name`.
    fn add_recovery(&mut self, name: &Name, first: &Crash) {
        if first.action.fails_disk() {
            return;
        }
        if first.action.is_kill() && self.actions.power_losses {
            self.add_mixed(name, first);
        }
        let action = first.action.plain();
        let [before, after] = [false, true].map(|is_after| crash_at(name, is_after, action));
        if !self.planned.contains(name) {
            // A first crash that the options leave out does not use up the name.
            if self.add(Round::Recovery, name, first.clone(), Some(after)) {
                self.add(Round::Before, name, first.clone(), Some(before));
                self.planned.insert(name.clone());
            }
            return;
        }
        // A crash in steady work leaves the most to recover.
        let count = |crash: &Crash| {
            self.names
                .count(&Name::of(&name.node, Phase::Workload, crash))
        };
        let is_replaced = |waiting: &Waiting| {
            waiting.round == Round::Recovery
                && waiting.name == *name
                && count(first) > count(&waiting.crashes.first)
        };
        let mut trials = self.entries.iter().map(Entry::trial);
        if let Some(index) = trials.position(|it| it.is_some_and(is_replaced))
            && self.add(Round::Recovery, name, first.clone(), Some(after))
            && let Entry::Trial(replaced) = &mut self.entries[index]
        {
            replaced.round = Round::Before;
        }
    }

    /// A recovery may trust what a kill has left unsynced, and discard the older copy.
    fn add_mixed(&mut self, name: &Name, kill: &Crash) {
        use FileCall::{Deletes, Renames, Resizes, Writes};
        let is_risky = (kill.call, kill.is_after) == (Writes, true)
            && matches!(name.call, Renames | Deletes | Resizes);
        let unsynced = is_risky.then(|| Name::of(&name.node, Phase::Workload, kill));
        if self.mixed.insert((name.clone(), unsynced)) {
            let round = if is_risky {
                Round::Mixed
            } else {
                Round::Before
            };
            self.add(
                round,
                name,
                kill.clone(),
                Some(crash_at(name, true, Action::PowerLoss)),
            );
        }
    }

    /// Adds a trial whose last crash is at `name`, and returns whether the options allow it.
    fn add(&mut self, round: Round, name: &Name, first: Crash, second: Option<Crash>) -> bool {
        let crashes = Crashes {
            node: name.node.clone(),
            first,
            second,
            is_again: round == Round::Again,
            stops: false,
        };
        // No step can set such a fault for a later request or start.
        let is_aimed = self.arguments.during.is_some() || self.arguments.catches_up;
        let is_chosen = self.allows(&crashes) && !(is_aimed && crashes.first.waits());
        if is_chosen {
            self.points.insert(crashes.point());
            self.entries.push(Entry::Trial(Waiting {
                round,
                name: name.clone(),
                crashes,
            }));
        }
        is_chosen
    }
}

fn crash_at(name: &Name, is_after: bool, action: Action) -> Crash {
    Crash {
        call: name.call,
        path: name.path.clone(),
        is_after,
        nth: 1,
        action,
        stalls: false,
        variant: 0,
    }
}

#[cfg(test)]
mod tests;
