//! The router: a thread that reads the frames of nodes, applies the rule of their link, and passes them on.
//!
//! The kernel passes TCP in batches of up to 64 KiB. During a loss or a rate limit, and on a kernel that drops batches of UDP, the devices send single packets instead, which is several times slower.

use std::{
    collections::{BTreeMap, HashMap},
    io,
    net::{Ipv4Addr, SocketAddrV4},
    os::fd::OwnedFd,
    panic::{self, AssertUnwindSafe},
    sync::Arc,
    thread,
    time::Instant,
};

use parking_lot::Mutex;
use rustix::{
    event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll},
    io::Errno,
    net::{RecvFlags, SendFlags, recv, send, sendto},
};
use trellis_domain::{EndpointName, NodeName};

use crate::{
    Counters, NamedPort, NetworkError, NetworkState, Rule,
    frame::{self, FRAME_BYTES_MAX, PortReader},
    ports::name_of,
    shaper::{Fate, Shaper},
    sys,
};

/// The memory for packets that are held back. Further ones count as lost by overload.
const HELD_BYTES_MAX: usize = 256 << 20;
/// The number of frames that are read from one node before the next one has its turn.
const BATCH_MAX: usize = 32;

/// The way to a receiver.
#[derive(Debug, Clone)]
pub(crate) enum Exit {
    /// A packet socket, which takes frames as they are.
    Wire(Arc<OwnedFd>),
    /// A raw IP socket, which takes single packets with their checksums.
    Raw(Arc<OwnedFd>),
}

/// A handle to the thread, which ends when this is dropped.
#[derive(Debug)]
pub(crate) struct Router(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    tables: Mutex<Tables>,
    /// Makes the thread read the tables again.
    wake: OwnedFd,
}

/// The sender and the receiver, as positions in [`Tables::names`].
type Link = (usize, usize);
/// One port of a link, or the whole link.
type Scope = (Link, Option<EndpointName>);

#[derive(Debug, Default)]
struct Tables {
    names: Vec<NodeName>,
    /// The packet sockets with the frames of each sender.
    wires: Vec<(usize, Arc<OwnedFd>)>,
    routes: HashMap<Ipv4Addr, (usize, Exit)>,
    state: NetworkState,
    ports: HashMap<usize, Vec<NamedPort>>,
    port_readers: HashMap<Link, PortReader>,
    shapers: HashMap<Scope, Shaper>,
    /// Frames by the time at which they are due, and by their arrival.
    held: BTreeMap<(Instant, u64), (Scope, Vec<u8>)>,
    held_bytes: usize,
    arrivals: u64,
    overload: u64,
    random: fastrand::Rng,
    /// Why the thread has ended, or must end.
    end: Option<String>,
    #[cfg(test)]
    drops_udp_batches: bool,
}

impl Router {
    pub(crate) fn start() -> io::Result<Self> {
        let shared = Arc::new(Shared {
            tables: Mutex::default(),
            wake: eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?,
        });
        let router = Self(Arc::clone(&shared));
        let thread = thread::Builder::new().name("trellis-router".to_owned());
        thread.spawn(move || {
            let end = match panic::catch_unwind(AssertUnwindSafe(|| shared.run())) {
                Ok(Ok(())) => return,
                Ok(Err(error)) => error.to_string(),
                Err(_) => "its thread panicked".to_owned(),
            };
            shared.tables.lock().end = Some(end);
        })?;
        Ok(router)
    }

    /// A router that gets no batch of UDP datagrams from the kernel.
    #[cfg(test)]
    pub(crate) fn start_as_on_linux_6_1() -> io::Result<Self> {
        Self::start().inspect(|router| router.change(|tables| tables.drops_udp_batches = true))
    }

    /// Reads the frames that `node` sends from `wire`.
    pub(crate) fn add_wire(&self, node: &NodeName, wire: Arc<OwnedFd>) {
        self.change(|tables| {
            let node = tables.position(node);
            tables.wires.push((node, wire));
        });
    }

    pub(crate) fn remove_wire(&self, wire: &Arc<OwnedFd>) {
        self.change(|tables| {
            tables.overload += sys::take_drops(&**wire);
            tables.wires.retain(|(_, other)| !Arc::ptr_eq(wire, other));
        });
    }

