//! The loop of both searches: it runs trials, and enters their outcomes into the table.

mod attempt;
mod disk;

use std::{
    collections::BTreeMap,
    fmt,
    time::{Duration, Instant},
};

use futures::{StreamExt as _, stream::FuturesUnordered};
use readable::counted;

pub(crate) use self::attempt::JobEnd;
use self::{
    attempt::{Ended, attempt, run_trial},
    disk::Disk,
};
use crate::{
    SearchError,
    points::Covered,
    table::{Entry, Outcome, Peers, Row, Table, Trial},
    trial::{Job, Run, Trials},
    verdict::is_same_symptom,
};

/// A search gives up if most of its trials have had no result, and at least so many.
const WITHOUT_RESULT_MIN: usize = 3;

/// Chooses the trials. All that it knows comes from the rows of the table, so it can begin anywhere.
pub(crate) trait Strategy {
    /// The next trial. The result of a running one may bring more.
    fn next(&mut self) -> Option<Planned>;

    /// How any `trial` of this strategy runs with this `seed`.
    fn plan(&self, trial: Trial, seed: u64) -> Planned;

    /// Takes note of the last of the `rows`, which may have had a `job`, and reports it.
    fn learn(
        &mut self,
        rows: &[Row],
        job: Option<(Job, JobEnd)>,
        time: Time,
    ) -> Result<(), SearchError>;

    /// Prints the details of what the `rows` have covered, and returns that in a few words.
    fn conclude(&self, rows: &[Row]) -> Result<Conclusion, SearchError>;
}

pub(crate) struct Planned {
    pub(crate) trial: Trial,
    pub(crate) seed: u64,
    /// The text of its feature, unless it runs the scenario as it is.
    pub(crate) feature: Option<String>,
    pub(crate) peers: Option<Peers>,
    /// If it has one, the feature runs only if that job decides nothing.
    pub(crate) job: Option<Job>,
}

/// The time of a search. It is shown as the beginning of a line of progress.
#[derive(Clone, Copy)]
pub(crate) struct Time {
    pub(crate) spent: Duration,
    pub(crate) left: Duration,
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>5} s", self.spent.as_secs())
    }
}

pub(crate) struct Conclusion {
    pub(crate) covered: String,
    pub(crate) points: Covered,
    /// Why the search says nothing about the system, if it has found no failure.
    pub(crate) futility: Option<String>,
}

/// The first trial with its symptom.
pub(crate) struct Found {
    pub(crate) trial: Trial,
    /// As they were planned.
    pub(crate) peers: Option<Peers>,
    pub(crate) symptom: String,
    pub(crate) run: Run,
    /// Whether that run is a worker's, whose saved state has failed. No real crash has confirmed it yet.
    pub(crate) is_state: bool,
}

