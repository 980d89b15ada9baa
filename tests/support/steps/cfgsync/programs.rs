//! The cfgsync programs as child processes: one server, and a client for each node.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use regex::Regex;
use serde_json::Value;
use tokio::process::Command;
use trellis_harness::world::Extension;
use trellis_macros::async_trait;
use trellis_sessions::{StepError, StepResult};

use crate::steps::{
    child::{ChildProcess, on_another_disk},
    programs::Programs,
};

/// The deadline of a client, in seconds.
const CLIENT_DEADLINE_SECS: &str = "60";
/// The exit code of a client without files.
const NOT_FETCHED: i32 = 1;
/// The exit code of a client that cannot write its files.
const NOT_WRITTEN: i32 = 3;
/// When the server serves its files.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Mode {
    /// At once.
    Bundle,
    /// After all nodes have registered.
    Registration,
}

/// The file system of a client.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Disk {
    /// The scenario's folder.
    Normal,
    /// A file system with room for two files.
    Small,
    /// A read-only file system.
    ReadOnly,
}

/// A server and the clients of a scenario.
#[derive(Default)]
pub(crate) struct CfgsyncPrograms {
    folder: PathBuf,
    server: Option<Server>,
    clients: BTreeMap<String, Client>,
}

struct Server {
    process: ChildProcess,
    mode: Mode,
    port: u16,
}

/// A client and the folder that it writes to.
pub(crate) struct Client {
    process: ChildProcess,
    output: PathBuf,
}

impl CfgsyncPrograms {
    /// No programs yet; they will write to `folder`.
    pub(crate) fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            ..Self::default()
        }
    }

    /// Starts the server.
    pub(crate) async fn serve(&mut self, mode: Mode, files: &str, within: Duration) -> StepResult {
        fs::create_dir_all(&self.folder)?;
        fs::write(self.folder.join("files.yaml"), files)?;
        // The system chooses a port; a restarted server uses it again.
        self.server = Some(self.start_server(mode, 0, within).await?);
        Ok(())
    }

    async fn start_server(&self, mode: Mode, port: u16, within: Duration) -> StepResult<Server> {
        let mut command = Command::new(&Programs::get()?.cfgsync_server);
        command
            .arg(self.folder.join("files.yaml"))
            .arg(format!("--listen=127.0.0.1:{port}"));
        if matches!(mode, Mode::Registration) {
            command.arg("--wait-for-all");
        }
        let process = ChildProcess::start("the cfgsync server", &mut command)?;
        let address = Regex::new(r"http://127\.0\.0\.1:(\d+)\s").expect("it is a constant");
        let port = process.prints_number(&address, within).await?;
        Ok(Server {
            process,
            mode,
            port,
        })
    }

    fn server(&self) -> StepResult<&Server> {
        self.server
            .as_ref()
            .ok_or_else(|| StepError::new("no cfgsync server was started in this scenario"))
    }

    /// Kills the server and waits for its end.
    pub(crate) async fn kill_server(&self, within: Duration) -> StepResult {
        let server = self.server()?;
        server.process.kill()?;
        server.process.ended(within).await
    }

    /// Starts the server again on its port.
    pub(crate) async fn restart_server(&mut self, within: Duration) -> StepResult {
        let (mode, port) = (self.server()?.mode, self.server()?.port);
        self.server = Some(self.start_server(mode, port, within).await?);
        Ok(())
    }

    /// Starts a client for `node` with the address `address`, after ending an earlier one.
    pub(crate) async fn start_client(
        &mut self,
        node: &str,
        address: &str,
        disk: Disk,
    ) -> StepResult {
        if let Some(earlier) = self.clients.remove(node) {
            earlier.process.end().await;
        }
        let server = format!("http://127.0.0.1:{}", self.server()?.port);
        let output = self.folder.join("nodes").join(node);
        fs::create_dir_all(&output)?;
        let client = &Programs::get()?.cfgsync_client;
        let mut command = match disk {
            Disk::Normal => Command::new(client),
            // One inode is for the folder itself.
            Disk::Small => on_another_disk(&output, "nr_inodes=3", client),
            Disk::ReadOnly => on_another_disk(&output, "ro", client),
        };
        command
            .env("CFGSYNC_SERVER", server)
            .env("CFGSYNC_IDENTIFIER", node)
            .env("CFGSYNC_IP", address)
            .env("CFGSYNC_OUTPUT_DIR", &output)
            .env("CFGSYNC_DEADLINE_SECS", CLIENT_DEADLINE_SECS);
        let name = format!("the cfgsync client of {node}");
        let process = ChildProcess::start(name, &mut command)?;
        let client = Client { process, output };
        self.clients.insert(node.to_owned(), client);
        Ok(())
    }

    /// The client of `node`.
    pub(crate) fn client(&self, node: &str) -> StepResult<&Client> {
        self.clients.get(node).ok_or_else(|| {
            StepError::new(format!(
                "{node} has no cfgsync client; add the step `node {node:?} asks cfgsync for its files`"
            ))
        })
    }

    /// The registered nodes and their addresses.
    pub(crate) async fn registrations(&self) -> StepResult<BTreeMap<String, String>> {
        let url = format!("http://127.0.0.1:{}/registrations", self.server()?.port);
        let answer = node_http::client().get(url).send().await?;
        let overview: Value = answer.error_for_status()?.json().await?;
        let text = |node: &Value, field: &str| Some(node.get(field)?.as_str()?.to_owned());
        let nodes = overview.get("registered").and_then(Value::as_array);
        Ok(nodes
            .into_iter()
            .flatten()
            .filter_map(|node| Some((text(node, "identifier")?, text(node, "ip")?)))
            .collect())
    }
}

