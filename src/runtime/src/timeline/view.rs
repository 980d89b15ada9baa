//! The content of a timeline, and what follows from it.

use std::{collections::BTreeMap, fmt, time::Duration};

use trellis_clock::Epoch;
use trellis_domain::{NodeName, NodeState};
use trellis_network::NetworkFault;
use trellis_report::FaultFact;

/// The members and faults of a cluster so far. Times are microseconds since the attempt began.
#[derive(Debug, Clone, Default)]
pub struct TimelineView {
    pub(super) members: Vec<Member>,
    /// The number of the dependency of each of their nodes.
    dependencies: BTreeMap<NodeName, usize>,
    faults: Vec<FaultPeriod>,
    /// The indices of the faults that have not ended.
    open: Vec<usize>,
    /// Those of the faults whose change the event log lacks.
    pub(super) unreported: Vec<usize>,
    version: u64,
    /// The time of a failover, if the application declares it.
    pub(crate) failover: Option<Duration>,
    /// The longest such time among its dependencies.
    pub(crate) failover_of_dependencies: Duration,
    /// The instant of its time zero, if it belongs to a cluster.
    pub(crate) epoch: Option<Epoch>,
}

/// A node that has been ready. It stays a member while it is down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its name.
    pub name: NodeName,
    /// When it was first ready.
    pub joined_us: u64,
    /// Whether it is the node of an application that the cluster needs.
    pub is_dependency: bool,
}

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum FaultKind {
    /// From the begin of a stop, kill, restart or upgrade, or from an exit, until the node is ready again.
    Downtime,
    /// The node is paused.
    Pause,
    /// The disk of the node is full.
    FullDisk,
    /// Links carry no packets.
    Cut,
    /// Links are slow or lossy.
    Impairment,
    /// A new node is not ready yet. That explains failures, but tests nothing.
    Join,
    /// The node was removed from the members, and is not ready again.
    Removal,
    /// A fault that the application declares.
    Declared,
    /// The syncs of the node are slow.
    SlowDisk,
    /// They fail.
    FailingDisk,
    /// The wall clock of the node is wrong.
    WrongClock,
    /// The syncs of the node are so slow that its requests may time out.
    StalledDisk,
}

/// A fault and its time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultPeriod {
    /// Its kind.
    pub kind: FaultKind,
    /// The nodes that it names.
    pub nodes: Vec<NodeName>,
    /// Whether it is a fault of the process or disk of a dependency.
    pub is_of_dependency: bool,
    /// A time before it took effect. For an exit, the time of its detection.
    pub begin_us: u64,
    /// A time after it ended; none while it is open.
    pub end_us: Option<u64>,
    /// The nodes that it may keep from working.
    pub(crate) victims: Vec<NodeName>,
    /// The nodes of dependencies that it may take from their clusters.
    pub(crate) weakens: Vec<NodeName>,
    /// The ends of its link, if it cuts only one, between members.
    pub(crate) link: Option<[NodeName; 2]>,
    /// What has caused a fault of one node, such as `kill` or the name of a declared fault.
    pub(crate) cause: Option<String>,
    /// When the node was first known to be down or paused. A stop begins long before that.
    pub(super) down_us: Option<u64>,
    number: usize,
    name: String,
    /// Its operation has begun, and the state of the node does not show it yet.
    is_announced: bool,
}

