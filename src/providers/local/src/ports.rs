//! Reserves ports for a node from its placement to its removal, also during restarts.
//!
//! A TCP port is reserved by a socket that is bound with `SO_REUSEADDR` and never listens. Linux lets another socket with that option bind and listen there, and common server runtimes set it. Linux does not choose the port for `bind` to port 0 or for `connect`. So the port need not be released for the node, and two harnesses cannot get the same one.
//! The option is set *after* `bind`, so that a port is never shared with another socket, including other reservations.
//!
//! A UDP port cannot be reserved while the node uses it, because both sockets would receive datagrams. It is released right before the start and reserved again after the end of the node; if another process takes it in between, that is a port conflict.
//!
//! On the portable path, no socket may share a TCP port, so it is released before the first start. A `claim` then keeps other nodes from it.

mod claim;

use std::{
    io,
    net::{IpAddr, SocketAddr, TcpStream},
    ops::RangeInclusive,
    time::Duration,
};

use socket2::{Domain, Protocol, Socket, Type};
use trellis_bootstrap::{PortSpec, Transport};
use trellis_os::is_portable;

use claim::Claim;
use parking_lot::Mutex;

/// How many numbers are tried for a port that is both TCP and UDP, or that has no claim.
const TRIES_MAX: usize = 100;

/// Reserves ports on one address.
#[derive(Debug)]
pub(crate) struct PortPool {
    pub(crate) host: IpAddr,
    range: Option<RangeInclusive<u16>>,
    /// The number of ports of the range that were tried; wraps around, so that a released port is reused last.
    tried: Mutex<usize>,
}

impl PortPool {
    pub(crate) fn new(host: IpAddr, range: Option<RangeInclusive<u16>>) -> Self {
        Self {
            host,
            range,
            tried: Mutex::new(0),
        }
    }

    /// A pool with the same range at another address.
    #[cfg(target_os = "linux")]
    pub(crate) fn at(&self, host: IpAddr) -> Self {
        Self::new(host, self.range.clone())
    }

    /// Reserves a port for each of `specs`. A TCP and a UDP port with one number in a container get one number here, too.
    ///
    /// # Errors
    /// As for [`PortPool::reserve`], with the port.
    pub(crate) fn reserve_all<'a>(
        &self,
        specs: &'a [PortSpec],
    ) -> Result<Vec<(&'a PortSpec, HeldPort)>, (&'a PortSpec, String)> {
        let (mut open, mut held): (Vec<&PortSpec>, _) = (specs.iter().collect(), Vec::new());
        while !open.is_empty() {
            let spec = open.remove(0);
            let twin = open.iter().position(|it| {
                it.transport != spec.transport
                    && it.container_port.is_some()
                    && it.container_port == spec.container_port
            });
            let failed = |detail| (spec, detail);
            match twin.map(|index| open.remove(index)) {
                None => held.push((spec, self.reserve(spec.transport).map_err(failed)?)),
                Some(twin) => {
                    let ports = self.reserve_twins(spec.transport, twin.transport);
                    held.extend([spec, twin].into_iter().zip(ports.map_err(failed)?));
                }
            }
        }
        Ok(held)
    }

    fn reserve_twins(&self, one: Transport, other: Transport) -> Result<[HeldPort; 2], String> {
        for _ in 0..TRIES_MAX {
            let port = self.reserve(one)?;
            if let Ok(twin) = HeldPort::bind(self.host, port.number(), other) {
                return Ok([port, twin]);
            }
        }
        Err(format!(
            "none of {TRIES_MAX} ports at {} is free for both TCP and UDP",
            self.host
        ))
    }

    /// Reserves a free port.
    ///
    /// # Errors
    /// A message with the tried ports and what to change.
    pub(crate) fn reserve(&self, transport: Transport) -> Result<HeldPort, String> {
        let host = self.host;
        let Some(range) = &self.range else {
            let bind = || HeldPort::bind(host, 0, transport);
            let port = (1..TRIES_MAX).find_map(|_| bind().ok());
            return port.map_or_else(bind, Ok).map_err(|error| {
                format!(
                    "no port is available at {host} ({error}); check the address, and net.ipv4.ip_local_port_range"
                )
            });
        };
        let mut refusal = "the range is empty".to_owned();
        for _ in range.clone() {
            match HeldPort::bind(host, self.next_in(range), transport) {
                Ok(port) => return Ok(port),
                Err(error) => refusal = error.to_string(),
            }
        }
        Err(format!(
            "none of {}-{} is free at {host} ({refusal}); configure a wider range, or none",
            range.start(),
            range.end()
        ))
    }

    fn next_in(&self, range: &RangeInclusive<u16>) -> u16 {
        let mut tried = self.tried.lock();
        let offset = *tried % range.len();
        *tried += 1;
        range
            .clone()
            .nth(offset)
            .expect("the offset is below the length of the range")
    }
}

