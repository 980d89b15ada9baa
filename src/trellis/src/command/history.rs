//! `trellis history`: leaders, node uptime, chains and reorgs of a run.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use trellis_report::{History, write_page};

use super::{
    OUT, StateArguments,
    console::{print_json, print_result},
    exit::{Failure, NOT_FOUND},
    legacy,
};

/// Shows the history of a run.
///
/// The leaders, the uptime of nodes and the chain heads of `trellis test`, `run` or `up`, also while it is running.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Run folder, or its name in the default folder [default: latest]
    #[arg(value_name = "RUN")]
    pub(super) run: Option<PathBuf>,
    /// Only scenarios with this in their file, line or name.
    #[arg(short, long, value_name = "TEXT")]
    pub(super) scenario: Option<String>,
    /// Writes JSON; times are in microseconds since the run began.
    #[arg(long, conflicts_with = "html")]
    pub(super) json: bool,
    /// Writes the report `run.html` in the run folder. Complete runs already have this page.
    #[arg(long, conflicts_with = "scenario")]
    pub(super) html: bool,
    #[command(flatten)]
    pub(super) legacy: legacy::HistoryOptions,
}

pub(crate) fn run(state: &StateArguments, arguments: &Arguments) -> Result<(), Failure> {
    let run = arguments.run.clone().unwrap_or_else(|| "latest".into());
    let folder = if run.is_dir() {
        run
    } else {
        let out = state.settings()?.out;
        out.unwrap_or_else(|| OUT.into()).join(run)
    };
    let Some(folder) = legacy::history(state, arguments, folder)? else {
        return Ok(());
    };
    if !folder.is_dir() {
        return Err(Failure::new(
            NOT_FOUND,
            format!(
                "there is no run in {}; specify the folder that the run printed",
                folder.display()
            ),
        ));
    }
    if arguments.html {
        return print_result(write_page(&folder)?.display());
    }
    let mut history = History::read(&folder)?;
    if let Some(wanted) = &arguments.scenario {
        history.attempts.retain(|it| it.title().contains(wanted));
    }
    if arguments.json {
        print_json(&json!(history))
    } else {
        print_result(history)
    }
}
