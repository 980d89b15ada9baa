//! The port to applications whose nodes need more than a command and files: kinds, initialisation, and the setup of the cluster.

use std::collections::BTreeMap;
use std::{path::PathBuf, sync::atomic::AtomicU64, time::Duration};

use trellis_domain::{KindName, NodeHandle, NodeName};
use trellis_macros::async_trait;

use crate::{
    AdminRequest, Application, ArtifactFile, BootstrapError, DynError, InitOutputs, InitRunner,
    LogAlarms, NodePlan, PeerPlan, PortSpec, SharedInventory, Shutdown,
};

/// The part of an [`Application`](crate::Application) that keeps state for one cluster.
///
/// A new node is placed with the ports of its [`NodeProfile`], initialised in both [`InitStage`]s, given its data files, and started.
#[async_trait]
pub trait Provisioning: Send + Sync + 'static {
    /// Sets the kind of `node`, for its next files and command. `None` is the application without a kind.
    ///
    /// # Errors
    /// An unknown kind.
    fn set_kind(&self, node: &NodeName, kind: Option<&KindName>) -> Result<(), DynError>;

    /// The properties of `node` that depend on its kind.
    fn profile(&self, node: &NodeName) -> NodeProfile;

    /// Takes those of the `overrides` of `node` that change its templates instead of a file. They replace any earlier ones.
    ///
    /// # Errors
    /// A value of another type.
    fn take_values(
        &self,
        node: &NodeName,
        overrides: &mut BTreeMap<String, String>,
    ) -> Result<(), DynError>;

    /// The time that one probe may take, if the default is too short.
    fn probe_within(&self) -> Option<Duration>;

    /// Whether a probe that finds `node` not ready shows that it answers. A failed command does not.
    fn answers_when_not_ready(&self, node: &NodeHandle) -> bool;

    /// Whether the probes of `node` may need its log, its files or its process, which only its owner has.
    fn is_probed_by_owner(&self, node: &NodeHandle) -> bool {
        let _ = node;
        false
    }

    /// Whether any of its kinds [fetches its files](NodeProfile::fetches_files), so that the cluster must serve them.
    fn uses_cfgsync(&self) -> bool {
        false
    }

    /// Called for each new node of such a cluster, with the address of the server and the token of the node.
    fn set_cfgsync(&self, node: &NodeName, url: &str, token: &str) {
        let _ = (node, url, token);
    }

    /// Called once, before any node starts.
    fn attach(&self, inventory: &SharedInventory);

    /// Whether `node` has commands in `stage`.
    fn initializes(&self, node: &NodeName, stage: InitStage) -> bool;

    /// Runs the commands of `stage` on the empty data of `node`.
    ///
    /// # Errors
    /// A command that failed.
    async fn initialize(
        &self,
        stage: InitStage,
        node: &NodePlan,
        peers: &[PeerPlan],
        runner: &InitRunner<'_>,
    ) -> Result<(), DynError>;

    /// Runs the commands that migrate a stopped node to the kind that it has just got, with `files` in place. Returns the files that they made.
    ///
    /// # Errors
    /// A command that failed.
    async fn migrate(
        &self,
        node: &NodePlan,
        files: &[ArtifactFile],
        runner: &InitRunner<'_>,
    ) -> Result<Vec<ArtifactFile>, DynError> {
        let _ = (node, files, runner);
        Ok(Vec::new())
    }

    /// Called instead of [`Provisioning::initialize`] for a node that begins with the saved data of `source`.
    fn inherit(&self, node: &NodeName, source: &NodeName);

    /// The named outputs of the initialisation of `node`, which belong to its data.
    fn outputs(&self, node: &NodeName) -> InitOutputs {
        let _ = node;
        InitOutputs::new()
    }

    /// Like [`Provisioning::inherit`], for the data of another cluster, which was set up there.
    fn inherit_outputs(&self, node: &NodeName, outputs: &InitOutputs) {
        let _ = (node, outputs);
    }

    /// The files for the data folder of a configured node, before its first start and after a change of its kind.
    ///
    /// # Errors
    /// The files cannot be made.
    fn data_files(&self, node: &NodePlan) -> Result<Vec<ArtifactFile>, DynError>;

    /// The patterns for [`NodeControl::set_log_files`](crate::NodeControl::set_log_files).
    ///
    /// # Errors
    /// The patterns cannot be made.
    fn log_files(&self, _node: &NodePlan) -> Result<Vec<String>, DynError> {
        Ok(Vec::new())
    }

    /// Called when the founding `nodes` are ready, and for each node that joins them or changes its kind. Each request may take `within`.
    ///
    /// # Errors
    /// A request that failed.
    async fn set_up(&self, nodes: &[NodeHandle], within: Duration) -> Result<(), DynError>;

    /// Sets whether the next start of `node` is its first one as a member. Returns whether that changes its files or its command.
    #[doc(hidden)]
    fn set_first_start(&self, node: &NodeName, is_first: bool) -> bool {
        let _ = (node, is_first);
        false
    }

    /// Called when `node` is ready after a later start. Returns a check that does not hold.
    async fn failed_check(&self, node: &NodeHandle) -> Option<FailedCheck> {
        let _ = node;
        None
    }

    /// Whether it has `request` for `node`.
    #[doc(hidden)]
    fn declares(&self, request: AdminRequest<'_>, node: &NodeName) -> bool {
        let _ = (request, node);
        false
    }

    /// Sends `request` and waits for its effect. A fault goes to `node` itself, and a change of its membership to `others`.
    ///
    /// # Errors
    /// An undeclared request, a failed one, or no effect in time.
    #[doc(hidden)]
    async fn administer(
        &self,
        request: AdminRequest<'_>,
        node: &NodeHandle,
        others: &[NodeHandle],
    ) -> Result<(), DynError> {
        let _ = (request, node, others);
        Err("its application has no such request".into())
    }

    /// Prepares the running `nodes` of a cluster that stays up for another scenario. Their data may be changed only if that `may_change` them.
    ///
    /// # Errors
    /// A request that failed, or took longer than `within`.
    async fn reset(
        &self,
        nodes: &[NodeHandle],
        may_change: bool,
        within: Duration,
    ) -> Result<(), DynError> {
        let _ = (nodes, may_change, within);
        Ok(())
    }

    /// Removes from the running `nodes` what only that scenario should see, after its end.
    ///
    /// # Errors
    /// A request that failed, or took longer than `within`.
    async fn end_lease(&self, nodes: &[NodeHandle], within: Duration) -> Result<(), DynError> {
        let _ = (nodes, within);
        Ok(())
    }

    /// The files from which `node` starts beside its program, such as a script.
    fn program_files(&self, node: &NodeName) -> Vec<PathBuf> {
        let _ = node;
        Vec::new()
    }

    /// The files that those could load in turn.
    #[doc(hidden)]
    fn project_files(&self, node: &NodeName) -> Vec<PathBuf> {
        let _ = node;
        Vec::new()
    }

    /// What that scenario needs for its requests to `node`, such as the results of the setup. It may have secrets.
    fn lend(&self, node: &NodeName) -> serde_json::Value {
        let _ = node;
        serde_json::Value::Null
    }

    /// Takes over the result of [`Provisioning::lend`] in the process of that scenario.
    /// Returns whether it would still start `node` as its twin in the owner has.
    fn take_over(&self, node: &NodeName, state: &serde_json::Value) -> bool {
        let _ = (node, state);
        true
    }

    /// The counter from which its requests take unique numbers.
    fn sequence(&self) -> Option<&AtomicU64> {
        None
    }

    /// What a user needs to know to reach the nodes, such as the folder with the client certificate.
    fn access(&self) -> Option<String>;

    /// Removes its files from this machine.
    fn release(&self);
}

