//! The signals that end a command: SIGINT, SIGTERM and SIGHUP.

use std::{io, process, ptr, time::Duration};

use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    time::{sleep, timeout},
};

/// The exit code of a command that a signal has ended.
const INTERRUPTED: i32 = 130;
/// Signals within this time count as one. `timeout` signals its child and then its own group, and a closed terminal may send two hang-ups.
const SAME_WITHIN: Duration = Duration::from_millis(300);

/// Calls `stop` at the first signal. At the second, it calls `abort` and exits. Needs a tokio runtime.
///
/// A hang-up stays ignored under `nohup`.
///
/// # Errors
/// The system refuses a handler.
pub fn on_signals(
    stop: impl FnOnce() + Send + 'static,
    abort: impl FnOnce() + Send + 'static,
) -> io::Result<()> {
    let hangup = (!ignores_hangups()).then(|| signal(SignalKind::hangup()));
    let mut signals = Signals {
        interrupt: signal(SignalKind::interrupt())?,
        terminate: signal(SignalKind::terminate())?,
        hangup: hangup.transpose()?,
    };
    tokio::spawn(async move {
        signals.next().await;
        stop();
        sleep(SAME_WITHIN).await;
        while timeout(Duration::ZERO, signals.next()).await.is_ok() {}
        signals.next().await;
        abort();
        process::exit(INTERRUPTED);
    });
    Ok(())
}

struct Signals {
    interrupt: Signal,
    terminate: Signal,
    hangup: Option<Signal>,
}

impl Signals {
    async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            Some(()) = async { self.hangup.as_mut()?.recv().await } => {}
        }
    }
}

#[expect(unsafe_code, reason = "rustix cannot read the action of a signal")]
fn ignores_hangups() -> bool {
    // SAFETY: zeros are a valid action. Without a new action, the call only writes the current one to it.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(libc::SIGHUP, ptr::null(), &raw mut action);
        action.sa_sigaction == libc::SIG_IGN
    }
}
