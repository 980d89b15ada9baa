//! The limit of open files: raised for the harness, but not for its nodes.
//!
//! Shells set a soft limit of 1024 or less, which is too low for a few concurrent clusters. Nodes get the original limit, because programs that use `select` cannot handle descriptors above 1023.

use std::sync::OnceLock;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// What macOS accepts under its usual hard limit, which is infinite.
const OPEN_MAX: u64 = 10_240;

/// The original limit of this process.
static ORIGINAL: OnceLock<Rlimit> = OnceLock::new();

/// Raises the soft limit of open files to the hard limit. Call it once, at the start of a program that starts or observes nodes.
pub fn raise_open_files() {
    let limit = *ORIGINAL.get_or_init(|| getrlimit(Resource::Nofile));
    let raised = Rlimit {
        current: limit.maximum.or(limit.current.map(|it| it.max(OPEN_MAX))),
        maximum: limit.maximum,
    };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        // An error that reaches the limit names it.
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
}

/// The original limit, for child processes; `None` if it was not raised.
pub fn inherited_open_files() -> Option<Rlimit> {
    ORIGINAL.get().copied()
}