/// A check of an application that does not hold on a node.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct FailedCheck {
    /// Its name.
    pub name: String,
    /// The response or the error.
    pub seen: String,
    /// Whether the node has given a response that refutes it.
    pub is_answered: bool,
}

/// When initialisation commands run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum InitStage {
    /// Before any node is configured, so that the files of all nodes can use their output.
    BeforeConfiguration,
    /// With the files of the node in place, when the nodes that it waits for are ready.
    BeforeStart,
}

/// The properties of a node that depend on its kind.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct NodeProfile {
    /// Its kind.
    pub kind: Option<KindName>,
    /// Its ports.
    pub ports: Vec<PortSpec>,
    /// The kinds whose founding nodes must be ready before it starts.
    pub after: Vec<KindName>,
    /// How it is stopped.
    pub shutdown: Option<Shutdown>,
    /// The artifact that accepts configuration overrides.
    pub config_artifact: Option<String>,
    /// Whether it fetches its files through cfgsync, so that the backend does not write them.
    pub fetches_files: bool,
    /// The patterns for its log.
    pub alarms: LogAlarms,
    /// The paths of the files that an upgrade to its kind makes out of the old ones.
    pub migrated_files: Vec<String>,
}

/// Sets the kind of a node of `app` that is not placed yet.
///
/// # Errors
/// A kind that the application does not have.
pub fn assign_kind(
    app: &dyn Application,
    node: &NodeName,
    kind: &KindName,
) -> Result<(), BootstrapError> {
    let assigned = match app.provisioning() {
        Some(provisioning) => provisioning.set_kind(node, Some(kind)),
        None => Err(format!("the application {} has no kinds", app.name()).into()),
    };
    assigned.map_err(|source| BootstrapError::kind(node, kind, source))
}
