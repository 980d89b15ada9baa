//! The [`Application`] that an application file describes.

#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use async_trait::async_trait;
use futures::future::join_all;
use minijinja::{Value, value::Serde};
use reqwest::Client;
use serde::Serialize;
use trellis_bootstrap::{
    Application, ArtifactFile, DynError, FileMode, LogAlarms, NodeCommand, NodePlan, PeerPlan,
    PortAccess, PortSpec, Probe, SelfDescription,
};
use trellis_domain::{
    AppName, Capability, CapabilitySet, NetworkIdentity, NodeHandle, NodeName, PeerId,
};
use trellis_settings::TomlError;

use crate::{
    AppFile,
    client::NodeClient,
    file::Content,
    json::json_text,
    template::{self, Variables, rendered},
    value::ValueRef,
};

/// The deadline for an identity request.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// An application that a file describes. Cheap to clone.
#[derive(Clone)]
pub struct FileApp {
    file: Arc<AppFile>,
    http: Client,
    /// The folder with the logs of the nodes, once there is a cluster.
    logs: Option<PathBuf>,
    /// The access to the ports of managed nodes.
    access: PortAccess,
    /// The value of `needs` in templates.
    needs: Variables,
    /// Values that replace those of the file.
    values: Variables,
    /// The variables that each node's files were last rendered with; its command uses the same.
    last_variables: Arc<Mutex<BTreeMap<NodeName, Variables>>>,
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
    pub fn new(file: AppFile) -> Self {
        Self {
            file: Arc::new(file),
            http: node_http::client(),
            logs: None,
            access: PortAccess::Proxy,
            needs: Variables::new(),
            values: Variables::new(),
            last_variables: Arc::default(),
        }
    }

    /// Replaces the HTTP client, for example by one with other certificates.
    #[must_use]
    pub fn with_http(self, http: Client) -> Self {
        Self { http, ..self }
    }

    /// The application file.
    pub fn file(&self) -> &Arc<AppFile> {
        &self.file
    }

    /// Adds the nodes of the applications in `needs`, by their names in the file.
    #[must_use]
    pub fn with_needs(&self, needed: impl IntoIterator<Item = (String, NodeHandle)>) -> Self {
        let needed = needed.into_iter();
        Self {
            needs: needed
                .map(|(name, node)| (name, template::of_needed(&node)))
                .collect(),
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
            last_variables: Arc::default(),
            ..self.clone()
        }
    }

    /// Renders a file that is the same for all nodes of `cluster`.
    ///
    /// # Errors
    /// There is no such file, or it depends on the node.
    pub fn shared_file(&self, path: &str, cluster: &str) -> Result<String, DynError> {
        let mut variables = self.file.variables(None, &self.values);
        variables.insert("cluster".to_owned(), Value::from(cluster));
        match self.file.files.get(path) {
            Some(Content::Template(text)) => rendered(text, &variables),
            Some(Content::Bytes(bytes)) => Ok(String::from_utf8(bytes.clone())?),
            None => Err(format!("the application {} has no such file", self.file.name).into()),
        }
    }

    /// The client of `node`.
    pub fn client(&self, node: &NodeHandle) -> NodeClient {
        NodeClient::new(Arc::clone(&self.file), self.http.clone(), node)
    }

    /// The template variables of `node`.
    fn variables(&self, node: &NodePlan, peers: &[PeerPlan]) -> Variables {
        let mut variables = self.file.variables(Some(&node.name), &self.values);
        // A borrowed node may be known by one of its ports only.
        let peers = peers
            .iter()
            .filter(|peer| peer.addresses.len() == node.ports.len());
        let mut nodes: Vec<PeerPlan> = peers.cloned().chain([node.as_peer()]).collect();
        nodes.sort_by_key(|node| (node.index.is_none(), node.index));
        let nodes: Vec<Value> = nodes.iter().map(template::of_peer).collect();
        variables.insert("node".to_owned(), template::of_plan(node));
        variables.insert("nodes".to_owned(), Value::from(nodes));
        variables.insert("cluster".to_owned(), Value::from(node.network.as_str()));
        variables.insert("needs".to_owned(), Value::from(self.needs.clone()));
        variables
    }

