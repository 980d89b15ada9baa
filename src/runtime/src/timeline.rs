//! The timeline: the members and the faults of a cluster and its dependencies.
//!
//! Each cluster has its own, and enters its changes into those of the clusters that need it too.
//! Operations write it before they return. Histories, workloads and invariants read it, and keep no copy.

mod cuts;
mod loads;
pub(crate) mod view;

use std::{iter, sync::Arc, time::Duration, time::Instant};

use parking_lot::Mutex;
use tokio::sync::watch;
use trellis_bootstrap::SharedInventory;
use trellis_clock::Epoch;
use trellis_domain::{Impact, NodeName, Operation};
use trellis_network::NetworkFault;
use trellis_report::{Fact, Finding};

pub use loads::RunningLoad;
pub use view::{FaultKind, FaultPeriod, Member, TimelineView};

use crate::Journal;

/// The timeline of a cluster. Cheap to clone; clones share it.
///
/// Its times are those of the [`Journal`]: microseconds since the attempt began.
#[derive(Debug, Clone)]
pub struct Timeline {
    journal: Journal,
    view: SharedView,
    /// Those of the clusters that need this one, directly or not. The last is that of the scenario's own cluster.
    dependents: Vec<SharedView>,
    /// Those of all dependencies of the scenario.
    dependencies: Arc<Mutex<Vec<SharedView>>>,
    loads: Arc<Mutex<loads::Loads>>,
    /// Tells its nodes from those of other dependencies.
    number: usize,
}

type SharedView = watch::Sender<Arc<TimelineView>>;

/// A fault whose operation is under way. Dropping it ends the fault.
pub(crate) struct Injection<'a> {
    timeline: &'a Timeline,
    /// Its index in each view, in the order of [`Timeline::change`].
    indexes: Vec<Option<usize>>,
}

