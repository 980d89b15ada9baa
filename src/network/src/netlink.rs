//! Configures the devices, addresses and routes of one network namespace, through a netlink socket that was opened there.

use std::{
    io,
    net::{IpAddr, Ipv4Addr},
    os::fd::OwnedFd,
};

use netlink_packet_core::{
    DefaultNla, Emitable as _, NLM_F_ACK, NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE, NLM_F_REQUEST,
    NetlinkMessage, NetlinkPayload,
};
use netlink_packet_route::{
    AddressFamily, RouteNetlinkMessage as Message,
    address::{AddressAttribute, AddressHeaderFlags, AddressMessage, AddressScope},
    link::{InfoData, InfoKind, InfoVeth, LinkAttribute, LinkFlags, LinkInfo, LinkMessage},
    route::{RouteAddress, RouteAttribute, RouteMessage, RouteProtocol, RouteScope, RouteType},
    rule::{RuleAction, RuleAttribute, RuleFlags, RuleMessage},
};
use parking_lot::Mutex;
use rustix::net::{RecvFlags, SendFlags, netdevice, recv, send, sockopt};

use crate::sys;

/// The index of the loopback device in every namespace.
pub(crate) const LOOPBACK: u32 = 1;
/// The routing table of diverted packets.
const TABLE: u8 = 77;
/// The buffers of a packet socket. The kernel may grant less; then frames are lost under load.
const WIRE_BUFFER_BYTES: usize = 4 << 20;

/// A route netlink socket.
#[derive(Debug)]
pub(crate) struct Netlink(Mutex<OwnedFd>);

/// The device and the source address that the kernel uses for a destination.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Path {
    pub(crate) device: u32,
    pub(crate) source: Ipv4Addr,
}

impl Netlink {
    pub(crate) fn new(socket: OwnedFd) -> Self {
        Self(Mutex::new(socket))
    }

    /// Creates the veth pair `device` and `wire`, unless it exists, and brings it up. Returns both indices.
    ///
    /// Without ARP, `device` addresses frames to itself. All such devices have one MAC address, so a frame of one is valid for another; `wire` has another, so the kernel ignores what arrives there.
    pub(crate) fn add_veth(&self, device: &str, wire: &str) -> io::Result<(u32, u32)> {
        let end = |name: &str, last: u8| {
            let mut end = LinkMessage::default();
            end.attributes = vec![
                LinkAttribute::IfName(name.to_owned()),
                LinkAttribute::Address(vec![2, 0, 0, 0, 0, last]),
            ];
            end
        };
        let mut pair = end(device, 1);
        pair.attributes.push(LinkAttribute::LinkInfo(vec![
            LinkInfo::Kind(InfoKind::Veth),
            LinkInfo::Data(InfoData::Veth(vec![InfoVeth::Peer(end(wire, 2))])),
        ]));
        self.create(Message::NewLink(pair))?;
        let index = |name| netdevice::name_to_index(&*self.0.lock(), name);
        let (device, wire) = (index(device)?, index(wire)?);
        self.set_flags(wire, LinkFlags::Up | LinkFlags::NoArp)?;
        self.set_flags(device, LinkFlags::Up | LinkFlags::NoArp)?;
        Ok((device, wire))
    }

    pub(crate) fn set_flags(&self, device: u32, flags: LinkFlags) -> io::Result<()> {
        let mut message = link(device, Vec::new());
        (message.header.flags, message.header.change_mask) = (flags, flags);
        self.request(Message::SetLink(message), 0).map(drop)
    }

    /// Makes `device` send single packets, or batches of them.
    pub(crate) fn set_single_packets(&self, device: u32, is_single: bool) -> io::Result<()> {
        let segments = if is_single { 1 } else { u16::MAX.into() };
        self.set(device, LinkAttribute::GsoMaxSegs(segments))
    }

    pub(crate) fn set_mtu(&self, device: u32, bytes: u32) -> io::Result<()> {
        self.set(device, LinkAttribute::Mtu(bytes))
    }

