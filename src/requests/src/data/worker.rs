//! Worker processes, which run what could end or hang the harness: jq filters, and trials of complex templates.
//!
//! A stack overflow or a failed allocation aborts a process, and a thread cannot be stopped, so only a process bounds them.
//! A worker is this program, started again; see [`process`]. It serves one job after another, so a job costs no start.

mod process;

use std::{
    io::{self, ErrorKind, Read, Write},
    os::{
        fd::OwnedFd,
        unix::{
            net::UnixStream,
            process::{CommandExt as _, ExitStatusExt as _},
        },
    },
    process::{Child, Command, Stdio},
    thread,
    time::Duration,
};

use parking_lot::Mutex;
use rustix::process::Signal;
use serde::{Deserialize, Serialize};

use crate::data::{filter::Bindings, text::TextForm};

/// The time for one job, unless its caller has less.
pub const DONE_WITHIN: Duration = Duration::from_secs(10);
/// The memory of a worker.
const MEMORY_BYTES_MAX: u64 = 1 << 30;
/// The number of workers that wait for the next job.
const IDLE_MAX: usize = 8;
/// The stack for parsers, which recurse once for each operator of a text. Only the used part takes memory.
const LARGE_STACK_BYTES: usize = 128 << 20;
/// The length of a text for which that stack suffices.
pub(crate) const LARGE_STACK_TEXT_BYTES_MAX: usize = 8_000;
/// The stack for short texts.
const SMALL_STACK_BYTES: usize = 8 << 20;

static IDLE: Mutex<Vec<Worker>> = Mutex::new(Vec::new());

/// What a worker does with its input.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Job {
    /// Filters an answer, and returns JSON.
    Filter {
        code: String,
        bindings: Bindings,
        text_form: TextForm,
        is_plain_jq: bool,
    },
    /// Renders a template, and returns nothing.
    Template { variables: serde_json::Value },
}

struct Worker {
    child: Child,
    socket: UnixStream,
}

/// Runs `job` in a worker, and blocks until it is done.
///
/// # Errors
/// The error of the job, or the limit that it exceeded.
pub(crate) fn run(job: &Job, input: &str, within: Duration) -> Result<String, String> {
    let within = within.clamp(Duration::from_millis(1), DONE_WITHIN);
    let worker = idle_worker().map_or_else(Worker::start, Ok);
    let mut worker = worker.map_err(|error| format!("cannot start a process for it: {error}"))?;
    match worker.exchange(job, input, within) {
        Ok(result) => {
            let mut idle = IDLE.lock();
            if idle.len() < IDLE_MAX {
                idle.push(worker);
            }
            result
        }
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
            Err(format!(
                "it did not finish within {within:.1?}; look for an endless loop, or a very large input"
            ))
        }
        Err(_) => Err(worker.cause_of_end()),
    }
}

/// Runs `work` in this process, on a stack that suffices to parse [`LARGE_STACK_TEXT_BYTES_MAX`] bytes.
pub(crate) fn on_large_stack<T: Send>(work: impl FnOnce() -> T + Send) -> Result<T, String> {
    on_stack(LARGE_STACK_BYTES, work)
}

/// The same on a stack that suffices to parse `text`. The C library reuses a small stack, but maps each large one anew.
pub(crate) fn on_stack_for<T: Send>(
    text: &str,
    work: impl FnOnce() -> T + Send,
) -> Result<T, String> {
    let bytes = LARGE_STACK_BYTES / LARGE_STACK_TEXT_BYTES_MAX * text.len();
    on_stack(bytes.max(SMALL_STACK_BYTES), work)
}

fn on_stack<T: Send>(bytes: usize, work: impl FnOnce() -> T + Send) -> Result<T, String> {
    thread::scope(|scope| {
        let thread = thread::Builder::new().stack_size(bytes);
        let thread = thread.spawn_scoped(scope, work);
        let thread = thread.map_err(|error| format!("cannot start a thread for it: {error}"))?;
        thread
            .join()
            .map_err(|_| "its interpreter panicked".to_owned())
    })
}

fn idle_worker() -> Option<Worker> {
    let mut idle = IDLE.lock();
    idle.retain_mut(|worker| matches!(worker.child.try_wait(), Ok(None)));
    idle.pop()
}

impl Worker {
    fn start() -> io::Result<Self> {
        if !process::is_available() {
            return Err(io::Error::other("this program cannot serve as a worker"));
        }
        let (socket, theirs) = UnixStream::pair()?;
        let child = Command::new(trellis_os::own_process::program()?)
            .arg0("trellis-worker")
            // Makes any program that does not become a worker refuse to run.
            .arg("--trellis-worker")
            .env(process::VARIABLE, "1")
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C is for the harness; a worker ends when its socket closes.
            .process_group(0)
            .spawn()?;
        Ok(Self { child, socket })
    }

    fn exchange(
        &mut self,
        job: &Job,
        input: &str,
        within: Duration,
    ) -> io::Result<Result<String, String>> {
        self.socket.set_write_timeout(Some(within))?;
        self.socket.set_read_timeout(Some(within))?;
        write_message(&mut self.socket, &serde_json::to_string(job)?, input)?;
        let (error, output) = read_message(&mut self.socket)?;
        Ok(if error.is_empty() {
            Ok(output)
        } else {
            Err(error)
        })
    }

    fn cause_of_end(mut self) -> String {
        // A process that is ending keeps its status.
        let _ = self.child.kill();
        let status = match self.child.wait() {
            Ok(status) => status,
            Err(error) => return format!("its process ended: {error}"),
        };
        match status.signal().and_then(Signal::from_named_raw) {
            Some(Signal::SEGV | Signal::BUS) => "it recurses or nests too deeply".to_owned(),
            Some(Signal::ABORT) => format!(
                "it needs more than the limit of {} MiB of memory",
                MEMORY_BYTES_MAX >> 20
            ),
            _ => format!("its process ended with {status}"),
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A message is two texts, after their lengths.
fn write_message(socket: &mut impl Write, head: &str, body: &str) -> io::Result<()> {
    let lengths = [head.len().to_ne_bytes(), body.len().to_ne_bytes()];
    socket.write_all(&[lengths.as_flattened(), head.as_bytes(), body.as_bytes()].concat())
}

fn read_message(socket: &mut impl Read) -> io::Result<(String, String)> {
    let mut lengths = [[0; size_of::<usize>()]; 2];
    socket.read_exact(lengths.as_flattened_mut())?;
    let mut text = |length| {
        let mut bytes = vec![0; usize::from_ne_bytes(length)];
        socket.read_exact(&mut bytes)?;
        String::from_utf8(bytes).map_err(io::Error::other)
    };
    Ok((text(lengths[0])?, text(lengths[1])?))
}
