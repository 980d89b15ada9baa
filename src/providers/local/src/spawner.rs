//! A thread that starts all processes.
//!
//! Linux sends the parent-death signal when the *thread* that started a process ends, not when the whole process does. Worker threads of an async runtime may end at any time; this thread ends with the deployer and its clusters, or with the harness.

use std::{io, os::unix::process::CommandExt as _, process::Command, sync::mpsc, thread};

use rustix::process::{Resource, setrlimit};
use tokio::{runtime::Handle, sync::oneshot};
use trellis_bootstrap::{DynError, inherited_open_files};

use crate::{process::Watched, processes};

type Assemble = Box<dyn FnOnce() -> Result<Command, DynError> + Send>;

/// The started process, or an error of building or running the command.
type Started = Result<io::Result<Watched>, DynError>;

struct Request {
    assemble: Assemble,
    mark: Option<u64>,
    runtime: Handle,
    reply: oneshot::Sender<Started>,
}

/// A handle to the thread. Dropping the last clone ends the thread, and on Linux its processes.
#[derive(Debug, Clone)]
pub(crate) struct Spawner {
    requests: mpsc::Sender<Request>,
}

impl Spawner {
    /// # Errors
    /// The system has no free threads.
    pub(crate) fn new() -> io::Result<Self> {
        let (requests, incoming) = mpsc::channel();
        thread::Builder::new()
            .name("trellis-spawner".to_owned())
            .spawn(move || serve(&incoming))?;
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
    ) -> Started {
        let (reply, answer) = oneshot::channel();
        let request = Request {
            assemble: Box::new(assemble),
            mark,
            runtime: Handle::current(),
            reply,
        };
        let gone = || {
            Ok(Err(io::Error::other(
                "the thread that starts processes has ended",
            )))
        };
        if self.requests.send(request).is_err() {
            return gone();
        }
        answer.await.unwrap_or_else(|_| gone())
    }
}

fn serve(requests: &mpsc::Receiver<Request>) {
    while let Ok(request) = requests.recv() {
        if request.reply.is_closed() {
            continue;
        }
        let _runtime = request.runtime.enter();
        let started = (request.assemble)().map(|command| start(command, request.mark));
        // If the caller is gone, this drops the child, which kills it.
        let _ = request.reply.send(started);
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
