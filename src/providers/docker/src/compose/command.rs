//! The command `docker compose`, which reads, builds, creates and starts projects.

use std::{
    io,
    path::PathBuf,
    process::{Command, Output, Stdio},
};

use thiserror::Error;

use crate::engine::Endpoint;

/// Why a `docker compose` command failed.
#[derive(Debug, Error)]
pub(super) enum CommandError {
    /// The program or its plugin is missing.
    #[error("`docker compose` is not installed")]
    Missing,
    /// The program could not be run.
    #[error("cannot run `docker compose {0}`")]
    System(&'static str, #[source] io::Error),
    /// The command failed, with its last line.
    #[error("`docker compose {0}` failed: {1}")]
    Failed(&'static str, String),
}

/// Reads Compose files into one model, as JSON. Blocks for a fifth of a second.
pub(super) fn config(files: &[PathBuf]) -> Result<Vec<u8>, CommandError> {
    const CONFIG: &str = "config";
    let mut command = compose();
    for file in files {
        command.arg("--file").arg(file);
    }
    command
        .args([CONFIG, "--format", "json"])
        .stdin(Stdio::null());
    let output = command.output();
    finish(CONFIG, output).map(|output| output.stdout)
}

/// Runs the command `subcommand` for the project `name` with `model`.
///
/// # Cancel safety
/// Dropping the future kills the command. The engine may still finish its last request.
pub(super) async fn run(
    name: &str,
    model: Vec<u8>,
    subcommand: &'static str,
) -> Result<(), CommandError> {
    let mut command = compose();
    // Not a file, since the model can contain secrets.
    command.args(["--project-name", name, "--file", "-", subcommand]);
    command.stdin(Stdio::piped());
    let mut command = tokio::process::Command::from(command);
    let mut child = match command.kill_on_drop(true).spawn() {
        Ok(child) => child,
        Err(error) => return finish(subcommand, Err(error)).map(drop),
    };
    let stdin = child.stdin.take();
    let write = async {
        use tokio::io::AsyncWriteExt as _;
        // If the command ends early, its own error is better.
        let _ = stdin.expect("it is piped").write_all(&model).await;
    };
    let (output, ()) = tokio::join!(child.wait_with_output(), write);
    finish(subcommand, output).map(drop)
}

/// The `docker` command for the engine of the run. If that is unknown, the command reports why.
fn docker() -> Command {
    Endpoint::current().map_or_else(|_| Command::new("docker"), Endpoint::command)
}

fn compose() -> Command {
    let mut command = docker();
    command.args(["compose", "--ansi", "never", "--progress", "plain"]);
    // It would change the names of containers.
    command.env_remove("COMPOSE_COMPATIBILITY");
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn finish(subcommand: &'static str, output: io::Result<Output>) -> Result<Output, CommandError> {
    let output = match output {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(CommandError::Missing),
        other => other.map_err(|error| CommandError::System(subcommand, error))?,
    };
    if output.status.success() {
        return Ok(output);
    }
    let text = String::from_utf8_lossy(&output.stderr);
    // The errors of `docker` without the plugin.
    if text.contains("unknown flag: --ansi") || text.contains("'compose' is not a docker command") {
        return Err(CommandError::Missing);
    }
    Err(CommandError::Failed(subcommand, last_line(&output.stderr)))
}

/// Checks that an engine answers. Blocks. The error is the last line of `docker version`.
pub(super) fn find_engine() -> Result<(), String> {
    let mut command = docker();
    command.args(["version", "--format", "{{.Server.Version}}"]);
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|error| error.to_string())?;
    if output.status.success() {
        return Ok(());
    }
    Err(last_line(&output.stderr))
}

/// The last line that is not empty.
fn last_line(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    let last = text.lines().rev().find(|line| !line.trim().is_empty());
    last.unwrap_or("no output").trim().to_owned()
}
