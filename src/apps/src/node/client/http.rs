//! Builds the HTTP requests of a node, and sends them.

use futures::future::BoxFuture;
use node_http::{Connections, SendError};
use reqwest::{
    Method,
    header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderMap},
};
use trellis_domain::Credential;
use url::Url;

use super::{NodeClient, RequestError, redirect};
use crate::{
    data::{self, escape::Escape, text::BYTES_MAX},
    request::{HTTP, METRICS, Request, RequestKind, answer::Received},
};

impl NodeClient {
    /// `request` for this node, with each of its templates passed through `render`.
    pub(super) fn http_request(
        &self,
        request: &Request,
        render: &dyn Fn(&str, Escape) -> Result<String, RequestError>,
    ) -> Result<reqwest::Request, RequestError> {
        let RequestKind::Http {
            method,
            port,
            path,
            headers,
            body,
        } = &request.kind
        else {
            unreachable!("the caller runs commands")
        };
        let port = if request.finds_metrics_port {
            self.metrics_port()
        } else {
            port
        };
        let path = data::fill_path(&render(path, Escape::Url)?);
        let url = self.url(port, &path.map_err(RequestError::InvalidPath)?)?;
        let mut builder = self.http.request(method.clone(), url);
        for (name, value) in headers {
            builder = builder.header(name, data::fill_text(&render(value, Escape::Nothing)?));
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
        builder.build().map_err(failed)
    }

    /// Sends `http`, the rendered form of `request`: on one of `connections` if its address allows that, else by the client.
    pub(super) async fn fetch(
        &self,
        request: &Request,
        http: &reqwest::Request,
        connections: Option<&Connections>,
    ) -> Result<Received, RequestError> {
        let mut redirect = None;
        if let Some(connections) = connections.filter(|_| !self.has_custom_http)
            && let Some(address) = Connections::address_of(http.url())
        {
            let response = connections.send(address, http, BYTES_MAX).await;
            let (head, body) = response.map_err(unanswered)?.into_parts();
            redirect = node_http::followed_redirect(http.url(), head.status, &head.headers);
            if redirect.is_none() || !request.follows_redirects {
                let content_type = content_type(&head.headers);
                let mut received = Received::of_response(head.status, content_type, &body, false);
                received.location = redirect::location(http.url(), head.status, &head.headers);
                received.headers = head.headers;
                return Ok(received);
            }
        }
        // Boxed, so that the other way does not pay for its size.
        let fetched: BoxFuture<_> = Box::pin(self.fetch_by_client(request, http, redirect));
        fetched.await
    }

    async fn fetch_by_client(
        &self,
        request: &Request,
        http: &reqwest::Request,
        redirect: Option<Url>,
    ) -> Result<Received, RequestError> {
        let mut copy = http.try_clone().expect("the body is a text");
        if let Some(url) = redirect {
            *copy.url_mut() = url;
        }
        let response = if request.follows_redirects {
            self.http.execute(copy).await
        } else {
            node_http::without_redirects(self.http.execute(copy)).await
        };
        let response = response.map_err(failed)?;
        let (status, was_redirected) = (response.status(), response.url() != http.url());
        if let Some(rate_limit) = &self.rate_limit {
            rate_limit.record(status, response.headers());
        }
        let headers = response.headers().clone();
        let location = redirect::location(response.url(), status, &headers);
        let body = node_http::body(response, BYTES_MAX).await?;
        let mut received =
            Received::of_response(status, content_type(&headers), &body, was_redirected);
        (received.location, received.headers) = (location, headers);
        Ok(received)
    }

    /// An external node may be known by its port `http` alone.
    fn metrics_port(&self) -> &'static str {
        match self.node.endpoint(METRICS) {
            Some(port) if port.url().expose().scheme() != "udp" => METRICS,
            _ => HTTP,
        }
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

fn content_type(headers: &HeaderMap) -> &str {
    let value = headers.get(CONTENT_TYPE);
    value.and_then(|it| it.to_str().ok()).unwrap_or_default()
}

fn failed(error: reqwest::Error) -> RequestError {
    RequestError::Http(error.into())
}

fn unanswered(error: SendError) -> RequestError {
    match error {
        SendError::Http(error) => RequestError::Http(error),
        SendError::Body(error) => RequestError::Body(error),
    }
}
