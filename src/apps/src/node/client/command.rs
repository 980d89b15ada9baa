//! Runs a local command, and collects its output.

use std::{
    path::{Path, PathBuf},
    process::{Output, Stdio},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    process::{Child, Command},
};
use trellis_os::Tether;
use trellis_requests::{BYTES_MAX, Received, data, escape};

use super::{NodeClient, RequestError};
use crate::file::{AppFile, program_path};

/// So much of the end of an output is shown before its command has an answer.
const PRINTED_BYTES_MAX: usize = 2_000;

/// The last lines that a running command has printed. Clones share them.
#[derive(Clone, Default)]
pub(in crate::node) struct Printed(Arc<Mutex<Vec<u8>>>);

impl NodeClient {
    /// As [`AppFile::process`], for a program that reaches the nodes without a proxy.
    pub(in crate::node) fn process(&self, program: &str, arguments: &[String]) -> Command {
        let mut command = self.file.process(program, arguments);
        command.envs(self.proxy_exceptions());
        command.envs(self.with_evidence(|it| it.variables()));
        command
    }

    /// Starts a rendered command.
    pub(super) fn spawn(&self, line: &str, input: Stdio) -> Result<(Child, Tether), RequestError> {
        let words = words_of(line)?;
        let mut command = self.process(&words[0], &words[1..]);
        command.stdin(input);
        let path = command.as_std().get_program().to_owned();
        Tether::spawn(&mut command).map_err(failed(&path.to_string_lossy()))
    }
}

impl Printed {
    pub(super) fn push(&self, bytes: &[u8]) {
        let mut kept = self.0.lock();
        kept.extend(bytes);
        if let Some(surplus @ 1..) = kept.len().checked_sub(PRINTED_BYTES_MAX) {
            // Masking would not recognise the end of a secret, so only whole lines stay.
            let rest = kept[surplus..].iter().position(|it| *it == b'\n');
            let start = rest.map_or(kept.len(), |it| surplus + it + 1);
            kept.drain(..start);
        }
    }

    /// Continues a message about the command.
    pub(super) fn quoted(&self) -> String {
        match String::from_utf8_lossy(self.0.lock().trim_ascii()) {
            text if text.is_empty() => String::new(),
            text => format!("; it has printed: {}", readable::text(&text)),
        }
    }
}

impl AppFile {
    /// The process of a command, a driver or a console.
    pub(in crate::node) fn process(&self, program: &str, arguments: &[String]) -> Command {
        let mut command = Command::new(self.path_of_command(program));
        command
            .args(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// A program with a relative path is beside the application file, or else in the current folder.
    pub(crate) fn path_of_command(&self, program: &str) -> PathBuf {
        let beside = program_path(&self.folder, program);
        let is_current = program.contains('/') && !beside.exists() && Path::new(program).exists();
        if is_current { program.into() } else { beside }
    }
}

/// Runs a rendered command. If the call is cancelled, the command is killed with its children.
pub(super) async fn run(
    client: &NodeClient,
    command: &str,
    input: Option<String>,
) -> Result<Received, RequestError> {
    let words = words_of(command)?;
    if client.file.is_serverless {
        return client.run_in_node(&words, input).await;
    }
    let pipe = input.as_ref().map_or_else(Stdio::null, |_| Stdio::piped());
    let (child, tether) = client.spawn(command, pipe)?;
    let ended = output_of(child, input, &words[0], client.printed.as_ref()).await?;
    tether.detach();
    Ok(Received::of_command(
        ended.status,
        &ended.stdout,
        &ended.stderr,
    ))
}

/// Gives `child` its input, and waits for its end.
pub(in crate::node) async fn output_of(
    mut child: Child,
    input: Option<String>,
    program: &str,
    printed: Option<&Printed>,
) -> Result<Output, RequestError> {
    let output = read(child.stdout.take().expect("it is piped"), program, printed);
    let errors = read(child.stderr.take().expect("it is piped"), program, printed);
    let pipe = child.stdin.take();
    let written = async move {
        if let Some((mut pipe, input)) = pipe.zip(input) {
            // A program may end without reading all of it; its status and output tell.
            let _ = pipe.write_all(input.as_bytes()).await;
        }
        Ok(())
    };
    let (stdout, stderr, ()) = tokio::try_join!(output, errors, written)?;
    let status = child.wait().await.map_err(failed(program))?;
    Ok(Output {
        status,
        stdout,
        stderr,
    })
}

/// The program and the arguments of a rendered command.
fn words_of(line: &str) -> Result<Vec<String>, RequestError> {
    let words = Some(escape::words(line)).filter(|it| !it.is_empty());
    words.ok_or_else(|| RequestError::InvalidCommand(data::fill_text(line)))
}

async fn read(
    pipe: impl AsyncRead + Unpin,
    program: &str,
    printed: Option<&Printed>,
) -> Result<Vec<u8>, RequestError> {
    let mut bytes = Vec::with_capacity(4_096);
    let mut pipe = pipe.take(BYTES_MAX as u64 + 1);
    while let count @ 1.. = pipe.read_buf(&mut bytes).await.map_err(failed(program))? {
        if let Some(printed) = printed {
            printed.push(&bytes[bytes.len() - count..]);
        }
    }
    if bytes.len() > BYTES_MAX {
        return Err(RequestError::OutputTooLarge {
            program: program.to_owned(),
            bytes_max: BYTES_MAX,
        });
    }
    Ok(bytes)
}

fn failed(program: &str) -> impl FnOnce(std::io::Error) -> RequestError {
    move |source| RequestError::Program {
        program: program.to_owned(),
        source,
    }
}
