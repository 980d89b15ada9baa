//! `trellis explore`: runs a scenario with one seed after the other, and shrinks the random faults of the first failure.

mod call;
mod scenario;
mod shrink;
mod trial;
mod verdict;

use std::{
    ffi::OsString,
    num::NonZeroUsize,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use clap::Args;
use futures::{StreamExt as _, stream::FuturesUnordered};
use tokio_util::sync::CancellationToken;
use trellis_domain::VerdictKind;

use self::{
    call::Options,
    scenario::Template,
    trial::{Ended, Trials},
    verdict::Verdict,
};
use super::{
    OUT, StateArguments, block_on,
    console::{Console, print_progress, print_result},
    exit::{FAILED, Failure, INTERRUPTED},
    signals::cancel_on_signal,
};

/// The number of runs in a row that the environment must fail to end a search.
const TROUBLED_MAX: usize = 3;

/// Searches for a failure with random faults, and shrinks it to a short feature.
///
/// The scenario needs a step `I inject random ..`, and runs with one seed after the other.
/// At the first failure, it tries the faults that were active then, and removes and shortens more for as long as the same failure remains.
/// The result is a feature without random steps, beside the original, with the command that runs it. Ctrl-C keeps the best one so far.
///
/// Exit code: 0 no failure was found, 1 one was found, 2 the scenario cannot be explored, 130 interrupted.
#[derive(Debug, Args)]
#[command(verbatim_doc_comment)]
pub(crate) struct Arguments {
    /// Feature file; with the line of a scenario or an example (`a.feature:12`) if several have random faults
    #[arg(value_name = "FEATURE[:LINE]")]
    feature: String,
    /// How long new seeds are begun
    #[arg(long = "for", value_name = "DURATION", default_value = "10m", value_parser = humantime::parse_duration)]
    search_for: Duration,
    /// How long a failure is shrunk
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = humantime::parse_duration)]
    shrink_for: Duration,
    /// Runs of the shrunk feature that measure its hit rate
    #[arg(long, value_name = "N", default_value = "10")]
    confirm: NonZeroUsize,
    /// Runs at the same time [default: one for each core, at most 8]
    #[arg(short, long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// The first seed; the next ones count up from it [default: random]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Options of `trellis test` for each run, such as `-- --on docker`
    #[arg(last = true, value_name = "OPTIONS")]
    options: Vec<OsString>,
}

pub(crate) fn run(state: &StateArguments, arguments: &Arguments) -> Result<(), Failure> {
    let template = Template::load(&arguments.feature)?;
    let out: PathBuf = state.settings()?.out.unwrap_or_else(|| OUT.into());
    let options = Options::resolve(state, &arguments.options)?;
    let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let jobs = arguments.jobs.map_or(cores.min(8), NonZeroUsize::get);
    block_on(async {
        let interrupt = CancellationToken::new();
        cancel_on_signal(interrupt.clone(), Arc::new(Console::new(false)))?;
        let trials = Trials::new(
            template,
            &out,
            state.state.clone(),
            options,
            jobs,
            interrupt,
        )?;
        match search(&trials, arguments).await? {
            Some(found) => {
                let result = shrink::shrink(&trials, found, arguments).await?;
                let is_interrupted = trials.interrupt.is_cancelled();
                let code = if is_interrupted { INTERRUPTED } else { FAILED };
                Err(Failure::new(code, result))
            }
            None if trials.interrupt.is_cancelled() => {
                Err(Failure::new(INTERRUPTED, "interrupted"))
            }
            None => Ok(()),
        }
    })?
}

/// The first run that fails during or after its random faults.
async fn search(trials: &Trials, arguments: &Arguments) -> Result<Option<Ended>, Failure> {
    let (began, stop) = (Instant::now(), trials.interrupt.child_token());
    let first = arguments.seed.unwrap_or_else(|| fastrand::u32(..).into());
    let mut seeds = (0..).map(|index| first.wrapping_add(index));
    let mut start = || trials.run_seed(seeds.next().expect("there is no last one"), &stop);
    let mut running: FuturesUnordered<_> = (0..trials.jobs).map(|_| start()).collect();
    let searched = humantime::format_duration(arguments.search_for);
    print_progress(format_args!(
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
            Ok(trial) if trial.verdict == Verdict::Passed => {
                (passed, faults) = (passed + 1, faults + trial.injected);
                troubled = 0;
                print_progress(format_args!(
                    "{seconds:>5} s  seed {}: passed with {}",
                    trial.seed,
                    counted(trial.injected, "fault")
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
                print_progress(format_args!(
                    "{seconds:>5} s  seed {}: no result, since {}",
                    trial.seed,
                    VerdictKind::Environment.meaning()
                ));
                running.push(start());
            }
            other => {
                result = Some(other.and_then(|trial| found(trial, seconds)));
                // The others are awaited, so that they release their nodes.
                stop.cancel();
            }
        }
    }
    if result.is_none() && passed > 0 {
        print_result(format_args!(
            "no failure in {} with {}",
            counted(passed, "run"),
            counted(faults, "fault")
        ))?;
    }
    result.transpose()
}

fn is_troubled(trial: &Ended) -> bool {
    matches!(trial.verdict, Verdict::Invalid { kind, .. } if kind == VerdictKind::Environment)
}

fn found(mut trial: Ended, seconds: u64) -> Result<Ended, Failure> {
    let (Verdict::Failed { report, .. } | Verdict::Invalid { report, .. }) = trial.verdict.clone()
    else {
        return Err(Failure::new(INTERRUPTED, "a run was interrupted"));
    };
    trial.keep();
    if trial.injected == 0 {
        return Err(Failure::usage(format!(
            "the scenario fails before its first random fault:\n{report}"
        )));
    }
    if let Verdict::Invalid { kind, .. } = trial.verdict {
        return Err(Failure::usage(format!(
            "cannot go on after seed {}, since {}:\n{report}",
            trial.seed,
            kind.meaning()
        )));
    }
    print_progress(format_args!(
        "{seconds:>5} s  seed {}: failed with {}\n\n{}\n",
        trial.seed,
        counted(trial.injected, "fault"),
        readable::text(&report)
    ));
    Ok(trial)
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
