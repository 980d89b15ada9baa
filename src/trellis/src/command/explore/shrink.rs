//! Shrinks the schedule of a failure, measures its hit rate, and writes it as a feature.

use std::{
    collections::HashSet,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use futures::{StreamExt as _, stream};
use tokio_util::sync::CancellationToken;
use trellis_scenario::Schedule;

use super::{
    Arguments,
    call::Call,
    counted,
    trial::{Ended, Trials, cannot_write},
    verdict::Verdict,
};
use crate::command::{console::print_progress, exit::Failure};

/// Fewer faults are kept if one of so many runs fails. At a hit rate of 60 %, all of them pass in 3 % of the cases.
const REMOVAL: Test = Test { runs: 4, hits: 1 };
/// Shorter waits are kept only if they cost no reliability.
const SHORTENING: Test = Test { runs: 4, hits: 4 };
/// Runs without faults get one of so many parts of the time. They rarely fail, and then each of them is needed.
const PARTS_WITHOUT_FAULTS: u32 = 10;

#[derive(Debug, Clone, Copy)]
struct Test {
    runs: usize,
    /// The failures that it needs; it ends as soon as it has them, or cannot get them.
    hits: usize,
}

/// What is run repeatedly.
#[derive(Clone, Copy)]
enum Subject<'a> {
    Candidate(&'a Schedule, Test),
    /// The feature that was written, with the command in its comment.
    Output,
}

struct Shrinker<'a> {
    trials: &'a Trials,
    found: Ended,
    kind: String,
    best: Schedule,
    /// The last run of `best` that failed.
    example: Option<Ended>,
    output: PathBuf,
    tried: HashSet<Schedule>,
    /// Whether all simpler schedules were tried.
    is_complete: bool,
}

/// Returns the last lines of the command.
pub(super) async fn shrink(
    trials: &Trials,
    found: Ended,
    arguments: &Arguments,
) -> Result<String, Failure> {
    let Verdict::Failed { kind, .. } = found.verdict.clone() else {
        unreachable!("the search returns failures");
    };
    let mut shrinker = Shrinker {
        output: create_beside(&trials.template.path)?,
        best: found.schedule.clone(),
        example: None,
        tried: HashSet::new(),
        is_complete: false,
        trials,
        found,
        kind,
    };
    shrinker.save("not measured")?;
    print_progress(format_args!(
        "shrinking for up to {}: {}; it came after {}",
        humantime::format_duration(arguments.shrink_for),
        shrinker.kind,
        counted(shrinker.best.faults(), "fault")
    ));
    let stop = trials.interrupt.child_token();
    tokio::select! {
        reduced = shrinker.reduce(arguments.shrink_for, &stop) => reduced?,
        () = cancel_after(arguments.shrink_for, &stop) => {}
    }
    if stop.is_cancelled() && !trials.interrupt.is_cancelled() {
        print_progress("the time for shrinking is over");
    }
    let rate = shrinker.measure(arguments.confirm.get()).await?;
    let comment = shrinker.save(&rate)?;
    let example = shrinker.example.as_mut().map(Ended::keep);
    let example = example.map(|it| format!("\na failed run of it: {}", it.display()));
    let (output, example) = (shrinker.output.display(), example.unwrap_or_default());
    Ok(format!("{comment}\nwritten to {output}{example}"))
}

