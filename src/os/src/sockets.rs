//! The sockets of this machine, and their processes. All functions block.
//!
//! The portable path sees only the sockets of this user.

#[cfg(target_os = "linux")]
mod netlink;
#[cfg(not(target_os = "linux"))]
mod netlink {
    pub(super) fn listening(
        _: super::AddressFamily,
    ) -> Option<Vec<(super::SocketAddr, super::Key)>> {
        None
    }
}

use std::{
    fs::{self, File},
    io::{BufRead as _, BufReader},
    net::{IpAddr, SocketAddr},
};

use listeners::{Listener, Protocol, SocketState};
use rustix::{net::AddressFamily, process::Pid};

use crate::is_portable;

/// The state of a listening socket in `/proc/net/tcp`.
const LISTENING: &str = "0A";

/// Joins a socket to its processes: its inode number, or on the portable path the id of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Key(u64);

/// The listening TCP sockets.
pub fn listening() -> Box<dyn Iterator<Item = (SocketAddr, Key)>> {
    if is_portable() {
        let sockets = portable(Protocol::TCP).filter(|it| it.state == SocketState::Listen);
        return Box::new(sockets.map(|it| (it.socket, Key(it.process.pid.into()))));
    }
    let families = [(AddressFamily::INET, "tcp"), (AddressFamily::INET6, "tcp6")];
    Box::new(families.into_iter().flat_map(|(family, table)| {
        let asked = netlink::listening(family);
        let read = asked.is_none().then(|| listening_in(table));
        let asked = asked.into_iter().flatten();
        asked.chain(read.into_iter().flatten())
    }))
}

/// They come first in the `table`. To find their end, the kernel searches all connections of the machine, which takes milliseconds.
fn listening_in(table: &str) -> impl Iterator<Item = (SocketAddr, Key)> + use<> {
    let rows = rows(table).take_while(|it| it.is_listening);
    rows.map(|it| (it.address, it.key))
}

/// Whether a UDP socket is bound to `port`.
pub fn has_udp_port(port: u16) -> bool {
    if is_portable() {
        return portable(Protocol::UDP).any(|it| it.socket.port() == port);
    }
    ["udp", "udp6"]
        .into_iter()
        .flat_map(rows)
        .any(|it| it.address.port() == port)
}

/// The keys of the sockets of a process of this user.
pub fn of(pid: Pid) -> Box<dyn Iterator<Item = Key>> {
    if is_portable() {
        return Box::new([Key(pid.as_raw_pid().unsigned_abs().into())].into_iter());
    }
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd"));
    Box::new(descriptors.into_iter().flatten().filter_map(|descriptor| {
        let target = fs::read_link(descriptor.ok()?.path()).ok()?;
        let inode = target.to_str()?.strip_prefix("socket:[")?;
        inode.strip_suffix(']')?.parse().ok().map(Key)
    }))
}

fn portable(protocol: Protocol) -> impl Iterator<Item = Listener> {
    let sockets = listeners::get_all().unwrap_or_default().into_iter();
    sockets.filter(move |it| it.protocol == protocol)
}

struct Row {
    address: SocketAddr,
    key: Key,
    is_listening: bool,
}

/// Each is read on demand.
fn rows(table: &str) -> impl Iterator<Item = Row> + use<> {
    const LINE_BYTES: usize = 150;
    let table = File::open(format!("/proc/net/{table}"));
    table.into_iter().flat_map(|table| {
        let lines = BufReader::with_capacity(LINE_BYTES, table).lines().skip(1);
        lines.map_while(|line| parse(&line.ok()?))
    })
}

fn parse(line: &str) -> Option<Row> {
    let columns: Vec<&str> = line.split_ascii_whitespace().collect();
    let [_, local, _, state, _, _, _, _, _, inode, ..] = columns[..] else {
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
    Some(Row {
        address: SocketAddr::new(host, u16::from_str_radix(port, 16).ok()?),
        key: Key(inode.parse().ok()?),
        is_listening: state == LISTENING,
    })
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream, UdpSocket};

    use super::*;

    #[test]
    fn netlink_and_the_tables_agree() {
        for (address, family, table) in [
            ("127.0.0.1:0", AddressFamily::INET, "tcp"),
            ("[::1]:0", AddressFamily::INET6, "tcp6"),
        ] {
            // A machine may lack IPv6, or the interface.
            let Ok(listener) = TcpListener::bind(address) else {
                continue;
            };
            let Some(asked) = netlink::listening(family) else {
                continue;
            };
            let address = listener.local_addr().unwrap();
            let own = asked.into_iter().find(|it| it.0 == address).unwrap();
            assert!(listening_in(table).any(|it| it == own), "{own:?}");
        }
    }

    #[test]
    fn a_listener_is_found_with_its_process_and_a_connection_is_not() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let find = |address| listening().find(|it| it.0 == address);
        let (_, key) = find(listener.local_addr().unwrap()).unwrap();
        assert!(of(rustix::process::getpid()).any(|it| it == key));
        assert_eq!(find(client.local_addr().unwrap()), None);
        let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
        assert!(has_udp_port(udp.local_addr().unwrap().port()));
    }
}
