//! The nodes of an entry of `needs`, and what templates see of them.

use std::collections::BTreeSet;

use minijinja::Value;
use trellis_domain::{KindName, NameError, NodeKinds, NodeName};

use super::variables;

/// The cluster that an entry of `needs` stands for.
#[derive(Debug, Clone)]
pub struct NeededNodes {
    /// The name of the entry in capitals, such as `DB`.
    pub cluster: NodeName,
    /// `DB_1`, `DB_2` and so on. A single node has the name of its cluster.
    pub names: Vec<NodeName>,
    /// The kinds of those that have one.
    pub kinds: NodeKinds,
}

impl NeededNodes {
    /// Those of the entry `name`, with one node for each of `kinds`.
    pub(super) fn new(name: &str, kinds: Vec<Option<KindName>>) -> Result<Self, NameError> {
        let cluster: NodeName = name.to_uppercase().parse()?;
        let names: Vec<NodeName> = match kinds.len() {
            1 => vec![cluster.clone()],
            count => (1..=count)
                .map(|number| format!("{cluster}_{number}").parse())
                .collect::<Result<_, _>>()?,
        };
        let kinds = names.iter().cloned().zip(kinds);
        Ok(Self {
            kinds: kinds
                .filter_map(|(node, kind)| Some((node, kind?)))
                .collect(),
            cluster,
            names,
        })
    }
}

/// `needs.NAME`, with `nodes` and `kinds`. A cluster of one node also has the members of that node.
pub(crate) fn variable(nodes: &[(Option<KindName>, Value)]) -> Value {
    let kinds: BTreeSet<&KindName> = nodes.iter().filter_map(|(kind, _)| kind.as_ref()).collect();
    let mut members = variables::of_cluster(nodes, kinds.into_iter());
    if let [(_, node)] = nodes {
        let keys = node.try_iter().into_iter().flatten();
        members.extend(keys.filter_map(|key| Some((key.to_string(), node.get_item(&key).ok()?))));
    }
    members.into()
}
