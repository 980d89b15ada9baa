//! Incidents: the events that fail a scenario, unless a step expects them or a fault excuses them.

use std::path::PathBuf;

use trellis_bootstrap::{ExitReport, in_one_line, is_disk_full};
use trellis_domain::{NodeHandle, NodeName, VerdictKind};
use trellis_logs::contains_any;
use trellis_report::ClusterEvent;

use super::{Journal, State};
use crate::OperationError;

/// An event that no step caused. It fails the scenario unless a step expects it.
#[derive(Debug)]
pub(super) struct Incident {
    event: ClusterEvent,
    kind: VerdictKind,
    is_expected: bool,
    /// A fault explains it, so it needs no such step.
    is_excused: bool,
}

impl Journal {
    /// Records that `subject` is missing in the run folder, which fails the scenario.
    pub fn not_kept(&self, subject: String, error: String) {
        self.record_incident(ClusterEvent::NotKept { subject, error });
    }

    /// Records an event that fails the scenario unless a step expects it. Ignores repeated reports of the same event.
    pub(crate) fn record_incident(&self, event: ClusterEvent) {
        if self.add_incident(event.clone()) {
            self.record(event);
        }
    }

    /// Makes a recorded event an incident. Returns whether it is new.
    pub(crate) fn add_incident(&self, event: ClusterEvent) -> bool {
        let kind = match event {
            ClusterEvent::NotKept { .. } => VerdictKind::Environment,
            _ => VerdictKind::Violation,
        };
        self.add(event, kind, false)
    }

    pub(crate) fn set_doubt(&self, text: String) {
        self.update(|state| state.doubt = Some(text));
    }

    /// Why no violation can be proven any more, if that is so.
    #[doc(hidden)]
    pub fn doubt(&self) -> Option<String> {
        self.0.state.borrow().doubt.clone()
    }

    pub(crate) fn set_output(&self, folder: PathBuf) {
        self.update(|state| state.output = Some(folder));
    }

    /// The kind of a failure that is seen now, and `seems` to have this one.
    ///
    /// The system is not blamed while the disk of the run is full, after the environment has terminated a node, or after Trellis has cut its shutdown short.
    pub fn blame(&self, seems: VerdictKind) -> VerdictKind {
        let output = self.0.state.borrow().output.clone();
        let is_disrupted = self.0.state.borrow().is_disrupted;
        if seems == VerdictKind::Violation
            && (is_disrupted || output.is_some_and(|it| is_disk_full(&it)))
        {
            return VerdictKind::Environment;
        }
        if seems == VerdictKind::Violation && self.doubt().is_some() {
            return VerdictKind::Inconclusive;
        }
        seems
    }

    fn add(&self, event: ClusterEvent, kind: VerdictKind, is_excused: bool) -> bool {
        let kind = self.blame(kind);
        self.0.state.send_if_modified(|state| {
            let mut known = state.incidents.iter();
            let is_new = !known.any(|incident| incident.event == event);
            if is_new {
                state.incidents.push(Incident {
                    event,
                    kind,
                    is_expected: false,
                    is_excused,
                });
            }
            is_new
        })
    }

    /// Records a violated invariant, with the step that was running. No step can expect that.
    pub fn violated(&self, text: String) {
        self.failed(VerdictKind::Violation, text);
    }

    /// Like [`Journal::violated`], for a failure of background work of any `kind`.
    pub fn failed(&self, kind: VerdictKind, text: String) {
        let step = self.step();
        self.record_failure(ClusterEvent::Violated { text, step }, kind);
    }

    /// Records a fault that has failed after its step.
    pub(crate) fn fault_failed(&self, failure: &OperationError) {
        let error = in_one_line(failure);
        self.record_failure(ClusterEvent::FaultFailed { error }, failure.verdict_kind());
    }

    fn record_failure(&self, event: ClusterEvent, kind: VerdictKind) {
        if self.add(event.clone(), kind, false) {
            self.record(event);
        }
    }

    /// The first violated invariant.
    pub fn violation(&self) -> Option<String> {
        violation(&self.0.state.borrow())
    }

    /// Waits until an invariant is violated.
    ///
    /// Cancel-safe.
    pub async fn await_violation(&self) -> String {
        let mut changes = self.0.state.subscribe();
        let state = changes.wait_for(|state| violation(state).is_some()).await;
        violation(&state.expect("self owns the sender")).expect("it was just seen")
    }

