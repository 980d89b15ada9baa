//! `--against`: the step that would start the nodes borrows those of a running cluster.

use std::collections::BTreeMap;

use cucumber::gherkin::Step;
use trellis_bootstrap::{ClusterLayout, Lender};
use trellis_domain::{KindName, NodeName, Operation, Origin};

use super::Planner;
use crate::phrase::{Effect, KindEffect};

type Nodes = BTreeMap<NodeName, Option<KindName>>;

/// The cluster that all scenarios of a run borrow.
#[derive(Debug, Clone)]
pub struct Against {
    /// As the user wrote it.
    pub(crate) name: String,
    pub(crate) layout: ClusterLayout,
    /// `--allow-changes`
    pub(crate) may_change: bool,
}

impl Against {
    /// Whether `--allow-changes` is all that `operation` needs.
    fn can_undo(&self, operation: Operation) -> bool {
        use Operation::{DisturbNetwork, Kill, Pause, Restart, Resume, Start, Stop};
        match operation {
            Start | Stop | Kill | Restart | Pause | Resume => true,
            DisturbNetwork => self.layout.lender().is_some_and(Lender::has_network),
            _ => false,
        }
    }
}

impl Planner<'_> {
    /// Plans or refuses a step that would choose, configure or start nodes. Returns whether it is such a step.
    pub(super) fn plan_against(
        &mut self,
        against: &Against,
        effects: &[Effect],
        step: &Step,
    ) -> bool {
        let sets_up = |effect: &Effect| match effect {
            Effect::Attaches(cluster) => *cluster != against.name,
            Effect::BootsBorrowed | Effect::Starts(_) => !self.borrowed.is_attached(),
            Effect::Founds(_)
            | Effect::Capacity(_)
            | Effect::Describes(_)
            | Effect::StartsAll(_)
            | Effect::Configures(_)
            | Effect::Overrides(..)
            | Effect::OverridesDeployment(..)
            | Effect::Kind(KindEffect::Upgrades(..) | KindEffect::UpgradesAll(..))
            | Effect::Does(Operation::LimitDisk, _) => true,
            _ => false,
        };
        match effects {
            [Effect::Founds(names)]
            | [Effect::Founds(names), Effect::Kind(_) | Effect::Chain(_)] => {
                let mut nodes: Nodes = names.iter().map(|name| (name.clone(), None)).collect();
                if let [_, Effect::Kind(KindEffect::Founds(kinds))] = effects {
                    nodes.extend(kinds.iter().cloned().map(|(node, kind)| (node, Some(kind))));
                }
                self.borrow_instead(against, nodes, step);
            }
            _ if effects.iter().any(sets_up) => {
                self.uncertain = true;
                let message = format!(
                    "this step sets up nodes, but the run borrows those of {}",
                    against.name
                );
                self.advise(step, message, "run this scenario without --against");
            }
            _ => return false,
        }
        true
    }

    /// Whether the lease of a kept cluster allows `operation`.
    pub(super) fn is_leased_for(&self, operation: Operation) -> bool {
        self.kept
            .as_ref()
            .is_some_and(|it| it.may_change && it.can_undo(operation))
    }

    /// Reports a refused `operation`. On a kept cluster, it also says what would allow it.
    pub(super) fn refuse_operation(&mut self, operation: Operation, message: String, step: &Step) {
        let advice = match (&self.kept, operation) {
            (None, _) => return self.problem(step, message),
            (Some(kept), _) if kept.can_undo(operation) => {
                "add --allow-changes, with which Trellis undoes this after the scenario"
            }
            (_, Operation::DisturbNetwork) => {
                "start the cluster with `trellis up --network-faults`, and add --allow-changes"
            }
            _ => "Trellis cannot undo this on a kept cluster; run this scenario without --against",
        };
        self.advise(step, message, advice);
    }

    /// The managed nodes, or those of the kept cluster that stand in for them.
    pub(super) fn members(&self) -> Vec<NodeName> {
        if self.clusters.current.is_some() {
            return Vec::from_iter(self.nodes_of(&self.clusters.current));
        }
        let kept = self.kept.iter().flat_map(|it| it.layout.nodes.keys());
        self.cluster.managed.iter().chain(kept).cloned().collect()
    }

    fn borrow_instead(&mut self, against: &Against, nodes: Nodes, step: &Step) {
        let Against { name, layout, .. } = against;
        self.kept = Some(against.clone());
        self.plan.may_change = against.may_change;
        let app = self.app_facts().map_or(&layout.app, |it| &it.name).clone();
        if app != layout.app || nodes != layout.nodes {
            let message = format!(
                "the scenario needs {app} with {}, but {name} runs {} with {}",
                listed(&nodes),
                layout.app,
                listed(&layout.nodes)
            );
            let help = format!(
                "start such a cluster with `trellis up {app} {}`",
                up_option(&nodes)
            );
            self.advise(step, message, help);
        }
        self.plan.against = Some(name.clone());
        self.attach(name, step);
        for node in nodes.keys() {
            let cluster = name.clone();
            self.add_borrowed(node.clone(), Origin::Attached { cluster }, step);
        }
        self.cluster.kinds.extend(nodes);
        self.boot_borrowed(step);
    }
}

fn listed(nodes: &Nodes) -> String {
    let shown = nodes.iter().map(|(node, kind)| match kind {
        Some(kind) => format!("{node} ({kind})"),
        None => node.to_string(),
    });
    shown.collect::<Vec<_>>().join(", ")
}

/// The option of `trellis up` that starts `nodes`.
fn up_option(nodes: &Nodes) -> String {
    let kinds: Vec<&KindName> = nodes.values().flatten().collect();
    if kinds.is_empty() {
        return format!("--nodes {}", nodes.len());
    }
    let counts = kinds
        .chunk_by(PartialEq::eq)
        .map(|same| format!("{} {}", same.len(), same[0]));
    format!("--kinds '{}'", counts.collect::<Vec<_>>().join(" and "))
}
