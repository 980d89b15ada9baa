//! What the report of a failure needs from its cluster, before that is released.

use std::{fs, path::Path};

use trellis_apps::__private::releases_of;
use trellis_report::ClusterEvent;
use trellis_runtime::{
    __private::{CrashRecord, all_clusters, all_nodes, crash_records},
    FaultKind,
};

use super::logs::has_secret_below;
use crate::world::TrellisWorld;

#[derive(Default)]
pub(in crate::harness) struct Circumstances {
    /// The first that a checker has found, such as `a lost write`.
    pub(super) anomaly: Option<String>,
    /// The last crash, or else the last fault.
    pub(super) fault: Option<String>,
    pub(super) crashes: Vec<CrashRecord>,
    /// A line for each version that nodes have reported.
    pub(super) releases: Vec<String>,
}

impl Circumstances {
    pub(in crate::harness) fn of(world: &TrellisWorld) -> Self {
        let Ok(cluster) = world.cluster() else {
            return Self::default();
        };
        let entries = world.attempt.journal.entries();
        // `the history shows ..` may have expected an earlier one.
        let events = entries.iter().map(|entry| &entry.event).rev();
        let unexpected = events.take_while(|it| !matches!(it, ClusterEvent::Passed { .. }));
        let anomalies = unexpected.filter_map(|event| match event {
            ClusterEvent::Anomaly { anomaly, .. } => Some(anomaly.clone()),
            _ => None,
        });
        let clusters = all_clusters(cluster);
        let crashes: Vec<CrashRecord> = clusters.flat_map(crash_records).collect();
        let view = cluster.timeline().view();
        let last_crash = crashes.last().and_then(|it| it.text.lines().next());
        let last_fault = view.faults().iter().rfind(|it| it.kind != FaultKind::Join);
        let mut releases = Vec::new();
        for node in all_nodes(cluster) {
            let of_node = releases_of(&node).into_iter();
            releases.extend(of_node.map(|release| format!("{}: {release}", node.name())));
        }
        Self {
            anomaly: anomalies.last(),
            fault: last_crash
                .map(str::to_owned)
                .or(last_fault.map(ToString::to_string)),
            crashes,
            releases,
        }
    }

    /// Removes the copies of data that have a secret, or may have one that is not known. Data cannot be masked. Blocks.
    pub(super) fn remove_secret_data(&mut self, lacks_secret: bool) -> std::io::Result<()> {
        for crash in &mut self.crashes {
            if let Some(Ok(folder)) = &crash.data
                && (lacks_secret || has_secret_below(folder)?)
            {
                fs::remove_dir_all(folder)?;
                crash.data = Some(Err("it may contain a secret".to_owned()));
            }
        }
        Ok(())
    }

    /// A paragraph for each of the last crashes. `folder` is that of the failure.
    pub(super) fn describe_crashes(&self, folder: &Path) -> String {
        const SHOWN_MAX: usize = 10;
        let shown = &self.crashes[self.crashes.len().saturating_sub(SHOWN_MAX)..];
        let paragraphs = shown.iter().map(|crash| {
            let data = match &crash.data {
                Some(Ok(copy)) => {
                    let copy = copy.strip_prefix(folder).unwrap_or(copy).display();
                    format!("\nthe data folder before the next start: {copy}")
                }
                Some(Err(reason)) => format!("\nits data folder is not kept: {reason}"),
                None => String::new(),
            };
            format!("{}{data}", crash.text).replace('\n', "\n  ")
        });
        paragraphs.collect::<Vec<_>>().join("\n")
    }
}
