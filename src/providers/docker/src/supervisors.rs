//! Supervisors: containers of this program that trace one node each, for power loss, sync faults and clocks.
//!
//! A supervisor owns the PID and IPC namespaces of its node, so its undo log and its settings outlive the containers of the node.
//! All of one cluster share a volume, which the engine fills with this program. It has their sockets, and gives the nodes their entry point.

use std::{env, os::unix::net::UnixStream, path::PathBuf, sync::Arc};

use bollard::{
    Docker,
    models::{ContainerCreateBody, HostConfig, Mount},
    query_parameters::LogsOptions,
};
use futures::{StreamExt as _, TryStreamExt as _};
use tokio::task::spawn_blocking;
use trellis_bootstrap::{DynError, ProviderError, backend::supervision::Supervision};
use trellis_supervisor::{ContainerRole, Supervisor};

use crate::{
    engine::{failed, remove_container, unusable},
    files::{DATA, HOME, volume_mount},
    helper::attach,
    image::{self, Images, portable_command},
};

/// Where a node has the shared volume.
const SHARED: &str = "/trellis/supervisor";

/// The supervisors of one scenario.
#[derive(Debug, Clone)]
pub(crate) struct Supervisors {
    pub(crate) supervision: Supervision,
    pub(crate) images: Arc<Images>,
}

/// The names that link a node to its supervisor.
pub(crate) struct Link {
    pub(crate) container: String,
    pub(crate) volume: String,
    /// The name of the socket in that volume.
    pub(crate) socket: String,
}

impl Supervisors {
    /// Traces a process in a container, to see whether the engine allows that.
    pub(crate) async fn check(&self, docker: &Docker) -> Result<(), ProviderError> {
        self.try_one(docker).await.map_err(|error| {
            unusable(format!(
                "cannot trace nodes ({}); use an engine on Linux 5.6 and x86-64 that grants the capability SYS_PTRACE, or `--on local`",
                readable::in_one_line(&*error)
            ))
        })
    }

    /// The container of a supervisor, without its labels.
    pub(crate) async fn body(&self, link: &Link) -> Result<ContainerCreateBody, DynError> {
        let socket = PathBuf::from(HOME).join(&link.socket);
        let mut body = self.body_of(&ContainerRole::Supervise { socket }).await?;
        // It ends with the harness, and so does its node.
        (body.open_stdin, body.stdin_once) = (Some(true), Some(true));
        let config = body.host_config.get_or_insert_default();
        config.mounts = Some(vec![volume_mount(link.volume.clone(), HOME)]);
        config.ipc_mode = Some("shareable".to_owned());
        // It reaps the orphans of the node.
        config.init = Some(true);
        Ok(body)
    }

    /// Controls the supervisor whose container runs.
    pub(crate) async fn connect(
        &self,
        docker: &Docker,
        link: &Link,
    ) -> Result<Supervisor, DynError> {
        let attached = attach(docker, &link.container).await;
        let mut attached = attached.map_err(failed("cannot attach to its supervisor"))?;
        let (ours, relayed) = UnixStream::pair()?;
        relayed.set_nonblocking(true)?;
        let mut relayed = tokio::net::UnixStream::from_std(relayed)?;
        // Ends with the container, or when the supervisor is dropped. An error shows in the next request.
        tokio::spawn(
            async move { tokio::io::copy_bidirectional(&mut attached, &mut relayed).await },
        );
        let scope = self.supervision.scope(DATA.into());
        Ok(spawn_blocking(move || Supervisor::connect(scope, ours)).await??)
    }

    /// Changes the container of a node, so that its command runs under its supervisor.
    pub(crate) async fn enter(
        &self,
        docker: &Docker,
        link: &Link,
        node: &mut ContainerCreateBody,
    ) -> Result<(), DynError> {
        let mut command = node.entrypoint.take();
        let mut arguments = node.cmd.take().filter(|it| !it.is_empty());
        if command.is_none() {
            let image = image::inspect(docker, node.image.as_deref().unwrap_or_default());
            let image = image.await.map_err(failed("cannot inspect its image"))?;
            let own = image.config.unwrap_or_default();
            (command, arguments) = (own.entrypoint, arguments.or(own.cmd));
        }
        let program = env::current_exe()?;
        let mut entry = spawn_blocking(move || portable_command(&program, SHARED)).await??;
        entry.push(ContainerRole::ARGUMENT.to_owned());
        node.entrypoint = Some(entry);
        node.cmd = Some(command.into_iter().chain(arguments).flatten().collect());
        let role = ContainerRole::Enter {
            socket: PathBuf::from(SHARED).join(&link.socket),
            scope: self.supervision.scope(DATA.into()),
        };
        node.env.get_or_insert_default().push(role.variable());
        let config = node.host_config.get_or_insert_default();
        let shared = Some(format!("container:{}", link.container));
        (config.pid_mode, config.ipc_mode, config.init) = (shared.clone(), shared, Some(false));
        config.mounts.get_or_insert_default().push(Mount {
            read_only: Some(true),
            ..volume_mount(link.volume.clone(), SHARED)
        });
        Ok(())
    }

    async fn body_of(&self, role: &ContainerRole) -> Result<ContainerCreateBody, DynError> {
        let program = self.images.build(&env::current_exe()?).await?;
        Ok(ContainerCreateBody {
            env: Some(program.env_with(role.variable())),
            image: Some(program.image),
            entrypoint: program.entrypoint.map(|program| vec![program]),
            cmd: Some(vec![ContainerRole::ARGUMENT.to_owned()]),
            host_config: Some(HostConfig {
                network_mode: Some("none".to_owned()),
                // The node may run as another user, or change to one.
                cap_add: Some(["SYS_PTRACE", "IPC_OWNER"].map(str::to_owned).into()),
                ..HostConfig::default()
            }),
            ..ContainerCreateBody::default()
        })
    }

    async fn try_one(&self, docker: &Docker) -> Result<(), DynError> {
        let body = self.body_of(&ContainerRole::Check).await?;
        let id = docker.create_container(None, body).await?.id;
        let tried = async {
            docker.start_container(&id, None).await?;
            if let Some(Ok(_)) = docker.wait_container(&id, None).next().await {
                return Ok(());
            }
            let options = LogsOptions {
                stderr: true,
                ..LogsOptions::default()
            };
            let log = docker.logs(&id, Some(options)).map_ok(|it| it.to_string());
            Err(log.try_collect::<String>().await?.trim().into())
        };
        let tried = tried.await;
        remove_container(docker, &id).await?;
        tried
    }
}
