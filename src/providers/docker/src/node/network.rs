//! Puts the container of a node into its networks: directly, or through its network helper.

use bollard::models::{ContainerCreateBody, NetworkConnectRequest};
use trellis_bootstrap::DynError;

use super::{Node, network_of};
use crate::{
    engine::{PROJECT, SERVICE, containers, failed, project},
    helper::Helpers,
};

impl Node {
    /// Creates the container of the node. With network faults, the network settings of `body` go to its helper instead.
    pub(super) async fn create_in_network(
        &self,
        mut body: ContainerCreateBody,
    ) -> Result<(), DynError> {
        let name = &self.container.name;
        let (Some(helpers), Some(helper)) = (&self.cluster.helpers, &self.container.helper) else {
            return self.create_joined(name, body).await;
        };
        let start = || self.start_helper(helpers, helper, body.clone());
        self.helper.get_or_try_init(start).await?;
        (body.hostname, body.exposed_ports, body.networking_config) = (None, None, None);
        let config = body.host_config.get_or_insert_default();
        config.network_mode = Some(format!("container:{helper}"));
        config.port_bindings = None;
        self.create_container(name, body).await
    }

    /// The host names of the nodes that it can reach now.
    pub(super) async fn peer_hosts(&self) -> Result<Vec<String>, DynError> {
        let mut hosts = self.cluster.hosts.lock().await.clone();
        for other in &self.cluster.reaches {
            let label = format!("{PROJECT}={}", project(other));
            let found = containers(&self.cluster.docker, &label, false).await;
            for container in found.map_err(failed("cannot list the nodes that it needs"))? {
                let names = container.names.into_iter().flatten();
                hosts.extend(names.map(|name| name.trim_start_matches('/').to_owned()));
                hosts.extend(container.labels.and_then(|mut it| it.remove(SERVICE)));
            }
        }
        Ok(hosts)
    }

    async fn start_helper(
        &self,
        helpers: &Helpers,
        name: &str,
        node: ContainerCreateBody,
    ) -> Result<(), DynError> {
        let cluster = &self.cluster;
        let mut body = ContainerCreateBody {
            hostname: node.hostname,
            exposed_ports: node.exposed_ports,
            networking_config: node.networking_config,
            labels: Some(cluster.labels.clone()),
            ..helpers.body().await?
        };
        let (config, of_node) = (body.host_config.get_or_insert_default(), node.host_config);
        config.network_mode = Some(cluster.network());
        config.port_bindings = of_node.and_then(|config| config.port_bindings);
        // An earlier start may have failed halfway.
        self.remove_container(name).await?;
        self.create_joined(name, body).await?;
        let started = cluster.docker.start_container(name, None).await;
        started.map_err(failed("cannot start its network helper"))?;
        let connected = helpers.connect(&cluster.docker, &cluster.project, name, &self.name);
        connected.await
    }

    /// Creates a container that is also in the networks of the clusters that the node reaches.
    async fn create_joined(&self, name: &str, body: ContainerCreateBody) -> Result<(), DynError> {
        self.create_container(name, body).await?;
        for other in &self.cluster.reaches {
            let request = NetworkConnectRequest {
                container: name.to_owned(),
                endpoint_config: None,
            };
            let network = network_of(&project(other));
            let joined = self.cluster.docker.connect_network(&network, request).await;
            joined.map_err(failed("cannot join the network of another cluster"))?;
        }
        Ok(())
    }
}
