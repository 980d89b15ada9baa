//! The model of a Compose project in the output of `docker compose config`, which resolves variables, profiles, several files and relative paths.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use trellis_bootstrap::DynError;
use trellis_domain::NodeName;

use crate::hooks::Hooks;

/// Services with this label and the value `false` run, but are not nodes.
const NODE_LABEL: &str = "trellis.node";

/// The condition of a dependency on a job.
pub(super) const COMPLETED: &str = "service_completed_successfully";

/// The parts of the model that describe nodes.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Model {
    services: BTreeMap<String, Service>,
}

#[derive(Debug, Clone, Deserialize)]
struct Service {
    #[serde(default)]
    depends_on: BTreeMap<String, Dependency>,
    #[serde(default)]
    labels: BTreeMap<String, String>,
    #[serde(default)]
    ports: Vec<ServicePort>,
    #[serde(flatten)]
    hooks: Hooks,
    scale: Option<usize>,
    #[serde(default)]
    deploy: Deploy,
}

#[derive(Debug, Clone, Deserialize)]
struct Dependency {
    condition: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
struct Deploy {
    replicas: Option<usize>,
}

/// A port that a service publishes.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct ServicePort {
    /// Its name in the file.
    pub(super) name: Option<String>,
    /// Its number in the container.
    pub(super) target: u16,
    /// `tcp` or `udp`.
    pub(super) protocol: Option<String>,
    /// The protocol above that, such as `http`.
    pub(super) app_protocol: Option<String>,
}

impl ServicePort {
    pub(super) fn is_tcp(&self) -> bool {
        self.protocol
            .as_deref()
            .is_none_or(|protocol| protocol == "tcp")
    }
}

/// One container of a project.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ServiceContainer {
    /// The name of its node, and of its log.
    pub(super) name: NodeName,
    /// Whether it is a node. Jobs, and services that are excluded by their label, are not.
    pub(super) is_node: bool,
    /// The end of its container name, after the project: `web-1`.
    pub(super) suffix: String,
    pub(super) ports: Vec<ServicePort>,
    pub(super) hooks: Hooks,
    /// Why it cannot be started a second time.
    pub(super) restart_obstacle: Option<String>,
}

impl Model {
    /// Its containers, in the order of their services. `restart_obstacle` gets the name of a service.
    ///
    /// # Errors
    /// A service whose name is not valid for a node.
    pub(super) fn containers(
        &self,
        restart_obstacle: impl Fn(&str) -> Option<String>,
    ) -> Result<Vec<ServiceContainer>, DynError> {
        let dependencies = self.services.values().flat_map(|it| &it.depends_on);
        let jobs: BTreeSet<&String> = dependencies
            .filter(|(_, dependency)| dependency.condition == COMPLETED)
            .map(|(job, _)| job)
            .collect();
        let mut containers = Vec::new();
        for (name, service) in &self.services {
            let replicas = service.scale.or(service.deploy.replicas).unwrap_or(1);
            for replica in 1..=replicas {
                containers.push(ServiceContainer {
                    name: node_name(name, replica, replicas)?,
                    is_node: !jobs.contains(name) && is_node(&service.labels),
                    suffix: format!("{name}-{replica}"),
                    ports: service.ports.clone(),
                    hooks: service.hooks.clone(),
                    restart_obstacle: restart_obstacle(name),
                });
            }
        }
        Ok(containers)
    }
}

/// Whether a service with these labels is a node.
pub(super) fn is_node(labels: &BTreeMap<String, String>) -> bool {
    labels.get(NODE_LABEL).is_none_or(|value| value != "false")
}

/// `web`, or `web-2` for the second of several replicas.
pub(super) fn node_name(
    service: &str,
    replica: usize,
    replicas: usize,
) -> Result<NodeName, DynError> {
    let name = match replicas {
        1 => service.to_owned(),
        _ => format!("{service}-{replica}"),
    };
    Ok(name.parse()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_and_replicas_are_nodes_and_jobs_are_not() {
        let model: Model = serde_json::from_value(serde_json::json!({"services": {
            "db": {},
            "migrate": {},
            "admin": {"labels": {"trellis.node": "false"}},
            "web": {
                "depends_on": {
                    "db": {"condition": "service_healthy", "required": true},
                    "migrate": {"condition": "service_completed_successfully", "required": true},
                },
                "deploy": {"replicas": 2, "resources": {}},
            },
            "off": {"scale": 0},
        }}))
        .unwrap();
        let containers = model.containers(|_| None).unwrap();
        let shown = containers
            .iter()
            .map(|it| (it.name.as_str(), &*it.suffix, it.is_node));
        assert_eq!(
            shown.collect::<Vec<_>>(),
            [
                ("admin", "admin-1", false),
                ("db", "db-1", true),
                ("migrate", "migrate-1", false),
                ("web-1", "web-1", true),
                ("web-2", "web-2", true),
            ]
        );
    }
}
