//! `trellis history`: leaders, node uptime, chains and reorgs of a run.

mod mdbx;
mod record;
mod views;

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use trellis_report::{History, write_page};

use self::record::Record;
use super::{
    OUT, StateArguments,
    console::{print_json, print_result},
    exit::{Failure, NOT_FOUND},
};

/// Shows the history of a run.
///
/// The leaders, the uptime of nodes and the chain heads of `trellis test`, `run` or `up`, also while it is running.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Run folder, or its name in the default folder [default: latest]
    #[arg(value_name = "RUN")]
    run: Option<PathBuf>,
    /// Only scenarios with this in their file, line or name.
    #[arg(short, long, value_name = "TEXT")]
    scenario: Option<String>,
    /// Writes JSON; times are in microseconds since the run began.
    #[arg(long, conflicts_with = "html")]
    json: bool,
    /// Writes the report `run.html` in the run folder. Complete runs already have this page.
    #[arg(long, conflicts_with = "scenario")]
    html: bool,
}

pub(crate) fn run(state: &StateArguments, arguments: &Arguments) -> Result<(), Failure> {
    let run = arguments.run.clone().unwrap_or_else(|| "latest".into());
    let folder = if run.is_dir() {
        run
    } else {
        let out = state.settings()?.out;
        out.unwrap_or_else(|| OUT.into()).join(run)
    };
    let folder = match Record::open(&folder)? {
        None => folder,
        Some(Record::Run(run)) => run,
        Some(Record::Views(_)) if arguments.html || arguments.scenario.is_some() => {
            return Err(Failure::usage(format!(
                "the record in {} has no events for --html and --scenario; leave the option out",
                folder.display()
            )));
        }
        Some(Record::Views(whole)) => return print_json(&whole),
    };
    if !folder.is_dir() {
        let folder = folder.display();
        let text = format!("there is no run in {folder}; specify the folder that the run printed");
        return Err(Failure::new(NOT_FOUND, text));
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
