//! Finds the cluster of a step, and refuses clusters and nodes that the step cannot mean.

use cucumber::gherkin::Step;
use readable::joined;
use trellis_domain::NodeName;
use trellis_settings::suggest;

use super::Planner;
use crate::{
    phrase::{ChainEffect, Effect, Meaning, NodeRef, Reach},
    world::{ClusterKey, Definition, started_by_needs},
};

/// How the current step has got its cluster.
#[derive(Default)]
pub(super) struct Aim {
    /// Whether it may name the nodes of other clusters.
    reaches_others: bool,
    /// Whether a node has decided the cluster, rather than `in`.
    is_by_node: bool,
}

impl Planner<'_> {
    /// Whether a step can begin with `in NAME`. Reports why not.
    pub(super) fn check_cluster(&mut self, name: &NodeName, step: &Step) -> bool {
        let known: Vec<&str> = self.clusters.names().map(NodeName::as_str).collect();
        let (message, help) = match known.iter().filter(|it| **it == name.as_str()).count() {
            1 => return true,
            0 if known.is_empty() => (
                format!("unknown cluster {name}: the application needs none"),
                "add it to `needs` in the application file".to_owned(),
            ),
            0 => (
                format!("unknown cluster {name}"),
                suggest(&name.as_str().to_uppercase(), known.into_iter()),
            ),
            _ => (
                format!("several dependencies are called {name}"),
                "give each its own name in `needs`".to_owned(),
            ),
        };
        self.uncertain = true;
        self.advise(step, message, help);
        false
    }

    /// Turns to the cluster of a step that begins with the cluster `named`, or with none.
    pub(super) fn aim(
        &mut self,
        named: &ClusterKey,
        definition: &Definition,
        values: &[String],
        meaning: &Meaning,
    ) {
        let nodes = definition.deciding_nodes(values, meaning, self.has_cluster());
        let key = named.clone().or_else(|| self.common_cluster(&nodes));
        self.turn_to(&key);
        let acts_on_any = key.is_none() && definition.subjects().is_empty();
        self.aim = Aim {
            reaches_others: definition.reach() == Reach::AllClusters || acts_on_any,
            is_by_node: key != *named,
        };
        if let Some(planned) = self.planned_dependency() {
            planned.is_observed |= named.is_some() || definition.needs_sessions(meaning);
        }
    }

    /// The dependency that has all of `nodes`.
    fn common_cluster(&self, nodes: &[NodeRef]) -> ClusterKey {
        let mut keys = nodes.iter().map(|node| self.cluster_of(node));
        let first = keys.next()?;
        keys.all(|it| it == first).then_some(first)?
    }

    /// The only cluster that has `node`, or else the current one.
    pub(super) fn cluster_of(&self, node: &NodeRef) -> ClusterKey {
        if node.is_isolated() {
            return self.isolated_in.clone().flatten();
        }
        match &node.name().map_or_default(|it| self.clusters_with(it))[..] {
            [key] => key.clone(),
            _ => self.clusters.current.clone(),
        }
    }

    /// Refuses a step in a dependency that would choose its nodes. Returns whether it has.
    pub(super) fn refuse_setup(&mut self, meaning: &Meaning, step: &Step) -> bool {
        let sets_up = |effect: &Effect| match effect {
            Effect::Starts(_) | Effect::StartsAll(_) => !self.has_cluster(),
            Effect::Uses(_)
            | Effect::Founds(_)
            | Effect::Capacity(_)
            | Effect::Describes(_)
            | Effect::Borrows(_)
            | Effect::Attaches(_)
            | Effect::Foreign(_)
            | Effect::BorrowsForeign(_)
            | Effect::BootsBorrowed
            | Effect::Adopts(_)
            | Effect::OptsIn(..)
            | Effect::Chain(
                ChainEffect::StartsPublicChain(_)
                | ChainEffect::DeclaresNodes(_)
                | ChainEffect::DeclaresTransfers(_)
                | ChainEffect::RunsDeclared,
            ) => true,
            _ => false,
        };
        let name = self.clusters.current.as_ref();
        let Some(name) = name.filter(|_| meaning.effects.iter().any(sets_up)) else {
            return false;
        };
        let help = format!("remove `in {name},`, or change `needs` in the application file");
        self.advise(step, started_by_needs(name), help);
        true
    }

    /// Why the current step cannot name `node`, which may be in another cluster.
    pub(super) fn refusal_of_aim(&self, node: &NodeRef) -> Option<String> {
        let current = &self.clusters.current;
        let shown = |key: &ClusterKey| match key {
            Some(name) => format!("the cluster {name}"),
            None => "the scenario's own cluster".to_owned(),
        };
        let Some(name) = node.name() else {
            let is_doubtful = self.aim.is_by_node && !node.is_isolated();
            let name = current.as_ref().filter(|_| is_doubtful)?;
            return Some(format!(
                "{node} could be in {name} or in the scenario's own cluster; begin the step with `in {name},`"
            ));
        };
        match &self.clusters_with(name)[..] {
            [] => {
                let nodes = &self.clusters.find(name)?.nodes.names;
                Some(format!(
                    "{name} is a cluster; name one of {}, or begin the step with `in {name},`",
                    joined(nodes, ", ")
                ))
            }
            [Some(_)] if !self.has_cluster() => Some(format!(
                "the dependency {name} starts with the first managed node, and the scenario has none so far"
            )),
            [key] if key == current || self.aim.reaches_others => None,
            [key] => Some(format!(
                "{name} is in {}, and this step runs in {}",
                shown(key),
                shown(current)
            )),
            _ => Some(format!(
                "several dependencies have a node {name}; give each its own name in `needs`"
            )),
        }
    }

    /// The nodes that the current step may name.
    pub(super) fn nameable_nodes(&self) -> Vec<NodeName> {
        let mut known = self.known_nodes();
        if self.aim.reaches_others && self.has_started() {
            let all = self.clusters.names().cloned().map(Some).chain([None]);
            let others = all.filter(|it| *it != self.clusters.current);
            known.extend(others.flat_map(|it| self.nodes_of(&it)));
        }
        known
    }

    /// Replaces the name of a cluster by its nodes, among the victims of random faults.
    pub(super) fn spread_random_faults(&self, meaning: &mut Meaning) {
        if meaning.random_faults().is_none() {
            return;
        }
        let spread = |effect: Effect| match effect {
            Effect::Does(operation, NodeRef::Named(name))
                if self.clusters_with(&name).is_empty() && self.clusters.find(&name).is_some() =>
            {
                let nodes = self.nodes_of(&Some(name)).into_iter();
                nodes
                    .map(|it| Effect::Does(operation, NodeRef::Named(it)))
                    .collect()
            }
            other => vec![other],
        };
        meaning.effects = meaning.effects.drain(..).flat_map(spread).collect();
    }

    /// Lets the next step, or the checks after the last one, name the nodes of all clusters.
    pub(super) fn end_aim(&mut self) {
        self.turn_to(&None);
        self.aim = Aim {
            reaches_others: true,
            is_by_node: false,
        };
    }
}
