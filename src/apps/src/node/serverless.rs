//! A node without a server, such as a library or a command-line tool. It consists of its clients.
//!
//! Its process is a copy of this program, which runs the commands or the one driver as its children.
//! So kills, pauses, logs and the supervisor treat it like any other node. Each operation has its own connection to a Unix socket of that process.

mod process;

use std::{
    io,
    os::unix::process::ExitStatusExt as _,
    path::{Path, PathBuf},
    process::ExitStatus,
    time::Duration,
};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::UnixStream,
};
use trellis_bootstrap::{DynError, NodeCommand, NodePlan, SERVERLESS};
use trellis_clock::timeout;
use trellis_os::SocketPath;
use trellis_requests::{Received, RequestError, Variables};

use crate::{
    file::{AppFile, keys::KeyAccess},
    node::{
        client::NodeClient,
        driver::{self, Reply},
        keys::probe,
    },
};

const SOCKET: &str = "clients.sock";
/// Shorter than a probe may take, so that its message is the last one of a failed start.
const PROBE_WITHIN: Duration = Duration::from_secs(1);

/// What the process of the node needs to know.
#[derive(Serialize, Deserialize)]
struct Start {
    /// The folder of its socket.
    folder: PathBuf,
    driver: Option<Program>,
}

#[derive(Serialize, Deserialize)]
struct Program {
    path: PathBuf,
    arguments: Vec<String>,
    env: Vec<(String, String)>,
}

/// The one line that a connection sends.
#[derive(Serialize, Deserialize)]
enum Order {
    /// With its input. The answer is a line with [`Ended`], the output, and the error output.
    Command(Program, Option<String>),
    /// The answer is the line of the driver.
    Operation(Value),
}

#[derive(Serialize, Deserialize)]
enum Ended {
    Status {
        raw: i32,
        output_bytes: usize,
        error_bytes: usize,
    },
    NotRun {
        problem: String,
    },
}

/// Makes `command` start `node`, whose `file` has no program.
pub(super) fn complete_command(
    command: &mut NodeCommand,
    file: &AppFile,
    node: &NodePlan,
    variables: &Variables,
) -> Result<(), DynError> {
    if let Some(KeyAccess::Driver(driver)) = &file.client {
        // The process ignores its arguments. They show its driver in reports and in `ps`.
        command.args = driver::words(&driver.command, variables)?;
    }
    let start = Start {
        folder: folder_of(node).to_owned(),
        driver: Program::of(file, &command.args),
    };
    command.program = Some(trellis_os::own_process::program()?);
    let start = serde_json::to_string(&start)?;
    command.env.insert(SERVERLESS.to_owned(), start);
    Ok(())
}

fn folder_of(node: &NodePlan) -> &Path {
    node.data_dir.parent().unwrap_or(&node.data_dir)
}

impl Program {
    fn of(file: &AppFile, words: &[String]) -> Option<Self> {
        let (program, arguments) = words.split_first()?;
        let path = file.path_of_command(program);
        // The node has another current folder.
        let absolute = std::path::absolute(&path).ok();
        Some(Self {
            path: absolute.filter(|_| program.contains('/')).unwrap_or(path),
            arguments: arguments.to_vec(),
            env: Vec::new(),
        })
    }
}

impl NodeClient {
    /// Runs a command in its node. `words` is not empty.
    pub(super) async fn run_in_node(
        &self,
        words: &[String],
        input: Option<String>,
    ) -> Result<Received, RequestError> {
        let mut program = Program::of(&self.file, words).expect("a command has a program");
        let variables = self.with_evidence(|it| it.variables());
        let variables = variables.map(|(name, value)| (name.to_owned(), value));
        program.env.extend(variables);
        let (ended, printed) = self.order(&Order::Command(program, input)).await?;
        match ended {
            Ended::Status {
                raw,
                output_bytes,
                error_bytes,
            } => {
                if printed.len() != output_bytes + error_bytes {
                    return Err(self.has_ended());
                }
                let (output, errors) = printed.split_at(output_bytes);
                let status = ExitStatus::from_raw(raw);
                Ok(Received::of_command(status, output, errors))
            }
            Ended::NotRun { problem } => Err(RequestError::Program {
                program: words[0].clone(),
                source: io::Error::other(problem),
            }),
        }
    }

    /// Gives an operation to the driver of its node.
    pub(super) async fn ask_in_node(&self, operation: &Value) -> Result<Reply, RequestError> {
        let (reply, _) = self.order(&Order::Operation(operation.clone())).await?;
        Ok(reply)
    }

    /// Whether its node takes commands, and its driver has started.
    ///
    /// # Errors
    /// What is still missing.
    pub(super) async fn probe_serverless(&self) -> Result<(), String> {
        let failed = |error: RequestError| error.to_string();
        let Some(driver) = self.driver() else {
            return self.connect_to_node().await.map(drop).map_err(failed);
        };
        let operation = probe(driver);
        let Ok(reply) = timeout(PROBE_WITHIN, self.ask_in_node(&operation)).await else {
            return Err(format!(
                r#"its driver has not answered {operation} with a flushed line such as {{"ok": null}}"#
            ));
        };
        reply.map(drop).map_err(failed)
    }

    /// The first line of the answer, and the rest.
    async fn order<T: for<'a> Deserialize<'a>>(
        &self,
        order: &Order,
    ) -> Result<(T, Vec<u8>), RequestError> {
        let mut socket = self.connect_to_node().await?;
        let mut answer = Vec::new();
        let exchange = async {
            let line = serde_json::to_string(order)? + "\n";
            socket.write_all(line.as_bytes()).await?;
            socket.read_to_end(&mut answer).await
        };
        exchange.await.map_err(|_| self.has_ended())?;
        let end = answer.iter().position(|it| *it == b'\n');
        let rest = answer.split_off(end.ok_or_else(|| self.has_ended())? + 1);
        let first = serde_json::from_slice(&answer).map_err(|_| self.has_ended())?;
        Ok((first, rest))
    }

    async fn connect_to_node(&self) -> Result<UnixStream, RequestError> {
        let node = self.node();
        let folder = self.with_state(|it| {
            let (plan, _) = it.configured.as_ref()?;
            Some(folder_of(plan).to_owned())
        });
        let Some(folder) = folder.filter(|_| node.is_managed()) else {
            return Err(RequestError::Disconnected(format!(
                "{node} has no server, so only the run that has started it can use it"
            )));
        };
        let connection = async {
            let path = SocketPath::new(&folder, SOCKET)?;
            UnixStream::connect(&path).await
        };
        connection.await.map_err(|error| {
            RequestError::Disconnected(format!(
                "cannot reach {node}, which may be down: {}",
                error.kind()
            ))
        })
    }

    fn has_ended(&self) -> RequestError {
        RequestError::Disconnected(format!("no answer: {} has ended", self.node()))
    }
}
