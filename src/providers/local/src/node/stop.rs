//! Requests and confirms the end of a node's processes.

use std::{
    process::ExitStatus,
    sync::Arc,
    time::{Duration, Instant},
};

use rustix::process::Signal;
use trellis_bootstrap::{
    DynError, Shutdown, StopReport, StopSignal,
    backend::exit_status::{crash, describe},
};

use super::{KILLED_WITHIN, Node};
use crate::{members, process::Process, processes::Member};

impl Node {
    /// How the application wants it to be stopped.
    pub(crate) fn shutdown(&self) -> Option<Shutdown> {
        self.state.lock().shutdown
    }

    pub(crate) fn set_shutdown(&self, shutdown: Option<Shutdown>) {
        self.state.lock().shutdown = shutdown;
    }

    pub(super) fn stop_signal(&self) -> Signal {
        let signal = self.shutdown().and_then(|shutdown| shutdown.signal);
        match signal.map(StopSignal::name) {
            Some("INT") => Signal::INT,
            Some("QUIT") => Signal::QUIT,
            Some("HUP") => Signal::HUP,
            Some("USR1") => Signal::USR1,
            Some("USR2") => Signal::USR2,
            Some("WINCH") => Signal::WINCH,
            _ => Signal::TERM,
        }
    }

    /// Requests the end of the node, and kills it after `grace`.
    pub(crate) async fn stop(self: Arc<Self>, grace: Duration) -> Result<StopReport, DynError> {
        let process = self.launched()?;
        let members = self.members().await;
        let begun = Instant::now();
        process.terminate(self.stop_signal(), grace);
        // Paused processes could not react.
        members::signal_all(&members, Signal::CONT);
        let ended = tokio::time::timeout(grace, process.wait_for_end()).await;
        let forced = ended.is_err() || begun.elapsed() >= grace;
        if forced {
            self.kill_members(&process).await;
        }
        let status = self.confirm_end(&process).await?;
        Ok(StopReport {
            took: begun.elapsed(),
            forced,
            crash: crash(status),
        })
    }

    /// Kills the node.
    pub(crate) async fn kill(self: Arc<Self>) -> Result<(), DynError> {
        let process = self.launched()?;
        self.kill_members(&process).await;
        self.confirm_end(&process).await?;
        Ok(())
    }

    /// Kills all processes at once, so that none shuts down in order when it sees the end of another.
    async fn kill_members(self: &Arc<Self>, process: &Process) {
        let members = self.members().await;
        process.kill();
        members::signal_all(&members, Signal::KILL);
    }

    /// Its running processes. An error is left to the search that confirms the end.
    async fn members(self: &Arc<Self>) -> Vec<Member> {
        let members = self.blocking(|node| Ok(members::find(&node.label)?));
        members.await.unwrap_or_default()
    }

    /// Ends the node if it is running: by its [`Shutdown`] if it has one, and by a kill.
    pub(crate) async fn end(self: Arc<Self>) -> Result<(), DynError> {
        if let Some(shutdown) = self.shutdown().filter(|_| self.running().is_some()) {
            // The kill and the search for remaining processes report what is left.
            let _ = self.clone().stop(shutdown.grace).await;
        }
        if let Some(process) = self.process() {
            process.kill();
            wait_after_kill(&process).await?;
        }
        Ok(())
    }

    pub(super) fn launched(&self) -> Result<Arc<Process>, DynError> {
        Ok(self.process().ok_or("it was never launched")?)
    }

    /// Waits for a requested end, and checks that no process of the node is left.
    ///
    /// # Errors
    /// The node had ended by itself before; its exit report is kept.
    async fn confirm_end(self: &Arc<Self>, process: &Process) -> Result<ExitStatus, DynError> {
        let status = wait_after_kill(process).await?;
        if !process.is_end_requested() {
            return Err(format!("it had already ended by itself ({})", describe(status)).into());
        }
        let left = self.end_survivors().await.left;
        self.reap_orphans().await;
        self.reclaim_ports();
        if !left.is_empty() {
            return Err(still_running(&left.join(", ")));
        }
        Ok(status)
    }
}

async fn wait_after_kill(process: &Process) -> Result<ExitStatus, DynError> {
    let ended = tokio::time::timeout(KILLED_WITHIN, process.wait_for_end()).await;
    ended.map_err(|_| still_running(&process.label()))
}

fn still_running(processes: &str) -> DynError {
    format!("{processes} is still running {KILLED_WITHIN:?} after it was killed").into()
}
