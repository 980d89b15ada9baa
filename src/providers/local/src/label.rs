//! The label that identifies our processes: environment variables, and a mark.
//!
//! Child processes inherit both. Servers overwrite their environment to set their title, and daemons leave their group and their parent, so the variables are not enough.
//! Each table of `processes` keeps the mark in its own way.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicU64, Ordering},
};

use trellis_domain::{NodeName, RunId};

/// A mark is this bit, then a hash of the run, then the serial number of the node. No real limit is as high.
const MARK_FLAG: u64 = 1 << 62;
const SERIAL_BITS: u32 = 26;

const RUN: &str = "TRELLIS_RUN";
const CLUSTER: &str = "TRELLIS_CLUSTER";
const NODE: &str = "TRELLIS_NODE";

/// Identifies the processes of a run, of one of its clusters, or of one node.
#[derive(Debug, Clone)]
pub(crate) struct Label {
    run: RunId,
    cluster: Option<String>,
    node: Option<NodeName>,
    /// The marks of its nodes. The label of a run has none, and matches those of all its nodes.
    marks: BTreeSet<u64>,
}

impl Label {
    pub(crate) fn run(run: RunId) -> Self {
        Self {
            run,
            cluster: None,
            node: None,
            marks: BTreeSet::new(),
        }
    }

    pub(crate) fn cluster(self, network: &str) -> Self {
        Self {
            cluster: Some(network.to_owned()),
            ..self
        }
    }

    /// The label of a new node, with a mark of its own.
    pub(crate) fn node(self, name: &NodeName) -> Self {
        static SERIAL: AtomicU64 = AtomicU64::new(0);
        let serial = SERIAL.fetch_add(1, Ordering::Relaxed) % (1 << SERIAL_BITS);
        Self {
            node: Some(name.clone()),
            marks: BTreeSet::from([self.run_prefix() << SERIAL_BITS | serial]),
            ..self
        }
    }

    /// The label of a cluster that also matches the marks of `nodes`.
    pub(crate) fn including<'a>(mut self, nodes: impl Iterator<Item = &'a Self>) -> Self {
        self.marks.extend(nodes.flat_map(|node| &node.marks));
        self
    }

    /// The mark to set, for the label of a node.
    pub(crate) fn mark(&self) -> Option<u64> {
        self.marks.first().copied()
    }

    /// The common bits of all marks of the run. FNV-1a, because `trellis clean` may be another build.
    fn run_prefix(&self) -> u64 {
        let bytes = self.run.as_str().bytes();
        let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
        });
        let flag = MARK_FLAG >> SERIAL_BITS;
        flag | ((hash ^ (hash >> 32)) % flag)
    }

    /// Whether it is the label of a whole run, whose harness may be gone.
    #[cfg(target_os = "linux")]
    pub(crate) fn is_of_run(&self) -> bool {
        self.cluster.is_none()
    }

    /// Whether `limit` is the mark of any node.
    #[cfg(target_os = "linux")]
    pub(crate) fn is_mark(limit: u64) -> bool {
        limit & MARK_FLAG != 0
    }

    pub(crate) fn has_mark(&self, mark: u64) -> bool {
        match self.cluster {
            Some(_) => self.marks.contains(&mark),
            None => mark >> SERIAL_BITS == self.run_prefix(),
        }
    }

    /// The variables to set.
    pub(crate) fn variables(&self) -> impl Iterator<Item = (&'static str, &str)> {
        [
            (RUN, Some(self.run.as_str())),
            (CLUSTER, self.cluster.as_deref()),
            (NODE, self.node.as_ref().map(NodeName::as_str)),
        ]
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)))
    }

    /// Whether a process with this environment (as in `/proc/<pid>/environ`) has the label.
    pub(crate) fn matches(&self, environ: &[u8]) -> bool {
        self.variables().all(|(name, value)| {
            environ.split(|byte| *byte == 0).any(|entry| {
                entry
                    .strip_prefix(name.as_bytes())
                    .and_then(|rest| rest.strip_prefix(b"="))
                    == Some(value.as_bytes())
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_belongs_to_its_node_cluster_and_run_only() {
        let run = |id: &str| Label::run(id.parse().unwrap());
        let cluster = |name| run("run-1").cluster(name);
        let [node, namesake] = ["a", "b"].map(|it| cluster(it).node(&"N".parse().unwrap()));
        let mark = node.mark().unwrap();
        assert!(node.has_mark(mark) && run("run-1").has_mark(mark));
        assert!(cluster("a").including([&node].into_iter()).has_mark(mark));
        let other_cluster = cluster("b").including([&namesake].into_iter());
        for other in [namesake, other_cluster, run("run-2"), run("run-10")] {
            assert!(!other.has_mark(mark), "{other:?}");
        }
        assert!(!run("run-1").has_mark(1024));
    }

    #[test]
    fn labels_are_compared_as_a_whole() {
        let run = Label::run("run-1".parse().unwrap());
        assert!(run.matches(b"A=1\0TRELLIS_RUN=run-1\0"));
        for other in [
            b"TRELLIS_RUN=run-10\0".as_slice(),
            b"TRELLIS_RUN=run-\0",
            b"XTRELLIS_RUN=run-1\0",
            b"A=TRELLIS_RUN=run-1\0",
            b"",
        ] {
            assert!(!run.matches(other), "{}", String::from_utf8_lossy(other));
        }
        let node = run.clone().cluster("net").node(&"N".parse().unwrap());
        let environ = b"TRELLIS_RUN=run-1\0TRELLIS_CLUSTER=net\0TRELLIS_NODE=N\0";
        assert!(node.matches(environ) && run.matches(environ));
        assert!(!node.matches(b"TRELLIS_RUN=run-1\0TRELLIS_CLUSTER=net\0"));
    }
}
