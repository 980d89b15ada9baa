//! Finds out whether the process that listens on a port of a node belongs to that node, and where else the node listens.

use std::net::SocketAddr;

use rustix::process::Pid;
use trellis_bootstrap::ForeignListener;
use trellis_os::sockets::{self, Key};

use crate::{label::Label, ports::has_listener, processes};

/// A TCP port of a node.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TcpPort {
    pub(crate) address: SocketAddr,
    /// Whether a process listened on it right before the node started.
    pub(crate) was_taken: bool,
}

/// A listener on one of `ports` that is not a process of the node with `leader` and `label`. Blocks.
///
/// The sockets of some processes are hidden, such as those of other users. Such a listener is foreign only if it was there before the node.
pub(crate) fn foreign(ports: &[TcpPort], leader: Pid, label: &Label) -> Option<ForeignListener> {
    let of_leader: Vec<Key> = sockets::of(leader).collect();
    let (mut table, mut listening, mut unconfirmed) =
        (sockets::listening(), Vec::new(), ports.to_vec());
    // Usually the leader has all ports, and the rest of the table is not needed.
    while !unconfirmed.is_empty()
        && let Some((bound, key)) = table.next()
    {
        unconfirmed.retain(|port| !(accepts(bound, port.address) && of_leader.contains(&key)));
        listening.push((bound, key));
    }
    unconfirmed.iter().find_map(|port| {
        let sockets = listening.iter();
        let sockets = sockets.filter(|(bound, _)| accepts(*bound, port.address));
        let keys: Vec<Key> = sockets.map(|(_, key)| *key).collect();
        let listens = |pid: &Pid| sockets::of(*pid).any(|key| keys.contains(&key));
        if keys.is_empty() && !(port.was_taken && has_listener(port.address)) {
            return None;
        }
        if members(leader, label).ok()?.iter().any(listens) {
            return None;
        }
        let all = processes::table().all().ok()?;
        // Again, since the node may have started a process meanwhile.
        let members = members(leader, label).ok()?;
        if members.iter().any(listens) {
            return None;
        }
        let mut others = all.into_iter().filter(|pid| !members.contains(pid));
        let process = match others.find(listens) {
            Some(pid) => processes::describe(pid),
            None if port.was_taken => "a process of another user".to_owned(),
            None => return None,
        };
        Some(ForeignListener::new(port.address.port(), process))
    })
}

/// Where the processes of the node with `leader` and `label` listen instead, if one of `ports` has no listener. Blocks.
pub(crate) fn elsewhere(ports: &[TcpPort], leader: Pid, label: &Label) -> Vec<SocketAddr> {
    // The table of sockets takes milliseconds to read.
    if ports.is_empty() {
        return Vec::new();
    }
    let members = members(leader, label).unwrap_or_default();
    let sockets: Vec<Key> = members.into_iter().flat_map(sockets::of).collect();
    let own = sockets::listening().filter(|(_, key)| sockets.contains(key));
    let own: Vec<SocketAddr> = own.map(|(bound, _)| bound).collect();
    let is_open = |port: &TcpPort| own.iter().any(|bound| accepts(*bound, port.address));
    if ports.iter().all(is_open) {
        return Vec::new();
    }
    let is_stray = |bound: &SocketAddr| !ports.iter().any(|port| accepts(*bound, port.address));
    own.into_iter().filter(is_stray).collect()
}

fn members(leader: Pid, label: &Label) -> std::io::Result<Vec<Pid>> {
    let mut members = processes::group(leader);
    members.extend(processes::table().labelled(label)?.iter().map(|it| it.pid));
    Ok(members)
}

/// Whether a socket that is bound to `bound` accepts connections to `address`.
fn accepts(bound: SocketAddr, address: SocketAddr) -> bool {
    let host = bound.ip().to_canonical();
    bound.port() == address.port() && (host.is_unspecified() || host == address.ip())
}
