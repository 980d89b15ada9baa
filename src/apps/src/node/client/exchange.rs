//! The exchange of an HTTP request with a node. It owns redirects, repeats and limits; a transport only moves one request and its response.

use std::sync::Arc;

use futures::future::BoxFuture;
use node_http::{Connections, SendError, accept_gzip, body_for, client_instead_of};
use readable::conceal_all_of;
use reqwest::{StatusCode, header::HeaderMap};
use trellis_requests::{BYTES_MAX, Received, Request, conceal_quoted, cookies_in};
use url::Position;

use super::{
    NodeClient, RequestError,
    http::failed,
    redirect::{self, REDIRECTS_MAX},
};
use crate::node::tls::ClusterTls;

/// How a request travels.
#[derive(Clone, Copy)]
pub(super) struct Route<'a> {
    /// The faster transport, for the addresses that it can reach.
    pub(super) connections: Option<&'a Connections>,
    pub(super) resend: Resend,
}

/// Whether a request is sent again when the node has closed a kept connection just as it arrived.
#[derive(Clone, Copy)]
pub(super) enum Resend {
    /// A second copy could be a second write or fault, whatever the method.
    Never,
    /// Once, if its method changes nothing.
    IfSafe,
    /// If its method changes nothing, or the node has not read it. Only kept connections can tell such a close from a node that sheds load.
    AsLoad,
}

/// A response as a transport has read it.
type Response = (StatusCode, HeaderMap, Vec<u8>);

/// Replaces both transports, for nodes that exist only in memory.
pub type Transport = Arc<
    dyn Fn(&reqwest::Request) -> BoxFuture<'static, Result<Response, RequestError>> + Send + Sync,
>;

impl NodeClient {
    /// Sends `http`, the rendered form of `request`.
    pub(super) async fn exchange(
        &self,
        request: &Request,
        http: &reqwest::Request,
        route: Route<'_>,
    ) -> Result<Received, RequestError> {
        let mut redirected = None;
        let mut redirects = 0;
        loop {
            let current: &reqwest::Request = redirected.as_deref().unwrap_or(http);
            let (status, headers, body) = self.deliver(current, route).await?;

            let url = current.url();
            if let Some(jar) = &request.cookies {
                jar.store(&self.node, url, &headers);
            }
            if request.follows_redirects
                && redirects < REDIRECTS_MAX
                && let Some(next) = redirect::within_node(url, http, status, &headers)
            {
                let moved = redirected.insert(Box::new(copy(http)));
                *moved.url_mut() = next;
                request.set_cookies(&self.node, moved);
                redirects += 1;
                continue;
            }
            let location = redirect::location(url, status, &headers);
            let mut received = Received::of_response(status, headers, &body);
            received.was_redirected = url != http.url();
            received.location = location;
            if matches!(route.resend, Resend::AsLoad) {
                cookies_in(&received.headers).for_each(|it| conceal_all_of(it.name()));
            } else {
                conceal_quoted(&received.headers, &received.answer.text);
                received.target = Some(url[Position::BeforePath..Position::AfterQuery].to_owned());
            }
            return Ok(received);
        }
    }

    async fn deliver(
        &self,
        http: &reqwest::Request,
        route: Route<'_>,
    ) -> Result<Response, RequestError> {
        let kept = route.connections.zip(Connections::address_of(http.url()));
        let mut is_first = true;
        loop {
            let sent = if let Some(transport) = &self.transport {
                transport(http).await
            } else if let Some((connections, address)) = kept {
                let sent = connections.send(address, http, BYTES_MAX).await;
                sent.map_err(unanswered).map(|response| {
                    let (head, body) = response.into_parts();
                    (head.status, head.headers, body)
                })
            } else {
                // Boxed, so that the other way does not pay for its size.
                let sent: BoxFuture<_> = Box::pin(self.by_client(http, route));
                sent.await
            };
            let may_resend = match route.resend {
                Resend::Never => false,
                Resend::IfSafe => is_first && http.method().is_safe(),
                // Each such error uses up a kept connection.
                Resend::AsLoad => kept.is_some(),
            };
            match sent {
                Err(RequestError::Http(error)) if may_resend && error.is_idle_reset() => {
                    is_first = false;
                }
                sent => return sent,
            }
        }
    }

    /// The certificates of the cluster, if they apply to its node.
    pub(super) fn private_tls(&self) -> Option<&ClusterTls> {
        self.has_private_tls.then(|| self.cluster.tls().ok()?)?
    }

    /// One that has no connection yet.
    fn another_http_client(&self) -> reqwest::Client {
        self.private_tls()
            .map_or_else(node_http::client, |it| it.config.client())
    }

    /// Sends `http` for a response that stays open. The inner error is a whole response with another status than a success.
    pub(super) async fn begin_response(
        &self,
        own: &Request,
        http: reqwest::Request,
    ) -> Result<Result<reqwest::Response, Received>, RequestError> {
        let url = http.url().clone();
        // A kept connection may be that to an earlier start of the node.
        let sent = self.another_http_client().execute(http);
        let response = node_http::without_redirects(sent).await.map_err(failed)?;
        if let Some(jar) = &own.cookies {
            jar.store(&self.node, &url, response.headers());
        }
        let status = response.status();
        if status.is_success() || status == StatusCode::SWITCHING_PROTOCOLS {
            return Ok(Ok(response));
        }
        let headers = response.headers().clone();
        let body = node_http::body(response, BYTES_MAX).await?;
        Ok(Err(Received::of_response(status, headers, &body)))
    }

    async fn by_client(
        &self,
        http: &reqwest::Request,
        route: Route<'_>,
    ) -> Result<Response, RequestError> {
        let mut outgoing = copy(http);
        if let Some(connections) = route.connections {
            connections.prepare_for_client(&mut outgoing);
        }
        accept_gzip(outgoing.headers_mut());
        let sent = client_instead_of(&self.http, || self.another_http_client()).execute(outgoing);
        let response = node_http::without_redirects(sent).await.map_err(failed)?;
        let listener = route.connections.and_then(|it| it.listener.as_ref());
        let status = response.status();
        let headers = response.headers().clone();
        let body = body_for(listener, response, BYTES_MAX).await?;
        Ok((status, headers, body))
    }
}

pub(super) fn copy(http: &reqwest::Request) -> reqwest::Request {
    http.try_clone().expect("the body is a text")
}

fn unanswered(error: SendError) -> RequestError {
    match error {
        SendError::Http(error) => RequestError::Http(error),
        SendError::Body(error) => RequestError::Body(error),
    }
}
