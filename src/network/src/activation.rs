//! Waits until the link of a new node carries packets.
//!
//! The end of a veth pair that comes up first has no carrier yet, so the kernel activates it later, in the background.
//! Until then it drops all frames without an error. That end is the wire, by which the router sends to the node.

use std::{
    io::{self, ErrorKind},
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    os::fd::OwnedFd,
    time::{Duration, Instant},
};

use rustix::net::{SendFlags, send};
use socket2::Socket;

use crate::frame;

/// Only a broken network takes this long.
pub(crate) const CROSSES_WITHIN: Duration = Duration::from_secs(30);
const SEND_EVERY: Duration = Duration::from_millis(2);

/// Sends datagrams into `wire` until one reaches `receiver`, an unbound UDP socket of its node.
///
/// They bypass the router, so no rule drops them and no counter shows them.
pub(crate) fn await_link(wire: &OwnedFd, receiver: Socket) -> io::Result<()> {
    receiver.bind(&SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)).into())?;
    receiver.set_read_timeout(Some(SEND_EVERY))?;
    let receiver = UdpSocket::from(receiver);
    // The node would answer any other late datagram with an ICMP error, which the router counts.
    let broadcast = frame::empty_broadcast(receiver.local_addr()?.port());
    let deadline = Instant::now() + CROSSES_WITHIN;
    loop {
        // Read first, so that a stall of this thread is followed by one more datagram.
        let is_last = Instant::now() >= deadline;
        send(wire, &broadcast, SendFlags::empty())?;
        let Err(error) = receiver.recv(&mut [0]) else {
            return Ok(());
        };
        if !matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) {
            return Err(error);
        }
        if is_last {
            let text = format!("its link carries no packets after {CROSSES_WITHIN:?}");
            return Err(io::Error::new(ErrorKind::TimedOut, text));
        }
    }
}
