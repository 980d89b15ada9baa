//! The state of a node in a container or pod: whether it runs, how it ended, and its log.

use std::{
    io,
    os::unix::process::ExitStatusExt as _,
    path::{Path, PathBuf},
    process::ExitStatus,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::{
    sync::{Mutex, watch},
    task::JoinHandle,
};
use tracing::debug;
use trellis_clock::{Instant, timeout};
use trellis_domain::NodeName;
use trellis_logs::node_log::{self, CopiedLog, SEARCHED_MAX};
use trellis_macros::async_trait;

use super::exit_status::{crash, describe};
use crate::{DynError, ExitReport, LogTail, Shutdown, StopReport, StopSignal, in_one_line};

/// The maximum time until a killed node has ended and its log is complete.
const KILLED_WITHIN: Duration = Duration::from_mins(1);

/// A signal to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// Requests its end. A paused node must get it, too.
    Stop,
    /// Kills it.
    Kill,
    /// Pauses all its processes.
    Pause,
    /// Resumes them.
    Resume,
}

/// The container or pod of a node.
#[async_trait]
pub trait NodeProcess: Send + Sync {
    /// Its state and log.
    fn run(&self) -> &NodeRun;

    /// Sends `signal`. Returns `false` if the node has already ended.
    async fn send(&self, signal: Signal) -> Result<bool, DynError>;

    /// As [`NodeOperations::own_stop_grace`](crate::NodeOperations::own_stop_grace).
    async fn own_stop_grace(&self) -> Option<Duration> {
        None
    }

    /// As [`NodeControl::rebuilt_image`](crate::NodeControl::rebuilt_image).
    async fn rebuilt_image(&self) -> Option<String> {
        None
    }

    /// Writes the file or folder `path` to `archive` as tar, with names relative to its parent; nothing if it does not exist.
    /// Files whose name matches none of the shell patterns `names` can be left out.
    async fn download(
        &self,
        _path: &Path,
        _names: &[String],
        _archive: &mut tokio::fs::File,
    ) -> Result<(), DynError> {
        Err("its backend cannot read the files of a node".into())
    }

    /// Returns `false` if the node has ended, although [`NodeRun`] does not know that yet.
    async fn is_alive(&self) -> bool {
        true
    }
}

/// The end of a container or pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunEnd {
    /// The exit status or another reason, as text.
    pub status: String,
    /// The signal of a crash.
    pub crash: Option<String>,
}

impl RunEnd {
    /// The end with an exit code. Like a shell, container engines return 128 plus the signal number for a killed program.
    pub fn of_code(code: i64) -> Self {
        const SIGNALS_AFTER: i64 = 128;
        let signal = code - SIGNALS_AFTER;
        let raw = if (1..=64).contains(&signal) {
            signal
        } else {
            code << 8
        };
        let status = ExitStatus::from_raw(i32::try_from(raw).unwrap_or_default());
        Self {
            status: describe(status),
            crash: crash(status),
        }
    }

    /// The end for another reason.
    pub fn because(status: impl Into<String>) -> Self {
        Self {
            status: status.into(),
            crash: None,
        }
    }
}

/// The current run of a node, and its log. The caller must serialize starts and operations.
#[derive(Debug)]
pub struct NodeRun {
    node: NodeName,
    log: CopiedLog,
    log_error: OnceLock<String>,
    /// How its end was requested first. Locked while a signal is sent, so that the end is not evaluated earlier.
    end_request: Mutex<Option<Signal>>,
    is_disrupted: AtomicBool,
    phase: watch::Sender<Phase>,
    shutdown: watch::Sender<Option<Shutdown>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    NeverStarted,
    /// Started, with the name of its container or pod for messages.
    Running(String),
    Ended(Ended),
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Ended {
    end: RunEnd,
    /// The report, if the end was not requested.
    report: Option<ExitReport>,
}

impl NodeRun {
    /// A node that was never started. The output of all its starts is written to `log`.
    pub fn new(node: NodeName, log: PathBuf) -> Self {
        Self {
            node,
            log: CopiedLog::new(log),
            log_error: OnceLock::new(),
            end_request: Mutex::new(None),
            is_disrupted: AtomicBool::new(false),
            phase: watch::Sender::default(),
            shutdown: watch::Sender::default(),
        }
    }

