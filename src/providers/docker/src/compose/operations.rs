//! Operations on attached containers, for nodes that a feature opts in by name. Nothing here removes a container or stores its log.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use async_trait::async_trait;
use bollard::{
    Docker,
    container::LogOutput,
    models::ContainerInspectResponse,
    query_parameters::{
        InspectContainerOptions, KillContainerOptions, LogsOptions, StartContainerOptions,
        StopContainerOptions, WaitContainerOptions,
    },
};
use futures::{StreamExt as _, TryStreamExt as _};
use trellis_bootstrap::{Doing, Instance, LogTail, NodeOperations, ProviderError, StopReport};
use trellis_domain::{NodeName, Operation, Permit};

use super::endpoints::all_addresses;
use crate::{container::PublishedPort, engine::Of as _};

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
    fn find(&self, doing: Doing, node: &NodeName) -> Result<&AttachedContainer, ProviderError> {
        let found = self.containers.get(node);
        found.ok_or_else(|| ProviderError::Misplaced {
            doing,
            node: node.clone(),
            detail: "it had no running container when the project was discovered".to_owned(),
        })
    }

    fn permitted(&self, permit: &Permit) -> Result<(Doing, &str), ProviderError> {
        let doing = Doing::Operating(permit.operation());
        Ok((doing, &self.find(doing, permit.name())?.name))
    }

    async fn inspect(
        &self,
        doing: Doing,
        node: &NodeName,
        container: &str,
    ) -> Result<ContainerInspectResponse, ProviderError> {
        let options = None::<InspectContainerOptions>;
        let seen = self.docker.inspect_container(container, options).await;
        seen.of(
            doing,
            node,
            &format!("container {container} cannot be inspected"),
        )
    }
}

#[async_trait]
impl NodeOperations for AttachedContainers {
    async fn start(&self, permit: &Permit) -> Result<Instance, ProviderError> {
        let (doing, name) = self.permitted(permit)?;
        let options = None::<StartContainerOptions>;
        let started = self.docker.start_container(name, options).await;
        started.of(
            doing,
            permit.name(),
            &format!("container {name} did not start"),
        )?;
        let seen = self.inspect(doing, permit.name(), name).await?;
        let ports = &self.find(doing, permit.name())?.ports;
        Ok(Instance {
            label: format!("container {name}"),
            addresses: all_addresses(name, ports, &seen),
        })
    }

    async fn stop(&self, permit: &Permit, grace: Duration) -> Result<StopReport, ProviderError> {
        /// The exit code of a program that SIGKILL ended.
        const KILLED: i64 = 137;
        let (doing, name) = self.permitted(permit)?;
        let begun = Instant::now();
        let options = StopContainerOptions {
            t: i32::try_from(grace.as_secs()).ok(),
            ..StopContainerOptions::default()
        };
        let stopped = self.docker.stop_container(name, Some(options)).await;
        stopped.of(
            doing,
            permit.name(),
            &format!("container {name} did not stop"),
        )?;
        let took = begun.elapsed();
        let state = self.inspect(doing, permit.name(), name).await?.state;
        Ok(StopReport {
            took,
            forced: state.and_then(|state| state.exit_code) == Some(KILLED),
            crash: None,
        })
    }

    async fn kill(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (doing, name) = self.permitted(permit)?;
        let options = KillContainerOptions {
            signal: "SIGKILL".to_owned(),
        };
        let killed = self.docker.kill_container(name, Some(options)).await;
        killed.of(
            doing,
            permit.name(),
            &format!("container {name} was not killed"),
        )?;
        let options = WaitContainerOptions {
            condition: "not-running".to_owned(),
        };
        // The exit code of the kill is returned as an error.
        let _ = self.docker.wait_container(name, Some(options)).next().await;
        Ok(())
    }

    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (doing, name) = self.permitted(permit)?;
        let paused = self.docker.pause_container(name).await;
        paused.of(
            doing,
            permit.name(),
            &format!("container {name} did not pause"),
        )
    }

    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (doing, name) = self.permitted(permit)?;
        let resumed = self.docker.unpause_container(name).await;
        resumed.of(
            doing,
            permit.name(),
            &format!("container {name} did not resume"),
        )
    }

    async fn log_tail(&self, node: &NodeName, lines: usize) -> Result<LogTail, ProviderError> {
        let doing = Doing::Operating(Operation::ReadLogs);
        let name = &self.find(doing, node)?.name;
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
        let logged: Vec<_> = logged.try_collect().await.of(
            doing,
            node,
            &format!("the log of container {name} cannot be read"),
        )?;
        let text = String::from_utf8_lossy(&logged.concat()).into_owned();
        Ok(LogTail {
            source: format!("docker logs {name}"),
            lines: text.lines().map(str::to_owned).collect(),
        })
    }
}
