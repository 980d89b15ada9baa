//! Sends requests to one node and reads the answers.

use std::{fmt, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use node_http::{Gateway, Refusal, client_instead_of};
use opaque::Opaque;
use readable::NodeUrl;
use reqwest::{
    Client, Response,
    header::{CONTENT_TYPE, HeaderMap},
};
use trellis_clock::timeout;

use super::config::{HttpAuth, HttpConfig, HttpConfigError};
use crate::error::{SourceError, SourceErrorKind};

/// The largest answer that is read.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// Stands for the empty body of an error.
pub const NO_MESSAGE: &str = "no message";

/// A client for one node. Clones share its connections.
#[derive(Clone)]
pub struct HttpClient(Opaque<Shared>);

struct Shared {
    config: HttpConfig,
    client: Client,
    gateway: Gateway,
}

impl HttpClient {
    /// A client that keeps at most `idle_max` connections open between calls.
    pub fn new(config: HttpConfig, idle_max: usize) -> Result<Self, HttpConfigError> {
        let url = config.url.expose();
        if !url.username().is_empty() || url.password().is_some() {
            return Err(HttpConfigError::CredentialInUrl);
        }
        if !matches!(url.scheme(), "http" | "https") {
            let scheme = url.scheme().to_owned();
            return Err(HttpConfigError::Scheme { scheme });
        }
        if let HttpAuth::Basic { user, password } = &config.auth {
            readable::conceal_basic(user, password);
        }
        let mut headers = HeaderMap::new();
        node_http::accept_gzip(&mut headers);
        let client = node_http::builder()
            .default_headers(headers)
            .pool_max_idle_per_host(idle_max);
        Ok(Self(Opaque::new(Shared {
            client: client.build().expect("the TLS configuration is valid"),
            gateway: Gateway::at(url),
            config,
        })))
    }

    /// How it reaches its node.
    pub fn config(&self) -> &HttpConfig {
        &self.0.config
    }

    /// From now on, it spares its node as it does a public peer.
    pub fn treat_as_public(&self) {
        self.0.gateway.treat_as_public();
    }

    /// The error of the request `call`.
    pub fn error(&self, call: impl Into<String>, kind: SourceErrorKind) -> SourceError {
        SourceError {
            node: Arc::clone(&self.0.config.name),
            call: call.into(),
            kind,
        }
    }

    /// Sends a request to `path`, which may have a query, with a body if there is `json`. Returns the body of a success.
    ///
    /// # Cancel safety
    /// The node may have executed a request that was dropped.
    pub async fn send(
        &self,
        path: &str,
        json: Option<String>,
        within: Duration,
    ) -> Result<Vec<u8>, SourceErrorKind> {
        let turn = self.0.gateway.turn().await;
        turn.map_err(|retry_after| SourceErrorKind::RateLimited { retry_after })?;
        // Boxed, because the future is large: callers would copy it, and the compiler would check it again for each.
        let answer: BoxFuture<_> = Box::pin(async {
            let response = self.response(path, json).await?;
            let status = response.status();
            let headers = response.headers().clone();
            let body = node_http::body(response, ANSWER_BYTES_MAX).await;
            let bytes = body.as_deref().unwrap_or_default();
            match self.0.gateway.classify(status, &headers, bytes) {
                Some(refusal) => Err(refusal.into()),
                None => body.map_err(|error| SourceErrorKind::Body(Arc::new(error))),
            }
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
        let client = client_instead_of(&self.0.client, node_http::client);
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
            HttpAuth::Bearer(token) => node_http::with_bearer(request, token),
        };
        let response = request.send().await;
        response.map_err(|error| SourceErrorKind::Connection(Arc::new(error.into())))
    }
}

impl fmt::Debug for HttpClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("HttpClient").field(&self.0.config).finish()
    }
}

impl From<Refusal> for SourceErrorKind {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Limited(retry_after) => Self::RateLimited { retry_after },
            Refusal::Unauthorised(status) => Self::Unauthorised { status },
            Refusal::Redirected(status, to) => Self::Redirected {
                status,
                to: to.map_or("an unknown address".to_owned(), |it| {
                    NodeUrl::from(it).to_string()
                }),
            },
            Refusal::Error(code, message) if message.is_empty() => Self::Node {
                code,
                message: NO_MESSAGE.to_owned(),
            },
            Refusal::Error(code, message) => Self::Node { code, message },
        }
    }
}
