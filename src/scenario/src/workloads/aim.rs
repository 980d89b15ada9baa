//! The nodes that get the requests of a workload.

use std::{collections::BTreeSet, str::FromStr};

use parking_lot::Mutex;
use trellis_apps::NodeClient;
use trellis_domain::{KindName, NodeName};
use trellis_requests::Request;
use trellis_watch::Quantifier;

use crate::NodeValues;

/// The nodes that load is meant for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Aim {
    /// All members.
    All,
    /// Those of one kind.
    Kind(KindName),
    /// One member, or a dependency.
    Node(NodeName),
}

/// Finds the targets of one workload while nodes join, stop and change their kinds.
pub(super) struct Selector {
    aim: Aim,
    /// The nodes that have matched. They keep their load during an upgrade to another kind.
    matched: Mutex<BTreeSet<NodeName>>,
}

impl Aim {
    /// The values of the cluster that has its nodes.
    pub(super) fn among<'a>(&self, values: &'a NodeValues) -> &'a NodeValues {
        match self {
            Self::Node(name) => values.of_node(name),
            Self::All | Self::Kind(_) => values,
        }
    }
}

impl FromStr for Aim {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (nodes, kind) = Quantifier::split_kind(text);
        match nodes.parse() {
            Ok(Quantifier::Every) => Ok(kind.map_or(Self::All, Self::Kind)),
            Ok(Quantifier::Node(name)) => Ok(Self::Node(name)),
            _ => Err(format!(
                "load cannot go to `{text}`; name one node, or a kind as in `every api node`"
            )),
        }
    }
}

impl Selector {
    pub(super) fn new(aim: Aim) -> Self {
        Self {
            aim,
            matched: Mutex::default(),
        }
    }

    /// The targets of `request` in any state.
    pub(super) fn targets(&self, values: &NodeValues, request: &Request) -> Vec<NodeClient> {
        let mut matched = self.matched.lock();
        values
            .clients()
            .into_iter()
            .filter(|client| {
                let node = client.node();
                let is_meant = match &self.aim {
                    Aim::All => true,
                    Aim::Kind(kind) => node.kind.as_ref() == Some(kind),
                    Aim::Node(name) => node.name() == name,
                };
                if is_meant && client.takes_request(request) {
                    matched.insert(node.name().clone());
                }
                matched.contains(node.name())
            })
            .collect()
    }
}
