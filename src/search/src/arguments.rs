//! The options of `trellis explore`.

use std::{
    ffi::OsString,
    num::{NonZeroU64, NonZeroUsize},
    path::PathBuf,
    str::FromStr,
    time::Duration,
};

use clap::Args;

use crate::choice::Choice;

/// Searches for a failure with random faults, and shrinks it to a short feature.
///
/// The scenario needs a step `I inject random ..`, and runs with one seed after the other.
/// At the first failure, it tries the faults that were active then, and removes and shortens more for as long as the same failure remains.
/// With --crash-points, it instead crashes each node at each of its file calls, and in its recovery.
/// With --app, it needs no feature, and runs the standard scenarios for the `[promises]` of that application.
/// The result is a feature without random steps, beside the original, with the command that runs it. Ctrl-C keeps the best one so far.
///
/// Exit code: 0 no failure was found, 1 one was found, 2 there is no verdict, as when some crash points were never tried, 130 interrupted.
#[derive(Debug, Clone, Args)]
#[command(verbatim_doc_comment)]
pub struct Arguments {
    /// Feature file; with the line of a scenario or an example (`a.feature:12`) if several have random faults
    #[arg(value_name = "FEATURE[:LINE]", required_unless_present = "app")]
    pub(crate) feature: Option<String>,
    /// The application; without a feature, search its standard scenarios
    #[arg(long, value_name = "NAME")]
    pub(crate) app: Option<String>,
    /// Print the standard scenarios as a feature, and search nothing
    #[arg(long, conflicts_with = "feature")]
    pub(crate) print: bool,
    /// Search all scenarios of the feature, one after the other; those tagged @crash-points by crash points
    #[arg(long, conflicts_with = "crash_points")]
    pub(crate) all: bool,
    /// Try each file call of the nodes in place of the random step, with its kills, power losses or failing disks
    #[arg(long, requires = "feature")]
    pub(crate) crash_points: bool,
    /// Try only the calls that a node makes for this request, such as "compact" or "POST /vacuum"
    #[arg(long, value_name = "REQUEST", requires = "crash_points")]
    pub(crate) during: Option<String>,
    /// Add no trials in which most or all nodes are down at once
    #[arg(long)]
    pub(crate) spare_majority: bool,
    /// Try only these crash points: a call, a glob for its path, or both, as in "renames *.tmp"
    #[arg(long, value_name = "POINTS")]
    pub(crate) only: Vec<Choice>,
    /// Leave out these crash points
    #[arg(long, value_name = "POINTS")]
    pub(crate) skip: Vec<Choice>,
    /// Go on after a failure, and report each symptom once
    #[arg(long)]
    pub(crate) keep_going: bool,
    /// Continue the search in this folder, or begin one there; the trials of further folders are merged into the first
    #[arg(long, value_name = "FOLDER")]
    pub(crate) resume: Vec<PathBuf>,
    /// Do only the Kth of N parts of the search
    #[arg(
        long,
        value_name = "K/N",
        default_value = "1/1",
        hide_default_value = true
    )]
    pub(crate) shard: Shard,
    /// How long new runs are begun
    #[arg(long = "for", value_name = "DURATION", default_value = "10m", value_parser = humantime::parse_duration)]
    pub(crate) search_for: Duration,
    /// How long a failure is shrunk
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = humantime::parse_duration)]
    pub(crate) shrink_for: Duration,
    /// Runs of the shrunk feature that measure its hit rate
    #[arg(long, value_name = "N", default_value = "10")]
    pub(crate) confirm: NonZeroUsize,
    /// Runs at the same time [default: one for each core, at most 8]
    #[arg(short, long, value_name = "N")]
    pub(crate) jobs: Option<NonZeroUsize>,
    /// The first seed; the next ones count up from it [default: random, or that of the resumed search]
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// Options of `trellis test` for each run, such as `-- --on docker`
    #[arg(last = true, value_name = "OPTIONS")]
    pub(crate) options: Vec<OsString>,
    /// Whether the crash points are those of a node that catches up.
    #[arg(skip)]
    pub(crate) catches_up: bool,
    /// Whether the scenarios are the standard ones for a single node.
    #[arg(skip)]
    pub(crate) has_one_node: bool,
    /// The crash points that the application file leaves out.
    #[arg(skip)]
    pub(crate) known_failures: Vec<Choice>,
}

/// One of several parts of a search, which can run on different machines.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shard {
    /// From 1.
    number: u64,
    count: NonZeroU64,
}

impl Shard {
    pub(crate) fn is_whole(self) -> bool {
        self.count.get() == 1
    }

    /// Whether the trial with this seed or hash is in this part.
    pub(crate) fn has(self, key: u64) -> bool {
        key % self.count + 1 == self.number
    }
}

impl FromStr for Shard {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parsed = text.split_once('/').and_then(|(number, count)| {
            Some(Self {
                number: number.parse().ok()?,
                count: count.parse().ok()?,
            })
        });
        // With more parts, it could take long to find the next seed of one.
        parsed
            .filter(|it| (1..=it.count.get()).contains(&it.number) && it.count.get() <= 10_000)
            .ok_or("expected K/N, such as 2/4, with K from 1 to N and N up to 10000")
    }
}