impl TimelineView {
    /// The members of the cluster itself, in the order in which they joined.
    pub fn members(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|it| !it.is_dependency)
    }

    /// The members of the dependency that has `node`.
    pub(crate) fn dependency_of<'a>(
        &'a self,
        node: &'a NodeName,
    ) -> impl Iterator<Item = &'a Member> {
        let number = self.dependencies.get(node);
        let is_peer =
            move |name| name == node || number.is_some() && self.dependencies.get(name) == number;
        self.members
            .iter()
            .filter(move |it| it.is_dependency && is_peer(&it.name))
    }

    /// Notes that `node` belongs to the dependency with this `number`.
    pub(crate) fn enter_dependency(&mut self, node: &NodeName, number: usize) {
        self.dependencies.entry(node.clone()).or_insert(number);
    }

    /// All faults, in the order of their begin.
    pub fn faults(&self) -> &[FaultPeriod] {
        &self.faults
    }

    /// The faults that have not ended.
    pub fn open(&self) -> impl Iterator<Item = &FaultPeriod> {
        self.open.iter().map(|index| &self.faults[*index])
    }

    /// The faults that were open at some time from `begin_us` to `end_us`.
    pub fn during(&self, begin_us: u64, end_us: u64) -> impl Iterator<Item = &FaultPeriod> {
        let faults = self.faults.iter();
        faults.filter(move |it| it.begin_us <= end_us && it.end_us.is_none_or(|it| begin_us <= it))
    }

    /// The fault that began or ended last.
    pub fn last_changed(&self) -> Option<&FaultPeriod> {
        self.faults.iter().max_by_key(|it| it.changed_us())
    }

    /// Opens or ends the fault of this kind on `node`. Does nothing if it is so already.
    pub fn set(
        &mut self,
        kind: FaultKind,
        node: &NodeName,
        is_dependency: bool,
        is_open: bool,
        at_us: u64,
    ) {
        match (self.find(kind, node, is_dependency), is_open) {
            (Some(index), false) => self.end(index, at_us),
            (None, true) => {
                let name = format!("{kind} of {node}");
                self.push(kind, name, vec![node.clone()], is_dependency, at_us);
            }
            _ => {}
        }
    }

    /// The open fault of this kind on `node`.
    pub(crate) fn open_on(&self, kind: FaultKind, node: &NodeName) -> Option<&FaultPeriod> {
        self.open()
            .find(|it| it.kind == kind && it.nodes.contains(node))
    }

    /// Opens or ends the declared fault `name`, of which a node can have several. Returns whether that is a change.
    pub(super) fn set_declared(
        &mut self,
        name: &str,
        node: &NodeName,
        is_dependency: bool,
        is_open: bool,
        at_us: u64,
    ) -> bool {
        match (self.open_declared(name, node), is_open) {
            (Some(index), false) => self.end(index, at_us),
            (None, true) => {
                let kind = FaultKind::Declared;
                self.push(kind, name.into(), vec![node.clone()], is_dependency, at_us);
                self.rename(self.faults.len() - 1, name);
            }
            _ => return false,
        }
        true
    }

    pub(crate) fn open_declared(&self, name: &str, node: &NodeName) -> Option<usize> {
        let mut declared = self.open().filter(|it| it.kind == FaultKind::Declared);
        let is_it = |it: &&FaultPeriod| it.cause.as_deref() == Some(name) && it.nodes[0] == *node;
        declared.find(is_it).map(|it| it.number)
    }

    /// Names a fault of one node after its `cause`.
    pub(super) fn rename(&mut self, index: usize, cause: &str) {
        self.faults[index].name = format!("{cause} of {}", self.faults[index].nodes[0]);
        self.faults[index].cause = Some(cause.to_owned());
        self.unreported.push(index);
        self.version += 1;
    }

    /// Enters the state of a node.
    pub fn enter_state(
        &mut self,
        node: &NodeName,
        state: &NodeState,
        is_dependency: bool,
        at_us: u64,
    ) {
        let is_it = |it: &Member| it.name == *node && it.is_dependency == is_dependency;
        if !self.members.iter().any(is_it) {
            if *state != NodeState::Running {
                return;
            }
            self.members.push(Member {
                name: node.clone(),
                joined_us: at_us,
                is_dependency,
            });
            self.version += 1;
            self.set(FaultKind::Join, node, is_dependency, false, at_us);
        }
        let is_down = state.is_down() || *state == NodeState::Starting;
        for (kind, is_open) in [
            (FaultKind::Downtime, is_down),
            (FaultKind::Pause, *state == NodeState::Paused),
        ] {
            match self.find(kind, node, is_dependency) {
                Some(index) if self.faults[index].is_announced => {
                    self.faults[index].is_announced = !is_open;
                }
                _ => self.set(kind, node, is_dependency, is_open, at_us),
            }
            if is_open && let Some(index) = self.find(kind, node, is_dependency) {
                self.faults[index].down_us.get_or_insert(at_us);
            }
        }
    }

    /// Opens a fault before the state of its node shows it. Returns its index, unless it was open.
    pub(super) fn announce(
        &mut self,
        kind: FaultKind,
        node: &NodeName,
        is_dependency: bool,
        at_us: u64,
    ) -> Option<usize> {
        let index = self.faults.len();
        self.set(kind, node, is_dependency, true, at_us);
        self.faults.get_mut(index)?.is_announced = true;
        Some(index)
    }

    /// Ends an announced fault that the state of its node has never shown.
    pub(super) fn withdraw(&mut self, index: usize, at_us: u64) {
        if self.faults[index].is_announced {
            self.end(index, at_us);
        }
    }

    pub(crate) fn open_links(&mut self, faults: &[NetworkFault], at_us: u64) {
        for fault in faults {
            let name = fault.to_string();
            let kind = match fault.impairment() {
                Some(_) => FaultKind::Impairment,
                None => FaultKind::Cut,
            };
            if !self.open().any(|it| it.name == name) {
                let nodes = fault.nodes().into_iter().cloned().collect();
                let index = self.faults.len();
                self.push(kind, name, nodes, false, at_us);
                self.faults[index].victims = self.cut_off(fault);
                self.faults[index].weakens = self.weakened_by(fault);
                self.faults[index].link = self.link_of(fault);
            }
        }
    }

    pub(super) fn keep_links(&mut self, faults: &[NetworkFault], at_us: u64) {
        let names: Vec<String> = faults.iter().map(ToString::to_string).collect();
        for index in self.open.clone() {
            let fault = &self.faults[index];
            if fault.kind.is_of_links() && !names.contains(&fault.name) {
                self.end(index, at_us);
            }
        }
    }

    /// Drops the faults that have ended since `at_us`. No operation may be under way.
    pub(super) fn rewind(&mut self, at_us: u64) {
        self.faults
            .retain(|it| it.end_us.is_none_or(|end_us| end_us < at_us));
        self.open.clear();
        for (number, fault) in self.faults.iter_mut().enumerate() {
            fault.number = number;
            self.open.extend(fault.end_us.is_none().then_some(number));
        }
        self.version += 1;
    }

    /// A number that grows with each change.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The faults without the joins of nodes, and without the time that such a node takes for its first start.
    pub fn faults_apart_from_joins(&self) -> Vec<&FaultPeriod> {
        let mut joining = Vec::new();
        let is_fault = |fault: &&FaultPeriod| match fault.kind {
            FaultKind::Join => {
                joining.push(fault.nodes.clone());
                false
            }
            FaultKind::Downtime => {
                let is_first = joining.extract_if(.., |it| *it == fault.nodes).count() > 0;
                !is_first || fault.cause.is_some()
            }
            _ => true,
        };
        self.faults.iter().filter(is_fault).collect()
    }

    pub(super) fn find(
        &self,
        kind: FaultKind,
        node: &NodeName,
        is_dependency: bool,
    ) -> Option<usize> {
        self.open.iter().copied().find(|index| {
            let it = &self.faults[*index];
            it.kind == kind && it.is_of_dependency == is_dependency && it.nodes.contains(node)
        })
    }

    fn push(
        &mut self,
        kind: FaultKind,
        name: String,
        nodes: Vec<NodeName>,
        is_of_dependency: bool,
        begin_us: u64,
    ) {
        self.open.push(self.faults.len());
        self.unreported.push(self.faults.len());
        self.faults.push(FaultPeriod {
            number: self.faults.len(),
            kind,
            victims: nodes.clone(),
            weakens: if is_of_dependency {
                nodes.clone()
            } else {
                Vec::new()
            },
            link: None,
            cause: None,
            down_us: None,
            nodes,
            is_of_dependency,
            begin_us,
            end_us: None,
            name,
            is_announced: false,
        });
        self.version += 1;
    }

    fn end(&mut self, index: usize, at_us: u64) {
        self.faults[index].end_us = Some(at_us);
        self.open.retain(|it| *it != index);
        self.unreported.push(index);
        self.version += 1;
    }
}

