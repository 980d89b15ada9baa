//! Shrinks the faults of a failure, measures their hit rate, and writes them as a feature.

use std::{
    cell::Cell,
    collections::HashSet,
    fmt::Write as _,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    time::Duration,
};

use futures::{StreamExt as _, stream};
use readable::counted;
use tokio_util::sync::CancellationToken;
use trellis_sessions::Trial as Phase;

use crate::{
    SearchError,
    call::Call,
    error::cannot_write,
    scenario::Faults,
    trial::{Run, Trials},
    verdict::Verdict,
};

/// The runs that decide on simpler faults. At a hit rate of 60 %, all of them pass in 3 % of the cases.
pub(crate) const RUNS: usize = 4;

/// The seeds that are tried for a real crash that fails like a saved state.
const SEEDS_MAX: u64 = 10;

pub(crate) struct Shrinker<'a, F> {
    pub(crate) trials: &'a Trials,
    pub(crate) found: Run,
    symptom: String,
    pub(crate) best: F,
    /// The last run of `best` that failed.
    pub(crate) example: Option<Run>,
    output: PathBuf,
    tried: HashSet<F>,
    /// Whether all simpler faults were tried.
    pub(crate) is_complete: bool,
    /// Whether the written feature has failed with the usual waits. Its loss is then certain.
    is_confirmed: Cell<bool>,
    /// Follows the text of the finding if no run of its feature has failed.
    pub(crate) note_without_hit: String,
    /// Says what shrinking has achieved.
    progress: fn(&Self) -> String,
}

/// A run that has ended.
struct Sample<'a, F> {
    candidate: Option<&'a F>,
    /// Its result, if it has failed in the same way.
    hit: Option<Run>,
}

impl<'a, F: Faults> Shrinker<'a, F> {
    /// `found` has failed with these `faults`.
    pub(crate) fn new(
        trials: &'a Trials,
        found: Run,
        faults: F,
        progress: fn(&Self) -> String,
    ) -> Result<Self, SearchError> {
        let Verdict::Failed { symptom, .. } = found.record.verdict.clone() else {
            unreachable!("the search returns failures");
        };
        Ok(Self {
            output: create_output(trials)?,
            tried: HashSet::new(),
            best: faults,
            example: None,
            is_complete: false,
            note_without_hit: String::new(),
            is_confirmed: Cell::new(false),
            trials,
            found,
            symptom,
            progress,
        })
    }

    /// Lets `reduce` work until its token is cancelled. Returns the text of the finding, or `None` if the failure came only from a shortened wait.
    pub(crate) async fn run(
        mut self,
        reduce: impl AsyncFnOnce(&mut Self, &CancellationToken) -> Result<(), SearchError>,
    ) -> Result<Option<String>, SearchError> {
        let arguments = &self.trials.arguments;
        self.save(&self.summary())?;
        if !self.trials.template.is_directed() {
            self.trials.say(format_args!(
                "shrinking for up to {}: {}; it came after {}",
                humantime::format_duration(arguments.shrink_for),
                self.symptom,
                counted(self.best.count(), "fault")
            ));
        }
        let stop = self.trials.interrupt.child_token();
        tokio::select! {
            reduced = reduce(&mut self, &stop) => reduced?,
            () = cancel_after(arguments.shrink_for, &stop) => {}
        }
        if stop.is_cancelled() && !self.trials.interrupt.is_cancelled() {
            self.trials.say("the time for shrinking is over");
        }
        let (rate, mut hit) = self.measure(arguments.confirm.get()).await?;
        if self.found.was_hasty && self.trials.has_late_writes.get() && !self.is_confirmed.get() {
            fs::remove_file(&self.output).map_err(cannot_write(&self.output))?;
            return Ok(None);
        }
        let comment = format!(
            "{}\n{} Hit rate: {rate}.\nRun it with: {}",
            self.trials
                .template
                .headline(self.found.seed, &self.symptom),
            self.summary(),
            self.replay(),
        );
        self.save(&comment)?;
        let mut text = format!("{comment}\nwritten to {}", self.output.display());
        // Writing to a string cannot fail.
        if let Some(hit) = &mut hit {
            let _ = write!(text, "\na failed run of it: {}", hit.keep().display());
        } else {
            text += &self.note_without_hit;
        }
        if let Some(report) = hit.as_ref().unwrap_or(&self.found).report() {
            add_hit_rate(&report, &rate).map_err(cannot_write(&report))?;
            let _ = write!(text, "\nits report: {}", report.display());
            if !self.trials.system.has_release {
                text.push_str("\nto name the version of the system in reports, add `release` to the application file");
            }
        }
        Ok(Some(text))
    }

