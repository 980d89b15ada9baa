//! The process of one driver or console, and the lines that it reads and writes.

use std::{fmt, io, mem, process::Stdio, time::Duration};

use readable::shortened;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, value::RawValue};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    process::{Child, ChildStdin, ChildStdout},
};
use trellis_clock::{Instant, timeout};
use trellis_os::Tether;
use trellis_requests::{BYTES_MAX, escape};

use super::errors::ErrorOutput;
use crate::{file::AppFile, node::keys::error::KeyError};

const SHOWN_CHARS_MAX: usize = 200;
/// What a console prints after each answer.
pub(crate) const MARK: &str = "trellis_end_of_answer";

/// How a driver is started.
pub(in crate::node) struct Launch<'a> {
    pub(in crate::node) words: Vec<String>,
    pub(in crate::node) file: &'a AppFile,
    /// The variables that it needs to reach its node.
    pub(in crate::node) env: Vec<(&'static str, String)>,
    /// How often its cluster has asked for new drivers.
    pub(in crate::node) renewals: u64,
    pub(in crate::node) first: First,
    pub(in crate::node) start_within: Duration,
}

/// The first line for a new process, which changes nothing. Its answer ends the start.
pub(crate) enum First {
    /// For a driver.
    Operation(Value),
    /// For a console: the statement that prints [`MARK`].
    Echo(String),
}

pub(super) struct Driver {
    /// Its kind and command, for messages.
    name: String,
    /// Kills its whole group, since it may be a script. `None` once its start has taken too long.
    tether: Option<Tether>,
    _process: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    errors: ErrorOutput,
    began: Instant,
    /// The rest of the current operation, and the beginning of its answer. They outlast a cancelled wait.
    unsent: Vec<u8>,
    line: Vec<u8>,
}

/// What a console has printed for one statement.
pub(crate) struct Printed {
    pub(crate) output: String,
    pub(crate) errors: String,
}

/// A line from a driver.
#[derive(Deserialize)]
#[serde(try_from = "ReplyFields")]
pub(crate) enum Reply {
    Ok(Box<RawValue>),
    Failed(String),
    Unknown(String),
}

/// A plain struct of Go or Rust writes all three fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ReplyFields {
    #[serde(default, deserialize_with = "even_if_null")]
    ok: Option<Box<RawValue>>,
    failed: Option<String>,
    unknown: Option<String>,
}

fn even_if_null<'a, D: Deserializer<'a>>(input: D) -> Result<Option<Box<RawValue>>, D::Error> {
    Box::deserialize(input).map(Some)
}

impl TryFrom<ReplyFields> for Reply {
    type Error = &'static str;

    fn try_from(fields: ReplyFields) -> Result<Self, Self::Error> {
        let has_result = fields.ok.as_ref().is_some_and(|it| it.get() != "null");
        let is_given = |reason: &String| !reason.is_empty() || fields.ok.is_none();
        match (
            fields.failed.filter(is_given),
            fields.unknown.filter(is_given),
        ) {
            (None, None) => fields.ok.map(Self::Ok).ok_or("no outcome"),
            (Some(reason), None) if !has_result => Ok(Self::Failed(reason)),
            (None, Some(reason)) if !has_result => Ok(Self::Unknown(reason)),
            _ => Err("several outcomes"),
        }
    }
}

impl fmt::Display for Launch<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = match self.first {
            First::Operation(_) => "driver",
            First::Echo(_) => "console",
        };
        write!(f, "the {noun} `{}`", escape::joined(&self.words))
    }
}

impl fmt::Display for First {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Operation(operation) => operation.fmt(f),
            Self::Echo(statement) => f.write_str(statement),
        }
    }
}

impl Driver {
    pub(super) fn start(launch: &Launch<'_>) -> Result<Self, KeyError> {
        let failed = |error| KeyError::Driver(format!("{launch} cannot be started: {error}"));
        let (mut process, tether) = spawn(launch).map_err(failed)?;
        Ok(Self {
            name: launch.to_string(),
            input: process.stdin.take().expect("it is piped"),
            output: BufReader::new(process.stdout.take().expect("it is piped")),
            errors: ErrorOutput::follow(process.stderr.take().expect("it is piped"))
                .map_err(failed)?,
            tether: Some(tether),
            _process: process,
            began: Instant::now(),
            unsent: format!("{}\n", launch.first).into(),
            line: Vec::new(),
        })
    }

