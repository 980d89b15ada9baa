//! Crash states: what a crash at some moment of a running node would leave in its folder.
//!
//! The folder is the parent of the data folder, which is also the home of a local node. That of a command is its [copy](crate::CommandScope::copy).

use std::{
    collections::BTreeSet,
    ffi::OsString,
    path::PathBuf,
    time::{Duration, Instant},
};

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};

use crate::{CallCount, Loss, PastCalls, Undone, model::side};

/// What a recording saves, beside the states of kills.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Recording {
    /// Chooses the later calls, and the torn and reordered writes.
    pub seed: u64,
    /// Whether it also has the states of power losses.
    pub has_losses: bool,
    /// Whether some calls are held back for a moment, so that an early acknowledgement can leave.
    pub stalls: bool,
    /// Whether it is that of a start from a restored state. It then has no torn or reordered writes.
    pub is_recovery: bool,
    /// Every call gets states until saving them has taken this long. Later calls are sampled.
    #[serde(default)]
    pub complete_for: Duration,
}

/// The result of a recording.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Recorded {
    /// In their order. There is none if a state might not be one that a crash could leave.
    pub moments: Vec<Moment>,
    /// The calls since the last [list](crate::Supervisor::take_calls).
    pub calls: Vec<CallCount>,
    /// Why it has ended early.
    pub obstacle: Option<String>,
    /// The number of the calls that it has seen.
    pub total_calls: u64,
    /// Those of them that it has not left out.
    pub sampled_calls: u64,
    /// The files that were mapped for writing. A store to one of them is no call.
    pub mapped: BTreeSet<PathBuf>,
    /// What a command has done outside its folder.
    pub outside: OutsideChanges,
}

/// What a command has done outside its folder. Each set holds only the first paths.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct OutsideChanges {
    /// The existing files and folders that it has written, replaced, moved or deleted.
    pub changed: BTreeSet<PathBuf>,
    /// The new files that it has written and left behind.
    pub created: BTreeSet<PathBuf>,
    /// The paths that its private view did not let it change, although its user may.
    pub refused: BTreeSet<PathBuf>,
    /// The first rename or hard link that has failed only because the copy is a separate mount.
    pub crossing: Option<Crossing>,
}

/// A rename or a hard link between the folder of a command and another folder.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Crossing {
    /// The path outside the folder.
    pub outer: PathBuf,
    /// Whether the call was a hard link.
    pub is_link: bool,
}

/// A file or a symbolic link that differs between two states.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FileChange {
    /// The path from the folder. JSON cannot hold every `PathBuf`.
    pub path: OsString,
    /// `None` if the later state does not contain the path.
    pub content: Option<FileContent>,
}

/// Stands for the bytes of a file, or for the target of a symbolic link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FileContent {
    /// Equal for equal bytes, within the states of one supervisor.
    pub digest: u64,
    /// The length in bytes.
    pub size: u64,
    /// Whether the file is empty or contains only zeros.
    pub is_blank: bool,
}

/// A time just before or after a call, at which all threads of the node stood still.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Moment {
    /// Its name and path. Its count is its number among the calls of that name, from 1.
    pub call: CallCount,
    /// The new path of a rename that has succeeded.
    #[serde(default)]
    pub target: Option<PathBuf>,
    /// Whether the call had succeeded, instead of not having begun.
    pub is_after: bool,
    /// Whether the call had been held back.
    pub has_stalled: bool,
    /// When the node went on, by the monotonic clock.
    pub at: Duration,
    /// The state of a kill comes first.
    pub states: Vec<State>,
}

/// One kind of crash at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// No other state of its supervisor has it.
    pub number: usize,
    /// `None` for a kill.
    pub loss: Option<Loss>,
    /// Whether that kill has come within the write of its moment.
    pub is_cut: bool,
    /// It is the same for states with equal files, whatever their times are.
    pub content: u64,
}

/// How a state has come about.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Aftermath {
    /// The calls before its crash.
    pub calls: PastCalls,
    /// The effect of its power loss.
    pub undone: Option<Undone>,
}

/// The result of [`States::restore`](crate::States::restore).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Restored {
    /// With the effect of its power loss.
    Done(Option<Undone>),
    /// Nothing has changed. Another process has an id that the node had, and would seem to hold its lock file.
    IdInUse,
}

impl Moment {
    /// The place of the crash that leaves one of its states, such as `after it renames wal.tmp`.
    pub fn place_of(&self, state: &State) -> String {
        let side = side(state.is_cut, self.is_after);
        let CallCount { call, example, .. } = &self.call;
        format!("{side} it {call} {}", example.display())
    }

    /// Its time, or a few microseconds before that.
    pub fn instant(&self) -> Instant {
        const ERROR_MAX: Duration = Duration::from_micros(50);
        loop {
            let before = Instant::now();
            let age = monotonic_time().saturating_sub(self.at);
            // Otherwise this thread was preempted between the two clocks.
            if before.elapsed() <= ERROR_MAX {
                return before.checked_sub(age).unwrap_or(before);
            }
        }
    }
}

/// Unlike an [`Instant`], it can be sent to another process.
pub(crate) fn monotonic_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default()
}
