//! A network of processes on this machine: each node has a network namespace, and the router joins them.
//!
//! A node has the address 127.X.Y.N. Its ports are relayed at the same address on the host, so an address means the same everywhere and redirects work.

use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs as _},
    os::{
        fd::OwnedFd,
        linux::net::SocketAddrExt as _,
        unix::net::{self, UnixDatagram},
    },
    sync::{Arc, Weak},
};

use netlink_packet_route::link::LinkFlags;
use parking_lot::Mutex;
use socket2::{Domain, Socket, Type};
use tokio::task::spawn_blocking;
use trellis_domain::NodeName;
use trellis_macros::async_trait;

use crate::{
    Counters, NamedPort, Namespaces, NetworkControl, NetworkError, NetworkState, activation,
    batches,
    control::During as _,
    keeper::Request,
    netlink::{self, LOOPBACK, Netlink},
    relay::{self, Relay},
    router::{Exit, Router},
};

/// The network of one scenario. Cheap to clone; clones share it. Methods that are not async block, and require a tokio runtime.
#[derive(Debug, Clone)]
pub struct LocalNetwork(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    namespaces: Arc<Namespaces>,
    router: Router,
    /// Otherwise nodes always send single packets.
    passes_batches: bool,
    /// X and Y of its addresses.
    subnet: [u8; 2],
    /// Keeps other networks from taking the same subnet.
    _reservation: UnixDatagram,
    members: Mutex<Members>,
}

#[derive(Debug, Default)]
struct Members {
    hosts: Vec<Weak<Host>>,
    /// The last byte of each address that is in use.
    numbers: BTreeSet<u8>,
    /// The addresses outside that all nodes reach.
    outside: BTreeSet<SocketAddr>,
    has_single_packets: bool,
}

/// The network namespace of one node. It outlives the node's processes, and leaves the network when it is dropped.
#[derive(Debug)]
pub struct Host {
    network: Arc<Inner>,
    node: NodeName,
    address: Ipv4Addr,
    namespace: Arc<OwnedFd>,
    netlink: Netlink,
    device: u32,
    wire: Arc<OwnedFd>,
    /// The relays in both directions, each with its port in the namespace.
    relays: Mutex<Vec<(u16, Relay)>>,
}

impl LocalNetwork {
    /// The number of nodes that a network can have.
    pub const NODES_MAX: u8 = 254;

    /// A network without nodes.
    ///
    /// # Errors
    /// A lack of threads or descriptors, or a system that refuses a part of it; see [`Namespaces::REMEDY`].
    pub fn create(namespaces: &Arc<Namespaces>) -> Result<Self, NetworkError> {
        Self::probed(namespaces, Router::start)
    }

    /// The probe has a network of its own, so that it leaves no counters and takes no address.
    pub(crate) fn probed(
        namespaces: &Arc<Namespaces>,
        start_router: fn() -> io::Result<Router>,
    ) -> Result<Self, NetworkError> {
        let router = || start_router().during("start the router");
        let passes_batches = batches::probe(Self::new(namespaces, router()?, true)?)?;
        Self::new(namespaces, router()?, passes_batches)
    }

    fn new(
        namespaces: &Arc<Namespaces>,
        router: Router,
        passes_batches: bool,
    ) -> Result<Self, NetworkError> {
        let (subnet, reservation) = reserve_subnet().during("reserve addresses for a network")?;
        Ok(Self(Arc::new(Inner {
            namespaces: Arc::clone(namespaces),
            router,
            passes_batches,
            subnet,
            _reservation: reservation,
            members: Mutex::new(Members {
                has_single_packets: !passes_batches,
                ..Members::default()
            }),
        })))
    }

    #[cfg(test)]
    pub(crate) fn passes_batches(&self) -> bool {
        self.0.passes_batches
    }

    /// Creates the namespace of `node`, and returns when its link carries packets. The current rules apply to it.
    ///
    /// # Errors
    /// A full network, or a system that refuses a part of it; see [`Namespaces::REMEDY`].
    pub fn add(&self, node: &NodeName) -> Result<Arc<Host>, NetworkError> {
        let number = self.0.members.lock().take_number();
        let number = number.during(format!("add {node} to the network"))?;
        let [x, y] = self.0.subnet;
        let host = Host::create(&self.0, node, Ipv4Addr::new(127, x, y, number));
        let host = host.inspect_err(|_| _ = self.0.members.lock().numbers.remove(&number));
        let host = Arc::new(host.during(format!("create the network namespace of {node}"))?);
        let mut members = self.0.members.lock();
        members.hosts.retain(|host| host.strong_count() > 0);
        members.hosts.push(Arc::downgrade(&host));
        if members.has_single_packets {
            host.set_single_packets(true)?;
        }
        for address in &members.outside {
            host.reach(*address)?;
        }
        drop(members);
        Ok(host)
    }

