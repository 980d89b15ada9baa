//! The items of `launch` for a system without a supervisor. `platform` gives the reason before they are reached.

use std::{
    io,
    os::unix::net::UnixStream,
    process::{Child, Command},
    sync::Arc,
};

use crate::Scope;

#[derive(Debug)]
pub(crate) enum Hook {}

pub(crate) fn spawn(_: &Scope) -> io::Result<(UnixStream, Child, Hook)> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(crate) fn require_entry() -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(crate) fn attach_before_exec(_: &mut Command, hook: Arc<Hook>) {
    match *hook {}
}
