//! Managed nodes in a plan: their names, their state, and the operations that they support.

use cucumber::gherkin::Step;
use trellis_bootstrap::PlannedOperation;
use trellis_domain::{
    CapabilitySet, Impact, NodeName, Operation, Refusal, SourcesError, UnknownNode,
};

use super::{Planner, names::Names};
use crate::{
    check::AppFacts,
    phrase::NodeRef,
    world::{ALREADY_RUNNING, NONE_ISOLATED},
};

impl Planner<'_> {
    /// Forgets a cluster whose nodes are all down, since another one is declared.
    pub(super) fn replace_cluster(&mut self, step: &Step) {
        if self.cluster.managed.is_empty() {
            return;
        }
        if !self.cluster.managed.is_subset(&self.cluster.down) && !self.uncertain {
            return self.problem(step, ALREADY_RUNNING);
        }
        self.plan.nodes_max = self.plan.nodes_max.max(self.cluster.managed.len());
        self.plan.nodes.append(&mut self.cluster.managed);
        self.cluster.down.clear();
        self.names = Names::default();
        self.cluster.described = None;
        self.end_dependencies();
    }

    /// Adds a managed node.
    pub(super) fn declare(&mut self, name: NodeName, step: &Step) {
        if self.knows(&name) {
            return self.problem(step, SourcesError::DuplicateName(name).to_string());
        }
        self.check_app(|app| app.file().check_node_name(&name).err(), step);
        // The dependencies start with the first node, and a kind of theirs may ignore a field.
        self.check_app(
            |app| {
                app.inner.all_needed().iter().find_map(|needed| {
                    let file = needed.app.file.as_ref()?.file();
                    file.check_kinds(&needed.nodes.kinds).err()
                })
            },
            step,
        );
        self.cluster.kinds.insert(name.clone(), None);
        self.cluster.managed.insert(name);
    }

    pub(super) fn mention(&mut self, node: &NodeRef, step: &Step) {
        if let Some(message) = self.refusal_of_aim(node).filter(|_| !self.uncertain) {
            return self.problem(step, message);
        }
        if node.is_isolated() {
            let wrong = self.isolated_in.is_none().then_some(NONE_ISOLATED);
            return self.refuse_if_certain(step, wrong);
        }
        if node.is_victim() && self.cluster.has_victim {
            return;
        }
        if let Some(role) = node.role() {
            return self.check_role(&role, step);
        }
        let Some(name) = node.name() else {
            return self.check_leaders(step);
        };
        if self.uncertain || self.borrowed.is_attached() || !self.clusters_with(name).is_empty() {
            return;
        }
        let unknown = UnknownNode {
            name: name.as_str().to_owned(),
            known: self.nameable_nodes(),
        };
        self.problem(step, unknown.to_string());
    }

    pub(super) fn operate_on_all(
        &mut self,
        operation: Operation,
        kind: Option<&trellis_domain::KindName>,
        step: &Step,
    ) {
        self.prepare_for(operation);
        self.follow_damage(operation, None, step);
        self.require_managed(operation, step);
        self.refuse(step, self.incapable(operation, "the managed nodes"));
        for node in self.cluster.managed.clone() {
            let own = self.cluster.kinds.get(&node);
            if kind.is_none() || own.is_none_or(|it| it.as_ref() == kind) {
                self.plan_operation(node, operation, step);
            }
        }
    }

    pub(super) fn operate(&mut self, operation: Operation, node: &NodeRef, step: &Step) {
        if self.plan_fault(operation, node, step) {
            return;
        }
        self.mention(node, step);
        let Some(name) = node.name() else {
            if Impact::of(operation).takes_down() {
                // Any node may have the role, so only the run can tell whether all are down.
                self.cluster.down.clone_from(&self.cluster.managed);
            }
            let refused = self.refused_for_all(operation, node);
            if let Some(message) = refused.or_else(|| self.incapable(operation, &node.to_string()))
            {
                self.refuse_operation(operation, message, step);
            }
            return;
        };
        if let Some(refusal) = self.refusal(operation, name) {
            self.refuse_operation(operation, refusal.to_string(), step);
        }
        self.plan_operation(name.clone(), operation, step);
    }

    /// Why `operation` on a known node would be refused, with the same message as at run time.
    fn refusal(&self, operation: Operation, name: &NodeName) -> Option<Refusal> {
        let (node, needs) = (name.clone(), operation.capability());
        if self.is_borrowed(name) {
            return self.refusal_of_borrowed(operation, name);
        }
        let has = match self.dependency(name) {
            // The network belongs to the cluster of the scenario.
            Some(app) if operation != Operation::DisturbNetwork => {
                app.capabilities.intersection(self.facts.backend)
            }
            _ => self.capabilities()?,
        };
        (!has.contains(needs)).then_some(Refusal::Incapable {
            node,
            operation,
            needs,
            has,
        })
    }

    /// Why `operation` cannot be done to managed nodes that the step calls `nodes`.
    pub(super) fn incapable(&self, operation: Operation, nodes: &str) -> Option<String> {
        let (needs, has) = (operation.capability(), self.capabilities()?);
        (!has.contains(needs)).then(|| {
            format!("cannot {operation} {nodes}: it would need the capability {needs}, and they have {has}")
        })
    }

    /// The capabilities of managed nodes.
    fn capabilities(&self) -> Option<CapabilitySet> {
        let described = self.cluster.described.as_ref();
        let backend = described.map(|described| described.deployer.capabilities());
        let of_app = self.capabilities_of_app()?;
        Some(of_app.intersection(backend.unwrap_or(self.facts.backend)))
    }

    pub(super) fn capabilities_of_app(&self) -> Option<CapabilitySet> {
        self.app_facts().map(|app| app.capabilities)
    }

    /// The application of `name`, if that is a node of a dependency other than the current cluster.
    pub(super) fn dependency(&self, name: &NodeName) -> Option<&AppFacts> {
        let key = self.clusters_with(name).pop();
        let key = key.filter(|it| *it != self.clusters.current)??;
        Some(&self.clusters.find(&key)?.facts)
    }

    /// Whether `name` is that of another cluster, or of one of its nodes.
    pub(super) fn is_name_of_other(&self, name: &NodeName) -> bool {
        match &self.clusters_with(name)[..] {
            [] => self.clusters.find(name).is_some(),
            [key] => *key != self.clusters.current,
            _ => true,
        }
    }

    pub(super) fn known_nodes(&self) -> Vec<NodeName> {
        let is_own = self.clusters.current.is_none();
        let borrowed = self.borrowed.nodes.keys().filter(|_| is_own);
        let known = self.cluster.managed.iter().chain(borrowed);
        known.cloned().collect()
    }

    pub(super) fn knows(&self, name: &NodeName) -> bool {
        self.cluster.managed.contains(name)
            || self.clusters.current.is_none() && self.borrowed.has(name)
    }

    fn plan_operation(&mut self, node: NodeName, operation: Operation, step: &Step) {
        if Impact::of(operation).takes_down() {
            self.cluster.down.insert(node.clone());
        } else if Impact::of(operation).starts() {
            self.cluster.down.remove(&node);
        }
        let path = self.target.key().feature;
        let step = format!("{}:{}: {}", path.display(), step.position.line, step.value);
        self.plan.operations.push(PlannedOperation {
            node,
            operation,
            step,
        });
    }
}

/// Whether two nodes are known to differ. A role has no name, so it may be any node.
pub(super) fn are_different(one: Option<&NodeName>, other: Option<&NodeName>) -> bool {
    one.is_some() && other.is_some() && one != other
}
