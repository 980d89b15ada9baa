//! Needs: the nodes that a wait depends on. It fails as soon as they are down, and not at its deadline.

use trellis_domain::{NodeHandle, NodeInventory, NodeName, NodeState};
use trellis_runtime::Cluster;

/// The nodes that must run until the goal of a wait is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Needs {
    /// None.
    Nothing,
    /// At least one.
    AnyNode,
    /// Each of these.
    All(Vec<NodeName>),
}

impl Needs {
    /// Only this node.
    pub fn node(name: &NodeName) -> Self {
        Self::All(vec![name.clone()])
    }

    /// Whether a poll could have shown the goal. `asked` has each node, and whether it answered.
    pub(crate) fn have_answered<'a>(
        &self,
        cluster: &Cluster,
        asked: impl Iterator<Item = (&'a str, bool)>,
    ) -> bool {
        let (answering, silent): (Vec<_>, Vec<_>) = asked.partition(|(_, answers)| *answers);
        if let Self::All(names) = self {
            return names
                .iter()
                .all(|it| answering.contains(&(it.as_str(), true)));
        }
        let excuses = cluster.excuses();
        let is_excused = |node: &str| excuses.keys().any(|it| it.as_str() == node);
        !answering.is_empty() && silent.iter().all(|(node, _)| is_excused(node))
    }

    /// Why the goal cannot be reached, given the present state of `nodes`. Steps follow one another, so no node is started or resumed during a wait.
    pub(crate) fn lost(&self, nodes: &NodeInventory) -> Option<String> {
        let lost = |node: &NodeHandle| node.state.is_down() || node.state == NodeState::Paused;
        match self {
            Self::Nothing => None,
            Self::AnyNode => {
                let all = !nodes.is_empty() && nodes.nodes().all(lost);
                all.then(|| "no node is running".to_owned())
            }
            Self::All(names) => {
                let mut needed = names.iter().filter_map(|name| nodes.node(name).ok());
                let node = needed.find(|node| lost(node))?;
                Some(format!("{node} is {}", node.state))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use trellis_domain::{NodeSighting, Origin, PeerId};

    use super::*;

    fn nodes(states: &[NodeState]) -> NodeInventory {
        let mut nodes = NodeInventory::default();
        for (number, state) in states.iter().enumerate() {
            let name: NodeName = format!("NODE_{}", number + 1).parse().unwrap();
            let deployer = "local".to_owned();
            let mut sighting = NodeSighting::new(name.clone(), Origin::Managed { deployer });
            sighting.peer_id = Some(PeerId::new(name.as_str()));
            nodes.merge([sighting]).unwrap();
            nodes.set_state(&name, state.clone()).unwrap();
        }
        nodes
    }

    #[test]
    fn a_wait_fails_when_the_nodes_that_it_needs_are_down() {
        let two = nodes(&[NodeState::Running, NodeState::Exited("exit code 1".into())]);
        let one = |name: &str| Needs::node(&name.parse().unwrap());
        assert_eq!(one("NODE_1").lost(&two), None);
        let why = one("NODE_2").lost(&two).unwrap();
        assert_eq!(why, "NODE_2 is exited (exit code 1)");
        assert_eq!(Needs::AnyNode.lost(&two), None);
        let none = nodes(&[NodeState::Paused, NodeState::Stopped]);
        assert!(Needs::AnyNode.lost(&none).is_some());
        assert_eq!(Needs::Nothing.lost(&none), None);
    }
}
