//! A request that is sent to one node again and again, as load.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use node_http::Connections;
use readable::without_values;
use trellis_clock::timeout;
use trellis_requests::{
    Answer, Received, Request, RequestKind, ValueRef, Variables, cookie_values, json::Value, quotes,
};

use super::{
    NodeClient, Purpose, Rendered, RequestError, Resend, Route,
    response::Response,
    varying::{Varying, is_varying},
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
    client: &'a NodeClient,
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

    /// Whether each use of it starts a program.
    pub fn is_command(&self) -> bool {
        let own = self.client.own(&self.request);
        own.is_ok_and(|it| matches!(it.kind, RequestKind::Command { .. }))
    }

    /// Whether it is a message on a WebSocket, to which no standard requires a reply.
    pub fn is_message(&self) -> bool {
        self.request.is_websocket()
    }

    /// Whether `answer` looks like an error, and may be a success all the same.
    pub fn is_ambiguous(&self, answer: &Answer) -> bool {
        self.request.expected.is_none() && self.client.is_unknown(answer)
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
            client,
            written: &self.request,
            request,
            received,
        })
    }

    /// What a list of responses keeps of a success: its body, or the result of the filter.
    pub fn item(&self, answer: Answer) -> String {
        if answer.value.is_null() {
            return answer.text;
        }
        answer.value.to_string()
    }

    /// The message for an `answer` that is no success.
    pub fn failure(&self, answer: &Answer) -> String {
        let node = &self.client.node;
        if self.request.expected.is_some_and(|it| it != answer.status) {
            return format!("{node} answered {}", answer.without_advice());
        }
        format!("{node} answered {answer}")
    }
}

impl Unread<'_> {
    /// Why a part of the response could not be decoded, if there is such a part.
    pub fn undecoded(&self) -> Option<String> {
        let parts = self.received.undecoded_for("");
        parts.into_iter().next().map(|part| part.reason)
    }

    /// The answer. A success has a value only if the request has a filter. An error of JSON-RPC is no success.
    ///
    /// # Errors
    /// A success with broken JSON, or on which the filter does not begin `within` this time, fails, or gives `false`, `null` or nothing.
    pub async fn read(self, within: Duration) -> Result<Answer, RequestError> {
        let client = self.client;
        let cookies = cookie_values(&self.received.headers);
        match self.judged(within).await {
            result if cookies.is_empty() => result,
            Ok(answer) if !answer.is_success => {
                let masked = Answer {
                    text: without_cookies(&answer.text, cookies),
                    ..answer.clone()
                };
                // A cookie such as `flash=error` must not change the verdict.
                let is_alike = client.is_unknown(&masked) == client.is_unknown(&answer);
                Ok(if is_alike { masked } else { answer })
            }
            Err(RequestError::Filter { request, problem }) => Err(RequestError::Filter {
                request,
                problem: without_cookies(&problem, cookies),
            }),
            result => result,
        }
    }

    /// As [`Unread::read`], and also the `value` of a success, as a step would record it.
    ///
    /// # Errors
    /// Also a filter of that value that fails.
    pub async fn read_with_value(
        self,
        value: &ValueRef,
        within: Duration,
    ) -> Result<(Answer, Option<Value>), RequestError> {
        let Self {
            client, written, ..
        } = self;
        let received = self.received.clone();
        let answer = self.read(within).await?;
        if !answer.is_success {
            return Ok((answer, None));
        }
        let response = Response::read(client, written, received, within).await?;
        let part = response.part(&response.recorded_as(value.clone())).await?;
        Ok((response.answer, part.value))
    }

    async fn judged(self, within: Duration) -> Result<Answer, RequestError> {
        let mut received = self.received;
        if let Some(expected) = self.request.expected {
            let is_success = received.answer.status == expected;
            // An expected success may still be an error by the file, or by JSON-RPC.
            if !is_success || !matches!(expected, 0 | 200..300) {
                return Ok(Answer {
                    is_success,
                    ..received.answer
                });
            }
        }
        let judged = self
            .client
            .judge(self.request, &mut received, Purpose::Load, within);
        judged.await?;
        if received.is_plain_success(self.request) {
            // Without the error output of a command.
            let length = received.body().len();
            received.answer.text.truncate(length);
            return Ok(received.answer);
        }
        let _turn = match &self.request.filter {
            Some(filter) => {
                let turn = timeout(within, filter.turns.acquire()).await;
                turn.map_err(|_| RequestError::FilterBusy(within))?.ok()
            }
            None => None,
        };
        let spelling = self.client.spelling();
        Box::pin(spelling.learn_from(self.written, self.request, &received, within)).await;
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

fn without_cookies(text: &str, mut cookies: Vec<String>) -> String {
    cookies.retain(|value| quotes(text, value));
    without_values(text, &cookies).into_owned()
}
