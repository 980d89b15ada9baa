//! Background tasks of a scenario. They are cancelled together, and their panics fail the scenario.

use std::{
    collections::BTreeMap, future::Future, panic::AssertUnwindSafe, sync::Arc, time::Duration,
};

use futures::FutureExt;
use parking_lot::Mutex;
use thiserror::Error;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use trellis_clock::timeout;

/// A failed background task.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TaskFailure {
    /// A task panicked.
    #[error("the background task {name:?} panicked: {message}")]
    Panicked {
        /// The task.
        name: String,
        /// The panic message.
        message: String,
    },
    /// Tasks that did not end after cancellation.
    #[error("{waited:.1?} after they were cancelled, background tasks still run: {}", names.join(", "))]
    StillRunning {
        /// The tasks.
        names: Vec<String>,
        /// The deadline.
        waited: Duration,
    },
}

/// The background tasks of a scenario. Cheap to clone. They end with [`Tasks::shutdown`] or the token, not when this is dropped.
#[derive(Debug, Clone, Default)]
pub struct Tasks {
    cancel: CancellationToken,
    tracker: TaskTracker,
    state: Arc<Mutex<State>>,
    /// Applies to the tasks that this handle starts.
    is_rewindable: bool,
}

#[derive(Debug, Default)]
struct State {
    next: u64,
    running: BTreeMap<u64, Running>,
    panics: Vec<TaskFailure>,
}

#[derive(Debug)]
struct Running {
    name: String,
    is_rewindable: bool,
}

impl Tasks {
    /// Tasks with a child token of `cancel`.
    pub fn child_of(cancel: &CancellationToken) -> Self {
        Self {
            cancel: cancel.child_token(),
            ..Self::default()
        }
    }

    /// The token that cancels the tasks.
    pub fn token(&self) -> &CancellationToken {
        &self.cancel
    }

    /// A handle for tasks that let the scenario return to an earlier time, as the check of a saved crash state does.
    ///
    /// Such a task only follows the nodes, or that check stops it and starts it again.
    #[doc(hidden)]
    #[must_use]
    pub fn rewindable(&self) -> Self {
        Self {
            is_rewindable: true,
            ..self.clone()
        }
    }

    /// Whether all running tasks are [`Tasks::rewindable`]. Any other one may remember work that an earlier state lacks.
    #[doc(hidden)]
    pub fn can_rewind(&self) -> bool {
        let state = self.state.lock();
        state.running.values().all(|it| it.is_rewindable)
    }

    /// Runs `task` in the background. Cancellation drops it at an await point.
    pub fn spawn(&self, name: impl Into<String>, task: impl Future<Output = ()> + Send + 'static) {
        let cancel = self.cancel.clone();
        self.spawn_to_end(name, async move {
            tokio::select! {
                () = task => {}
                () = cancel.cancelled() => {}
            }
        });
    }

    /// Runs `task` in the background to its end, so that it can clean up after cancellation. It must watch [`Tasks::token`] itself.
    pub fn spawn_to_end(
        &self,
        name: impl Into<String>,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let name = name.into();
        let running = Running {
            name: name.clone(),
            is_rewindable: self.is_rewindable,
        };
        let id = {
            let mut state = self.state.lock();
            state.next += 1;
            let id = state.next;
            state.running.insert(id, running);
            id
        };
        let tasks = self.clone();
        self.tracker.spawn(async move {
            let result = AssertUnwindSafe(task).catch_unwind().await;
            let mut state = tasks.state.lock();
            state.running.remove(&id);
            if let Err(panic) = result {
                let message = readable::panic_text(&*panic).to_owned();
                state.panics.push(TaskFailure::Panicked { name, message });
            }
        });
    }

    /// The names of running tasks, in the order of their start.
    pub fn names(&self) -> Vec<String> {
        let state = self.state.lock();
        state.running.values().map(|it| it.name.clone()).collect()
    }

    /// The panics so far. Each of them fails the scenario.
    pub fn panics(&self) -> Vec<TaskFailure> {
        self.state.lock().panics.clone()
    }

    /// Cancels all tasks and waits up to `within` for their end.
    ///
    /// # Errors
    /// Tasks that are still running.
    pub async fn shutdown(&self, within: Duration) -> Result<(), TaskFailure> {
        self.cancel.cancel();
        self.tracker.close();
        let ended = timeout(within, self.tracker.wait()).await;
        ended.map_err(|_| TaskFailure::StillRunning {
            names: self.names(),
            waited: within,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_is_reported_with_its_task() {
        let tasks = Tasks::default();
        tasks.spawn("writer", async { panic!("no ink") });
        while tasks.panics().is_empty() {
            tokio::task::yield_now().await;
        }
        let panics: Vec<String> = tasks.panics().iter().map(ToString::to_string).collect();
        assert_eq!(panics, [r#"the background task "writer" panicked: no ink"#]);
    }

    #[tokio::test]
    async fn an_ordinary_task_rules_out_rewinding_while_it_runs() {
        let tasks = Tasks::default();
        tasks.rewindable().spawn("follows", std::future::pending());
        assert!(tasks.can_rewind());

        let (end, ended) = tokio::sync::oneshot::channel::<()>();
        tasks.spawn("counts", ended.map(drop));
        assert!(!tasks.can_rewind());

        drop(end);
        while tasks.names().len() > 1 {
            tokio::task::yield_now().await;
        }
        assert!(tasks.can_rewind());
    }

    #[tokio::test]
    async fn shutdown_ends_waiting_tasks() {
        let tasks = Tasks::default();
        tasks.spawn("waits", std::future::pending());
        tasks.shutdown(Duration::from_secs(5)).await.unwrap();
    }

    #[tokio::test]
    async fn shutdown_waits_for_cleanup() {
        let tasks = Tasks::default();
        let token = tasks.token().clone();
        let (done, mut is_done) = tokio::sync::oneshot::channel();
        tasks.spawn_to_end("tidies up", async move {
            token.cancelled().await;
            tokio::task::yield_now().await;
            let _ = done.send(());
        });
        tasks.shutdown(Duration::from_secs(5)).await.unwrap();
        assert_eq!(is_done.try_recv(), Ok(()), "the task is still running");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn shutdown_names_running_tasks() {
        let tasks = Tasks::default();
        let (release, blocked) = std::sync::mpsc::channel::<()>();
        let (started, is_started) = tokio::sync::oneshot::channel();
        tasks.spawn("hogs its thread", async move {
            let _ = started.send(());
            let _ = blocked.recv();
        });
        is_started.await.unwrap();
        let error = tasks.shutdown(Duration::from_millis(20)).await.unwrap_err();
        assert!(
            error.to_string().ends_with("still run: hogs its thread"),
            "{error}"
        );
        drop(release);
        tasks.shutdown(Duration::from_secs(5)).await.unwrap();
    }
}
