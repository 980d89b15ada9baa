//! The [`Application`] that an application file describes.

pub(super) mod administration;
mod files;
mod lending;
mod provision;
#[cfg(test)]
mod tests;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use minijinja::{Value, value::Serde};
use opaque::Opaque;
use reqwest::Client;
use serde::Serialize;
use trellis_bootstrap::{
    Application, ArtifactFile, DynError, LogAlarms, NodeCommand, NodePlan, PeerPlan, PortAccess,
    PortSpec, Probe, Provisioning, SelfDescription, shared_folder,
};
use trellis_domain::{
    AppName, Capability, CapabilitySet, KindName, NetworkIdentity, NodeHandle, NodeName, PeerId,
};
use trellis_macros::async_trait;
use trellis_requests::{ValueRef, Variables, json, template::rendered};
use trellis_settings::TomlError;

use crate::{
    file::{AppFile, Content, placement::Folder, variables},
    node::{
        client::{NodeClient, Transport},
        cluster::{ClusterState, needed_variable, node_variable},
        replica::implied::is_telling,
    },
};

/// The deadline for an identity request.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// An application that a file describes. Cheap to clone.
#[derive(Clone)]
pub struct FileApp {
    file: Opaque<Arc<AppFile>>,
    http: Opaque<Client>,
    transport: Option<Transport>,
    /// The folder with the logs of the nodes, once there is a cluster.
    logs: Option<PathBuf>,
    /// The access to the ports of managed nodes.
    access: PortAccess,
    /// Values that replace those of the file.
    values: Variables,
    cluster: Arc<ClusterState>,
}

impl FileApp {
    /// Reads and checks `file`.
    ///
    /// # Errors
    /// The first error in the file, with its line.
    pub fn load(file: &Path) -> Result<Self, TomlError> {
        Ok(Self::new(AppFile::load(file)?))
    }

    /// An application that is not described by a file, for requests to its port `http`.
    pub fn without_file(name: AppName) -> Self {
        Self::new(AppFile::without_file(name))
    }

    /// The application of a checked file.
    pub fn new(mut file: AppFile) -> Self {
        file.update_kinds();
        let file = Opaque::new(Arc::new(file));
        Self {
            cluster: ClusterState::new(&file, Vec::new()),
            file,
            http: Opaque::new(node_http::client()),
            transport: None,
            logs: None,
            access: PortAccess::Proxy,
            values: Variables::new(),
        }
    }

    /// The application file.
    pub fn file(&self) -> &Arc<AppFile> {
        &self.file
    }

    /// Adds the nodes of the applications in `needs`, by their names in the file.
    #[must_use]
    pub fn with_needs(&self, needed: impl IntoIterator<Item = (String, NodeHandle)>) -> Self {
        Self {
            cluster: ClusterState::new(&self.file, needed.into_iter().collect()),
            ..self.clone()
        }
    }

    /// Replaces an entry of `values` in the file, for applications that compute it in Rust.
    #[must_use]
    pub fn with_value(mut self, name: &str, value: impl Serialize) -> Self {
        self.values
            .insert(name.to_owned(), Value::from(Serde(value)));
        self
    }

    /// The application for one cluster, whose nodes write their logs below `logs`.
    #[must_use]
    pub fn in_cluster(&self, logs: &Path, access: PortAccess) -> Self {
        Self {
            access,
            logs: Some(logs.to_owned()),
            cluster: ClusterState::new(&self.file, self.cluster.needs.clone()),
            ..self.clone()
        }
    }

    /// The client of `node`.
    pub fn client(&self, node: &NodeHandle) -> NodeClient {
        let cluster = node.context.get();
        let cluster = cluster.unwrap_or_else(|| Arc::clone(&self.cluster));
        let mut client = NodeClient::new(&self.file, cluster, &self.http, node);
        client.transport.clone_from(&self.transport);
        client
    }

    /// The application of `node`, which this one needs, if a file describes it.
    #[doc(hidden)]
    pub fn needed_app(&self, node: &NodeHandle) -> Option<Self> {
        let cluster = node.context.get::<ClusterState>()?;
        Some(Self {
            file: cluster.file.clone(),
            logs: None,
            values: Variables::new(),
            cluster,
            ..self.clone()
        })
    }

