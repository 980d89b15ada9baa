//! The nodes among which random faults choose their victims.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use trellis_domain::{NodeName, Operation};
use trellis_runtime::Cluster;

use super::{FaultKind, Schedule};
use crate::{Context, StepError, StepResult};

/// The possible victims of random faults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// The managed members.
    #[default]
    Members,
    /// Those, but never so many at once that no majority is left.
    Minority,
    /// All managed members, and these dependencies.
    Including(Vec<NodeName>),
    /// These members and dependencies.
    Only(Vec<NodeName>),
}

impl Scope {
    /// The schedule of these victims for the seed of `context`. `source` counts the earlier random faults of the scenario.
    ///
    /// # Errors
    /// As for [`Schedule::check`]; or too few nodes.
    pub fn draw(
        self,
        context: &Context,
        source: usize,
        kinds: &[FaultKind],
        duration: Duration,
    ) -> StepResult<Schedule> {
        let scope = self.with_nodes_of(|name| {
            let mut needed = context.cluster.dependencies().iter();
            let cluster = needed.find(|it| it.name() == Some(name));
            let cluster = cluster.filter(|_| context.cluster.node(name).is_err())?;
            Some(super::inject::available(cluster))
        });
        scope.check(kinds).map_err(StepError::mistake)?;
        for name in scope.named() {
            context.cluster.of_node(name).node(name)?;
            if matches!(scope, Self::Including(_)) && context.cluster.node(name).is_ok() {
                return Err(StepError::mistake(format!(
                    "`including` is for the nodes of `needs`, and {name} is a member of the cluster"
                )));
            }
        }
        Schedule::draw_in(scope, context, source, kinds, duration)
    }

    /// The same with the nodes of each cluster in place of its name. `nodes_of` gives `None` for the name of a node.
    #[doc(hidden)]
    #[must_use]
    pub fn with_nodes_of(self, nodes_of: impl Fn(&NodeName) -> Option<Vec<NodeName>>) -> Self {
        let spread = |names: Vec<NodeName>| {
            let names = names.into_iter();
            names
                .flat_map(|name| nodes_of(&name).unwrap_or_else(|| vec![name]))
                .collect()
        };
        match self {
            Self::Including(names) => Self::Including(spread(names)),
            Self::Only(names) => Self::Only(spread(names)),
            Self::Members | Self::Minority => self,
        }
    }

    /// Refuses `kinds` that cannot hit the named nodes.
    pub fn check(&self, kinds: &[FaultKind]) -> Result<(), String> {
        let named = self.named();
        if let Some(index) = (1..named.len()).find(|index| named[..*index].contains(&named[*index]))
        {
            return Err(format!("{} is named twice", named[index]));
        }
        let unsuited = kinds.iter().find(|it| !it.suits_any_node());
        let has_suited = kinds.iter().any(|it| it.suits_any_node());
        match (self, unsuited) {
            (Self::Including(_), Some(kind)) if !has_suited => {
                Err(format!("random {kind} never hit a dependency"))
            }
            (Self::Only(_), Some(kind)) => {
                Err(format!("random {kind} cannot be limited to some nodes"))
            }
            (Self::Only(nodes), _) if nodes.len() < 2 && kinds.iter().any(|it| it.has_peer()) => {
                Err("a cut needs two nodes; name both ends, write `including`, or begin the step with the name of their cluster, as in `in DB, `".to_owned())
            }
            _ => Ok(()),
        }
    }

    /// The operations of `kinds` on each named node, or on all members for `None`. Starts come last.
    pub fn operations(&self, kinds: &[FaultKind]) -> Vec<(Operation, Option<&NodeName>)> {
        let mut planned = Vec::new();
        for kind in kinds {
            let members = (!matches!(self, Self::Only(_))).then_some(None);
            let named = self.named().iter().filter(|_| kind.suits_any_node());
            for node in named.map(Some).chain(members) {
                planned.extend(kind.operations().iter().map(|it| (*it, node)));
            }
        }
        planned.sort_by_key(|(operation, _)| *operation == Operation::Start);
        planned
    }

    pub(super) fn named(&self) -> &[NodeName] {
        match self {
            Self::Members | Self::Minority => &[],
            Self::Including(nodes) | Self::Only(nodes) => nodes,
        }
    }

    pub(super) fn names(&self, node: &NodeName) -> bool {
        self.named().contains(node)
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Self::Members
    }

    /// How many of these `members` may be under a fault at once.
    pub(super) fn victims_max(&self, members: usize) -> usize {
        match self {
            Self::Minority => (members.saturating_sub(1) / 2).max(1),
            _ => usize::MAX,
        }
    }

    /// The nodes that a fault can hit now.
    pub(super) fn victims(&self, cluster: &Cluster) -> Vec<NodeName> {
        match self {
            Self::Only(nodes) => nodes.clone(),
            _ => [&super::inject::available(cluster), self.named()].concat(),
        }
    }

    /// Checks that `kind` is possible with so many members.
    pub(super) fn check_nodes(&self, kind: FaultKind, members: usize) -> Result<(), String> {
        let named = self.named().iter().filter(|_| kind.suits_any_node());
        kind.check_nodes(members + named.count())
    }
}
