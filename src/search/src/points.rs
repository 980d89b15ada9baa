//! The search with crash points: it profiles the file calls of a scenario, and tries each on a new cluster.

mod coverage;
mod names;
mod plan;
mod queue;

use std::time::{Duration, Instant};

use futures::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use readable::__private::counted;
use tokio_util::sync::CancellationToken;
use trellis_domain::VerdictKind;
use trellis_runtime::Listing;
use trellis_sessions::__private::SEARCHING;

use self::{
    coverage::{Coverage, Outcome},
    names::{Names, Phase},
    plan::{Actions, Plan},
    queue::{Queue, Trial},
};
use crate::SearchError;
use crate::{
    Arguments, TROUBLED_MAX,
    scenario::Faults as _,
    shrink::{SHORTENING, Shrinker},
    trial::{Ended, Trials},
    verdict::Verdict,
};

/// Two profiles show which parts of a name are random.
const PROFILES: usize = 2;

struct Search<'a> {
    trials: &'a Trials,
    /// The time of the random step.
    window: Duration,
    names: Names,
    queue: Queue,
    coverage: Coverage,
    began: Instant,
    /// The number of runs in a row that the environment has failed.
    troubled: usize,
    ended: usize,
}

/// Returns the last lines of the command if it finds a failure.
pub(crate) async fn explore(
    trials: &Trials,
    arguments: &Arguments,
) -> Result<Option<String>, SearchError> {
    let (actions, window) = Actions::of(&trials.template).map_err(SearchError::new)?;
    let seed = arguments.seed.unwrap_or_else(|| fastrand::u32(..).into());
    let mut search = Search {
        trials,
        window,
        names: Names::default(),
        queue: Queue::new(actions, seed),
        coverage: Coverage::default(),
        began: Instant::now(),
        troubled: 0,
        ended: 0,
    };
    if !search.profile(seed).await? {
        return Ok(None);
    }
    let found = search.run(arguments.search_for).await;
    search.report(matches!(found, Ok(None)))?;
    let Some((plan, found)) = found? else {
        return Ok(None);
    };
    let progress = |it: &Shrinker<'_, Plan>| format!("Its crash point: {}", it.best.summary());
    let shrinker = Shrinker::new(trials, found, plan.without_lists(), progress)?;
    let reduce = async |it: &mut Shrinker<'_, Plan>, stop: &CancellationToken| {
        while it
            .take_first(it.best.simpler(&search.names), SHORTENING, stop)
            .await?
        {}
        Ok(())
    };
    shrinker.run(arguments, reduce).await
}

