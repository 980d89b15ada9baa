//! Witnesses: the nodes whose answers a claim about the chain needs.

use trellis_chain::{ChainView, NodeView};
use trellis_domain::{Evidence, NodeName};

use super::ChainSession;
use crate::{Needs, StepResult, tally::Tally};

/// The nodes that must answer a poll before a claim is checked on its view.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Witnesses {
    /// All nodes that no step has stopped or paused.
    All,
    /// At least one node; the claim decides whether the answers suffice.
    Any,
    /// Each of these.
    Each(Vec<NodeName>),
    /// At least one of these; the claim decides whether the answers suffice.
    AnyOf(Vec<NodeName>),
}

impl Witnesses {
    /// Only this node.
    pub fn node(name: &NodeName) -> Self {
        Self::Each(vec![name.clone()])
    }

    pub(super) fn needs(&self) -> Needs {
        match self {
            Self::Each(names) => Needs::All(names.clone()),
            Self::All | Self::Any | Self::AnyOf(_) => Needs::AnyNode,
        }
    }

    pub(super) fn have_answered(&self, view: &ChainView) -> bool {
        let answers = |name: &NodeName| view.node(name.as_str()).is_some_and(NodeView::is_running);
        match self {
            Self::All => all_answer(view),
            Self::Any => view.running().next().is_some(),
            Self::Each(names) => names.iter().all(answers),
            Self::AnyOf(names) => names.iter().any(answers),
        }
    }

    /// The evidence of those that answered in `last`, the view that decided the claim.
    pub(super) fn evidence(
        &self,
        tally: &Tally,
        last: &ChainView,
        chain: &ChainSession,
    ) -> StepResult<Evidence> {
        let asked = last.nodes.values();
        let asked = asked.filter(|node| node.observed && self.include(&node.name));
        let mut evidence = tally.evidence(asked.map(|it| (&*it.name, it.is_running())))?;
        for node in chain.cluster().inventory().snapshot().nodes() {
            let name = node.name().as_str();
            let was_asked = last.node(name).is_some_and(|node| node.observed);
            if !was_asked && self.include(name) {
                evidence = evidence.leaving_out(name, chain.reason_to_leave_out(node));
            }
        }
        Ok(evidence)
    }

    fn include(&self, node: &str) -> bool {
        match self {
            Self::All | Self::Any => true,
            Self::Each(names) | Self::AnyOf(names) => names.iter().any(|it| it.as_str() == node),
        }
    }
}

/// Whether there are nodes, and all of them answered in this view.
pub fn all_answer(view: &ChainView) -> bool {
    let mut observed = view.nodes.values().filter(|node| node.observed);
    observed.clone().next().is_some() && observed.all(NodeView::is_running)
}

/// The names of the nodes that answered in this view.
pub(super) fn answering(view: &ChainView) -> impl Iterator<Item = &str> {
    view.running().map(|node| &*node.name)
}
