//! Reads the log of one node incrementally, and summarises it.

mod times;

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    os::unix::fs::MetadataExt as _,
    path::Path,
    time::Instant,
};

pub use self::times::ExcerptPart;
use self::times::LogTimes;
use crate::{
    LOST_FILE, LogAlarms, UNFINISHED,
    level::first_error,
    node_log::{self, Marker, line_at},
    panics::PANIC,
};

/// The number of bytes per read.
const CHUNK_BYTES: usize = 1 << 20;
const CHUNK_BYTES_MIN: usize = 16 << 10;
/// The number of bytes at the beginning of a log that identify it; longer than a line with its time.
const HEAD_BYTES: u64 = 256;
/// Longer lines are split.
const LINE_BYTES_MAX: usize = 64 << 10;
/// The maximum number of alarms of a node; the first ones are kept.
pub const ALARMS_MAX: usize = 5;
/// The maximum number of lines of an alarm.
const ALARM_LINES_MAX: usize = 8;
/// The maximum number of characters of a line.
const LINE_CHARS_MAX: usize = 300;

/// The beginning of a stack trace of Python, whose message is in its last line.
const TRACEBACK: &str = "Traceback (";

/// The summary of a node's log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogDigest {
    /// Panics and alarms, each with the lines that belong to it.
    pub alarms: Vec<Vec<String>>,
    /// The first line that reports an error.
    pub first_error: Option<String>,
    /// The last line with text.
    pub last_line: Option<String>,
    /// Why the log could not be read to its end.
    pub unreadable: Option<String>,
}

/// The read position in a log, and its summary.
#[derive(Debug, Default)]
pub struct LogReader {
    /// Kept open, so that a new log cannot get its inode number, and a removed one can still be read.
    file: Option<File>,
    /// The first bytes, which change if the log is truncated and grows again.
    head: Vec<u8>,
    position: u64,
    times: LogTimes,
    /// The beginning of an incomplete line.
    partial: Vec<u8>,
    /// Whether the next line may belong to the last alarm.
    pub is_open: bool,
    /// The number of alarms before the latest start.
    pub earlier: usize,
    /// The number of recorded alarms.
    pub recorded: usize,
    /// Alarms with one of these texts do not count towards the maximum.
    allowed: Vec<String>,
    /// Whether new alarms are dropped, because a fault explains them.
    pub is_excused: bool,
    /// Whether the node is being stopped, so that its further lines explain no failure.
    is_ending: bool,
    /// What the log has shown so far.
    pub digest: LogDigest,
    /// Whether an alarm of the application may have been lost with a named log file.
    pub has_lost_file: bool,
    /// Whether only `alarms.fail` counts, because the file may be data.
    pub ignores_panics: bool,
    /// The readers of the log files that the application does not name.
    pub unnamed: BTreeMap<String, Self>,
}

impl LogReader {
    /// Drops the alarms so far.
    pub fn forget_alarms(&mut self) {
        self.digest.alarms.clear();
        self.is_open = false;
        self.earlier = 0;
        self.recorded = 0;
    }

    /// Reads what is new in the log at `path`, and an unfinished line too if this read `is_last`. Blocks.
    pub fn update(&mut self, path: &Path, alarms: &LogAlarms, is_last: bool) {
        let earlier = self.digest.alarms.len();
        self.read_to_end(path, alarms, is_last);
        if self.is_excused {
            self.digest.alarms.truncate(earlier);
            self.is_open = false;
        }
    }

    /// Keeps the first error and the last line as they are now. Later alarms still count.
    pub fn note_teardown(&mut self) {
        let unfinished = node_log::without_escapes(&self.partial).to_vec();
        self.note_last_line(&String::from_utf8_lossy(&unfinished));
        self.is_ending = true;
    }

    fn read_to_end(&mut self, path: &Path, alarms: &LogAlarms, is_last: bool) {
        let began = Instant::now();
        let result = self.read_new(path, alarms);
        self.times.previous_read = Some(began);
        self.digest.unreadable = result.err().map(|error| error.to_string());
        if is_last {
            let partial = std::mem::take(&mut self.partial);
            self.scan(&partial, alarms);
            self.is_open = false;
        }
    }

