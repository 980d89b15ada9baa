//! The search with crash points: it profiles the file calls of a scenario, and tries each on a new cluster.
//!
//! For a single local node, the profiles also save the states of its crashes, which are much quicker to check. The `queue` has both, and puts the states first.

mod calls;
mod coverage;
mod names;
mod paths;
mod plan;
mod pool;
mod queue;
mod rank;
mod request;
mod share;

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use readable::counted;
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::Recording;
use trellis_harness::{Offer, keeps_trials};

pub(crate) use self::{
    calls::{calls_of, offered_calls},
    coverage::Covered,
    plan::{Actions, Aim, Crash, Crashes, named},
    request::try_request,
};
use self::{
    coverage::Coverage,
    plan::Plan,
    pool::Pool,
    queue::{Opening, Queue},
    rank::Precedence,
};
use crate::{
    SearchError,
    scenario::Faults as _,
    search::{Conclusion, Found, JobEnd, Planned, Strategy, Time},
    shrink::Shrinker,
    subject::stable_hash,
    table::{Outcome, Peers, Row, Runs, Trial},
    trial::{Job, Trials},
};

/// Two profiles show which parts of a path are random.
const PROFILES: usize = 2;
/// After so many trials in which the cluster took no write with lagging nodes, and none in which it did, its victim keeps healthy peers.
const HELPED_MAX: usize = 2;
/// A worker that has made so many checks has saved more time than its recording has taken.
const USEFUL_CHECKS: usize = 10;
/// Only trials are run after so many other workers have ended at a state whose trial has passed.
const UNDECIDED_MAX: usize = 3;
/// Failing disks, which need trials, get one part of the time for so many that states get.
const PARTS_OF_STATES: u32 = 2;
/// The least time between two lines about states that have passed.
const SHOWN_EVERY: Duration = Duration::from_secs(1);

pub(crate) struct Points<'a> {
    trials: &'a Trials,
    actions: Actions,
    seed: u64,
    /// The numbers of the profiles that have not begun.
    profiles: Vec<usize>,
    /// Once all profiles have ended.
    queue: Option<Queue<'a>>,
    /// The states of the workers, until the queue can name their calls.
    offers: Vec<(usize, Offer)>,
    /// The victims without whose peers the cluster does not work.
    helped: HashSet<String>,
    /// The highest number of a profile so far.
    last_profile: usize,
    /// `None` if each crash needs a trial.
    pool: Option<Pool>,
    undecided: usize,
    /// All that the table has.
    runs: Runs,
    effort: Effort,
}

/// What this call of the search has done.
#[derive(Default)]
struct Effort {
    states: u32,
    of_states: Duration,
    of_trials: Duration,
    /// When the last line about a state was shown.
    shown: Option<Duration>,
}

impl<'a> Points<'a> {
    pub(crate) fn new(
        trials: &'a Trials,
        actions: Actions,
        seed: u64,
        rows: &[Row],
    ) -> Result<Self, SearchError> {
        let mut profiles: Vec<usize> = (1..=PROFILES).rev().collect();
        profiles.retain(|number| rows.iter().all(|row| row.trial != Trial::Profile(*number)));
        if !profiles.is_empty() {
            let work = match &trials.arguments.during {
                Some(request) => readable::line(request),
                None if trials.arguments.catches_up => "a node that catches up".to_owned(),
                None => humantime::format_duration(actions.window).to_string(),
            };
            trials.say(format_args!(
                "listing the file calls of {work}, with the seed {seed}"
            ));
        }
        let numbers = rows.iter().filter_map(|row| match row.trial {
            Trial::Profile(number) => Some(number),
            _ => None,
        });
        let mut points = Self {
            last_profile: numbers.fold(PROFILES, usize::max),
            pool: pool_for(trials, actions),
            undecided: 0,
            runs: Runs::of(rows),
            effort: Effort::default(),
            trials,
            actions,
            seed,
            profiles,
            queue: None,
            offers: Vec::new(),
            helped: helped_victims(rows),
        };
        points.begin(rows)?;
        Ok(points)
    }

