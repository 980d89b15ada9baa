//! Dependencies: a step that names the node of one, such as `DB`, runs in the cluster of that node.
//!
//! So a phrase needs no code for them. While its step runs, the World gives it the cluster, the values and the logs of the dependency.

use std::sync::Arc;

use trellis_domain::NodeName;
use trellis_runtime::Cluster;
use trellis_scenario::NodeValues;
use trellis_sessions::StepResult;

use super::{Definition, TrellisWorld};
use crate::phrase::{NodeRef, NodesRef, Reach};

impl Definition {
    /// A user's step finds the cluster of its node with [`TrellisWorld::locate`].
    pub(crate) fn reach(&self) -> Reach {
        self.declaration.map_or(Reach::AllClusters, |it| it.reach)
    }

    /// The node in whose cluster a step with these `values` runs.
    pub(crate) fn focus(&self, values: &[String]) -> Option<NodeRef> {
        if self.reach() != Reach::NamedNode {
            return None;
        }
        self.parameters()
            .zip(values)
            .find_map(|(parameter, value)| match parameter {
                "node" => value.parse().ok(),
                "nodes" => value.parse::<NodesRef>().ok()?.node(),
                _ => None,
            })
    }
}

impl TrellisWorld {
    /// Turns to the cluster of `node` until the result is dropped, which also happens if its step is cancelled.
    pub(super) fn focus_on(&mut self, node: Option<NodeRef>) -> Option<Arc<NodeName>> {
        let name = Arc::new(self.name_of(&node?)?.clone());
        self.attempt.steps.focus = Arc::downgrade(&name);
        Some(name)
    }

    /// The values of the cluster in which the current step runs.
    pub(super) fn focused_values(&self) -> StepResult<&NodeValues> {
        let values = self.observations()?.values();
        let focus = self.attempt.steps.focus.upgrade();
        Ok(focus.map_or(values, |name| values.of_node(&name)))
    }

    /// The values of the cluster that has `nodes`.
    pub(super) fn values_of(&self, nodes: &NodesRef) -> StepResult<&NodeValues> {
        let values = self.observations()?.values();
        let node = nodes.node();
        let name = node.as_ref().and_then(|node| self.name_of(node));
        Ok(name.map_or(values, |name| values.of_node(name)))
    }

    /// Like [`TrellisWorld::resolve`]. It also returns the cluster of the node, which may be that of a dependency.
    ///
    /// # Errors
    /// As for [`TrellisWorld::resolve`].
    pub async fn locate(&self, node: &NodeRef) -> StepResult<(Cluster, NodeName)> {
        let name = self.resolve(node).await?;
        Ok((self.cluster()?.of_node(&name).clone(), name))
    }

    /// Whether `name` is the node of a dependency. The scenario's own nodes take precedence.
    #[doc(hidden)]
    pub fn is_dependency(&self, name: &NodeName) -> bool {
        let own = self.running().map(|it| it.owned.cluster());
        own.is_ok_and(|own| own.of_node(name).id() != own.id())
    }

    /// `None` for a role, which only members have.
    fn name_of<'a>(&'a self, node: &'a NodeRef) -> Option<&'a NodeName> {
        let isolated = self.attempt.steps.isolated.as_ref();
        node.name().or(isolated.filter(|_| node.is_isolated()))
    }
}
