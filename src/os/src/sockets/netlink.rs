//! Asks Linux for its listening TCP sockets, as `ss -lt` does. See `sock_diag(7)`.

use std::net::{IpAddr, SocketAddr};

use rustix::{
    io::{read, retry_on_intr, write},
    net::{AddressFamily, SocketFlags, SocketType, netlink::SOCK_DIAG, socket_with},
};

use super::Key;

/// The size of `nlmsghdr`.
const HEADER_BYTES: usize = 16;
/// The same with `inet_diag_req_v2`.
const REQUEST_BYTES: u8 = 72;
/// The most that the kernel puts into one datagram.
const DATAGRAM_BYTES_MAX: usize = 32 << 10;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLMSG_DONE: u16 = 3;
/// `NLM_F_REQUEST | NLM_F_DUMP`.
const DUMP: u16 = 0x301;
const IPPROTO_TCP: u8 = 6;
const TCP_LISTEN: u32 = 10;

/// Those of one address `family`. `None` if the kernel lacks this interface, or a sandbox forbids it.
pub(super) fn listening(family: AddressFamily) -> Option<Vec<(SocketAddr, Key)>> {
    let flags = SocketFlags::CLOEXEC;
    let socket = socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        flags,
        Some(SOCK_DIAG),
    );
    let socket = socket.ok()?;
    let mut request = [0; REQUEST_BYTES as usize];
    request[..4].copy_from_slice(&u32::from(REQUEST_BYTES).to_ne_bytes());
    request[4..6].copy_from_slice(&SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    request[6..8].copy_from_slice(&DUMP.to_ne_bytes());
    request[16] = family.as_raw().try_into().ok()?;
    request[17] = IPPROTO_TCP;
    request[20..24].copy_from_slice(&(1_u32 << TCP_LISTEN).to_ne_bytes());
    write(&socket, &request).ok()?;

    let mut found = Vec::new();
    let mut datagram = vec![0; DATAGRAM_BYTES_MAX];
    loop {
        let length = retry_on_intr(|| read(&socket, &mut datagram[..])).ok()?;
        let mut messages = &datagram[..length];
        while !messages.is_empty() {
            let body = messages.get(HEADER_BYTES..)?;
            match u16::from_ne_bytes(field(messages, 4)?) {
                SOCK_DIAG_BY_FAMILY => found.push(parse(body, family)?),
                // Its body is an error number.
                NLMSG_DONE if field(body, 0)? == [0; 4] => return Some(found),
                _ => return None,
            }
            let length = u32::from_ne_bytes(field(messages, 0)?).next_multiple_of(4);
            messages = messages.get(length as usize..)?;
        }
    }
}

/// Reads an `inet_diag_msg`.
fn parse(message: &[u8], family: AddressFamily) -> Option<(SocketAddr, Key)> {
    let port = u16::from_be_bytes(field(message, 4)?);
    let host = match family {
        AddressFamily::INET => IpAddr::from(field::<4>(message, 8)?),
        _ => IpAddr::from(field::<16>(message, 8)?),
    };
    let inode = u32::from_ne_bytes(field(message, 68)?);
    Some((SocketAddr::new(host, port), Key(inode.into())))
}

fn field<const N: usize>(bytes: &[u8], offset: usize) -> Option<[u8; N]> {
    bytes.get(offset..)?.first_chunk().copied()
}
