//! Sends requests to one node and reads the answers.

use std::{fmt, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use node_http::RateLimit;
use opaque::Opaque;
use readable::NodeUrl;
use reqwest::{
    Client, Response,
    header::{CONTENT_TYPE, LOCATION},
};
use trellis_clock::timeout;

use super::config::{HttpAuth, HttpConfig, HttpConfigError};
use crate::error::{SourceError, SourceErrorKind};

/// The largest answer that is read.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// The number of characters of an answer in an error.
const SNIPPET_CHARS: usize = 120;

/// A client for one node. Clones share its connections.
#[derive(Clone)]
pub(crate) struct HttpClient(Opaque<Shared>);

struct Shared {
    config: HttpConfig,
    client: Client,
    rate_limit: Arc<RateLimit>,
}

/// The status and body of an answer. 401, 403 and redirects are errors instead.
pub(crate) struct HttpAnswer {
    pub(crate) status: u16,
    pub(crate) body: Vec<u8>,
}

impl HttpAnswer {
    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// The answer as an error.
    pub(crate) fn failure(&self) -> SourceErrorKind {
        let text = String::from_utf8_lossy(&self.body);
        let message = match text.trim() {
            "" => "no message".to_owned(),
            text => text.chars().take(SNIPPET_CHARS).collect(),
        };
        let code = i64::from(self.status);
        SourceErrorKind::Node { code, message }
    }
}

impl HttpClient {
    /// A client that keeps at most `idle_max` connections open between calls.
    pub(crate) fn new(config: HttpConfig, idle_max: usize) -> Result<Self, HttpConfigError> {
        let url = config.url.expose();
        if !url.username().is_empty() || url.password().is_some() {
            return Err(HttpConfigError::CredentialInUrl);
        }
        if !matches!(url.scheme(), "http" | "https") {
            let scheme = url.scheme().to_owned();
            return Err(HttpConfigError::Scheme { scheme });
        }
        let client = node_http::builder().pool_max_idle_per_host(idle_max);
        Ok(Self(Opaque::new(Shared {
            client: client.build().expect("the TLS configuration is valid"),
            rate_limit: RateLimit::of(url.as_str()),
            config,
        })))
    }

    pub(crate) fn config(&self) -> &HttpConfig {
        &self.0.config
    }

    pub(crate) fn error(&self, call: impl Into<String>, kind: SourceErrorKind) -> SourceError {
        SourceError {
            node: Arc::clone(&self.0.config.name),
            call: call.into(),
            kind,
        }
    }

    /// Sends a request to `path`, which may have a query, with a body if there is `json`.
    ///
    /// # Cancel safety
    /// The node may have executed a request that was dropped.
    pub(crate) async fn send(
        &self,
        path: &str,
        json: Option<String>,
        within: Duration,
    ) -> Result<HttpAnswer, SourceErrorKind> {
        let turn = self.0.rate_limit.turn().await;
        turn.map_err(|retry_after| SourceErrorKind::RateLimited { retry_after })?;
        // Boxed, because the future is large: callers would copy it, and the compiler would check it again for each.
        let answer: BoxFuture<_> = Box::pin(async {
            let response = self.response(path, json).await?;
            let status = response.status().as_u16();
            let body = node_http::body(response, ANSWER_BYTES_MAX).await;
            let body = body.map_err(|error| SourceErrorKind::Body(Arc::new(error)))?;
            Ok(HttpAnswer { status, body })
        });
        let answer = timeout(within, answer).await;
        answer.unwrap_or(Err(SourceErrorKind::TimedOut { within }))
    }

    async fn response(
        &self,
        path: &str,
        json: Option<String>,
    ) -> Result<Response, SourceErrorKind> {
        let url = self.0.config.url.at(path).expose();
        let client = &self.0.client;
        let request = match json {
            Some(json) => client
                .post(url)
                .header(CONTENT_TYPE, "application/json")
                .body(json),
            None => client.get(url),
        };
        let request = match &self.0.config.auth {
            HttpAuth::None => request,
            HttpAuth::Basic { user, password } => request.basic_auth(user, Some(password)),
            HttpAuth::Bearer(token) => request.bearer_auth(token),
        };
        let response = request.send().await;
        let response =
            response.map_err(|error| SourceErrorKind::Connection(Arc::new(error.into())))?;
        let status = response.status();
        if let Some(retry_after) = self.0.rate_limit.record(status, response.headers()) {
            return Err(SourceErrorKind::RateLimited { retry_after });
        }
        match status.as_u16() {
            status @ (401 | 403) => Err(SourceErrorKind::Unauthorised { status }),
            status @ 300..=399 => Err(redirected(status, &response)),
            _ => Ok(response),
        }
    }
}

fn redirected(status: u16, response: &Response) -> SourceErrorKind {
    let location = response.headers().get(LOCATION);
    let to = location.and_then(|to| response.url().join(to.to_str().ok()?).ok());
    let to = to.map(|to| NodeUrl::from(to).to_string());
    let to = to.unwrap_or_else(|| "an unknown address".to_owned());
    SourceErrorKind::Redirected { status, to }
}

impl fmt::Debug for HttpClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("HttpClient").field(&self.0.config).finish()
    }
}