    /// Makes the queue, if all profiles have ended.
    fn begin(&mut self, rows: &[Row]) -> Result<(), SearchError> {
        let is_usable = |row: &&Row| row.is_profile() && row.outcome == Outcome::Passed;
        let profiles: Vec<&Row> = rows.iter().filter(is_usable).collect();
        if profiles.len() < PROFILES || !self.profiles.is_empty() {
            return Ok(());
        }
        let arguments = &self.trials.arguments;
        let queue = self.queue.insert(Queue::of(rows, self.actions, arguments));
        if !queue.names.has_data() {
            return Err(match &arguments.during {
                Some(request) => request::without_calls(request),
                None => SearchError::new(
                    "there is no crash point: no node made a call in its data folder during the random step; keep the data in {{ node.data }}, and start background writes before that step",
                ),
            });
        }
        let points = Coverage::of(queue, rows).count();
        if points == 0 {
            return Err(SearchError::new(format!(
                "--only and --skip leave none of the crash points, whose calls are: {}",
                queue.names
            )));
        }
        for choice in arguments.only.iter().chain(&arguments.skip) {
            if !queue
                .names
                .iter()
                .any(|(name, facts)| choice.matches(name.call, &name.path, &facts.example))
            {
                self.trials.say(format_args!(
                    "warning: so far, no call matches {:?}",
                    choice.text
                ));
            }
        }
        for choice in &arguments.known_failures {
            self.trials.say(format_args!(
                "leaving out {:?}, as `promises.skip` says",
                choice.text
            ));
        }
        if self.pool.is_some() {
            for (number, offer) in self.offers.drain(..) {
                queue.add_offer(number, &self.trials.system.nodes[0], &offer);
            }
            if let left @ 1.. = queue.states_left() {
                self.trials.say(format_args!(
                    "{} so far, with {}; the recoveries will add more of both",
                    counted(points, "point"),
                    counted(left, "saved state")
                ));
            }
            return Ok(());
        }
        let count = queue.first_round();
        if count == 0 {
            return Ok(());
        }
        // A trial adds a stall and a start.
        let each = Duration::from_millis(profiles[0].took_ms).saturating_sub(self.actions.window)
            + Duration::from_secs(2);
        let seconds = each.as_secs() * count.div_ceil(self.trials.jobs) as u64;
        self.trials.say(format_args!(
            "{} so far; the first round has {}, {} at a time, and takes about {}; the recoveries will add more of both",
            counted(points, "point"),
            counted(count, "trial"),
            self.trials.jobs,
            humantime::format_duration(Duration::from_secs(seconds))
        ));
        Ok(())
    }

    /// A profile, which a worker records if there can be states.
    fn profile(&mut self, number: usize) -> Planned {
        let Some(pool) = &mut self.pool else {
            return self.plan(Trial::Profile(number), self.seed);
        };
        let stops = pool.add(number);
        let seed = self.seed.wrapping_add(number as u64 - 1);
        let plan = Plan::new(self.trials, self.actions.window, None, None);
        let recording = Recording {
            seed,
            has_losses: self.actions.power_losses,
            ..Recording::default()
        };
        let (feature, script) = plan.for_worker(self.trials, recording, stops);
        Planned {
            job: Some(Job::Record(number, feature, script)),
            ..self.plan(Trial::Profile(number), seed)
        }
    }

    fn states_go_on(&self) -> bool {
        self.pool.as_ref().is_some_and(Pool::goes_on)
    }

    fn wants_worker(&self) -> bool {
        self.pool.as_ref().is_some_and(Pool::wants_worker)
    }

    /// The next worker to check a state. Dismisses the idle ones before it that can check none.
    fn idle_worker(&mut self) -> Option<usize> {
        let pool = self.pool.as_mut()?;
        let queue = self.queue.as_mut()?;
        loop {
            let number = pool.idle()?;
            if pool.usage(number).can_check() && queue.has_work_for(number) {
                return Some(number);
            }
            pool.remove(number, queue.remove_worker(number));
            self.trials.dismiss(number);
        }
    }

    fn next_in_queue(&mut self) -> Option<Planned> {
        let worker = self.idle_worker();
        let is_overdue = self.actions.failing_disks
            && !self.queue.as_ref()?.progress.has_running_trial()
            && self.effort.of_trials * PARTS_OF_STATES < self.effort.of_states;
        let trials = if is_overdue {
            Some(Precedence::OverdueTrial)
        } else {
            // The states of a new worker come before trials too.
            (!self.wants_worker()).then_some(Precedence::Trial)
        };
        let opening = Opening {
            worker,
            trials,
            states_go_on: self.states_go_on(),
        };
        let (mut crashes, job) = self.queue.as_mut()?.next(opening)?;
        if let Some((job, pool)) = job.as_ref().zip(self.pool.as_mut()) {
            let usage = pool.usage(job.worker());
            usage.begin_check();
            crashes.stops = usage.stops;
        }
        Some(Planned {
            job,
            ..self.plan_crashes(crashes)
        })
    }

    fn plan_crashes(&self, crashes: Crashes) -> Planned {
        // Seeds of 32 bits are easier to read.
        let seed = stable_hash(&format!("{} {crashes} {}", self.seed, crashes.is_again)) >> 32;
        self.plan(Trial::Crashes(crashes), seed)
    }