impl Shrinker<'_> {
    /// Begins with the faults around the violation. Then it takes the first simpler schedule that still fails, until there is none.
    async fn reduce(&mut self, budget: Duration, stop: &CancellationToken) -> Result<(), Failure> {
        self.take_first(self.found.suspects.clone(), REMOVAL, stop)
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
    ) -> Result<(), Failure> {
        let shortest = self
            .found
            .took
            .saturating_sub(self.found.schedule.duration());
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

    /// Makes the first of the `candidates` that passes `test` the best. Returns whether there is one.
    async fn take_first(
        &mut self,
        candidates: Vec<Schedule>,
        test: Test,
        stop: &CancellationToken,
    ) -> Result<bool, Failure> {
        for candidate in candidates {
            if stop.is_cancelled() || !self.tried.insert(candidate.clone()) {
                continue;
            }
            let subject = Subject::Candidate(&candidate, test);
            let (mut hits, runs) = self.repeat(subject, test.runs, stop).await?;
            if runs > 0 {
                print_progress(format_args!(
                    "  {} in {:.1} s: {} of {runs} runs fail",
                    counted(candidate.faults(), "fault"),
                    candidate.duration().as_secs_f64(),
                    hits.len()
                ));
            }
            if hits.len() >= test.hits {
                (self.best, self.example) = (candidate, hits.pop());
                self.save("not measured")?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// What shrinking has achieved.
    fn progress(&self) -> String {
        let (before, now) = (self.found.injected, self.best.faults());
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

    /// By new runs, because those that selected the schedule would overstate it.
    async fn measure(&mut self, runs: usize) -> Result<String, Failure> {
        let stop = &self.trials.interrupt;
        if !stop.is_cancelled() {
            print_progress(format_args!("measuring the hit rate with {runs} runs"));
        }
        let (mut hits, runs) = self.repeat(Subject::Output, runs, stop).await?;
        let rate = match runs {
            0 => "not measured".to_owned(),
            _ => format!("{} of {runs} runs", hits.len()),
        };
        self.example = hits.pop().or(self.example.take());
        Ok(rate)
    }

    /// The runs that fail in the same way, and the number of all that ended. The test of a candidate ends when it is decided.
    async fn repeat(
        &self,
        subject: Subject<'_>,
        runs: usize,
        stop: &CancellationToken,
    ) -> Result<(Vec<Ended>, usize), Failure> {
        let stop = &stop.child_token();
        let due = (0..runs).take_while(|_| !stop.is_cancelled());
        let trials = stream::iter(due).map(|_| async move {
            match subject {
                Subject::Candidate(schedule, _) => {
                    let seed = self.found.seed;
                    self.trials.run_schedule(schedule, seed, stop).await
                }
                Subject::Output => self.trials.run(&self.replay(), stop).await,
            }
        });
        let mut trials = trials.buffer_unordered(self.trials.jobs);
        let (mut hits, mut ended, mut error) = (Vec::new(), 0, None);
        // All that have begun are awaited, so that they release their nodes.
        while let Some(trial) = trials.next().await {
            match trial {
                Ok(trial) if trial.verdict == Verdict::Interrupted => {}
                Ok(trial) => {
                    ended += 1;
                    if matches!(&trial.verdict, Verdict::Failed { kind, .. } if *kind == self.kind)
                    {
                        hits.push(trial);
                    }
                }
                Err(failure) => error = error.or(Some(failure)),
            }
            let possible = hits.len() + runs - ended;
            let is_decided = matches!(subject, Subject::Candidate(_, test) if hits.len() >= test.hits || possible < test.hits);
            if error.is_some() || is_decided {
                stop.cancel();
            }
        }
        error.map_or(Ok((hits, ended)), Err)
    }

    fn replay(&self) -> Call<'_> {
        self.trials.call(&self.output, self.found.seed)
    }

    /// Replaces the feature with the best so far, and returns its comment.
    fn save(&self, rate: &str) -> Result<String, Failure> {
        let (template, found) = (&self.trials.template, &self.found);
        let comment = format!(
            "Found in {}:{} with the seed {}: {}.\n{}. Hit rate: {rate}.\nRun it with: {}",
            template.path.display(),
            template.line,
            found.seed,
            self.kind,
            self.progress(),
            self.replay(),
        );
        let fresh = self.output.with_extension("new");
        let text = template.with(&self.best, &readable::text(&comment));
        let written = fs::write(&fresh, text).and_then(|()| fs::rename(&fresh, &self.output));
        written.map_err(cannot_write(&self.output))?;
        Ok(comment)
    }
}

/// Never ends, so that the runs beside it can release their nodes.
async fn cancel_after(limit: Duration, stop: &CancellationToken) {
    tokio::time::sleep(limit).await;
    stop.cancel();
    std::future::pending::<()>().await;
}

/// Creates `NAME-shrunk.feature`, or the first free name with a number after that.
fn create_beside(feature: &Path) -> Result<PathBuf, Failure> {
    let stem = feature.file_stem().unwrap_or_default().to_string_lossy();
    let (mut number, mut suffix) = (1, String::new());
    loop {
        let path = feature.with_file_name(format!("{stem}-shrunk{suffix}.feature"));
        match File::create_new(&path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
            created => return created.map_err(cannot_write(&path)).map(|_| path.clone()),
        }
        suffix = format!("-{number}");
    }
}
