//! The timeline: the members and the faults of a cluster and its dependencies.
//!
//! Operations write it before they return. Histories, workloads and invariants read it, and keep no copy.

mod cuts;
pub(crate) mod view;

use std::{sync::Arc, time::Duration, time::Instant};

use tokio::sync::watch;
use trellis_bootstrap::SharedInventory;
use trellis_clock::Epoch;
use trellis_domain::{Impact, NodeName, Operation};
use trellis_network::NetworkFault;
use trellis_report::{Fact, Finding};

pub use view::{FaultKind, FaultPeriod, Member, TimelineView};

use crate::Journal;

/// The timeline of a cluster. Cheap to clone; clones share it, and so do the clusters of its dependencies.
///
/// Its times are those of the [`Journal`]: microseconds since the attempt began.
#[derive(Debug, Clone)]
pub struct Timeline {
    journal: Journal,
    view: watch::Sender<Arc<TimelineView>>,
    /// Whether the nodes that are entered through this handle belong to a dependency.
    is_dependency: bool,
}

/// A fault whose operation is under way. Dropping it ends the fault.
pub(crate) struct Injection<'a> {
    timeline: &'a Timeline,
    fault: Option<usize>,
}

impl Timeline {
    /// An empty timeline with the clock of `journal`.
    pub fn new(journal: &Journal) -> Self {
        let mut view = TimelineView::default();
        view.epoch = Some(Epoch::at(journal.began()));
        Self {
            journal: journal.clone(),
            view: watch::Sender::new(Arc::new(view)),
            is_dependency: false,
        }
    }

    /// Its current content.
    pub fn view(&self) -> Arc<TimelineView> {
        Arc::clone(&self.view.borrow())
    }

    /// Watches its changes; `wait_for` also checks the current content.
    pub fn watch(&self) -> watch::Receiver<Arc<TimelineView>> {
        self.view.subscribe()
    }

    /// The current time.
    pub fn now_us(&self) -> u64 {
        self.journal.elapsed_us()
    }

    /// The instant of `time_us`.
    pub fn instant(&self, time_us: u64) -> trellis_clock::Instant {
        trellis_clock::Instant::from_real(
            self.journal.began() + std::time::Duration::from_micros(time_us),
        )
    }

