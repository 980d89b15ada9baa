//! Network helpers: containers of this program that apply network faults.
//!
//! A helper owns the network namespace of its node, with its addresses and published ports. So its rules outlive the containers of the node.

use std::{collections::HashMap, env, io, sync::Arc};

use bollard::{
    Docker,
    container::LogOutput,
    errors::Error,
    models::{ContainerCreateBody, HostConfig},
    query_parameters::AttachContainerOptions,
};
use futures::{TryStreamExt as _, future::ready};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::io::StreamReader;
use trellis_bootstrap::{DynError, FaultSupport, ProviderError};
use trellis_domain::NodeName;
use trellis_network::{HelperMode, HelperNetwork};

use crate::{
    engine::{failed, remove_container, unusable},
    image::{ContainerProgram, Images},
};

/// The helpers of one scenario.
#[derive(Debug, Clone)]
pub(crate) struct Helpers {
    pub(crate) network: HelperNetwork,
    images: Arc<Images>,
}

impl Helpers {
    /// Helpers for the faults that need `support`.
    ///
    /// # Errors
    /// Faults other than those of the network.
    pub(crate) fn new(support: &FaultSupport, images: Arc<Images>) -> Result<Self, ProviderError> {
        support.check_network_only().map_err(unusable)?;
        let network = HelperNetwork::default();
        Ok(Self { network, images })
    }

    /// The image of this program, with the variable that makes it a helper.
    pub(crate) async fn program(&self) -> Result<(ContainerProgram, Vec<String>), DynError> {
        let program = self.images.build(&env::current_exe()?).await?;
        let (name, value) = HelperMode::Route.variable();
        let variables = program.env_with(format!("{name}={value}"));
        Ok((program, variables))
    }

    /// The container of a helper, without its networks and ports.
    pub(crate) async fn body(&self) -> Result<ContainerCreateBody, DynError> {
        let (program, variables) = self.program().await?;
        Ok(ContainerCreateBody {
            image: Some(program.image),
            entrypoint: program.entrypoint.map(|program| vec![program]),
            env: Some(variables),
            open_stdin: Some(true),
            // It ends with the harness.
            stdin_once: Some(true),
            host_config: Some(HostConfig {
                cap_drop: Some(vec!["ALL".to_owned()]),
                cap_add: Some(HelperMode::CAPABILITIES.map(str::to_owned).into()),
                ..HostConfig::default()
            }),
            ..ContainerCreateBody::default()
        })
    }

    /// Adds the running helper `container` of `node` in `project` to the network.
    pub(crate) async fn connect(
        &self,
        docker: &Docker,
        project: &str,
        container: &str,
        node: &NodeName,
    ) -> Result<(), DynError> {
        let stream = attach(docker, container).await;
        let stream = stream.map_err(failed("cannot attach to its network helper"))?;
        let seen = docker.inspect_container(container, None).await;
        let seen = seen.map_err(failed("cannot inspect its network helper"))?;
        let networks = seen.network_settings.and_then(|settings| settings.networks);
        let networks = networks.into_iter().flat_map(HashMap::into_values);
        let addresses = networks.filter_map(|network| network.ip_address?.parse().ok());
        let key = format!("{project}/{container}");
        let network = &self.network;
        network
            .set_addresses(&key, node, addresses.collect())
            .await?;
        Ok(network.connect(&key, stream).await?)
    }

    /// Removes the helpers of `project` from the network, before their containers are removed.
    pub(crate) async fn remove(&self, project: &str) {
        self.network.remove(&format!("{project}/")).await;
    }

    /// Runs a helper without a network, to see whether the engine grants its capabilities.
    pub(crate) async fn check(&self, docker: &Docker) -> Result<(), ProviderError> {
        self.try_one(docker).await.map_err(|error| {
            unusable(format!(
                "cannot run a network helper ({}); allow containers with the capabilities NET_ADMIN and NET_RAW, or use `--on local`",
                readable::in_one_line(&*error)
            ))
        })
    }

    async fn try_one(&self, docker: &Docker) -> Result<(), DynError> {
        let mut body = self.body().await?;
        let config = body.host_config.get_or_insert_default();
        config.network_mode = Some("none".to_owned());
        // It is in no ledger.
        config.auto_remove = Some(true);
        let id = docker.create_container(None, body).await?.id;
        let tried = async {
            docker.start_container(&id, None).await?;
            self.connect(docker, "trial", &id, &"TRIAL".parse()?).await
        };
        let tried = tried.await;
        self.remove("trial").await;
        // The engine may have removed it already.
        let _ = remove_container(docker, &id).await;
        tried
    }
}

/// The standard input and output of a container.
pub(crate) async fn attach(
    docker: &Docker,
    container: &str,
) -> Result<impl AsyncRead + AsyncWrite + Send + Unpin + use<>, Error> {
    let options = AttachContainerOptions {
        stream: true,
        stdin: true,
        stdout: true,
        ..AttachContainerOptions::default()
    };
    let attached = docker.attach_container(container, Some(options)).await?;
    let output = attached.output.map_err(io::Error::other);
    let output = output.try_filter(|part| ready(matches!(part, LogOutput::StdOut { .. })));
    let output = StreamReader::new(output.map_ok(LogOutput::into_bytes));
    Ok(tokio::io::join(output, attached.input))
}
