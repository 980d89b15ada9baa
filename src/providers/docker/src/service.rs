//! An image of `testcontainers` as an application that others need.
//!
//! That crate pulls and starts the container, and waits for its ready conditions. The run owns it: its network, its log, and its removal.

mod deployer;

use std::sync::Arc;

use futures::{FutureExt as _, future::BoxFuture};
use testcontainers::{
    ContainerRequest, Image, ImageExt as _, ReuseDirective, TestcontainersError,
    core::{ContainerPort, PortMapping, logs::LogFrame},
    runners::AsyncRunner as _,
};
use tokio::sync::mpsc::UnboundedSender;
use trellis_bootstrap::{
    Application, ArtifactFile, Deployer, DynError, NodeCommand, NodePlan, PeerPlan, PortSpec,
    Probe, SelfDescription,
};
use trellis_domain::{AppName, Capability, CapabilitySet, NodeHandle};
use trellis_macros::async_trait;

use self::deployer::{ServiceDeployer, Site};

/// Takes what a container prints during its start.
type Output = UnboundedSender<Vec<u8>>;

type Start =
    dyn Fn(Site, Output) -> BoxFuture<'static, Result<(), TestcontainersError>> + Send + Sync;

/// A service that [`testcontainers`] starts for each cluster that needs it. Local nodes and nodes in Docker can reach it.
///
/// Register it under the name of a file in `needs`, which it then replaces.
#[derive(Clone)]
pub struct TestcontainersService {
    name: AppName,
    ports: Vec<PortSpec>,
    start: Arc<Start>,
}

impl TestcontainersService {
    /// The application `name`. `image` returns an [`Image`] or a [`ContainerRequest`], whose container name and network are replaced.
    ///
    /// # Panics
    /// When `name` is not valid for an application.
    pub fn new<I, R>(name: &str, image: impl Fn() -> R + Send + Sync + 'static) -> Self
    where
        I: Image + 'static,
        R: Into<ContainerRequest<I>>,
    {
        let start = move |site, output| {
            let request = placed(image().into(), site, output);
            async move { request.start().await.map(drop) }.boxed()
        };
        Self {
            name: name.parse().expect("the name is valid"),
            ports: Vec::new(),
            start: Arc::new(start),
        }
    }

    /// Adds the TCP port `number` of the container as the endpoint `name`.
    ///
    /// # Panics
    /// When `name` is not valid for an endpoint.
    #[must_use]
    pub fn with_port(mut self, name: &str, number: u16) -> Self {
        self.ports.push(PortSpec {
            container_port: Some(number),
            ..PortSpec::tcp(name, "http")
        });
        self
    }
}

/// Puts `request` into the network of its cluster, and publishes its ports on the loopback address only.
fn placed<I: Image>(
    mut request: ContainerRequest<I>,
    site: Site,
    output: Output,
) -> ContainerRequest<I> {
    let mapped = request.ports().into_iter().flatten();
    let mapped: Vec<_> = mapped.map(PortMapping::container_port).collect();
    let ports = site.ports.into_iter().map(ContainerPort::Tcp);
    for port in ports.chain(request.expose_ports().to_vec()) {
        if !mapped.contains(&port) {
            request = request.with_mapped_port(0, port);
        }
    }
    let own = request.host_config_modifier().cloned();
    request
        .with_container_name(site.container)
        .with_network(site.network)
        .with_labels(site.labels)
        // Otherwise the container is removed with its handle.
        .with_reuse(ReuseDirective::Always)
        // Once the service is ready, nothing receives this.
        .with_log_consumer(move |frame: &LogFrame| drop(output.send(frame.bytes().to_vec())))
        .with_host_config_modifier(move |config| {
            config.publish_all_ports = Some(false);
            let ports = config.port_bindings.iter_mut().flatten();
            for binding in ports.flat_map(|(_, bindings)| bindings.iter_mut().flatten()) {
                binding.host_ip = Some("127.0.0.1".to_owned());
            }
            if let Some(own) = &own {
                own(config);
            }
        })
}

#[async_trait]
impl Application for TestcontainersService {
    fn name(&self) -> &AppName {
        &self.name
    }

    fn capabilities(&self) -> CapabilitySet {
        CapabilitySet::BORROWED.with(Capability::Logs)
    }

    fn ports(&self) -> Vec<PortSpec> {
        self.ports.clone()
    }

    fn command(&self, _node: &NodePlan) -> NodeCommand {
        NodeCommand::default()
    }

    fn artifacts(&self, _: &NodePlan, _: &[PeerPlan]) -> Result<Vec<ArtifactFile>, DynError> {
        Ok(Vec::new())
    }

    fn config_artifact(&self) -> Option<&str> {
        None
    }

    fn own_deployer(&self, backend: &str) -> Option<Arc<dyn Deployer>> {
        Some(Arc::new(ServiceDeployer {
            service: self.clone(),
            backend: backend.to_owned(),
        }))
    }

    /// Its start has waited for the conditions of the image.
    async fn probe(&self, _node: &NodeHandle) -> Result<Probe, DynError> {
        Ok(Probe::Ready)
    }

    async fn identify(&self, _node: &NodeHandle) -> Result<SelfDescription, DynError> {
        Ok(SelfDescription::default())
    }
}
