//! The excerpt of a node's log: its first and last lines with their times, in `node.log.json` next to it.
//!
//! `run.html` is made from excerpts and not from logs, because only the process of the run knows which secrets to mask.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    path::{Path, PathBuf},
    time::Instant,
};

use serde::{Deserialize, Serialize};
use trellis_domain::NodeName;

use crate::{Attempt, ClusterEvent, Event, EventLog};

/// The size limit of the file. JSON makes six bytes of a control character.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// The first and the last lines of a node's log, with their times and without secrets.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct LogExcerpt {
    parts: Vec<Part>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Part {
    Lines { at_us: u64, text: String },
    Gap { at_us: u64, left_out_bytes: u64 },
}

impl LogExcerpt {
    /// Appends complete lines that were written by the time `at`, in the run of `events`.
    pub fn add_lines(&mut self, events: &EventLog, at: Instant, text: &str) {
        self.parts.push(Part::Lines {
            at_us: run_time_us(events, at),
            text: readable::masked(text).into_owned(),
        });
    }

    /// Appends a gap that begins at the time `at`.
    pub fn add_gap(&mut self, events: &EventLog, at: Instant, bytes: u64) {
        self.parts.push(Part::Gap {
            at_us: run_time_us(events, at),
            left_out_bytes: bytes,
        });
    }

    /// Saves it next to `log`, and records a [`ClusterEvent::Log`]. Ignores a log outside of the run folder.
    ///
    /// # Errors
    /// A file that cannot be written.
    pub fn save(
        &self,
        log: &Path,
        node: &NodeName,
        events: &EventLog,
        attempt: &Attempt,
    ) -> io::Result<()> {
        let Ok(file) = log.strip_prefix(events.origin().0) else {
            return Ok(());
        };
        let (node, file) = (node.clone(), file.to_string_lossy().into_owned());
        let event = Event::Cluster(ClusterEvent::Log { node, file });
        events.record(Some(attempt), event);
        fs::write(path_of(log), serde_json::to_vec(self)?)
    }

    /// Reads the excerpt of `log`, and masks the secrets that became known after it was saved.
    pub(crate) fn read(log: &Path) -> io::Result<Self> {
        let mut json = Vec::new();
        let file = File::open(path_of(log))?;
        file.take(FILE_BYTES_MAX).read_to_end(&mut json)?;
        let mut excerpt: Self = serde_json::from_slice(&json)?;
        for part in &mut excerpt.parts {
            if let Part::Lines { text, .. } = part {
                readable::mask(text);
            }
        }
        Ok(excerpt)
    }

    /// The size of the excerpt of `log` in bytes.
    pub(crate) fn size(log: &Path) -> io::Result<u64> {
        Ok(path_of(log).metadata()?.len())
    }
}

fn path_of(log: &Path) -> PathBuf {
    log.with_extension("log.json")
}

fn run_time_us(events: &EventLog, at: Instant) -> u64 {
    let since = at.saturating_duration_since(events.origin().1);
    u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
}
