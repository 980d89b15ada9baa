//! The processes of this machine.

pub(crate) mod procfs;