    /// Looks for a seed with which the best faults fail, since the seed chooses which writes are torn or reordered.
    pub(crate) async fn take_seed(&mut self, stop: &CancellationToken) -> Result<(), SearchError> {
        let first = self.found.seed;
        let best = self.best.clone();
        for offset in 0..SEEDS_MAX {
            self.found.seed = first.wrapping_add(offset);
            let due = vec![Some(&best); self.trials.jobs.min(RUNS)];
            let runs = self.repeat(due, |is_hit| is_hit, stop).await?;
            if self.take(runs)? {
                return Ok(());
            }
        }
        self.found.seed = first;
        Ok(())
    }

    /// Makes the first of the `candidates` that fails the best. Each gets one run before any gets another. Returns whether there is one.
    pub(crate) async fn take_any(
        &mut self,
        mut candidates: Vec<F>,
        stop: &CancellationToken,
    ) -> Result<bool, SearchError> {
        let mut known = self.tried.clone();
        candidates.retain(|it| known.insert(it.clone()));
        let due = (0..RUNS).flat_map(|_| &candidates).map(Some);
        let runs = self.repeat(due.collect(), |is_hit| is_hit, stop).await?;
        for candidate in &candidates {
            if self.report(candidate, &runs) == RUNS {
                self.tried.insert(candidate.clone());
            }
        }
        self.take(runs)
    }

    /// The same for a candidate that fails in each of its runs, so that it costs no reliability.
    pub(crate) async fn take_reliable(
        &mut self,
        candidates: Vec<F>,
        stop: &CancellationToken,
    ) -> Result<bool, SearchError> {
        for candidate in candidates {
            if !self.tried.insert(candidate.clone()) {
                continue;
            }
            let due = vec![Some(&candidate); RUNS];
            let runs = self.repeat(due, |is_hit| !is_hit, stop).await?;
            if self.report(&candidate, &runs) == RUNS && runs.iter().all(|it| it.hit.is_some()) {
                return self.take(runs);
            }
        }
        Ok(false)
    }