    /// The `job` has led to this `row`. Gives up on states if they decide nothing.
    fn learn_job(&mut self, job: &Job, end: JobEnd, row: &Row) {
        let number = job.worker();
        let Some(pool) = &mut self.pool else {
            return self.trials.dismiss(number);
        };
        pool.usage(number).end_job(row.took_ms);
        if let JobEnd::Passed(offer) = end {
            offer.notes.iter().for_each(|it| self.trials.say_once(it));
            return match &mut self.queue {
                Some(queue) => queue.add_offer(number, &self.trials.system.nodes[0], &offer),
                None => self.offers.push((number, offer)),
            };
        }
        let (Job::Check(.., same), Some(queue)) = (job, &mut self.queue) else {
            return self.give_up_states();
        };
        if !matches!(end, JobEnd::Failed) {
            queue.release(number, same);
        }
        if matches!(end, JobEnd::Refused) {
            return;
        }
        let was_useless =
            row.outcome == Outcome::Passed && pool.usage(number).checks < USEFUL_CHECKS;
        self.undecided += usize::from(was_useless);
        pool.remove(number, queue.remove_worker(number));
        if self.undecided >= UNDECIDED_MAX {
            self.trials
                .say_once(&keeps_trials("its saved states give no verdict"));
            self.give_up_states();
        }
    }

    fn give_up_states(&mut self) {
        for number in self.pool.take().iter().flat_map(Pool::numbers) {
            self.trials.dismiss(number);
            if let Some(queue) = &mut self.queue {
                queue.remove_worker(number);
            }
        }
    }

    /// The beginning of the line about a state, unless it has passed soon after the last such line.
    fn progress_of_states(&mut self, row: &Row, time: Time) -> Option<String> {
        let effort = &mut self.effort;
        let is_soon = effort.shown.is_some_and(|it| time.spent < it + SHOWN_EVERY);
        if is_soon && row.outcome == Outcome::Passed {
            return None;
        }
        effort.shown = Some(time.spent);
        let left = self.queue.as_ref().map_or(0, Queue::states_left);
        let each = (effort.of_states + effort.of_trials) / effort.states;
        let rounds = left.div_ceil(self.trials.jobs).try_into();
        let needed = each
            .saturating_mul(rounds.unwrap_or(u32::MAX))
            .min(time.left);
        Some(format!(
            "{} of {} states, {} left",
            self.runs.states,
            self.runs.states + left,
            humantime::format_duration(Duration::from_secs(needed.as_secs()))
        ))
    }
}

/// `None` if each crash needs a trial. A worker finds the other reasons for that.
fn pool_for(trials: &Trials, actions: Actions) -> Option<Pool> {
    actions.crashes().next()?;
    let reason = match &trials.system.nodes[..] {
        [_] if trials.template.allows_restart() => return Some(Pool::new(trials.jobs)),
        [_] => "not all steps after the random one are writes or assertions",
        _ => "it is not the only node",
    };
    trials.say_once(&keeps_trials(reason));
    None
}

