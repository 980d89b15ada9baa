//! What Linux and macOS do differently, behind one interface.
//!
//! macOS takes the portable path. Linux has a path of its own where that guarantees more.
//! `TRELLIS_PORTABLE=true` selects the portable path on Linux, so that tests run it there.

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
compile_error!("Trellis runs on Linux and macOS; use a Linux container or virtual machine");

#[cfg(target_os = "linux")]
mod mounts;
mod open_files;
mod orphans;
pub mod own_process;
#[cfg_attr(not(target_os = "linux"), path = "no_private_view.rs")]
mod private_view;
mod remove;
mod replace;
mod signals;
mod socket_path;
pub mod sockets;
mod tether;
mod watchdog;

use std::{env, sync::LazyLock};

#[cfg(target_os = "linux")]
pub use mounts::OwnMounts;
pub use open_files::is_being_written;
pub use orphans::{adopt_orphans, children, descendants, reap};
pub use private_view::{PrivateView, ViewOptions};
pub use remove::remove_all;
pub use replace::replace_file;
pub use signals::on_signals;
pub use socket_path::SocketPath;
pub use tether::Tether;

/// Whether this process uses only what macOS has too.
pub fn is_portable() -> bool {
    static IS_SELECTED: LazyLock<bool> =
        LazyLock::new(|| env::var("TRELLIS_PORTABLE").is_ok_and(|it| it == "true" || it == "1"));
    cfg!(not(target_os = "linux")) || *IS_SELECTED
}

/// Why [`is_portable`] holds, for the refusal of what only Linux can do.
pub const WHY_PORTABLE: &str = if cfg!(target_os = "linux") {
    "TRELLIS_PORTABLE is set"
} else {
    "this is macOS"
};

/// What to do if the system refuses namespaces.
pub const ALLOW_NAMESPACES: &str = "allow unprivileged user namespaces (on Ubuntu: `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`; in a container: `--security-opt seccomp=unconfined --security-opt apparmor=unconfined`)";

/// The name and release of the kernel.
pub fn kernel() -> String {
    let names = rustix::system::uname();
    [names.sysname(), names.release()]
        .map(std::ffi::CStr::to_string_lossy)
        .join(" ")
}

/// Whether a read of its terminal would stop this process, as it does behind `timeout`.
pub fn is_in_background() -> bool {
    rustix::termios::tcgetpgrp(std::io::stdin())
        .is_ok_and(|foreground| foreground != rustix::process::getpgrp())
}