    /// Records that `node` ended and no step ended it.
    pub(crate) fn node_ended(&self, node: &NodeHandle, report: &ExitReport, is_disrupted: bool) {
        if !self.close_incarnation(node) {
            return;
        }
        let instance = node.instance.clone().unwrap_or_default();
        if is_disrupted {
            self.update(note_disruption);
            // Unlike an end of its own, no step can expect this and no fault excuses it.
            let text = format!("{} ({instance}) was {}", node.name(), report.status);
            self.failed(VerdictKind::Environment, text);
            return;
        }
        // In reports, the log follows the status.
        let text = report.to_string();
        let event = ClusterEvent::NodeEnded {
            node: node.name().clone(),
            instance,
            attempt_us: self.elapsed_us(),
            status: text.lines().next().unwrap_or_default().to_owned(),
            log_lines: report.log.lines.clone(),
        };
        let last_excused = self.0.state.borrow().may_end.get(node.name()).copied();
        let is_excused = Some(node.incarnation) <= last_excused;
        if self.add(event.clone(), VerdictKind::Violation, is_excused) {
            self.record(event);
        }
    }

    /// Ignores further ends of `node` until its next start. Returns whether this is the first call for it.
    pub(crate) fn close_incarnation(&self, node: &NodeHandle) -> bool {
        let exit = (node.name().clone(), node.instance.clone(), node.incarnation);
        self.0
            .state
            .send_if_modified(|state| state.exits.insert(exit))
    }

    /// Sets the last incarnation of `node` that may end by itself.
    pub(crate) fn excuse_ends(&self, node: &NodeName, last: u32) {
        self.update(|state| {
            state.may_end.insert(node.clone(), last);
        });
    }

    /// Whether `node` may end by itself also after later starts.
    pub(crate) fn excuses_later_ends(&self, node: &NodeName) -> bool {
        self.0.state.borrow().may_end.get(node) == Some(&u32::MAX)
    }

    /// The ends that a fault explains and that no step has expected.
    pub(crate) fn excused_ends(&self) -> Vec<ClusterEvent> {
        let state = self.0.state.borrow();
        let incidents = state.incidents.iter();
        let ends = incidents.filter(|it| it.is_excused && !it.is_expected);
        ends.map(|it| it.event.clone()).collect()
    }

    /// Allows nodes with damaged data to refuse to start, and to end later.
    pub fn allow_refusals(&self) {
        self.update(|state| state.allows_refusals = true);
    }

    pub(crate) fn allows_refusals(&self) -> bool {
        self.0.state.borrow().allows_refusals
    }

    /// Waits until `node` ends by itself, and marks that as expected. Each call expects one end.
    ///
    /// Cancel-safe.
    pub async fn expect_end(&self, node: &NodeName) {
        let mut changes = self.0.state.subscribe();
        while !self.take_end(node) {
            let changed = changes.changed().await;
            changed.expect("self owns the sender");
        }
    }

    fn take_end(&self, node: &NodeName) -> bool {
        let mut is_found = false;
        self.0.state.send_if_modified(|state| {
            let end = state.incidents.iter_mut().find(|incident| {
                let is_end = matches!(&incident.event, ClusterEvent::NodeEnded { node: ended, .. } if ended == node);
                is_end && !incident.is_expected
            });
            if let Some(end) = end {
                end.is_expected = true;
                is_found = true;
            }
            false
        });
        is_found
    }

    /// Allows alarms that contain `text`, before and after this call.
    pub fn allow_alarm(&self, text: &str) {
        let text = text.to_owned();
        self.update(|state| state.allowed_alarms.push(text));
    }

    /// The texts of [`Journal::allow_alarm`].
    pub(crate) fn allowed_alarms(&self) -> Vec<String> {
        self.0.state.borrow().allowed_alarms.clone()
    }

    /// Promises that no call of [`Journal::allow_alarm`] follows. An alarm then ends the wait for a start.
    pub fn allow_no_further_alarms(&self) {
        self.update(|state| state.has_all_allowed_alarms = true);
    }

    /// The texts of [`Journal::allow_alarm`]; `None` while more may follow.
    pub(crate) fn all_allowed_alarms(&self) -> Option<Vec<String>> {
        let state = self.0.state.borrow();
        state
            .has_all_allowed_alarms
            .then(|| state.allowed_alarms.clone())
    }

    /// The unexpected incidents, oldest first. They are never dropped.
    pub fn incidents(&self) -> Vec<ClusterEvent> {
        self.failures().into_iter().map(|(_, it)| it).collect()
    }

    /// The same, each with its kind.
    pub fn failures(&self) -> Vec<(VerdictKind, ClusterEvent)> {
        let state = self.0.state.borrow();
        let is_allowed = |event: &ClusterEvent| match event {
            ClusterEvent::Alarm { lines, .. } => contains_any(lines, &state.allowed_alarms),
            _ => false,
        };
        let incidents = state.incidents.iter();
        incidents
            .filter(|it| !it.is_expected && !it.is_excused && !is_allowed(&it.event))
            .map(|it| (it.kind, it.event.clone()))
            .collect()
    }
}

