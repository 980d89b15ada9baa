//! The state of a node in a container or pod: whether it runs, how it ended, and its log. For backends.

use std::{
    io,
    os::unix::process::ExitStatusExt as _,
    path::PathBuf,
    process::ExitStatus,
    sync::OnceLock,
    time::{Duration, Instant},
};

use async_trait::async_trait;
use tokio::{
    sync::{Mutex, watch},
    task::JoinHandle,
};
use tracing::debug;
use trellis_domain::{NodeName, Operation};

use crate::{
    Doing, ExitReport, LogTail, ProviderError, StopReport,
    exit_status::{crash, in_words},
    node_log::{self, CopiedLog},
};

/// The maximum time until a killed node has ended and its log is complete.
const KILLED_WITHIN: Duration = Duration::from_mins(1);

/// The number of log lines in an exit report.
const REPORT_LINES: usize = 20;

/// A signal that ends a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EndSignal {
    /// Requests its end. A paused node must get it, too.
    Stop,
    /// Kills it.
    Kill,
}

/// Sends signals to a node.
#[async_trait]
pub trait EndSignals: Sync {
    /// Sends `signal` for `operation`. Returns `false` if the node has already ended.
    ///
    /// # Errors
    /// The signal was not sent.
    async fn send(&self, operation: Operation, signal: EndSignal) -> Result<bool, ProviderError>;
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
            status: in_words(status),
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
    /// Whether its end was requested. Locked while a signal is sent, so that the end is not evaluated earlier.
    is_ordered_to_end: Mutex<bool>,
    phase: watch::Sender<Phase>,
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
            is_ordered_to_end: Mutex::new(false),
            phase: watch::Sender::default(),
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
    pub fn log_error(&self) -> Option<String> {
        self.log_error.get().cloned()
    }

    /// Whether it was started and has not ended.
    pub fn is_running(&self) -> bool {
        matches!(*self.phase.borrow(), Phase::Running(_))
    }

    /// Rejects a running node.
    ///
    /// # Errors
    /// It runs.
    pub fn must_be_down(&self, doing: Doing) -> Result<(), ProviderError> {
        match &*self.phase.borrow() {
            Phase::Running(instance) => {
                Err(self.misplaced(doing, format!("it runs as {instance}")))
            }
            _ => Ok(()),
        }
    }

    /// Rejects a node that was never started.
    ///
    /// # Errors
    /// It was never started.
    pub fn must_be_launched(&self, operation: Operation) -> Result<(), ProviderError> {
        if *self.phase.borrow() == Phase::NeverStarted {
            let doing = Doing::Operating(operation);
            return Err(self.misplaced(doing, "it was never launched".to_owned()));
        }
        Ok(())
    }

    /// An error for an unsuitable state.
    pub fn misplaced(&self, doing: Doing, detail: String) -> ProviderError {
        ProviderError::Misplaced {
            doing,
            node: self.node.clone(),
            detail,
        }
    }

    /// Records a start as `instance`, such as `container node-1`. The backend watches it from now on, and calls [`NodeRun::finish`].
    ///
    /// # Errors
    /// A log that cannot be written.
    pub async fn begin(&self, doing: Doing, instance: String) -> Result<(), ProviderError> {
        let begun = self.log.begin().await;
        begun.map_err(|source| self.log_failure(doing, source))?;
        *self.is_ordered_to_end.lock().await = false;
        self.phase.send_replace(Phase::Running(instance));
        Ok(())
    }

    /// Records the end, after `copying` has completed the log.
    pub async fn finish(&self, end: RunEnd, mut copying: JoinHandle<io::Result<()>>) {
        let copied = tokio::time::timeout(KILLED_WITHIN, &mut copying).await;
        copying.abort();
        let copied = copied.unwrap_or_else(|_| Ok(Err(io::Error::other("its stream did not end"))));
        if let Err(error) = copied.map_err(io::Error::other).flatten() {
            self.log_error.get_or_init(|| error.to_string());
        }
        let is_ordered = self.is_ordered_to_end.lock().await;
        let mut report = None;
        if !*is_ordered {
            debug!(node = %self.node, status = %end.status, "a node ended by itself");
            report = Some(ExitReport {
                status: end.status.clone(),
                log: self.tail(REPORT_LINES).await.unwrap_or_default(),
                taken_port: None,
            });
        }
        self.phase.send_replace(Phase::Ended(Ended { end, report }));
    }

