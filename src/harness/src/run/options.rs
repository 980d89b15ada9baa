//! The command line of the harness: which scenarios run, and the settings for them.

mod filters;

use std::{
    env,
    ffi::OsString,
    io::{self, IsTerminal as _},
    mem,
    num::NonZeroUsize,
    path::{Path, PathBuf},
    thread::available_parallelism,
};

use clap::{
    ArgAction, CommandFactory as _, FromArgMatches as _, Parser, ValueEnum,
    error::{ContextKind, ContextValue, ErrorKind},
    parser::ValueSource,
};
use cucumber::gherkin::tagexpr::TagOperation;
use regex::Regex;
use trellis_os::is_in_background;
use trellis_settings::{ColorChoice, RunSettings, Settings, TomlError, ignore_empty_variables};

use self::filters::TAGS_VARIABLE;
use super::subset::Shard;
use crate::check::{Selection, TagFilter};

/// Nodes at the same time for each core, by default.
const NODES_PER_CORE: usize = 6;
/// Free memory for each node, by default.
const MEMORY_PER_NODE_MIB: usize = 128;
/// The smallest default number of nodes: one large scenario must always fit.
const NODES_MIN: usize = 8;
/// Scenarios at the same time for each core, by default.
const SCENARIOS_PER_CORE: usize = 2;
/// The largest default number of scenarios at the same time.
const SCENARIOS_MAX: usize = 16;
/// The most runs of each scenario with `--repeat`.
const REPEAT_MAX: i64 = 10_000;
/// The options that `-h` shows, so that it fits on two screens. `--help` shows all.
const COMMON_OPTIONS: [&str; 14] = [
    "positional",
    "tags",
    "last_failed",
    "list",
    "dry_run",
    "repeat",
    "seed",
    "verbose",
    "pause_on_failure",
    "keep_data",
    "concurrency",
    "fail_fast",
    "app",
    "on",
];

