//! A request that is sent to one node again and again, as load.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use node_http::Connections;
use trellis_clock::timeout;

use super::{NodeClient, Rendered, RequestError, Resend, Route};
use crate::{
    data::template::Variables,
    request::{
        Request,
        answer::{Answer, Received},
        spelling::Spelling,
    },
};

/// A request whose templates are rendered once. Make a new one when the inventory changes.
pub struct RepeatedRequest {
    client: NodeClient,
    request: Arc<Request>,
    connections: Arc<Connections>,
    rendered: OnceLock<Rendered>,
}

/// An answer that has arrived. The time that it takes to read it is not the node's.
pub struct Unread<'a> {
    spelling: &'a Spelling,
    written: &'a Request,
    /// Its form for the kind of the node.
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
        let route = Route {
            connections: Some(&self.connections),
            resend: Resend::AsLoad,
        };
        let received = client
            .send_rendered(request, rendered, route, within)
            .await?;
        Ok(Unread {
            spelling: &client.cluster.reader.spelling,
            written: &self.request,
            request,
            received,
        })
    }
}

impl Unread<'_> {
    /// The answer. A success has a value only if the request has a filter. An error of JSON-RPC is no success.
    ///
    /// # Errors
    /// A success with broken JSON, or on which the filter does not begin `within` this time, fails, or gives `false`, `null` or nothing.
    pub async fn read(self, within: Duration) -> Result<Answer, RequestError> {
        let received = self.received;
        if received.is_plain_success(self.request) {
            return Ok(received.answer);
        }
        let _turn = match &self.request.filter {
            Some(filter) => {
                let turn = timeout(within, filter.turns.acquire()).await;
                turn.map_err(|_| RequestError::FilterBusy(within))?.ok()
            }
            None => None,
        };
        Box::pin(
            self.spelling
                .learn_from(self.written, self.request, &received, within),
        )
        .await;
        let answer = Box::pin(received.read(self.request, within)).await?;
        if answer.is_success && !self.request.confirms(&answer) {
            return Err(RequestError::Filter {
                request: self.request.text().to_owned(),
                problem: format!("it gives false, null or nothing for the answer {answer}"),
            });
        }
        Ok(answer)
    }
}
