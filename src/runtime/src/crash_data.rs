//! What the report of a failure needs about each crash: its place, and the files that it left.
//!
//! The recovery changes those files, so they are copied just before the next start.

use std::path::PathBuf;

use parking_lot::MutexGuard;
use trellis_bootstrap::{Supervisor, in_one_line, log_file};
use trellis_domain::{NodeName, OwnedNode};

use crate::{
    ClusterSupervision, FaultKind,
    supervision::state::{CrashRecord, CrashRecords},
};

const MIB: u64 = 1 << 20;
/// The largest data folder that is copied, without the holes of its files.
const BYTES_MAX: u64 = 64 * MIB;
/// The copies of one node: those after its last crash, and after the one that it was recovering from.
const COPIES_MAX: usize = 2;

impl<'a> ClusterSupervision<'a> {
    /// Its crashes so far, in their order.
    pub fn crash_records(self) -> Vec<CrashRecord> {
        self.locked_crash_records().all.clone()
    }

    /// From now on, copies the data of a crashed node before its next start.
    pub fn keep_crash_data(self) {
        self.locked_crash_records().keeps_data = true;
    }

    pub(crate) fn record_crash(self, node: &NodeName, text: String) {
        self.locked_crash_records().all.push(CrashRecord {
            node: node.clone(),
            at_us: self.cluster.timeline().now_us(),
            text,
            calls: String::new(),
            data: None,
        });
    }

    /// The last fault of a disk that was aimed at a file call: the time at which it was armed, and its text.
    pub fn disk_failure(self) -> Option<(u64, String)> {
        self.locked_crash_records().disk_failure.clone()
    }

    pub(crate) fn record_disk_failure(self, node: &NodeName, text: String) {
        let view = self.cluster.timeline().view();
        let fault = view.open_on(FaultKind::FailingDisk, node);
        let begin_us = fault.map_or(0, |it| it.begin_us);
        self.locked_crash_records().disk_failure = Some((begin_us, text));
    }

    /// Replaces all records by the crashes that have led to a saved state.
    pub(crate) fn replace_crashes(self, node: &NodeName, texts: &[String]) {
        self.locked_crash_records().all.clear();
        for text in texts {
            self.record_crash(node, text.clone());
        }
        self.set_crash_data(Err("its state has passed".to_owned()), String::new());
    }

    pub(crate) fn set_crash_data(self, data: Result<PathBuf, String>, calls: String) {
        if let Some(last) = self.locked_crash_records().all.last_mut() {
            last.data = Some(data);
            last.calls = calls;
        }
    }

    /// The place for the data of the crash of `node` with this `number`, from 1.
    pub(crate) fn crash_folder(self, node: &NodeName, number: usize) -> PathBuf {
        log_file(self.cluster.logs_folder(), node).with_file_name(format!("crash-{number}"))
    }

    /// Call before a start of `node`.
    pub(crate) async fn copy_crash_data(self, node: &NodeName) {
        // A disk that has failed can leave damage without any crash.
        if self.disk_failure().is_some() && self.locked_crash_records().all.is_empty() {
            self.record_crash(node, format!("restart of {node}"));
        }
        let (indices, is_due) = {
            let records = self.locked_crash_records();
            let all = records.all.iter().enumerate();
            let own = all.filter(|(_, it)| it.node == *node);
            let indices: Vec<usize> = own.map(|(index, _)| index).collect();
            let is_new = |index: &usize| records.all[*index].data.is_none();
            let is_due = records.keeps_data && indices.last().is_some_and(is_new);
            (indices, is_due)
        };
        if !is_due {
            return;
        }
        let target = self.crash_folder(node, indices.len());
        let copied = self.copy_data(node, target).await;
        let calls = self.supervise(node, Supervisor::past_calls).await;
        let mut stale = Vec::new();
        {
            let mut records = self.locked_crash_records();
            let last = &mut records.all[indices[indices.len() - 1]];
            last.data = Some(copied);
            last.calls = calls.map_or_default(|it| it.to_string());
            for index in indices.iter().rev().skip(COPIES_MAX) {
                let reason = "it was replaced by that of a later crash".to_owned();
                stale.extend(records.all[*index].data.replace(Err(reason)));
            }
        }
        for folder in stale.into_iter().flatten() {
            // A leftover only takes space.
            let _ = tokio::fs::remove_dir_all(folder).await;
        }
    }

    async fn copy_data(self, name: &NodeName, target: PathBuf) -> Result<PathBuf, String> {
        let not_local = || "Trellis copies it only for local nodes".to_owned();
        let node = self.cluster.node(name).ok();
        let node = node.and_then(|node| OwnedNode::try_from(&node).ok());
        let (node, control) = node.zip(self.cluster.control()).ok_or_else(not_local)?;
        let size = control.data_size(&node).await;
        if size.ok_or_else(not_local)? > BYTES_MAX {
            return Err(format!("it is larger than {} MiB", BYTES_MAX / MIB));
        }
        let copied = control.collect_data(&node, &target).await;
        copied.map(|()| target).map_err(|error| in_one_line(&error))
    }

    fn locked_crash_records(self) -> MutexGuard<'a, CrashRecords> {
        self.state.crash_records.lock()
    }
}
