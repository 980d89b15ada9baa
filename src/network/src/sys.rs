//! All `unsafe` code of this crate: the entry of its child processes, and system calls without a safe wrapper.

#![expect(unsafe_code, reason = "each block gives its own")]

use std::{
    ffi::{CString, c_int},
    io,
    os::{
        fd::{AsFd, AsRawFd as _, OwnedFd},
        unix::process::CommandExt as _,
    },
    process::Command,
    sync::Arc,
};

use rustix::thread::{UnshareFlags, move_into_link_name_space, unshare_unsafe};

pub(crate) use crate::tunnel::ROLE;

/// Moves this process into new namespaces of the kinds user, mount or network.
pub(crate) fn unshare(kinds: UnshareFlags) -> io::Result<()> {
    let namespaces = UnshareFlags::NEWUSER | UnshareFlags::NEWNS | UnshareFlags::NEWNET;
    // SAFETY: only unsharing the table of descriptors is unsafe, and that flag is removed.
    Ok(unsafe { unshare_unsafe(kinds & namespaces) }?)
}

/// Makes the process of `command` enter `namespaces` in order, and then `folder`, since a mount namespace resets the working directory.
pub(crate) fn enter_before_exec(
    command: &mut Command,
    namespaces: Vec<Arc<OwnedFd>>,
    folder: CString,
) {
    let enter = move || {
        for namespace in &namespaces {
            move_into_link_name_space(namespace.as_fd(), None)?;
        }
        Ok(rustix::process::chdir(folder.as_c_str())?)
    };
    // SAFETY: between fork and exec only async-signal-safe calls are allowed. The closure makes only system calls (setns, chdir): it takes no lock and allocates nothing.
    unsafe {
        command.pre_exec(enter);
    }
}

/// Makes the packet socket `socket` exchange the IPv4 frames of the device `index`, each with the header that describes its offloads.
pub(crate) fn bind_wire(socket: impl AsFd, index: u32) -> io::Result<()> {
    const PACKET_VNET_HDR: c_int = 15;
    set_option(&socket, libc::SOL_PACKET, PACKET_VNET_HDR, 1)?;
    let socket = socket.as_fd().as_raw_fd();
    let address = libc::sockaddr_ll {
        sll_family: libc::AF_PACKET.try_into().map_err(io::Error::other)?,
        sll_protocol: 0x0800_u16.to_be(),
        sll_ifindex: index.try_into().map_err(io::Error::other)?,
        sll_hatype: 0,
        sll_pkttype: 0,
        sll_halen: 0,
        sll_addr: [0; 8],
    };
    // SAFETY: the pointer and the length describe `address`, which outlives the call.
    check(unsafe { libc::bind(socket, (&raw const address).cast(), size(&address)) })
}

/// Makes a UDP socket send each write as a batch of datagrams of this size, as QUIC does.
pub fn batch_datagrams(socket: impl AsFd, bytes: u16) -> io::Result<()> {
    const UDP_SEGMENT: c_int = 103;
    set_option(socket, libc::SOL_UDP, UDP_SEGMENT, bytes.into())
}

/// The number of frames that the kernel dropped since the last call, because the buffer of the packet socket was full.
pub(crate) fn take_drops(socket: impl AsFd) -> u64 {
    const PACKET_STATISTICS: c_int = 6;
    let (socket, mut received_and_dropped) = (socket.as_fd().as_raw_fd(), [0_u32; 2]);
    let mut length = size(&received_and_dropped);
    // SAFETY: the kernel writes at most `length` bytes, and any bytes are valid numbers. After an error they stay 0.
    unsafe {
        let (value, length) = ((&raw mut received_and_dropped).cast(), &raw mut length);
        libc::getsockopt(socket, libc::SOL_PACKET, PACKET_STATISTICS, value, length);
    }
    received_and_dropped[1].into()
}

fn set_option(socket: impl AsFd, level: c_int, name: c_int, value: c_int) -> io::Result<()> {
    let (socket, pointer) = (socket.as_fd().as_raw_fd(), (&raw const value).cast());
    // SAFETY: the pointer and the length describe `value`, which outlives the call.
    check(unsafe { libc::setsockopt(socket, level, name, pointer, size(&value)) })
}

fn size<T>(value: &T) -> libc::socklen_t {
    size_of_val(value).try_into().expect("the value is small")
}

fn check(result: c_int) -> io::Result<()> {
    match result {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}