impl FaultPeriod {
    /// None for a first start, which is no fault to a reader.
    pub(super) fn fact(&self) -> Option<FaultFact> {
        (self.kind != FaultKind::Join).then(|| FaultFact {
            number: self.number,
            name: self.name.clone(),
            begin_us: self.begin_us,
            end_us: self.end_us,
        })
    }

    /// Whether `node` may be unable to work for as long as this fault lasts: the fault names it, or is one of a dependency.
    ///
    /// Other nodes may suffer too, for example until they have elected a leader. The reader decides for how long.
    pub fn affects(&self, node: &NodeName) -> bool {
        self.is_of_dependency || self.nodes.contains(node)
    }

    /// Its end, or its begin while it is open.
    pub fn changed_us(&self) -> u64 {
        self.end_us.unwrap_or(self.begin_us)
    }
}

impl FaultKind {
    /// Whether it is a fault of the network.
    pub fn is_of_links(self) -> bool {
        matches!(self, Self::Cut | Self::Impairment)
    }
}

/// Its name, such as `pause of NODE_1`.
impl fmt::Display for FaultPeriod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Downtime => "downtime",
            Self::Pause => "pause",
            Self::FullDisk => "full disk",
            Self::Cut => "cut",
            Self::Impairment => "impairment",
            Self::Join => "first start",
            Self::Removal => "removal",
            Self::Declared => "declared fault",
            Self::SlowDisk | Self::StalledDisk => "slow disk",
            Self::FailingDisk => "failing disk",
            Self::WrongClock => "wrong clock",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(name: &str) -> NodeName {
        name.parse().unwrap()
    }

    fn cluster() -> TimelineView {
        let mut view = TimelineView::default();
        for (node, is_dependency) in [("DB", true), ("A", false), ("B", false)] {
            view.enter_state(&name(node), &NodeState::Running, is_dependency, 0);
        }
        view
    }

    /// The members that no open fault affects.
    fn healthy(view: &TimelineView) -> impl Iterator<Item = &NodeName> {
        let names = view.members().map(|it| &it.name);
        names.filter(|name| !view.open().any(|fault| fault.affects(name)))
    }

    fn periods(view: &TimelineView) -> Vec<String> {
        let faults = view.faults().iter();
        let texts = faults.map(|it| format!("{it} {} {:?}", it.begin_us, it.end_us));
        texts.collect()
    }

    #[test]
    fn a_downtime_lasts_from_the_begin_of_the_stop_until_the_node_is_ready() {
        let (mut view, node) = (cluster(), name("A"));
        view.announce(FaultKind::Downtime, &node, false, 1);
        let states = [
            NodeState::Running,
            NodeState::Stopped,
            NodeState::Starting,
            NodeState::Running,
        ];
        for (state, at_us) in states.iter().zip(2..) {
            assert_eq!(healthy(&view).collect::<Vec<_>>(), [&name("B")]);
            view.enter_state(&node, state, false, at_us);
        }
        assert_eq!(periods(&view), ["downtime of A 1 Some(5)"]);
        assert_eq!(healthy(&view).count(), 2);
        assert_eq!([5, 6].map(|at| view.during(at, 9).count()), [1, 0]);
    }

    #[test]
    fn a_failed_operation_ends_its_fault_unless_the_node_went_down() {
        let mut view = cluster();
        let [a, b] = ["A", "B"].map(|it| view.announce(FaultKind::Downtime, &name(it), false, 1));
        view.enter_state(&name("B"), &NodeState::Exited(String::new()), false, 2);
        view.withdraw(a.unwrap(), 3);
        view.withdraw(b.unwrap(), 3);
        let expected = ["downtime of A 1 Some(3)", "downtime of B 1 None"];
        assert_eq!(periods(&view), expected);
    }

    #[test]
    fn a_node_is_a_member_from_its_first_readiness() {
        let (mut view, node) = (cluster(), name("C"));
        view.set(FaultKind::Join, &node, false, true, 1);
        view.enter_state(&node, &NodeState::Starting, false, 2);
        assert_eq!(view.members().count(), 2);
        view.enter_state(&node, &NodeState::Running, false, 3);
        assert_eq!(view.members().last().unwrap().joined_us, 3);
        assert_eq!(periods(&view), ["first start of C 1 Some(3)"]);
    }

    #[test]
    fn a_fault_of_a_dependency_affects_all_members() {
        let mut view = cluster();
        view.enter_state(&name("DB"), &NodeState::Paused, true, 1);
        assert_eq!(healthy(&view).count(), 0);
        view.enter_state(&name("DB"), &NodeState::Stopped, true, 2);
        let expected = ["pause of DB 1 Some(2)", "downtime of DB 2 None"];
        assert_eq!(periods(&view), expected);
    }

    #[test]
    fn healing_links_ends_no_other_fault() {
        let mut view = cluster();
        view.set(FaultKind::FullDisk, &name("A"), false, true, 1);
        for at_us in [2, 3] {
            view.open_links(&[NetworkFault::Isolate(name("B"))], at_us);
        }
        view.keep_links(&[], 4);
        let expected = ["full disk of A 1 None", "isolation of B 2 Some(4)"];
        assert_eq!(periods(&view), expected);
        assert_eq!(view.last_changed().unwrap().kind, FaultKind::Cut);
    }
}