/// A port that is reserved until this is dropped.
#[derive(Debug)]
pub(crate) struct HeldPort {
    address: SocketAddr,
    transport: Transport,
    /// `None` while it is released for the node.
    holder: Option<Socket>,
    claim: Option<Claim>,
}

impl HeldPort {
    fn bind(host: IpAddr, port: u16, transport: Transport) -> io::Result<Self> {
        let socket = socket(host, transport)?;
        socket.bind(&SocketAddr::new(host, port).into())?;
        if transport == Transport::Tcp {
            socket.set_reuse_address(true)?;
        }
        let address = socket
            .local_addr()?
            .as_socket()
            .expect("the socket was made for an IP address");
        let needs_claim = transport == Transport::Tcp && is_portable();
        Ok(Self {
            address,
            transport,
            holder: Some(socket),
            claim: needs_claim.then(|| Claim::take(address)).transpose()?,
        })
    }

    pub(crate) fn number(&self) -> u16 {
        self.address.port()
    }

    /// The socket of a port that was just reserved.
    #[cfg(target_os = "linux")]
    pub(crate) fn into_socket(self) -> Socket {
        self.holder.expect("the port was not released")
    }

    /// Its address, if it is a TCP port.
    pub(crate) fn tcp_address(&self) -> Option<SocketAddr> {
        (self.transport == Transport::Tcp).then_some(self.address)
    }

    /// Releases a port that the node cannot share.
    pub(crate) fn release_for_node(&mut self) {
        if self.transport == Transport::Udp || self.claim.is_some() {
            self.holder = None;
        }
    }

    /// Reserves the port again after the node has ended. Returns whether another process uses it.
    ///
    /// It binds the port like the node would, so it does not depend on the node's log.
    pub(crate) fn reclaim(&mut self) -> bool {
        let (host, number) = (self.address.ip(), self.number());
        match (self.transport, &self.holder) {
            (Transport::Tcp, _) => has_listener(self.address),
            (Transport::Udp, Some(_)) => false,
            (Transport::Udp, None) => {
                let held = Self::bind(host, number, Transport::Udp).map(|port| *self = port);
                is_in_use(held)
            }
        }
    }
}

fn socket(host: IpAddr, transport: Transport) -> io::Result<Socket> {
    let domain = Domain::for_address(SocketAddr::new(host, 0));
    match transport {
        Transport::Tcp => Socket::new(domain, Type::STREAM, Some(Protocol::TCP)),
        Transport::Udp => Socket::new(domain, Type::DGRAM, Some(Protocol::UDP)),
    }
}

/// Binds like a server, which fails if another process listens on the port.
///
/// It does not listen, because a child process has copies of our sockets until it runs its program; a listening copy would block the node.
fn try_to_bind(address: SocketAddr) -> io::Result<()> {
    let socket = socket(address.ip(), Transport::Tcp)?;
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())
}

/// Whether any process listens on the TCP port.
pub(crate) fn has_listener(address: SocketAddr) -> bool {
    if is_portable() {
        // macOS binds an address beside a listener on all addresses. A socket may connect to itself.
        let connected = TcpStream::connect_timeout(&address, Duration::from_secs(1));
        return connected
            .and_then(|it| it.local_addr())
            .is_ok_and(|own| own != address);
    }
    is_in_use(try_to_bind(address))
}

fn is_in_use(attempt: io::Result<()>) -> bool {
    attempt.is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
}

#[cfg(test)]
mod tests;
