//! The running cluster of a World: its nodes, and the handles of its observers.

use std::sync::Arc;

use tokio::task::JoinHandle;
use trellis_domain::{NodeInventory, NodeName};
use trellis_runtime::{Cluster, OwnedCluster};
use trellis_scenario::{Monitoring, NodeValues, Observations};
use trellis_sessions::{StepError, StepResult, chain::ChainSession, kv::KvSession};

use super::{Extension, Port, TrellisWorld, roles::Holders};
use crate::phrase::{CHAIN, KEY_VALUE};

const NO_CLUSTER: &str =
    "there is no cluster yet; begin with a step such as `a cluster of 3 nodes`";

/// A cluster from its boot to its release.
pub struct RunningCluster {
    /// All clusters of the scenario.
    pub(crate) owned: OwnedCluster,
    pub(super) observations: Observations,
    /// Set for a dependency whose keys and chain no step has needed so far.
    pub(super) unobserved: Option<super::boot::Prepared>,
    /// Starts that no step awaited so far.
    pub starting: Vec<(NodeName, JoinHandle<StepResult>)>,
}

impl Extension for NodeValues {}
impl Extension for KvSession {}
impl Extension for ChainSession {}
impl Extension for Monitoring {}

impl TrellisWorld {
    /// The nodes of the cluster as they are now.
    ///
    /// # Errors
    /// No cluster yet.
    pub fn inventory(&self) -> StepResult<Arc<NodeInventory>> {
        Ok(self.cluster()?.inventory().snapshot())
    }

    /// The handles of the observers of the cluster.
    ///
    /// # Errors
    /// No cluster yet.
    pub fn observations(&self) -> StepResult<&Observations> {
        Ok(&self.running()?.observations)
    }

    /// The running cluster, with its operations and its background tasks. In a step that begins with `in DB,`, it is that dependency.
    ///
    /// # Errors
    /// No cluster yet.
    pub fn cluster(&self) -> StepResult<&Cluster> {
        Ok(self.observations()?.values().cluster())
    }

    /// The key-value side of the cluster.
    ///
    /// # Errors
    /// As for [`TrellisWorld::session`].
    pub fn kv(&self) -> StepResult<&KvSession> {
        self.session(KEY_VALUE)
    }

    /// The chain side of the cluster.
    ///
    /// # Errors
    /// As for [`TrellisWorld::session`].
    pub fn chain(&self) -> StepResult<&ChainSession> {
        self.session(CHAIN)
    }

    /// The clients and watched values of the nodes.
    #[doc(hidden)]
    pub fn values(&self) -> StepResult<NodeValues> {
        Ok(self.observations()?.values().clone())
    }

    #[doc(hidden)]
    pub fn running(&self) -> StepResult<&RunningCluster> {
        self.running
            .as_ref()
            .ok_or_else(|| StepError::mistake(NO_CLUSTER))
    }

    #[doc(hidden)]
    pub fn running_mut(&mut self) -> StepResult<&mut RunningCluster> {
        self.running
            .as_mut()
            .ok_or_else(|| StepError::mistake(NO_CLUSTER))
    }

    /// Takes over a cluster that has started with its `observations`, and connects `ports` to it.
    pub(super) fn take_over(
        &mut self,
        owned: OwnedCluster,
        observations: Observations,
        ports: &[Arc<dyn Port>],
    ) {
        let cluster = observations.values().cluster().clone();
        let starting = self.running.take().map_or_default(|it| it.starting);
        if self.sessions.get::<Holders>().is_none() {
            self.add_session(Holders::default());
        }
        self.add_session(observations.values().clone());
        self.add_session(observations.monitoring().clone());
        if let Some(kv) = observations.kv() {
            self.add_session(kv.clone());
        }
        if let Some(chain) = observations.chain() {
            self.add_session(chain.clone());
        }
        self.running = Some(RunningCluster {
            owned,
            observations,
            unobserved: None,
            starting,
        });
        for port in ports {
            port.connect(self, &cluster);
        }
        // A port may have added sessions of these types itself.
        let (kv, chain) = (self.sessions.get().cloned(), self.sessions.get().cloned());
        if let Some(running) = &mut self.running {
            running.observations.set_sessions(kv, chain);
        }
    }
}
