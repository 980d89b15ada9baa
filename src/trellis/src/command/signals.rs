//! Signals that end a cluster: the first one gracefully, the second one immediately.

use std::{io, sync::Arc};

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::Progress as _;

use super::{console::Console, exit::INTERRUPTED};

/// Cancels `end` at the first signal, and exits the process at the second. Needs a tokio runtime.
pub(crate) fn cancel_on_signal(end: CancellationToken, console: Arc<Console>) -> io::Result<()> {
    let mut signals = Signals::install()?;
    tokio::spawn(async move {
        signals.next().await;
        console.note("ending the cluster; a second signal ends it at once");
        end.cancel();
        signals.next().await;
        console.note("ended at once; `trellis clean` removes the leftovers");
        std::process::exit(INTERRUPTED.into());
    });
    Ok(())
}

/// SIGINT, SIGTERM and SIGHUP.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
    hangup: Signal,
}

impl Signals {
    /// Replaces the default handlers, which would end the process. Needs a tokio runtime.
    ///
    /// # Errors
    /// The system refuses a handler.
    pub(crate) fn install() -> io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: signal(SignalKind::hangup())?,
        })
    }

    /// Waits for the next signal.
    ///
    /// # Cancel safety
    /// Dropping it loses nothing.
    pub(crate) async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            _ = self.hangup.recv() => {}
        }
    }
}
