//! Command lines and records of 9009a13, as a layer over `trellis up` and the event log. `--help` shows none of it.

mod filter;
mod fold;
mod history;
mod mdbx;
mod record;
mod status;
mod tables;
mod views;

pub(super) use history::{HistoryOptions, history};
pub(super) use status::complete_status;
