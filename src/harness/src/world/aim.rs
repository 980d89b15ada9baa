//! The cluster in which a step runs: the one after `in`, or that of the node which the step names.
//!
//! The check and the run both decide it here, so a phrase needs no code for dependencies.

use std::borrow::Cow;

use cucumber::gherkin::Step;
use regex::regex;
use trellis_domain::NodeName;

use super::{Definition, Definitions, Found, dispatch::targets_of};
use crate::phrase::{Effect, Meaning, NodeRef, NodesRef, Reach, SnapshotEffect};

/// A cluster of a scenario: the name of a dependency, or `None` for its own.
pub(crate) type ClusterKey = Option<NodeName>;

/// The cluster that `text` begins with, as in `in DB, I kill the leader`, and the rest. A phrase that matches all of it comes first.
pub(crate) fn split_text(text: &str) -> (ClusterKey, &str) {
    let split = || {
        let found = regex!(r#"^in (?:"([^"]+)"|([A-Za-z][A-Za-z0-9_-]*)), "#).captures(text)?;
        let name = found.get(1).or(found.get(2))?.as_str().parse().ok()?;
        let is_phrase = !matches!(Definitions::get().find(text), Found::Undefined(_));
        (!is_phrase).then(|| (Some(name), &text[found[0].len()..]))
    };
    let aimed = text.starts_with("in ").then(split).flatten();
    aimed.unwrap_or((None, text))
}

/// The same for a whole step.
pub(crate) fn split_step(step: &Step) -> (ClusterKey, Cow<'_, Step>) {
    let (Some(cluster), rest) = split_text(&step.value) else {
        return (None, Cow::Borrowed(step));
    };
    let rest = Step {
        value: rest.to_owned(),
        ..step.clone()
    };
    (Some(cluster), Cow::Owned(rest))
}

/// `text` as a step in `cluster`, unless it names one itself.
pub(crate) fn aimed_text(cluster: &NodeName, text: &str) -> String {
    match split_text(text) {
        (None, _) => format!("in \"{cluster}\", {text}"),
        _ => text.to_owned(),
    }
}

impl Definition {
    /// A user's step finds the cluster of its node with [`TrellisWorld::locate`](super::TrellisWorld::locate).
    pub(crate) fn reach(&self) -> Reach {
        self.declaration.map_or(Reach::AllClusters, |it| it.reach)
    }

    /// The nodes whose cluster a step with these `values` runs in, if they all have the same one.
    pub(crate) fn deciding_nodes(
        &self,
        values: &[String],
        meaning: &Meaning,
        has_started: bool,
    ) -> Vec<NodeRef> {
        let has = |is_it: fn(&Effect) -> bool| meaning.effects.iter().any(is_it);
        // Permissions are given to the scenario, which hands them on to its dependencies.
        let permits = has(|it| matches!(it, Effect::OptsIn(..) | Effect::Adopts(_)));
        // Until then, any other name may be that of the scenario's first node.
        let is_known = has_started || has(|it| matches!(it, Effect::Configures(_)));
        if self.reach() != Reach::NamedNode || permits || !is_known {
            return Vec::new();
        }
        let mut arguments = self.parameters().zip(values);
        let nodes = arguments.find_map(|(parameter, value)| match parameter {
            "node" => Some(vec![value.parse().ok()?]),
            "nodes" => Some(vec![value.parse::<NodesRef>().ok()?.node()?]),
            "node_list" => Some(targets_of(meaning)),
            _ => None,
        });
        nodes.unwrap_or_default()
    }

    /// Whether its load stays with the cluster after `in`. So `no request has failed` also covers `I keep sending .. to DB`.
    pub(crate) fn keeps_load(&self) -> bool {
        self.declaration.is_some_and(|it| it.is_of_load) && self.subjects().is_empty()
    }

    /// Whether a step with this `meaning` may use the keys or the chain of its cluster.
    pub(crate) fn needs_sessions(&self, meaning: &Meaning) -> bool {
        let is_snapshot =
            |it: &Effect| matches!(it, Effect::Snapshot(it) if *it != SnapshotEffect::Stops);
        !self.subjects().is_empty() || meaning.effects.iter().any(is_snapshot)
    }
}
