//! The running cluster of a World: its nodes, and the handles of its observers.

use std::sync::Arc;

use tokio::task::JoinHandle;
use trellis_domain::{NodeInventory, NodeName};
use trellis_runtime::{Cluster, OwnedCluster};
use trellis_scenario::{Monitoring, NodeValues, Observable, Observations};
use trellis_sessions::{StepError, StepResult, chain::ChainSession, kv::KvSession};

use super::{Extension, Port, TrellisWorld};
use crate::phrase::{CHAIN, KEY_VALUE};

const NO_CLUSTER: &str =
    "there is no cluster yet; begin with a step such as `a cluster of 3 nodes`";

/// A cluster from its boot to its release.
pub struct RunningCluster {
    /// The cluster with its dependencies.
    pub(crate) owned: OwnedCluster,
    pub(super) observations: Observations,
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

    /// The running cluster, with its operations and its background tasks.
    ///
    /// # Errors
    /// No cluster yet.
    pub fn cluster(&self) -> StepResult<&Cluster> {
        Ok(self.focused_values()?.cluster())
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
        self.focused_values().cloned()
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

    /// Takes over a cluster that has started, observes its `parts`, and connects `ports` to it.
    pub(super) fn take_over(
        &mut self,
        owned: OwnedCluster,
        parts: Observable,
        ports: &[Arc<dyn Port>],
    ) {
        let cluster = owned.cluster().clone();
        let observations = Observations::start(&cluster, parts, &self.suite.settings.run);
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
            starting: Vec::new(),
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