    /// Runs `change` on a thread that may block, with the members locked.
    async fn change(
        &self,
        change: impl FnOnce(&Inner, &mut Members, &[Arc<Host>]) -> Result<(), NetworkError>
        + Send
        + 'static,
    ) -> Result<(), NetworkError> {
        let network = Arc::clone(&self.0);
        let changed = spawn_blocking(move || {
            let mut members = network.members.lock();
            let hosts: Vec<Arc<Host>> = members.hosts.iter().filter_map(Weak::upgrade).collect();
            let changed = change(&network, &mut members, &hosts);
            // First, since dropping a host locks the members.
            drop(members);
            changed
        });
        changed.await.during("change the network")?
    }
}

#[async_trait]
impl NetworkControl for LocalNetwork {
    async fn nodes(&self) -> Vec<NodeName> {
        let hosts = self.0.members.lock().hosts.clone();
        let hosts = hosts.iter().filter_map(Weak::upgrade);
        hosts.map(|host| host.node.clone()).collect()
    }

    async fn apply(&self, state: &NetworkState) -> Result<(), NetworkError> {
        let state = state.clone();
        self.change(move |network, members, hosts| {
            let is_single = state.needs_single_packets() || !network.passes_batches;
            if std::mem::replace(&mut members.has_single_packets, is_single) != is_single {
                for host in hosts {
                    host.set_single_packets(is_single)?;
                }
            }
            network.router.apply(&state)
        })
        .await
    }

    async fn counters(&self) -> Result<Counters, NetworkError> {
        self.0.namespaces.check_running()?;
        self.0.router.counters()
    }

    async fn name_ports(&self, node: &NodeName, ports: Vec<NamedPort>) -> Result<(), NetworkError> {
        self.0.router.name_ports(node, ports);
        Ok(())
    }

    async fn reach(&self, host: &str, port: u16) -> Result<(), NetworkError> {
        let name = host.trim_matches(['[', ']']).to_owned();
        self.change(move |network, members, hosts| {
            let addresses = network.resolve(&name, port);
            for address in addresses.during(format!("find the address of {name}"))? {
                if members.outside.insert(address) {
                    hosts.iter().try_for_each(|host| host.reach(address))?;
                }
            }
            Ok(())
        })
        .await
    }
}

impl Inner {
    /// The addresses of `name`, which nodes then find without DNS. IPv6 only if there is no other.
    fn resolve(&self, name: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        let mut addresses: Vec<SocketAddr> = (name, port).to_socket_addrs()?.collect();
        if addresses.iter().any(SocketAddr::is_ipv4) {
            addresses.retain(SocketAddr::is_ipv4);
        }
        if name.parse::<IpAddr>().is_err() {
            for address in &addresses {
                self.namespaces.add_host_name(name, address.ip())?;
            }
        }
        Ok(addresses)
    }
}

impl Members {
    fn take_number(&mut self) -> io::Result<u8> {
        let mut numbers = 1..=LocalNetwork::NODES_MAX;
        let free = numbers.find(|number| self.numbers.insert(*number));
        free.ok_or_else(|| {
            let nodes = LocalNetwork::NODES_MAX;
            io::Error::other(format!("a network with faults has at most {nodes} nodes"))
        })
    }
}

impl Host {
    /// Its address, for other nodes and for this machine.
    pub fn address(&self) -> Ipv4Addr {
        self.address
    }

    /// An unconnected socket inside the namespace. The rules apply to its packets.
    ///
    /// # Errors
    /// A lack of descriptors.
    pub fn socket(&self, domain: Domain, kind: Type) -> io::Result<Socket> {
        open_socket(&self.network.namespaces, &self.namespace, domain, kind).map(Socket::from)
    }

    /// Relays a TCP or UDP port from this machine to the node. `socket` is bound to [`Host::address`] on this machine.
    ///
    /// # Errors
    /// A socket that cannot listen.
    pub fn publish(&self, socket: Socket) -> Result<(), NetworkError> {
        let (namespaces, namespace) = (self.network.namespaces.clone(), self.namespace.clone());
        let open = move |domain, kind| {
            let socket = Socket::from(open_socket(&namespaces, &namespace, domain, kind)?);
            // Some programs accept only this address without a password.
            socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
            Ok(socket)
        };
        let open: relay::Open = Arc::new(open);
        if let Ok(Some(address)) = socket.local_addr().map(|it| it.as_socket())
            && socket.r#type().is_ok_and(|kind| kind == Type::STREAM)
        {
            relay::publish(address, &open);
        }
        let published = self.relay(socket, open);
        published.during(format!("relay a port of {}", self.node))
    }

    pub(crate) fn namespace(&self) -> &Arc<OwnedFd> {
        &self.namespace
    }

