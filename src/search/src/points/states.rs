//! Chooses the saved crash states that the workers check, and the recoveries that they record.
//!
//! Each worker has a recording of its own. A state stands for all crashes that leave its files, and through those the workers and the table know what is done.

mod tasks;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap, HashMap, HashSet},
};

use trellis_bootstrap::FileCall;
use trellis_harness::{Offer, Order};

use self::tasks::{Member, Task};
use super::{
    names::Name,
    plan::{Action, Actions, Crash, Crashes},
    queue::Queue,
};
use crate::{
    table::{Outcome, Row},
    trial::{Job, JobEnd},
};

/// A worker keeps its logs and its timeline, which would slow its later checks down.
const CHECKS_MAX: usize = 500;

pub(super) struct States {
    actions: Actions,
    node: String,
    workers: BTreeMap<usize, Worker>,
    /// The number of further workers that would have something to do.
    wanted: usize,
    progress: Progress,
    /// Those that have nothing left to do.
    pub(super) dismissed: Vec<usize>,
}

/// What has been checked, or is being checked.
#[derive(Default)]
struct Progress {
    taken: HashSet<Crashes>,
    points: HashSet<(Name, bool)>,
    /// The number of states of each kind.
    kinds: HashMap<Kind, usize>,
    /// After a crash that fails by itself, each state of the recovery would be blamed for that.
    failed: HashSet<Crash>,
    /// The crashes whose recovery some worker has recorded.
    recovered: HashSet<(Name, Action)>,
    /// The calls of those recoveries.
    recorded: HashSet<Name>,
}

/// A point, with the action there and whether that stalls.
type Kind = ((Name, bool), Action, bool);

#[derive(Default)]
struct Worker {
    /// Set while it has a job, which for a check is this one.
    #[expect(clippy::option_option, reason = "idle, recording or checking")]
    job: Option<Option<Member>>,
    checks: usize,
    /// The time of those.
    spent_ms: u64,
    /// Whether its second starts follow a clean stop.
    stops: bool,
    /// Each with the state whose start has shown it. Their calls get names once the queue has them.
    offers: Vec<(Option<Member>, Offer)>,
    tasks: Vec<Task>,
    /// The indices of the tasks that are left. A rank can only have grown since it was entered.
    due: BinaryHeap<Reverse<(Rank, usize)>>,
    recoveries: HashMap<Action, usize>,
}

/// The lowest comes first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// How often its kind has had a turn.
    turns: usize,
    gain: Gain,
    /// Whether its point is before a call, and that call. As with trials, the crashes after renames and deletes find the most.
    call: Option<(bool, FileCall)>,
    tie: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Gain {
    #[default]
    NewPoint,
    Recovery,
    OtherState,
}

impl States {
    /// For the only `node`, with so many `jobs`.
    pub(super) fn new(node: String, actions: Actions, jobs: usize, rows: &[Row]) -> Self {
        let mut progress = Progress::default();
        for row in rows.iter().filter(|row| row.has_result()) {
            progress.take(row.all_crashes());
            progress.learn(row);
        }
        Self {
            actions,
            node,
            workers: BTreeMap::new(),
            wanted: jobs,
            progress,
            dismissed: Vec::new(),
        }
    }

    pub(super) fn wants_worker(&self) -> bool {
        self.wanted > 0
    }

    /// Whether states may still cover further points.
    pub(super) fn go_on(&self) -> bool {
        self.wants_worker() || !self.workers.is_empty()
    }

    /// Returns whether it is to stop its node before each second start. Half of the workers kill it instead.
    pub(super) fn add_worker(&mut self, number: usize) -> bool {
        self.wanted = self.wanted.saturating_sub(1);
        let stops = 2 * self.workers.values().filter(|it| it.stops).count() < self.workers.len();
        let worker = self.workers.entry(number).or_default();
        worker.job = Some(None);
        worker.stops = stops;
        stops
    }

