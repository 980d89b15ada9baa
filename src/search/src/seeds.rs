//! The search with random faults: one seed after the other, and then simpler schedules.

use std::time::{Duration, Instant};

use futures::{StreamExt as _, stream::FuturesUnordered};
use readable::__private::counted;
use tokio_util::sync::CancellationToken;
use trellis_domain::VerdictKind;
use trellis_scenario::Schedule;

use crate::SearchError;
use crate::{
    Arguments, TROUBLED_MAX, is_troubled,
    scenario::Faults,
    shrink::{REMOVAL, SHORTENING, Shrinker, cancel_after},
    trial::{Ended, Trials},
    verdict::Verdict,
};

/// Runs without faults get one of so many parts of the time. They rarely fail, and then each of them is needed.
const PARTS_WITHOUT_FAULTS: u32 = 10;

/// Returns the last lines of the command if it finds a failure.
pub(crate) async fn explore(
    trials: &Trials,
    arguments: &Arguments,
) -> Result<Option<String>, SearchError> {
    let Some(found) = search(trials, arguments).await? else {
        return Ok(None);
    };
    let schedule = found.record.schedule.clone();
    let shrinker = Shrinker::new(trials, found, schedule, Shrinker::progress)?;
    let reduce = async |it: &mut Shrinker<'_, Schedule>, stop: &CancellationToken| {
        it.reduce(arguments.shrink_for, stop).await
    };
    shrinker.run(arguments, reduce).await
}

/// The first run that fails during or after its random faults.
async fn search(trials: &Trials, arguments: &Arguments) -> Result<Option<Ended>, SearchError> {
    let (began, stop) = (Instant::now(), trials.interrupt.child_token());
    let first = arguments.seed.unwrap_or_else(|| fastrand::u32(..).into());
    let mut seeds = (0..).map(|index| first.wrapping_add(index));
    let mut start = || trials.run_seed(seeds.next().expect("there is no last one"), &stop);
    let mut running: FuturesUnordered<_> = (0..trials.jobs).map(|_| start()).collect();
    let searched = humantime::format_duration(arguments.search_for);
    trials.say(format_args!(
        "trying seeds from {first} on for {searched}, {} at a time",
        trials.jobs
    ));
    let (mut passed, mut faults, mut result) = (0, 0, None);
    let mut troubled = 0;
    while let Some(trial) = running.next().await {
        if stop.is_cancelled() {
            continue;
        }
        let seconds = began.elapsed().as_secs();
        match trial {
            Ok(trial) if trial.record.verdict == Verdict::Passed => {
                (passed, faults) = (passed + 1, faults + trial.record.injected);
                troubled = 0;
                trials.say(format_args!(
                    "{seconds:>5} s  seed {}: passed with {}",
                    trial.seed,
                    counted(trial.record.injected, "fault")
                ));
                if began.elapsed() < arguments.search_for {
                    running.push(start());
                }
            }
            Ok(trial)
                if is_troubled(&trial)
                    && troubled + 1 < TROUBLED_MAX
                    && began.elapsed() < arguments.search_for =>
            {
                troubled += 1;
                trials.say(format_args!(
                    "{seconds:>5} s  seed {}: no result, since {}",
                    trial.seed,
                    VerdictKind::Environment.meaning()
                ));
                running.push(start());
            }
            other => {
                result = Some(other.and_then(|trial| found(trials, trial, seconds)));
                // The others are awaited, so that they release their nodes.
                stop.cancel();
            }
        }
    }
    if result.is_none() && passed > 0 {
        trials.say(format_args!(
            "no failure in {} with {}",
            counted(passed, "run"),
            counted(faults, "fault")
        ));
    }
    result.transpose()
}

fn found(trials: &Trials, mut trial: Ended, seconds: u64) -> Result<Ended, SearchError> {
    let (Verdict::Failed { report, .. } | Verdict::Invalid { report, .. }) =
        trial.record.verdict.clone()
    else {
        return Err(SearchError::new("a run was interrupted"));
    };
    trial.keep();
    if trial.record.injected == 0 {
        return Err(SearchError::new(format!(
            "the scenario fails before its first random fault:\n{report}"
        )));
    }
    if let Verdict::Invalid { kind, .. } = trial.record.verdict {
        return Err(SearchError::new(format!(
            "cannot go on after seed {}, since {}:\n{report}",
            trial.seed,
            kind.meaning()
        )));
    }
    trials.say(format_args!(
        "{seconds:>5} s  seed {}: failed with {}\n\n{}\n",
        trial.seed,
        counted(trial.record.injected, "fault"),
        readable::text(&report)
    ));
    Ok(trial)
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
    /// Begins with the faults around the violation. Then it takes the first simpler schedule that still fails, until there is none.
    async fn reduce(
        &mut self,
        budget: Duration,
        stop: &CancellationToken,
    ) -> Result<(), SearchError> {
        self.take_first(self.found.record.suspects.clone(), REMOVAL, stop)
            .await?;
        while self
            .take_first(self.with_fewer_faults(), REMOVAL, stop)
            .await?
        {}
        self.try_without_faults(budget / PARTS_WITHOUT_FAULTS, stop)
            .await?;
        self.is_complete = !stop.is_cancelled();
        while self
            .take_first(self.best.with_shorter_waits(), SHORTENING, stop)
            .await?
        {}
        Ok(())
    }

    fn with_fewer_faults(&self) -> Vec<Schedule> {
        let mut fewer = self.best.with_fewer_faults();
        fewer.retain(|it| it.faults() > 0);
        fewer
    }

    async fn try_without_faults(
        &mut self,
        within: Duration,
        stop: &CancellationToken,
    ) -> Result<(), SearchError> {
        let shortest = self
            .found
            .took
            .saturating_sub(self.found.record.schedule.duration());
        let took = self
            .example
            .as_ref()
            .map(|it| it.took.saturating_sub(self.best.duration()));
        if self.best.faults() == 0 || took.unwrap_or(shortest) > within {
            return Ok(());
        }
        let stop = stop.child_token();
        tokio::select! {
            taken = self.take_first(vec![Schedule::default()], REMOVAL, &stop) => taken.map(drop),
            () = cancel_after(within, &stop) => Ok(()),
        }
    }

    /// What shrinking has achieved.
    fn progress(&self) -> String {
        let (before, now) = (self.found.record.injected, self.best.faults());
        let faults = counted(before, "fault");
        if now < before || before == 1 {
            return format!("Shrunk from {faults} to {now}");
        }
        if self.is_complete {
            return format!("Not shrunk from {faults}: no run with fewer failed in the same way");
        }
        let runs = self.with_fewer_faults().len() * REMOVAL.runs;
        let rounds = runs.div_ceil(self.trials.jobs.min(REMOVAL.runs)) as u64;
        let minutes = (self.found.took.as_secs().max(1) * rounds).div_ceil(60);
        format!(
            "Not shrunk from {faults}: the time was too short; allow about --shrink-for {minutes}m"
        )
    }
}
