//! Command lines and records of 9009a13, as a layer over `trellis up` and the event log. `--help` shows none of it.

mod filter;
mod fold;
mod follow;
mod history;
mod mdbx;
mod record;
mod run;
mod status;
mod tables;
mod views;
mod wire;

use std::{env, ffi::OsString};

pub(super) use history::{HistoryOptions, history};
pub(super) use run::{RunOptions, run};
pub(super) use status::complete_status;
pub(super) use wire::speaks_bitcoin;

/// The arguments of this process, with `trellis help COMMAND` as `trellis COMMAND --help`.
pub(super) fn arguments() -> Vec<OsString> {
    let mut arguments: Vec<OsString> = env::args_os().collect();
    if arguments.get(1).is_some_and(|first| first == "help") {
        arguments.remove(1);
        arguments.push("--help".into());
    }
    arguments
}