    /// Requests the end of the node, and kills it after `grace`.
    ///
    /// # Errors
    /// It was never started, had ended before, or still runs.
    pub async fn stop(
        &self,
        signals: &impl EndSignals,
        grace: Duration,
    ) -> Result<StopReport, ProviderError> {
        let (begun, operation) = (Instant::now(), Operation::Stop);
        self.must_be_launched(operation)?;
        self.order_to_end(signals, operation, EndSignal::Stop)
            .await?;
        let is_late = tokio::time::timeout(grace, self.ended()).await.is_err();
        let forced = is_late
            && self
                .order_to_end(signals, operation, EndSignal::Kill)
                .await?;
        let end = self.after_the_end(operation).await?;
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
    pub async fn kill(&self, signals: &impl EndSignals) -> Result<(), ProviderError> {
        self.must_be_launched(Operation::Kill)?;
        self.order_to_end(signals, Operation::Kill, EndSignal::Kill)
            .await?;
        self.after_the_end(Operation::Kill).await.map(drop)
    }

    /// Kills the node if it runs.
    ///
    /// # Errors
    /// It still runs.
    pub async fn end(&self, signals: &impl EndSignals) -> Result<(), ProviderError> {
        if self.is_running() {
            self.order_to_end(signals, Operation::Kill, EndSignal::Kill)
                .await?;
            self.ended_soon().await?;
        }
        Ok(())
    }

    /// Sends a signal. If the node has already ended, its end counts as not requested.
    async fn order_to_end(
        &self,
        signals: &impl EndSignals,
        operation: Operation,
        signal: EndSignal,
    ) -> Result<bool, ProviderError> {
        let mut is_ordered = self.is_ordered_to_end.lock().await;
        let is_sent = self.is_running() && signals.send(operation, signal).await?;
        *is_ordered = *is_ordered || is_sent;
        Ok(is_sent)
    }

    /// Resets a stopped node to its initial state, and removes its log.
    ///
    /// # Errors
    /// It runs, or the log cannot be removed.
    pub async fn begin_anew(&self) -> Result<(), ProviderError> {
        let doing = Doing::Placing;
        self.must_be_down(doing)?;
        let removed = self.log.remove().await;
        removed.map_err(|source| self.log_failure(doing, source))?;
        self.phase.send_replace(Phase::NeverStarted);
        Ok(())
    }

    async fn ended_soon(&self) -> Result<Ended, ProviderError> {
        let ended = tokio::time::timeout(KILLED_WITHIN, self.ended()).await;
        ended.map_err(|_| ProviderError::StillThere {
            node: self.node.clone(),
            instance: match &*self.phase.borrow() {
                Phase::Running(instance) => instance.clone(),
                _ => String::new(),
            },
            waited: KILLED_WITHIN,
        })
    }

    async fn after_the_end(&self, operation: Operation) -> Result<RunEnd, ProviderError> {
        let Ended { end, report } = self.ended_soon().await?;
        if report.is_some() {
            return Err(ProviderError::Unfinished {
                node: self.node.clone(),
                operation,
                detail: format!("it had ended by itself before ({})", end.status),
            });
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

    async fn until<T>(&self, look: impl Fn(&Phase) -> Option<T>) -> T {
        let mut phase = self.phase.subscribe();
        let found = phase.wait_for(|phase| look(phase).is_some()).await;
        let found = found.ok().and_then(|phase| look(&phase));
        found.expect("the sender is in self, and the value was just seen")
    }

    /// The last `lines` lines of its log.
    ///
    /// # Errors
    /// A log that cannot be read.
    pub async fn log_tail(&self, lines: usize) -> Result<LogTail, ProviderError> {
        let tail = self.tail(lines).await;
        tail.map_err(|source| self.log_failure(Doing::Operating(Operation::ReadLogs), source))
    }

    fn log_failure(&self, doing: Doing, source: io::Error) -> ProviderError {
        ProviderError::File {
            doing,
            node: self.node.clone(),
            path: self.log.path().to_owned(),
            source,
        }
    }

    async fn tail(&self, lines: usize) -> io::Result<LogTail> {
        let path = self.log.path().to_owned();
        let reading = tokio::task::spawn_blocking(move || node_log::tail(&path, lines));
        reading.await.map_err(io::Error::other)?
    }
}