impl Search<'_> {
    /// Returns false if it was interrupted.
    async fn profile(&mut self, seed: u64) -> Result<bool, SearchError> {
        let (trials, plan) = (self.trials, Plan::Profile(self.window));
        self.trials.say(format_args!(
            "listing the file calls of {}, with the seed {seed}",
            humantime::format_duration(self.window)
        ));
        let runs = (0..PROFILES.min(trials.jobs))
            .map(|_| trials.run_faults(&plan, seed, SEARCHING, &trials.interrupt));
        let mut overhead = Duration::ZERO;
        for run in join_all(runs).await {
            let mut run = run?;
            match run.record.verdict.clone() {
                Verdict::Passed => overhead = run.took.saturating_sub(self.window),
                Verdict::Interrupted => return Ok(false),
                Verdict::Failed { report, .. } | Verdict::Invalid { report, .. } => {
                    run.keep();
                    let text = format!("the scenario fails without any fault:\n{report}");
                    return Err(SearchError::new(text));
                }
            }
            // The first list of each node has what came before the random step.
            for (node, listed) in &run.record.calls[run.record.calls.len() / 2..] {
                self.learn(node, Phase::Workload, &listed.calls, None);
            }
        }
        if self.names.is_empty() {
            return Err(SearchError::new(
                "there is no crash point: no node made a call in its data folder during the random step; keep the data in {{ node.data }}, and start background writes before that step",
            ));
        }
        let count = self.queue.first_round(&self.names);
        // A trial adds a stall and a start.
        let each = overhead + Duration::from_secs(2);
        let seconds = each.as_secs() * count.div_ceil(trials.jobs) as u64;
        self.trials.say(format_args!(
            "{} in the workload; the first round has {}, {} at a time, and takes about {}",
            counted(2 * self.names.len(), "point"),
            counted(count, "trial"),
            trials.jobs,
            humantime::format_duration(Duration::from_secs(seconds))
        ));
        Ok(true)
    }

    /// Runs trials until one fails, none is left, or the time is over.
    async fn run(&mut self, limit: Duration) -> Result<Option<(Plan, Ended)>, SearchError> {
        let (trials, stop) = (self.trials, &self.trials.interrupt.child_token());
        let (mut running, mut result) = (FuturesUnordered::new(), Ok(None));
        loop {
            // Even the shortest search begins its first trials.
            let has_time = self.began.elapsed() < limit || self.ended == 0;
            while has_time
                && !stop.is_cancelled()
                && running.len() < trials.jobs
                && let Some(trial) = self.queue.next(&self.names)
            {
                let plan = trial.plan(&self.names, 2 * self.window);
                running.push(async move {
                    let ended = trials.run_faults(&plan, trial.seed, SEARCHING, stop).await;
                    (trial, plan, ended)
                });
            }
            // After a result, the others are awaited, so that they release their nodes.
            let Some((trial, plan, ended)) = running.next().await else {
                return result;
            };
            if !stop.is_cancelled() {
                result = ended.and_then(|it| self.judge(trial, plan, it));
                if !matches!(result, Ok(None)) {
                    stop.cancel();
                }
            }
        }
    }

    fn judge(
        &mut self,
        trial: Trial,
        plan: Plan,
        mut ended: Ended,
    ) -> Result<Option<(Plan, Ended)>, SearchError> {
        self.ended += 1;
        let is_missed = ended.record.has_failed_fault;
        let (outcome, words) = match &ended.record.verdict {
            Verdict::Passed => (Outcome::Passed, "passed"),
            Verdict::Interrupted => return Ok(None),
            Verdict::Invalid { kind, report } => {
                self.troubled += 1;
                if *kind != VerdictKind::Environment || self.troubled >= TROUBLED_MAX {
                    let text = format!("cannot go on, since {}:\n{report}", kind.meaning());
                    ended.keep();
                    return Err(SearchError::new(text));
                }
                (Outcome::NotTried, "no result")
            }
            Verdict::Failed {
                is_inconclusive: true,
                ..
            } if is_missed => (Outcome::NotReached, "not reached"),
            Verdict::Failed {
                is_inconclusive: true,
                ..
            } if !trial.is_repeat => (Outcome::NotTried, "too little evidence"),
            Verdict::Failed { .. } => (Outcome::Failed, "failed"),
        };
        if !matches!(ended.record.verdict, Verdict::Invalid { .. }) {
            self.troubled = 0;
        }
        self.learn_from(&trial, &ended);
        self.coverage.add(trial.last(), outcome);
        self.coverage.write(&self.names, &self.trials.folder)?;
        if matches!(outcome, Outcome::NotReached | Outcome::NotTried) {
            self.queue.repeat(trial);
        }
        self.trials.say(format_args!(
            "{:>5} s  {} of {}: {}: {words}",
            self.began.elapsed().as_secs(),
            self.ended,
            self.queue.total().max(self.ended),
            readable::line(&plan.summary())
        ));
        if matches!(outcome, Outcome::Failed) {
            // The feature of a trial is gone by now.
            let report = readable::text(&ended.record.report_without_command);
            self.trials.say(format_args!("\n{report}\n"));
            ended.keep();
            return Ok(Some((plan, ended)));
        }
        Ok(None)
    }

    fn learn_from(&mut self, trial: &Trial, ended: &Ended) {
        for (index, (node, listed)) in ended.record.calls.iter().enumerate() {
            match listed.cause {
                _ if index == 0 => self.learn(node, Phase::Workload, &listed.calls, None),
                // A third crash is not tried.
                Listing::Requested if trial.second.is_some() => {}
                _ => self.learn(node, Phase::Recovery, &listed.calls, Some(trial)),
            }
        }
    }

    fn learn(
        &mut self,
        node: &str,
        phase: Phase,
        calls: &[trellis_bootstrap::CallCount],
        after: Option<&Trial>,
    ) {
        for (name, is_new) in self.names.learn(node, phase, calls) {
            match after {
                Some(trial) => self.queue.add_recovery(name, trial.first, &self.names),
                None if is_new => self.queue.add_workload(name, &self.names),
                None => {}
            }
        }
    }

    /// Prints the coverage. If the search `is_clean`, it adds the last line.
    fn report(&self, is_clean: bool) -> Result<(), SearchError> {
        let file = self.coverage.write(&self.names, &self.trials.folder)?;
        let table = self.coverage.table(&self.names);
        let table = format!("\n{}all points: {}", readable::text(&table), file.display());
        if !is_clean {
            self.trials.say(format_args!("{table}\n"));
            return Ok(());
        }
        self.trials.say(table);
        let (passed, left) = (self.coverage.passed_trials, self.queue.left(&self.names));
        if self.trials.interrupt.is_cancelled() {
            return Ok(());
        }
        if passed == 0 {
            return Err(SearchError::new(
                "no trial reached its point and passed; allow a longer --for, or a longer random step",
            ));
        }
        let rest = match left {
            0 => String::new(),
            left => format!("; the time ran out with {left} more to go"),
        };
        self.trials.say(format_args!(
            "no failure in {}{rest}",
            counted(passed, "trial")
        ));
        Ok(())
    }
}
