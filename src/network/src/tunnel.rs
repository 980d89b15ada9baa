//! A tunnel from containers to a server of the harness, which they may have no way to reach.
//!
//! Its entrance is a copy of this program among the nodes. The harness connects to that as to any node, and the entrance joins
//! that connection to the next one of a node.

use std::{
    io::{self, Write as _},
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener},
    thread,
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt as _, copy_bidirectional},
    net::TcpStream,
    task::JoinSet,
    time::sleep,
};
use trellis_domain::NodeName;

/// The variable that makes this program a child process of this crate.
pub(crate) const ROLE: &str = "__TRELLIS_NETWORK";
/// Its value for [`serve`].
pub(crate) const ENTRANCE: &str = "tunnel";
/// The beginning of the name of an entrance.
const NAME: &str = "TRELLIS_TUNNEL_";
/// The time between two attempts to reach the entrance. A proxy or a port-forward closes a connection until it listens.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// A connection to the entrance that waits for a node.
pub struct Tunnel {
    entrance: (String, u16),
    idle: TcpStream,
}

impl Tunnel {
    /// The port of the entrance for nodes.
    pub const NODE_PORT: u16 = 4400;
    /// That for the harness.
    pub const HARNESS_PORT: u16 = 4401;
    /// The environment variable that makes a container of this program an entrance.
    pub const VARIABLE: (&str, &str) = (ROLE, ENTRANCE);

    /// A name for an entrance. No network fault affects such a node.
    pub fn new_name() -> NodeName {
        let name = format!("{NAME}{:04X}", fastrand::u16(..));
        name.parse().expect("it is a node name")
    }

    /// Waits until the entrance answers at this address.
    pub async fn open(host: &str, port: u16) -> Self {
        let entrance = (host.to_owned(), port);
        loop {
            if let Ok(mut idle) = TcpStream::connect(&entrance).await
                && idle.read_u8().await.is_ok()
            {
                return Self { entrance, idle };
            }
            sleep(RETRY_AFTER).await;
        }
    }

    /// Joins each connection of a node to a new one to `server`. Never returns.
    pub async fn lead_to(mut self, server: SocketAddr) {
        let mut connections = JoinSet::new();
        loop {
            let Self { entrance, mut idle } = self;
            if idle.read_u8().await.is_ok() {
                // The node repeats a request whose connection has failed.
                connections.spawn(async move {
                    copy_bidirectional(&mut idle, &mut TcpStream::connect(server).await?).await
                });
            }
            while connections.try_join_next().is_some() {}
            self = Self::open(&entrance.0, entrance.1).await;
        }
    }
}

pub(crate) fn is_entrance(node: &NodeName) -> bool {
    node.as_str().starts_with(NAME)
}

/// Runs the entrance. It sends the harness one byte when it has its connection, and another when a node has come.
pub(crate) fn serve() -> io::Result<()> {
    let nodes = TcpListener::bind((Ipv4Addr::UNSPECIFIED, Tunnel::NODE_PORT))?;
    let harness = TcpListener::bind((Ipv4Addr::UNSPECIFIED, Tunnel::HARNESS_PORT))?;
    join_connections(&nodes, &harness)
}

fn join_connections(nodes: &TcpListener, harness: &TcpListener) -> io::Result<()> {
    loop {
        let (mut outer, _) = harness.accept()?;
        if outer.write_all(b"+").is_err() {
            continue;
        }
        let (inner, _) = nodes.accept()?;
        if outer.write_all(b"+").is_err() {
            continue;
        }
        for (mut from, mut to) in [(inner.try_clone()?, outer.try_clone()?), (outer, inner)] {
            thread::spawn(move || {
                let _ = io::copy(&mut from, &mut to);
                to.shutdown(Shutdown::Write)
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    #[tokio::test]
    async fn nodes_reach_the_server_at_the_same_time() {
        let [nodes, harness] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [for_nodes, for_harness] = [&nodes, &harness].map(|it| it.local_addr().unwrap());
        thread::spawn(move || join_connections(&nodes, &harness));
        let server = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let tunnel = Tunnel::open("127.0.0.1", for_harness.port()).await;
        tokio::spawn(tunnel.lead_to(server.local_addr().unwrap()));

        let mut pairs = Vec::new();
        for _ in 0..3 {
            let node = TcpStream::connect(for_nodes).await.unwrap();
            pairs.push((node, server.accept().await.unwrap().0));
        }
        for ((mut node, mut served), number) in pairs.into_iter().zip(1..) {
            node.write_u8(number).await.unwrap();
            let request = served.read_u8().await.unwrap();
            served.write_u8(request * 10).await.unwrap();
            drop(served);
            let mut response = Vec::new();
            node.read_to_end(&mut response).await.unwrap();
            assert_eq!(response, [number * 10]);
        }
    }
}