    /// The beginning and the end of what was read; none if there was no log.
    ///
    /// # Errors
    /// A log that cannot be read.
    pub fn excerpt(&self) -> io::Result<Option<Vec<ExcerptPart>>> {
        let excerpt = self.file.as_ref().map(|file| self.times.excerpt(file));
        excerpt.transpose()
    }

    /// Reads the log again if the digest is full and all its alarms are `allowed`: a later one may not be.
    pub fn find_hidden_alarms(&mut self, path: &Path, alarms: &LogAlarms, allowed: &[String]) {
        let found = &mut self.digest.alarms;
        if found.len() < ALARMS_MAX || !found.iter().all(|alarm| contains_any(alarm, allowed)) {
            return;
        }
        let mut again = Self {
            allowed: allowed.to_vec(),
            ignores_panics: self.ignores_panics,
            ..Self::default()
        };
        again.update(path, alarms, true);
        let hidden = again.digest.alarms.into_iter();
        found.extend(hidden.filter(|alarm| !contains_any(alarm, allowed)));
        self.digest.unreadable = again.digest.unreadable;
    }

    /// Opens the log. If it has been replaced, alarms in the old one do not count.
    fn open(&mut self, path: &Path) -> io::Result<Option<File>> {
        let identity = |file: &File| file.metadata().map(|it| (it.dev(), it.ino()));
        if let Some(file) = node_log::unless_missing(File::open(path))? {
            if let Some(old) = &self.file
                && identity(old)? != identity(&file)?
            {
                *self = Self::default();
            }
            self.file = Some(file);
        }
        self.file.as_ref().map(File::try_clone).transpose()
    }

    fn read_new(&mut self, path: &Path, alarms: &LogAlarms) -> io::Result<()> {
        let Some(mut file) = self.open(path)? else {
            return Ok(());
        };
        let length = file.metadata()?.len();
        let mut head = Vec::new();
        file.rewind()?;
        (&mut file).take(HEAD_BYTES).read_to_end(&mut head)?;
        if length < self.position || !head.starts_with(&self.head) {
            // For example by `> /dev/stderr` in a script. The marker tells searches that the log is incomplete.
            node_log::mark(path, Marker::LeftOut(self.position))?;
            (self.position, self.is_open) = (0, false);
            self.partial.clear();
            self.times = LogTimes::default();
        } else if length == self.position {
            return Ok(());
        }
        self.head = head;
        file.seek(SeekFrom::Start(self.position))?;
        // Most reads find a few lines, and clearing a whole chunk would take longer than scanning them.
        let new = usize::try_from(length - self.position).unwrap_or(CHUNK_BYTES);
        let mut chunk = vec![0; new.clamp(CHUNK_BYTES_MIN, CHUNK_BYTES)];
        loop {
            let read = file.read(&mut chunk)?;
            if read == 0 {
                self.times.note(self.position, file.metadata()?.modified()?);
                return Ok(());
            }
            self.position += read as u64;
            self.partial.extend_from_slice(&chunk[..read]);
            let whole = match node_log::complete_lines(&self.partial) {
                0 if self.partial.len() > LINE_BYTES_MAX => self.partial.len(),
                0 => continue,
                whole => whole,
            };
            let rest = self.partial.split_off(whole);
            let lines = std::mem::replace(&mut self.partial, rest);
            self.scan(&lines, alarms);
        }
    }

    /// Searches complete lines.
    fn scan(&mut self, lines: &[u8], alarms: &LogAlarms) {
        for (output, marker) in node_log::parts(lines) {
            self.scan_output(output, alarms);
            self.has_lost_file |= marker == Some(LOST_FILE) && !alarms.fails.is_empty();
            if let Some(Marker::Start(_)) = marker {
                self.is_open = false;
                self.earlier = self.digest.alarms.len();
            }
        }
    }

