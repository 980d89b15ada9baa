//! The nodes of devchain, openraft-kv and the stub are a part of every program that contains Trellis, so they need no installation.

use std::{
    env,
    path::PathBuf,
    process::{self, ExitCode},
    sync::OnceLock,
};

/// The variable with the application of which the program is to be a node.
pub(crate) const RUN_AS: &str = "TRELLIS_RUN_AS";
/// The command, which can always be a node.
pub(crate) const COMMAND: &str = "trellis";
pub(crate) const INSTALL: &str = "install the trellis command";

/// This program, if it is known to call [`serve_as_node`].
static OWN: OnceLock<Option<PathBuf>> = OnceLock::new();

/// If this process was started as a node of a shipped application, runs the node and exits. Otherwise it returns, and such nodes run this program from now on.
///
/// `trellis::harness` and `Trellis::main` call it. Call it first in `main` if the code before them must not run in nodes.
pub fn serve_as_node() {
    let code = match env::var(RUN_AS).as_deref() {
        Ok("devchain") => devchain::node::main(),
        Ok("openraft-kv") => openraft_kv::node::main(),
        Ok("rough-store") => openraft_kv::node::rough_main(),
        Ok("stub") => crate::stub::main(),
        _ => {
            OWN.get_or_init(|| env::current_exe().ok());
            return;
        }
    };
    process::exit(i32::from(code != ExitCode::SUCCESS));
}

/// This program; the command on `PATH` if this one has another `main`, such as that of `#[test]` functions.
pub(crate) fn program() -> PathBuf {
    OWN.get()
        .cloned()
        .flatten()
        .unwrap_or_else(|| COMMAND.into())
}
