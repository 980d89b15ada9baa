//! A request that is sent to one node again and again, as load.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use node_http::Connections;
use trellis_clock::timeout;

use super::{
    NodeClient, Rendered, RequestError, Resend, Route,
    varying::{Varying, is_varying},
};
use crate::{
    data::template::Variables,
    request::{
        Request,
        answer::{Answer, Received},
        pages::announces_outage,
        spelling::Spelling,
    },
};

/// A request whose templates are rendered once, unless they use `sequence`. Make a new one when the inventory changes.
pub struct RepeatedRequest {
    client: NodeClient,
    request: Arc<Request>,
    connections: Arc<Connections>,
    prepared: OnceLock<Prepared>,
}

enum Prepared {
    Constant(Rendered),
    Varying(Varying),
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
            prepared: OnceLock::new(),
        }
    }

    /// The client of its node.
    pub fn client(&self) -> &NodeClient {
        &self.client
    }

    /// Whether it uses `sequence`.
    pub fn is_varying(&self) -> bool {
        self.client.own(&self.request).is_ok_and(is_varying)
    }

    /// Whether `answer` is a page among other answers, and may be right for its value of `sequence`.
    pub fn is_ambiguous(&self, answer: &Answer) -> bool {
        answer.is_served_page()
            && self.client.own(&self.request).is_ok_and(|it| {
                is_varying(it)
                    && it.filter.is_none()
                    && it.expected.is_none_or(|status| status == answer.status)
                    && !announces_outage(&answer.text, it.text())
            })
    }

    /// Sends it once more.
    ///
    /// # Errors
    /// No answer `within` this time, or the limit that the file sets.
    pub async fn send(&self, within: Duration) -> Result<Unread<'_>, RequestError> {
        let client = &self.client;
        let request = client.own(&self.request)?;
        let prepared = if let Some(prepared) = self.prepared.get() {
            prepared
        } else {
            let prepared = if is_varying(request) {
                Prepared::Varying(Varying::of(client, request)?)
            } else {
                Prepared::Constant(client.render(request, &Variables::new())?)
            };
            self.prepared.get_or_init(|| prepared)
        };
        let rendered = match prepared {
            Prepared::Constant(rendered) => rendered,
            Prepared::Varying(varying) => &varying.next(client, request)?,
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
        if let Some(expected) = self.request.expected {
            let is_success = received.answer.status == expected;
            // An error in the body of an expected success is still one.
            if !is_success || !matches!(expected, 0 | 200..300) {
                return Ok(Answer {
                    is_success,
                    ..received.answer
                });
            }
        }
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