    /// The number of the checks of a worker so far.
    pub(super) fn checks_of(&self, number: usize) -> usize {
        self.workers[&number].checks
    }

    pub(super) fn workers(&self) -> impl Iterator<Item = usize> {
        self.workers.keys().copied()
    }

    /// Makes tasks of what the workers have offered.
    pub(super) fn take_offers(&mut self, queue: &Queue<'_>) {
        for worker in self.workers.values_mut() {
            for (start, offer) in std::mem::take(&mut worker.offers) {
                let source = tasks::Source {
                    node: &self.node,
                    actions: self.actions,
                    queue,
                };
                for task in source.tasks_of(start, &offer, &mut self.progress.recorded) {
                    worker
                        .due
                        .push(Reverse((Rank::default(), worker.tasks.len())));
                    worker.tasks.push(task);
                }
            }
        }
    }

    /// The job for an idle worker, with the crashes that would confirm its failure.
    pub(super) fn next(&mut self) -> Option<(Job, Crashes)> {
        loop {
            let idle = self.workers.iter_mut().filter(|(_, it)| it.job.is_none());
            let (&number, worker) = idle.min_by_key(|(_, it)| it.spent_ms)?;
            let has_turn = worker.checks < CHECKS_MAX;
            let Some(index) = has_turn.then(|| worker.pop(&self.progress)).flatten() else {
                self.remove(number);
                self.dismissed.push(number);
                continue;
            };
            let (member, same, records) = match &worker.tasks[index] {
                Task::Check(members) => {
                    let (member, same) = self.progress.take_state(members);
                    (member, same, false)
                }
                Task::Recovery { start, missing, .. } => {
                    self.progress.recovered.insert(start.crash());
                    self.progress.recorded.extend(missing.iter().cloned());
                    *worker.recoveries.entry(start.kind.1).or_default() += 1;
                    (start.clone(), Vec::new(), true)
                }
            };
            let order = Order {
                state: member.state,
                records,
            };
            let crashes = Crashes {
                is_again: records,
                stops: worker.stops,
                ..member.crashes.clone()
            };
            worker.job = Some(Some(member));
            worker.checks += 1;
            return Some((Job::Check(number, order, same), crashes));
        }
    }

    /// The `job` has led to this `row`.
    pub(super) fn learn(&mut self, job: &Job, end: JobEnd, row: &Row) {
        self.progress.learn(row);
        let (Job::Record(number, ..) | Job::Check(number, ..)) = job;
        let worker = self.workers.get_mut(number).expect("it has had a job");
        let member = worker.job.take().flatten();
        worker.spent_ms += member.as_ref().map_or(0, |_| row.took_ms);
        // Another worker may have better luck with the crashes that no trial has run.
        if let (Job::Check(.., same), Some(member)) = (job, &member)
            && !row.is_of_state()
        {
            for crash in same {
                self.progress
                    .taken
                    .remove(&member.crashes.with_last(crash.clone()));
            }
        }
        match end {
            JobEnd::Passed(offer) => worker.offers.push((member, offer)),
            JobEnd::Undecided => {}
            JobEnd::Ended => self.remove(*number),
        }
    }

    /// The number of the saved states that are still to be checked.
    pub(super) fn left(&self) -> usize {
        let tasks = self.workers.values().flat_map(Worker::tasks_left);
        let chosen = tasks.filter_map(|task| match task {
            Task::Check(members) => self.progress.strongest(members),
            Task::Recovery { .. } => None,
        });
        chosen.map(|it| &it.crashes).collect::<HashSet<_>>().len()
    }

    /// Another worker takes over its work, with a new recording.
    fn remove(&mut self, number: usize) {
        let worker = self.workers.remove(&number).expect("it is a worker");
        let mut has_work = false;
        for task in worker.tasks_left() {
            if self.progress.rank(task, &worker).is_none() {
                continue;
            }
            has_work = true;
            if let Task::Check(members) = task
                && members[0].crashes.second.is_some()
            {
                self.progress.recovered.remove(&members[0].crash());
            }
        }
        self.wanted += usize::from(has_work);
    }
}

