//! Reads the logs of nodes while they run, to find panics, alarms and the lines for failure reports.
//!
//! The backend writes the files (see `ClusterRequest::logs`).

mod files;
mod waits;

use std::{
    collections::BTreeMap,
    fs, io,
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::{MissedTickBehavior, interval};
use trellis_bootstrap::{LogAlarms, Provisioning, is_disk_full, log_file};
use trellis_domain::{NodeHandle, NodeName};
use trellis_logs::{
    ExcerptPart, LogDigest, LogReader, node_log::cut_middle, words_of_alarm, words_of_report,
};
use trellis_report::{ClusterEvent, EventLog, LogExcerpt};

use crate::Journal;

/// The interval between reads.
const READ_EVERY: Duration = Duration::from_millis(250);
/// After the scenario, a log is cut to this many bytes at its beginning and end.
const KEPT_BYTES: (u64, u64) = (4 << 20, 12 << 20);

/// The logs of the nodes of a cluster. Cheap to clone; clones share the results.
#[derive(Clone)]
pub(crate) struct NodeLogs {
    pub(crate) folder: PathBuf,
    alarms: Arc<LogAlarms>,
    /// Knows the patterns of nodes with a kind.
    provisioning: Option<Arc<dyn Provisioning>>,
    readers: Arc<Mutex<BTreeMap<NodeName, LogReader>>>,
    /// Why logs may be incomplete or unread, such as a disk that was full at some time.
    failure: Arc<OnceLock<String>>,
    finished: Arc<OnceLock<()>>,
}

impl NodeLogs {
    /// The logs in `folder`, and the alarm patterns of the application.
    pub(crate) fn new(
        folder: PathBuf,
        alarms: LogAlarms,
        provisioning: Option<Arc<dyn Provisioning>>,
    ) -> Self {
        Self {
            folder,
            alarms: Arc::new(alarms),
            provisioning,
            readers: Arc::default(),
            failure: Arc::default(),
            finished: Arc::default(),
        }
    }

    fn alarms_of(&self, node: &NodeName) -> Arc<LogAlarms> {
        let profile = self.provisioning.as_ref().map(|it| it.profile(node));
        let of_kind = profile.filter(|profile| profile.kind.is_some());
        of_kind.map_or_else(|| Arc::clone(&self.alarms), |it| Arc::new(it.alarms))
    }

    /// Reads the logs and records alarms until the future is dropped.
    pub(crate) async fn follow(self, journal: Journal) {
        let mut ticks = interval(READ_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            self.catch_up().await;
            self.record_alarms(&journal, false);
        }
    }

    /// Reads what is logged so far, with the present patterns.
    pub(crate) async fn catch_up(&self) {
        self.blocking(|logs| logs.read_all(false)).await;
    }

    /// Sets whether the alarms that `node` logs from now on are ignored.
    pub(crate) async fn excuse(&self, node: &NodeName, is_excused: bool) {
        self.catch_up().await;
        let node = node.clone();
        self.blocking(move |logs| {
            let mut readers = logs.readers.lock();
            let reader = readers.entry(node.clone()).or_default();
            logs.read_unnamed(&node, reader);
            reader.is_excused = is_excused;
        })
        .await;
    }

    /// Drops the alarms of nodes that have all ended.
    pub(crate) async fn forget_alarms(&self) {
        self.catch_up().await;
        let mut readers = self.readers.lock();
        readers.values_mut().for_each(LogReader::forget_alarms);
    }

    /// Keeps what `nodes` log while they are torn down out of the lines for a failure report.
    pub(crate) async fn note_teardown(&self, nodes: &[NodeHandle]) {
        self.catch_up().await;
        for (node, reader) in self.readers.lock().iter_mut() {
            if nodes.iter().any(|it| it.name() == node) {
                reader.note_teardown();
            }
        }
    }

    /// Records new alarms. An alarm that may still get lines waits, unless this `is_last`.
    fn record_alarms(&self, journal: &Journal, is_last: bool) {
        for (node, reader) in self.readers.lock().iter_mut() {
            let alarms = &reader.digest.alarms;
            let complete = alarms.len() - usize::from(reader.is_open && !is_last);
            for lines in &alarms[reader.recorded..complete] {
                journal.record(alarm(node, lines));
            }
            reader.recorded = complete;
        }
    }

    /// While the nodes still run: records the alarms so far as incidents, and keeps the summaries.
    pub(crate) async fn report_so_far(&self, journal: &Journal) {
        self.catch_up().await;
        let digests = self.digests();
        for (node, digest) in &digests {
            for lines in &digest.alarms {
                journal.add_incident(alarm(node, lines));
            }
        }
        journal.keep_logs(digests);
    }

    /// After the nodes have ended: reads all logs to their end, records the alarms as incidents, and shortens long logs.
    ///
    /// Alarms become incidents only now, because a node that was started again on other ports begins a new log, and alarms in the old one do not count.
    pub(crate) async fn report(&self, journal: &Journal) {
        self.finish(journal.clone()).await;
        self.record_alarms(journal, true);
        let digests = self.digests();
        for (node, digest) in &digests {
            for lines in &digest.alarms {
                journal.add_incident(alarm(node, lines));
            }
            if let Some(error) = &digest.unreadable {
                let log = log_file(&self.folder, node);
                let subject = format!("the log of {node} ({})", log.display());
                journal.not_kept(subject, error.clone());
            }
        }
        journal.keep_logs(digests);
        if let Some(error) = self.failure.get() {
            journal.not_kept(format!("files in {}", self.folder.display()), error.clone());
        }
    }

    async fn finish(&self, journal: Journal) {
        let allowed = journal.allowed_alarms();
        self.blocking(move |logs| {
            logs.read_all(true);
            // Only once: the times do not fit a log that was shortened.
            let is_first = logs.finished.set(()).is_ok();
            let record = journal.event_log().filter(|_| is_first);
            for (node, reader) in logs.readers.lock().iter_mut() {
                let path = log_file(&logs.folder, node);
                reader.find_hidden_alarms(&path, &logs.alarms_of(node), &allowed);
                if is_first {
                    logs.finish_unnamed(node, reader, &journal);
                }
                if let Some((events, attempt)) = record
                    && let Err(error) = excerpt(reader, events)
                        .and_then(|it| it.map_or(Ok(()), |it| it.save(&path, node, events, attempt)))
                {
                    // The page of the run says that the lines are missing.
                    tracing::warn!(%error, path = %path.display(), "cannot save the excerpt of a log");
                }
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
        // Backends also put files about the whole cluster here.
        let entries = entries.filter(|entry| !entry.path().is_file());
        for name in entries.filter_map(|entry| entry.file_name().into_string().ok()) {
            let Ok(node) = name.parse::<NodeName>() else {
                continue;
            };
            let path = log_file(&self.folder, &node);
            let alarms = self.alarms_of(&node);
            let mut readers = self.readers.lock();
            let reader = readers.entry(node).or_default();
            reader.update(&path, &alarms, is_last);
        }
    }

    fn digests(&self) -> BTreeMap<NodeName, LogDigest> {
        let readers = self.readers.lock();
        let digests = readers.iter();
        digests
            .map(|(node, reader)| (node.clone(), reader.digest.clone()))
            .collect()
    }
}

/// The error that a node has logged with its end or its alarm. It tells two bugs apart that end a node in the same way.
pub fn own_words(event: &ClusterEvent) -> Option<String> {
    match event {
        ClusterEvent::NodeEnded { log_lines, .. } => words_of_report(log_lines),
        ClusterEvent::Alarm { lines, .. } => words_of_alarm(lines),
        _ => None,
    }
}

fn alarm(node: &NodeName, lines: &[String]) -> ClusterEvent {
    ClusterEvent::Alarm {
        node: node.clone(),
        lines: lines.to_vec(),
    }
}

/// The beginning and the end of what `reader` has read, with the times of `events`; none if there was no log.
fn excerpt(reader: &LogReader, events: &EventLog) -> io::Result<Option<LogExcerpt>> {
    let Some(parts) = reader.excerpt()? else {
        return Ok(None);
    };
    let mut excerpt = LogExcerpt::default();
    for part in parts {
        match part {
            ExcerptPart::Lines(at, text) => excerpt.add_lines(events, at, &text),
            ExcerptPart::Gap(at, bytes) => excerpt.add_gap(events, at, bytes),
        }
    }
    Ok(Some(excerpt))
}

#[cfg(test)]
mod tests;