    /// The time of `instant`.
    pub fn time_us(&self, instant: impl Into<Instant>) -> u64 {
        let elapsed = instant
            .into()
            .saturating_duration_since(self.journal.began().into_std());
        u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX)
    }

    /// A finding of the current step, with the faults from `begin_us` to `end_us`.
    pub fn finding(&self, begin_us: u64, end_us: u64) -> Finding {
        let view = self.view();
        let faults = view.during(begin_us, end_us).filter_map(FaultPeriod::fact);
        Finding {
            claim: self.journal.step(),
            begin_us,
            end_us,
            faults: faults.collect(),
            ..Finding::default()
        }
    }

    /// The handle for the cluster of a dependency.
    pub(crate) fn for_dependency(&self) -> Self {
        Self {
            is_dependency: true,
            ..self.clone()
        }
    }

    pub(crate) fn set_failover(&self, within: Duration) {
        self.change(|view, _| view.failover = Some(within));
    }

    /// Enters the states of the nodes.
    pub(crate) fn follow(&self, inventory: &SharedInventory) {
        // Read under the lock, so that concurrent calls cannot enter older states after newer ones.
        self.change(|view, now_us| {
            for node in inventory.snapshot().nodes() {
                view.enter_state(node.name(), &node.state, self.is_dependency, now_us);
            }
        });
    }

    /// Opens the fault that `operation` causes, if any: a node refuses requests long before its stop is complete.
    pub(crate) fn begin(&self, operation: Operation, node: &NodeName) -> Injection<'_> {
        let impact = Impact::of(operation);
        let kind = if impact.takes_down() {
            Some(FaultKind::Downtime)
        } else {
            impact.silences().then_some(FaultKind::Pause)
        };
        let announce = |kind| {
            self.change(|view, now_us| {
                let index = view.announce(kind, node, self.is_dependency, now_us)?;
                view.rename(index, &impact.announced_as.to_string());
                Some(index)
            })
        };
        Injection {
            timeline: self,
            fault: kind.and_then(announce),
        }
    }

    /// Opens or ends a fault that the state of its node does not show.
    pub(crate) fn set(&self, kind: FaultKind, node: &NodeName, is_open: bool) {
        self.change(|view, now_us| view.set(kind, node, self.is_dependency, is_open, now_us));
        self.report_of_node(kind, node);
    }

    /// Opens or ends the declared fault `name`. Returns whether that is a change.
    pub(crate) fn set_declared(&self, name: &str, node: &NodeName, is_open: bool) -> bool {
        let is_changed = self.change(|view, now_us| {
            view.set_declared(name, node, self.is_dependency, is_open, now_us)
        });
        self.report_of_node(FaultKind::Declared, node);
        is_changed
    }

    /// Names the open downtime of `node` after its `cause`.
    pub(crate) fn explain_downtime(&self, node: &NodeName, cause: &str) {
        self.change(|view, _| {
            if let Some(index) = view.find(FaultKind::Downtime, node, self.is_dependency) {
                view.rename(index, cause);
            }
        });
    }

    /// Forgets the faults that have ended since `at_us`, for nodes that return to that time.
    pub(crate) fn rewind(&self, at_us: u64) {
        self.change(|view, _| view.rewind(at_us));
    }

    /// Opens those of `faults` that are new.
    pub(crate) fn open_links(&self, faults: &[NetworkFault]) {
        self.change(|view, now_us| view.open_links(faults, now_us));
    }

    /// Ends the faults of links that are not among `faults`.
    pub(crate) fn keep_links(&self, faults: &[NetworkFault]) {
        self.change(|view, now_us| view.keep_links(faults, now_us));
        self.report("network", None, |it| it.kind.is_of_links());
    }

    fn report_of_node(&self, kind: FaultKind, node: &NodeName) {
        // The states of nodes and the links have facts of their own.
        let fact_of = |kind| match kind {
            FaultKind::FullDisk => Some("disk"),
            FaultKind::Downtime | FaultKind::Pause | FaultKind::Join => None,
            kind => (!kind.is_of_links()).then_some("faults"),
        };
        if let Some(fact) = fact_of(kind) {
            self.report(fact, Some(node), |it| {
                fact_of(it.kind) == Some(fact) && it.nodes.contains(node)
            });
        }
    }

    /// Writes the selected open faults to the event log, from which reports draw them.
    fn report(
        &self,
        kind: &str,
        node: Option<&NodeName>,
        is_selected: impl Fn(&FaultPeriod) -> bool,
    ) {
        self.journal.observe(|| {
            let view = self.view();
            let open = view.open().filter(|it| is_selected(it));
            let names: Vec<String> = open.map(ToString::to_string).collect();
            let shown = (!names.is_empty()).then(|| names.join("; "));
            let value = serde_json::json!({ "faults": shown });
            vec![Fact::new(kind, node.map(NodeName::as_str), value)]
        });
    }

    fn change<T>(&self, change: impl FnOnce(&mut TimelineView, u64) -> T) -> T {
        let mut result = None;
        let mut changed = Vec::new();
        self.view.send_if_modified(|view| {
            let view = Arc::make_mut(view);
            let before = view.version();
            result = Some(change(view, self.now_us()));
            changed = std::mem::take(&mut view.unreported);
            view.version() != before
        });
        changed.dedup();
        self.journal.observe_timed(|| {
            let view = self.view();
            changed
                .iter()
                .filter_map(|index| view.faults()[*index].fact())
                .map(|it| Fact::new("fault", None, it))
                .collect()
        });
        result.expect("send_if_modified calls its closure once")
    }
}

impl Injection<'_> {
    /// The operation has succeeded, so the fault lasts until its node runs again.
    pub(crate) fn succeeded(mut self) {
        self.fault = None;
    }
}

impl Drop for Injection<'_> {
    fn drop(&mut self) {
        if let Some(fault) = self.fault {
            self.timeline
                .change(|view, now_us| view.withdraw(fault, now_us));
        }
    }
}
