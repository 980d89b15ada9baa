//! The two lines below the headline of a failure: the active faults and who leads, and the nodes with the suspect.

use std::collections::BTreeSet;

use trellis_domain::NodeName;
use trellis_report::ClusterEvent;
use trellis_runtime::FaultKind;
use trellis_sessions::kv::{KvFeature, ReplicaView};

use crate::world::TrellisWorld;

/// The most faults, and the most nodes, that are named.
const NAMED_MAX: usize = 7;

type Nodes<'a> = BTreeSet<&'a NodeName>;

/// A cluster after the last step of its scenario.
pub(super) struct Situation {
    /// The open faults, each with the nodes that it names.
    faults: Vec<(String, Vec<NodeName>)>,
    view: Option<ReplicaView>,
    /// Each with its state.
    nodes: Vec<(NodeName, String)>,
    /// Those that ended by themselves, or logged an alarm.
    crashed: Vec<NodeName>,
}

impl Situation {
    /// `None` without a cluster.
    pub(super) fn of(world: &TrellisWorld) -> Option<Self> {
        let timeline = world.cluster().ok()?.timeline().view();
        let faults = timeline.open().filter(|it| it.kind != FaultKind::Join);
        let kv = world.kv().ok().filter(|it| it.has(KvFeature::Leader));
        let nodes = world.inventory().ok()?;
        let nodes = nodes
            .nodes()
            .map(|it| (it.name().clone(), it.state.to_string()));
        Some(Self {
            faults: faults
                .map(|it| (it.to_string(), it.nodes.clone()))
                .collect(),
            view: kv.map(trellis_sessions::kv::KvSession::latest),
            nodes: nodes.collect(),
            crashed: Vec::new(),
        })
    }

    pub(super) fn with_incidents(mut self, incidents: &[ClusterEvent]) -> Self {
        self.crashed
            .extend(incidents.iter().filter_map(|it| match it {
                ClusterEvent::NodeEnded { node, .. } | ClusterEvent::Alarm { node, .. } => {
                    Some(node.clone())
                }
                _ => None,
            }));
        self
    }

    /// `error` with its lines after the first one.
    pub(super) fn inserted_in(&self, error: &str) -> String {
        let (headline, details) = error.split_at(error.find('\n').unwrap_or(error.len()));
        let faults = match listed(self.faults.iter().map(|(name, _)| name.clone())) {
            none if none.is_empty() => "no active fault".to_owned(),
            faults => format!("active: {faults}"),
        };
        let leader = self
            .view
            .as_ref()
            .map(|it| format!("; {}", it.leadership()));
        let (leader, suspects) = (leader.unwrap_or_default(), self.suspects(headline));
        let mut nodes: Vec<_> = self.nodes.iter().collect();
        nodes.sort_by_key(|(name, _)| !suspects.contains(name));
        let nodes = listed(nodes.into_iter().map(|(name, state)| {
            let mark = if suspects.contains(name) {
                " (suspect)"
            } else {
                ""
            };
            format!("{name} {state}{mark}")
        }));
        format!("{headline}\n{faults}{leader}\n{nodes}{details}")
    }

    /// The nodes that crashed, or else those of the first sign that applies to some nodes but not to all.
    fn suspects(&self, headline: &str) -> Nodes<'_> {
        // What follows a semicolon is what was seen, which names healthy nodes too.
        let claim = headline.split(';').next().unwrap_or_default();
        let words: Vec<&str> = claim
            .split(|c: char| !c.is_alphanumeric() && !"_-".contains(c))
            .collect();
        let all = self.nodes.iter().map(|(name, _)| name);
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
        if !self.crashed.is_empty() {
            return self.crashed.iter().collect();
        }
        let tells = |sign: &Nodes<'_>| (1..self.nodes.len()).contains(&sign.len());
        signs.into_iter().find(tells).unwrap_or_default()
    }
}

fn listed(items: impl ExactSizeIterator<Item = String>) -> String {
    let more = items.len().saturating_sub(NAMED_MAX);
    let rest = (more > 0).then(|| format!("and {more} more"));
    items
        .take(NAMED_MAX)
        .chain(rest)
        .collect::<Vec<_>>()
        .join(", ")
}
