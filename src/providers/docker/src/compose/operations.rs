//! Operations on attached containers, for nodes that a feature opts in by name. Nothing here removes a container or stores its log.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use bollard::{
    Docker,
    container::LogOutput,
    errors::Error,
    query_parameters::{KillContainerOptions, LogsOptions, StopContainerOptions},
};
use futures::TryStreamExt as _;
use trellis_bootstrap::{Instance, LogTail, NodeAction, NodeOperations, ProviderError, StopReport};
use trellis_domain::{NodeName, Operation, Permit};
use trellis_logs::node_log;
use trellis_macros::async_trait;

use super::endpoints::all_addresses;
use crate::{
    container::{PublishedPort, is_running, stop_grace},
    engine::{KILLED, await_end, explain},
};

/// The running containers of an attached project.
pub(super) struct AttachedContainers {
    pub(super) docker: Docker,
    pub(super) containers: BTreeMap<NodeName, AttachedContainer>,
}

pub(super) struct AttachedContainer {
    pub(super) name: String,
    pub(super) ports: Vec<PublishedPort>,
}

impl AttachedContainers {
    /// The container of `node`, and the conversion of engine errors of `operation`.
    fn find(
        &self,
        node: &NodeName,
        operation: Operation,
    ) -> Result<(&AttachedContainer, impl Fn(Error) -> ProviderError), ProviderError> {
        let action = NodeAction::Operate(operation);
        let missing = "it had no running container when the project was discovered";
        let found = self.containers.get(node);
        let found = found.ok_or_else(|| action.failed(node, missing))?;
        let name = &found.name;
        let failed =
            move |error| action.failed(node, format!("container {name}: {}", explain(&error)));
        Ok((found, failed))
    }
}

#[async_trait]
impl NodeOperations for AttachedContainers {
    async fn start(&self, permit: &Permit) -> Result<Instance, ProviderError> {
        let (AttachedContainer { name, ports }, failed) =
            self.find(permit.name(), permit.operation())?;
        let started = self.docker.start_container(name, None).await;
        started.map_err(&failed)?;
        let seen = self.docker.inspect_container(name, None).await;
        let seen = seen.map_err(failed)?;
        Ok(Instance {
            label: format!("container {name}"),
            addresses: all_addresses(name, ports, &seen),
        })
    }

    async fn stop(&self, permit: &Permit, grace: Duration) -> Result<StopReport, ProviderError> {
        let (container, failed) = self.find(permit.name(), permit.operation())?;
        let begun = Instant::now();
        let options = StopContainerOptions {
            t: i32::try_from(grace.as_secs()).ok(),
            ..StopContainerOptions::default()
        };
        // The engine answers only after the stop.
        let docker = self.docker.clone();
        let docker = docker.with_timeout(self.docker.timeout() + grace);
        let stopped = docker.stop_container(&container.name, Some(options)).await;
        stopped.map_err(&failed)?;
        let took = begun.elapsed();
        let seen = self.docker.inspect_container(&container.name, None).await;
        let state = seen.map_err(failed)?.state;
        Ok(StopReport {
            took,
            forced: state.and_then(|state| state.exit_code) == Some(KILLED),
            crash: None,
        })
    }

    async fn own_stop_grace(&self, node: &NodeName) -> Option<Duration> {
        let name = &self.containers.get(node)?.name;
        stop_grace(&self.docker.inspect_container(name, None).await.ok()?)
    }

    async fn kill(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (container, failed) = self.find(permit.name(), permit.operation())?;
        let options = KillContainerOptions {
            signal: "SIGKILL".to_owned(),
        };
        let killed = self.docker.kill_container(&container.name, Some(options));
        killed.await.map_err(&failed)?;
        await_end(&self.docker, &container.name).await;
        let seen = self.docker.inspect_container(&container.name, None).await;
        if is_running(&seen.map_err(failed)?) {
            let running = format!("container {} is still running", container.name);
            return Err(NodeAction::Operate(permit.operation()).failed(permit.name(), running));
        }
        Ok(())
    }

    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (container, failed) = self.find(permit.name(), permit.operation())?;
        let paused = self.docker.pause_container(&container.name).await;
        paused.map_err(failed)
    }

    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (container, failed) = self.find(permit.name(), permit.operation())?;
        let resumed = self.docker.unpause_container(&container.name).await;
        resumed.map_err(failed)
    }

    async fn log_tail(&self, node: &NodeName, lines: usize) -> Result<LogTail, ProviderError> {
        let (AttachedContainer { name, .. }, failed) = self.find(node, Operation::ReadLogs)?;
        let options = LogsOptions {
            stdout: true,
            stderr: true,
            tail: lines.to_string(),
            ..LogsOptions::default()
        };
        let logged = self
            .docker
            .logs(name, Some(options))
            .map_ok(LogOutput::into_bytes);
        let logged: Vec<_> = logged.try_collect().await.map_err(failed)?;
        let text = String::from_utf8_lossy(&logged.concat()).into_owned();
        Ok(LogTail {
            source: format!("docker logs {name}"),
            lines: text
                .lines()
                .map(|it| node_log::shown(it.as_bytes()))
                .collect(),
        })
    }
}
