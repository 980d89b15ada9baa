//! The settings of a supervisor, and its reports.

use std::{collections::BTreeSet, fmt, ops::Range, path::PathBuf, str::FromStr, time::Duration};

use serde::{Deserialize, Serialize};

/// The system calls that a supervisor intercepts. The default is none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scope {
    /// The data folder as the node sees it, for power loss and sync faults. It need not exist yet.
    pub data: Option<PathBuf>,
    /// Set if the node is a single command, which runs on a copy of the data folder.
    pub command: Option<CommandScope>,
    /// Whether the parent of the data folder belongs to the node, so that it has crash points and disk faults too.
    pub has_home: bool,
    /// Whether the wall clock can be set.
    pub clock: bool,
    /// Whether no power loss will follow. The contents of files are then not followed, which is faster, and the node may use AIO and `io_uring`.
    pub keeps_power: bool,
}

/// The folders of a command that runs in a private view of the file system.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandScope {
    /// The folder that is mounted over the data folder. States are those of this folder.
    pub copy: PathBuf,
    /// The `TMPDIR` of the command, if files can normally be moved from there to the data folder.
    /// It must be on the file system of the copy.
    pub temporary: Option<PathBuf>,
    /// Changes below these paths are not [reported](crate::OutsideChanges).
    pub ignored: Vec<PathBuf>,
}

impl Scope {
    /// Intercepts writes and syncs if there is a `data` folder, and wall clocks if `clock` is set.
    pub fn new(data: Option<PathBuf>, clock: bool) -> Self {
        Self {
            data,
            clock,
            ..Self::default()
        }
    }
}

/// The behaviour of syncs and synchronous writes in the data folder.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Syncs {
    /// They run at once.
    #[default]
    Normal,
    /// Each one waits this long before it runs. Other threads continue.
    Slow(Duration),
    /// They fail with `EIO`. What they should have stored is dropped, until it is written again.
    Failing,
}

/// Which of the unsynced writes a power loss takes. The numbers are seeds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Loss {
    /// All of them, and the changes of names and sizes that no sync has followed.
    #[default]
    All,
    /// All of them, while the names and sizes are kept.
    KeptNames,
    /// All from some point on, which lies at a multiple of 512 bytes within a write if it can.
    Torn(u64),
    /// Some of their pages, in any files.
    Reordered(u64),
}

impl Loss {
    /// What follows the words `power loss` for it, such as ` with torn writes`.
    #[doc(hidden)]
    pub fn qualifier(self) -> &'static str {
        match self {
            Self::All => "",
            Self::KeptNames => " with kept names",
            Self::Torn(_) => " with torn writes",
            Self::Reordered(_) => " with reordered writes",
        }
    }
}

/// The effect of a power loss. Paths are sorted, and relative to the data folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undone {
    /// The files that lost writes.
    pub files: Vec<UndoneFile>,
    /// The age of the oldest unsynced write to these files, when the power was cut.
    pub oldest: Option<Duration>,
    /// Files that were mapped writably, and have too much data for their stores to be undone.
    pub mapped: Vec<PathBuf>,
    /// Files that may have kept unsynced writes: the `mapped` ones, and those whose earlier content could not be saved.
    pub incomplete: Vec<PathBuf>,
    /// The names whose creation, rename or deletion was undone.
    pub names: Vec<PathBuf>,
    /// The number of writes to the data folder since the supervisor started.
    pub writes: u64,
    /// If some unsynced writes have survived: what has become of those of each file.
    pub ranges: Vec<UnsyncedRanges>,
}

/// The unsynced bytes of one file after a torn or reordered loss. The ranges are sorted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsyncedRanges {
    /// Its path, relative to the data folder.
    pub path: PathBuf,
    /// Those that have reached the disk.
    pub kept: Vec<Range<u64>>,
    /// Those that have not.
    pub dropped: Vec<Range<u64>>,
    /// The size of the file afterwards. Dropped bytes within it have their earlier content, or are zero.
    pub size: u64,
}

/// What a supervisor could not follow.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct BlindSpots {
    /// The system calls that it has refused.
    pub refused: BTreeSet<String>,
    /// Those that it has let through, and whose further work it cannot see.
    pub unseen: BTreeSet<String>,
    /// [`Undone::incomplete`] of the last power loss.
    pub incomplete: Vec<PathBuf>,
}