impl Timeline {
    /// An empty timeline with the clock of `journal`.
    pub fn new(journal: &Journal) -> Self {
        let mut view = TimelineView::default();
        view.epoch = Some(Epoch::at(journal.began()));
        Self {
            journal: journal.clone(),
            view: watch::Sender::new(Arc::new(view)),
            dependents: Vec::new(),
            dependencies: Arc::default(),
            loads: Arc::default(),
            number: 0,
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

    /// The timeline of a cluster that this one needs.
    pub(crate) fn for_dependency(&self) -> Self {
        let own = Self::new(&self.journal);
        let mut all = self.dependencies.lock();
        all.push(own.view.clone());
        Self {
            dependents: self.views().cloned().collect(),
            dependencies: Arc::clone(&self.dependencies),
            loads: Arc::clone(&self.loads),
            number: all.len(),
            ..own
        }
    }

    pub(crate) fn is_of_dependency(&self) -> bool {
        !self.dependents.is_empty()
    }

    pub(crate) fn set_failover(&self, within: Duration) {
        let can_fail_over = self.view().members().count() > 1;
        self.change(|view, is_dependency, _| {
            if !is_dependency {
                view.failover = Some(within);
            } else if can_fail_over {
                view.failover_of_dependencies = view.failover_of_dependencies.max(within);
            }
        });
    }

    /// Enters the states of the nodes.
    pub(crate) fn follow(&self, inventory: &SharedInventory) {
        // Read under the lock, so that concurrent calls cannot enter older states after newer ones.
        self.change(|view, is_dependency, now_us| {
            for node in inventory.snapshot().nodes() {
                if is_dependency {
                    view.enter_dependency(node.name(), self.number);
                }
                view.enter_state(node.name(), &node.state, is_dependency, now_us);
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
            self.change(|view, is_dependency, now_us| {
                let index = view.announce(kind, node, is_dependency, now_us)?;
                view.rename(index, &impact.announced_as.to_string());
                Some(index)
            })
        };
        Injection {
            timeline: self,
            indexes: kind.map_or_default(announce),
        }
    }

    /// Opens or ends a fault that the state of its node does not show.
    pub(crate) fn set(&self, kind: FaultKind, node: &NodeName, is_open: bool) {
        self.change(|view, is_dependency, now_us| {
            // A node that joins may not be in the inventory yet.
            if is_dependency {
                view.enter_dependency(node, self.number);
            }
            view.set(kind, node, is_dependency, is_open, now_us);
        });
        self.report_of_node(kind, node);
    }

    /// Opens or ends the declared fault `name`. Returns whether that is a change.
    pub(crate) fn set_declared(&self, name: &str, node: &NodeName, is_open: bool) -> bool {
        let changes = self.change(|view, is_dependency, now_us| {
            view.set_declared(name, node, is_dependency, is_open, now_us)
        });
        self.report_of_node(FaultKind::Declared, node);
        changes.contains(&true)
    }

    /// Names the open downtime of `node` after its `cause`.
    pub(crate) fn explain_downtime(&self, node: &NodeName, cause: &str) {
        self.change(|view, is_dependency, _| {
            if let Some(index) = view.find(FaultKind::Downtime, node, is_dependency) {
                view.rename(index, cause);
            }
        });
    }

    /// Forgets the faults that have ended since `at_us`, for nodes that return to that time.
    pub(crate) fn rewind(&self, at_us: u64) {
        self.change(|view, _, _| view.rewind(at_us));
    }

    /// Opens those of `faults` that are new, also for each dependency that they concern.
    pub(crate) fn open_links(&self, faults: &[NetworkFault]) {
        self.change(|view, _, now_us| view.open_links(faults, now_us));
        self.change_dependencies(|view, now_us| {
            let concerning = faults.iter().filter(|it| view.is_concerned_by(it));
            view.open_links(&concerning.cloned().collect::<Vec<_>>(), now_us);
        });
    }

    /// Ends the faults of links that are not among `faults`.
    pub(crate) fn keep_links(&self, faults: &[NetworkFault]) {
        self.change(|view, _, now_us| view.keep_links(faults, now_us));
        self.change_dependencies(|view, now_us| view.keep_links(faults, now_us));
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

    /// Changes its own view, and then that of each cluster to which it is a dependency.
    fn change<T>(&self, mut change: impl FnMut(&mut TimelineView, bool, u64) -> T) -> Vec<T> {
        let results = self.views().enumerate().map(|(index, shared)| {
            let (result, changed) =
                self.change_one(shared, |view, now_us| change(view, index > 0, now_us));
            // Only the last view has all faults, so the event log has its numbers.
            if index == self.dependents.len() {
                self.journal.observe_timed(|| {
                    let view = Arc::clone(&shared.borrow());
                    let facts = changed.iter().filter_map(|it| view.faults()[*it].fact());
                    facts.map(|it| Fact::new("fault", None, it)).collect()
                });
            }
            result
        });
        results.collect()
    }

    /// Its own view, and those of the clusters that depend on it.
    fn views(&self) -> impl Iterator<Item = &SharedView> {
        iter::once(&self.view).chain(&self.dependents)
    }

    fn change_dependencies(&self, change: impl Fn(&mut TimelineView, u64)) {
        for shared in self.dependencies.lock().iter() {
            self.change_one(shared, &change);
        }
    }

    /// Also returns the indexes of the faults that have changed.
    fn change_one<T>(
        &self,
        shared: &SharedView,
        change: impl FnOnce(&mut TimelineView, u64) -> T,
    ) -> (T, Vec<usize>) {
        let mut result = None;
        let mut changed = Vec::new();
        shared.send_if_modified(|view| {
            let view = Arc::make_mut(view);
            let before = view.version();
            result = Some(change(view, self.now_us()));
            changed = std::mem::take(&mut view.unreported);
            view.version() != before
        });
        changed.dedup();
        let result = result.expect("send_if_modified calls its closure once");
        (result, changed)
    }
}

impl Injection<'_> {
    /// The operation has succeeded, so the fault lasts until its node runs again.
    pub(crate) fn succeeded(mut self) {
        self.indexes.clear();
    }
}

impl Drop for Injection<'_> {
    fn drop(&mut self) {
        if self.indexes.iter().all(Option::is_none) {
            return;
        }
        let mut indexes = self.indexes.iter();
        self.timeline.change(|view, _, now_us| {
            if let Some(Some(index)) = indexes.next() {
                view.withdraw(*index, now_us);
            }
        });
    }
}