    /// The node.
    pub fn node(&self) -> &NodeName {
        &self.node
    }

    /// Its log.
    pub fn log(&self) -> &CopiedLog {
        &self.log
    }

    /// Why its log file is incomplete, if it is.
    pub(super) fn log_error(&self) -> Option<String> {
        self.log_error.get().cloned()
    }

    /// The signal for [`Signal::Stop`], if the application sets one.
    pub fn stop_signal(&self) -> Option<StopSignal> {
        self.shutdown.borrow().and_then(|shutdown| shutdown.signal)
    }

    pub(super) fn set_shutdown(&self, shutdown: Option<Shutdown>) {
        self.shutdown.send_replace(shutdown);
    }

    /// Whether it was started and has not ended.
    pub fn is_running(&self) -> bool {
        matches!(*self.phase.borrow(), Phase::Running(_))
    }

    pub(super) fn is_disrupted(&self) -> bool {
        self.is_disrupted.load(Ordering::Relaxed)
    }

    /// Fails if the node is running.
    pub fn check_stopped(&self) -> Result<(), DynError> {
        match &*self.phase.borrow() {
            Phase::Running(instance) => Err(format!("it is running as {instance}").into()),
            _ => Ok(()),
        }
    }

    pub(super) fn check_launched(&self) -> Result<(), DynError> {
        if *self.phase.borrow() == Phase::NeverStarted {
            return Err("it was never launched".into());
        }
        Ok(())
    }

    /// Records a start as `instance`, such as `container node-1`. The backend watches it from now on, and calls [`NodeRun::finish`].
    ///
    /// # Errors
    /// A log that cannot be written.
    pub async fn begin(&self, instance: String) -> Result<(), DynError> {
        let begun = self.log.begin().await;
        begun.map_err(|error| self.log_failure(&error))?;
        *self.end_request.lock().await = None;
        self.is_disrupted.store(false, Ordering::Relaxed);
        self.phase.send_replace(Phase::Running(instance));
        Ok(())
    }

    /// Records, before [`NodeRun::finish`], that no kill caused the end. A backend may accept a kill for a node whose end it has not seen yet.
    pub async fn ended_without_kill(&self) {
        let mut request = self.end_request.lock().await;
        request.take_if(|signal| *signal == Signal::Kill);
    }

    /// Records the end, after `copying` has completed the log.
    pub async fn finish(&self, end: RunEnd, mut copying: JoinHandle<io::Result<()>>) {
        let copied = timeout(KILLED_WITHIN, &mut copying).await;
        copying.abort();
        let copied = copied.unwrap_or_else(|_| Ok(Err(io::Error::other("its stream did not end"))));
        if let Err(error) = copied.map_err(io::Error::other).flatten() {
            self.log_error.get_or_init(|| error.to_string());
        }
        let request = self.end_request.lock().await;
        let mut report = None;
        if request.is_none() {
            debug!(node = %self.node, status = %end.status, "a node ended by itself");
            let log = self.log_tail(SEARCHED_MAX).await.unwrap_or_default();
            report = Some(ExitReport {
                status: end.status.clone(),
                log: node_log::explained(log, &[]),
                taken_port: None,
            });
        }
        self.phase.send_replace(Phase::Ended(Ended { end, report }));
    }

    /// Requests the end of the node, and kills it after `grace`.
    ///
    /// # Errors
    /// It was never started, had ended before, or still runs.
    pub(super) async fn stop(
        &self,
        process: &dyn NodeProcess,
        grace: Duration,
    ) -> Result<StopReport, DynError> {
        let begun = Instant::now();
        self.check_launched()?;
        self.request_end(process, Signal::Stop).await?;
        let is_late = timeout(grace, self.ended()).await.is_err();
        let forced = is_late && self.request_end(process, Signal::Kill).await?;
        let end = self.confirm_end().await?;
        Ok(StopReport {
            took: begun.elapsed(),
            forced,
            crash: end.crash,
        })
    }

