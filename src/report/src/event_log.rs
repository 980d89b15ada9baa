//! Writes and reads `events.ndjson`.

use std::{
    fs::{File, OpenOptions},
    io::{self, BufRead as _, BufReader, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Instant,
};

use parking_lot::Mutex;
use thiserror::Error;

use crate::{Attempt, Event, RecordedEvent, version};

/// The name of the file in the run folder.
pub(crate) const FILE: &str = "events.ndjson";

/// Events that are missing in the file.
#[derive(Debug, Error)]
#[error("cannot write {}: {lost} events of the run are missing there", path.display())]
pub struct EventLogError {
    /// The file.
    pub path: PathBuf,
    /// The number of missing events.
    pub lost: u64,
    /// The error at the first of them.
    #[source]
    pub source: io::Error,
}

/// Writes the events of a run at once. Cheap to clone; clones write to the same file.
#[derive(Debug, Clone)]
pub struct EventLog(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    path: PathBuf,
    file: File,
    /// The length of the file up to its last complete line.
    length: u64,
    begun: Instant,
    next: u64,
    lost: u64,
    first_error: Option<io::Error>,
}

impl EventLog {
    /// Creates the log in `folder`.
    ///
    /// # Errors
    /// A file that exists or cannot be created.
    pub fn create(folder: &Path) -> io::Result<Self> {
        let path = folder.join(FILE);
        // Append mode: after a truncation the next line leaves no gap.
        let file = OpenOptions::new()
            .append(true)
            .create_new(true)
            .open(&path)?;
        Ok(Self(Arc::new(Mutex::new(State {
            path,
            file,
            length: 0,
            begun: Instant::now(),
            next: 0,
            lost: 0,
            first_error: None,
        }))))
    }

    /// Writes an event of `attempt`, or of the whole run, and returns it. Secrets are masked in both, and so in all reports.
    pub fn record(&self, attempt: Option<&Attempt>, mut event: Event) -> RecordedEvent {
        event.mask();
        self.0.lock().record(attempt.cloned(), event)
    }

    /// Fails if events are missing in the file.
    pub fn check(&self) -> Result<(), EventLogError> {
        let state = self.0.lock();
        let Some(error) = &state.first_error else {
            return Ok(());
        };
        Err(EventLogError {
            path: state.path.clone(),
            lost: state.lost,
            source: io::Error::new(error.kind(), error.to_string()),
        })
    }

    /// The run folder, and the moment from which the times of events count.
    pub(crate) fn origin(&self) -> (PathBuf, Instant) {
        let state = self.0.lock();
        (state.path.with_file_name(""), state.begun)
    }
}

impl State {
    fn record(&mut self, attempt: Option<Attempt>, event: Event) -> RecordedEvent {
        let recorded = RecordedEvent {
            seq: self.next,
            at_us: u64::try_from(self.begun.elapsed().as_micros()).unwrap_or(u64::MAX),
            attempt,
            event,
        };
        self.next += 1;
        if let Err(error) = self.write(&recorded) {
            self.lost += 1;
            self.first_error.get_or_insert(error);
        }
        recorded
    }

    /// Writes a complete line or nothing.
    fn write(&mut self, recorded: &RecordedEvent) -> io::Result<()> {
        let mut line = serde_json::to_vec(recorded)?;
        line.push(b'\n');
        if let Err(error) = self.file.write_all(&line) {
            // Remove a partial line, which would corrupt the next one. The first error is the useful one.
            let _ = self.file.set_len(self.length);
            return Err(error);
        }
        self.length += line.len() as u64;
        Ok(())
    }
}

/// Reads the events of a run, also while it is running.
#[derive(Debug)]
pub struct EventReader {
    path: PathBuf,
    file: BufReader<File>,
    /// The beginning of an incomplete line.
    line: Vec<u8>,
    line_number: usize,
}

/// An invalid or unreadable event.
#[derive(Debug, Error)]
#[error("cannot read {} at line {line}", path.display())]
pub struct EventReadError {
    /// The file.
    pub path: PathBuf,
    /// The line, from 1.
    pub line: usize,
    /// The reason.
    #[source]
    pub source: io::Error,
}

impl EventReader {
    /// Opens the events of the run in `folder`.
    ///
    /// # Errors
    /// A folder without events, or of a later version.
    pub fn open(folder: &Path) -> Result<Self, EventReadError> {
        let path = folder.join(FILE);
        match version::check_folder(folder).and_then(|()| File::open(&path)) {
            Ok(file) => Ok(Self {
                path,
                file: BufReader::new(file),
                line: Vec::new(),
                line_number: 1,
            }),
            Err(source) => Err(EventReadError {
                path,
                line: 1,
                source,
            }),
        }
    }

    /// The next event; `None` at the current end of the file. A later call returns a line that is still incomplete now.
    ///
    /// # Errors
    /// A line that is not an event, or a log of a later version.
    pub fn next_event(&mut self) -> Result<Option<RecordedEvent>, EventReadError> {
        let event = self.read_line().map_err(|source| EventReadError {
            path: self.path.clone(),
            line: self.line_number,
            source,
        })?;
        if event.is_some() {
            self.line.clear();
            self.line_number += 1;
        }
        Ok(event)
    }

    fn read_line(&mut self) -> io::Result<Option<RecordedEvent>> {
        self.file.read_until(b'\n', &mut self.line)?;
        if !self.line.ends_with(b"\n") {
            return Ok(None);
        }
        if self.line_number == 1 {
            version::check_first_event(&self.line)?;
        }
        Ok(serde_json::from_slice(&self.line)?)
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, thread};

    use super::*;
    use crate::ClusterEvent;

    fn note(text: &str) -> Event {
        Event::Cluster(ClusterEvent::Note { text: text.into() })
    }

    fn events(folder: &Path) -> Vec<RecordedEvent> {
        let mut reader = EventReader::open(folder).unwrap();
        std::iter::from_fn(|| reader.next_event().unwrap()).collect()
    }

    #[test]
    fn concurrent_writers_write_complete_lines_in_order() {
        let folder = tempfile::tempdir().unwrap();
        let log = EventLog::create(folder.path()).unwrap();
        thread::scope(|scope| {
            for attempt in 1..=4 {
                let attempt = Attempt {
                    scenario: "a.feature:1".into(),
                    attempt,
                };
                let log = log.clone();
                scope.spawn(move || {
                    for _ in 0..200 {
                        log.record(Some(&attempt), note("one\nevent"));
                    }
                });
            }
        });
        let events = events(folder.path());
        assert!(events.iter().map(|event| event.seq).eq(0..800));
        assert!(events.is_sorted_by_key(|event| event.at_us));
        log.check().unwrap();
    }

    #[test]
    fn secrets_are_masked_in_notes_facts_and_evidence() {
        readable::conceal("hunter\"2");
        let folder = tempfile::tempdir().unwrap();
        let log = EventLog::create(folder.path()).unwrap();
        let text = "token=hunter%222";
        let passed = ClusterEvent::Passed {
            assertion: text.into(),
            evidence: trellis_domain::Evidence::of(text).leaving_out("B", text),
        };
        let fact = crate::Fact::new("chain", None, serde_json::json!({ "error": [text] }));
        let returned = [note(text), Event::Cluster(passed), Event::Observed(fact)]
            .map(|event| log.record(None, event));
        assert_eq!(events(folder.path()), returned);
        let written = fs::read_to_string(folder.path().join(FILE)).unwrap();
        assert_eq!(written.matches("\"token=***\"").count(), 5, "{written}");
    }

    #[test]
    fn an_incomplete_line_is_read_later() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(FILE);
        let line = "{\"seq\":0,\"at_us\":1,\"type\":\"attempt_started\"}\n";
        let (begin, end) = line.split_at(20);
        fs::write(&path, format!("{line}{begin}")).unwrap();
        let mut reader = EventReader::open(folder.path()).unwrap();
        assert!(reader.next_event().unwrap().is_some());
        assert_eq!(reader.next_event().unwrap(), None);
        let mut file = OpenOptions::new().append(true).open(&path).unwrap();
        file.write_all(format!("{end}no event\n").as_bytes())
            .unwrap();
        assert!(reader.next_event().unwrap().is_some());
        assert_eq!(reader.next_event().unwrap_err().line, 3);
    }

    #[test]
    fn a_full_disk_is_reported_and_leaves_no_partial_line() {
        let folder = tempfile::tempdir().unwrap();
        let log = EventLog::create(folder.path()).unwrap();
        log.record(None, Event::AttemptStarted);
        // `/dev/full` behaves like a full disk.
        let full = OpenOptions::new().write(true).open("/dev/full").unwrap();
        let file = std::mem::replace(&mut log.0.lock().file, full);
        log.record(None, Event::AttemptStarted);
        log.0.lock().file = file;
        log.record(None, Event::AttemptStarted);
        let error = log.check().unwrap_err();
        assert_eq!(error.lost, 1);
        assert_eq!(error.source.kind(), io::ErrorKind::StorageFull);
        let seqs: Vec<u64> = events(folder.path())
            .iter()
            .map(|event| event.seq)
            .collect();
        assert_eq!(seqs, [0, 2]);
    }
}
