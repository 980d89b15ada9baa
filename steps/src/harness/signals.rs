//! Signals: the first Ctrl-C stops the run gracefully, the second one at once. SIGTERM and SIGHUP do the same.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_util::sync::CancellationToken;

use super::{EXIT_INTERRUPTED, screen::Screen};

/// The signals that end a run.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
    /// The terminal was closed. `None` if the signal is ignored, as under `nohup`.
    hangup: Option<Signal>,
}

impl Signals {
    /// Installs the signal handlers. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// A handler cannot be installed.
    pub(crate) fn install() -> io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: if trellis_os::own_process::ignores_hangups() {
                None
            } else {
                Some(signal(SignalKind::hangup())?)
            },
        })
    }

    /// Handles signals. The second one exits at once: nodes are killed with the process, and `trellis clean` removes the rest.
    pub(crate) async fn handle(mut self, cancel: CancellationToken, screen: Screen) {
        self.next().await;
        screen.line(
            "stopping: shutting down nodes and writing reports; press Ctrl-C again to exit at once",
        );
        cancel.cancel();
        self.next().await;
        screen.line("stopped at once; `trellis clean` removes the leftovers");
        std::process::exit(EXIT_INTERRUPTED.into());
    }

    async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            Some(()) = async { self.hangup.as_mut()?.recv().await } => {}
        }
    }
}
