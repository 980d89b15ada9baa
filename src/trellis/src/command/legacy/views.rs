//! The views of a record, and how they are read from the store that 9009a13 wrote.

use std::{collections::BTreeMap, io, path::Path};

use clap::ValueEnum;
use serde::Deserialize;
use serde_json::Value;

use super::mdbx::{Entry, Snapshot};

/// How often a store is read while its writer changes it.
const READS_MAX: usize = 20;

/// A kind of view, in the order in which they are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum View {
    #[value(name = "leader_history", alias = "leaders")]
    Leaders,
    #[value(name = "node_uptime", alias = "nodes")]
    Nodes,
    Heads,
    Reorgs,
    #[value(name = "sync_lag", alias = "lag")]
    Lag,
}

impl View {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Leaders => "leader_history",
            Self::Nodes => "node_uptime",
            Self::Heads => "heads",
            Self::Reorgs => "reorgs",
            Self::Lag => "sync_lag",
        }
    }

    /// The member that orders it by time; other views are ordered by id.
    pub(super) fn time(self) -> Option<&'static str> {
        match self {
            Self::Leaders => Some("from_ms"),
            Self::Reorgs => Some("at_ms"),
            Self::Nodes | Self::Heads | Self::Lag => None,
        }
    }
}

/// One entry of a view.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Row {
    #[serde(skip)]
    pub(super) id: String,
    #[serde(rename = "v")]
    pub(super) view: Value,
    /// The last event that changed it; known only in a store.
    #[serde(rename = "s")]
    pub(super) last_seq: Option<u64>,
    /// The number of events that changed it; known only in a store.
    #[serde(rename = "n")]
    pub(super) applied: Option<u64>,
}

/// Everything that was recorded.
#[derive(Debug, Default)]
pub(super) struct Views {
    /// The entries of each view, in the order of their ids.
    pub(super) rows: BTreeMap<View, Vec<Row>>,
    /// The view `record`, with `seen_ms`, `ended_ms` and `gaps`.
    pub(super) itself: Value,
}

impl Views {
    /// Reads the store in `file` without a lock.
    pub(super) fn read(file: &Path, is_live: bool) -> io::Result<Self> {
        let retries = if is_live { READS_MAX } else { 0 };
        let found = (0..retries).find_map(|_| Self::read_once(file).ok());
        found.map_or_else(|| Self::read_once(file), Ok)
    }

    fn read_once(file: &Path) -> io::Result<Self> {
        let store = Snapshot::open(file)?;
        let itself = rows(&store, "record")?.pop().unwrap_or_default().view;
        let all = View::value_variants().iter();
        let rows = all.map(|view| Ok((*view, rows(&store, view.name())?)));
        Ok(Self {
            rows: rows.collect::<io::Result<_>>()?,
            itself,
        })
    }
}

/// The entries of the served generation of `view`.
fn rows(store: &Snapshot, view: &str) -> io::Result<Vec<Row>> {
    let mut generations = table(store, "a")?.into_iter();
    let Some((_, generations)) = generations.find(|(key, _)| key == view.as_bytes()) else {
        return Ok(Vec::new());
    };
    let served = &serde_json::from_slice::<Value>(&generations)?["served"];
    let entries = table(store, &format!("v|{view}@{served}"))?;
    let row = |(key, value): Entry| {
        let key = String::from_utf8_lossy(&key);
        // The only tenant is the run.
        let id = key.split_once(':').map_or(&*key, |(_, id)| id);
        Ok(Row {
            id: id.replace("%3A", ":").replace("%25", "%"),
            ..serde_json::from_slice(&value)?
        })
    };
    entries.into_iter().map(row).collect()
}

/// Tables were reused after a rebuild: the table `d` maps the name in the file to the current one.
fn table(store: &Snapshot, name: &str) -> io::Result<Vec<Entry>> {
    let (directory, name) = (store.entries(b"d")?, name.as_bytes());
    match directory.iter().find(|(_, current)| current == name) {
        Some((stored, _)) => store.entries(stored),
        None if directory.iter().any(|(stored, _)| stored == name) => Ok(Vec::new()),
        None => store.entries(name),
    }
}
