//! The application `compose`: any service of a Compose project. Readiness depends on its health check, or else on its ports.

use std::{fs, path::Path, time::Duration};

use bollard::{
    Docker,
    models::{ContainerInspectResponse, HealthStatusEnum},
};
use futures::future::join_all;
use tokio::{net::TcpStream, sync::OnceCell, time::timeout};
use trellis_bootstrap::{
    Address, Application, ArtifactFile, DynError, NodeCommand, NodePlan, PeerPlan, PortSpec, Probe,
    SelfDescription,
};
use trellis_domain::{AppName, Capability, CapabilitySet, NodeHandle};
use trellis_macros::async_trait;

use super::{
    PROVIDER,
    endpoints::{container_of, ports, published},
    helpers::helper_of,
};
use crate::{
    container::addresses,
    engine::{self, SERVICE},
};

/// How long a connection must stay open. The proxy of the engine accepts it, and closes it if nothing listens.
const OPEN_FOR: Duration = Duration::from_secs(1);

/// Any service of a Compose project. Supports steps about nodes only.
#[derive(Debug)]
pub struct ComposeServices {
    name: AppName,
    /// Connected at the first probe.
    docker: OnceCell<Docker>,
}

impl Default for ComposeServices {
    fn default() -> Self {
        Self {
            name: PROVIDER.parse().expect("it is an application name"),
            docker: OnceCell::new(),
        }
    }
}

#[async_trait]
impl Application for ComposeServices {
    fn name(&self) -> &AppName {
        &self.name
    }

    fn capabilities(&self) -> CapabilitySet {
        Capability::ALL.into_iter().collect()
    }

    fn ports(&self) -> Vec<PortSpec> {
        Vec::new()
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

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        let container = container_of(node)?;
        let docker = self.docker.get_or_try_init(engine::connect).await?;
        let found = docker.inspect_container(&container, None).await?;
        if let Some(probe) = reported_readiness(&found) {
            return Ok(probe);
        }
        let helper = network_helper(docker, &found).await?;
        let closed = closed_port(helper.as_ref().unwrap_or(&found)).await?;
        Ok(closed.map_or(Probe::Ready, |port| {
            Probe::NotYet(format!("its program does not listen on port {port} yet"))
        }))
    }

    async fn identify(&self, _node: &NodeHandle) -> Result<SelfDescription, DynError> {
        Ok(SelfDescription::default())
    }
}

/// Whether a container is ready by its state and its health check; `None` if it runs without a health check.
pub(super) fn reported_readiness(container: &ContainerInspectResponse) -> Option<Probe> {
    let state = container.state.as_ref();
    let status = state.and_then(|state| state.status);
    let status = status.map_or_default(|status| status.to_string());
    if status != "running" {
        return Some(Probe::NotYet(format!("its container is {status}")));
    }
    let health = state.and_then(|state| state.health.as_ref());
    match health.and_then(|health| health.status) {
        Some(HealthStatusEnum::HEALTHY) => Some(Probe::Ready),
        Some(status @ (HealthStatusEnum::STARTING | HealthStatusEnum::UNHEALTHY)) => {
            let checks = health.and_then(|health| health.log.as_ref());
            let last = checks.and_then(|checks| checks.last()?.output.as_deref());
            let last = last.unwrap_or("no check has ended yet").trim();
            Some(Probe::NotYet(format!(
                "its health check is {status}: {last}"
            )))
        }
        _ => None,
    }
}

/// The container that has the network and the ports of a service, in a scenario with network faults.
async fn network_helper(
    docker: &Docker,
    container: &ContainerInspectResponse,
) -> Result<Option<ContainerInspectResponse>, DynError> {
    let service =
        |of: &ContainerInspectResponse| of.config.as_ref()?.labels.as_ref()?.get(SERVICE).cloned();
    let config = container.host_config.as_ref();
    let Some(owner) = config.and_then(|it| it.network_mode.as_ref()?.strip_prefix("container:"))
    else {
        return Ok(None);
    };
    let owner = docker.inspect_container(owner, None).await?;
    let is_helper = service(&owner) == service(container).as_deref().map(helper_of);
    Ok(is_helper.then_some(owner))
}

/// A published TCP port on which nothing listens in the network of the container.
async fn closed_port(container: &ContainerInspectResponse) -> Result<Option<u16>, DynError> {
    let numbers = published(container);
    // The table is exact, and the program does not notice that it is read.
    if let Some(sockets) = socket_table(container) {
        return Ok(numbers
            .into_iter()
            .find(|port| !is_listening(&sockets, *port)));
    }
    let mut probes = Vec::new();
    for number in numbers {
        let address = addresses(&ports([number], &[])?, container)
            .into_values()
            .next();
        probes.push(async move { (!keeps_connection(&address?).await).then_some(number) });
    }
    Ok(join_all(probes).await.into_iter().flatten().next())
}

async fn keeps_connection(address: &Address) -> bool {
    let Ok(stream) = TcpStream::connect((address.host.as_str(), address.port)).await else {
        return false;
    };
    let mut byte = [0];
    let first = timeout(OPEN_FOR, stream.peek(&mut byte)).await;
    !matches!(first, Ok(Ok(0) | Err(_)))
}

/// The TCP sockets of the container; `None` if its processes are out of sight, as from a CI job or with Docker Desktop.
fn socket_table(container: &ContainerInspectResponse) -> Option<String> {
    let id = container.id.as_deref()?;
    let process = container.state.as_ref()?.pid.filter(|pid| *pid > 0)?;
    let process = Path::new("/proc").join(process.to_string());
    let groups = fs::read_to_string(process.join("cgroup")).ok()?;
    if !groups.contains(id) {
        return None;
    }
    let sockets = ["tcp", "tcp6"].map(|file| fs::read_to_string(process.join("net").join(file)));
    Some(sockets.into_iter().flatten().collect())
}

/// Whether a socket of `/proc/PID/net/tcp` listens on `port`, and not on a loopback address only.
fn is_listening(sockets: &str, port: u16) -> bool {
    const LISTENING: &str = "0A";
    const LOOPBACK: [&str; 2] = ["0100007F", "00000000000000000000000001000000"];
    sockets.lines().any(|line| {
        let mut fields = line.split_ascii_whitespace().skip(1);
        let local = fields.next().and_then(|local| local.split_once(':'));
        let is_open = fields.nth(1) == Some(LISTENING);
        is_open
            && local.is_some_and(|(address, number)| {
                !LOOPBACK.contains(&address) && u16::from_str_radix(number, 16) == Ok(port)
            })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listeners_outside_of_loopback_count() {
        let sockets = "  sl  local_address rem_address   st tx_queue rx_queue\n   \
            0: 00000000:0050 00000000:0000 0A 00000000:00000000 00:00000000\n   \
            1: 0100007F:0051 00000000:0000 0A 00000000:00000000 00:00000000\n   \
            2: 00000000:0052 0200000A:1234 01 00000000:00000000 00:00000000\n";
        let open = [80, 81, 82, 83].map(|port| is_listening(sockets, port));
        assert_eq!(open, [true, false, false, false]);
    }
}
