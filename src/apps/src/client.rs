//! Sends HTTP requests to one node, and runs local commands against it.

mod command;
mod shown;
#[cfg(test)]
mod tests;

use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};

use futures::future::BoxFuture;
use node_http::RateLimit;
use opaque::Opaque;
use reqwest::{
    Client, Method, RequestBuilder,
    header::{CONTENT_LENGTH, CONTENT_TYPE},
};
use thiserror::Error;
use tokio::time::timeout;
use trellis_domain::{Credential, NodeHandle};
use url::Url;

use crate::answer::Answer;
use crate::{
    AppFile, KeyConnection,
    answer::{BYTES_MAX, Received},
    cluster::ClusterState,
    data,
    escape::{self, Escape},
    file::LEADER,
    request::{HTTP, METRICS, Request, RequestKind},
    template::{self, Variables},
    tls::TlsSource,
};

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
    /// The answer exceeds a limit, or cannot be decoded.
    #[error("cannot read the answer with status {status}: {problem}")]
    Unreadable {
        /// The status of the response, or the exit code.
        status: i32,
        /// The reason.
        problem: String,
    },
    /// The command wrote too much, and was ended.
    #[error("the output of {program:?} is larger than the limit of {bytes_max} bytes")]
    OutputTooLarge {
        /// The program.
        program: String,
        /// The limit.
        bytes_max: usize,
    },
    /// The command has no words.
    #[error("{0:?} is empty or has an unclosed quote")]
    InvalidCommand(String),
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
    /// The kind of the node does not have this watch or named request.
    #[error("its kind does not have {0}")]
    OtherKind(String),
    /// The deadline passed.
    #[error("no answer within {0:?}")]
    TimedOut(Duration),
}

/// The client of one node.
#[derive(Clone)]
pub struct NodeClient {
    node: NodeHandle,
    /// The file of its kind.
    pub(crate) file: Opaque<Arc<AppFile>>,
    cluster: Arc<ClusterState>,
    http: Opaque<Client>,
    pub(crate) connection: Option<KeyConnection>,
    /// Notes the pauses that the node asks for.
    pub(crate) rate_limit: Option<Arc<RateLimit>>,
}

impl NodeClient {
    /// The client of `node`, which runs the application of `file` in `cluster`.
    pub(crate) fn new(
        file: &Arc<AppFile>,
        cluster: Arc<ClusterState>,
        http: &Opaque<Client>,
        node: &NodeHandle,
    ) -> Self {
        // Borrowed nodes do not know a generated authority.
        let is_given = matches!(file.tls, Some(TlsSource::Given { .. }));
        let tls = (is_given || node.is_managed()).then(|| cluster.tls().ok().flatten());
        Self {
            http: tls.flatten().map_or(http, |tls| &tls.http).clone(),
            node: node.clone(),
            file: Opaque::new(Arc::clone(file.of_kind(node.kind.as_ref()))),
            cluster,
            connection: None,
            rate_limit: None,
        }
    }

    /// Whether the kind of its node has `[client]` or `roles.leader`, and so counts in the steps about keys and leaders.
    pub fn is_replica(&self) -> bool {
        self.file.client.is_some() || self.file.roles.contains_key(LEADER)
    }

    /// `request` as it is sent to this node, for messages. The path of a request stays a template, because it may have a secret.
    pub fn rendered(&self, request: &Request, variables: &Variables) -> String {
        let request = self.own(request).unwrap_or(request);
        let RequestKind::Command(command) = &request.kind else {
            return request.text().to_owned();
        };
        let escape = escaping(request, Escape::Argument);
        match escape.render(command, &self.variables(variables)) {
            Ok(command) => format!("run {}", escape::joined(&escape::words(&command))),
            Err(_) => request.text().to_owned(),
        }
    }

    /// The program and the arguments of `command` for this node.
    pub(crate) fn words(&self, command: &Request) -> Result<Vec<String>, String> {
        let text = command.templates()[0];
        let rendered = Escape::Argument.render(text, &self.variables(&Variables::new()));
        let failed = |error| format!("cannot render {text:?}: {}", template::explain(&error));
        Ok(escape::words(&rendered.map_err(failed)?))
    }

