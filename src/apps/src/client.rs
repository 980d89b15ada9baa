//! The client of one node: asks it a question, over HTTP or by a command of this machine.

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
    AppFile, file::program_path,
    request::{Request, RequestKind},
    template::{self, Variables},
    value::shaped,
};

/// The most that is read of an answer.
const BYTES_MAX: usize = 16 << 20;
/// How much of an answer a message shows.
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
    /// The answer as it came, with what a command printed as an error.
    pub text: String,
}

/// Why there is no answer.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The question has a template that cannot be rendered.
    #[error("cannot render {question:?}: {problem}")]
    Template {
        /// The question.
        question: String,
        /// The reason.
        problem: String,
    },
    /// The node has no such port.
    #[error("it has no port {port:?}; known: {known}")]
    NoPort {
        /// The port.
        port: String,
        /// The ports that it has.
        known: String,
    },
    /// A path that does not fit into a URL.
    #[error("{0:?} is not the path of a URL")]
    NoUrl(String),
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
    /// The answer is not what the filter takes.
    #[error("the filter of {question:?} fails: {problem}")]
    Filter {
        /// The question.
        question: String,
        /// The reason.
        problem: String,
    },
    /// It took too long.
    #[error("no answer within {0:?}")]
    TooLate(Duration),
}

/// Asks one node.
#[derive(Clone)]
pub struct NodeClient {
    node: NodeHandle,
    file: Arc<AppFile>,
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

    /// Asks `question`, whose templates can use `names` beside those of the node.
    ///
    /// # Errors
    /// Whatever keeps an answer from coming `within` the time; a status that is an error is an answer.
    pub async fn send(
        &self,
        question: &Request,
        names: &Variables,
        within: Duration,
    ) -> Result<Answer, RequestError> {
        let answer = timeout(within, self.ask_unbounded(question, names));
        let mut answer = answer.await.map_err(|_| RequestError::TooLate(within))??;
        if let Some(filter) = &question.filter {
            let shaped = filter.apply(&answer.value);
            answer.value = shaped.map_err(|problem| RequestError::Filter {
                question: question.text().to_owned(),
                problem,
            })?;
        }
        Ok(answer)
    }

    async fn ask_unbounded(
        &self,
        question: &Request,
        names: &Variables,
    ) -> Result<Answer, RequestError> {
        // Most requests have no template, and a workload sends thousands a second.
        let names = LazyLock::new(|| self.names(names));
        let render = |text: &str| {
            if !text.contains('{') {
                return Ok(text.to_owned());
            }
            template::render(text, &names).map_err(|error| RequestError::Template {
                question: question.text().to_owned(),
                problem: template::explain(&error),
            })
        };
        match &question.ask {
            RequestKind::Command(command) => run(&render(command)?, &self.file.folder).await,
            RequestKind::Http {
                method,
                port,
                path,
                headers,
                body,
            } => {
                let mut builder = self.http.request(method.clone(), self.url(port, &render(path)?)?);
                for (name, value) in headers {
                    builder = builder.header(name, render(value)?);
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
                    builder = builder.body(render(body)?);
                }
                fetch(builder).await
            }
        }
    }

    pub(crate) fn names(&self, more: &Variables) -> Variables {
        let mut names = self.file.names_with(Some(self.node.name()), &Variables::new());
        names.insert("node".to_owned(), template::of_handle(&self.node));
        names.extend(more.clone());
        names
    }

    fn url(&self, port: &str, path: &str) -> Result<Url, RequestError> {
        let Some(endpoint) = self.node.endpoint(port) else {
            let known = self.node.endpoints.iter();
            let known: Vec<&str> = known.map(|endpoint| endpoint.name().as_str()).collect();
            return Err(RequestError::NoPort {
                port: port.to_owned(),
                known: known.join(", "),
            });
        };
        let base = endpoint.url().expose();
        if base.scheme().starts_with("http") {
            return Ok(endpoint.url().at(path).expose());
        }
        // Which ports speak HTTP is the feature's to know.
        let url = Url::parse(&format!("http://{}{path}", endpoint.address()));
        url.map_err(|_| RequestError::NoUrl(path.to_owned()))
    }
}

async fn fetch(builder: reqwest::RequestBuilder) -> Result<Answer, RequestError> {
let response = builder.send().await;
let response = response.map_err(|error| RequestError::Http(error.into()))?;
let status = response.status();
let body = node_http::body(response, BYTES_MAX).await?;
let text = String::from_utf8_lossy(&body).into_owned();
Ok(Answer { status: status.as_u16().into(), is_success: status.is_success(), value: serde_json::from_str(&text).unwrap_or_else(|_| text.as_str().into()), text })
}

/// Runs a command. A path to a program begins at `folder`.
async fn run(command: &str, folder: &Path) -> Result<Answer, RequestError> {
    let mut words = shlex::split(command).unwrap_or_default().into_iter();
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
    Ok(Answer {
        // Ended by a signal.
        status: status.code().unwrap_or(-1),
        is_success: status.success(),
        value: shaped(&output),
        text: format!("{output}{errors}"),
    })
}

/// The status and the answer, for people.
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
