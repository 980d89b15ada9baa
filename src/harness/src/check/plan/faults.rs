//! Faults in a plan.

use std::collections::BTreeSet;

use cucumber::gherkin::Step;
use trellis_domain::{Impact, NodeName, Operation};
use trellis_scenario::FaultKind;
use trellis_sessions::kv::KvFeature;

use super::{Planner, nodes::are_different};
use crate::{
    phrase::{Effect, Groups, NodeRef},
    world::SuiteApp,
};

impl Planner<'_> {
    /// Notes what `operation` needs of the backend. Returns whether that is all: `node` gets its disk before the cluster starts.
    pub(super) fn plan_fault(&mut self, operation: Operation, node: &NodeRef, step: &Step) -> bool {
        self.prepare_for(operation);
        self.follow_damage(operation, node.name(), step);
        let Some(name) = node.name().filter(|name| !self.knows(name)) else {
            return false;
        };
        let is_early = operation == Operation::LimitDisk && self.cluster.managed.is_empty();
        if is_early && self.dependency(name).is_none() {
            self.cluster.configured.push((name.clone(), step.clone()));
        }
        is_early
    }

    pub(super) fn prepare_for(&mut self, operation: Operation) {
        self.plan.faults.add(operation);
        if let Some(planned) = self.planned_dependency() {
            planned.faults.add(operation);
        }
        self.plan.loses_writes |=
            matches!(operation, Operation::CutPower | Operation::DisturbSyncs);
    }

    /// Notes damage, and the starts that read it. Without a name, `operation` may apply to any node.
    pub(super) fn follow_damage(
        &mut self,
        operation: Operation,
        node: Option<&NodeName>,
        step: &Step,
    ) {
        if operation == Operation::DamageData {
            self.unread_damage.push((node.cloned(), step.clone()));
        } else if Impact::of(operation).starts() {
            self.unread_damage
                .retain(|(damaged, _)| are_different(damaged.as_ref(), node));
        }
    }

    pub(super) fn check_damage_is_read(&mut self) {
        for (_, step) in std::mem::take(&mut self.unread_damage) {
            if !self.uncertain {
                let message = "no later step starts this node, so its damage is never read";
                self.advise(&step, message, "add a step `I start {node}` after it");
            }
        }
    }

    /// Refuses a fault that the application does not declare, or one without `heal` in a step that `heals`.
    pub(super) fn check_declared(&mut self, name: &str, heals: bool, step: &Step) {
        let lacking = |app: &SuiteApp| match app.file().is_lasting_fault(name) {
            Ok(false) if heals => Some(format!(
                "the fault {name} has no `heal`, so it is over once it is injected; remove this step"
            )),
            found => found.err(),
        };
        self.check_app(lacking, step);
    }

    /// Refuses a kind of random fault that the application cannot have.
    pub(super) fn check_random(&mut self, kinds: &[FaultKind], step: &Step) {
        let lacking = |app: &SuiteApp| {
            let kv = app.inner.kv.as_ref();
            let changes_voters = kv.is_some_and(|kv| kv.lacks(KvFeature::Membership).is_none());
            let mut kinds = kinds.iter();
            kinds.find_map(|kind| kind.check_app(&app.file(), changes_voters).err())
        };
        self.check_app(lacking, step);
    }

    /// Refuses a table that leaves out a node.
    pub(super) fn check_partition(&mut self, step: &Step) {
        if self.uncertain {
            return;
        }
        let Ok(groups) = Groups::of(step) else { return };
        // A role is known only in the running cluster, which checks again.
        let named = |node: NodeRef| Some((node.clone(), node.name()?.clone()));
        let Some(names) = groups.nodes().map(named).collect::<Option<Vec<_>>>() else {
            return;
        };
        let mut members = BTreeSet::from_iter(self.members());
        for (node, _) in &names {
            members.extend(self.nodes_of(&self.cluster_of(node)));
        }
        let members = Vec::from_iter(members);
        let partition = groups.partition(&names, &members);
        self.refuse(step, partition.check(&members).err());
    }

    /// Notes the cluster of the node that a step with these `effects` isolates.
    pub(super) fn follow_isolation(&mut self, effects: &[Effect]) {
        let node = effects.iter().find_map(|it| match it {
            Effect::Does(_, node) => Some(node),
            _ => None,
        });
        // `I isolate the isolated node` needs an earlier one.
        if let Some(node) =
            node.filter(|it| effects.contains(&Effect::Isolates) && !it.is_isolated())
        {
            self.isolated_in = Some(self.cluster_of(node));
        }
    }
}
