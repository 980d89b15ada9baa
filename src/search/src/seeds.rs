//! The search with random faults: crashes of all nodes, one seed after the other, and then simpler schedules.
//!
//! A scenario without a random step runs a few times, since its failure may depend on timing.

use std::collections::HashSet;

use readable::counted;
use tokio_util::sync::CancellationToken;
use trellis_scenario::Schedule;
use trellis_sessions::Reach;

use crate::{
    SearchError,
    outages::Outage,
    points::Covered,
    scenario::Faults,
    search::{Conclusion, JobEnd, Planned, Strategy, Time},
    shrink::{RUNS, Shrinker, cancel_after},
    table::{Outcome, Row, Trial},
    tags::NO_FAULT,
    trial::{Job, Run, Trials},
};

/// Runs without faults get one of so many parts of the time. They rarely fail, and then each of them is needed.
const PARTS_WITHOUT_FAULTS: u32 = 10;
/// The runs of a scenario without a random step, in one search.
const DIRECTED_RUNS: usize = 4;

pub(crate) struct Seeds<'a> {
    trials: &'a Trials,
    next: u64,
    /// Those that are left, the next one last.
    outages: Vec<Outage>,
    runs_left: usize,
    /// The seeds of earlier searches.
    tried: HashSet<u64>,
}

impl<'a> Seeds<'a> {
    pub(crate) fn new(trials: &'a Trials, first: u64, rows: &[Row]) -> Self {
        let arguments = &trials.arguments;
        let time = humantime::format_duration(arguments.search_for);
        let jobs = trials.jobs;
        let mut runs_left = usize::MAX;
        trials.say(if trials.template.has_tag(NO_FAULT) {
            runs_left = 1;
            "running it once".to_owned()
        } else if trials.template.is_directed() {
            runs_left = DIRECTED_RUNS;
            format!("running it up to {DIRECTED_RUNS} times in {time}, {jobs} at a time")
        } else if arguments.search_for.is_zero() {
            format!("trying seeds from {first} on, with no time for more than the first")
        } else {
            format!("trying seeds from {first} on for {time}, {jobs} at a time")
        });
        let step = trials.template.random_step().ok();
        let step = step.filter(|_| !arguments.spare_majority);
        let kinds = step.map_or_default(|it| it.kinds.as_slice());
        let is_due = |(outage, number): &(Outage, u64)| {
            let trial = Trial::Outage(outage.clone());
            arguments.shard.has(*number) && rows.iter().all(|row| row.trial != trial)
        };
        let outages = Outage::all(kinds, &trials.system).into_iter().zip(0..);
        let mut outages: Vec<Outage> = outages.filter(is_due).map(|it| it.0).collect();
        outages.reverse();
        let seeds = rows
            .iter()
            .filter(|row| matches!(row.trial, Trial::Seed(_)));
        Self {
            trials,
            next: first,
            outages,
            runs_left,
            tried: seeds.map(|row| row.seed).collect(),
        }
    }

    /// Such as ` with 2 faults`; empty if the steps name the faults.
    fn with_faults(&self, count: usize) -> String {
        if self.trials.template.is_directed() {
            return String::new();
        }
        format!(" with {}", counted(count, "fault"))
    }
}

impl Strategy for Seeds<'_> {
    fn next(&mut self) -> Option<Planned> {
        if let Some(outage) = self.outages.pop() {
            return Some(self.plan(Trial::Outage(outage), self.next));
        }
        self.runs_left = self.runs_left.checked_sub(1)?;
        loop {
            let seed = self.next;
            self.next = seed.wrapping_add(1);
            if self.trials.arguments.shard.has(seed) && !self.tried.contains(&seed) {
                return Some(self.plan(Trial::Seed(seed), seed));
            }
        }
    }

    fn plan(&self, trial: Trial, seed: u64) -> Planned {
        let feature = match &trial {
            Trial::Outage(outage) => Some(self.trials.template.with(outage, "")),
            _ => None,
        };
        Planned {
            trial,
            seed,
            feature,
            peers: None,
            job: None,
        }
    }

    fn learn(
        &mut self,
        rows: &[Row],
        _: Option<(Job, JobEnd)>,
        time: Time,
    ) -> Result<(), SearchError> {
        let row = rows.last().expect("a trial has ended");
        let (name, faults) = match &row.trial {
            Trial::Outage(outage) => (outage.to_string(), String::new()),
            _ => (format!("seed {}", row.seed), self.with_faults(row.faults)),
        };
        let outcome = match &row.outcome {
            Outcome::Passed => format!("passed{faults}"),
            Outcome::Failed { .. } => format!("failed{faults}"),
            Outcome::NoResult { reason } => format!("no result, since {}", readable::line(reason)),
            Outcome::NotReached => "no result".to_owned(),
        };
        // A single node takes no write while it is down.
        let is_telling =
            |it: Reach| it.is_empty || it.writes > 0 || self.trials.system.nodes.len() > 1;
        let has_reach = row.faults > 0 && row.reach.is_some_and(is_telling);
        let reached = if has_reach {
            row.reached()
        } else {
            String::new()
        };
        self.trials
            .say(format_args!("{time}  {name}: {outcome}{reached}"));
        Ok(())
    }

    fn conclude(&self, rows: &[Row]) -> Result<Conclusion, SearchError> {
        let has_result = |row: &&Row| row.has_result();
        let runs = rows.iter().filter(has_result).count();
        let faults = rows.iter().filter(has_result).map(|row| row.faults).sum();
        let rest = match rows.len() - runs {
            0 => String::new(),
            others => format!("; {others} more had no result"),
        };
        let faults = self.with_faults(faults);
        Ok(Conclusion {
            covered: format!("{}{faults}{rest}", counted(runs, "run")),
            points: Covered::default(),
            futility: (2 * runs < rows.len()).then(|| "most runs have had no result".to_owned()),
        })
    }
}