    /// Renders a file that is the same for all nodes of `kind` in `cluster`.
    ///
    /// # Errors
    /// There is no such file, or it depends on the node.
    #[doc(hidden)]
    pub fn shared_file(
        &self,
        kind: Option<&KindName>,
        path: &str,
        cluster: &str,
    ) -> Result<String, DynError> {
        let file = self.file.of_kind(kind);
        let mut variables = file.variables(None, &self.values);
        variables.insert("cluster".to_owned(), Value::from(cluster));
        match file.files.get(path) {
            Some(Content::Template(text)) => rendered(text, &variables),
            Some(Content::Bytes(bytes, _)) => Ok(String::from_utf8(bytes.clone())?),
            None => Err(format!("the application {} has no such file", self.file.name).into()),
        }
    }

    /// Sends all its HTTP requests through `transport`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_transport(self, transport: Transport) -> Self {
        Self {
            transport: Some(transport),
            ..self
        }
    }

    /// The file of the kind of a managed node.
    fn file_of(&self, node: &NodeName) -> &Arc<AppFile> {
        self.file.of_kind(self.cluster.traits(node).kind.as_ref())
    }

    /// The template variables of `node`. Without `has_outputs`, the `init` of other nodes may not have run yet.
    fn variables(&self, node: &NodePlan, peers: &[PeerPlan], has_outputs: bool) -> Variables {
        let file = self.file_of(&node.name);
        let mut variables = file.variables(Some(&node.name), &self.values);
        let overridden = self
            .cluster
            .with_node(&node.name, |it| it.overridden.clone());
        if !overridden.is_empty() {
            let mut values = file.values_of(Some(&node.name), &self.values);
            values.extend(overridden);
            variables.insert("values".to_owned(), values.into());
        }
        // A borrowed node may be known by one of its ports only.
        let is_complete =
            |it: &&PeerPlan| it.index.is_some() || it.addresses.len() == node.ports.len();
        let peers = peers.iter().filter(is_complete);
        let mut nodes: Vec<PeerPlan> = peers.cloned().chain([node.as_peer()]).collect();
        nodes.sort_by_key(|node| (node.index.is_none(), node.index));
        let nodes = nodes.iter().map(|peer| {
            let mut traits = self.cluster.traits(&peer.name);
            traits.outputs.retain(|_, _| has_outputs);
            (traits.kind.clone(), variables::of_peer(peer, &traits))
        });
        variables.extend(variables::of_cluster(
            &nodes.collect::<Vec<_>>(),
            self.file.kinds(),
        ));
        let own = variables::of_plan(node, &self.cluster.traits(&node.name));
        variables.insert("node".to_owned(), own);
        variables.insert("cluster".to_owned(), Value::from(node.network.as_str()));
        variables.insert(
            "needs".to_owned(),
            self.cluster.needs_variable(needed_variable),
        );
        let mut cfgsync = Some(variables::sample_of_cfgsync());
        if self.logs.is_some() {
            variables.extend(self.cluster.tls_variable());
            cfgsync = self.cluster.with_node(&node.name, |it| it.cfgsync.clone());
        }
        variables.extend(cfgsync.map(|it| ("cfgsync".to_owned(), it)));
        variables
    }

    /// The variables with which the files of `node` were last rendered.
    fn configured_variables(&self, node: &NodePlan) -> Variables {
        let configured = self
            .cluster
            .with_node(&node.name, |it| it.configured.clone());
        configured.map_or_else(
            || self.variables(node, &[], true),
            |(_, variables)| variables,
        )
    }

    fn tls_files(&self, node: &NodePlan) -> Result<Vec<ArtifactFile>, DynError> {
        // Without a cluster, the files are samples.
        let tls = self.logs.as_ref().map(|_| self.cluster.tls());
        let tls = tls.transpose()?.flatten();
        tls.map_or(Ok(Vec::new()), |tls| tls.files_of(node))
    }

    /// The `value` of the `key` of the file. `None` if the file only implies that key, and the node lacks the value.
    async fn value_of(
        &self,
        node: &NodeHandle,
        key: &str,
        value: &ValueRef,
    ) -> Result<Option<String>, DynError> {
        let client = self.client(node);
        let request = client.file.request_for(value)?;
        let outcome = client
            .send(&request, &Variables::new(), ANSWER_WITHIN)
            .await;
        let may_lack = client.file.implies(key) && is_telling(&outcome);
        let found = outcome.map_err(DynError::from).and_then(|answer| {
            let found = client.read_value(&request, value, &answer)?;
            found.ok_or_else(|| format!("{} returned no {value}: {answer}", request.text()).into())
        });
        match found {
            Ok(json::Value::Null) | Err(_) if may_lack => Ok(None),
            Ok(json::Value::String(text)) => Ok(Some(text)),
            other => Ok(Some(other?.to_string())),
        }
    }
}

