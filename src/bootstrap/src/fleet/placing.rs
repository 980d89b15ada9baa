//! Places single nodes, as the [`ClusterHooks`](crate::ClusterHooks) of their application ask.

use trellis_domain::NodeName;
use trellis_network::NamedPort;

use super::Fleet;
use crate::{NodeAction, Placement, ProviderError, Transport};

impl Fleet {
    /// The nodes whose addresses are in the files of all others, and so cannot change.
    pub(crate) fn placed_early(&self) -> Vec<NodeName> {
        let hooks = self.app().hooks().filter(|_| self.configures);
        hooks.map_or_default(crate::ClusterHooks::placed_early)
    }

    /// Places those of them that start later.
    pub(crate) async fn reserve_early(&self) -> Result<(), ProviderError> {
        for node in self.placed_early() {
            if self.record(&node).is_err() {
                let placement = self.placement(&node).await?;
                self.reserved.lock().insert(node, placement);
            }
        }
        Ok(())
    }

    pub(super) async fn placement(&self, node: &NodeName) -> Result<Placement, ProviderError> {
        if let Some(reserved) = self.reserved.lock().remove(node) {
            return Ok(reserved);
        }
        let ports = self.profile(node).ports;
        let placement = self.control.place(node, &ports).await?;
        if let Some(network) = self.control.network() {
            let named = ports.into_iter().filter_map(|port| {
                let number = placement.ports.get(&port.endpoint)?.address.port;
                let is_udp = port.transport == Transport::Udp;
                Some(NamedPort::new(port.endpoint, number, is_udp))
            });
            let named = named.collect();
            network.name_ports(node, named).await?;
        }
        let Some(hooks) = self.app().hooks() else {
            return Ok(placement);
        };
        let servers = hooks.placed(node, &placement, self.control.gateway().await);
        let servers = servers.map_err(|error| NodeAction::Place.failed(node, error))?;
        if let Some(network) = self.control.network() {
            for server in servers {
                network
                    .reach(&server.ip().to_string(), server.port())
                    .await?;
            }
        }
        Ok(placement)
    }
}
