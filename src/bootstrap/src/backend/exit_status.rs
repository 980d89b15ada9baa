//! Exit statuses as text.

use std::{os::unix::process::ExitStatusExt as _, process::ExitStatus};

use rustix::process::Signal;

/// The signal of a crash, if the status contains one. A process that was requested to end may have any exit code.
pub fn crash(status: ExitStatus) -> Option<String> {
    let signal = Signal::from_named_raw(status.signal()?)?;
    let is_crash = matches!(
        signal,
        Signal::ILL
            | Signal::TRAP
            | Signal::ABORT
            | Signal::BUS
            | Signal::FPE
            | Signal::SEGV
            | Signal::SYS
    );
    is_crash.then(|| describe(status))
}

/// An exit status as text.
pub fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => match signal_name(signal) {
            Some(name) => format!("killed by signal {signal} ({name})"),
            None => format!("killed by signal {signal}"),
        },
        (None, None) => status.to_string(),
    }
}

/// The names of signals that commonly end a process.
fn signal_name(signal: i32) -> Option<&'static str> {
    Some(match Signal::from_named_raw(signal)? {
        Signal::HUP => "SIGHUP",
        Signal::INT => "SIGINT",
        Signal::QUIT => "SIGQUIT",
        Signal::ILL => "SIGILL",
        Signal::TRAP => "SIGTRAP",
        Signal::ABORT => "SIGABRT",
        Signal::BUS => "SIGBUS",
        Signal::FPE => "SIGFPE",
        Signal::KILL => "SIGKILL",
        Signal::SEGV => "SIGSEGV",
        Signal::PIPE => "SIGPIPE",
        Signal::ALARM => "SIGALRM",
        Signal::TERM => "SIGTERM",
        Signal::XCPU => "SIGXCPU",
        Signal::XFSZ => "SIGXFSZ",
        Signal::SYS => "SIGSYS",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exit_status_is_shown_as_text() {
        assert_eq!(describe(ExitStatus::from_raw(3 << 8)), "exit code 3");
        assert_eq!(
            describe(ExitStatus::from_raw(9)),
            "killed by signal 9 (SIGKILL)"
        );
        assert_eq!(describe(ExitStatus::from_raw(40)), "killed by signal 40");
        assert_eq!(crash(ExitStatus::from_raw(15)), None);
        assert!(crash(ExitStatus::from_raw(6)).unwrap().contains("SIGABRT"));
    }
}
