//! Finds out whether this machine can trace nodes.

use std::{
    fs::{self, File},
    io,
    process::{Command, Stdio},
    sync::OnceLock,
};

use crate::{ContainerRole, Scope, Supervisor, SupervisorError, Syncs, error::During as _, sys};

pub(crate) fn tracing() -> Result<(), SupervisorError> {
    static RESULT: OnceLock<Result<(), SupervisorError>> = OnceLock::new();
    let result = RESULT.get_or_init(|| {
        yama(&fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope").unwrap_or_default())?;
        trace_probe().map_err(|error| {
            let reason = error.to_string();
            let remedy = remedy_for(&reason).to_owned();
            SupervisorError::Unavailable { reason, remedy }
        })
    });
    result.clone()
}

/// The advice for a failed probe. Its `reason` is text, because it may come from another process.
fn remedy_for(reason: &str) -> &'static str {
    let is = |number| reason.contains(&io::Error::from_raw_os_error(number).to_string());
    if is(libc::EMFILE) {
        "raise the limit on open files with `ulimit -n`"
    } else if is(libc::ENFILE) {
        "raise fs.file-max with sysctl, or stop processes with many open files"
    } else {
        "use Linux 5.6 or later, allow ptrace and seccomp in the container or sandbox, and run without a debugger or `strace -f`"
    }
}

/// The traced process: it succeeds if its sync fails as the supervisor was told.
pub(crate) fn probe() -> io::Result<()> {
    match File::open("/proc/self")?.sync_all() {
        Err(error) if error.raw_os_error() == Some(libc::EIO) => Ok(()),
        _ => Err(io::ErrorKind::Unsupported.into()),
    }
}

fn yama(scope: &str) -> Result<(), SupervisorError> {
    let remedy = match scope.trim() {
        "2" => "run `sudo sysctl kernel.yama.ptrace_scope=1`",
        "3" => "set it to 1 in /etc/sysctl.d and reboot, since 3 cannot be lowered",
        _ => return Ok(()),
    };
    Err(SupervisorError::Unavailable {
        reason: format!("kernel.yama.ptrace_scope is {}", scope.trim()),
        remedy: remedy.to_owned(),
    })
}

pub(crate) fn trace_probe() -> Result<(), SupervisorError> {
    let supervisor = Supervisor::start(Scope::new(Some("/proc".into()), false))?;
    supervisor.set_syncs(Syncs::Failing)?;
    let mut command = Command::new("/proc/self/exe");
    command
        .arg(ContainerRole::ARGUMENT)
        .env(sys::ROLE, sys::PROBE)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    supervisor.prepare(&mut command);
    let status = command.status().during("trace a test process")?;
    if status.success() {
        return Ok(());
    }
    let reason = format!("the test process ended with {status}");
    Err(io::Error::other(reason)).during("intercept a sync")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_strict_yama_scopes_are_refused() {
        assert!(["", "0\n", "1\n"].iter().all(|scope| yama(scope).is_ok()));
        assert!(yama("2\n").unwrap_err().to_string().contains("sudo sysctl"));
        assert!(yama("3\n").unwrap_err().to_string().contains("reboot"));
    }
}