    /// Kills the node and waits for its end.
    ///
    /// # Errors
    /// It was never started, had ended before, or still runs.
    pub(super) async fn kill(&self, process: &dyn NodeProcess) -> Result<(), DynError> {
        self.check_launched()?;
        self.request_end(process, Signal::Kill).await?;
        self.confirm_end().await.map(drop)
    }

    /// Ends the node if it runs: by its [`Shutdown`] if it has one, and by a kill.
    ///
    /// # Errors
    /// It still runs.
    pub async fn end(&self, process: &dyn NodeProcess) -> Result<(), DynError> {
        let shutdown = *self.shutdown.borrow();
        if let Some(shutdown) = shutdown
            && matches!(self.request_end(process, Signal::Stop).await, Ok(true))
        {
            let _ = timeout(shutdown.grace, self.ended()).await;
        }
        if self.is_running() {
            self.request_end(process, Signal::Kill).await?;
            self.wait_after_kill().await?;
        }
        Ok(())
    }

    /// Counts a later end of the node as requested. An earlier one is still reported.
    pub(super) async fn expect_end(&self, process: &dyn NodeProcess) {
        let mut request = self.end_request.lock().await;
        if request.is_none() && self.is_running() && process.is_alive().await {
            *request = Some(Signal::Stop);
        }
    }

    /// Sends a signal. If the node has already ended, its end counts as not requested.
    async fn request_end(
        &self,
        process: &dyn NodeProcess,
        signal: Signal,
    ) -> Result<bool, DynError> {
        let mut request = self.end_request.lock().await;
        let is_sent = self.is_running() && process.send(signal).await?;
        *request = request.or(is_sent.then_some(signal));
        Ok(is_sent)
    }

    async fn wait_after_kill(&self) -> Result<Ended, DynError> {
        let ended = timeout(KILLED_WITHIN, self.ended()).await;
        ended.map_err(|_| {
            format!("it is still running {KILLED_WITHIN:?} after it was killed").into()
        })
    }

    async fn confirm_end(&self) -> Result<RunEnd, DynError> {
        let Ended { end, report } = self.wait_after_kill().await?;
        if report.is_some() {
            return Err(format!("it had already ended by itself ({})", end.status).into());
        }
        Ok(end)
    }

    async fn ended(&self) -> Ended {
        self.until(|phase| match phase {
            Phase::Ended(ended) => Some(ended.clone()),
            _ => None,
        })
        .await
    }

    /// Waits for an end that was not requested. Cancel-safe.
    pub async fn exited(&self) -> ExitReport {
        self.until(|phase| match phase {
            Phase::Ended(ended) => ended.report.clone(),
            _ => None,
        })
        .await
    }

    /// Records, before [`NodeRun::finish`], that the backend was already removing the node when its end was requested.
    pub async fn forget_end_request(&self) {
        *self.end_request.lock().await = None;
    }

    /// Whether the end of the node was requested since its last start.
    pub async fn is_end_requested(&self) -> bool {
        self.end_request.lock().await.is_some()
    }

    /// Records that the engine or cluster of the node has terminated it for `reason`. Returns the end for [`NodeRun::finish`].
    pub fn record_disruption(&self, reason: &str) -> RunEnd {
        self.is_disrupted.store(true, Ordering::Relaxed);
        RunEnd::because(format!("terminated from outside: {reason}"))
    }

    async fn until<T>(&self, select: impl Fn(&Phase) -> Option<T>) -> T {
        let mut phase = self.phase.subscribe();
        let found = phase.wait_for(|phase| select(phase).is_some()).await;
        let found = found.ok().and_then(|phase| select(&phase));
        found.expect("self owns the sender, and the value was just seen")
    }

    /// The last `lines` lines of its log.
    ///
    /// # Errors
    /// A log that cannot be read.
    pub(super) async fn log_tail(&self, lines: usize) -> Result<LogTail, DynError> {
        let path = self.log.path().to_owned();
        let reading = tokio::task::spawn_blocking(move || node_log::tail(&path, lines));
        reading.await?.map_err(|error| self.log_failure(&error))
    }

    fn log_failure(&self, error: &io::Error) -> DynError {
        format!("{}: {}", self.log.path().display(), in_one_line(error)).into()
    }
}