    fn create(network: &Arc<Inner>, node: &NodeName, address: Ipv4Addr) -> io::Result<Self> {
        let namespaces = &network.namespaces;
        let namespace = namespaces.open(&Request::Network, None)?;
        // It only saves useless frames. A kernel may lack IPv6, and a container cannot change the setting.
        let no_ipv6 = Request::Set("ipv6/conf/default/disable_ipv6".to_owned(), "1".to_owned());
        let _ = namespaces.execute(&no_ipv6, Some(&namespace));
        let raw =
            |family: i32| open_socket(namespaces, &namespace, family.into(), libc::SOCK_RAW.into());
        let netlink = Netlink::new(raw(libc::AF_NETLINK)?);
        let (device, wire_device) = netlink.add_veth("eth0", "wire")?;
        netlink.route_loopback_addresses(device)?;
        // The loopback device keeps only 127.0.0.0/16, so that other nodes are reached by `eth0`.
        netlink.set_flags(LOOPBACK, LinkFlags::Up)?;
        netlink.remove_address(LOOPBACK, Ipv4Addr::LOCALHOST.into(), 8)?;
        netlink.add_address(LOOPBACK, Ipv4Addr::LOCALHOST.into(), 16)?;
        netlink.add_address(device, address.into(), 24)?;
        let wire = Arc::new(raw(libc::AF_PACKET)?);
        netlink::attach_wire(&wire, wire_device)?;
        let receiver = open_socket(namespaces, &namespace, Domain::IPV4, Type::DGRAM)?;
        activation::await_link(&wire, receiver.into())?;
        network.router.add_wire(node, Arc::clone(&wire));
        let exit = Exit::Wire(Arc::clone(&wire));
        network.router.add_route(address, node, exit);
        Ok(Self {
            network: Arc::clone(network),
            node: node.clone(),
            address,
            namespace: Arc::new(namespace),
            netlink,
            device,
            wire,
            relays: Mutex::default(),
        })
    }

    fn set_single_packets(&self, is_single: bool) -> Result<(), NetworkError> {
        let set = self.netlink.set_single_packets(self.device, is_single);
        set.during(format!("change the network device of {}", self.node))
    }

    /// Listens on `address` inside the namespace, and relays to the real one.
    fn reach(&self, address: SocketAddr) -> Result<(), NetworkError> {
        let listen = || {
            let prefix = if address.is_ipv4() { 32 } else { 128 };
            if !matches!(address.ip(), IpAddr::V4(ip) if ip.octets()[..2] == [127, 0]) {
                self.netlink.add_address(LOOPBACK, address.ip(), prefix)?;
            }
            for kind in [Type::STREAM, Type::DGRAM] {
                let socket = self.socket(Domain::for_address(address), kind)?;
                socket.bind(&address.into())?;
                let open = |domain, kind| Socket::new(domain, kind, None);
                self.relay(socket, Arc::new(open))?;
            }
            io::Result::Ok(())
        };
        listen().during(format!("let {} reach {address}", self.node))
    }

    /// Relays from `near` to the same address on the other side.
    fn relay(&self, near: Socket, open: relay::Open) -> io::Result<()> {
        let address = near.local_addr()?.as_socket();
        let address = address.ok_or(io::ErrorKind::AddrNotAvailable)?;
        let mut relays = self.relays.lock();
        relays.push((address.port(), relay::start(near, address, open)?));
        // Otherwise an outgoing connection could take the port while the node is down.
        let ports: BTreeSet<String> = relays.iter().map(|(port, _)| port.to_string()).collect();
        let name = "ipv4/ip_local_reserved_ports".to_owned();
        let request = Request::Set(name, Vec::from_iter(ports).join(","));
        let namespaces = &self.network.namespaces;
        match namespaces.execute(&request, Some(&self.namespace)) {
            // A container has to do without. That is a small risk, since Linux prefers odd ports for listeners and even ones for connections.
            Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => Ok(()),
            reserved => reserved,
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.network.router.remove_route(self.address);
        self.network.router.remove_wire(&self.wire);
        let mut members = self.network.members.lock();
        members.numbers.remove(&self.address.octets()[3]);
    }
}

fn open_socket(
    namespaces: &Namespaces,
    network: &OwnedFd,
    domain: Domain,
    kind: Type,
) -> io::Result<OwnedFd> {
    let family = i32::from(domain).try_into().map_err(io::Error::other)?;
    let request = Request::Socket(family, i32::from(kind).unsigned_abs());
    namespaces.open(&request, Some(network))
}

/// An abstract socket address is unique on the machine, and the kernel releases it with its process.
fn reserve_subnet() -> io::Result<([u8; 2], UnixDatagram)> {
    const ATTEMPTS: usize = 100;
    for _ in 0..ATTEMPTS {
        let [x, y] = [fastrand::u8(128..255), fastrand::u8(..)];
        let name = net::SocketAddr::from_abstract_name(format!("trellis-127.{x}.{y}.0"))?;
        match UnixDatagram::bind_addr(&name) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
            reserved => return Ok(([x, y], reserved?)),
        }
    }
    Err(io::ErrorKind::AddrInUse.into())
}