    /// Waits for the answer to its first operation. Cancel-safe.
    pub(super) async fn started(&mut self, launch: &Launch<'_>) -> Result<(), KeyError> {
        let first = &launch.first;
        let start_within = launch.start_within;
        let left = start_within.saturating_sub(self.began.elapsed());
        if self.tether.is_some()
            && let Ok(answered) = timeout(left, self.first_answer(launch)).await
        {
            return answered;
        }
        self.tether = None;
        let errors = self.errors.take_rest().await;
        if errors.lines().any(|it| it.trim() == MARK) {
            return Err(KeyError::Driver(format!(
                "{launch} answers {first} in its error output; expected the standard output"
            )));
        }
        let slower = match first {
            First::Operation(_) => ", and a slower one needs `start_within`",
            First::Echo(_) => "",
        };
        Err(KeyError::NoAnswer(format!(
            "{launch} never answered since its start {start_within:?} ago; it must answer {first} with a flushed line{slower}{errors}"
        )))
    }

    async fn first_answer(&mut self, launch: &Launch<'_>) -> Result<(), KeyError> {
        match &launch.first {
            First::Operation(operation) => {
                let exchanged = self.exchange().await;
                self.reply(operation, exchanged).await.map(drop)
            }
            // It ends if its node is down.
            First::Echo(_) => match self.until_mark().await {
                Ok(_) => Ok(()),
                Err(Printed { errors, .. }) => Err(KeyError::NoAnswer(format!(
                    "{launch} ended at its start:{errors}"
                ))),
            },
        }
    }

    pub(super) async fn ask(&mut self, operation: &Value) -> Result<Reply, KeyError> {
        self.unsent = format!("{operation}\n").into();
        let mut exchanged = self.exchange().await;
        // An empty line may have followed the last answer.
        while matches!(exchanged, Ok(1..)) && self.line.trim_ascii().is_empty() {
            exchanged = self.exchange().await;
        }
        self.reply(operation, exchanged).await
    }

    /// Sends statements to a console, the last of which prints [`MARK`]. Fails if it ends before that.
    pub(super) async fn say(&mut self, lines: &str) -> Result<Printed, Printed> {
        // What it wrote while it was idle is no answer.
        self.errors.take();
        self.unsent = format!("{lines}\n").into();
        self.until_mark().await
    }

    /// Cancel-safe.
    async fn until_mark(&mut self) -> Result<Printed, Printed> {
        while let Ok(1..) = self.exchange().await {
            let before = self.line.trim_suffix(b"\n");
            let last = before
                .iter()
                .rposition(|it| *it == b'\n')
                .map_or(0, |it| it + 1);
            if String::from_utf8_lossy(&self.line[last..]).contains(MARK) {
                let output = mem::take(&mut self.line);
                return Ok(Printed {
                    output: String::from_utf8_lossy(&output[..last]).into_owned(),
                    errors: self.errors.take(),
                });
            }
        }
        Err(Printed {
            errors: self.errors.take_rest().await,
            output: String::from_utf8_lossy(&self.line).into_owned(),
        })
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
            let operation = match operation.to_string() {
                whole if whole.len() <= SHOWN_CHARS_MAX => whole,
                _ => format!("the operation {}", operation["op"]),
            };
            let errors = self.errors.take_rest().await;
            return Err(KeyError::Driver(format!(
                "{} ended without an answer to {operation}; it must answer errors with `unknown`, and keep running{errors}",
                self.name
            )));
        }
        let mut line = mem::take(&mut self.line);
        // A second line would be taken for the answer to the next operation.
        line.extend(self.output.buffer());
        serde_json::from_slice(&line).map_err(|_| {
            KeyError::Driver(format!(
                r#"{} answered {:?}; expected one line with {{"ok": RESULT}}, {{"failed": "REASON"}} or {{"unknown": "REASON"}}"#,
                self.name,
                shortened(String::from_utf8_lossy(&line).trim_end(), SHOWN_CHARS_MAX)
            ))
        })
    }
}

fn spawn(launch: &Launch<'_>) -> io::Result<(Child, Tether)> {
    let (program, arguments) = launch
        .words
        .split_first()
        .ok_or(io::ErrorKind::InvalidInput)?;
    let mut command = launch.file.process(program, arguments);
    command.envs(launch.env.clone());
    Tether::spawn(command.stdin(Stdio::piped()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_has_one_outcome_beside_empty_fields() {
        for (line, expected) in [
            (r#"{"ok": null}"#, Some("ok null")),
            (r#"{"ok": 1, "failed": null, "unknown": ""}"#, Some("ok 1")),
            (r#"{"ok": null, "failed": "full"}"#, Some("failed full")),
            (
                r#"{"failed": null, "unknown": "slow"}"#,
                Some("unknown slow"),
            ),
            (r#"{"ok": 1, "failed": "full"}"#, None),
            (r#"{"failed": null}"#, None),
            (r#"{"okay": 1}"#, None),
        ] {
            let outcome = serde_json::from_str(line).ok().map(|reply| match reply {
                Reply::Ok(result) => format!("ok {result}"),
                Reply::Failed(reason) => format!("failed {reason}"),
                Reply::Unknown(reason) => format!("unknown {reason}"),
            });
            assert_eq!(outcome.as_deref(), expected, "{line}");
        }
    }
}
