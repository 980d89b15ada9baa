//! The settings of a supervisor, and its reports.

use std::{path::PathBuf, time::Duration};

use serde::{Deserialize, Serialize};

/// The system calls that a supervisor intercepts. The default is none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Scope {
    /// The data folder as the node sees it, for power loss and sync faults. It need not exist yet.
    pub data: Option<PathBuf>,
    /// Whether the wall clock can be set.
    pub clock: bool,
}

impl Scope {
    /// Intercepts writes and syncs if there is a `data` folder, and wall clocks if `clock` is set.
    pub fn new(data: Option<PathBuf>, clock: bool) -> Self {
        Self { data, clock }
    }
}

/// The behaviour of syncs in the data folder.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Syncs {
    /// They run at once.
    #[default]
    Normal,
    /// Each one waits this long before it runs. Other threads continue.
    Slow(Duration),
    /// They fail with `EIO`, and make nothing durable.
    Failing,
}

/// The effect of a power loss. Paths are sorted, and relative to the data folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Undone {
    /// The files that lost writes.
    pub files: Vec<UndoneFile>,
    /// The age of the oldest unsynced write to these files, when the power was cut.
    pub oldest: Option<Duration>,
    /// Files that were kept whole, because of `O_SYNC`, `O_DSYNC`, `O_DIRECT` or `RWF_DSYNC`.
    pub exempt: Vec<PathBuf>,
    /// Files that were mapped writably. Stores through a mapping are not undone.
    pub mapped: Vec<PathBuf>,
    /// The number of writes to the data folder since the supervisor started.
    pub writes: u64,
}

/// A file that lost writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct UndoneFile {
    /// Its path, relative to the data folder.
    pub path: PathBuf,
    /// The bytes that were cut off its end or changed back.
    pub bytes: u64,
}

/// Evidence that a node has seen its wrong clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClockReport {
    /// The number of wall-clock reads since the clock was last set.
    pub reads: u64,
    /// The programs that saw the true clock, each with the reason.
    pub unpatched: Vec<String>,
}
