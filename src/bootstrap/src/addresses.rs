//! The ports of a node, and the addresses at which they are reached.

use std::{borrow::Cow, fmt, net::SocketAddr};

use trellis_domain::{Endpoint, EndpointError, EndpointName};

/// A port that an application listens on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortSpec {
    /// The name of the endpoint.
    pub endpoint: EndpointName,
    /// The scheme of its URL, such as `http`.
    pub scheme: &'static str,
    /// The transport protocol.
    pub transport: Transport,
    /// The port number in a container or pod, which has its own address; `None` leaves it to the backend. Processes on this machine always get free ports.
    pub container_port: Option<u16>,
}

impl PortSpec {
    /// A TCP port.
    ///
    /// # Panics
    /// When `endpoint` is not a valid name.
    pub fn tcp(endpoint: &str, scheme: &'static str) -> Self {
        Self {
            endpoint: endpoint.parse().expect("the name is valid"),
            scheme,
            transport: Transport::Tcp,
            container_port: None,
        }
    }
}

/// A transport protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// TCP.
    Tcp,
    /// UDP, including QUIC.
    Udp,
}

/// An address of a port, as its peers or the harness use it. The two can differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    /// An IP address or a host name; it need not be loopback.
    pub host: String,
    /// The port.
    pub port: u16,
    /// The scheme of its URL.
    pub scheme: Cow<'static, str>,
}

impl Address {
    /// This address as the endpoint `name`.
    ///
    /// # Errors
    /// The host is not valid in a URL.
    pub fn endpoint(&self, name: EndpointName) -> Result<Endpoint, EndpointError> {
        Endpoint::new(name, &self.url())
    }

    /// The address as a URL without a path.
    pub fn url(&self) -> String {
        format!("{}://{self}", self.scheme)
    }
}

/// `host:port`, with brackets around an IPv6 address.
impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// A port of a node, as the node is configured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodePort {
    /// The address that the program listens on: loopback, or all interfaces of a container.
    pub listen: SocketAddr,
    /// The address that the node advertises to its peers.
    pub address: Address,
}

impl NodePort {
    /// A port whose listen address and peer address are the same.
    pub fn at(listen: SocketAddr, scheme: impl Into<Cow<'static, str>>) -> Self {
        let address = Address {
            host: listen.ip().to_string(),
            port: listen.port(),
            scheme: scheme.into(),
        };
        Self { listen, address }
    }
}