impl Worker {
    fn tasks_left(&self) -> impl Iterator<Item = &Task> {
        self.due
            .iter()
            .map(|Reverse((_, index))| &self.tasks[*index])
    }

    /// The index of the best task.
    fn pop(&mut self, progress: &Progress) -> Option<usize> {
        while let Some(Reverse((entered, index))) = self.due.pop() {
            match progress.rank(&self.tasks[index], self) {
                Some(rank) if rank <= entered => return Some(index),
                Some(rank) => self.due.push(Reverse((rank, index))),
                None => {}
            }
        }
        None
    }
}

impl Progress {
    /// `None` if the task is needless by now.
    fn rank(&self, task: &Task, worker: &Worker) -> Option<Rank> {
        match task {
            Task::Check(members) => {
                let turns = |it: &Member| self.kinds.get(&it.kind).copied().unwrap_or(0);
                let is_new = |it: &Member| !self.points.contains(&it.kind.0);
                let points = self.open(members).map(|it| &it.kind.0);
                Some(Rank {
                    turns: self.open(members).map(turns).min()?,
                    gain: if self.open(members).any(is_new) {
                        Gain::NewPoint
                    } else {
                        Gain::OtherState
                    },
                    call: points.map(|(name, is_after)| (!is_after, name.call)).min(),
                    // A short history is quick to read back.
                    tie: self.strongest(members)?.operations as u64,
                })
            }
            Task::Recovery { start, .. } if self.failed.contains(&start.crashes.first) => None,
            Task::Recovery {
                start,
                missing,
                calls,
            } => {
                let turns = if missing.iter().any(|it| !self.recorded.contains(it)) {
                    0
                } else if missing.is_empty() && !self.recovered.contains(&start.crash()) {
                    worker.recoveries.get(&start.kind.1).copied().unwrap_or(0)
                } else {
                    return None;
                };
                Some(Rank {
                    turns,
                    gain: Gain::Recovery,
                    call: None,
                    // A crash in steady work leaves the most to recover.
                    tie: u64::MAX - calls,
                })
            }
        }
    }

    fn open<'a>(&self, members: &'a [Member]) -> impl Iterator<Item = &'a Member> {
        members
            .iter()
            .filter(|it| !self.taken.contains(&it.crashes))
    }

    /// Of the crashes that leave one state, the first of those after which it must have the most.
    fn strongest<'a>(&self, members: &'a [Member]) -> Option<&'a Member> {
        self.open(members).min_by_key(|it| Reverse(it.operations))
    }

    /// Returns the strongest of the `members`, and the last crashes of the other open ones.
    fn take_state(&mut self, members: &[Member]) -> (Member, Vec<Crash>) {
        let strongest = self.strongest(members).expect("it has a rank").clone();
        let open: Vec<Crashes> = self.open(members).map(|it| it.crashes.clone()).collect();
        let others = open.iter().filter(|it| **it != strongest.crashes);
        let same = others.map(|it| it.last().0.clone()).collect();
        self.take(open);
        (strongest, same)
    }

    /// Enters the crashes that leave one state.
    fn take(&mut self, all: Vec<Crashes>) {
        for kind in all.iter().map(kind_of).collect::<HashSet<Kind>>() {
            self.points.insert(kind.0.clone());
            *self.kinds.entry(kind).or_default() += 1;
        }
        let all = all.into_iter().map(|it| Crashes { stops: false, ..it });
        self.taken.extend(all);
    }

    fn learn(&mut self, row: &Row) {
        if matches!(row.outcome, Outcome::Failed { .. }) {
            let all = row.all_crashes().into_iter();
            self.failed
                .extend(all.filter(|it| it.second.is_none()).map(|it| it.first));
        }
    }
}

fn kind_of(crashes: &Crashes) -> Kind {
    let (crash, _) = crashes.last();
    (crashes.point(), crash.action, crash.stalls)
}