/// Returns the text of the finding, or `None` if it came only from a shortened wait.
pub(crate) async fn shrink(trials: &Trials, found: Run) -> Result<Option<String>, SearchError> {
    let schedule = found.record.schedule.clone();
    let shrinker = Shrinker::new(trials, found, schedule, Shrinker::progress)?;
    shrinker.run(Shrinker::reduce).await
}

/// The same for a crash of all nodes.
pub(crate) async fn shrink_outage(
    trials: &Trials,
    outage: Outage,
    found: Run,
) -> Result<Option<String>, SearchError> {
    let progress = |it: &Shrinker<'_, Outage>| format!("Its fault: {}", it.best);
    let reduce = async |it: &mut Shrinker<'_, Outage>, stop: &CancellationToken| {
        it.take_reliable(it.best.simpler(), stop).await.map(drop)
    };
    let shrinker = Shrinker::new(trials, found, outage, progress)?;
    shrinker.run(reduce).await
}

impl Faults for Schedule {
    fn steps(&self, source: usize) -> String {
        self.of_source(source).to_string()
    }

    fn count(&self) -> usize {
        self.faults()
    }

    fn summary(&self) -> String {
        let seconds = self.duration().as_secs_f64();
        format!("{} in {seconds:.1} s", counted(self.faults(), "fault"))
    }
}

impl Shrinker<'_, Schedule> {
    /// Begins with the faults around the violation, and with each fault alone. Then it takes a simpler schedule that still fails, until there is none.
    async fn reduce(&mut self, stop: &CancellationToken) -> Result<(), SearchError> {
        if self.trials.template.is_directed() {
            return Ok(());
        }
        self.take_any(self.found.record.suspects.clone(), stop)
            .await?;
        while self.take_any(self.with_fewer_faults(), stop).await? {}
        self.try_without_faults(stop).await?;
        self.is_complete = !stop.is_cancelled();
        while self
            .take_reliable(self.best.with_shorter_waits(), stop)
            .await?
        {}
        Ok(())
    }

    fn with_fewer_faults(&self) -> Vec<Schedule> {
        let mut fewer = self.best.with_fewer_faults();
        fewer.retain(|it| it.faults() > 0);
        fewer
    }

    async fn try_without_faults(&mut self, stop: &CancellationToken) -> Result<(), SearchError> {
        let within = self.trials.arguments.shrink_for / PARTS_WITHOUT_FAULTS;
        let (run, schedule) = match &self.example {
            Some(run) => (run, &self.best),
            None => (&self.found, &self.found.record.schedule),
        };
        if self.best.faults() == 0 || run.took.saturating_sub(schedule.duration()) > within {
            return Ok(());
        }
        let stop = stop.child_token();
        tokio::select! {
            taken = self.take_any(vec![Schedule::default()], &stop) => taken.map(drop),
            () = cancel_after(within, &stop) => Ok(()),
        }
    }

    /// What shrinking has achieved.
    fn progress(&self) -> String {
        if self.trials.template.has_tag(NO_FAULT) {
            return "It needs no fault".to_owned();
        }
        if self.trials.template.is_directed() {
            return "Its steps name its faults".to_owned();
        }
        let (before, now) = (self.found.record.injected, self.best.faults());
        let faults = counted(before, "fault");
        if now < before || before == 1 {
            return format!("Shrunk from {faults} to {now}");
        }
        if self.is_complete {
            return format!("Not shrunk from {faults}: no run with fewer failed in the same way");
        }
        let runs = self.with_fewer_faults().len() * RUNS;
        let rounds = runs.div_ceil(self.trials.jobs) as u64;
        let minutes = (self.found.took.as_secs().max(1) * rounds).div_ceil(60);
        format!(
            "Not shrunk from {faults}: the time was too short; allow about --shrink-for {minutes}m"
        )
    }
}
