//! How a new process comes under its supervisor.
//!
//! Between fork and exec it sends the supervisor one end of a new socket pair, and waits on the other for one byte: an error number, or which filter it needs.
//! A pair of its own keeps the answers apart when several processes start at once.
//! Then it installs its filter, and sends the listener of that.

use std::{
    io::{self, IoSlice, IoSliceMut},
    mem::MaybeUninit,
    os::fd::{AsFd, OwnedFd},
};

use rustix::{
    cmsg_space,
    io::{Errno, read, retry_on_intr},
    net::{
        AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
        SendAncillaryMessage, SendFlags, SocketFlags, SocketType, recvmsg, send, sendmsg,
        socketpair, sockopt::socket_peercred,
    },
    process::{PTracer, Pid, set_ptracer},
    thread::set_no_new_privs,
};

use crate::{Scope, filter, notification::Listener, sys};

// The byte of a message, which says what its descriptor is.
const SOCKET: u8 = 0;
const LISTENER: u8 = 1;

// The answers that are no error number.
const ADMITTED: u8 = 0;
const ADMITTED_WITH_BOOT_ID: u8 = u8::MAX;

/// The side of the new process. All that needs memory is prepared before the fork.
#[derive(Debug)]
pub(crate) struct Hook {
    /// Each without and with the rules for a boot id, which cost a stop for each file that is read.
    notifying: Option<[Vec<libc::sock_filter>; 2]>,
    stopping: [Vec<libc::sock_filter>; 2],
    /// Yama must be told about one that has no privilege.
    supervisor: Option<Pid>,
    announce: OwnedFd,
}

impl Hook {
    pub(crate) fn new(scope: &Scope, supervisor: Option<Pid>, announce: OwnedFd) -> Self {
        let compile = |notifies| [false, true].map(|it| filter::compile(scope, notifies, it));
        Self {
            notifying: scope.data.is_some().then(|| compile(true)),
            stopping: compile(false),
            supervisor,
            announce,
        }
    }

    /// Runs between fork and exec, so it must not lock or allocate.
    pub(crate) fn run(&self) -> io::Result<()> {
        if let Some(supervisor) = self.supervisor {
            // This fails without Yama, where it is not needed.
            let _ = set_ptracer(PTracer::ProcessID(supervisor));
        }
        let answers = self.announce()?;
        let mut answer = [0];
        let index = match (retry_on_intr(|| read(&answers, &mut answer))?, answer) {
            (0, _) => return Err(Errno::PIPE.into()),
            (_, [ADMITTED]) => 0,
            (_, [ADMITTED_WITH_BOOT_ID]) => 1,
            (_, [code]) => return Err(io::Error::from_raw_os_error(code.into())),
        };
        set_no_new_privs(true)?;
        let notifying = self.notifying.as_ref().map(|it| &it[index][..]);
        match notifying.map(sys::install_notifying_filter) {
            Some(Ok(listener)) => self.send(LISTENER, &listener),
            // A process can have one listener, and some sandboxes have taken it.
            _ => sys::install_filter(&self.stopping[index]),
        }
    }

    fn announce(&self) -> io::Result<OwnedFd> {
        let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
        let (ours, theirs) = socketpair(family, kind, SocketFlags::CLOEXEC, None)?;
        self.send(SOCKET, &theirs).map(|()| ours)
    }

    fn send(&self, kind: u8, descriptor: &OwnedFd) -> io::Result<()> {
        let descriptors = [descriptor.as_fd()];
        let mut space = [MaybeUninit::uninit(); cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&descriptors));
        let byte = [kind];
        let data = [IoSlice::new(&byte)];
        match retry_on_intr(|| sendmsg(&self.announce, &data, &mut control, SendFlags::NOSIGNAL)) {
            Ok(_) => Ok(()),
            Err(Errno::CONNRESET) => Err(Errno::PIPE.into()),
            Err(error) => Err(error.into()),
        }
    }
}

/// The supervisor's side: answers one waiting process with the result of `seize`, or returns its listener.
///
/// `seize` returns whether the node has a boot id of its own.
pub(crate) fn admit(
    arrivals: impl AsFd,
    seize: impl FnOnce(Pid) -> io::Result<bool>,
) -> io::Result<Option<Listener>> {
    let mut space = [MaybeUninit::uninit(); cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let mut byte = [0];
    let data = &mut [IoSliceMut::new(&mut byte)];
    recvmsg(arrivals, data, &mut control, RecvFlags::empty())?;
    let Some(RecvAncillaryMessage::ScmRights(descriptors)) = control.drain().next() else {
        return Ok(None);
    };
    let descriptor = { descriptors }.next();
    if byte == [LISTENER] {
        return Ok(descriptor.map(Listener::new));
    }
    if let Some(socket) = descriptor {
        // The kernel names the creator of the pair, so no other process can be seized by mistake.
        let code = match seize(socket_peercred(&socket)?.pid) {
            Ok(false) => ADMITTED.into(),
            Ok(true) => ADMITTED_WITH_BOOT_ID.into(),
            Err(error) => error.raw_os_error().unwrap_or(libc::EPERM),
        };
        // The process may have been killed meanwhile.
        let _ = send(&socket, &code.to_le_bytes()[..1], SendFlags::NOSIGNAL);
    }
    Ok(None)
}
