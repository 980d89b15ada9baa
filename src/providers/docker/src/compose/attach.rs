//! Attach provider `compose`: the services of a running Compose project, found by the labels of their containers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bollard::{
    Docker,
    models::{ContainerSummary, ContainerSummaryStateEnum as State},
};
use trellis_bootstrap::{
    AttachError, AttachProvider, DiscoveredNode, Discovery, DynError, MissingNode,
};
use trellis_domain::{Capability, CapabilitySet};
use trellis_macros::async_trait;

use super::{
    PROVIDER,
    endpoints::{all_addresses, ports, published},
    model::{COMPLETED, is_node, node_name},
    operations::{AttachedContainer, AttachedContainers},
};
use crate::engine::{self, PROJECT, SERVICE};

const NUMBER: &str = "com.docker.compose.container-number";
const ONE_OFF: &str = "com.docker.compose.oneoff";
const DEPENDS_ON: &str = "com.docker.compose.depends_on";

/// Attaches to Compose projects that run on the Docker engine. A cluster is the name of its project.
#[derive(Debug, Clone, Copy, Default)]
pub struct ComposeProvider;

#[async_trait]
impl AttachProvider for ComposeProvider {
    fn name(&self) -> &'static str {
        PROVIDER
    }

    fn capabilities(&self) -> CapabilitySet {
        [Capability::Lifecycle, Capability::Pause, Capability::Logs]
            .into_iter()
            .collect()
    }

    async fn discover(&self, cluster: &str) -> Result<Discovery, AttachError> {
        let failed = |source| AttachError::Failed {
            cluster: cluster.to_owned(),
            source,
        };
        let docker = engine::connect()
            .await
            .map_err(|error| failed(error.into()))?;
        let all = containers(&docker).await.map_err(failed)?;
        let (own, others): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|it| it.label(PROJECT) == cluster);
        if own.is_empty() {
            return Err(AttachError::UnknownCluster {
                cluster: cluster.to_owned(),
                hint: projects(&others),
            });
        }
        discover(&docker, &own).await.map_err(failed)
    }
}

/// The containers of all projects, also those that do not run, without those of `docker compose run`.
async fn containers(docker: &Docker) -> Result<Vec<Container>, DynError> {
    let found = engine::containers(docker, SERVICE, true).await?;
    let mut found: Vec<Container> = found.into_iter().map(Container::from).collect();
    found.retain(|container| container.label(ONE_OFF) != "True");
    Ok(found)
}

fn projects(containers: &[Container]) -> String {
    let projects: BTreeSet<&str> = containers.iter().map(|it| it.label(PROJECT)).collect();
    if projects.is_empty() {
        return "this engine has no Compose project; start one with `docker compose up -d`".into();
    }
    format!(
        "projects of this engine: {}",
        readable::joined(projects, ", ")
    )
}

/// A container of a service.
struct Container {
    name: String,
    labels: BTreeMap<String, String>,
    runs: bool,
    /// The status text of the engine, such as `Exited (137) 5 minutes ago`.
    status: String,
}

impl From<ContainerSummary> for Container {
    fn from(found: ContainerSummary) -> Self {
        let name = found.names.into_iter().flatten().next().unwrap_or_default();
        Self {
            name: name.trim_start_matches('/').to_owned(),
            labels: found.labels.into_iter().flatten().collect(),
            // A paused container is found, and does not answer its probe.
            runs: matches!(found.state, Some(State::RUNNING | State::PAUSED)),
            status: found.status.unwrap_or_default(),
        }
    }
}

impl Container {
    fn label(&self, name: &str) -> &str {
        self.labels.get(name).map_or("", String::as_str)
    }

    /// The services that it depends on, with the condition of each.
    fn dependencies(&self) -> impl Iterator<Item = (&str, &str)> {
        let dependencies = self.label(DEPENDS_ON).split(',');
        dependencies.filter_map(|dependency| {
            let mut fields = dependency.split(':');
            let service = fields.next().filter(|service| !service.is_empty())?;
            Some((service, fields.next()?))
        })
    }
}

/// Running containers are nodes; stopped ones are missing, and so are services that others depend on and that have no container. Jobs are neither.
async fn discover(docker: &Docker, containers: &[Container]) -> Result<Discovery, DynError> {
    let dependencies = || containers.iter().flat_map(Container::dependencies);
    let jobs: BTreeSet<&str> = dependencies()
        .filter(|(_, condition)| *condition == COMPLETED)
        .map(|(job, _)| job)
        .collect();
    let mut replicas: BTreeMap<&str, usize> = BTreeMap::new();
    for container in containers {
        *replicas.entry(container.label(SERVICE)).or_default() += 1;
    }
    let mut found = Discovery::default();
    let mut running = BTreeMap::new();
    for container in containers {
        let service = container.label(SERVICE);
        if jobs.contains(service) || !is_node(&container.labels) {
            continue;
        }
        let number = container.label(NUMBER).parse().unwrap_or(1);
        let name = node_name(service, number, replicas[service])?;
        if !container.runs {
            let why = format!(
                "container {} does not run: {}",
                container.name, container.status
            );
            found.missing.push(MissingNode { name, why });
            continue;
        }
        let details = docker.inspect_container(&container.name, None).await?;
        let ports = ports(published(&details), &[])?;
        let addresses = all_addresses(&container.name, &ports, &details).into_iter();
        let endpoints = addresses.map(|(name, address)| address.endpoint(name));
        found.nodes.push(DiscoveredNode {
            name: name.clone(),
            endpoints: endpoints.collect::<Result<_, _>>()?,
            credential: None,
            capabilities: ComposeProvider.capabilities(),
        });
        let attached = AttachedContainer {
            name: container.name.clone(),
            ports,
        };
        running.insert(name, attached);
    }
    let absent: BTreeSet<&str> = dependencies()
        .map(|(service, _)| service)
        .filter(|service| !replicas.contains_key(service) && !jobs.contains(service))
        .collect();
    for service in absent {
        found.missing.push(MissingNode {
            name: node_name(service, 1, 1)?,
            why: "other services depend on it, but it has no container".to_owned(),
        });
    }
    found.operations = Some(Arc::new(AttachedContainers {
        docker: docker.clone(),
        containers: running,
    }));
    Ok(found)
}