/// A file that lost writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoneFile {
    /// Its path, relative to the data folder.
    pub path: PathBuf,
    /// The bytes that were cut off its end or changed back.
    pub bytes: u64,
    /// Whether it had replaced other content, by a rename or `O_TRUNC`. ext4 often writes such a file back early.
    pub is_replacement: bool,
}

/// What a call does to a file or folder. A search tries them in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FileCall {
    /// Its path is that of its source.
    Renames,
    /// A file or a folder.
    Deletes,
    /// A file, a folder or a link.
    Creates,
    /// A truncation or an allocation.
    Resizes,
    /// A sync of all files has the path `.`, as has one of the data folder.
    Syncs,
    /// Also a copy within the kernel.
    Writes,
}

impl FileCall {
    const WORDS: [(Self, &str); 6] = [
        (Self::Renames, "renames"),
        (Self::Deletes, "deletes"),
        (Self::Creates, "creates"),
        (Self::Resizes, "resizes"),
        (Self::Syncs, "syncs"),
        (Self::Writes, "writes"),
    ];
}

impl fmt::Display for FileCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::WORDS[*self as usize].1)
    }
}

impl FromStr for FileCall {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::WORDS.iter().find(|(_, word)| *word == text);
        found.map(|(call, _)| *call).ok_or_else(|| {
            let known = Self::WORDS.map(|(_, word)| word).join(", ");
            format!("unknown file call {text:?}; expected one of: {known}")
        })
    }
}

/// A moment in the work of a node, and what happens to it then.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CrashPoint {
    /// The kind of the call.
    pub call: FileCall,
    /// A glob for its path in the data folder. `*` also matches `/`.
    pub pattern: String,
    /// Whether the call has succeeded then, instead of not having begun.
    pub is_after: bool,
    /// Whether a write is cut short at a page, as by a kill within it. It needs `is_after`, and waits for a write of several pages.
    pub is_within: bool,
    /// The number of the call among the matching ones of all threads, from 1.
    pub nth: u32,
    /// What happens.
    pub action: PointAction,
}

impl CrashPoint {
    /// A crash before the next such call.
    pub fn new(call: FileCall, pattern: String) -> Self {
        Self {
            call,
            pattern,
            is_after: false,
            is_within: false,
            nth: 1,
            action: PointAction::Crash,
        }
    }

    /// `before`, `while` or `after`.
    pub fn side(&self) -> &'static str {
        side(self.is_within, self.is_after)
    }
}

/// The word for a time relative to a call.
pub(crate) fn side(is_within: bool, is_after: bool) -> &'static str {
    match (is_within, is_after) {
        (true, _) => "while",
        (false, true) => "after",
        (false, false) => "before",
    }
}

/// As in a step, without the action.
impl fmt::Display for CrashPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (call, pattern, nth) = (self.call, &self.pattern, self.nth);
        let side = self.side();
        let suffix = match (nth % 10, nth % 100) {
            _ if nth == 1 => return write!(f, "{side} it next {call} \"{pattern}\""),
            (_, 11..=13) => "th",
            (1, _) => "st",
            (2, _) => "nd",
            (3, _) => "rd",
            _ => "th",
        };
        write!(
            f,
            "{side} it {call} \"{pattern}\" for the {nth}{suffix} time"
        )
    }
}

/// What a supervisor does from a crash point on, until that is disarmed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum PointAction {
    /// It holds that thread, and each that writes anywhere, so that the node can be killed there.
    Crash,
    /// It holds that thread, and each with a call in the data folder. Sockets work.
    Stall,
    /// It holds only that thread.
    Hold,
    /// It holds none, and sets [`Syncs::Failing`], which outlasts the point.
    FailSyncs,
    /// It holds none, and lets that one call fail with `ENOSPC`.
    FailWrite,
}

/// How often a node has made the calls of one name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallCount {
    /// Their kind.
    pub call: FileCall,
    /// Their paths, with `*` for each number.
    pub pattern: String,
    /// The first of those paths.
    pub example: PathBuf,
    /// Their number.
    pub count: u64,
}

impl CallCount {
    /// One with these fields.
    pub fn new(call: FileCall, pattern: String, example: PathBuf, count: u64) -> Self {
        Self {
            call,
            pattern,
            example,
            count,
        }
    }
}

/// Evidence that a node has seen its wrong clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockReport {
    /// The number of wall-clock reads since the clock was last set.
    pub reads: u64,
    /// The programs that saw the true clock, each with the reason.
    pub unpatched: Vec<String>,
}
