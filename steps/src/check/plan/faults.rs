//! Network and disk faults in a plan.

use cucumber::gherkin::Step;
use trellis_domain::{NodeName, Operation};

use super::Planner;
use crate::{phrase::NodeRef, phrases::faults::network::Groups, world::Definition};

impl Planner<'_> {
    /// Notes what `operation` needs of the backend. Returns whether that is all: `node` is a dependency, or gets its disk before the cluster starts.
    pub(super) fn plan_fault(&mut self, operation: Operation, node: &NodeRef, step: &Step) -> bool {
        self.plan.faults.add(operation);
        let Some(name) = node.name().filter(|name| !self.knows(name)) else {
            return false;
        };
        match operation {
            Operation::DisturbNetwork => self.is_dependency(name),
            Operation::LimitDisk if self.managed.is_empty() => {
                self.configured.push((name.clone(), step.clone()));
                true
            }
            _ => false,
        }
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
        let members: Vec<NodeName> = self.managed.iter().cloned().collect();
        if let Err(error) = groups.partition(&names, &members).check(&members) {
            self.problem(step, error.to_string(), None);
        }
    }

    pub(super) fn check_isolated(&mut self, step: &Step) {
        if !self.has_isolated && !self.uncertain {
            self.problem(step, crate::world::NONE_ISOLATED.to_owned(), None);
        }
    }

    /// Whether a step stops, starts or checks the node of a dependency that runs.
    pub(super) fn is_about_dependency(&self, phrase: &Definition, values: &[String]) -> bool {
        let accepts = phrase.declaration.is_some_and(|it| it.accepts_dependencies);
        if !accepts || self.managed.is_empty() {
            return false;
        }
        let node = values[0].parse::<NodeRef>().ok();
        let name = node.as_ref().and_then(NodeRef::name);
        name.is_some_and(|name| !self.knows(name) && self.is_dependency(name))
    }

    fn is_dependency(&self, name: &NodeName) -> bool {
        let app = self.app_facts().and_then(|app| app.registered.as_ref());
        let dependencies = app.and_then(|app| app.inner.dependencies().ok());
        let mut dependencies = dependencies.iter().flatten();
        dependencies.any(|dependency| dependency.nodes().contains(name))
    }
}
