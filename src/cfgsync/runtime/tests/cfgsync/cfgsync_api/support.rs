//! Servers that end with their test.

use std::{
    future::pending,
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
    sync::Arc,
    time::Duration,
};

use cfgsync_core::{
    CfgsyncClient, CfgsyncServerState, NodeArtifactsPayload, NodeConfigSource, NodeRegistration,
    listen, serve_cfgsync,
};
use tokio::{
    net::TcpListener,
    time::{sleep, timeout},
};

/// Far more than any request here needs.
pub(crate) const SOON: Duration = Duration::from_secs(15);
pub(crate) const SERVER: &str = env!("CARGO_BIN_EXE_cfgsync-server");

pub(crate) fn node(name: &str) -> NodeRegistration {
    NodeRegistration::new(name, [10, 0, 0, 1].into())
}

pub(crate) fn text<'a>(payload: &'a NodeArtifactsPayload, path: &str) -> &'a str {
    str::from_utf8(&payload.files.get(path).unwrap().content).unwrap()
}

/// A listener on a free port of the loopback address.
pub(crate) fn loopback() -> TcpListener {
    listen(([127, 0, 0, 1], 0).into()).unwrap()
}

/// Serves until the runtime of the test ends, and returns the URL.
pub(crate) fn serve(state: CfgsyncServerState) -> String {
    let listener = loopback();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(serve_cfgsync(listener, state, pending()));
    url
}

pub(crate) fn client_of(source: Arc<dyn NodeConfigSource>) -> CfgsyncClient {
    CfgsyncClient::new(serve(CfgsyncServerState::new(source)))
}

/// Waits until `count` requests wait in the server.
pub(crate) async fn until_held(state: &CfgsyncServerState, count: usize) {
    let held = async {
        while state.held() != count {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(SOON, held).await.expect("the requests are held");
}

/// A running `cfgsync-server`.
pub(crate) struct Program {
    child: Child,
    pub(crate) url: String,
}

impl Program {
    pub(crate) fn with_config(config: &Path) -> Self {
        Self::start(Command::new(SERVER).env_clear().arg("--config").arg(config))
    }

    pub(crate) fn start(command: &mut Command) -> Self {
        let child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut program = Self {
            child,
            url: String::new(),
        };
        let mut lines = BufReader::new(program.child.stdout.take().unwrap()).lines();
        program.url = lines.next().unwrap().unwrap().replace("serving on ", "");
        program
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// `cfgsync-client` for `node`, with no other variables.
pub(crate) fn client_command(url: &str, node: &str, folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cfgsync-client"));
    command
        .env_clear()
        .env("CFGSYNC_SERVER", url)
        .env("CFGSYNC_IDENTIFIER", node)
        .env("CFGSYNC_DEADLINE_SECS", "15")
        .env("CFGSYNC_OUTPUT_DIR", folder);
    command
}

/// Runs `command`, checks its exit code, and returns its stderr.
#[track_caller]
pub(crate) fn run(command: &mut Command, code: i32) -> String {
    let output = command.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(code), "{errors}");
    errors
}