impl Strategy for Points<'_> {
    fn next(&mut self) -> Option<Planned> {
        if let Some(number) = self.profiles.pop() {
            return Some(self.profile(number));
        }
        if let Some(planned) = self.next_in_queue() {
            return Some(planned);
        }
        self.wants_worker().then(|| {
            self.last_profile += 1;
            self.profile(self.last_profile)
        })
    }

    fn plan(&self, trial: Trial, seed: u64) -> Planned {
        let crashes = trial.crashes();
        let system = &self.trials.system;
        // A node that catches up needs its peers.
        let has_peers = system.nodes.len() > 1 && !self.trials.arguments.catches_up;
        let peers = crashes.filter(|_| has_peers).map(|crashes| {
            let can_lag = system.can_lag() && !self.helped.contains(&crashes.node);
            if can_lag && !self.trials.arguments.spare_majority {
                Peers::Lagging
            } else {
                Peers::Healthy
            }
        });
        let window = self.actions.window;
        let plan = Plan::new(self.trials, window, crashes.cloned(), peers);
        Planned {
            feature: Some(self.trials.template.with(&plan, "")),
            trial,
            seed,
            peers,
            job: None,
        }
    }

    fn learn(
        &mut self,
        rows: &[Row],
        job: Option<(Job, JobEnd)>,
        time: Time,
    ) -> Result<(), SearchError> {
        let row = rows.last().expect("a trial has ended");
        let changes_coverage = self.queue.as_mut().is_some_and(|it| it.learn(rows));
        if let Some((job, end)) = job {
            self.learn_job(&job, end, row);
        }
        self.runs.add(std::slice::from_ref(row));
        let Some(queue) = &self.queue else {
            return self.begin(rows);
        };
        let Trial::Crashes(crashes) = &row.trial else {
            return Ok(());
        };
        if changes_coverage {
            Coverage::of(queue, rows).write(&self.trials.folder)?;
        }
        let took = Duration::from_millis(row.took_ms);
        let progress = if row.same.is_some() {
            self.effort.states += 1;
            self.effort.of_states += took;
            self.progress_of_states(row, time)
        } else {
            self.effort.of_trials += took;
            self.helped = helped_victims(rows);
            let left = queue.trials_left(self.states_go_on());
            Some(format!(
                "{} of {}",
                self.runs.trials,
                self.runs.trials + left
            ))
        };
        let Some(progress) = progress else {
            return Ok(());
        };
        self.trials.say(format_args!(
            "{time}  {progress}: {}: {}{}",
            readable::line(&crashes.to_string()),
            match &row.outcome {
                Outcome::Passed => "passed",
                Outcome::Failed { .. } => "failed",
                Outcome::NotReached => "not reached",
                Outcome::NoResult { .. } => "no result",
            },
            if self.trials.system.nodes.len() > 1 {
                row.reached()
            } else {
                String::new()
            }
        ));
        Ok(())
    }

    fn conclude(&self, rows: &[Row]) -> Result<Conclusion, SearchError> {
        let runs = Runs::of(rows);
        let Some(queue) = &self.queue else {
            return Ok(Conclusion {
                covered: runs.to_string(),
                points: Covered::default(),
                futility: None,
            });
        };
        let coverage = Coverage::of(queue, rows);
        let file = coverage.write(&self.trials.folder)?;
        let table = coverage.to_string();
        self.trials.say(format_args!(
            "\n{}all points: {}\n",
            readable::text(&table),
            file.display()
        ));
        let is_helped =
            |row: &&Row| row.outcome == Outcome::Passed && row.peers == Some(Peers::Healthy);
        let helped = rows.iter().filter(is_helped).count();
        if helped > 0 {
            self.trials.say(format_args!(
                "in {} that passed, healthy peers may have refilled the victim with what it had forgotten\n",
                counted(helped, "trial")
            ));
        }
        let states_go_on = self.effort.states > 0 && self.states_go_on();
        let states_left = if states_go_on { queue.states_left() } else { 0 };
        let points = coverage.covered(self.actions, rows, states_left);
        let rest = match states_left + queue.trials_left(states_go_on) {
            0 => String::new(),
            left => format!(", and --resume can run {left} more"),
        };
        Ok(Conclusion {
            covered: format!("{}; they cover {points}{rest}", points.of_runs(runs)),
            points,
            futility: coverage.futility(!self.trials.arguments.resume.is_empty()),
        })
    }
}

fn helped_victims(rows: &[Row]) -> HashSet<String> {
    let mut peers = HashMap::<&String, Vec<Peers>>::new();
    for row in rows.iter().filter(|row| row.outcome == Outcome::Passed) {
        if let Some(crashes) = row.trial.crashes() {
            peers.entry(&crashes.node).or_default().extend(row.peers);
        }
    }
    peers.retain(|_, all| all.len() >= HELPED_MAX && !all.contains(&Peers::Lagging));
    peers.into_keys().cloned().collect()
}

/// Returns the text of the finding, or `None` if it came only from a shortened wait.
pub(crate) async fn shrink(
    trials: &Trials,
    rows: &[Row],
    found: Found,
) -> Result<Option<String>, SearchError> {
    let mut crashes = found.trial.crashes().cloned();
    let run = found.run;
    let mut needs_seed = false;
    let mut note = String::new();
    match &mut crashes {
        Some(Crashes { first, second, .. }) if found.is_state => {
            // The node may have answered while its state was saved. A real crash comes too soon for that, unless it stalls.
            first.stalls |= first.is_plain()
                && !first.is_after
                && second.is_none()
                && trials.arguments.during.is_none();
            needs_seed = !first.is_plain();
            note += "\nno real crash has failed in this way, so the saved folder that the report names is the reproduction";
            if run.record.has_restart {
                note += "; the failure came only after the node was killed and started once more";
            }
        }
        // Only a crash that has happened is blamed.
        Some(crashes) if run.record.injected < 2 => crashes.second = None,
        _ => {}
    }
    let actions = Actions::of(trials)?;
    let names = Queue::of(rows, actions, &trials.arguments).names;
    let progress = |it: &Shrinker<'_, Plan>| format!("Its crash point: {}", it.best.summary());
    let plan = Plan::new(trials, actions.window, crashes, found.peers);
    let plan = plan.for_finding(run.record.has_restart);
    let mut shrinker = Shrinker::new(trials, run, plan, progress)?;
    shrinker.note_without_hit = note;
    let reduce = async |it: &mut Shrinker<'_, Plan>, stop: &CancellationToken| {
        if needs_seed {
            it.take_seed(stop).await?;
        }
        while it.take_reliable(it.best.simpler(&names), stop).await? {}
        Ok(())
    };
    shrinker.run(reduce).await
}
