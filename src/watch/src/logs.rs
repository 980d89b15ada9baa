//! Searches the logs of nodes for a text.

pub(crate) mod count;
mod node_scan;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::task::yield_now;
use trellis_bootstrap::log_file;
use trellis_clock::{Instant, sleep};
use trellis_domain::{Evidence, NoEvidence, NodeName};
use trellis_logs::Finding;

use self::node_scan::{NodeMark, NodeScan};
use crate::quantifier::{Quantifier, Tally};

/// The interval between two reads.
const READ_EVERY: Duration = Duration::from_millis(100);

/// An offset in the log of each node; 0 for nodes that are not listed.
#[derive(Debug, Clone, Default)]
pub struct LogMarks(BTreeMap<NodeName, NodeMark>);

impl LogMarks {
    /// The ends of the logs of `nodes` below the folder `logs`.
    pub fn now<'a>(logs: &Path, nodes: impl IntoIterator<Item = &'a NodeName>) -> Self {
        let ends = nodes.into_iter().filter_map(|node| {
            let mark = NodeMark::now(&log_file(logs, node))?;
            Some((node.clone(), mark))
        });
        Self(ends.collect())
    }

    /// The marks of several clusters together. For a name that two of them have, the later one counts.
    pub fn merged(marks: impl Iterator<Item = Self>) -> Self {
        Self(marks.flat_map(|it| it.0).collect())
    }
}

/// An incremental search in the logs of nodes, without their colour codes and without the markers of the harness.
///
/// A log that cannot be read, or of which a part was removed, does not show that a text is absent. Neither does one whose node has the text in a log file that its application does not name.
#[derive(Debug)]
pub struct LogSearch {
    /// The text.
    pub text: String,
    /// The nodes that must have logged it.
    pub nodes: Quantifier,
    /// The folder with the logs.
    pub logs: PathBuf,
    /// Earlier lines are ignored.
    since: LogMarks,
    scans: BTreeMap<NodeName, NodeScan>,
    begun: Instant,
}

impl LogSearch {
    /// A search that has not begun.
    pub fn new(text: String, nodes: Quantifier, logs: PathBuf, since: LogMarks) -> Self {
        Self {
            text,
            nodes,
            logs,
            since,
            scans: BTreeMap::new(),
            begun: Instant::now(),
        }
    }

    /// Reads new output, and returns whether the claim holds for `nodes`, including stopped ones. Other tasks run during a long read.
    /// `None` if the claim depends on an unreadable or incomplete log.
    pub async fn evaluate(&mut self, nodes: &[NodeName]) -> Option<bool> {
        for node in nodes {
            for () in self.read(node) {
                yield_now().await;
            }
        }
        self.verdict(nodes)
    }

    /// Reads the new output of `node`, one chunk for each item.
    fn read(&mut self, node: &NodeName) -> impl Iterator<Item = ()> {
        let new = || {
            let since = self.since.0.get(node).cloned().unwrap_or_default();
            NodeScan::new(log_file(&self.logs, node), &self.text, since)
        };
        let is_concerned = self.nodes.concerns(node);
        let scan = is_concerned.then(|| self.scans.entry(node.clone()).or_insert_with(new));
        scan.map(NodeScan::read).into_iter().flatten()
    }

    fn verdict(&self, nodes: &[NodeName]) -> Option<bool> {
        if nodes.is_empty() {
            return None;
        }
        let mut tally = Tally {
            cluster: nodes.len(),
            ..Tally::default()
        };
        for scan in nodes.iter().filter_map(|node| self.scans.get(node)) {
            match scan.finding() {
                Finding::Logged => tally.yes += 1,
                Finding::Absent => tally.no += 1,
                Finding::Unknown(_) => tally.unknown += 1,
            }
        }
        self.nodes.evaluate(tally)
    }

    /// Waits until the claim is true. The caller sets the deadline.
    pub async fn until_true(&mut self, nodes: impl Fn() -> Vec<NodeName>) {
        while self.evaluate(&nodes()).await != Some(true) {
            sleep(READ_EVERY).await;
        }
    }

    /// Returns whether the claim stays true for `duration`.
    pub async fn holds_for(
        &mut self,
        duration: Duration,
        nodes: impl Fn() -> Vec<NodeName>,
    ) -> bool {
        let begun = Instant::now();
        loop {
            let is_last = begun.elapsed() >= duration;
            let verdict = self.evaluate(&nodes()).await;
            // An unknown result may change: a starting node has no log yet, and a later read covers all its output.
            if is_last || verdict == Some(false) {
                return verdict == Some(true);
            }
            sleep(READ_EVERY).await;
        }
    }

    /// The logs that were read, each read as one sample. Nodes with an unknown result are left out.
    ///
    /// # Errors
    /// No log had a result.
    pub fn evidence(&self) -> Result<Evidence, NoEvidence> {
        let scans = self.scans.iter();
        let known = scans.filter(|(_, scan)| !matches!(scan.finding(), Finding::Unknown(_)));
        let samples = known.clone().map(|(_, scan)| scan.reads()).sum();
        let evidence = Evidence::new(known.map(|(node, _)| node), samples, self.begun.elapsed())?;
        let leave_out = |evidence: Evidence, (node, reason)| evidence.leaving_out(node, reason);
        Ok(self.unknown().fold(evidence, leave_out))
    }

    /// Whether each of `nodes` that the claim depends on had a complete log at the last read.
    pub fn is_decided(&self, nodes: &[NodeName]) -> bool {
        self.verdict(nodes).is_some()
    }

    fn unknown(&self) -> impl Iterator<Item = (&NodeName, &str)> {
        let scans = self.scans.iter();
        scans.filter_map(|(node, scan)| match scan.finding() {
            Finding::Unknown(reason) => Some((node, reason)),
            Finding::Logged | Finding::Absent => None,
        })
    }

    /// The nodes that logged the text, and those for which that is unknown, for messages.
    pub fn shown(&self) -> String {
        if self.scans.is_empty() {
            return "logs exist only for managed nodes".to_owned();
        }
        let scans = self.scans.iter();
        let found = scans.filter(|(_, scan)| scan.finding() == Finding::Logged);
        let names: Vec<&str> = found.map(|(node, _)| node.as_str()).collect();
        let unknown = self.unknown();
        let mut parts: Vec<String> = unknown
            .map(|(node, reason)| format!("unknown for {node}: {reason}"))
            .collect();
        if !names.is_empty() {
            parts.insert(0, format!("{} logged {:?}", names.join(", "), self.text));
        } else if parts.is_empty() {
            parts.push(format!("no node logged {:?}", self.text));
        }
        parts.join("; ")
    }

    /// The first line with the text of each node that has one, also if it is in an unnamed log file.
    pub fn lines(&self) -> impl Iterator<Item = (&NodeName, &str)> {
        self.scans
            .iter()
            .filter_map(|(node, scan)| Some((node, scan.line()?)))
    }

    /// Reads the logs for `duration`, or until more than `count` nodes have logged the text.
    pub async fn watch_count(
        &mut self,
        count: usize,
        duration: Duration,
        nodes: impl Fn() -> Vec<NodeName>,
    ) {
        let begun = Instant::now();
        while begun.elapsed() < duration {
            self.evaluate(&nodes()).await;
            if self.lines().count() > count {
                return;
            }
            sleep(READ_EVERY).await;
        }
    }
}

#[cfg(test)]
mod tests;
