//! Reads the logs of nodes while they run, to find panics, alarms and the lines for failure reports.
//!
//! The backend writes the files (see `ClusterRequest::logs`).

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
    time::Duration,
};

use regex::Regex;
use tokio::time::{MissedTickBehavior, interval};
use trellis_bootstrap::{LogAlarms, is_disk_full, log_file};
use trellis_domain::NodeName;
use trellis_report::ClusterEvent;

use crate::{
    Journal,
    panics::{ERROR, PANIC},
};

/// The interval between reads.
const READ_EVERY: Duration = Duration::from_millis(250);
/// The number of bytes per read.
const CHUNK_BYTES: usize = 1 << 20;
/// The number of bytes at the beginning of a log that identify it; longer than a line with its time.
const HEAD_BYTES: u64 = 256;
/// Longer lines are split.
const LINE_BYTES_MAX: usize = 64 << 10;
/// The maximum number of alarms of a node; the first ones are kept.
const ALARMS_MAX: usize = 5;
/// The maximum number of lines of an alarm.
const ALARM_LINES_MAX: usize = 8;
/// The maximum number of characters of a line.
const LINE_CHARS_MAX: usize = 300;
/// After the scenario, a log is cut to this many bytes at its beginning and end.
const KEPT_BYTES: (u64, u64) = (4 << 20, 12 << 20);

/// The logs of the nodes of a cluster. Cheap to clone; clones share the results.
#[derive(Debug, Clone)]
pub(crate) struct NodeLogs {
    folder: PathBuf,
    alarms: Arc<LogAlarms>,
    readers: Arc<Mutex<BTreeMap<NodeName, LogReader>>>,
    /// Why logs may be incomplete or unread, such as a disk that was full at some time.
    failure: Arc<OnceLock<String>>,
}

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
struct LogReader {
    /// The first bytes, which distinguish a new log from an old one of the same name; inode numbers are reused.
    head: Vec<u8>,
    position: u64,
    /// The beginning of an incomplete line.
    partial: Vec<u8>,
    /// Whether the next line may belong to the last alarm.
    is_open: bool,
    /// The number of recorded alarms.
    recorded: usize,
    /// Alarms with one of these texts do not count towards the maximum.
    allowed: Vec<String>,
    digest: LogDigest,
}

impl NodeLogs {
    /// The logs in `folder`, and the alarm patterns of the application.
    pub(crate) fn new(folder: PathBuf, alarms: LogAlarms) -> Self {
        Self {
            folder,
            alarms: Arc::new(alarms),
            readers: Arc::default(),
            failure: Arc::default(),
        }
    }

    fn readers(&self) -> MutexGuard<'_, BTreeMap<NodeName, LogReader>> {
        self.readers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the logs and records alarms until the future is dropped.
    pub(crate) async fn follow(self, journal: Journal) {
        let mut ticks = interval(READ_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            self.blocking(|logs| logs.read_all(false)).await;
            self.record_alarms(&journal, false);
        }
    }

    /// Records new alarms. An alarm that may still get lines waits, unless this `is_last`.
    fn record_alarms(&self, journal: &Journal, is_last: bool) {
        for (node, reader) in self.readers().iter_mut() {
            let alarms = &reader.digest.alarms;
            let complete = alarms.len() - usize::from(reader.is_open && !is_last);
            for lines in &alarms[reader.recorded..complete] {
                journal.record(alarm(node, lines));
            }
            reader.recorded = complete;
        }
    }

    /// After the nodes have ended: reads all logs to their end, records the alarms as incidents, and shortens long logs.
    ///
    /// Alarms become incidents only now, because a node that was started again on other ports begins a new log, and alarms in the old one do not count.
    pub(crate) async fn report(&self, journal: &Journal) {
        self.finish(journal.allowed_alarms()).await;
        self.record_alarms(journal, true);
        let digests = self.digests();
        for (node, digest) in &digests {
            for lines in &digest.alarms {
                journal.add_incident(alarm(node, lines));
            }
            if let Some(error) = &digest.unreadable {
                let log = log_file(&self.folder, node);
                journal.record_incident(ClusterEvent::NotKept {
                    subject: format!("the log of {node} ({})", log.display()),
                    error: error.clone(),
                });
            }
        }
        journal.keep_logs(digests);
        if let Some(error) = self.failure.get() {
            journal.record_incident(ClusterEvent::NotKept {
                subject: format!("files in {}", self.folder.display()),
                error: error.clone(),
            });
        }
    }

