//! The addresses and ids by which nodes know their peers.

use std::collections::BTreeSet;

use trellis_bootstrap::{Address, Application as _, NodePlan, PeerPlan, Transport};
use trellis_domain::{NodeHandle, NodeName};

use super::{LogosApp, LogosError, P2P};
use crate::logos::{generated::Generated, keys::is_peer_id, multiaddress};

/// The peers from which a node downloads the chain before it goes online.
#[derive(Clone)]
pub(in crate::logos) enum Ibd {
    /// None. A late node gets old blocks as the parents of new ones.
    Off,
    /// All, for nodes that start late. Only an application without a port keeps this default.
    OfLateNodes,
    /// These, or all if the set is empty.
    From(BTreeSet<NodeName>),
    /// Those of them that start earlier. A real node serves nobody during its own download, and exits if nobody serves it.
    FromEarlier(BTreeSet<NodeName>),
}

impl LogosApp {
    /// The multiaddress of `node` for its peers.
    ///
    /// # Errors
    /// A node without a p2p endpoint.
    pub fn peer_address(&self, node: &NodeHandle) -> Result<String, LogosError> {
        let address = node.required_endpoint(P2P)?.peer_address();
        let address = Address {
            host: address.host().to_owned(),
            port: address.port(),
            scheme: "".into(),
        };
        let address = self.multiaddress(&address);
        // A node that joins through this address may need the id, for its download.
        Ok(match &self.generated {
            Some(it) if node.is_managed() => {
                format!("{address}/p2p/{}", it.node_key(node.name()).peer_id())
            }
            _ => address,
        })
    }

    /// `/ip4/127.0.0.1/udp/3000/quic-v1` or `/dns/node-1/tcp/3000`.
    pub(super) fn multiaddress(&self, address: &Address) -> String {
        let p2p = self
            .ports()
            .into_iter()
            .find(|it| it.endpoint.as_str() == P2P);
        multiaddress::text(address, p2p.map_or(Transport::Udp, |it| it.transport))
    }

    /// The addresses of all peers of `node`, and of those from which it downloads the chain.
    pub(super) fn peer_addresses(&self, node: &NodePlan, peers: &[PeerPlan]) -> [Vec<String>; 2] {
        let (mut initial, mut ibd) = (Vec::new(), Vec::new());
        for peer in peers.iter().filter(|peer| peer.name != node.name) {
            // A borrowed node may have no known p2p endpoint.
            let Some(address) = peer.address(P2P) else {
                continue;
            };
            let address = self.multiaddress(address);
            if self.downloads_from(node, &peer.name) {
                ibd.push(address.clone());
            }
            initial.push(address);
        }
        initial.extend(self.initial_peers.iter().cloned());
        [initial, ibd]
    }

    /// The ids of the peers from which `node` downloads the chain.
    pub(super) fn ibd_peer_ids(
        &self,
        generated: &Generated,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Vec<String> {
        let listed = match &self.ibd {
            Ibd::From(listed) | Ibd::FromEarlier(listed) => Some(listed),
            Ibd::Off | Ibd::OfLateNodes => None,
        };
        let takes_all = listed.is_some_and(BTreeSet::is_empty);
        let listed = listed.into_iter().flatten().map(NodeName::as_str);
        let managed = peers
            .iter()
            .filter(|it| it.index.is_some() && it.name != node.name);
        let managed = managed.filter(|peer| self.downloads_from(node, &peer.name));
        let managed = managed.map(|peer| generated.node_key(&peer.name).peer_id());
        let outside = self.initial_peers.iter().filter(|_| takes_all);
        let outside = outside.filter_map(|address| Some(address.rsplit_once("/p2p/")?.1));
        let others = listed.chain(outside).filter(|id| is_peer_id(id));
        managed.chain(others.map(str::to_owned)).collect()
    }

    /// Whether `node` downloads the chain from `peer` before it goes online.
    fn downloads_from(&self, node: &NodePlan, peer: &NodeName) -> bool {
        match &self.ibd {
            Ibd::Off => false,
            Ibd::OfLateNodes => !node.founding,
            Ibd::FromEarlier(_) if !self.is_earlier(peer, &node.name) => false,
            Ibd::From(peers) | Ibd::FromEarlier(peers) => peers.is_empty() || peers.contains(peer),
        }
    }
}
