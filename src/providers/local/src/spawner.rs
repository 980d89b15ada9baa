//! A thread that starts all processes.
//!
//! Linux sends the parent-death signal when the *thread* that started a process ends, not when the whole process does. Worker threads of an async runtime may end at any time; this thread ends with the deployer and its clusters, or with the harness.

use std::{io, os::unix::process::CommandExt as _, process::Command, sync::mpsc, thread};

use rustix::process::{Resource, setrlimit};
use tokio::{runtime::Handle, sync::oneshot};
use trellis_bootstrap::{DynError, inherited_open_files};

use crate::{process::Watched, processes};

/// A handle to the thread. Dropping the last clone ends the thread, and on Linux its processes.
#[derive(Debug, Clone)]
pub(crate) struct Spawner {
    requests: mpsc::Sender<Box<dyn FnOnce() + Send>>,
}

impl Spawner {
    /// # Errors
    /// The system has no free threads.
    pub(crate) fn new() -> io::Result<Self> {
        let (requests, incoming) = mpsc::channel::<Box<dyn FnOnce() + Send>>();
        thread::Builder::new()
            .name("trellis-spawner".to_owned())
            .spawn(move || incoming.into_iter().for_each(|request| request()))?;
        Ok(Self { requests })
    }

    /// Builds a command and runs it with the `mark` of its label; the process is killed when the harness ends. Both happen on the thread, so `assemble` may block.
    ///
    /// Requires a tokio runtime. If the future is dropped, the process is killed.
    ///
    /// # Errors
    /// The error of `assemble`, or of running the command.
    pub(crate) async fn spawn(
        &self,
        mark: Option<u64>,
        assemble: impl FnOnce() -> Result<Command, DynError> + Send + 'static,
    ) -> Result<io::Result<Watched>, DynError> {
        let (reply, answer) = oneshot::channel();
        let runtime = Handle::current();
        let request = move || {
            if !reply.is_closed() {
                let _runtime = runtime.enter();
                // If the caller is gone, this drops the child, which kills it.
                let _ = reply.send(assemble().map(|command| start(command, mark)));
            }
        };
        // If the thread has ended, this drops `reply`, which ends the wait.
        let _ = self.requests.send(Box::new(request));
        let gone = "the thread that starts processes has ended";
        answer
            .await
            .unwrap_or_else(|_| Ok(Err(io::Error::other(gone))))
    }
}

fn start(mut command: Command, mark: Option<u64>) -> io::Result<Watched> {
    if let Some(limit) = inherited_open_files() {
        #[expect(
            unsafe_code,
            reason = "the only way to run something between fork and exec"
        )]
        // SAFETY: the closure makes one system call.
        unsafe {
            command.pre_exec(move || Ok(setrlimit(Resource::Nofile, limit)?));
        }
    }
    let (child, tether) = processes::table().start(command, mark)?;
    Watched::new(child, tether)
}
