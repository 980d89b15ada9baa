//! Drivers: programs that keep a connection to a node, and perform the operations of `[client]` that they read as JSON lines.

use std::{
    collections::HashMap,
    path::Path,
    process::Stdio,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process_group};
use serde::Deserialize;
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    process::{Child, ChildStderr, ChildStdin, ChildStdout, Command},
    task::JoinHandle,
    time::timeout,
};

use crate::{
    KeyError,
    answer::{BYTES_MAX, shortened},
    escape,
    file::program_path,
};

/// How much of the error output of a driver is kept.
const ERRORS_BYTES_MAX: usize = 1_000;
/// How long the rest of it may take to arrive.
const ERRORS_WITHIN: Duration = Duration::from_secs(1);
const SHOWN_CHARS_MAX: usize = 200;

/// The idle drivers, by their commands. They are killed when the last clone is dropped.
#[derive(Clone, Default)]
pub(crate) struct Drivers(Arc<Mutex<HashMap<Vec<String>, Vec<Driver>>>>);

struct Driver {
    process: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    errors: JoinHandle<Vec<u8>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Reply {
    Ok(Value),
    Failed(String),
    Unknown(String),
}

impl Drivers {
    /// The result of `operation`, from an idle or a new driver. If the call is cancelled, that driver is killed, since its answer would come late.
    pub(crate) async fn call(
        &self,
        command: Vec<String>,
        folder: &Path,
        operation: &Value,
    ) -> Result<Value, KeyError> {
        let broken = |problem: String| {
            KeyError::Driver(format!(
                "the driver `{}` {problem}",
                escape::joined(&command)
            ))
        };
        let idle = self.idle().get_mut(&command).and_then(Vec::pop);
        let driver = idle.map_or_else(|| Driver::start(&command, folder), Ok);
        let mut driver = driver.map_err(|error| broken(format!("cannot be started: {error}")))?;
        let reply = driver.ask(operation).await.map_err(broken)?;
        self.idle().entry(command).or_default().push(driver);
        match reply {
            Reply::Ok(result) => Ok(result),
            Reply::Failed(text) => Err(KeyError::Refused(text)),
            Reply::Unknown(text) => Err(KeyError::NoAnswer(text)),
        }
    }

    fn idle(&self) -> MutexGuard<'_, HashMap<Vec<String>, Vec<Driver>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Driver {
    fn start(command: &[String], folder: &Path) -> std::io::Result<Self> {
        let (program, arguments) = command
            .split_first()
            .ok_or(std::io::ErrorKind::InvalidInput)?;
        let mut process = Command::new(program_path(folder, program))
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .spawn()?;
        Ok(Self {
            input: process.stdin.take().expect("it is piped"),
            output: BufReader::new(process.stdout.take().expect("it is piped")),
            errors: tokio::spawn(last_bytes(process.stderr.take().expect("it is piped"))),
            process,
        })
    }

    async fn ask(&mut self, operation: &Value) -> Result<Reply, String> {
        let mut line = Vec::new();
        let asked = format!("{operation}\n");
        let answered = async {
            self.input.write_all(asked.as_bytes()).await?;
            let mut output = (&mut self.output).take(BYTES_MAX as u64);
            output.read_until(b'\n', &mut line).await
        };
        if !matches!(answered.await, Ok(1..)) {
            let errors = timeout(ERRORS_WITHIN, &mut self.errors).await;
            let errors = errors.ok().and_then(Result::ok).unwrap_or_default();
            return Err(format!(
                "ended without an answer to {operation}; it must answer errors with `unknown`, and keep running\n{}",
                String::from_utf8_lossy(&errors).trim_end()
            ));
        }
        // A second line would be taken for the answer to the next operation.
        line.extend(self.output.buffer());
        serde_json::from_slice(&line).map_err(|_| {
            format!(
                r#"answered {:?}; expected one line with {{"ok": RESULT}}, {{"failed": "REASON"}} or {{"unknown": "REASON"}}"#,
                shortened(String::from_utf8_lossy(&line).trim_end(), SHOWN_CHARS_MAX)
            )
        })
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        self.errors.abort();
        // The whole group, since it may be a script. It is not reaped yet, so its id is still its own.
        if let Some(group) = self
            .process
            .id()
            .and_then(|id| Pid::from_raw(id.cast_signed()))
        {
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

async fn last_bytes(mut pipe: ChildStderr) -> Vec<u8> {
    let mut bytes = Vec::new();
    while matches!(pipe.read_buf(&mut bytes).await, Ok(1..)) {
        bytes.drain(..bytes.len().saturating_sub(ERRORS_BYTES_MAX));
    }
    bytes
}