    /// Passes packets for `address`, which belongs to `node`, to `exit`.
    pub(crate) fn add_route(&self, address: Ipv4Addr, node: &NodeName, exit: Exit) {
        self.change(|tables| {
            let node = tables.position(node);
            tables.routes.insert(address, (node, exit));
        });
    }

    pub(crate) fn name_ports(&self, node: &NodeName, ports: Vec<NamedPort>) {
        self.change(|tables| {
            let node = tables.position(node);
            tables.ports.insert(node, ports);
        });
    }

    pub(crate) fn remove_route(&self, address: Ipv4Addr) {
        self.change(|tables| drop(tables.routes.remove(&address)));
    }

    pub(crate) fn apply(&self, state: &NetworkState) -> Result<(), NetworkError> {
        self.change(|tables| tables.apply(state));
        self.0.tables.lock().check_running()
    }

    pub(crate) fn counters(&self) -> Result<Counters, NetworkError> {
        let mut tables = self.0.tables.lock();
        tables.check_running()?;
        let drops = tables.wires.iter().map(|(_, it)| sys::take_drops(&**it));
        tables.overload += drops.sum::<u64>();
        let mut counters = Counters::default();
        counters.overload = tables.overload;
        for (((from, to), port), shaper) in &tables.shapers {
            let counters = match port {
                Some(port) => counters.ports.entry(port.clone()).or_default(),
                None => &mut counters,
            };
            counters.add_link(&tables.names[*from], &tables.names[*to], &shaper.counters);
        }
        Ok(counters)
    }

    fn change(&self, change: impl FnOnce(&mut Tables)) {
        change(&mut self.0.tables.lock());
        // It fails only if the thread was woken already.
        let _ = rustix::io::write(&self.0.wake, &1_u64.to_ne_bytes());
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        self.change(|tables| tables.end = Some("it was stopped".to_owned()));
    }
}

impl Shared {
    fn run(&self) -> io::Result<()> {
        let mut buffer = vec![0; FRAME_BYTES_MAX];
        loop {
            let wires = match &*self.tables.lock() {
                Tables { end: Some(_), .. } => return Ok(()),
                tables => tables.wires.clone(),
            };
            self.forward_until_woken(&wires, &mut buffer)?;
        }
    }

    fn forward_until_woken(
        &self,
        wires: &[(usize, Arc<OwnedFd>)],
        buffer: &mut [u8],
    ) -> io::Result<()> {
        let sockets = wires.iter().map(|(_, wire)| &**wire).chain([&self.wake]);
        let mut polled: Vec<PollFd<'_>> =
            sockets.map(|it| PollFd::new(it, PollFlags::IN)).collect();
        let mut next_due = self.tables.lock().forward_due();
        loop {
            let left = next_due.map(|due| due.saturating_duration_since(Instant::now()));
            let left = left.and_then(|left| Timespec::try_from(left).ok());
            match poll(&mut polled, left.as_ref()) {
                Err(Errno::INTR) => continue,
                result => result?,
            };
            if !polled[wires.len()].revents().is_empty() {
                rustix::io::read(&self.wake, &mut [0; 8])?;
                return Ok(());
            }
            let mut tables = self.tables.lock();
            // Before new frames, which must not overtake them.
            tables.forward_due();
            for ((sender, wire), polled) in wires.iter().zip(&polled) {
                if !polled.revents().is_empty() {
                    tables.receive(*sender, wire, buffer)?;
                }
            }
            next_due = tables.forward_due();
        }
    }
}

impl Tables {
    fn position(&mut self, node: &NodeName) -> usize {
        let known = self.names.iter().position(|name| name == node);
        known.unwrap_or_else(|| {
            self.names.push(node.clone());
            self.names.len() - 1
        })
    }

    fn check_running(&self) -> Result<(), NetworkError> {
        self.end.clone().map_or(Ok(()), |reason| {
            let part = "the router".to_owned();
            Err(NetworkError::Failed { part, reason })
        })
    }

