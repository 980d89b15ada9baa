//! What the application learns of its cluster: addresses, the order of the start, and clocks.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use trellis_bootstrap::{ClusterHooks, DynError, Placement};
use trellis_domain::NodeName;

use super::LogosApp;
use crate::logos::{REHEARSAL, blend, time_server::TimeServer};

/// The value with the address of the time server. If it is empty, Trellis is that server.
pub(super) const TIME_SERVER: &str = "time_server";
/// For a node that cannot reach this machine, so that it asks nobody outside.
const NO_TIME_SERVER: &str = "127.0.0.1:123";
/// In the network namespace of a node, any port of 127.0.0.1 may be in use.
const BESIDE_LOCALHOST: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 123);

#[derive(Default)]
pub(super) struct Layout {
    waves: Vec<Vec<NodeName>>,
    time_servers: BTreeMap<NodeName, TimeServer>,
}

impl LogosApp {
    /// Whether `peer` has run before the start of `node`.
    pub(super) fn is_earlier(&self, peer: &NodeName, node: &NodeName) -> bool {
        let layout = self.layout.lock();
        let wave = |name| layout.waves.iter().position(|it| it.contains(name));
        wave(peer)
            .zip(wave(node))
            .is_none_or(|(peer, node)| peer < node)
    }

    /// The address for `node`, unless the file names one.
    pub(super) fn time_server(&self, node: &NodeName) -> Option<String> {
        let servers = &self.layout.lock().time_servers;
        let own = servers.get(node).map(|it| it.address.to_string());
        self.serves_time
            .then(|| own.unwrap_or_else(|| NO_TIME_SERVER.to_owned()))
    }

    pub(super) fn providers(&self) -> &[blend::Provider] {
        let genesis = self.generated.as_ref().and_then(|it| it.genesis.as_ref());
        genesis.map_or(&[], |it| &it.providers)
    }
}

impl ClusterHooks for LogosApp {
    fn placed_early(&self) -> Vec<NodeName> {
        self.providers().iter().map(|it| it.node.clone()).collect()
    }

    fn placed(
        &self,
        node: &NodeName,
        placement: &Placement,
        gateway: Option<IpAddr>,
    ) -> Result<Vec<SocketAddr>, DynError> {
        if let Some(provider) = self.providers().iter().find(|it| it.node == *node) {
            provider.place(placement)?;
        }
        if !self.serves_time {
            return Ok(Vec::new());
        }
        let mut hosts = placement.ports.values().map(|it| it.listen.ip());
        let server = match hosts.find(IpAddr::is_loopback) {
            Some(host) if host == Ipv4Addr::LOCALHOST => Some(TimeServer::start(host)?),
            Some(_) => Some(TimeServer::start(BESIDE_LOCALHOST.into())?),
            // That of an engine in a virtual machine is no address of this one.
            None => gateway.and_then(|it| TimeServer::start(it).ok()),
        };
        let Some(server) = server else {
            return Ok(Vec::new());
        };
        let address = server.address;
        self.layout.lock().time_servers.insert(node.clone(), server);
        Ok(vec![address])
    }

    fn starting(&self, waves: Vec<Vec<NodeName>>) {
        self.layout.lock().waves = waves;
    }

    fn has_old_time(&self, node: &NodeName) -> bool {
        let servers = &self.layout.lock().time_servers;
        servers.get(node).is_some_and(TimeServer::has_news)
    }

    fn lack_of_time(&self, node: &NodeName) -> Option<String> {
        let why = match self.layout.lock().time_servers.get(node) {
            Some(server) if server.address.ip().is_loopback() || server.was_asked() => return None,
            Some(server) => format!(
                "it has never asked the time server at {}, which a firewall may block",
                server.address
            ),
            // Without a server, the rehearsal reads the wall clock.
            None if !self.serves_time || self.file().name.as_str() == REHEARSAL => return None,
            None => "it cannot reach the time server on this machine".to_owned(),
        };
        Some(format!(
            "{why}, and nothing else corrects its slot; set values.{TIME_SERVER} to an SNTP server that it reaches, or use `--on local`"
        ))
    }

    fn clock_set(&self, node: &NodeName, offset_ns: i64) {
        if let Some(server) = self.layout.lock().time_servers.get(node) {
            server.set_offset(offset_ns);
        }
    }
}