pub(crate) struct Search<'a> {
    trials: &'a Trials,
    table: &'a mut Table,
    strategy: &'a mut dyn Strategy,
    began: Instant,
    /// When the last profile before any other trial ended. They cover nothing, so the time of the search counts from then.
    profiled: Instant,
    /// The number of rows from before.
    earlier: usize,
    pub(crate) found: Vec<Found>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(
        trials: &'a Trials,
        table: &'a mut Table,
        strategy: &'a mut dyn Strategy,
    ) -> Self {
        Self {
            earlier: table.rows().len(),
            trials,
            table,
            strategy,
            began: Instant::now(),
            profiled: Instant::now(),
            found: Vec::new(),
        }
    }

    /// Runs trials until one shows a new symptom, none is left, or the time is over.
    pub(crate) async fn run(&mut self) -> Result<(), SearchError> {
        let trials = self.trials;
        let stop = &trials.interrupt.child_token();
        let mut running = FuturesUnordered::new();
        let mut result = Ok(());
        let mut disk = Disk::of(trials);
        loop {
            while running.len() < trials.jobs
                && !stop.is_cancelled()
                && self.has_time()
                && let Some(planned) = self.strategy.next()
            {
                running.push(async move { (attempt(trials, &planned, stop).await, planned) });
            }
            // After the stop, the others are awaited, so that they release their nodes.
            let Some((ended, planned)) = disk.watch(running.next()).await else {
                trials.end_workers().await;
                return result.map_err(|error| disk.explain(error));
            };
            if !stop.is_cancelled() {
                result = ended.and_then(|ended| self.enter(planned, ended));
                if result.is_err() || !self.found.is_empty() && !trials.arguments.keep_going {
                    stop.cancel();
                }
            }
        }
    }

    /// Repeats the first failure of each symptom that an earlier search has left unshrunk, so that it is found again.
    pub(crate) async fn recall(&mut self) -> Result<(), SearchError> {
        let trials = self.trials;
        let stop = &trials.interrupt;
        for (symptom, rows) in self.table.failures() {
            let is_found = self.found.iter().any(|it| it.symptom == symptom);
            let is_over = trials.arguments.search_for.is_zero() || stop.is_cancelled();
            if is_found || is_over || self.table.finding(symptom).is_some() {
                continue;
            }
            trials.say(format_args!("repeating an earlier failure: {symptom}"));
            let planned = self.strategy.plan(rows[0].trial.clone(), rows[0].seed);
            let (_, mut run) = run_trial(trials, &planned, stop).await?;
            if run.record.verdict.fails_as(symptom) {
                run.keep();
                self.found.push(Found {
                    trial: planned.trial,
                    peers: planned.peers,
                    symptom: symptom.to_owned(),
                    run,
                    is_state: false,
                });
            }
        }
        Ok(())
    }

    /// Even the shortest new search begins its first trials.
    fn has_time(&self) -> bool {
        let is_new = self.earlier == 0 && self.table.rows().iter().all(Row::is_profile);
        is_new || self.profiled.elapsed() < self.trials.arguments.search_for
    }

    fn enter(&mut self, planned: Planned, ended: Ended) -> Result<(), SearchError> {
        let row = ended.row(&planned, self.trials);
        let own_rows = &self.table.rows()[self.earlier..];
        if row.is_profile() && own_rows.iter().all(Row::is_profile) {
            self.profiled = Instant::now();
        }
        let Planned { peers, job, .. } = planned;
        let (run, end) = match ended {
            Ended::Passed(passed) => {
                return self.add(row, job.zip(Some(JobEnd::Passed(passed.offer))));
            }
            Ended::FailedState(_, run) => (run, Some(JobEnd::Failed)),
            Ended::Trial(_, run, end) => (run, end),
        };
        self.add_run(row, job.zip(end), peers, *run)
    }

    /// Adds the `row` of a `run` that has ended, and takes the first failure with each symptom as found.
    fn add_run(
        &mut self,
        mut row: Row,
        job: Option<(Job, JobEnd)>,
        peers: Option<Peers>,
        mut run: Run,
    ) -> Result<(), SearchError> {
        if row.is_profile() {
            for note in &run.record.blind_spots {
                self.trials.say_once(note);
            }
        }
        let trial = row.trial.clone();
        let outcome = row.outcome.clone();
        let is_state = row.same.is_some();
        // One run of each kind is enough to look at, and a night of them could fill the disk.
        let is_first = match &outcome {
            Outcome::Passed | Outcome::NotReached => false,
            Outcome::Failed { symptom } => {
                let mut known = self.table.failures().into_iter();
                !known.any(|(known, _)| is_same_symptom(known, symptom))
            }
            Outcome::NoResult { .. } => self.table.rows().iter().all(|row| row.outcome != outcome),
        };
        row.folder = is_first.then(|| run.keep());
        self.add(row, job)?;
        match outcome {
            Outcome::Failed { symptom } if is_first => {
                let report = readable::text(run.record.report_of(&trial));
                self.trials.say(format_args!("\n{report}\n"));
                self.found.push(Found {
                    trial,
                    peers,
                    symptom,
                    run,
                    is_state,
                });
            }
            Outcome::NoResult { .. } => self.require_results(&run)?,
            _ => {}
        }
        Ok(())
    }

    fn add(&mut self, row: Row, job: Option<(Job, JobEnd)>) -> Result<(), SearchError> {
        self.table.add(Entry::Trial(row))?;
        let limit = self.trials.arguments.search_for;
        let time = Time {
            spent: self.began.elapsed(),
            left: limit.saturating_sub(self.profiled.elapsed()),
        };
        self.strategy.learn(self.table.rows(), job, time)
    }

    /// Fails if most trials have no result, with the report of the `last` of them.
    fn require_results(&self, last: &Run) -> Result<(), SearchError> {
        let rows = &self.table.rows()[self.earlier..];
        match without_result(rows) {
            Some((count, reason)) if count >= WITHOUT_RESULT_MIN && 2 * count > rows.len() => {
                Err(SearchError::new(format!(
                    "cannot go on, since {count} of {} had no result, most often because {reason}; the last one:\n{}",
                    counted(rows.len(), "trial"),
                    last.record.verdict.report()
                )))
            }
            _ => Ok(()),
        }
    }
}

/// The number of `rows` without a result, and their most frequent reason with the folder of such a run.
pub(crate) fn without_result(rows: &[Row]) -> Option<(usize, String)> {
    let mut by_reason = BTreeMap::<&str, Vec<&Row>>::new();
    for row in rows {
        if let Outcome::NoResult { reason } = &row.outcome {
            by_reason.entry(reason).or_default().push(row);
        }
    }
    let (reason, examples) = by_reason.iter().max_by_key(|(_, rows)| rows.len())?;
    let folder = examples.iter().find_map(|row| row.folder.as_ref());
    let place = folder.map(|folder| format!(" (see {})", folder.display()));
    let count = by_reason.values().map(Vec::len).sum();
    Some((count, format!("{reason}{}", place.unwrap_or_default())))
}