    async fn finish(&self, allowed: Vec<String>) {
        self.blocking(move |logs| {
            logs.read_all(true);
            for (node, reader) in logs.readers().iter_mut() {
                let path = log_file(&logs.folder, node);
                reader.find_hidden_alarms(&path, &logs.alarms, &allowed);
                if let Err(error) = cut_middle(&path, KEPT_BYTES) {
                    // The complete log is kept.
                    tracing::warn!(%error, path = %path.display(), "cannot shorten a log");
                }
            }
        })
        .await;
    }

    async fn blocking(&self, work: impl FnOnce(&Self) + Send + 'static) {
        let logs = self.clone();
        let done = tokio::task::spawn_blocking(move || work(&logs)).await;
        if let Err(error) = done {
            self.failure
                .get_or_init(|| format!("cannot search the logs for alarms: {error}"));
        }
    }

    fn read_all(&self, is_last: bool) {
        if is_disk_full(&self.folder) {
            let full = "the disk is full; free space on it, or choose another folder with --out";
            self.failure.get_or_init(|| full.to_owned());
        }
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        for name in entries.filter_map(|entry| entry.file_name().into_string().ok()) {
            let Ok(node) = name.parse::<NodeName>() else {
                continue;
            };
            let path = log_file(&self.folder, &node);
            let mut readers = self.readers();
            let reader = readers.entry(node).or_default();
            reader.update(&path, &self.alarms, is_last);
        }
    }

    fn digests(&self) -> BTreeMap<NodeName, LogDigest> {
        let readers = self.readers();
        let digests = readers.iter();
        digests
            .map(|(node, reader)| (node.clone(), reader.digest.clone()))
            .collect()
    }
}

fn alarm(node: &NodeName, lines: &[String]) -> ClusterEvent {
    ClusterEvent::Alarm {
        node: node.clone(),
        lines: lines.to_vec(),
    }
}

/// Whether a line of an alarm contains one of `texts`.
pub(crate) fn contains_any(alarm: &[String], texts: &[String]) -> bool {
    texts
        .iter()
        .any(|text| alarm.iter().any(|line| line.contains(text)))
}

impl LogReader {
    fn update(&mut self, path: &Path, alarms: &LogAlarms, is_last: bool) {
        let result = self.read_new(path, alarms);
        self.digest.unreadable = result.err().map(|error| error.to_string());
        if is_last {
            let partial = std::mem::take(&mut self.partial);
            self.scan(&partial, alarms);
        }
    }

    /// Reads the log again if only `allowed` alarms fill the digest, because they would hide later ones.
    fn find_hidden_alarms(&mut self, path: &Path, alarms: &LogAlarms, allowed: &[String]) {
        let found = &mut self.digest.alarms;
        if found.len() < ALARMS_MAX || !found.iter().all(|alarm| contains_any(alarm, allowed)) {
            return;
        }
        let mut again = Self {
            allowed: allowed.to_vec(),
            ..Self::default()
        };
        again.update(path, alarms, true);
        let hidden = again.digest.alarms.into_iter();
        found.extend(hidden.filter(|alarm| !contains_any(alarm, allowed)));
        self.digest.unreadable = again.digest.unreadable;
    }

    fn read_new(&mut self, path: &Path, alarms: &LogAlarms) -> io::Result<()> {
        let mut file = match File::open(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            other => other?,
        };
        let length = file.metadata()?.len();
        if length == self.position {
            return Ok(());
        }
        let mut head = Vec::new();
        (&mut file).take(HEAD_BYTES).read_to_end(&mut head)?;
        if length < self.position || !head.starts_with(&self.head) {
            // A new log: alarms in the old one do not count.
            *self = Self::default();
        }
        self.head = head;
        file.seek(SeekFrom::Start(self.position))?;
        let mut chunk = vec![0; CHUNK_BYTES];
        loop {
            let read = file.read(&mut chunk)?;
            if read == 0 {
                return Ok(());
            }
            self.position += read as u64;
            self.partial.extend_from_slice(&chunk[..read]);
            let end = self.partial.iter().rposition(|byte| *byte == b'\n');
            let whole = match end {
                Some(end) => end + 1,
                None if self.partial.len() > LINE_BYTES_MAX => self.partial.len(),
                None => continue,
            };
            let rest = self.partial.split_off(whole);
            let lines = std::mem::replace(&mut self.partial, rest);
            self.scan(&lines, alarms);
        }
    }