    /// The form of `request` for the kind of its node.
    fn own<'a>(&self, request: &'a Request) -> Result<&'a Request, RequestError> {
        let own = request.for_kind(self.node.kind.as_ref());
        own.map_err(|name| RequestError::OtherKind(name.to_owned()))
    }

    /// The node as it was when the client was made.
    pub fn node(&self) -> &NodeHandle {
        &self.node
    }

    /// Sends `request`. Its templates can use `variables` in addition to those of the node.
    ///
    /// The node has the time `within` to answer, unless the file sets a limit for the request. A filter then has that time again, more for a large answer, and 10 seconds at most.
    ///
    /// # Errors
    /// No answer in time, or one that cannot be read. An error status counts as an answer.
    pub async fn send(
        &self,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<Answer, RequestError> {
        let (answer, _) = self
            .send_noting_redirect(request, variables, within)
            .await?;
        Ok(answer)
    }

    /// Like [`NodeClient::send`]; also returns whether the answer is that to a followed redirect.
    ///
    /// # Errors
    /// No answer in time, or one that cannot be read.
    pub async fn send_noting_redirect(
        &self,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<(Answer, bool), RequestError> {
        let request = self.own(request)?;
        let received = self.send_unfiltered(request, variables, within).await?;
        let was_redirected = received.was_redirected;
        Ok((received.read(request, within).await?, was_redirected))
    }

    /// The answer, before it is parsed or filtered.
    pub(crate) async fn send_unfiltered(
        &self,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<Received, RequestError> {
        let within = request.answer_within.unwrap_or(within);
        // Boxed, because the future is large: callers would copy it, and the compiler would check it again for each.
        let answer: BoxFuture<_> = Box::pin(self.send_without_deadline(request, variables));
        let answer = timeout(within, answer);
        answer.await.map_err(|_| RequestError::TimedOut(within))?
    }

    async fn send_without_deadline(
        &self,
        request: &Request,
        variables: &Variables,
    ) -> Result<Received, RequestError> {
        // Most requests have no template, and a workload sends thousands a second.
        let all = LazyLock::new(|| self.variables(variables));
        let render = |text: &str, escape: Escape| {
            let escape = escaping(request, escape);
            if let Some(text) = escape.insert_operands(text, variables) {
                return Ok(text);
            }
            escape
                .render(text, &all)
                .map_err(|error| RequestError::Template {
                    request: request.text().to_owned(),
                    problem: template::explain(&error),
                })
        };
        match &request.kind {
            RequestKind::Command(command) => {
                let input = request.input.as_ref().map(|it| render(it, Escape::Nothing));
                let input = input.transpose()?.map(|it| data::fill_text(&it));
                let command = render(command, Escape::Argument)?;
                command::run(&command, input, &self.file.folder).await
            }
            RequestKind::Http {
                method,
                port,
                path,
                headers,
                body,
            } => {
                let port = if request.finds_metrics_port {
                    self.metrics_port()
                } else {
                    port
                };
                let path = data::fill_path(&render(path, Escape::Url)?);
                let url = self.url(port, &path.map_err(RequestError::InvalidPath)?)?;
                let mut builder = self.http.request(method.clone(), url);
                for (name, value) in headers {
                    builder =
                        builder.header(name, data::fill_text(&render(value, Escape::Nothing)?));
                }
                builder = match &self.node.credential {
                    None => builder,
                    Some(Credential::Basic { user, password }) => {
                        builder.basic_auth(user, Some(password.expose()))
                    }
                    Some(Credential::Bearer(token)) => builder.bearer_auth(token.expose()),
                };
                let has = |header: &str| headers.keys().any(|it| it.eq_ignore_ascii_case(header));
                let body = body
                    .as_ref()
                    .map(|it| render(it, Escape::of_body(it, headers)));
                let body = body.transpose()?.map(|it| data::fill_body(it, headers));
                // Strict servers refuse these methods without a length (RFC 9110, 8.6).
                let expects_body = matches!(*method, Method::POST | Method::PUT | Method::PATCH);
                let is_empty = body.as_ref().is_none_or(String::is_empty);
                if expects_body && is_empty && !has("content-length") {
                    builder = builder.header(CONTENT_LENGTH, 0);
                }
                if let Some(body) = body {
                    if !has("content-type") {
                        builder = builder.header(CONTENT_TYPE, "application/json");
                    }
                    builder = builder.body(body);
                }
                let rate_limit = self.rate_limit.as_deref();
                let received = fetch(builder, request.follows_redirects, rate_limit).await?;
                if request.rpc.is_some() {
                    received.unwrap_rpc()
                } else {
                    Ok(received)
                }
            }
        }
    }

    /// An external node may be known by its port `http` alone.
    fn metrics_port(&self) -> &'static str {
        match self.node.endpoint(METRICS) {
            Some(port) if port.url().expose().scheme() != "udp" => METRICS,
            _ => HTTP,
        }
    }

    pub(crate) fn variables(&self, more: &Variables) -> Variables {
        let mut variables = self
            .file
            .variables(Some(self.node.name()), &Variables::new());
        variables.extend(self.cluster.shared_variables());
        variables.insert("node".to_owned(), self.cluster.node_variable(&self.node));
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
        let url = endpoint.url().at(path).expose();
        if url.scheme().starts_with("http") {
            return Ok(url);
        }
        // A feature may send HTTP to a port that the file does not use for HTTP.
        let url = Url::parse(&format!("http://{}{path}", endpoint.address()));
        url.map_err(|_| RequestError::InvalidPath(path.to_owned()))
    }
}

fn escaping(request: &Request, escape: Escape) -> Escape {
    if request.escapes {
        escape
    } else {
        Escape::Nothing
    }
}

async fn fetch(
    builder: RequestBuilder,
    follows_redirects: bool,
    rate_limit: Option<&RateLimit>,
) -> Result<Received, RequestError> {
    let failed = |error: reqwest::Error| RequestError::Http(error.into());
    let (client, request) = builder.build_split();
    let request = request.map_err(failed)?;
    let url = request.url().clone();
    let response = if follows_redirects {
        client.execute(request).await
    } else {
        node_http::without_redirects(client.execute(request)).await
    };
    let response = response.map_err(failed)?;
    let (status, was_redirected) = (response.status(), *response.url() != url);
    if let Some(rate_limit) = rate_limit {
        rate_limit.record(status, response.headers());
    }
    let content_type = response.headers().get(CONTENT_TYPE).cloned();
    let content_type = content_type.as_ref().and_then(|it| it.to_str().ok());
    let body = node_http::body(response, BYTES_MAX).await?;
    Ok(Received::of_response(
        status,
        content_type.unwrap_or_default(),
        &body,
        was_redirected,
    ))
}
