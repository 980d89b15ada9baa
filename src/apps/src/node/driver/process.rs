//! The process of one driver, and the lines that it reads and writes.

use std::{fmt, io, mem, path::Path, process::Stdio, time::Duration};

use serde::Deserialize;
use serde_json::{Value, value::RawValue};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    process::{Child, ChildStderr, ChildStdin, ChildStdout, Command},
    task::JoinHandle,
    time::{Instant, timeout},
};

use crate::{
    data::{
        escape,
        text::{BYTES_MAX, shortened},
    },
    file::program_path,
    node::{keys::KeyError, tether::Tether},
};

/// How much of the error output of a driver is kept.
const ERRORS_BYTES_MAX: usize = 1_000;
/// How long the rest of it may take to arrive.
const ERRORS_WITHIN: Duration = Duration::from_secs(1);
const SHOWN_CHARS_MAX: usize = 200;

/// How a driver is started.
pub(super) struct Launch<'a> {
    pub(super) words: Vec<String>,
    /// The base of a relative program.
    pub(super) folder: &'a Path,
    /// An operation that changes nothing. Any answer to it ends the start.
    pub(super) first: Value,
    pub(super) start_within: Duration,
}

pub(super) struct Driver {
    /// Its command, for messages.
    name: String,
    /// Kills its whole group, since it may be a script. `None` once its start has taken too long.
    tether: Option<Tether>,
    _process: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    errors: JoinHandle<Vec<u8>>,
    began: Instant,
    /// The rest of the current operation, and the beginning of its answer. They outlast a cancelled wait.
    unsent: Vec<u8>,
    line: Vec<u8>,
}

/// A line from a driver.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Reply {
    Ok(Box<RawValue>),
    Failed(String),
    Unknown(String),
}

impl fmt::Display for Launch<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&escape::joined(&self.words))
    }
}

impl Driver {
    pub(super) fn start(launch: &Launch<'_>) -> Result<Self, KeyError> {
        let (mut process, tether) = spawn(launch).map_err(|error| {
            KeyError::Driver(format!("the driver `{launch}` cannot be started: {error}"))
        })?;
        Ok(Self {
            name: launch.to_string(),
            input: process.stdin.take().expect("it is piped"),
            output: BufReader::new(process.stdout.take().expect("it is piped")),
            errors: tokio::spawn(last_bytes(process.stderr.take().expect("it is piped"))),
            tether: Some(tether),
            _process: process,
            began: Instant::now(),
            unsent: format!("{}\n", launch.first).into(),
            line: Vec::new(),
        })
    }

    /// Waits for the answer to its first operation. Cancel-safe.
    pub(super) async fn started(&mut self, launch: &Launch<'_>) -> Result<(), KeyError> {
        let Launch {
            first,
            start_within,
            ..
        } = launch;
        let left = start_within.saturating_sub(self.began.elapsed());
        if self.tether.is_some()
            && let Ok(exchanged) = timeout(left, self.exchange()).await
        {
            return self.reply(first, exchanged).await.map(drop);
        }
        self.tether = None;
        let errors = self.errors().await;
        Err(KeyError::NoAnswer(format!(
            "the driver `{launch}` never answered since its start {start_within:?} ago; it must answer {first} with a flushed line, and a slower one needs `start_within`{errors}"
        )))
    }

    pub(super) async fn ask(&mut self, operation: &Value) -> Result<Reply, KeyError> {
        self.unsent = format!("{operation}\n").into();
        let exchanged = self.exchange().await;
        self.reply(operation, exchanged).await
    }

    /// Sends the current operation, and reads a line. Cancel-safe.
    async fn exchange(&mut self) -> io::Result<usize> {
        while !self.unsent.is_empty() {
            let sent = self.input.write(&self.unsent).await?;
            self.unsent.drain(..sent);
        }
        let room = BYTES_MAX.saturating_sub(self.line.len());
        let mut output = (&mut self.output).take(room as u64);
        output.read_until(b'\n', &mut self.line).await
    }

    async fn reply(
        &mut self,
        operation: &Value,
        exchanged: io::Result<usize>,
    ) -> Result<Reply, KeyError> {
        if !matches!(exchanged, Ok(1..)) {
            let errors = self.errors().await;
            return Err(KeyError::Driver(format!(
                "the driver `{}` ended without an answer to {operation}; it must answer errors with `unknown`, and keep running{errors}",
                self.name
            )));
        }
        let mut line = mem::take(&mut self.line);
        // A second line would be taken for the answer to the next operation.
        line.extend(self.output.buffer());
        serde_json::from_slice(&line).map_err(|_| {
            KeyError::Driver(format!(
                r#"the driver `{}` answered {:?}; expected one line with {{"ok": RESULT}}, {{"failed": "REASON"}} or {{"unknown": "REASON"}}"#,
                self.name,
                shortened(String::from_utf8_lossy(&line).trim_end(), SHOWN_CHARS_MAX)
            ))
        })
    }

    /// The end of the error output of a driver that has ended, on lines of its own.
    async fn errors(&mut self) -> String {
        let errors = timeout(ERRORS_WITHIN, &mut self.errors).await;
        let errors = errors.ok().and_then(Result::ok).unwrap_or_default();
        format!("\n{}", String::from_utf8_lossy(&errors))
            .trim_end()
            .to_owned()
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        self.errors.abort();
    }
}

fn spawn(launch: &Launch<'_>) -> io::Result<(Child, Tether)> {
    let (program, arguments) = launch
        .words
        .split_first()
        .ok_or(io::ErrorKind::InvalidInput)?;
    let process = Command::new(program_path(launch.folder, program))
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true)
        .spawn()?;
    let tether = Tether::new(&process)?;
    Ok((process, tether))
}

async fn last_bytes(mut pipe: ChildStderr) -> Vec<u8> {
    let mut bytes = Vec::new();
    while matches!(pipe.read_buf(&mut bytes).await, Ok(1..)) {
        bytes.drain(..bytes.len().saturating_sub(ERRORS_BYTES_MAX));
    }
    bytes
}
