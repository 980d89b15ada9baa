//! The log files that nodes write by themselves. Alarms in a file that is unnamed or unread are unknown, which is no pass.

use futures::future::join_all;
use trellis_bootstrap::log_file;
use trellis_domain::{NodeName, VerdictKind};
use trellis_logs::{
    LogReader, contains_any, naming_advice, node_log::cut_middle, unnamed_logs, unread_reason,
};

use super::{KEPT_BYTES, NodeLogs};
use crate::{Cluster, Journal, node_record::NodeRecord};

impl Cluster {
    /// Waits until the logs of the managed nodes have all that those have written to their own log files so far.
    pub async fn read_log_files(&self) {
        self.read_log_files_of(&self.our_nodes()).await;
    }

    /// Before the nodes are ended: reports the files that cannot be searched for the alarms of the application.
    pub(crate) async fn read_log_files_for_alarms(&self) {
        let logs = &self.inner.logs;
        let mut nodes = self.our_nodes();
        self.read_log_files_of(&nodes).await;
        nodes.retain(|node| !logs.alarms_of(node).fails.is_empty());
        for node in nodes {
            if let Some(reason) = unread_reason(&log_file(&logs.folder, &node)) {
                let text = format!("cannot tell whether {node} logged an alarm: {reason}");
                self.journal().failed(VerdictKind::Inconclusive, text);
            }
        }
    }

    pub(crate) async fn read_log_files_of(&self, nodes: &[NodeName]) {
        if let Some(kept) = &self.inner.kept {
            kept.look(&NodeRecord::of(self), true).await;
        }
        if let Some(control) = self.control() {
            let reads = nodes.iter().map(|node| control.read_log_files(node));
            join_all(reads.collect::<Vec<_>>()).await;
        }
    }
}

impl NodeLogs {
    /// Searches what is new in the unnamed files of `node`, whose log has this `reader`. Blocks.
    pub(super) fn read_unnamed(&self, node: &NodeName, reader: &mut LogReader) {
        for (name, copy) in unnamed_logs(&log_file(&self.folder, node)) {
            let unnamed = reader.unnamed.entry(name).or_default();
            unnamed.ignores_panics = true;
            unnamed.is_excused = reader.is_excused;
            unnamed.update(&copy, &self.alarms_of(node), true);
        }
    }

    /// After the end of `node`: reports the alarms that its log may lack, and shortens long copies. Blocks.
    pub(super) fn finish_unnamed(
        &self,
        node: &NodeName,
        reader: &mut LogReader,
        journal: &Journal,
    ) {
        self.read_unnamed(node, reader);
        let allowed = journal.allowed_alarms();
        let is_unexpected = |alarm: &Vec<String>| !contains_any(alarm, &allowed);
        if reader.has_lost_file && !reader.digest.alarms.iter().any(is_unexpected) {
            let text = format!(
                "cannot tell whether {node} logged an alarm: one of its log files was removed or truncated; keep rotated files, and name them in `logs`"
            );
            journal.failed(VerdictKind::Inconclusive, text);
        }
        for (name, copy) in unnamed_logs(&log_file(&self.folder, node)) {
            let unnamed = reader.unnamed.entry(name.clone()).or_default();
            unnamed.find_hidden_alarms(&copy, &self.alarms_of(node), &allowed);
            if let Some(alarm) = unnamed.digest.alarms.iter().find(|it| is_unexpected(it))
                && !reader.digest.alarms.iter().any(is_unexpected)
            {
                let lines = alarm.join("\n  | ");
                let advice = naming_advice(&name);
                let text = format!("the file {name} of {node} has an alarm; {advice}\n  | {lines}");
                journal.failed(VerdictKind::Inconclusive, text);
            }
            if let Err(error) = cut_middle(&copy, KEPT_BYTES) {
                tracing::warn!(%error, path = %copy.display(), "cannot shorten a log");
            }
        }
    }
}
