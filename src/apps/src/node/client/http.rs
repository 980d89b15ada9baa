//! Builds the HTTP requests of a node.

use reqwest::{
    Method,
    header::{AUTHORIZATION, CONNECTION, CONTENT_LENGTH, CONTENT_TYPE},
};
use trellis_domain::Credential;
use trellis_requests::{
    Body, Destination, Escape, FORM, Filled, HTTP, JSON, METRICS, Request, RequestKind, data, grpc,
};
use url::{Url, form_urlencoded};

use super::{NodeClient, RequestError};

impl NodeClient {
    /// `request` for this node, with each of its templates passed through `render`.
    pub(super) fn http_request(
        &self,
        request: &Request,
        render: &dyn Fn(&str, Escape) -> Result<String, RequestError>,
    ) -> Result<reqwest::Request, RequestError> {
        let Destination {
            port,
            path,
            headers,
            ..
        } = request
            .kind
            .destination()
            .expect("the caller runs commands");
        let method = match &request.kind {
            RequestKind::Http { method, .. } => method,
            RequestKind::WebSocket { .. } => &Method::GET,
            _ => &Method::POST,
        };
        let body = request.kind.body();
        let port = if request.finds_metrics_port {
            self.port_or_http(METRICS)
        } else if port == grpc::PORT && request.is_grpc() {
            self.port_or_http(grpc::PORT)
        } else {
            port
        };
        let path = Filled::from_template(&render(path, Escape::Url)?).path();
        let mut url = self.url(port, &path.map_err(RequestError::InvalidPath)?)?;
        let plain = |text: &str| render(text, Escape::Nothing).map(|it| data::fill_text(&it));
        let mut encoded = match body.as_deref() {
            Some(Body::Payload(payload)) => Some(payload.encode(plain)?),
            _ => None,
        };
        // As in a browser, the fields of such a form are the query.
        let has_no_body = matches!(*method, Method::GET | Method::HEAD);
        if let Some((_, fields)) = encoded.take_if(|(kind, _)| has_no_body && kind == FORM) {
            url.query_pairs_mut()
                .extend_pairs(form_urlencoded::parse(&fields));
        }
        let mut builder = self.http.request(method.clone(), url);
        builder = match &self.node.credential {
            None => builder,
            Some(Credential::Basic { user, password }) => {
                builder.basic_auth(user, Some(password.expose()))
            }
            Some(Credential::Bearer(token)) => node_http::with_bearer(builder, token.expose()),
        };
        for (name, value) in headers {
            // As text, a value could only be ASCII.
            builder = builder.header(
                name,
                data::fill_text(&render(value, Escape::Nothing)?).as_bytes(),
            );
        }
        let has = |header: &str| headers.keys().any(|it| it.eq_ignore_ascii_case(header));
        let body = match body.as_deref() {
            Some(Body::Text(template)) => {
                let text = render(template, Escape::of_body(template, headers))?;
                Some((
                    None,
                    Filled::from_template(&text).body(headers).into_bytes(),
                ))
            }
            Some(Body::Binary {
                template,
                is_base64,
            }) => Some((None, Body::decode_binary(&plain(template)?, *is_base64)?)),
            Some(Body::Payload(_)) | None => {
                encoded.map(|(content_type, bytes)| (Some(content_type), bytes))
            }
        };
        // Strict servers refuse these methods without a length (RFC 9110, 8.6).
        let expects_body = matches!(*method, Method::POST | Method::PUT | Method::PATCH);
        let is_empty = body.as_ref().is_none_or(|(_, bytes)| bytes.is_empty());
        if expects_body && is_empty && !has("content-length") {
            builder = builder.header(CONTENT_LENGTH, 0);
        }
        if let Some((content_type, body)) = body {
            if !has("content-type") {
                builder = builder.header(CONTENT_TYPE, content_type.as_deref().unwrap_or(JSON));
            }
            builder = builder.body(body);
        }
        let mut http = builder.build().map_err(failed)?;
        // A request has one. That of the user comes last, after those of the URL and of the node.
        let mut credentials = http.headers().get_all(AUTHORIZATION).iter();
        if let Some(last) = credentials.next_back().cloned() {
            http.headers_mut().insert(AUTHORIZATION, last);
        }
        request.set_cookies(&self.node, &mut http);
        Ok(http)
    }

    /// A request of Trellis itself, without the templates and the rules of a step.
    pub(in crate::node) fn bare_request(
        &self,
        method: Method,
        port: &str,
        path: &str,
    ) -> Result<reqwest::RequestBuilder, RequestError> {
        let request = self.http.request(method, self.url(port, path)?);
        // A kept connection may be that to an earlier start of the node.
        Ok(request.header(CONNECTION, "close"))
    }

    /// An external node may be known by its port `http` alone.
    fn port_or_http(&self, name: &'static str) -> &'static str {
        match self.node.endpoint(name) {
            Some(port) if port.url().expose().scheme() != "udp" => name,
            _ => HTTP,
        }
    }

    fn url(&self, port: &str, path: &str) -> Result<Url, RequestError> {
        let Some(endpoint) = self.node.endpoint(port) else {
            let known = self.node.endpoints.iter();
            let known: Vec<&str> = known
                .filter(|endpoint| !endpoint.is_placeholder())
                .map(|endpoint| endpoint.name().as_str())
                .collect();
            return Err(RequestError::UnknownPort {
                port: port.to_owned(),
                known: if known.is_empty() {
                    "none".to_owned()
                } else {
                    known.join(", ")
                },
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

pub(super) fn failed(error: reqwest::Error) -> RequestError {
    RequestError::Http(error.into())
}
