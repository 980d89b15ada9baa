//! The format version of a ledger: a first line such as `{"version":2}`.
//!
//! A ledger without it has version 1. That is the current one, so this program writes none.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader},
    path::Path,
};

use serde_json::Value;
use trellis_domain::RunId;

use super::{LedgerError, failed, runs};

const VERSION: u64 = 1;

/// The runs in `state` whose ledgers a later release wrote, each with the reason to refuse it.
///
/// [`known_runs`](super::known_runs) never lists them as abandoned, so nothing of them is removed.
pub fn newer_runs(state: &Path) -> Vec<(RunId, LedgerError)> {
    // `known_runs` reports a folder that cannot be listed.
    let entries = fs::read_dir(runs(state)).into_iter().flatten().flatten();
    let newer = entries.filter_map(|entry| {
        let name = entry.file_name();
        let run = name.to_str()?.strip_suffix(".jsonl")?.parse().ok()?;
        Some((run, check(&entry.path()).err()?))
    });
    let mut newer: Vec<(RunId, LedgerError)> = newer.collect();
    newer.sort_by(|(a, _), (b, _)| a.cmp(b));
    newer
}

/// Refuses a ledger of a later version. Other problems are left to the reader of its entries.
pub(super) fn check(path: &Path) -> Result<(), LedgerError> {
    let file = File::open(path).ok();
    let first = file.and_then(|file| BufReader::new(file).lines().next()?.ok());
    match first.as_deref().and_then(marker) {
        Some(found) if found > VERSION => {
            let text = format!(
                "it has format version {found}, but this program reads up to version {VERSION}; upgrade Trellis"
            );
            let newer = io::Error::new(io::ErrorKind::Unsupported, text);
            Err(failed("read", path)(newer))
        }
        _ => Ok(()),
    }
}

/// Whether `line` marks a version that this program reads.
pub(super) fn is_known_marker(line: &str) -> bool {
    marker(line).is_some_and(|found| found <= VERSION)
}

fn marker(line: &str) -> Option<u64> {
    serde_json::from_str::<Value>(line).ok()?["version"].as_u64()
}
