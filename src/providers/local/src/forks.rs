//! Prevents tests from starting processes while other tests close sockets.
//!
//! A child process has copies of all sockets until it runs its program, so a closed socket may stay open in the child of another test.

use std::process::{Child, Command};

use parking_lot::{RwLock, RwLockReadGuard};

static FORKS: RwLock<()> = RwLock::new(());

/// No process can be started while this is held.
pub(crate) fn none() -> RwLockReadGuard<'static, ()> {
    FORKS.read()
}

/// Starts a process and waits until it runs its program.
pub(crate) fn spawn(command: &mut Command) -> Child {
    let _one = FORKS.write();
    command.spawn().unwrap()
}
