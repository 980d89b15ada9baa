//! The clusters of a scenario: its own, and one for each dependency.
//!
//! The fields of the World describe one of them. A step in another cluster exchanges these fields for as long as it runs.

use std::{
    collections::BTreeSet,
    mem::{replace, swap},
    ops::{Deref, DerefMut},
};

use trellis_domain::NodeName;
use trellis_runtime::Cluster;
use trellis_scenario::Observations;
use trellis_sessions::{Needed, StepError, StepResult};

use super::{
    ClusterKey, Draft, SuiteApp, TrellisWorld, Victim, extension::Extensions,
    running::RunningCluster, snapshots::Snapshots,
};
use crate::phrase::NodeRef;

/// What the World has for one cluster, while it describes another.
#[derive(Default)]
pub(super) struct Parked {
    needed_app: Option<SuiteApp>,
    draft: Draft,
    running: Option<RunningCluster>,
    public_chain: Option<Box<TrellisWorld>>,
    sessions: Extensions,
    snapshots: Snapshots,
    victim: Option<Victim>,
    planned_nodes: BTreeSet<NodeName>,
}

/// A World that describes another cluster. Dropping this turns it back, also if its step is cancelled.
pub(super) struct Turned<'a> {
    world: &'a mut TrellisWorld,
    earlier: ClusterKey,
    earlier_of_load: ClusterKey,
}

impl TrellisWorld {
    /// Like [`TrellisWorld::resolve`]. It also returns the cluster of the node, which may be that of a dependency.
    ///
    /// # Errors
    /// As for [`TrellisWorld::resolve`].
    pub async fn locate(&self, node: &NodeRef) -> StepResult<(Cluster, NodeName)> {
        let name = self.resolve(node).await?;
        Ok((self.cluster_with(&name)?.clone(), name))
    }

    /// Whether `name` is a node of a dependency of the current cluster, whose own nodes take precedence.
    #[doc(hidden)]
    pub fn is_dependency(&self, name: &NodeName) -> bool {
        self.cluster()
            .is_ok_and(|own| own.of_node(name).id() != own.id())
    }

    /// The cluster that has the node `name`; the current one for an unknown name.
    pub(super) fn cluster_with(&self, name: &NodeName) -> StepResult<&Cluster> {
        let current = self.cluster()?;
        let own = self.running()?.owned.cluster();
        let mut clusters = current.all_clusters().chain(own.all_clusters());
        Ok(clusters.find(|it| it.node(name).is_ok()).unwrap_or(current))
    }

    /// The cluster that has all of `nodes`, or else the current one.
    pub(super) fn key_of(&self, nodes: &[NodeRef]) -> ClusterKey {
        let isolated = self.attempt.steps.isolated.as_ref();
        let key = |node: &NodeRef| {
            let name = node.name().or(isolated.filter(|_| node.is_isolated()))?;
            if let Ok(cluster) = self.cluster_with(name) {
                return Some(cluster.name().cloned());
            }
            let needed = self.app().ok()?.inner.all_needed();
            let owner = needed
                .into_iter()
                .find(|it| it.nodes.names.contains(name))?;
            Some(Some(owner.nodes.cluster))
        };
        let keys: BTreeSet<_> = nodes.iter().map(key).collect();
        let only = keys.first().filter(|_| keys.len() == 1).cloned().flatten();
        only.unwrap_or_else(|| self.current.clone())
    }

    /// The keys of all clusters that the World has state for, with the scenario's own first.
    pub(super) fn cluster_keys(&self) -> BTreeSet<ClusterKey> {
        self.parked.keys().chain([&self.current]).cloned().collect()
    }

    /// The observers of a cluster, if it runs.
    pub(super) fn observations_of(&self, key: &ClusterKey) -> Option<&Observations> {
        let running = match self.parked.get(key) {
            Some(parked) => parked.running.as_ref(),
            None => self.running.as_ref().filter(|_| *key == self.current),
        };
        Some(&running?.observations)
    }

    /// Turns to the cluster that a step names.
    ///
    /// # Errors
    /// A name that no dependency has.
    pub(super) fn aim_at(&mut self, key: &ClusterKey) -> StepResult<Turned<'_>> {
        if let Some(name) = key.as_ref().filter(|_| !self.cluster_keys().contains(key)) {
            let app = self.turn_to(&None).app()?.clone();
            let all = app.inner.all_needed();
            let needed = all.iter().find(|it| it.nodes.cluster == *name);
            self.add_dependency(needed.ok_or_else(|| {
                StepError::mistake(format!(
                    "the application {} needs no cluster {name}",
                    app.name()
                ))
            })?);
        }
        Ok(self.turn_to(key))
    }

    /// Makes room for the state of a dependency. It keeps what earlier steps have said about that.
    pub(super) fn add_dependency(&mut self, needed: &Needed<'_>) {
        let name = &needed.nodes.cluster;
        let planned = self.attempt.plan.needed.get(name).map(|it| &it.nodes);
        let planned = planned.into_iter().flatten();
        let nodes = needed.nodes.names.iter().chain(planned);
        let parked = self.parked.entry(Some(name.clone())).or_default();
        parked.needed_app = Some(needed.app.clone().into());
        parked.planned_nodes.extend(nodes.cloned());
    }

    /// Turns to one of [`TrellisWorld::cluster_keys`].
    pub(super) fn turn_to(&mut self, key: &ClusterKey) -> Turned<'_> {
        Turned {
            earlier_of_load: replace(&mut self.of_load, key.clone()),
            earlier: self.exchange(key),
            world: self,
        }
    }

    /// Returns the cluster that it has described so far.
    fn exchange(&mut self, key: &ClusterKey) -> ClusterKey {
        let Some(mut other) = self.parked.remove(key) else {
            return self.current.clone();
        };
        swap(&mut self.needed_app, &mut other.needed_app);
        swap(&mut self.draft, &mut other.draft);
        swap(&mut self.running, &mut other.running);
        swap(&mut self.public_chain, &mut other.public_chain);
        swap(&mut self.sessions, &mut other.sessions);
        swap(&mut self.attempt.snapshots, &mut other.snapshots);
        swap(&mut self.attempt.steps.victim, &mut other.victim);
        swap(&mut self.attempt.plan.nodes, &mut other.planned_nodes);
        let earlier = replace(&mut self.current, key.clone());
        self.parked.insert(earlier.clone(), other);
        earlier
    }
}

impl Deref for Turned<'_> {
    type Target = TrellisWorld;

    fn deref(&self) -> &TrellisWorld {
        self.world
    }
}

impl DerefMut for Turned<'_> {
    fn deref_mut(&mut self) -> &mut TrellisWorld {
        self.world
    }
}

impl Drop for Turned<'_> {
    fn drop(&mut self) {
        self.world.exchange(&self.earlier);
        self.world.of_load = self.earlier_of_load.take();
    }
}