    /// Searches complete lines, without their colours.
    fn scan(&mut self, lines: &[u8], alarms: &LogAlarms) {
        static COLOUR: std::sync::LazyLock<Regex> = std::sync::LazyLock::new(|| {
            Regex::new(r"\x1b\[[0-9;]*[A-Za-z]").expect("the expression is valid")
        });
        let text = String::from_utf8_lossy(lines);
        let text = COLOUR.replace_all(&text, "");
        let mut rest = self.continue_alarm(&text);
        while let Some((before, line, after)) = next_alarm(rest, alarms) {
            self.note_error(before);
            rest = after;
            if alarms.allows.iter().any(|allowed| allowed.is_match(line)) {
                continue;
            }
            self.digest
                .alarms
                .retain(|alarm| !contains_any(alarm, &self.allowed));
            if self.digest.alarms.len() < ALARMS_MAX {
                self.digest.alarms.push(vec![shown(line)]);
                self.is_open = PANIC.find(line).is_some_and(|found| found.start() == 0);
                rest = self.continue_alarm(rest);
            }
        }
        self.note_error(rest);
        if let Some(last) = text.lines().rfind(|line| !line.trim().is_empty()) {
            self.digest.last_line = Some(shown(last));
        }
    }

    /// Adds the lines that belong to the last alarm: indented ones and the first other one. Returns the rest.
    fn continue_alarm<'a>(&mut self, text: &'a str) -> &'a str {
        let mut rest = text;
        while self.is_open && !rest.is_empty() {
            let (line, after) = rest.split_once('\n').unwrap_or((rest, ""));
            self.is_open = line.starts_with(char::is_whitespace) && !line.trim().is_empty();
            if line.trim().is_empty() || PANIC.is_match(line) {
                return rest;
            }
            if let Some(alarm) = self.digest.alarms.last_mut() {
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

    fn note_error(&mut self, text: &str) {
        if self.digest.first_error.is_none()
            && let Some(found) = ERROR.find(text)
        {
            self.digest.first_error = Some(shown(line_at(text, found.start()).1));
        }
    }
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
        if PANIC.is_match(line) || alarms.fails.iter().any(|pattern| pattern.is_match(line)) {
            return Some((&text[..position], line, &text[position + ended.len()..]));
        }
        position += ended.len();
    }
    None
}

/// The text before the line at `position`, the line, and the text after it.
fn line_at(text: &str, position: usize) -> (&str, &str, &str) {
    let begin = text[..position].rfind('\n').map_or(0, |end| end + 1);
    let (line, after) = text[begin..]
        .split_once('\n')
        .unwrap_or((&text[begin..], ""));
    (&text[..begin], line, after)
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

/// Cuts the middle out of a file and inserts a line with the number of removed bytes. The file is replaced atomically.
fn cut_middle(path: &Path, (first, last): (u64, u64)) -> io::Result<()> {
    let mut file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        other => other?,
    };
    let length = file.metadata()?.len();
    let Some(left_out) = length.checked_sub(first + last).filter(|bytes| *bytes > 0) else {
        return Ok(());
    };
    let part = path.with_extension("part");
    let mut copy = || -> io::Result<()> {
        let mut short = File::create(&part)?;
        io::copy(&mut (&mut file).take(first), &mut short)?;
        writeln!(short, "\n--- {left_out} bytes left out ---")?;
        file.seek(SeekFrom::Start(length - last))?;
        io::copy(&mut file, &mut short)?;
        fs::rename(&part, path)
    };
    copy().inspect_err(|_| {
        let _ = fs::remove_file(&part);
    })
}

#[cfg(test)]
mod tests;