    /// Prints how `candidate` has done, and returns the number of its runs.
    fn report(&self, candidate: &F, runs: &[Sample<'_, F>]) -> usize {
        let own = || runs.iter().filter(|it| it.candidate == Some(candidate));
        let hits = own().filter(|it| it.hit.is_some()).count();
        let count = own().count();
        if count > 0 {
            let summary = candidate.summary();
            self.trials
                .say(format_args!("  {summary}: {hits} of {count} runs fail"));
        }
        count
    }

    fn take(&mut self, runs: Vec<Sample<'_, F>>) -> Result<bool, SearchError> {
        let Some((candidate, hit)) = runs.into_iter().find_map(|it| it.candidate.zip(it.hit))
        else {
            return Ok(false);
        };
        self.best = candidate.clone();
        self.example = Some(hit);
        self.save(&self.summary()).map(|()| true)
    }

    /// The hit rate, by new runs, because those that selected the schedule would overstate it. Also the first failure, which alone has a report.
    async fn measure(&self, runs: usize) -> Result<(String, Option<Run>), SearchError> {
        let stop = &self.trials.interrupt;
        if !stop.is_cancelled() {
            let runs = counted(runs, "run");
            self.trials
                .say(format_args!("measuring the hit rate with {runs}"));
        }
        let runs = self.repeat(vec![None; runs], |_| false, stop).await?;
        let count = runs.len();
        let hits: Vec<Run> = runs.into_iter().filter_map(|it| it.hit).collect();
        let rate = match count {
            0 => "not measured".to_owned(),
            _ => format!("{} of {count} runs", hits.len()),
        };
        Ok((rate, hits.into_iter().next()))
    }

    /// Runs the candidates that are `due`, until one `decides` by failing in the same way or by not doing so.
    ///
    /// `None` stands for the feature that was written, with the command in its comment.
    async fn repeat<'c>(
        &self,
        due: Vec<Option<&'c F>>,
        decides: fn(bool) -> bool,
        stop: &CancellationToken,
    ) -> Result<Vec<Sample<'c, F>>, SearchError> {
        let stop = &stop.child_token();
        let due = due.into_iter().take_while(|_| !stop.is_cancelled());
        let trials = stream::iter(due).map(|candidate| async move {
            let trials = self.trials;
            let seed = self.found.seed;
            let ended = match candidate {
                Some(faults) => {
                    let feature = trials.template.with(faults, "");
                    let ended = trials.run_feature(&feature, seed, Phase::Shrinking, stop);
                    ended.await
                }
                None if self.is_confirmed.get() => {
                    trials.run(&self.replay(), Phase::Shrinking, stop).await
                }
                None => trials.run(&self.replay(), Phase::Patient, stop).await,
            };
            (candidate, ended)
        });
        let mut trials = trials.buffer_unordered(self.trials.jobs);
        let mut runs = Vec::new();
        let mut error = None;
        // All that have begun are awaited, so that they release their nodes.
        while let Some((candidate, ended)) = trials.next().await {
            match ended {
                Ok(ended) if ended.record.verdict == Verdict::Interrupted => {}
                Ok(ended) => {
                    let is_hit = ended.record.verdict.fails_as(&self.symptom);
                    if is_hit {
                        self.is_confirmed.set(candidate.is_none());
                    }
                    if decides(is_hit) {
                        stop.cancel();
                    }
                    let hit = is_hit.then_some(ended);
                    runs.push(Sample { candidate, hit });
                }
                Err(failure) => {
                    error = error.or(Some(failure));
                    stop.cancel();
                }
            }
        }
        error.map_or(Ok(runs), Err)
    }

    fn replay(&self) -> Call<'_> {
        self.trials.call(&self.output, self.found.seed)
    }

    fn summary(&self) -> String {
        format!("{}.", (self.progress)(self))
    }

    /// Replaces the feature with the best so far.
    fn save(&self, comment: &str) -> Result<(), SearchError> {
        let template = &self.trials.template;
        let text = template.with(&self.best, &readable::text(comment));
        trellis_os::replace_file(&self.output, &text).map_err(cannot_write(&self.output))
    }
}

fn add_hit_rate(report: &Path, rate: &str) -> io::Result<()> {
    let mut file = File::options().append(true).open(report)?;
    write!(
        file,
        "\n## Hit rate\n\nThe same failure in further runs: {rate}.\n"
    )
}

/// Never ends, so that the runs beside it can release their nodes.
pub(crate) async fn cancel_after(limit: Duration, stop: &CancellationToken) {
    tokio::time::sleep(limit).await;
    stop.cancel();
    std::future::pending::<()>().await;
}

/// The standard feature is in the folder of its search, where nobody would keep a finding.
fn create_output(trials: &Trials) -> Result<PathBuf, SearchError> {
    let name = format!("{}.feature", trials.system.application);
    if trials.arguments.feature.is_none()
        && let Ok(own) = create_beside(name.as_ref())
    {
        return Ok(own);
    }
    create_beside(&trials.template.path)
}

/// Creates `NAME-shrunk.feature`, or the first free name with a number after that.
fn create_beside(feature: &Path) -> Result<PathBuf, SearchError> {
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
