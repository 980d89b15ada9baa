//! The keeper: a copy of this program that creates namespaces and hands out descriptors from inside them.
//!
//! A process with threads cannot enter a user namespace, so the harness cannot do this itself.
//! The keeper ends when the harness closes its socket, also after `kill -9`.

use std::{
    env,
    ffi::CString,
    fs::{self, File},
    io::{self, IoSlice, IoSliceMut},
    mem::MaybeUninit,
    os::fd::{AsFd, BorrowedFd, OwnedFd},
    path::{Path, PathBuf},
};

use rustix::{
    io::retry_on_intr,
    mount::{MountFlags, mount, mount_bind, mount_remount},
    net::{
        AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
        SendAncillaryMessage, SendFlags, SocketFlags, SocketType, recvmsg, sendmsg, socket_with,
    },
    thread::{UnshareFlags, move_into_link_name_space},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::sys;

/// The value of [`sys::ROLE`] for a keeper.
pub(crate) const ROLE: &str = "keeper";
/// The names of hosts, as programs read them.
const HOSTS: &str = "/etc/hosts";

/// A request. If a network namespace is sent with it, it is executed there.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Enters a new mount namespace and, unless the keeper is root, a user namespace. Returns them in the order in which a node enters them.
    Begin,
    /// Returns a new network namespace.
    Network,
    /// Returns a socket of this address family and type.
    Socket(u16, u32),
    /// Sets a parameter below `/proc/sys/net`.
    Set(String, String),
    /// Mounts an empty tmpfs on a folder, and returns its root.
    Mount(PathBuf),
    /// Sets the size of that tmpfs.
    Resize(PathBuf, String),
    /// Replaces `/etc/hosts` by a copy, and returns that for appending.
    Hosts,
}

/// The reply: success, or the error number and the text of a failure.
pub(crate) type Reply = Result<(), (Option<i32>, String)>;

/// Serves requests on the standard input until it is closed.
pub(crate) fn serve() -> io::Result<()> {
    let socket = io::stdin();
    while let Some((request, namespace)) = receive(&socket)? {
        let (reply, descriptors): (Reply, _) = match execute(request, namespace.first()) {
            Ok(descriptors) => (Ok(()), descriptors),
            Err(error) => (Err((error.raw_os_error(), error.to_string())), Vec::new()),
        };
        let descriptors: Vec<BorrowedFd<'_>> = descriptors.iter().map(AsFd::as_fd).collect();
        send(&socket, &reply, &descriptors)?;
    }
    Ok(())
}

fn execute(request: Request, namespace: Option<&OwnedFd>) -> io::Result<Vec<OwnedFd>> {
    if let Some(namespace) = namespace {
        move_into_link_name_space(namespace.as_fd(), None)?;
    }
    let flags = MountFlags::NOSUID | MountFlags::NODEV;
    let descriptor = match request {
        Request::Begin => return begin(),
        Request::Network => {
            sys::unshare(UnshareFlags::NEWNET)?;
            Some(open("/proc/self/ns/net")?)
        }
        Request::Socket(family, kind) => {
            let (family, kind) = (AddressFamily::from_raw(family), SocketType::from_raw(kind));
            Some(socket_with(family, kind, SocketFlags::CLOEXEC, None)?)
        }
        Request::Set(name, value) => {
            fs::write(Path::new("/proc/sys/net").join(name), value)?;
            None
        }
        Request::Mount(folder) => {
            mount("trellis", &folder, "tmpfs", flags, c"mode=0700")?;
            Some(open(folder)?)
        }
        Request::Resize(folder, size) => {
            mount_remount(folder, flags, CString::new(format!("size={size}"))?)?;
            None
        }
        Request::Hosts => Some(copy_hosts()?),
    };
    Ok(descriptor.into_iter().collect())
}

fn begin() -> io::Result<Vec<OwnedFd>> {
    let mut namespaces = Vec::new();
    if trellis_os::OwnMounts::default().enter()? {
        namespaces.push(open("/proc/self/ns/user")?);
    }
    namespaces.push(open("/proc/self/ns/mnt")?);
    Ok(namespaces)
}

fn copy_hosts() -> io::Result<OwnedFd> {
    let path = env::temp_dir().join(format!("trellis-hosts-{:016x}", fastrand::u64(..)));
    let mut copy = File::create_new(&path)?;
    let copied = File::open(HOSTS).and_then(|mut hosts| io::copy(&mut hosts, &mut copy));
    let mounted = copied.and_then(|_| Ok(mount_bind(&path, HOSTS)?));
    // The mount keeps the content.
    fs::remove_file(&path)?;
    mounted.map(|()| copy.into())
}

fn open(path: impl AsRef<Path>) -> io::Result<OwnedFd> {
    Ok(File::open(path)?.into())
}

/// Sends a message with up to two descriptors.
pub(crate) fn send(
    socket: impl AsFd,
    message: &impl Serialize,
    descriptors: &[BorrowedFd<'_>],
) -> io::Result<()> {
    let text = serde_json::to_vec(message)?;
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(2))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(descriptors));
    let (text, flags) = ([IoSlice::new(&text)], SendFlags::NOSIGNAL);
    retry_on_intr(|| sendmsg(&socket, &text, &mut control, flags))?;
    Ok(())
}

/// Receives a message with its descriptors; `None` if the other side has ended.
pub(crate) fn receive<T: DeserializeOwned>(
    socket: impl AsFd,
) -> io::Result<Option<(T, Vec<OwnedFd>)>> {
    let mut text = [0; 8 << 10];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(2))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let (mut buffers, flags) = ([IoSliceMut::new(&mut text)], RecvFlags::CMSG_CLOEXEC);
    let length = retry_on_intr(|| recvmsg(&socket, &mut buffers, &mut control, flags))?.bytes;
    if length == 0 {
        return Ok(None);
    }
    let mut descriptors = Vec::new();
    for message in control.drain() {
        if let RecvAncillaryMessage::ScmRights(received) = message {
            descriptors.extend(received);
        }
    }
    let message = serde_json::from_slice(&text[..length])?;
    Ok(Some((message, descriptors)))
}