    /// Makes `device` accept packets whose answers leave by another device.
    pub(crate) fn loosen_reverse_path_filter(&self, device: u32) -> io::Result<()> {
        const IPV4_DEVCONF_RP_FILTER: u16 = 8;
        const LOOSE: u32 = 2;
        self.configure_ipv4(device, IPV4_DEVCONF_RP_FILTER, LOOSE)
    }

    /// Makes `device` carry packets from and to 127.0.0.0/8.
    pub(crate) fn route_loopback_addresses(&self, device: u32) -> io::Result<()> {
        const IPV4_DEVCONF_ROUTE_LOCALNET: u16 = 26;
        self.configure_ipv4(device, IPV4_DEVCONF_ROUTE_LOCALNET, 1)
    }

    /// Changes a setting of `/proc/sys/net/ipv4/conf`, which is read-only in a container.
    fn configure_ipv4(&self, device: u32, setting: u16, value: u32) -> io::Result<()> {
        const IFLA_AF_SPEC: u16 = 26;
        // Nested attributes, each a length and a type: AF_INET, IFLA_INET_CONF, and the setting.
        let headers = [16, 2, 12, 1, 8, setting].map(u16::to_ne_bytes);
        let value = [headers.as_flattened(), &value.to_ne_bytes()].concat();
        let attribute = DefaultNla::new(IFLA_AF_SPEC, value);
        self.set(device, LinkAttribute::Other(attribute))
    }

    pub(crate) fn mtu(&self, device: u32) -> io::Result<u32> {
        // Not by netlink, where a later kernel may describe a device in a way that the parser refuses.
        let name = netdevice::index_to_name(&*self.0.lock(), device)?;
        let text = std::fs::read_to_string(format!("/sys/class/net/{name}/mtu"))?;
        text.trim().parse().map_err(io::Error::other)
    }

    pub(crate) fn add_address(&self, device: u32, ip: IpAddr, prefix: u8) -> io::Result<()> {
        self.create(Message::NewAddress(address(device, ip, prefix)))
    }

    pub(crate) fn remove_address(&self, device: u32, ip: IpAddr, prefix: u8) -> io::Result<()> {
        let message = Message::DelAddress(address(device, ip, prefix));
        self.request(message, 0).map(drop)
    }

    /// Makes all packets without `mark` try the table of diverted packets first.
    pub(crate) fn add_diversion_rule(&self, mark: u32) -> io::Result<()> {
        let mut rule = RuleMessage::default();
        rule.header.family = AddressFamily::Inet;
        rule.header.table = TABLE;
        rule.header.action = RuleAction::ToTable;
        rule.header.flags = RuleFlags::Invert;
        rule.attributes = vec![RuleAttribute::Priority(1), RuleAttribute::FwMark(mark)];
        self.create(Message::NewRule(rule))
    }

    /// Diverts packets for `destination`, or all packets, into `device`.
    pub(crate) fn divert(
        &self,
        destination: Option<Ipv4Addr>,
        device: u32,
        source: Option<Ipv4Addr>,
    ) -> io::Result<()> {
        let mut route = diversion(destination);
        route.attributes.push(RouteAttribute::Oif(device));
        let source = source.map(|source| RouteAttribute::PrefSource(RouteAddress::Inet(source)));
        route.attributes.extend(source);
        let added = self.request(Message::NewRoute(route), NLM_F_CREATE | NLM_F_REPLACE);
        added.map(drop)
    }

    /// Ends a diversion, if there is one.
    pub(crate) fn end_diversion(&self, destination: Option<Ipv4Addr>) -> io::Result<()> {
        match self.request(Message::DelRoute(diversion(destination)), 0) {
            Err(error) if !matches!(error.raw_os_error(), Some(libc::ESRCH | libc::ENOENT)) => {
                Err(error)
            }
            _ => Ok(()),
        }
    }

