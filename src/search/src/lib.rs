//! The searches of `trellis explore`. Only that command uses this crate, which can change in any release.

mod call;
mod error;
mod points;
mod scenario;
mod seeds;
mod shrink;
mod trial;
mod verdict;

use std::{ffi::OsString, num::NonZeroUsize, path::PathBuf, time::Duration};

use clap::Args;
use tokio_util::sync::CancellationToken;
use trellis_domain::VerdictKind;
use trellis_sessions::__private::TRIAL;
use trellis_settings::RunSettings;

pub use self::error::SearchError;
use self::{
    call::Options,
    scenario::Template,
    trial::{Ended, Trials},
    verdict::Verdict,
};

/// The number of runs in a row that the environment must fail to end a search.
const TROUBLED_MAX: usize = 3;

/// Searches for a failure with random faults, and shrinks it to a short feature.
///
/// The scenario needs a step `I inject random ..`, and runs with one seed after the other.
/// At the first failure, it tries the faults that were active then, and removes and shortens more for as long as the same failure remains.
/// With --crash-points, it instead crashes each node at each of its file calls, and in its recovery.
/// The result is a feature without random steps, beside the original, with the command that runs it. Ctrl-C keeps the best one so far.
///
/// Exit code: 0 no failure was found, 1 one was found, 2 the scenario cannot be explored, 130 interrupted.
#[derive(Debug, Args)]
#[command(verbatim_doc_comment)]
pub struct Arguments {
    /// Feature file; with the line of a scenario or an example (`a.feature:12`) if several have random faults
    #[arg(value_name = "FEATURE[:LINE]")]
    feature: String,
    /// Try each file call of the nodes in place of the random step, with its kills, power losses or failing disks
    #[arg(long)]
    crash_points: bool,
    /// How long new runs are begun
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

/// What a search gets from its command.
#[derive(Debug)]
pub struct Surroundings {
    /// The folder of all runs.
    pub out: PathBuf,
    /// The folder with the run ledgers, if the command line names it.
    pub state: Option<PathBuf>,
    /// The file of settings, likewise.
    pub config: Option<PathBuf>,
    /// The options that variables stand for.
    pub variables: RunSettings,
    /// Ends the search early.
    pub interrupt: CancellationToken,
    /// Prints a line of progress.
    pub progress: fn(&str),
}

/// The result of a search, with its last lines.
#[derive(Debug)]
pub enum Ending {
    /// No trial has failed.
    Clean(String),
    /// At least one has.
    Found(String),
}

/// Runs a search to its end.
///
/// # Errors
/// A scenario that cannot be explored.
pub async fn explore(
    arguments: &Arguments,
    surroundings: Surroundings,
) -> Result<Ending, SearchError> {
    let template = Template::load(&arguments.feature)?;
    let options = Options::resolve(&surroundings, &arguments.options)?;
    let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let jobs = arguments.jobs.map_or(cores.min(8), NonZeroUsize::get);
    let trials = Trials::new(template, surroundings, options, jobs)?;
    let search = async || {
        if arguments.crash_points {
            Box::pin(points::explore(&trials, arguments)).await
        } else {
            Box::pin(seeds::explore(&trials, arguments)).await
        }
    };
    let mut found = search().await?;
    if found.is_none() && trials.has_late_writes.get() && !trials.interrupt.is_cancelled() {
        trials.say("these writes were late, not lost; searching again with the full waits");
        found = search().await?;
    }
    Ok(found.map_or(Ending::Clean(String::new()), Ending::Found))
}

/// Makes the process of a trial release its nodes and end if its search is killed.
pub fn end_with_search() {
    if std::env::var_os(TRIAL).is_some() {
        trellis_os::own_process::end_with_parent();
    }
}

fn is_troubled(trial: &Ended) -> bool {
    matches!(trial.record.verdict, Verdict::Invalid { kind, .. } if kind == VerdictKind::Environment)
}
