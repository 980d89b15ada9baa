//! The helper: a copy of this program that runs the router in the network namespace of a container.
//!
//! It diverts the packets of impaired links into a veth pair, applies their rule, and sends them on by a raw socket. Other packets take their usual path.
//! It needs the capabilities `NET_ADMIN` and `NET_RAW`. When it ends, the diverted links stay cut.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Write as _},
    net::Ipv4Addr,
    os::fd::OwnedFd,
    sync::Arc,
};

use rustix::net::{AddressFamily, Protocol, SocketFlags, SocketType, ipproto, socket_with};
use serde::{Deserialize, Serialize};
use socket2::SockRef;
use trellis_domain::NodeName;

use crate::{
    Counters, NamedPort, NetworkError, NetworkState,
    control::During as _,
    netlink::{self, Netlink},
    router::{Exit, Router},
};

/// The values of [`sys::ROLE`](crate::sys::ROLE) for [`serve`] and [`close_gate`].
pub(crate) const ROUTE: &str = "helper";
pub(crate) const GATE: &str = "gate";
/// The name of its process, by which a backend can spare it from signals.
const NAME: &std::ffi::CStr = c"trellis-network";

/// The firewall mark of packets that have passed the router.
const MARK: u32 = 0x7e11;

/// The rules of a helper. A request is one line of JSON with these or `null`; its reply is a [`Reply`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Setup {
    pub(crate) node: NodeName,
    pub(crate) state: NetworkState,
    pub(crate) addresses: Vec<(NodeName, Ipv4Addr)>,
    pub(crate) ports: BTreeMap<NodeName, Vec<NamedPort>>,
}

pub(crate) type Reply = Result<Counters, String>;

struct Diversion {
    netlink: Netlink,
    device: u32,
    router: Router,
    exit: Exit,
    diverted: BTreeSet<Ipv4Addr>,
}

/// Serves requests on the standard input until it is closed.
pub(crate) fn serve() -> io::Result<()> {
    rustix::thread::set_name(NAME)?;
    let mut diversion = None;
    for line in io::stdin().lines() {
        let setup = serde_json::from_str(&line?)?;
        let reply: Reply = execute(&mut diversion, setup).map_err(|error| error.to_string());
        writeln!(io::stdout(), "{}", serde_json::to_string(&reply)?)?;
    }
    Ok(())
}

/// Drops all packets of the container until a helper has its rules.
pub(crate) fn close_gate() -> io::Result<()> {
    let (netlink, device, _) = prepare()?;
    netlink.divert(None, device, None)
}

fn execute(
    diversion: &mut Option<Diversion>,
    setup: Option<Setup>,
) -> Result<Counters, NetworkError> {
    if let Some(setup) = setup {
        let diversion = match &mut *diversion {
            Some(diversion) => diversion,
            none => none.insert(Diversion::create(&setup.node).during("create a network device")?),
        };
        for (node, ports) in &setup.ports {
            diversion.router.name_ports(node, ports.clone());
        }
        diversion.router.apply(&setup.state)?;
        diversion.update(&setup).during("change a route")?;
    }
    let counters = diversion.as_ref().map(|it| it.router.counters());
    counters.unwrap_or_else(|| Ok(Counters::default()))
}

/// Creates the veth pair and the routing rule, unless they exist. Returns the devices too.
fn prepare() -> io::Result<(Netlink, u32, u32)> {
    let netlink = Netlink::new(raw_socket(AddressFamily::NETLINK, None)?);
    let (device, wire) = netlink.add_veth("trellis0", "trellis1")?;
    // A raw socket cannot send batches.
    netlink.set_single_packets(device, true)?;
    netlink.add_diversion_rule(MARK)?;
    Ok((netlink, device, wire))
}

fn raw_socket(family: AddressFamily, protocol: Option<Protocol>) -> rustix::io::Result<OwnedFd> {
    socket_with(family, SocketType::RAW, SocketFlags::CLOEXEC, protocol)
}

impl Diversion {
    fn create(node: &NodeName) -> io::Result<Self> {
        const SEND_BUFFER_BYTES: usize = 4 << 20;
        let (netlink, device, wire_device) = prepare()?;
        let wire = raw_socket(AddressFamily::PACKET, None)?;
        netlink::attach_wire(&wire, wire_device)?;
        let exit = raw_socket(AddressFamily::INET, Some(ipproto::RAW))?;
        SockRef::from(&exit).set_mark(MARK)?;
        SockRef::from(&exit).set_send_buffer_size(SEND_BUFFER_BYTES)?;
        let router = Router::start()?;
        router.add_wire(node, Arc::new(wire));
        Ok(Self {
            netlink,
            device,
            router,
            exit: Exit::Raw(Arc::new(exit)),
            diverted: BTreeSet::new(),
        })
    }

    fn update(&mut self, setup: &Setup) -> io::Result<()> {
        let (mut diverted, mut mtus) = (BTreeSet::new(), BTreeSet::new());
        for (node, address) in &setup.addresses {
            self.router.add_route(*address, node, self.exit.clone());
            if !setup.state.disturbs(&setup.node, node) {
                continue;
            }
            // Without a path, the address is in a network that the container is not in.
            if let Some(path) = self.netlink.path(*address, MARK)? {
                self.netlink.loosen_reverse_path_filter(path.device)?;
                mtus.insert(self.netlink.mtu(path.device)?);
                let (address, source) = (Some(*address), Some(path.source));
                self.netlink.divert(address, self.device, source)?;
                diverted.extend(address);
            }
        }
        if let Some(smallest) = mtus.first() {
            self.netlink.set_mtu(self.device, *smallest)?;
        }
        for healed in self.diverted.difference(&diverted) {
            self.netlink.end_diversion(Some(*healed))?;
        }
        self.diverted = diverted;
        self.netlink.end_diversion(None)
    }
}
