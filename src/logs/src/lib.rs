//! The logs of nodes, on any backend.
//!
//! Each node has one log, [`node_log`], to which [`LogFiles`] appends the files that the node writes by itself.
//! A [`LogReader`] finds its alarms and its first error, and a [`Scan`] searches it for a text.

mod alarms;
mod level;
mod log_files;
pub mod node_log;
mod own_words;
mod panics;
mod reader;
mod scan;

pub use alarms::{AlarmPatternError, LogAlarms};
pub use level::{Severity, severity};
pub use log_files::{
    FileSource, FoundFile, LOST_FILE, LogFiles, Search, Selection, UNFINISHED, copy_new_lines,
    files_in_archive, named_logs, naming_advice, unnamed_logs, unread_reason,
};
pub use node_log::LogTail;
pub use own_words::{words_of_alarm, words_of_report};
pub use reader::{ALARMS_MAX, ExcerptPart, LogDigest, LogReader, contains_any};
pub use scan::{Finding, Scan, Scope, has_since_start, quoted_line};
