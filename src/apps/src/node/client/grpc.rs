//! Calls of gRPC methods: where their schemas come from, and the calls that have one message each way.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use node_http::Connections;
use parking_lot::Mutex;
use trellis_clock::{Instant, timeout};
use trellis_domain::KindName;
use trellis_requests::{
    Received, Request, RequestError, Variables,
    grpc::{self, Method, Target},
};

use super::{NodeClient, Rendered, Route};

/// How much later than the timeout of a request its deadline is. The timeout must expire first, so
/// that a silent node gives no response, rather than the status `DEADLINE_EXCEEDED`.
const DEADLINE_MARGIN: Duration = Duration::from_secs(1);

type ByPath = BTreeMap<String, Arc<dyn Method>>;

/// The methods that a cluster has used, by the kinds of their nodes.
#[derive(Default)]
pub(crate) struct Methods {
    known: Mutex<BTreeMap<Option<KindName>, ByPath>>,
    /// For callers without connections of their own.
    connections: Connections,
}

impl NodeClient {
    /// Whether `request` calls a gRPC method that is a stream. The node has the time `within` to describe it.
    ///
    /// # Errors
    /// Another request, or a method whose schema cannot be found.
    #[doc(hidden)]
    pub async fn calls_stream(
        &self,
        request: &Request,
        within: Duration,
    ) -> Result<bool, RequestError> {
        let Rendered::Http(http) = self.render(self.own(request)?, &Variables::new())? else {
            return Ok(false);
        };
        let found = timeout(within, self.method(&http)).await;
        let method = found.map_err(|_| RequestError::TimedOut(within))??;
        Ok(method.takes_stream() || method.gives_stream())
    }

    /// The method that `http` calls, from `protos` or else from the node.
    pub(super) async fn method(
        &self,
        http: &reqwest::Request,
    ) -> Result<Arc<dyn Method>, RequestError> {
        let methods = &self.cluster.methods.known;
        let path = http.url().path();
        if let Some(known) = methods
            .lock()
            .get(&self.node.kind)
            .and_then(|it| it.get(path))
        {
            return Ok(Arc::clone(known));
        }
        let declared = self.file.protos.as_ref().map(|it| it.method(path));
        let method = match declared.transpose()?.flatten() {
            Some(method) => method,
            None => grpc::client()?.reflect(self.target(http, None)).await?,
        };
        let mut methods = methods.lock();
        let of_kind = methods.entry(self.node.kind.clone()).or_default();
        of_kind.insert(path.to_owned(), Arc::clone(&method));
        Ok(method)
    }

    pub(super) fn target<'a>(
        &'a self,
        http: &'a reqwest::Request,
        connections: Option<&'a Connections>,
    ) -> Target<'a> {
        Target {
            request: http,
            tls: self.private_tls().map(|it| &*it.config),
            connections: connections.unwrap_or(&self.cluster.methods.connections),
        }
    }

    /// Sends the body of `http` as the one message of a call. The caller gives up after `timeout`.
    pub(super) async fn call_method(
        &self,
        http: &reqwest::Request,
        route: Route<'_>,
        timeout: Duration,
    ) -> Result<Received, RequestError> {
        let method = self.method(http).await?;
        if method.takes_stream() || method.gives_stream() {
            return Err(RequestError::NoStep);
        }
        let own = node_http::needs_new_connection().then(Connections::default);
        let target = self.target(http, own.as_ref().or(route.connections));
        let body = http.body().and_then(|it| it.as_bytes());
        let json = String::from_utf8_lossy(body.unwrap_or(b"{}"));
        let message = method.encode(target, &json).await?;

        let deadline = timeout.saturating_add(DEADLINE_MARGIN);
        let sent = Instant::now();
        let received = method.call(target, message, deadline).await?;
        // On a busy machine, the timeout may not be noticed until the node has reacted to the
        // deadline. That reaction is not an error of the node.
        if !received.answer.is_success && sent.elapsed() >= deadline {
            return Err(RequestError::TimedOut(timeout));
        }
        Ok(received)
    }
}
