//! A node: its service, data and files, and the pod that is created for each start.

mod reader;

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, OnceLock},
    time::SystemTime,
};

use futures::future;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret, Service};
use parking_lot::Mutex;
use serde_json::json;
use tokio::fs::File;
use trellis_bootstrap::{
    Address, ArtifactFile, DynError, Instance, LogTail, NodePort, Placement, PortSpec, Transport,
    backend::{ContainerNode, NodeLock, NodeProcess, StartRequest, container_ports, host_name},
    in_one_line,
};
use trellis_docker::ContainerProgram;
use trellis_domain::{EndpointName, NodeName};
use trellis_macros::async_trait;

use crate::{
    api::{self, failed},
    cluster::Cluster,
    data::{self, SavedData},
    forward::{Target as _, forward},
    manifest::{self, CONFIG, Container, DATA, claimed},
    pod::NodePod,
};

/// A placed node.
pub(crate) struct Node {
    name: NodeName,
    /// Its host name, after which its objects are called.
    host: String,
    cluster: Arc<Cluster>,
    specs: Vec<PortSpec>,
    ports: OnceLock<BTreeMap<EndpointName, NodePort>>,
    pod: Arc<NodePod>,
    state: Mutex<State>,
}

struct State {
    starts: u32,
    /// The claim with its data, and the program of its last start.
    claim: String,
    program: Option<ContainerProgram>,
    started_at: SystemTime,
    /// The program that has saved the data which replaced its own since that start.
    restored: Option<ContainerProgram>,
    /// The pod that shows its data while it is stopped.
    reader: Option<String>,
    /// The files for its data folder, and how many of them the last pod got.
    new_data: Vec<ArtifactFile>,
    sent: usize,
    /// The addresses for the harness.
    addresses: BTreeMap<EndpointName, Address>,
}

impl Node {
    pub(crate) fn new(cluster: Arc<Cluster>, name: &NodeName, ports: &[PortSpec]) -> Self {
        let host = host_name(name);
        let state = State {
            starts: 0,
            claim: cluster.scope.name(&host),
            program: None,
            started_at: SystemTime::now(),
            restored: None,
            reader: None,
            new_data: Vec::new(),
            sent: 0,
            addresses: BTreeMap::new(),
        };
        Self {
            name: name.clone(),
            host,
            specs: ports.to_vec(),
            ports: OnceLock::new(),
            pod: NodePod::new(&cluster, name),
            cluster,
            state: Mutex::new(state),
        }
    }

    /// Returns the ports at the address of the service, which peers can use without DNS.
    async fn create_service(&self) -> Result<BTreeMap<EndpointName, NodePort>, DynError> {
        if self.specs.is_empty() {
            return Ok(BTreeMap::new());
        }
        let service = manifest::service(&self.cluster.scope, &self.host, &self.specs);
        let created: Service = self.cluster.create(service).await?;
        let address = created.spec.and_then(|spec| spec.cluster_ip);
        Ok(container_ports(&address.unwrap_or_default(), &self.specs))
    }

    fn pod_name(&self, start: u32) -> String {
        let name = self.cluster.scope.name(&self.host);
        match start {
            1 => name,
            // No host name has a dot.
            _ => format!("{name}.{start}"),
        }
    }

    /// Removes the pod of an earlier start. An error has no effect, because the teardown removes it, too.
    async fn remove_pod(&self, name: &str) {
        let (pods, secrets) = (self.pod.api(), self.cluster.api::<Secret>());
        let _ = future::join(api::delete(pods, name), api::delete(&secrets, name)).await;
    }

    /// The addresses for the harness, which stay the same for all starts. Only TCP can be forwarded.
    async fn addresses(&self) -> Result<BTreeMap<EndpointName, Address>, DynError> {
        let mut addresses = self.state.lock().addresses.clone();
        let placed = self.ports.get().cloned().unwrap_or_default();
        let forwarded = self.specs.iter();
        for spec in forwarded.filter(|spec| spec.transport == Transport::Tcp) {
            if addresses.contains_key(&spec.endpoint) {
                continue;
            }
            let port = placed[&spec.endpoint].listen.port();
            let forward = forward(self.pod.clone(), port, self.cluster.end.clone()).await;
            let local = forward.map_err(|error| {
                format!("cannot listen for its port {port}: {}", in_one_line(&error))
            })?;
            let address = NodePort::at(local, spec.scheme).address;
            addresses.insert(spec.endpoint.clone(), address);
        }
        self.state.lock().addresses.clone_from(&addresses);
        Ok(addresses)
    }

    /// The cluster removes it after the last pod that has used it.
    async fn remove_claim(&self, name: &str) -> Result<(), DynError> {
        let claims = self.cluster.api::<PersistentVolumeClaim>();
        let removed = api::delete(&claims, name).await;
        removed.map_err(failed(format!("cannot remove its data {name}")))
    }
}

#[async_trait]
impl ContainerNode for Node {
    fn host(&self) -> &str {
        &self.host
    }

    fn process(&self) -> &dyn NodeProcess {
        &*self.pod
    }

