//! The user and mount namespace that the local nodes of one scenario share.
//!
//! Nodes keep their user id in the user namespace, and have no capabilities. Under root there is no user namespace.

use std::{
    ffi::CString,
    fs::File,
    io::{self, Write as _},
    net::IpAddr,
    os::{
        fd::{AsFd as _, OwnedFd},
        unix::{ffi::OsStrExt as _, process::CommandExt as _},
    },
    path::Path,
    process::{Child, Command, Stdio},
    sync::Arc,
};

use parking_lot::Mutex;
use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};

use crate::{
    Host, NetworkError,
    control::During as _,
    keeper::{self, Reply, Request},
    sys,
};

/// The namespaces in which networks and disks are created. They end with their last process and descriptor, so nothing is left on the host.
#[derive(Debug)]
pub struct Namespaces {
    keeper: Mutex<Keeper>,
    /// In the order in which a node enters them.
    entered: Vec<Arc<OwnedFd>>,
    /// The `/etc/hosts` of the nodes, after the first addition.
    hosts: Mutex<Option<File>>,
}

#[derive(Debug)]
struct Keeper {
    process: Child,
    socket: OwnedFd,
}

impl Namespaces {
    /// What to do if the system refuses namespaces.
    pub const REMEDY: &str = "allow unprivileged user namespaces (on Ubuntu: `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`; in a container: `--security-opt seccomp=unconfined --security-opt apparmor=unconfined`), or run network faults with `--on docker`";

    /// Creates the namespaces. Blocks.
    ///
    /// # Errors
    /// A system that refuses them; see [`Namespaces::REMEDY`].
    pub fn create() -> Result<Arc<Self>, NetworkError> {
        let keeper = Keeper::start().during("start the process that creates namespaces")?;
        let entered = keeper.request(&Request::Begin, None);
        let entered = entered.during("create a user namespace")?;
        Ok(Arc::new(Self {
            keeper: Mutex::new(keeper),
            entered: entered.into_iter().map(Arc::new).collect(),
            hosts: Mutex::default(),
        }))
    }

    /// Makes the process of `command` run in these namespaces, and in the network of `host`. It keeps its user and gets no capabilities.
    ///
    /// Entering resets the parent-death signal, so set that afterwards.
    ///
    /// # Errors
    /// A command without a valid working directory.
    pub fn enter(&self, command: &mut Command, host: Option<&Host>) -> io::Result<()> {
        let folder = std::path::absolute(command.get_current_dir().unwrap_or(Path::new(".")))?;
        let folder = CString::new(folder.as_os_str().as_bytes())?;
        let namespaces = self.entered.iter().chain(host.map(Host::namespace));
        sys::enter_before_exec(command, namespaces.cloned().collect(), folder);
        Ok(())
    }

    /// Executes a request that returns nothing, in `network` if there is one. Blocks.
    pub(crate) fn execute(&self, request: &Request, network: Option<&OwnedFd>) -> io::Result<()> {
        self.keeper.lock().request(request, network).map(drop)
    }

    /// Executes a request that returns a descriptor. Blocks.
    pub(crate) fn open(&self, request: &Request, network: Option<&OwnedFd>) -> io::Result<OwnedFd> {
        let descriptor = self.keeper.lock().request(request, network)?.pop();
        // The kernel drops a descriptor for which the receiver has no room.
        descriptor.ok_or_else(|| io::Error::from_raw_os_error(libc::EMFILE))
    }

    /// Makes `name` resolve to `address` for all nodes, which have no DNS. Blocks.
    pub(crate) fn add_host_name(&self, name: &str, address: IpAddr) -> io::Result<()> {
        let mut hosts = self.hosts.lock();
        let hosts = match &mut *hosts {
            Some(hosts) => hosts,
            none => none.insert(self.open(&Request::Hosts, None)?.into()),
        };
        hosts.write_all(format!("\n{address} {name}\n").as_bytes())
    }

    /// Fails if the keeper has ended, since no connection to a node can be opened then.
    pub(crate) fn check_running(&self) -> Result<(), NetworkError> {
        let status = self.keeper.lock().process.try_wait();
        match status.during("check the process that creates namespaces")? {
            None => Ok(()),
            Some(status) => Err(NetworkError::Failed {
                part: "the process that connects the harness to the nodes".to_owned(),
                reason: format!("it ended with {status}"),
            }),
        }
    }
}

impl Keeper {
    fn start() -> io::Result<Self> {
        let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
        let (socket, theirs) = socketpair(family, kind, SocketFlags::CLOEXEC, None)?;
        // This path stays valid when a build replaces the program.
        let process = Command::new("/proc/self/exe")
            .arg0("trellis-namespaces")
            // Makes any program that does not become a keeper refuse to run.
            .arg("--trellis-namespaces")
            .env(sys::ROLE, keeper::ROLE)
            .stdin(theirs)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C is for the harness.
            .process_group(0)
            .spawn()?;
        Ok(Self { process, socket })
    }

    fn request(&self, request: &Request, network: Option<&OwnedFd>) -> io::Result<Vec<OwnedFd>> {
        let network = network.map(OwnedFd::as_fd);
        keeper::send(&self.socket, request, network.as_slice())?;
        match keeper::receive::<Reply>(&self.socket)? {
            Some((Ok(()), descriptors)) => Ok(descriptors),
            Some((Err((Some(number), _)), _)) => Err(io::Error::from_raw_os_error(number)),
            Some((Err((None, text)), _)) => Err(io::Error::other(text)),
            None => Err(io::Error::other("its process has ended")),
        }
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