    fn scan_output(&mut self, lines: &[u8], alarms: &LogAlarms) {
        let lines = node_log::without_escapes(lines);
        let text = String::from_utf8_lossy(&lines);
        let mut rest = self.continue_alarm(&text, alarms);
        while let Some((before, line, after)) = next_alarm(rest, alarms) {
            self.find_first_error(before);
            rest = after;
            // The rest of an unfinished line may allow it.
            if line.ends_with(UNFINISHED)
                || self.ignores_panics && !alarms.is_declared(line)
                || alarms.is_allowed(line)
            {
                continue;
            }
            self.digest
                .alarms
                .retain(|alarm| !contains_any(alarm, &self.allowed));
            if self.digest.alarms.len() < ALARMS_MAX {
                self.digest.alarms.push(vec![shown(line)]);
                self.is_open = line.starts_with(TRACEBACK)
                    || PANIC.find(line).is_some_and(|found| found.start() == 0);
                rest = self.continue_alarm(rest, alarms);
            }
        }
        self.find_first_error(rest);
        self.note_last_line(&text);
    }

    fn note_last_line(&mut self, text: &str) {
        let last = text.lines().rfind(|line| !line.trim().is_empty());
        if let Some(last) = last.filter(|_| !self.is_ending) {
            self.digest.last_line = Some(shown(last));
        }
    }

    /// Adds the lines that belong to the last alarm: indented ones and the first other one. An allowed one withdraws the alarm. Returns the rest.
    fn continue_alarm<'a>(&mut self, text: &'a str, alarms: &LogAlarms) -> &'a str {
        let mut rest = text;
        while self.is_open && !rest.is_empty() {
            let (line, after) = rest.split_once('\n').unwrap_or((rest, ""));
            let is_indented = line.starts_with(char::is_whitespace) && !line.trim().is_empty();
            self.is_open = is_indented || line.starts_with(TRACEBACK);
            if line.trim().is_empty() || PANIC.is_match(line) {
                return rest;
            }
            if let Some(alarm) = self.digest.alarms.last_mut() {
                // Unless the alarm announces its message, a line without indentation may be about something else.
                let is_part = self.is_open || alarm[0].ends_with(':');
                if is_part && alarms.is_allowed(line.trim_end()) {
                    self.digest.alarms.pop();
                    self.is_open = false;
                    return after;
                }
                alarm.push(shown(line));
                // The last line of a long alarm contains its message.
                if alarm.len() > ALARM_LINES_MAX {
                    alarm.remove(1);
                }
            }
            rest = after;
        }
        rest
    }

    /// Searches the `text` between two alarms.
    fn find_first_error(&mut self, text: &str) {
        if self.digest.first_error.is_none() && !self.is_ending {
            self.digest.first_error = first_error(text).map(shown);
        }
    }
}

/// Whether a line of an alarm contains one of `texts`.
pub fn contains_any(alarm: &[String], texts: &[String]) -> bool {
    texts
        .iter()
        .any(|text| alarm.iter().any(|line| line.contains(text)))
}

/// The text before the next alarm, the line of the alarm, and the text after it.
fn next_alarm<'a>(text: &'a str, alarms: &LogAlarms) -> Option<(&'a str, &'a str, &'a str)> {
    if alarms.fails.is_empty() {
        return Some(line_at(text, PANIC.find(text)?.start()));
    }
    // Line by line, because the patterns of an application may have anchors.
    let mut position = 0;
    for ended in text.split_inclusive('\n') {
        let line = ended.trim_end_matches(['\r', '\n']);
        if PANIC.is_match(line) || alarms.is_declared(line) {
            return Some((&text[..position], line, &text[position + ended.len()..]));
        }
        position += ended.len();
    }
    None
}

/// A line without control characters.
fn shown(line: &str) -> String {
    let printable = line
        .trim_end()
        .chars()
        .filter(|c| !c.is_control() || *c == '\t');
    let mut text: String = printable.clone().take(LINE_CHARS_MAX).collect();
    if printable.count() > LINE_CHARS_MAX {
        text.push_str(" ..");
    }
    text
}
