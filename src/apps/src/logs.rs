//! Searches the logs of nodes for a text.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::time::{Instant, sleep};
use trellis_bootstrap::log_file;
use trellis_domain::NodeName;

use crate::quantifier::{Quantifier, Tally};

/// The line that a backend writes before the output of each start but the first: `--- start 2 ---`.
const START: &str = "--- start ";
/// The interval between two reads.
const READ_EVERY: Duration = Duration::from_millis(100);

/// Whether `log` has `text` in it since the last start of its node.
pub(crate) fn has_since_start(log: &Path, text: &str) -> bool {
    let all = read_from(log, 0).unwrap_or_default();
    let all = String::from_utf8_lossy(&all);
    let start = all.rfind(&format!("\n{START}")).unwrap_or_default();
    all[start..].contains(text)
}

/// An offset in the log of each node; 0 for nodes that are not listed.
#[derive(Debug, Clone, Default)]
pub struct LogMarks(BTreeMap<NodeName, u64>);

impl LogMarks {
    /// The ends of the logs of `nodes` below the folder `logs`.
    pub fn now<'a>(logs: &Path, nodes: impl IntoIterator<Item = &'a NodeName>) -> Self {
        let ends = nodes.into_iter().filter_map(|node| {
            let length = log_file(logs, node).metadata().ok()?.len();
            Some((node.clone(), length))
        });
        Self(ends.collect())
    }
}

/// An incremental search in the logs of nodes.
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
    found: BTreeMap<NodeName, bool>,
}

impl LogSearch {
    /// A search that has not begun.
    pub fn new(text: String, nodes: Quantifier, logs: PathBuf, since: LogMarks) -> Self {
        Self {
            text,
            nodes,
            logs,
            since,
            found: BTreeMap::new(),
        }
    }

    /// Reads new output, and returns whether the claim holds for `nodes`, including stopped ones. False without nodes.
    pub fn check(&mut self, nodes: &[NodeName]) -> bool {
        let mut tally = Tally {
            cluster: nodes.len(),
            ..Tally::default()
        };
        for node in nodes.iter().filter(|node| self.nodes.concerns(node)) {
            let found = self.found.entry(node.clone()).or_default();
            if !*found {
                let position = self.since.0.entry(node.clone()).or_default();
                *found = search_from(&log_file(&self.logs, node), position, &self.text);
            }
            if *found {
                tally.yes += 1;
            } else {
                tally.no += 1;
            }
        }
        !nodes.is_empty() && self.nodes.evaluate(tally) == Some(true)
    }

    /// Waits until the claim is true. The caller sets the deadline.
    pub async fn until_true(&mut self, nodes: impl Fn() -> Vec<NodeName>) {
        while !self.check(&nodes()) {
            sleep(READ_EVERY).await;
        }
    }

    /// Returns whether the claim stays true for `duration`.
    pub async fn holds_for(
        &mut self,
        duration: Duration,
        nodes: impl Fn() -> Vec<NodeName>,
    ) -> bool {
        let end = Instant::now() + duration;
        loop {
            let is_last = Instant::now() >= end;
            if !self.check(&nodes()) {
                return false;
            }
            if is_last {
                return true;
            }
            sleep(READ_EVERY).await;
        }
    }

    /// The nodes that logged the text, for messages.
    pub fn shown(&self) -> String {
        let found = self.found.iter().filter(|(_, found)| **found);
        let names: Vec<&str> = found.map(|(node, _)| node.as_str()).collect();
        match names[..] {
            [] if self.found.is_empty() => "logs exist only for managed nodes".to_owned(),
            [] => format!("no node logged {:?}", self.text),
            _ => format!("{} logged {:?}", names.join(", "), self.text),
        }
    }
}

/// Searches from `position`, and advances it to the earliest possible start of a later match.
fn search_from(log: &Path, position: &mut u64, text: &str) -> bool {
    // The log was truncated.
    let length = log.metadata().map_or(0, |metadata| metadata.len());
    if length < *position {
        *position = 0;
    }
    let Ok(new) = read_from(log, *position) else {
        return false;
    };
    if String::from_utf8_lossy(&new).contains(text) {
        return true;
    }
    let overlap = text.len().saturating_sub(1).min(new.len());
    *position += (new.len() - overlap) as u64;
    false
}

fn read_from(log: &Path, position: u64) -> io::Result<Vec<u8>> {
    let mut file = File::open(log)?;
    file.seek(SeekFrom::Start(position))?;
    let mut text = Vec::new();
    file.read_to_end(&mut text)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn write(logs: &Path, node: &str, text: &str) -> NodeName {
        let node: NodeName = node.parse().unwrap();
        let log = log_file(logs, &node);
        fs::create_dir_all(log.parent().unwrap()).unwrap();
        let before = fs::read_to_string(&log).unwrap_or_default();
        fs::write(&log, before + text).unwrap();
        node
    }

    #[test]
    fn only_the_last_start_counts_for_readiness() {
        let logs = tempfile::tempdir().unwrap();
        let node = write(logs.path(), "A", "started\n");
        let log = log_file(logs.path(), &node);
        assert!(has_since_start(&log, "started"));
        write(logs.path(), "A", "--- start 2 ---\nbooting\n");
        assert!(!has_since_start(&log, "started"));
        assert!(!has_since_start(Path::new("/nonexistent"), "started"));
    }

    #[test]
    fn a_text_after_the_mark_is_found_across_reads() {
        let logs = tempfile::tempdir().unwrap();
        let folder = logs.path().to_owned();
        let nodes = ["A", "B"].map(|name| write(&folder, name, "ready\n"));
        let since = LogMarks::now(&folder, &nodes);
        let search = |since, nodes: &str| {
            LogSearch::new(
                "ready".to_owned(),
                nodes.parse().unwrap(),
                folder.clone(),
                since,
            )
        };
        assert!(search(LogMarks::default(), "every node").check(&nodes));
        let mut later = search(since, "exactly 1 node");
        assert!(!later.check(&nodes));
        write(&folder, "A", "rea");
        assert!(!later.check(&nodes));
        write(&folder, "A", "dy");
        assert!(later.check(&nodes));
        assert_eq!(later.shown(), "A logged \"ready\"");
    }

    #[test]
    fn no_claim_holds_without_a_log() {
        let since = LogMarks::default();
        let mut search = LogSearch::new("panic".to_owned(), Quantifier::No, PathBuf::new(), since);
        assert!(!search.check(&[]));
    }
}