/// Runs features on real clusters.
///
/// All selected scenarios are checked before anything is started: an undefined step, an unknown node or a refused operation stops the whole run.
/// Then scenarios run in parallel, each on a cluster of its own. The folder of the run gets its reports, and the logs and configurations of the nodes of every scenario that failed.
///
/// Exit code: 0 all passed, 1 some failed, 2 the check found problems, the arguments are invalid or no scenario ran, 130 interrupted.
#[derive(Debug, Clone, Parser)]
#[command(name = "cucumber", disable_version_flag = true, verbatim_doc_comment)]
#[command(next_help_heading = "Selection", args_override_self = true)]
#[command(mut_args = hide_if_rare, after_long_help = "")]
#[command(after_help = "These are the common options. --help shows all of them.")]
pub(crate) struct HarnessOptions {
    /// Feature files, folders, globs or lines (`a.feature:12:30`); any other text selects scenarios by name
    #[arg(value_name = "FEATURES|FILTER")]
    positional: Vec<String>,
    /// Feature files, a folder or a glob; may be repeated
    #[arg(short, long = "input", value_name = "FILE|FOLDER|GLOB[:LINE]")]
    inputs: Vec<String>,
    /// Tag expression, such as '@smoke and not @slow'; if repeated, all must hold
    #[arg(short, long, env = TAGS_VARIABLE, value_name = "EXPRESSION")]
    tags: Vec<TagFilter>,
    #[arg(skip)]
    written_filters: Vec<String>,
    #[arg(skip)]
    tags_are_from_command_line: bool,
    /// Regular expression for scenario names; if repeated, one must match
    #[arg(short, long, value_name = "REGEX", visible_alias = "scenario-name")]
    name: Vec<Regex>,
    /// Skips scenarios with this text in their full name
    #[arg(long, value_name = "FILTER")]
    skip: Vec<String>,
    /// Compares FILTER and --skip with full names, as --list prints them
    #[arg(long)]
    exact: bool,
    /// Runs only the scenarios that failed or did not finish in earlier runs, and have not passed since
    #[arg(long, conflicts_with = "inside")]
    pub(crate) last_failed: bool,
    /// Runs one of several equal parts of the selected scenarios, such as 1/3
    #[arg(long, value_name = "INDEX/COUNT")]
    pub(crate) shard: Option<Shard>,
    /// Runs each scenario N times and shows its failure rate; one failure fails it
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=REPEAT_MAX))]
    #[arg(conflicts_with = "retry_tag_filter", help_heading = "Running")]
    pub(crate) repeat: Option<u16>,
    /// Succeeds if no scenario matches, or all are skipped; by default that is an error, except for the FILTER that `cargo test` passes to all test programs
    #[arg(long)]
    allow_empty: bool,
    /// Whether all arguments are meant for this program.
    #[arg(skip)]
    pub(crate) is_standalone: bool,
    /// Lists the phrases that the applications can use, or searches them for WORD, and runs nothing
    #[arg(long, value_name = "WORD", num_args = 0..=1, default_missing_value = "")]
    pub(crate) steps: Option<String>,
    /// Lists the scenarios and runs none; add --format json for JSON
    #[arg(long)]
    pub(crate) list: bool,
    /// Checks the scenarios and runs none
    #[arg(long, help_heading = "Running")]
    pub(crate) dry_run: bool,
    /// Tag expression for scenarios that --retry repeats [default: all]
    #[arg(long, value_name = "EXPRESSION", help_heading = "Running")]
    retry_tag_filter: Option<TagFilter>,
    /// Scenarios whose application lacks a program on this machine, or that name another deployer
    #[arg(long, value_enum, default_value = "fail")]
    #[arg(value_name = "ACTION", help_heading = "Running")]
    pub(crate) missing: Missing,
    /// Runs the harness itself in the cluster of --on, and fetches its results
    #[arg(long, help_heading = "Running")]
    pub(crate) inside: bool,
    /// Prints the manifest for --inside and runs nothing
    #[arg(long, requires = "inside", help_heading = "Running")]
    pub(crate) print: bool,
    /// Seed of random faults; a failed scenario shows it [default: random]
    #[arg(long, value_name = "N", help_heading = "Running")]
    pub(crate) seed: Option<u64>,
    /// Folder that stores snapshots, and has those of earlier runs [default: they end with their scenario]
    #[arg(
        long,
        env = "TRELLIS_SNAPSHOTS",
        value_name = "FOLDER",
        help_heading = "Running"
    )]
    pub(crate) snapshots: Option<PathBuf>,
    /// Shows the evidence of each assertion; twice for doc strings too
    #[arg(short, action = ArgAction::Count, help_heading = "Running")]
    pub(crate) verbose: u8,
    /// Settings file [default: the nearest trellis.toml above the features]
    #[arg(
        long,
        env = "TRELLIS_CONFIG",
        value_name = "FILE",
        help_heading = "Running"
    )]
    pub(crate) config: Option<PathBuf>,
    /// Keeps the cluster of a failed scenario running until Enter; needs a terminal, and runs one scenario at a time
    #[arg(long, help_heading = "Debugging", conflicts_with = "inside")]
    pub(crate) pause_on_failure: bool,
    /// Keeps the data folders of the nodes of a failed scenario
    #[arg(long, help_heading = "Debugging", conflicts_with = "inside")]
    pub(crate) keep_data: bool,
    /// Borrows a cluster of `trellis up` instead of starting nodes; runs one scenario at a time
    #[arg(long, help_heading = "Debugging", value_name = "up:NAME")]
    #[arg(conflicts_with_all = ["inside", "keep_data", "pause_on_failure"])]
    pub(crate) against: Option<String>,
    /// With --against: runs the application's `reset` before each scenario, and allows stops, kills, pauses and network faults, which are undone after it
    #[arg(long, help_heading = "Debugging", requires = "against")]
    pub(crate) allow_changes: bool,
    #[command(flatten)]
    pub(crate) run: RunSettings,
    /// Whether the application was chosen by `--app`, and not by the settings file.
    #[arg(skip)]
    pub(crate) is_app_given: bool,
    /// `--apps`, without the default of the settings file.
    #[arg(skip)]
    pub(crate) given_apps: Option<PathBuf>,
    #[command(flatten)]
    libtest: LibtestOptions,
}