    fn last_variables(&self) -> MutexGuard<'_, BTreeMap<NodeName, Variables>> {
        self.last_variables
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    async fn value_of(&self, node: &NodeHandle, value: &ValueRef) -> Result<String, DynError> {
        let request = self.file.request_for(value)?;
        let client = self.client(node);
        let answer = client
            .send(&request, &Variables::new(), ANSWER_WITHIN)
            .await?;
        match value.find(&answer.value) {
            Some(serde_json::Value::String(text)) => Ok(text),
            Some(other) => Ok(json_text(&other)),
            None => Err(format!("{} returned no {value}: {answer}", request.text()).into()),
        }
    }
}

/// The template variable `nodes` for commands, with the addresses that the harness uses.
pub fn nodes_variable<'a>(nodes: impl IntoIterator<Item = &'a NodeHandle>) -> Variables {
    let nodes: Vec<Value> = nodes.into_iter().map(template::of_handle).collect();
    Variables::from([("nodes".to_owned(), Value::from(nodes))])
}

#[async_trait]
impl Application for FileApp {
    fn name(&self) -> &AppName {
        &self.file.name
    }

    fn capabilities(&self) -> CapabilitySet {
        let all: CapabilitySet = Capability::ALL.into_iter().collect();
        match self.config_artifact() {
            Some(_) => all,
            None => all.without(Capability::ConfigPatch),
        }
    }

    fn ports(&self) -> Vec<PortSpec> {
        if self.file.ports.is_empty() {
            // The inventory identifies nodes by their addresses.
            return vec![PortSpec::tcp("unused", "tcp")];
        }
        self.file.ports.clone()
    }

    fn command(&self, node: &NodePlan) -> NodeCommand {
        let variables = self.last_variables().get(&node.name).cloned();
        let variables = variables.unwrap_or_else(|| self.variables(node, &[]));
        // `artifacts` has rendered them for this node before.
        let text = |text: &String| template::render(text, &variables).unwrap_or_default();
        let env = self.file.env.iter();
        NodeCommand {
            program: self.file.program.clone(),
            image: self.file.image.clone(),
            args: self.file.args.iter().map(text).collect(),
            env: env
                .map(|(name, value)| (name.clone(), text(value)))
                .collect(),
        }
    }

    fn artifacts(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        self.file.check_secrets()?;
        let variables = self.variables(node, peers);
        self.last_variables()
            .insert(node.name.clone(), variables.clone());
        for text in self.file.args.iter().chain(self.file.env.values()) {
            rendered(text, &variables)?;
        }
        let mut files = Vec::new();
        for (path, content) in &self.file.files {
            files.push(match content {
                Content::Bytes(bytes) => ArtifactFile::new(path, bytes.clone()),
                Content::Template(text) => {
                    let file = ArtifactFile::new(path, rendered(text, &variables)?);
                    let is_secret = text.contains("secrets");
                    file.with_mode(if is_secret {
                        FileMode::PRIVATE
                    } else {
                        FileMode::PUBLIC
                    })
                }
            });
        }
        Ok(files)
    }

    /// The only YAML or JSON file that is a template.
    fn config_artifact(&self) -> Option<&str> {
        let is_config = |path: &&String| {
            [".yaml", ".yml", ".json"]
                .iter()
                .any(|end| path.ends_with(end))
        };
        let files = self.file.files.iter();
        let templates = files.filter(|(_, content)| matches!(content, Content::Template(_)));
        let mut configs = templates.map(|(path, _)| path).filter(is_config);
        let first = configs.next()?;
        configs.next().is_none().then_some(first)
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
        let variables = client.variables(&Variables::new());
        let access = if node.is_managed() {
            self.access
        } else {
            PortAccess::Proxy
        };
        let probes = self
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
        let network = match &self.file.network_identity {
            Some(value) => Some(self.value_of(node, value).await?),
            None => None,
        };
        let peer_id = match &self.file.node_identity {
            // A node id is unique only within its network.
            Some(value) => {
                let id = self.value_of(node, value).await?;
                let network = network.iter().map(|network| format!("{network}/"));
                Some(PeerId::new(network.collect::<String>() + &id))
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