    /// The path of packets with `mark` to `destination`; `None` if there is no route.
    pub(crate) fn path(&self, destination: Ipv4Addr, mark: u32) -> io::Result<Option<Path>> {
        let mut query = route(Some(destination));
        query.attributes.push(RouteAttribute::Mark(mark));
        let route = match self.request(Message::GetRoute(query), 0) {
            Ok(Some(Message::NewRoute(route))) => route,
            Err(error) if error.kind() != io::ErrorKind::NetworkUnreachable => return Err(error),
            _ => return Ok(None),
        };
        let (mut device, mut source) = (None, None);
        for attribute in route.attributes {
            match attribute {
                RouteAttribute::Oif(index) => device = Some(index),
                RouteAttribute::PrefSource(RouteAddress::Inet(address)) => source = Some(address),
                _ => {}
            }
        }
        let path = device.zip(source);
        Ok(path.map(|(device, source)| Path { device, source }))
    }

    fn set(&self, device: u32, attribute: LinkAttribute) -> io::Result<()> {
        let message = Message::SetLink(link(device, vec![attribute]));
        self.request(message, 0).map(drop)
    }

    /// Creates an object, unless it exists.
    fn create(&self, message: Message) -> io::Result<()> {
        match self.request(message, NLM_F_CREATE | NLM_F_EXCL) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
            _ => Ok(()),
        }
    }

    /// Sends a request, and returns the answer that comes before its acknowledgement, if any.
    fn request(&self, message: Message, flags: u16) -> io::Result<Option<Message>> {
        let mut request = NetlinkMessage::from(message);
        request.header.flags = NLM_F_REQUEST | NLM_F_ACK | flags;
        let mut buffer = Vec::new();
        request.emit(&mut buffer).map_err(io::Error::other)?;
        let socket = self.0.lock();
        send(&*socket, &buffer, SendFlags::empty())?;
        buffer.resize(8 << 10, 0);
        let mut answer = None;
        loop {
            let (length, _) = recv(&*socket, &mut buffer[..], RecvFlags::empty())?;
            let reply = NetlinkMessage::<Message>::deserialize(&buffer[..length]);
            match reply.map_err(io::Error::other)?.payload {
                NetlinkPayload::InnerMessage(message) => answer = Some(message),
                NetlinkPayload::Error(error) if !error.is_ack() => return Err(error.to_io()),
                _ => return Ok(answer),
            }
        }
    }
}

/// Prepares a packet socket to exchange the frames of the device `wire`.
pub(crate) fn attach_wire(socket: &OwnedFd, wire: u32) -> io::Result<()> {
    sockopt::set_socket_recv_buffer_size(socket, WIRE_BUFFER_BYTES)?;
    sockopt::set_socket_send_buffer_size(socket, WIRE_BUFFER_BYTES)?;
    sys::bind_wire(socket, wire)
}

fn link(device: u32, attributes: Vec<LinkAttribute>) -> LinkMessage {
    let mut message = LinkMessage::default();
    message.header.index = device;
    message.attributes = attributes;
    message
}

fn address(device: u32, ip: IpAddr, prefix: u8) -> AddressMessage {
    let mut message = AddressMessage::default();
    message.header.family = match ip {
        IpAddr::V4(_) => AddressFamily::Inet,
        IpAddr::V6(_) => AddressFamily::Inet6,
    };
    message.header.prefix_len = prefix;
    message.header.flags = AddressHeaderFlags::NoDad;
    message.header.scope = AddressScope::Host;
    message.header.index = device;
    message.attributes = vec![AddressAttribute::Local(ip), AddressAttribute::Address(ip)];
    message
}

fn route(destination: Option<Ipv4Addr>) -> RouteMessage {
    let mut route = RouteMessage::default();
    route.header.address_family = AddressFamily::Inet;
    if let Some(destination) = destination {
        route.header.destination_prefix_length = 32;
        route.attributes = vec![RouteAttribute::Destination(RouteAddress::Inet(destination))];
    }
    route
}

fn diversion(destination: Option<Ipv4Addr>) -> RouteMessage {
    let mut route = route(destination);
    route.header.table = TABLE;
    route.header.protocol = RouteProtocol::Static;
    route.header.scope = RouteScope::Link;
    route.header.kind = RouteType::Unicast;
    route
}