/// Options of `cargo test` and its tools.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Compatibility with cargo test")]
struct LibtestOptions {
    /// Runs no scenario: none is ignored
    #[arg(long)]
    ignored: bool,
    /// The format of --list: `pretty`, `terse` or `json`
    #[arg(long, value_name = "FORMAT")]
    format: Option<String>,
    /// No effect
    #[arg(long)]
    include_ignored: bool,
    /// No effect
    #[arg(long, visible_alias = "no-capture")]
    nocapture: bool,
    /// No effect
    #[arg(long)]
    show_output: bool,
    /// No effect
    #[arg(short, long)]
    quiet: bool,
}

/// The handling of scenarios whose application lacks a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Missing {
    /// They are skipped, with the reason.
    Skip,
    /// They are a problem, so nothing runs.
    Fail,
}

impl HarnessOptions {
    /// Parses `arguments`, the first of which is the program. Help texts call it `command`.
    ///
    /// # Errors
    /// An invalid option or variable, or `--help`.
    pub(crate) fn parse_as(
        command: &'static str,
        arguments: impl IntoIterator<Item = OsString>,
    ) -> Result<Self, clap::Error> {
        let mut definition = ignore_empty_variables(Self::command().bin_name(command));
        let matches = definition.try_get_matches_from_mut(arguments);
        let matches = matches.map_err(|error| name_variable(error, &definition))?;
        let mut options = Self::from_arg_matches(&matches)?;
        options.is_app_given = options.run.app.is_some();
        options.given_apps.clone_from(&options.run.apps);
        options.tags_are_from_command_line =
            matches.value_source("tags") == Some(ValueSource::CommandLine);
        // clap would also count TRELLIS_RETRY as a conflict, which --repeat overrides like the
        // file.
        if options.repeat.is_some()
            && matches.value_source("retry") == Some(ValueSource::CommandLine)
        {
            let text = "the argument '--repeat <N>' cannot be used with '--retry <N>'";
            return Err(definition.error(ErrorKind::ArgumentConflict, text));
        }
        options.written_filters = filters::written(&matches);
        let format = options.libtest.format.as_deref().filter(|_| options.list);
        if let Some(format) = format.filter(|it| !["pretty", "terse", "json"].contains(it)) {
            let text = format!("--list has no format {format:?}; use pretty, terse or json");
            return Err(definition.error(ErrorKind::InvalidValue, text));
        }
        Ok(options)
    }

    /// Reads the settings file for the features in `features`, and completes the options with it.
    ///
    /// # Errors
    /// A file that cannot be used.
    pub(crate) fn complete(&mut self, features: &Path) -> Result<Settings, TomlError> {
        let mut settings = Settings::load(self.config.as_deref(), features)?;
        self.run = mem::take(&mut self.run).or(settings.run.clone());
        settings.run.clone_from(&self.run);
        Ok(settings)
    }

    /// Which scenarios are selected, of the features in `root`.
    pub(crate) fn selection(&self, root: &Path) -> Selection {
        let positional = self.positional.iter().cloned();
        let (inputs, filters): (Vec<String>, Vec<String>) =
            positional.partition(|text| Selection::is_input(text, root));
        let tags = self.tags.iter().cloned().filter_map(TagFilter::expression);
        Selection {
            inputs: [self.inputs.clone(), inputs].concat(),
            filters,
            skips: self.skip.clone(),
            exact: self.exact,
            tags: tags.reduce(|all, next| TagOperation::And(all.into(), next.into())),
            names: self.name.clone(),
            allow_empty: self.allow_empty,
        }
    }

