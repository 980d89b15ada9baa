//! Children to which a test sends signals. Crates that cannot depend on `test-support` include this file.

use std::{ffi::OsStr, os::unix::process::CommandExt as _, process::Command};

/// A command whose process has the default actions for the signals of a terminal.
///
/// A child inherits ignored signals: SIGHUP under `nohup`, and SIGINT and SIGQUIT in the background of a script.
#[allow(unreachable_pub, reason = "only `test-support` exports it")]
pub fn signallable(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    #[expect(
        unsafe_code,
        reason = "the only way to run something between fork and exec"
    )]
    // SAFETY: `signal` is async-signal-safe, and the default action runs no code of this program.
    unsafe {
        command.pre_exec(|| {
            for signal in [libc::SIGHUP, libc::SIGINT, libc::SIGQUIT] {
                libc::signal(signal, libc::SIG_DFL);
            }
            Ok(())
        });
    }
    command
}