#[async_trait]
impl Extension for CfgsyncPrograms {
    async fn release(self: Box<Self>) {
        for client in self.clients.into_values() {
            client.process.end().await;
        }
        if let Some(server) = self.server {
            server.process.end().await;
        }
    }
}

impl Client {
    /// Waits until it prints `reason`, and checks that it is still running.
    pub(crate) async fn waits(&self, reason: &str, within: Duration) -> StepResult {
        self.process.prints(reason, within).await?;
        match self.process.exit_code() {
            None => Ok(()),
            Some(code) => Err(self.process.error_with_output(&format!(
                "the client is not waiting, it ended with exit code {code}"
            ))),
        }
    }

    /// Waits until it has succeeded.
    pub(crate) async fn succeeds(&self, within: Duration) -> StepResult {
        self.process.ended(within).await?;
        match self.process.exit_code() {
            Some(0) => Ok(()),
            code => Err(self
                .process
                .error_with_output(&format!("it failed with exit code {code:?}"))),
        }
    }

    /// Waits until it has failed to fetch or to write, and checks that its error contains `reason`.
    pub(crate) async fn fails(&self, reason: &str, within: Duration) -> StepResult {
        self.process.ended(within).await?;
        let code = self.process.exit_code();
        if !matches!(code, Some(NOT_FETCHED | NOT_WRITTEN)) {
            return Err(self.process.error_with_output(&format!(
                "it ended with exit code {code:?}, not with {NOT_FETCHED} (not fetched) or {NOT_WRITTEN} (not written)"
            )));
        }
        // The other lines are progress messages, each with the name of the node.
        let output = self.process.output();
        let mut errors = output.lines().filter(|line| line.starts_with("error: "));
        if errors.any(|line| line.contains(reason)) {
            return Ok(());
        }
        Err(self.process.error_with_output(&format!(
            "it failed, but its error does not contain {reason:?}"
        )))
    }

    /// Checks the files in its folder: path, content, mode.
    pub(crate) fn has_exactly(&self, rows: &[[String; 3]]) -> StepResult {
        let mut unmatched = files_below(&self.output)?;
        let mut differences = Vec::new();
        for [path, content, mode] in rows {
            if !unmatched.remove(Path::new(path)) {
                differences.push(format!("{path} is missing"));
                continue;
            }
            let file = self.output.join(path);
            let found = fs::read_to_string(&file)?;
            if found.trim_end() != content {
                differences.push(format!("{path} has {found:?}, not {content:?}"));
            }
            let bits = fs::metadata(&file)?.permissions().mode() & 0o777;
            if format!("{bits:04o}") != *mode {
                differences.push(format!("{path} has the mode {bits:04o}, not {mode}"));
            }
        }
        differences.extend(
            unmatched
                .iter()
                .map(|path| format!("{} is unexpected", path.display())),
        );
        if differences.is_empty() {
            Ok(())
        } else {
            Err(StepError::new(format!(
                "the files differ: {}",
                differences.join("; ")
            )))
        }
    }

    /// Checks that its folder is empty.
    pub(crate) fn has_nothing(&self) -> StepResult {
        let left = files_below(&self.output)?;
        if !left.is_empty() || self.process.output().contains("left behind:") {
            return Err(self
                .process
                .error_with_output(&format!("the client left files: {left:?}")));
        }
        Ok(())
    }
}

/// The paths of all files below `folder`, including hidden ones.
fn files_below(folder: &Path) -> StepResult<BTreeSet<PathBuf>> {
    let mut found = BTreeSet::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for entry in fs::read_dir(next)? {
            let path = entry?.path();
            if path.is_dir() && !path.is_symlink() {
                folders.push(path);
            } else if let Ok(path) = path.strip_prefix(folder) {
                found.insert(path.to_owned());
            }
        }
    }
    Ok(found)
}