    /// Frames that an earlier rule holds back are passed on at once, or dropped if their link is cut now.
    fn apply(&mut self, state: &NetworkState) {
        let earlier = std::mem::replace(&mut self.state, state.clone());
        let now = Instant::now();
        let mut changed = Vec::new();
        for (scope @ (link, port), shaper) in &mut self.shapers {
            let [from, to] = [link.0, link.1].map(|node| &self.names[node]);
            let is_link_changed = earlier.rule(from, to) != state.rule(from, to);
            if is_link_changed {
                // The times in the queue of a port include the old delay of its link.
                shaper.set_rule(Rule::default(), now);
            }
            if shaper.set_rule(state.rule_on(port.as_ref(), from, to), now) || is_link_changed {
                changed.push(scope.clone());
            }
        }
        for (due, (scope, mut frame)) in std::mem::take(&mut self.held) {
            if !changed.contains(&scope) {
                self.held.insert(due, (scope, frame));
                continue;
            }
            self.held_bytes -= frame.len();
            let scopes = [(scope.0, None), scope];
            if !scopes.iter().any(|it| self.shapers[it].rule.is_cut) {
                self.forward(&mut frame);
            }
        }
    }

    fn receive(&mut self, sender: usize, wire: &OwnedFd, buffer: &mut [u8]) -> io::Result<()> {
        for _ in 0..BATCH_MAX {
            match recv(wire, &mut *buffer, RecvFlags::DONTWAIT) {
                #[cfg(test)]
                Ok(_) if self.drops_udp_batches && frame::is_udp_batch(buffer) => {}
                Ok((length, _)) => self.route(sender, &mut buffer[..length]),
                Err(Errno::AGAIN | Errno::INTR) => break,
                // A batch of a kind that the header cannot describe.
                Err(Errno::INVAL) => self.overload += 1,
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn route(&mut self, sender: usize, frame: &mut [u8]) {
        let route = frame::destination(frame).and_then(|address| self.routes.get(&address));
        let Some(&(receiver, _)) = route else { return };
        let link = (sender, receiver);
        let now = Instant::now();
        let port = self.disturbed_port(link, frame);
        let mut fate = self.admit((link, None), frame, now);
        if port.is_some() {
            fate = fate.then(now, |at| self.admit((link, port.clone()), frame, at));
        }
        match fate {
            Fate::Forward => self.forward(frame),
            Fate::Drop => {}
            Fate::ForwardAt(_) if self.held_bytes > HELD_BYTES_MAX => self.overload += 1,
            Fate::ForwardAt(due) => {
                self.held_bytes += frame.len();
                self.arrivals += 1;
                let key = (due, self.arrivals);
                self.held.insert(key, ((link, port), frame.to_vec()));
            }
        }
    }

    /// The port at either end of a frame, if that has a fault of its own on this link.
    fn disturbed_port(&mut self, link: Link, frame: &[u8]) -> Option<EndpointName> {
        self.state.ports().next()?;
        let found = self.port_readers.entry(link).or_default().read(frame)?;
        let [from, to] = [link.0, link.1].map(|node| &self.names[node]);
        [(link.1, found.destination), (link.0, found.source)]
            .into_iter()
            .filter_map(|(node, number)| name_of(self.ports.get(&node)?, number, found.is_udp))
            .find(|port| !self.state.rule_on(Some(port), from, to).is_clear())
            .cloned()
    }

    fn admit(&mut self, scope: Scope, frame: &[u8], at: Instant) -> Fate {
        let new = |(link, port): &Scope| {
            let [from, to] = [link.0, link.1].map(|node| &self.names[node]);
            Shaper::new(self.state.rule_on(port.as_ref(), from, to), at)
        };
        let shaper = self.shapers.entry(scope).or_insert_with_key(new);
        shaper.admit(frame::packet(frame).len(), at, &mut self.random)
    }

    /// Passes on the frames that are due. Returns when the next one is.
    fn forward_due(&mut self) -> Option<Instant> {
        loop {
            let next = self.held.first_entry()?;
            if next.key().0 > Instant::now() {
                return Some(next.key().0);
            }
            let (_, mut frame) = next.remove();
            self.held_bytes -= frame.len();
            self.forward(&mut frame);
        }
    }

    fn forward(&mut self, frame: &mut [u8]) {
        let Some(address) = frame::destination(frame) else {
            return;
        };
        let sent = match self.routes.get(&address) {
            None => return,
            Some((_, Exit::Wire(wire))) => send(wire, frame, SendFlags::DONTWAIT),
            Some((_, Exit::Raw(socket))) => {
                frame::complete_checksum(frame);
                let address = SocketAddrV4::new(address, 0);
                sendto(socket, frame::packet(frame), SendFlags::DONTWAIT, &address)
            }
        };
        self.overload += u64::from(sent.is_err());
    }
}
