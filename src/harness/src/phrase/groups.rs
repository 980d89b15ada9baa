//! The table of a partition.

use cucumber::gherkin::Step;
use trellis_domain::NodeName;
use trellis_network::NetworkFault;

use super::{NodeRef, table_of};

/// The cell for all managed nodes that the table does not name.
const OTHERS: &str = "the other nodes";

/// The rows of the table. `None` stands for the other nodes.
pub struct Groups(Vec<Vec<Option<NodeRef>>>);

impl Groups {
    /// Reads the table of `step`.
    pub fn of(step: &Step) -> Result<Self, String> {
        let member = |text: &str| {
            match text {
            OTHERS => Ok(None),
            _ => text.parse().map(Some).map_err(|_| {
                format!("{text:?} is not a node; write a name, a role such as `the leader`, or `{OTHERS}`")
            }),
        }
        };
        let group = |row: &Vec<String>| {
            let texts = row.iter().flat_map(|cell| cell.split(',')).map(str::trim);
            texts.filter(|text| !text.is_empty()).map(member).collect()
        };
        let groups: Vec<Vec<_>> = table_of(step).iter().map(group).collect::<Result<_, _>>()?;
        if groups.len() < 2 || groups.iter().any(Vec::is_empty) {
            return Err(
                "the step needs a table of at least two rows, each with a node, and no header"
                    .to_owned(),
            );
        }
        Ok(Self(groups))
    }

    /// The nodes that it names, each once.
    pub fn nodes(&self) -> impl Iterator<Item = NodeRef> + use<> {
        let mut nodes: Vec<NodeRef> = Vec::new();
        for node in self.0.iter().flatten().flatten() {
            if !nodes.contains(node) {
                nodes.push(node.clone());
            }
        }
        nodes.into_iter()
    }

    /// The partition of a cluster of `members`, where each of [`Groups::nodes`] has its name in `names`.
    pub fn partition(&self, names: &[(NodeRef, NodeName)], members: &[NodeName]) -> NetworkFault {
        let nodes_of = |member: &Option<NodeRef>| -> Vec<NodeName> {
            let Some(member) = member else {
                let is_other = |node: &&NodeName| names.iter().all(|(_, name)| name != *node);
                return members.iter().filter(is_other).cloned().collect();
            };
            let found = names.iter().filter(|(node, _)| node == member);
            found.map(|(_, name)| name.clone()).collect()
        };
        let group = |group: &Vec<_>| group.iter().flat_map(nodes_of).collect();
        NetworkFault::Partition(self.0.iter().map(group).collect())
    }
}
