//! A request that is sent to one node again and again, as load.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use node_http::Connections;

use super::{NodeClient, Rendered, RequestError};
use crate::{Answer, Request, Variables, answer::Received};

/// A request whose templates are rendered once. Make a new one when the inventory changes.
pub struct RepeatedRequest {
    client: NodeClient,
    request: Arc<Request>,
    connections: Arc<Connections>,
    rendered: OnceLock<Rendered>,
}

/// An answer that has arrived. The time that it takes to read it is not the node's.
pub struct Unread<'a> {
    request: &'a Request,
    received: Received,
}

impl RepeatedRequest {
    /// `request` for the node of `client`, on `connections` where they can serve it.
    pub fn new(client: NodeClient, request: Arc<Request>, connections: Arc<Connections>) -> Self {
        Self {
            client,
            request,
            connections,
            rendered: OnceLock::new(),
        }
    }

    /// The client of its node.
    pub fn client(&self) -> &NodeClient {
        &self.client
    }

    /// Sends it once more.
    ///
    /// # Errors
    /// No answer `within` this time, or the limit that the file sets.
    pub async fn send(&self, within: Duration) -> Result<Unread<'_>, RequestError> {
        let client = &self.client;
        let request = client.own(&self.request)?;
        let rendered = if let Some(rendered) = self.rendered.get() {
            rendered
        } else {
            let rendered = client.render(request, &Variables::new())?;
            self.rendered.get_or_init(|| rendered)
        };
        let sent = client.send_rendered(request, rendered, Some(&self.connections), within);
        let received = sent.await?;
        Ok(Unread { request, received })
    }
}

impl Unread<'_> {
    /// The answer. A success has a value only if the request has a filter.
    ///
    /// # Errors
    /// A success with broken JSON, or on which the filter fails `within` this time.
    pub async fn read(self, within: Duration) -> Result<Answer, RequestError> {
        if self.received.is_plain_success(self.request) {
            return Ok(self.received.answer);
        }
        Box::pin(self.received.read(self.request, within)).await
    }
}
