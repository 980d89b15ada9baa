//! The engine that the `docker` command of the user talks to. The client and every `docker` command of a run use this one.

use std::{
    env, fmt,
    net::UdpSocket,
    process::{Command, Stdio},
    sync::OnceLock,
};

use bollard::{API_DEFAULT_VERSION, BollardRequest, Docker, errors::Error};
use hyper::{Response, Uri, body::Incoming, client::conn::http1, header::HOST};
use hyper_util::rt::TokioIo;
use serde_json::Value;

const DEFAULT_HOST: &str = "unix:///var/run/docker.sock";

/// The time limit of a request, as in the other connections of `bollard`.
const REQUEST_SECONDS_MAX: u64 = 120;

/// How an engine is reached.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Endpoint {
    /// Its address, in the form of `DOCKER_HOST`.
    pub(crate) host: String,
    /// The Docker context, unless it is the default one.
    context: Option<String>,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.host)?;
        match &self.context {
            Some(context) => write!(f, " in context {context}"),
            None => Ok(()),
        }
    }
}

impl Endpoint {
    /// The engine of this process. The first call blocks for the `docker` command; a later `docker context use` has no effect.
    ///
    /// # Errors
    /// A context that does not exist.
    pub(crate) fn current() -> Result<&'static Self, String> {
        static CURRENT: OnceLock<Result<Endpoint, String>> = OnceLock::new();
        let current = CURRENT.get_or_init(Self::resolve);
        current.as_ref().map_err(String::clone)
    }

    fn resolve() -> Result<Self, String> {
        let mut inspect = Command::new("docker");
        inspect.args(["context", "inspect"]).stdin(Stdio::null());
        // Nodes need only the engine, so the command may be missing.
        let (found, error) = inspect
            .output()
            .map_or_default(|output| (output.stdout, output.stderr));
        let found: Value = serde_json::from_slice(&found).unwrap_or_default();
        if let Some(host) = found[0]["Endpoints"]["docker"]["Host"].as_str() {
            let context = found[0]["Name"].as_str().filter(|name| *name != "default");
            return Ok(Self {
                host: host.to_owned(),
                context: context.map(str::to_owned),
            });
        }
        let error = String::from_utf8_lossy(&error);
        if let Some(line) = error.lines().find(|it| it.contains("context not found")) {
            return Err(format!(
                "cannot read the Docker context ({line}); choose one of `docker context ls`"
            ));
        }
        Ok(Self {
            host: variable("DOCKER_HOST").unwrap_or_else(|| DEFAULT_HOST.to_owned()),
            context: None,
        })
    }

    /// The id of `project` in the ledger, which names this engine.
    pub(crate) fn ledger_id(&self, project: &str) -> String {
        format!("{project} at {self}")
    }

    /// The engine in an id of the ledger. Earlier releases recorded none.
    pub(crate) fn of_ledger_id(id: &str) -> Option<Self> {
        let (_, shown) = id.split_once(" at ")?;
        let (host, context) = match shown.rsplit_once(" in context ") {
            Some((host, context)) => (host, Some(context.to_owned())),
            None => (shown, None),
        };
        let host = host.to_owned();
        Some(Self { host, context })
    }

    /// The `docker` command for this engine.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new("docker");
        match &self.context {
            Some(context) => command
                .env("DOCKER_CONTEXT", context)
                .env_remove("DOCKER_HOST"),
            None => command
                .env("DOCKER_HOST", &self.host)
                .env_remove("DOCKER_CONTEXT"),
        };
        command
    }

    /// A client. The `docker` command makes the connections that may need TLS or SSH, with the keys that it knows.
    pub(super) fn client(&self) -> Result<Docker, Error> {
        let has_tls = variable("DOCKER_TLS_VERIFY").or_else(|| variable("DOCKER_TLS"));
        let is_tcp = self.host.starts_with("tcp://") || self.host.starts_with("http://");
        if is_tcp && self.context.is_none() && has_tls.is_none() {
            return Docker::connect_with_http(&self.host, REQUEST_SECONDS_MAX, API_DEFAULT_VERSION);
        }
        if self.host.starts_with("unix://") {
            return Docker::connect_with_host(&self.host);
        }
        let endpoint = self.clone();
        Docker::connect_with_custom_transport(
            move |request| relay(endpoint.command(), request),
            Some("http://docker"),
            REQUEST_SECONDS_MAX,
            API_DEFAULT_VERSION,
        )
    }

    /// Whether the engine publishes ports on this machine. Blocks for a name lookup.
    pub(crate) fn is_on_this_machine(&self) -> bool {
        let uri = self.host.parse::<Uri>().ok();
        let remote = uri.filter(|uri| matches!(uri.scheme_str(), Some("tcp" | "ssh")));
        let Some(host) = remote.as_ref().and_then(Uri::host) else {
            return true;
        };
        // Only own addresses can be bound. Nothing is sent.
        UdpSocket::bind((host.trim_matches(['[', ']']), 0)).is_ok()
    }
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// Sends one request through `docker system dial-stdio`, which ends when its input is closed.
async fn relay(docker: Command, mut request: BollardRequest) -> Result<Response<Incoming>, Error> {
    let mut docker = tokio::process::Command::from(docker);
    docker.args(["system", "dial-stdio"]);
    docker.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = docker.stderr(Stdio::piped()).spawn()?;
    let (output, input) = (child.stdout.take(), child.stdin.take());
    let (output, input) = output.zip(input).expect("they are piped");
    let stream = TokioIo::new(tokio::io::join(output, input));
    let (mut sender, connection) = http1::handshake(stream).await?;
    // Ends with the answer.
    tokio::spawn(connection.with_upgrades());
    if let Some(path) = request.uri().path_and_query() {
        *request.uri_mut() = path.clone().into();
    }
    let host = "docker".parse().expect("it is a header value");
    request.headers_mut().insert(HOST, host);
    let Ok(answer) = sender.send_request(request).await else {
        let reason = child.wait_with_output().await?.stderr;
        let reason = String::from_utf8_lossy(&reason).trim().to_owned();
        return Err(std::io::Error::other(reason).into());
    };
    Ok(answer)
}
