//! The exchange of an HTTP request with a node. It owns redirects, repeats and limits; a transport only moves one request and its response.

use std::sync::Arc;

use futures::future::BoxFuture;
use node_http::{Connections, OpenResponse, SendError, accept_gzip, client_instead_of};
use readable::conceal_all_of;
use reqwest::{StatusCode, Upgraded, header::HeaderMap};
use trellis_requests::{
    BYTES_MAX, Received, Request, conceal_quoted, cookies_in, messages::has_events,
};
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

/// Which responses are handed to the caller as soon as their head has arrived.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeepOpen {
    Nothing,
    /// Server-sent events, which only the head of the response reveals.
    Events,
    /// Any successful response, because the request is declared as a stream.
    Success,
    /// A connection that the node switches to another protocol.
    Upgrade,
}

/// The result of an exchange. `T` is a response that has been read to its end.
pub(super) enum Reply<T = Box<Received>> {
    Whole(T),
    Open(Box<OpenResponse>),
    Upgraded(Box<(HeaderMap, Upgraded)>),
}

struct WholeResponse {
    status: StatusCode,
    headers: HeaderMap,
    body: Vec<u8>,
    trailers: HeaderMap,
}

impl KeepOpen {
    fn applies_to(self, response: &OpenResponse) -> bool {
        match self {
            Self::Nothing => false,
            Self::Events => has_events(&response.headers) && !response.status.is_redirection(),
            // A page in place of a WebSocket may never end.
            Self::Success | Self::Upgrade => response.status.is_success(),
        }
    }
}

impl NodeClient {
    /// Sends `http`, the rendered form of `request`, and reads the whole response.
    pub(super) async fn exchange_whole(
        &self,
        request: &Request,
        http: &reqwest::Request,
        route: Route<'_>,
    ) -> Result<Received, RequestError> {
        match self
            .exchange(request, http, route, KeepOpen::Nothing)
            .await?
        {
            Reply::Whole(received) => Ok(*received),
            Reply::Open(_) | Reply::Upgraded(_) => unreachable!("no response is kept open"),
        }
    }

    /// Sends `http`, the rendered form of `request`. Every request and every stream begins here.
    pub(super) async fn exchange(
        &self,
        request: &Request,
        http: &reqwest::Request,
        route: Route<'_>,
        keep_open: KeepOpen,
    ) -> Result<Reply, RequestError> {
        let mut redirected = None;
        let mut redirects = 0;
        loop {
            let current: &reqwest::Request = redirected.as_deref().unwrap_or(http);
            let reply = self.deliver(current, route, keep_open).await?;

            let url = current.url();
            if let Some(jar) = request
                .kind
                .destination()
                .and_then(|to| to.cookies.as_ref())
            {
                let headers = match &reply {
                    Reply::Whole(response) => &response.headers,
                    Reply::Open(response) => &response.headers,
                    Reply::Upgraded(upgraded) => &upgraded.0,
                };
                jar.store(&self.node, url, headers);
            }
            let WholeResponse {
                status,
                headers,
                body,
                trailers,
            } = match reply {
                Reply::Whole(response) => response,
                Reply::Open(response) => return Ok(Reply::Open(response)),
                Reply::Upgraded(upgraded) => return Ok(Reply::Upgraded(upgraded)),
            };
            if request.follows_redirects()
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
            received.add_trailers(&trailers);
            received.was_redirected = url != http.url();
            received.location = location;
            if matches!(route.resend, Resend::AsLoad) {
                cookies_in(&received.headers).for_each(|it| conceal_all_of(it.name()));
            } else {
                conceal_quoted(&received.headers, &received.answer.text);
                received.target = Some(url[Position::BeforePath..Position::AfterQuery].to_owned());
            }
            return Ok(Reply::Whole(Box::new(received)));
        }
    }

    async fn deliver(
        &self,
        http: &reqwest::Request,
        route: Route<'_>,
        keep_open: KeepOpen,
    ) -> Result<Reply<WholeResponse>, RequestError> {
        let kept = route.connections.zip(Connections::address_of(http.url()));
        let mut is_first = true;
        loop {
            let sent = if let Some(transport) = &self.transport {
                transport(http).await.map(|(status, headers, body)| {
                    Reply::Whole(WholeResponse {
                        status,
                        headers,
                        body,
                        trailers: HeaderMap::new(),
                    })
                })
            } else if let Some((connections, address)) = kept {
                match connections.send(address, http, BYTES_MAX).await {
                    Ok(response) => read(response, Some(connections), keep_open).await,
                    Err(error) => Err(unanswered(error)),
                }
            } else {
                // Boxed, so that the other way does not pay for its size.
                let sent: BoxFuture<_> = Box::pin(self.by_client(http, route, keep_open));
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

    async fn by_client(
        &self,
        http: &reqwest::Request,
        route: Route<'_>,
        keep_open: KeepOpen,
    ) -> Result<Reply<WholeResponse>, RequestError> {
        let mut outgoing = copy(http);
        if let Some(connections) = route.connections {
            connections.prepare_for_client(&mut outgoing);
        }
        accept_gzip(outgoing.headers_mut());
        let client = match keep_open {
            // A connection of the shared client may be one to an earlier start of the node.
            KeepOpen::Success | KeepOpen::Upgrade => self.another_http_client(),
            _ => client_instead_of(&self.http, || self.another_http_client()),
        };
        let response = node_http::without_redirects(client.execute(outgoing))
            .await
            .map_err(failed)?;
        if keep_open == KeepOpen::Upgrade && response.status() == StatusCode::SWITCHING_PROTOCOLS {
            let headers = response.headers().clone();
            let upgraded = response.upgrade().await.map_err(failed)?;
            return Ok(Reply::Upgraded(Box::new((headers, upgraded))));
        }
        read(OpenResponse::new(response, BYTES_MAX)?, None, keep_open).await
    }
}

/// Reads the body of `response`, unless it is to stay open.
async fn read(
    mut response: OpenResponse,
    connections: Option<&Connections>,
    keep_open: KeepOpen,
) -> Result<Reply<WholeResponse>, RequestError> {
    if keep_open.applies_to(&response) {
        return Ok(Reply::Open(Box::new(response)));
    }
    let body = response.read_to_end().await?;
    Ok(Reply::Whole(WholeResponse {
        status: response.status,
        trailers: std::mem::take(&mut response.trailers),
        headers: match connections {
            Some(connections) => connections.recycle(response),
            None => response.headers,
        },
        body,
    }))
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