    /// Creates the service and the data volume.
    async fn place(&self) -> Result<Placement, DynError> {
        let claim = self.state.lock().claim.clone();
        let data = self.cluster.create_claim(&claim);
        let (ports, ()) = future::try_join(self.create_service(), data).await?;
        Ok(Placement {
            ports: self.ports.get_or_init(|| ports).clone(),
            config_dir: CONFIG.into(),
            data_dir: DATA.into(),
        })
    }

    async fn pending(&self, lines: usize) -> Option<LogTail> {
        self.pod.pending(lines).await
    }

    async fn rebuilt_image(&self) -> Option<String> {
        let (program, started_at) = {
            let state = self.state.lock();
            (state.program.clone(), state.started_at)
        };
        let image = program.filter(|it| !it.is_built)?.image;
        let images = &self.cluster.images.known.images;
        let is_rebuilt = images.is_tagged_since(&image, started_at).await;
        is_rebuilt.then_some(image)
    }

    fn is_ephemeral(&self) -> bool {
        true
    }

    async fn download(
        &self,
        path: &Path,
        names: &[String],
        archive: &mut File,
    ) -> Result<(), DynError> {
        if self.pod.run.is_running() {
            self.pod.download(path, names, archive).await
        } else {
            Box::pin(self.download_data(path, names, archive)).await
        }
    }

    fn write_data(&self, files: &[ArtifactFile]) -> Result<(), DynError> {
        self.state.lock().new_data.extend_from_slice(files);
        Ok(())
    }

    /// Starts the node in a new pod with the command of its launch.
    async fn start(
        self: Arc<Self>,
        request: StartRequest,
        _: NodeLock,
    ) -> Result<Instance, DynError> {
        self.pod.run.check_stopped()?;
        self.remove_reader().await;
        let StartRequest { command, files, .. } = request;
        let program = self.cluster.images.of_command(&command).await?;
        let tools = self.cluster.tools(&program).await;
        let (number, claim, new_data) = {
            let mut state = self.state.lock();
            // The files of a pod that could not start are sent again.
            if self.pod.has_started(&self.pod_name(state.starts)) {
                let sent = state.sent;
                state.new_data.drain(..sent);
            }
            state.sent = state.new_data.len();
            state.program = Some(program.clone());
            state.started_at = SystemTime::now();
            state.restored = None;
            state.starts += 1;
            (state.starts, state.claim.clone(), state.new_data.clone())
        };
        let name = self.pod_name(number);
        let (mut secret, files) = manifest::files(&name, &files);
        let data = match self.cluster.claim_size {
            Some(_) => claimed(&claim),
            None => json!({ "emptyDir": {} }),
        };
        let container = Container {
            program: program.clone(),
            args: command.args,
            env: command.env,
            volumes: BTreeMap::from([(CONFIG, files), (DATA, data)]),
        };
        let mut pod = self.cluster.pod(&name, Some(&self.host), container)?;
        tools.add_to(&mut pod);
        if !new_data.is_empty() {
            data::add_files(&mut pod, &mut secret, &new_data, &program, &tools)?;
        }
        if let Some(helper) = &self.pod.helper {
            helper
                .add_to(&mut pod, &self.cluster.images, number > 1)
                .await?;
        }
        self.cluster.create(secret).await?;
        self.cluster.create_pod(pod).await?;
        self.pod.follow(&name, claim, tools).await?;
        let mut ports = self.ports.get().into_iter().flat_map(BTreeMap::values);
        let service = ports.find_map(|port| port.address.host.parse().ok());
        self.pod.connect_helper(service).await?;
        if number > 1 {
            self.remove_pod(&self.pod_name(number - 1)).await;
        }
        Ok(Instance {
            label: format!("pod {name}"),
            addresses: self.addresses().await?,
        })
    }

    /// Copies the data to another claim.
    async fn save_data(self: Arc<Self>, label: String, _: NodeLock) -> Result<(), DynError> {
        let (program, claim) = {
            let state = self.state.lock();
            (state.program.clone(), state.claim.clone())
        };
        let program = program.ok_or("it was never launched")?;
        // A sidecar would keep the volume on the machine of that pod.
        self.remove_pod(&self.pod.name()).await;
        self.remove_reader().await;
        let mut data = SavedData { claim, program };
        let copy = self.cluster.next_name("copy");
        self.cluster.copy_data(&data, &copy).await?;
        data.claim = copy;
        match self.cluster.copies.insert(&label, &self.name, data) {
            Some(replaced) => self.remove_claim(&replaced.claim).await,
            None => Ok(()),
        }
    }

    /// Replaces the data by the copy of `source`.
    async fn restore_data(
        self: Arc<Self>,
        label: String,
        source: NodeName,
        _: NodeLock,
    ) -> Result<(), DynError> {
        let data = self.cluster.copies.find(&label, &source)?;
        self.remove_reader().await;
        let restored = self.cluster.next_name(&self.host);
        self.cluster.copy_data(&data, &restored).await?;
        self.state.lock().restored = Some(data.program);
        let replaced = std::mem::replace(&mut self.state.lock().claim, restored);
        self.remove_claim(&replaced).await
    }
}
