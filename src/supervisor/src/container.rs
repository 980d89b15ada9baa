//! The roles of this program for a node in a container.
//!
//! A container ends with its node, and would take the undo log and the settings with it. So the supervisor has a container of its own, which shares its PID and IPC namespaces with each container of the node.
//! The entry point of those comes under the supervisor through a socket in a shared folder, and then executes the node.

use std::{
    ffi::OsStr,
    fs::{self, Permissions},
    io::{self, Write as _},
    os::unix::{
        ffi::OsStrExt as _, fs::PermissionsExt as _, net::UnixDatagram, process::CommandExt as _,
    },
    path::{Path, PathBuf},
    process::Command,
};

use serde::{Deserialize, Serialize};

use crate::{Scope, attach::Hook, check, serve, sys};

/// What a copy of this program does in a container, in place of its `main`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ContainerRole {
    /// Traces a short process, and fails with the reason if that does not work.
    Check,
    /// Is the supervisor, with its standard input and output for [`Supervisor::connect`](crate::Supervisor::connect). It needs `CAP_SYS_PTRACE`.
    Supervise {
        /// The socket that it creates.
        socket: PathBuf,
    },
    /// Executes the command after [`ContainerRole::ARGUMENT`] under the supervisor.
    Enter {
        /// The socket of that supervisor.
        socket: PathBuf,
        /// Its scope.
        scope: Scope,
    },
}

impl ContainerRole {
    /// The first argument of the program. It makes one that does not take the role refuse to run.
    pub const ARGUMENT: &str = "--trellis-supervisor";

    /// The variable that gives this role, as `NAME=VALUE`.
    pub fn variable(&self) -> String {
        let role = serde_json::to_string(self).expect("the paths in containers are text");
        format!("{}={role}", sys::ROLE)
    }
}

/// Runs the role of this text; `None` if it is none. The log of the container gets the error.
pub(crate) fn take_role(text: &str) -> Option<io::Result<()>> {
    let ended = match serde_json::from_str(text).ok()? {
        ContainerRole::Check => check::trace_probe().map_err(io::Error::other),
        ContainerRole::Supervise { socket } => supervise(&socket),
        ContainerRole::Enter { socket, scope } => enter(&socket, &scope),
    };
    Some(ended.inspect_err(|error| _ = writeln!(io::stderr(), "{error}")))
}

fn supervise(socket: &Path) -> io::Result<()> {
    // An earlier supervisor may have failed to start.
    let _ = fs::remove_file(socket);
    let arrivals = UnixDatagram::bind(socket)?;
    // The node may run as any user.
    fs::set_permissions(socket, Permissions::from_mode(0o666))?;
    serve::serve(io::stdin(), io::stdout(), arrivals)
}

/// Returns only with an error.
fn enter(socket: &Path, scope: &Scope) -> io::Result<()> {
    // Before `main`, not every C library gives the arguments to Rust.
    let line = fs::read("/proc/self/cmdline")?;
    let words = line.trim_suffix(&[0]).split(|it| *it == 0);
    let words = words.map(OsStr::from_bytes);
    let mut words = words.skip_while(|it| *it != ContainerRole::ARGUMENT);
    let missing = || io::Error::other("the image has no command");
    let program = words.nth(1).ok_or_else(missing)?;
    let explained = |action: &str, error: io::Error| {
        io::Error::other(format!("cannot {action} {}: {error}", program.display()))
    };
    let attach = || {
        let announce = UnixDatagram::unbound()?;
        announce.connect(socket)?;
        Hook::new(scope, None, announce.into()).run()
    };
    attach().map_err(|error| explained("supervise", error))?;
    let mut command = Command::new(program);
    let error = command.args(words).env_remove(sys::ROLE).exec();
    Err(explained("run", error))
}