/// A claim may fail for the lack of a node before the backend reports its removal. An earlier crash or alarm stands.
fn note_disruption(state: &mut State) {
    state.is_disrupted = true;
    for incident in &mut state.incidents {
        if incident.kind == VerdictKind::Violation
            && matches!(incident.event, ClusterEvent::Violated { .. })
        {
            incident.kind = VerdictKind::Environment;
        }
    }
}

fn violation(state: &State) -> Option<String> {
    let mut events = state.incidents.iter().map(|incident| &incident.event);
    events.find_map(|event| match event {
        ClusterEvent::Violated { text, .. } => Some(text.clone()),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use trellis_bootstrap::LogTail;
    use trellis_domain::{NodeInventory, NodeSighting, Origin, PeerId};

    use super::*;

    fn ended(node: &str, instance: &str) -> ClusterEvent {
        ClusterEvent::NodeEnded {
            node: node.parse().unwrap(),
            instance: instance.to_owned(),
            attempt_us: 0,
            status: "exit code 1".to_owned(),
            log_lines: Vec::new(),
        }
    }

    #[tokio::test]
    async fn each_call_expects_one_end() {
        let journal = Journal::default();
        let node = "A".parse().unwrap();
        journal.record_incident(ended("B", "pid 1"));
        journal.record_incident(ended("A", "pid 2"));
        journal.record_incident(ended("A", "pid 2"));
        journal.expect_end(&node).await;
        assert_eq!(journal.incidents(), [ended("B", "pid 1")]);
        journal.record_incident(ended("A", "pid 3"));
        assert_eq!(journal.incidents().len(), 2);
        assert_eq!(journal.entries().len(), 3);
    }

    #[tokio::test]
    async fn expect_end_waits() {
        let journal = Journal::default();
        let node = "A".parse().unwrap();
        let wait = journal.expect_end(&node);
        let end = async { journal.record_incident(ended("A", "pid 1")) };
        tokio::join!(wait, end);
        assert_eq!(journal.incidents(), []);
    }

    #[test]
    fn alarms_can_be_allowed_before_and_after_they_occur() {
        let journal = Journal::default();
        let alarm = |text: &str| ClusterEvent::Alarm {
            node: "A".parse().unwrap(),
            lines: vec!["panic: x".to_owned(), text.to_owned()],
        };
        journal.record_incident(alarm("no space"));
        journal.allow_alarm("no space");
        journal.allow_alarm("no memory");
        journal.record_incident(alarm("no memory"));
        journal.record_incident(alarm("no idea"));
        assert_eq!(journal.incidents(), [alarm("no idea")]);
    }

    fn inventory_of(name: &NodeName) -> NodeInventory {
        let deployer = "containers".to_owned();
        let mut sighting = NodeSighting::new(name.clone(), Origin::Managed { deployer });
        sighting.peer_id = Some(PeerId::new("a"));
        let mut inventory = NodeInventory::default();
        inventory.merge([sighting]).unwrap();
        inventory
    }

    #[test]
    fn an_eviction_that_is_reported_late_explains_a_failed_invariant_but_no_crash() {
        let name = "A".parse().unwrap();
        let journal = Journal::default();
        journal.record_incident(ended("B", "pod b"));
        journal.violated("B has too few peers".to_owned());
        let report = ExitReport {
            status: "evicted".to_owned(),
            log: LogTail::default(),
            taken_port: None,
        };
        journal.node_ended(inventory_of(&name).node(&name).unwrap(), &report, true);
        let kinds: Vec<_> = journal
            .failures()
            .into_iter()
            .map(|(kind, _)| kind)
            .collect();
        assert_eq!(
            kinds,
            [
                VerdictKind::Violation,
                VerdictKind::Environment,
                VerdictKind::Environment
            ]
        );
    }

    #[tokio::test]
    async fn a_second_exit_of_the_same_container_is_another_incident() {
        let name = "A".parse().unwrap();
        let mut inventory = inventory_of(&name);
        let journal = Journal::default();
        for code in [1, 2] {
            inventory
                .started(&name, Some("container a".into()))
                .unwrap();
            let report = ExitReport {
                status: format!("exit code {code}"),
                log: LogTail::default(),
                taken_port: None,
            };
            // Both the monitor and the halt report an exit.
            journal.node_ended(inventory.node(&name).unwrap(), &report, false);
            journal.node_ended(inventory.node(&name).unwrap(), &report, false);
        }
        journal.expect_end(&name).await;
        assert_eq!(journal.incidents().len(), 1);
    }
}
