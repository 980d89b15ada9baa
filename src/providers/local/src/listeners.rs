//! Finds out whether the process that listens on a port of a node belongs to that node, and where else the node listens.

use std::{
    fs::File,
    io::{BufRead as _, BufReader},
    net::{IpAddr, SocketAddr},
};

use rustix::process::Pid;
use trellis_bootstrap::ForeignListener;

use crate::{label::Label, processes::procfs};

/// The state of a listening socket in `/proc/net/tcp`.
const LISTENING: &str = "0A";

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
    let of_leader: Vec<u64> = procfs::sockets(leader).collect();
    let (mut table, mut listening, mut unconfirmed) = (table(), Vec::new(), ports.to_vec());
    // Usually the leader has all ports, and the rest of the table is not needed.
    while !unconfirmed.is_empty()
        && let Some((bound, inode)) = table.next()
    {
        unconfirmed.retain(|port| !(accepts(bound, port.address) && of_leader.contains(&inode)));
        listening.push((bound, inode));
    }
    unconfirmed.iter().find_map(|port| {
        let sockets = listening.iter();
        let sockets = sockets.filter(|(bound, _)| accepts(*bound, port.address));
        let inodes: Vec<u64> = sockets.map(|(_, inode)| *inode).collect();
        let listens = |pid: &Pid| procfs::sockets(*pid).any(|inode| inodes.contains(&inode));
        if inodes.is_empty() {
            return None;
        }
        let mut members = procfs::group(leader);
        let all: Vec<Pid> = procfs::processes().ok()?.collect();
        members.extend(all.iter().filter(|pid| label.is_on(**pid).unwrap_or(true)));
        if members.iter().any(listens) {
            return None;
        }
        let mut others = all.into_iter().filter(|pid| !members.contains(pid));
        let process = match others.find(listens) {
            Some(pid) => procfs::describe(pid),
            None if port.was_taken => "a process of another user".to_owned(),
            None => return None,
        };
        Some(ForeignListener::new(port.address.port(), process))
    })
}

/// Where the processes of the node with `leader` and `label` listen instead, if one of `ports` has no listener. Blocks.
pub(crate) fn elsewhere(ports: &[TcpPort], leader: Pid, label: &Label) -> Vec<SocketAddr> {
    let mut members = procfs::group(leader);
    let all = procfs::processes().into_iter().flatten();
    members.extend(all.filter(|pid| label.is_on(*pid).unwrap_or(false)));
    let sockets: Vec<u64> = members.into_iter().flat_map(procfs::sockets).collect();
    let own = table().filter(|(_, inode)| sockets.contains(inode));
    let own: Vec<SocketAddr> = own.map(|(bound, _)| bound).collect();
    let is_open = |port: &TcpPort| own.iter().any(|bound| accepts(*bound, port.address));
    if ports.iter().all(is_open) {
        return Vec::new();
    }
    let is_stray = |bound: &SocketAddr| !ports.iter().any(|port| accepts(*bound, port.address));
    own.into_iter().filter(is_stray).collect()
}

/// Whether a socket that is bound to `bound` accepts connections to `address`.
fn accepts(bound: SocketAddr, address: SocketAddr) -> bool {
    let host = bound.ip().to_canonical();
    bound.port() == address.port() && (host.is_unspecified() || host == address.ip())
}

/// The addresses and inode numbers of all listening TCP sockets.
///
/// They come first in the tables. Each line is read on demand, because reading past them searches all connections of the machine, which takes milliseconds.
fn table() -> impl Iterator<Item = (SocketAddr, u64)> {
    const LINE_BYTES: usize = 150;
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].into_iter();
    tables.flat_map(File::open).flat_map(|table| {
        let lines = BufReader::with_capacity(LINE_BYTES, table).lines().skip(1);
        lines.map_while(|line| listener(&line.ok()?))
    })
}

fn listener(line: &str) -> Option<(SocketAddr, u64)> {
    let columns: Vec<&str> = line.split_ascii_whitespace().collect();
    let [_, local, _, LISTENING, _, _, _, _, _, inode, ..] = columns[..] else {
        return None;
    };
    let (host, port) = local.split_once(':')?;
    // Words of 32 bits, in the byte order of the machine.
    let mut bytes = Vec::new();
    for word in host.as_bytes().chunks(8) {
        let word = u32::from_str_radix(str::from_utf8(word).ok()?, 16).ok()?;
        bytes.extend(word.to_ne_bytes());
    }
    let host = match <[u8; 4]>::try_from(&bytes[..]) {
        Ok(bytes) => IpAddr::from(bytes),
        Err(_) => IpAddr::from(<[u8; 16]>::try_from(&bytes[..]).ok()?),
    };
    let port = u16::from_str_radix(port, 16).ok()?;
    Some((SocketAddr::new(host, port), inode.parse().ok()?))
}
