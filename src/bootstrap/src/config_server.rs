//! The cfgsync server of a cluster whose nodes fetch their own files.

use std::{
    collections::BTreeMap,
    env,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use cfgsync_core::{
    ArtifactFile, CfgsyncServerState, Deployment, NodeRegistration, Nodes, listen, serve_cfgsync,
};
use futures::{
    FutureExt as _,
    future::{BoxFuture, Shared, pending},
};
use parking_lot::Mutex;
use trellis_clock::timeout;
use trellis_domain::NodeName;
use trellis_network::Tunnel;

use crate::{DynError, NodeCommand, NodeControl, PortSpec, ProviderError, in_one_line};

/// In the network namespace of a node, any port of 127.0.0.1 may be in use.
const BESIDE_LOCALHOST: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 44);

/// Gives each node the files that were last made for it, if it sends its token.
pub(crate) struct ConfigServer {
    /// Its address for the nodes.
    pub(crate) url: String,
    nodes: ServedNodes,
    /// Serves while it is polled, and ends with the reason of its failure.
    task: Shared<BoxFuture<'static, String>>,
}

#[derive(Clone, Default)]
struct ServedNodes(Arc<Mutex<BTreeMap<String, ServedNode>>>);

struct ServedNode {
    token: String,
    files: Vec<ArtifactFile>,
}

impl ConfigServer {
    /// Listens on loopback. Containers and pods get a tunnel to that, which must be open `within` this time.
    pub(crate) async fn start(
        control: &Arc<dyn NodeControl>,
        is_local: bool,
        within: Duration,
    ) -> Result<Self, ProviderError> {
        let started = Self::try_start(control, is_local, within).await;
        started.map_err(|error| failure(format!("it cannot start: {}", in_one_line(&*error))))
    }

    async fn try_start(
        control: &Arc<dyn NodeControl>,
        is_local: bool,
        within: Duration,
    ) -> Result<Self, DynError> {
        let namespaces = control.network().filter(|_| is_local);
        let host = namespaces
            .as_ref()
            .map_or(Ipv4Addr::LOCALHOST, |_| BESIDE_LOCALHOST);
        let listener = listen((host, 0).into())?;
        let address = listener.local_addr()?;
        if let Some(network) = namespaces {
            network.reach(&host.to_string(), address.port()).await?;
        }
        let (url, tunnel) = if is_local {
            (format!("http://{address}"), pending().boxed())
        } else {
            open_tunnel(Arc::clone(control), address, within).await?
        };
        let nodes = ServedNodes::default();
        let known = nodes.clone();
        let state = CfgsyncServerState::for_deployment(nodes.clone())
            .with_node_tokens(move |name| Some(known.0.lock().get(name)?.token.as_str().into()));
        let task = async move {
            tokio::select! {
                Err(error) = serve_cfgsync(listener, state, pending()) => error.to_string(),
                reason = tunnel => reason,
            }
        };
        Ok(Self {
            url,
            nodes,
            task: task.boxed().shared(),
        })
    }

    /// Returns the token of a new node.
    pub(crate) fn admit(&self, node: &NodeName) -> Result<String, ProviderError> {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes)
            .map_err(|error| failure(format!("it cannot make a token: {error}")))?;
        let token = format!("{:032x}", u128::from_le_bytes(bytes));
        readable::conceal(&token);
        let served = ServedNode {
            token: token.clone(),
            files: Vec::new(),
        };
        self.nodes.0.lock().insert(node.to_string(), served);
        Ok(token)
    }

    pub(crate) fn set_files(&self, node: &NodeName, files: Vec<ArtifactFile>) {
        if let Some(served) = self.nodes.0.lock().get_mut(node.as_str()) {
            served.files = files;
        }
    }

    pub(crate) fn files(&self, node: &NodeName) -> Vec<ArtifactFile> {
        self.nodes.files_of(node.as_str())
    }

    /// Serves until it fails. Several callers may take turns.
    pub(crate) fn run(&self) -> impl Future<Output = ProviderError> + Send + use<> {
        self.task.clone().map(failure)
    }
}

impl ServedNodes {
    fn files_of(&self, node: &str) -> Vec<ArtifactFile> {
        self.0
            .lock()
            .get(node)
            .map_or_default(|it| it.files.clone())
    }
}

impl Deployment for ServedNodes {
    type Node = NodeRegistration;
    type Error = DynError;

    fn files(
        &self,
        node: &NodeRegistration,
        _: &Nodes<NodeRegistration>,
    ) -> Result<Vec<ArtifactFile>, DynError> {
        Ok(self.files_of(&node.identifier))
    }
}

/// Starts the entrance of a tunnel to `server` beside the nodes. Returns its address for them, and the work that ends with its failure.
async fn open_tunnel(
    control: Arc<dyn NodeControl>,
    server: SocketAddr,
    within: Duration,
) -> Result<(String, BoxFuture<'static, String>), DynError> {
    let name = Tunnel::new_name();
    let port = |endpoint, number| PortSpec {
        container_port: Some(number),
        ..PortSpec::tcp(endpoint, "http")
    };
    let ports = [
        port("nodes", Tunnel::NODE_PORT),
        port("harness", Tunnel::HARNESS_PORT),
    ];
    let placement = control.place(&name, &ports).await?;
    let url = placement.ports[&ports[0].endpoint].address.url();
    let (variable, value) = Tunnel::VARIABLE;
    let mut command = NodeCommand::program(env::current_exe()?);
    command.env.insert(variable.to_owned(), value.to_owned());
    let instance = control.launch(&name, &command).await?;
    let address = instance.addresses.get(&ports[1].endpoint);
    let address = address.ok_or("its tunnel has no address")?;
    let opened = timeout(within, Tunnel::open(&address.host, address.port)).await;
    let Ok(tunnel) = opened else {
        let lines = control.telling_lines(&name).await.unwrap_or_default();
        return Err(format!("its tunnel {name} did not answer within {within:?}; a cluster on another machine needs --registry for its image\n{lines}").into());
    };
    let work = async move {
        tokio::select! {
            () = tunnel.lead_to(server) => unreachable!("a tunnel has no end"),
            report = control.exited(&name) => format!("its tunnel {name} has ended: {report}"),
        }
    };
    Ok((url, work.boxed()))
}

fn failure(detail: String) -> ProviderError {
    ProviderError::ConfigServer { detail }
}
