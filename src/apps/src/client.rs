//! Sends HTTP requests to one node, and runs local commands against it.

use std::{
    fmt,
    path::Path,
    process::Stdio,
    sync::{Arc, LazyLock},
    time::Duration,
};

use reqwest::{Client, header::CONTENT_TYPE};
use serde_json::Value;
use thiserror::Error;
use tokio::{io::AsyncReadExt as _, process::Command, time::timeout};
use trellis_domain::{Credential, NodeHandle};
use url::Url;

use crate::{
    AppFile,
    escape::{self, Escape},
    file::program_path,
    request::{Request, RequestKind},
    template::{self, Variables},
    value::parse_output,
};

/// The size limit of an answer.
const BYTES_MAX: usize = 16 << 20;
/// The number of characters of an answer in a message.
const SHOWN_CHARS_MAX: usize = 4_000;

/// The response of a node, or the output of a command.
#[derive(Debug, Clone, PartialEq)]
pub struct Answer {
    /// The status of the response, or the exit code.
    pub status: i32,
    /// Whether that is a success.
    pub is_success: bool,
    /// The answer as JSON; a string if it is something else.
    pub value: Value,
    /// The raw body, or stdout followed by stderr.
    pub text: String,
}

/// A request or command that produced no answer.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The request has a template that cannot be rendered.
    #[error("cannot render {request:?}: {problem}")]
    Template {
        /// The request.
        request: String,
        /// The reason.
        problem: String,
    },
    /// The node has no such port.
    #[error("unknown port {port:?}; known: {known}")]
    UnknownPort {
        /// The port.
        port: String,
        /// The ports that it has.
        known: String,
    },
    /// A path that does not fit into a URL.
    #[error("{0:?} is not a valid URL path")]
    InvalidPath(String),
    /// The node does not answer.
    #[error("no answer")]
    Http(#[source] node_http::HttpError),
    /// The answer cannot be used.
    #[error("no usable answer")]
    Body(#[from] node_http::BodyError),
    /// The command cannot be run.
    #[error("cannot run {program:?} on this machine")]
    Program {
        /// The program.
        program: String,
        /// The cause.
        source: std::io::Error,
    },
    /// The jq filter failed on the answer.
    #[error("the filter of {request:?} failed: {problem}")]
    Filter {
        /// The request.
        request: String,
        /// The reason.
        problem: String,
    },
    /// The deadline passed.
    #[error("no answer within {0:?}")]
    TimedOut(Duration),
}

/// The client of one node.
#[derive(Clone)]
pub struct NodeClient {
    node: NodeHandle,
    pub(crate) file: Arc<AppFile>,
    http: Client,
}

impl NodeClient {
    /// The client of `node`, which runs the application of `file`.
    pub(crate) fn new(file: Arc<AppFile>, http: Client, node: &NodeHandle) -> Self {
        let node = node.clone();
        Self { node, file, http }
    }

    /// The node as it was when the client was made.
    pub fn node(&self) -> &NodeHandle {
        &self.node
    }

    /// Sends `request`. Its templates can use `variables` in addition to those of the node.
    ///
    /// # Errors
    /// No answer in time. An error status counts as an answer.
    pub async fn send(
        &self,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<Answer, RequestError> {
        let (mut answer, _) = self.send_unfiltered(request, variables, within).await?;
        if let Some(filter) = &request.filter {
            let filtered = filter.apply(&answer.value);
            answer.value = filtered.map_err(|problem| RequestError::Filter {
                request: request.text().to_owned(),
                problem,
            })?;
        }
        Ok(answer)
    }

    /// The answer without the filter of `request`, and the length of its text without stderr.
    pub(crate) async fn send_unfiltered(
        &self,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<(Answer, usize), RequestError> {
        let answer = timeout(within, self.send_without_deadline(request, variables));
        answer.await.map_err(|_| RequestError::TimedOut(within))?
    }

    async fn send_without_deadline(
        &self,
        request: &Request,
        variables: &Variables,
    ) -> Result<(Answer, usize), RequestError> {
        // Most requests have no template, and a workload sends thousands a second.
        let variables = LazyLock::new(|| self.variables(variables));
        let render = |text: &str, escape: Escape| {
            if !text.contains('{') {
                return Ok(text.to_owned());
            }
            let escape = if request.escapes {
                escape
            } else {
                Escape::Nothing
            };
            escape
                .render(text, &variables)
                .map_err(|error| RequestError::Template {
                    request: request.text().to_owned(),
                    problem: template::explain(&error),
                })
        };
        match &request.kind {
            RequestKind::Command(command) => {
                run(&render(command, Escape::Argument)?, &self.file.folder).await
            }
            RequestKind::Http {
                method,
                port,
                path,
                headers,
                body,
            } => {
                let mut builder = self
                    .http
                    .request(method.clone(), self.url(port, &render(path, Escape::Url)?)?);
                for (name, value) in headers {
                    builder = builder.header(name, render(value, Escape::Nothing)?);
                }
                builder = match &self.node.credential {
                    None => builder,
                    Some(Credential::Basic { user, password }) => {
                        builder.basic_auth(user, Some(password.expose()))
                    }
                    Some(Credential::Bearer(token)) => builder.bearer_auth(token.expose()),
                };
                if let Some(body) = body {
                    let has_type = headers
                        .keys()
                        .any(|name| name.eq_ignore_ascii_case("content-type"));
                    if !has_type {
                        builder = builder.header(CONTENT_TYPE, "application/json");
                    }
                    builder = builder.body(render(body, Escape::of_body(body, headers))?);
                }
                let answer = fetch(builder).await?;
                let length = answer.text.len();
                Ok((answer, length))
            }
        }
    }

    pub(crate) fn variables(&self, more: &Variables) -> Variables {
        let mut variables = self
            .file
            .variables(Some(self.node.name()), &Variables::new());
        variables.insert("node".to_owned(), template::of_handle(&self.node));
        variables.extend(more.clone());
        variables
    }

    fn url(&self, port: &str, path: &str) -> Result<Url, RequestError> {
        let Some(endpoint) = self.node.endpoint(port) else {
            let known = self.node.endpoints.iter();
            let known: Vec<&str> = known.map(|endpoint| endpoint.name().as_str()).collect();
            return Err(RequestError::UnknownPort {
                port: port.to_owned(),
                known: known.join(", "),
            });
        };
        let base = endpoint.url().expose();
        if base.scheme().starts_with("http") {
            return Ok(endpoint.url().at(path).expose());
        }
        // A feature may send HTTP to a port that the file does not use for HTTP.
        let url = Url::parse(&format!("http://{}{path}", endpoint.address()));
        url.map_err(|_| RequestError::InvalidPath(path.to_owned()))
    }
}

async fn fetch(builder: reqwest::RequestBuilder) -> Result<Answer, RequestError> {
    let response = builder.send().await;
    let response = response.map_err(|error| RequestError::Http(error.into()))?;
    let status = response.status();
    let body = node_http::body(response, BYTES_MAX).await?;
    let text = String::from_utf8_lossy(&body).into_owned();
    Ok(Answer {
        status: status.as_u16().into(),
        is_success: status.is_success(),
        value: serde_json::from_str(&text).unwrap_or_else(|_| text.as_str().into()),
        text,
    })
}

/// Runs a command; returns its answer and the length of its stdout. Program paths are relative to `folder`.
async fn run(command: &str, folder: &Path) -> Result<(Answer, usize), RequestError> {
    let mut words = escape::words(command).into_iter();
    let program = words.next().unwrap_or_default();
    let failed = |source| RequestError::Program {
        program: program.clone(),
        source,
    };
    let mut child = Command::new(program_path(folder, &program))
        .args(words)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(failed)?;
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    let limit = BYTES_MAX as u64;
    let out = child.stdout.take().expect("it is piped");
    let err = child.stderr.take().expect("it is piped");
    let (mut out, mut err) = (out.take(limit), err.take(limit));
    let (out, err) = tokio::join!(out.read_to_end(&mut output), err.read_to_end(&mut errors));
    out.and(err).map_err(failed)?;
    let status = child.wait().await.map_err(failed)?;
    let output = String::from_utf8_lossy(&output);
    let errors = String::from_utf8_lossy(&errors);
    let answer = Answer {
        // Ended by a signal.
        status: status.code().unwrap_or(-1),
        is_success: status.success(),
        value: parse_output(&output),
        text: format!("{output}{errors}"),
    };
    Ok((answer, output.len()))
}

/// The status and the shortened body.
impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match &self.value {
            Value::String(_) => self.text.trim().to_owned(),
            json => json.to_string(),
        };
        let text = shortened(&text, SHOWN_CHARS_MAX);
        write!(f, "{}: {}", self.status, readable::text(&text))
    }
}

/// The first `chars_max` characters of `text`, with a mark if there are more.
pub(crate) fn shortened(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{} ..", &text[..end]),
        None => text.to_owned(),
    }
}
