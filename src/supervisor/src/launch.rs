//! Starts the process of a supervisor.

use std::{
    io,
    os::{
        fd::OwnedFd,
        unix::{net::UnixStream, process::CommandExt as _},
    },
    process::{Child, Command, Stdio},
};

use rustix::{
    net::{AddressFamily, SocketFlags, SocketType, socketpair},
    process::Pid,
};

use crate::{ContainerRole, Scope, sys};
pub(crate) use crate::{attach::Hook, sys::attach_before_exec};

pub(crate) fn spawn(scope: &Scope) -> io::Result<(UnixStream, Child, Hook)> {
    require_entry()?;
    let (socket, requests) = UnixStream::pair()?;
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let (announce, arrivals) = socketpair(family, kind, SocketFlags::CLOEXEC, None)?;
    // This path stays valid when a build replaces the program.
    let process = Command::new("/proc/self/exe")
        .arg0("trellis-supervisor")
        .arg(ContainerRole::ARGUMENT)
        .env(sys::ROLE, sys::SUPERVISE)
        .stdin(OwnedFd::from(requests))
        .stdout(arrivals)
        .stderr(Stdio::null())
        // Ctrl-C is for the harness.
        .process_group(0)
        .spawn()?;
    let hook = Hook::new(scope, Some(Pid::from_child(&process)), announce);
    Ok((socket, process, hook))
}

/// Checks that copies of this program take their roles.
pub(crate) fn require_entry() -> io::Result<()> {
    let missing = || io::Error::other("this program ran no code before `main`");
    sys::has_entry().ok_or_else(missing)
}