/// The template variable `nodes` for commands, with the addresses that the harness uses.
pub fn nodes_variable<'a>(nodes: impl IntoIterator<Item = &'a NodeHandle>) -> Variables {
    let nodes: Vec<Value> = nodes.into_iter().map(node_variable).collect();
    Variables::from([("nodes".to_owned(), Value::from(nodes))])
}

#[async_trait]
impl Application for FileApp {
    fn name(&self) -> &AppName {
        &self.file.name
    }

    fn capabilities(&self) -> CapabilitySet {
        let all: CapabilitySet = Capability::ALL.into_iter().collect();
        if self.file.all_kinds().any(AppFile::takes_overrides) {
            all
        } else {
            all.without(Capability::ConfigPatch)
        }
    }

    fn ports(&self) -> Vec<PortSpec> {
        self.file.port_specs()
    }

    fn command(&self, node: &NodePlan) -> NodeCommand {
        let file = self.file_of(&node.name);
        let command = file.render_command(node, &self.configured_variables(node));
        // `artifacts` has rendered it for this node before, and has reported an error.
        command.unwrap_or_else(|_| NodeCommand {
            program: file.program.clone(),
            image: file.image.clone(),
            ..NodeCommand::default()
        })
    }

    fn artifacts(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        let file = self.file_of(&node.name);
        file.check_secrets()?;
        self.file.check_node_name(&node.name)?;
        if self.logs.is_some()
            && file.uses_shared_folder()
            && !shared_folder(&node.data_dir).is_dir()
        {
            return Err("only local nodes have `node.shared`; run them with `--on local`".into());
        }
        let variables = self.variables(node, peers, true);
        let configured = Some((node.clone(), variables.clone()));
        self.cluster
            .with_node(&node.name, |node| node.configured = configured);
        file.render_command(node, &variables)?;
        let files = file.render_files(node, &variables, Folder::Files);
        let tls = self.tls_files(node)?.into_iter().map(Ok);
        files.into_iter().chain(tls).collect()
    }

    fn config_artifact(&self) -> Option<&str> {
        self.file.config_artifact()
    }

    fn provisioning(&self) -> Option<Arc<dyn Provisioning>> {
        Some(Arc::new(self.clone()))
    }

    fn log_alarms(&self) -> LogAlarms {
        self.file.alarms.clone()
    }

    fn for_cluster(&self, logs: &Path, access: PortAccess) -> Option<Arc<dyn Application>> {
        Some(Arc::new(self.in_cluster(logs, access)))
    }

    fn with_dependencies(&self, nodes: &[(String, NodeHandle)]) -> Option<Arc<dyn Application>> {
        Some(Arc::new(self.with_needs(nodes.iter().cloned())))
    }

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        let client = self.client(node);
        if client.file.is_serverless
            && let Err(seen) = client.probe_serverless().await
        {
            return Ok(Probe::NotYet(seen));
        }
        if node.is_managed()
            && let Err(seen) = client.finish_start().await
        {
            return Ok(Probe::NotYet(seen));
        }
        let variables = client.variables(&Variables::new());
        let access = if node.is_managed() {
            self.access
        } else {
            PortAccess::Proxy
        };
        let probes = client
            .file
            .ready
            .iter()
            .map(|ready| ready.probe(&client, &variables, self.logs.as_deref(), access));
        let mut probes = join_all(probes).await.into_iter();
        probes
            .find(|probe| !matches!(probe, Ok(Probe::Ready)))
            .unwrap_or(Ok(Probe::Ready))
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        let file = self.file.of_kind(node.kind.as_ref());
        self.learn_member_id(node).await?;
        let network = match &file.network_identity {
            Some(value) => self.value_of(node, "identity.network", value).await?,
            None => None,
        };
        let peer_id = match &file.node_identity {
            // A node id is unique only within its network.
            Some(value) => {
                let id = self.value_of(node, "identity.node", value).await?;
                let network = network.iter().map(|network| format!("{network}/"));
                id.map(|id| PeerId::new(network.collect::<String>() + &id))
            }
            None => None,
        };
        let network = NetworkIdentity {
            network,
            ..NetworkIdentity::default()
        };
        Ok(SelfDescription { peer_id, network })
    }
}
