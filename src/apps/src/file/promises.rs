//! The table `[promises]`, from which `trellis explore` makes its standard scenarios. The search knows the words in it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{AppFile, source::Source};

/// What a system promises.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Promises {
    /// The cluster, as in the step `a cluster of ..`, such as "3 nodes" or "1 primary and 2 standby nodes".
    pub cluster: String,
    /// The kinds of random faults under which it loses no acknowledged write, such as "kills", "power losses" and "partitions".
    pub survives: Vec<String>,
    /// What its clients see: "linearizable", an isolation level such as "serializable", "consistent logs" or "no doubled messages".
    pub consistency: Option<String>,
    /// The requests during which it survives a crash, such as a flush or a vacuum: names from `[requests]`, or requests such as "POST /compact".
    #[serde(default)]
    pub during: Vec<String>,
    /// The crash points whose failure is known, as for `--skip`, such as "creates postmaster.pid".
    #[serde(default)]
    pub skip: Vec<String>,
    /// The size of the largest value that the search writes, in KiB; 0 for only small ones. By default 20, if the store takes that.
    pub largest_value_kib: Option<u32>,
    /// Whether a key keeps its first value, so that the search must not overwrite or delete any.
    #[serde(default)]
    pub write_once: bool,
    /// Whether it survives those faults only while a majority of its nodes stays up.
    #[serde(default)]
    pub needs_majority: bool,
    /// Whether the file cannot start a cluster of one node.
    #[serde(default)]
    pub needs_peers: bool,
    /// Whether it survives power losses on a file system that keeps only what POSIX promises, such as a name only after a sync of its folder.
    #[serde(default)]
    pub strict_disks: bool,
    /// The file and the line of the table, for the messages of the search.
    #[serde(skip_deserializing)]
    #[schemars(skip)]
    pub(super) place: String,
}

impl Promises {
    pub(super) fn of(source: &Source) -> Option<Self> {
        let table = source.raw.promises.as_ref()?;
        let (file, text, span) = source.locate(table.span());
        let line = text[..span.start].matches('\n').count() + 1;
        Some(Self {
            place: format!("{}:{line}", file.display()),
            ..table.get_ref().clone()
        })
    }
}

impl AppFile {
    /// Its table `[promises]`.
    #[doc(hidden)]
    pub fn promises(&self) -> Option<&Promises> {
        self.promises.as_ref()
    }
}
