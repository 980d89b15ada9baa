//! The two lines below the error of a failure: its faults and who leads, and the nodes with the suspect.

use std::collections::BTreeSet;

use readable::abridged;
use trellis_domain::NodeName;
use trellis_report::{ClusterEvent, FaultFact, Finding};
use trellis_runtime::FaultKind;
use trellis_sessions::kv::{KvFeature, ReplicaView};

use crate::world::TrellisWorld;

/// The most faults, and the most nodes, that are named.
const NAMED_MAX: usize = 7;

type Nodes<'a> = BTreeSet<&'a NodeName>;

/// A cluster after the last step of its scenario.
#[derive(Clone)]
pub(super) struct Situation {
    /// That of a checker, or else one for the time of the last step.
    pub(super) finding: Finding,
    /// The fault that ended last.
    last_ended: Option<FaultFact>,
    /// The open faults, each with the nodes that it names.
    faults: Vec<(String, Vec<NodeName>)>,
    view: Option<ReplicaView>,
    /// Each with its kind and state.
    nodes: Vec<(NodeName, String)>,
    /// Those that ended by themselves, or logged an alarm.
    crashed: Vec<NodeName>,
}

impl Situation {
    /// `None` without a cluster.
    pub(super) fn of(world: &TrellisWorld) -> Option<Self> {
        let timeline = world.cluster().ok()?.timeline();
        let since = |begin_us| timeline.finding(begin_us, timeline.now_us());
        let finding = world.journal().finding();
        let finding = finding.unwrap_or_else(|| since(world.attempt.steps.begun_us));
        let ended = since(0).faults.into_iter().filter(|it| it.end_us.is_some());
        let last_ended = ended.max_by_key(|it| it.end_us);
        let timeline = timeline.view();
        let faults = timeline.open().filter(|it| it.kind != FaultKind::Join);
        let kv = world.kv().ok().filter(|it| it.has(KvFeature::Leader));
        let nodes = world.cluster().ok()?.all_nodes().into_iter().map(|node| {
            let kind = node.kind.as_ref().map_or_default(|it| format!("({it}) "));
            (node.name().clone(), format!("{kind}{}", node.state))
        });
        Some(Self {
            finding,
            last_ended,
            faults: faults
                .map(|it| (it.to_string(), it.nodes.clone()))
                .collect(),
            view: kv.map(trellis_sessions::kv::KvSession::latest),
            nodes: nodes.collect(),
            crashed: Vec::new(),
        })
    }

    /// When the first of the faults began that the failure names.
    pub(super) fn fault_us(&self) -> Option<u64> {
        let during = self.finding.faults.iter().min_by_key(|it| it.begin_us);
        during.or(self.last_ended.as_ref()).map(|it| it.begin_us)
    }

    pub(super) fn with_incidents(mut self, incidents: &[ClusterEvent]) -> Self {
        for incident in incidents {
            if let ClusterEvent::NodeEnded { node, .. } | ClusterEvent::Alarm { node, .. } =
                incident
            {
                self.crashed.push(node.clone());
            }
        }
        self
    }

    /// `error`, followed by its lines.
    pub(super) fn appended_to(&self, error: &str) -> String {
        let mut lines = error.lines();
        let suspects = self.suspects(lines.next().unwrap_or_default());
        // The error of a checker names the faults itself, unless a crash comes before it.
        let faults = if lines.next() == Some(&self.finding.circumstances()) {
            String::new()
        } else {
            format!("\n{}", self.faults_and_leader())
        };
        let mut nodes: Vec<_> = self.nodes.iter().collect();
        nodes.sort_by_key(|(name, _)| !suspects.contains(name));
        let states = nodes.into_iter().map(|(name, state)| match name {
            _ if suspects.contains(name) => format!("{name} {state} (suspect)"),
            _ => format!("{name} {state}"),
        });
        let nodes = abridged(states, ", ", NAMED_MAX);
        format!("{}{faults}\n{nodes}", error.trim_end_matches('\n'))
    }

    fn faults_and_leader(&self) -> String {
        let active = abridged(self.faults.iter().map(|(name, _)| name), ", ", NAMED_MAX);
        let faults = match &self.last_ended {
            _ if self.finding.operations.is_empty()
                && self.finding.faults.len() > self.faults.len() =>
            {
                self.finding.circumstances()
            }
            _ if !active.is_empty() => format!("active: {active}"),
            Some(fault) => format!("after the {fault}"),
            None => "no active fault".to_owned(),
        };
        match &self.view {
            Some(view) => format!("{faults}; {}", view.leadership()),
            None => faults,
        }
    }

    /// The nodes that crashed, or those that a checker has found, or else those of the first sign that applies to some nodes but not to all.
    fn suspects(&self, headline: &str) -> Nodes<'_> {
        if !self.crashed.is_empty() {
            return self.crashed.iter().collect();
        }
        let all = self.nodes.iter().map(|(name, _)| name);
        if !self.finding.operations.is_empty() {
            let is_found = |name: &&NodeName| self.finding.nodes.contains(&name.to_string());
            return all.filter(is_found).collect();
        }
        // What follows a semicolon is what was seen, which names healthy nodes too.
        let claim = headline.split(';').next().unwrap_or_default();
        let words: Vec<&str> = claim
            .split(|c: char| !c.is_alphanumeric() && !"_-".contains(c))
            .collect();
        let claimants = self.view.iter().map(ReplicaView::claimants);
        let members = self.view.iter().flat_map(|it| &it.members);
        let signs: [Nodes<'_>; 4] = [
            all.filter(|it| words.contains(&it.as_str())).collect(),
            claimants.filter(|it| it.len() > 1).flatten().collect(),
            self.faults.iter().flat_map(|(_, nodes)| nodes).collect(),
            members
                .filter(|(_, it)| !it.answers)
                .map(|(name, _)| name)
                .collect(),
        ];
        let tells = |sign: &Nodes<'_>| (1..self.nodes.len()).contains(&sign.len());
        signs.into_iter().find(tells).unwrap_or_default()
    }
}