    /// Whether a run of `selection` may pass without running a scenario.
    ///
    /// `cargo test --workspace FILTER` passes the filter to all test programs, and it matches a test of another one. All other options are meant for this program.
    pub(crate) fn allows_empty(&self, selection: &Selection) -> bool {
        let has_filters = !selection.filters.is_empty() || !selection.skips.is_empty();
        let has_others = self.tags_are_from_command_line
            || !self.name.is_empty()
            || !selection.inputs.is_empty();
        let is_for_all = self.only_ignored() || (has_filters && !has_others);
        self.allow_empty || (is_for_all && !self.is_standalone)
    }

    /// Whether `selection`, or a part of it, may match nothing. A filter with a slash is a misspelt path rather than the name of another test.
    pub(crate) fn allows_unmatched(&self, selection: &Selection) -> bool {
        let has_path = selection.filters.iter().any(|filter| filter.contains('/'));
        self.allow_empty || (self.allows_empty(selection) && !has_path)
    }

    /// Whether only ignored scenarios are selected, of which there are none.
    pub(crate) fn only_ignored(&self) -> bool {
        self.libtest.ignored && !self.libtest.include_ignored
    }

    /// The expression of `--retry-tag-filter`.
    pub(crate) fn retried_tags(&self) -> Option<TagOperation> {
        self.retry_tag_filter.clone()?.expression()
    }

    /// The format of `--list`.
    pub(crate) fn list_format(&self) -> &str {
        self.libtest.format.as_deref().unwrap_or("pretty")
    }

    /// Whether standard output gets colors.
    pub(crate) fn is_output_colored(&self) -> bool {
        let is_forced = self.run.color == Some(ColorChoice::Always);
        is_forced || (self.run.is_colored() && io::stdout().is_terminal())
    }

    /// Whether a failure pauses the run. Some CI jobs have a terminal, but none has a user who presses Enter.
    pub(crate) fn pauses(&self) -> bool {
        let is_seen = io::stdout().is_terminal() || io::stderr().is_terminal();
        self.pause_on_failure
            && io::stdin().is_terminal()
            && is_seen
            && !is_ci()
            && !is_in_background()
    }

    /// How many scenarios may run at the same time.
    pub(crate) fn concurrency(&self) -> usize {
        // They would share one terminal, or the data of one cluster.
        if self.pauses() || self.against.is_some() {
            return 1;
        }
        let default = || (cores() * SCENARIOS_PER_CORE).min(SCENARIOS_MAX);
        self.run.concurrency.map_or_else(default, NonZeroUsize::get)
    }

    /// How many nodes may run at the same time.
    pub(crate) fn budget(&self) -> usize {
        let default = || {
            let by_memory = super::memory::free_mib().map(|free| free / MEMORY_PER_NODE_MIB);
            let by_cores = cores() * NODES_PER_CORE;
            by_memory.unwrap_or(usize::MAX).min(by_cores).max(NODES_MIN)
        };
        self.run.nodes.map_or_else(default, NonZeroUsize::get)
    }
}

fn hide_if_rare(option: clap::Arg) -> clap::Arg {
    let is_common = COMMON_OPTIONS.contains(&option.get_id().as_str());
    option.hide_short_help(!is_common)
}

/// Adds the variable to the error for a wrong value, because clap names only the option.
fn name_variable(mut error: clap::Error, command: &clap::Command) -> clap::Error {
    let wrong = error.get(ContextKind::InvalidArg).map(ToString::to_string);
    let mut arguments = command.get_arguments();
    let argument = arguments.find(|argument| Some(argument.to_string()) == wrong);
    let variable = argument.and_then(clap::Arg::get_env);
    if let Some(variable) = variable.filter(|name| env::var_os(name).is_some()) {
        let tip = format!("the variable {} is set", variable.to_string_lossy());
        let tip = ContextValue::StyledStrs(vec![tip.into()]);
        error.insert(ContextKind::Suggested, tip);
    }
    error
}

fn is_ci() -> bool {
    env::var("CI").is_ok_and(|ci| !["", "0", "false"].contains(&&*ci))
}

fn cores() -> usize {
    available_parallelism().map_or(1, NonZeroUsize::get)
}

#[cfg(test)]
mod tests;
