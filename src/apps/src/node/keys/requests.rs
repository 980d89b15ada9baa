//! Operations by the requests and commands of a `[client]` table.

use futures::future::BoxFuture;
use trellis_clock::Instant;
use trellis_consistency::Action;
use trellis_requests::{
    Answer, Fields, Received, Request, RequestError, Sign, Variables, grpc, is_error_line,
    json::Value, keys_in, wording,
};

use super::{
    ANSWER_WITHIN, Call, KeyClient,
    call::READ,
    classify::{Class, Content, Doubt, Operation, Said, classify},
    missing::{Message, is_nothing},
};
use crate::{
    file::keys::KeyRequests,
    node::{
        client::{Purpose, Unfollowed},
        keys::error::KeyError,
    },
};

/// The statuses with which HTTP asks a client to try again later.
const BUSY: [i32; 2] = [429, 503];

/// What one request has given.
pub(super) enum Outcome {
    /// As [`Class::Value`] has it; `null` for a missing key.
    Value(Value),
    Message(Message),
}

/// An operation with its response.
struct Exchange<'a> {
    call: Call<'a>,
    request: &'a Request,
    operands: Variables,
    received: Received,
}

impl KeyClient {
    pub(super) async fn by_request(
        &self,
        keys: &KeyRequests,
        call: Call<'_>,
    ) -> Result<Value, KeyError> {
        match self.attempt(keys, call).await? {
            Outcome::Value(value) => Ok(value),
            Outcome::Message(message) => {
                let result: BoxFuture<_> = Box::pin(self.interpret(keys, call, message));
                result.await.inspect_err(|error| self.note_unknown(error))
            }
        }
    }

    /// Whether the node answers `call`. That needs no further request, so a message counts unless it is known to be an error.
    pub(super) async fn probe_by_request(
        &self,
        keys: &KeyRequests,
        call: Call<'_>,
    ) -> Result<(), KeyError> {
        let Outcome::Message(message) = self.attempt(keys, call).await? else {
            return Ok(());
        };
        let request = call.request(keys)?.text();
        match self.missing_keys().recognises(request, call.key, &message) {
            Some(false) => Err(message.error),
            Some(true) | None => Ok(()),
        }
    }

    /// Sends the request of `call` once.
    pub(super) async fn attempt(
        &self,
        keys: &KeyRequests,
        call: Call<'_>,
    ) -> Result<Outcome, KeyError> {
        if let Action::Write { value } | Action::Cas { value, .. } = call.action
            && (keys.signs.occur_in(value)
                || value.trim_start().starts_with(['{', '[', '<'])
                || is_error_line(value)
                || matches!(value.as_str(), "" | "null"))
        {
            let entry = (call.key.to_owned(), value.to_string());
            self.client.cluster.lookalikes.lock().insert(entry);
        }
        let request = call.request(keys)?;
        let sent: BoxFuture<_> = Box::pin(self.send_call(keys, call, request));
        let exchange = sent
            .await
            .map_err(|error| KeyError::NoAnswer(readable::in_one_line(&error)))?;
        let received = &exchange.received;
        let is_grpc = request.is_grpc();
        let status = received.answer.status;
        let busy = if is_grpc { grpc::BUSY } else { BUSY };
        if busy.contains(&status) {
            *self.client.cluster.last_busy.lock() = Some(Instant::now());
        }
        let (content, problem) = match content(request, received).await {
            Ok(content) => (content, String::new()),
            Err(problem) => (Content::Nothing, format!("; its filter failed: {problem}")),
        };
        let said = Said::Node {
            answer: &received.answer,
            content,
            signs: &keys.signs,
            was_written: &|value| self.was_written(call, value),
        };
        let is_absent = is_grpc && status == grpc::NOT_FOUND && call.operation() == Operation::Read;
        let class = match classify(call.operation(), said) {
            Class::Unknown(Doubt::Unrecognised) if is_absent => Class::Missing,
            class => class,
        };
        if let Some(message) = self.message(&exchange, &class) {
            return Ok(Outcome::Message(message));
        }
        let value = match class {
            Class::Value(value) => value,
            Class::Missing => Value::Null,
            class => {
                let error = self.failure(keys, &exchange, class, &problem);
                if matches!(error, KeyError::Other(_)) && self.client.is_unknown(&received.answer) {
                    self.note_unknown(&error);
                }
                return Err(error);
            }
        };
        if self.has_unread_error(&exchange) && !self.reads_back(keys, call).await {
            let doubt = "; that may be an error, since a read did not show the change; set `error` in the application file to say what an error looks like";
            let error = KeyError::Other(self.describe(&exchange, doubt));
            self.note_unknown(&error);
            return Err(error);
        }
        self.note_success(&exchange, &value);
        Ok(Outcome::Value(value))
    }

    async fn send_call<'a>(
        &self,
        keys: &KeyRequests,
        call: Call<'a>,
        request: &'a Request,
    ) -> Result<Exchange<'a>, RequestError> {
        let operands = self.operands_for(request, call);
        let within = self.answer_within();
        let mut received = self
            .client
            .send_unfiltered(request, &operands, within)
            .await?;
        if keys.follows_redirects && !call.is_local {
            let followed = self
                .client
                .follow_redirects(request, &operands, within, received);
            let (answerer, last) = Box::pin(followed).await?;
            self.answerers.lock().insert(answerer);
            received = last;
        }
        let purpose = match call.action {
            Action::Write { .. } | Action::Delete if request.filter.is_none() => Purpose::Change,
            _ if call.is_lookup() => Purpose::Lookup {
                has_written: self.missing_keys().has_written(),
            },
            _ => Purpose::Operation,
        };
        self.client
            .judge(request, &mut received, purpose, ANSWER_WITHIN)
            .await?;
        let body = received.body();
        let is_denied = self.client.guesses()
            && request.filter.is_none()
            && (is_error_line(body)
                || call.operation() == Operation::Write && Sign::of(body) == Some(Sign::Flag));
        if is_denied || received.is_broken() || received.answer.is_error_in_body() {
            // A stored value may look like an error.
            let is_stored = self.was_written(call, body) || self.was_written(call, body.trim_end());
            received.answer.is_success = is_stored && received.answer.has_good_status();
        }
        Ok(Exchange {
            call,
            request,
            operands,
            received,
        })
    }

    /// Whether a write or a delete was accepted with a sign of an error, because no response to it has lacked one yet.
    fn has_unread_error(&self, exchange: &Exchange<'_>) -> bool {
        let body = exchange.received.body();
        matches!(exchange.call.action, Action::Write { .. } | Action::Delete)
            && self.client.guesses()
            && Sign::of(body).is_some_and(|it| it != Sign::Line)
            && !self.was_written(exchange.call, body.trim_end())
            && !Fields::of(body)
                .names()
                .any(|it| exchange.request.reads(it))
    }

    /// Whether a read shows the effect of a write or a delete.
    fn reads_back<'a>(&'a self, keys: &'a KeyRequests, call: Call<'a>) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let read = Call::new(call.key, &READ);
            match call.action {
                // Learning about missing keys may itself wait for this write.
                Action::Write { value } => {
                    matches!(self.attempt(keys, read).await, Ok(Outcome::Value(found)) if found.as_str() == Some(value))
                }
                _ => matches!(self.by_request(keys, read).await, Ok(Value::Null)),
            }
        })
    }

    /// Whether `value`, which looks like an error or like no value, was written to the key of `call`.
    fn was_written(&self, call: Call<'_>, value: &str) -> bool {
        let entry = (call.key.to_owned(), value.to_owned());
        self.client.cluster.lookalikes.lock().contains(&entry)
    }

    /// The message that a lookup has got in place of a value, unless the file says what that means.
    fn message(&self, exchange: &Exchange<'_>, class: &Class) -> Option<Message> {
        let Exchange { call, request, .. } = *exchange;
        let received = &exchange.received;
        let Answer { status, text, .. } = &received.answer;
        // Most tools fail for a missing key. Without a server, no broken connection can be the cause.
        let is_exit_code = self.client.file.is_serverless && *status > 0;
        let looks_like_error = match class {
            _ if !call.is_lookup() || !(received.answer.has_good_status() || is_exit_code) => {
                return None;
            }
            Class::Unknown(Doubt::Unrecognised)
                if !received.answer.is_success && !received.is_broken() =>
            {
                true
            }
            Class::Missing => false,
            Class::Value(value) if is_nothing(value) => false,
            _ => return None,
        };
        let wording = if is_exit_code {
            format!("{status}\n{text}")
        } else {
            wording::of(received.body(), self.client.file.error.as_deref())
        };
        let mut advice =
            "; further reads did not confirm that this is how the store says \"not found\""
                .to_owned();
        if !looks_like_error {
            let fields = Fields::of(received.body());
            let has_message = fields.names().next().is_some() && !wording.trim().is_empty();
            let finds_key = keys_in(received.body()).iter().any(|it| request.reads(it));
            if !has_message || finds_key || fields.reports_success() || !self.client.guesses() {
                return None;
            }
            advice += ", so set `error` in the application file to say what an error looks like";
        }
        Some(Message {
            wording,
            looks_like_error,
            error: KeyError::Other(self.describe(exchange, &advice)),
        })
    }

    fn note_success(&self, exchange: &Exchange<'_>, result: &Value) {
        let Exchange { call, request, .. } = *exchange;
        let node = self.client.node().name();
        self.missing_keys().note(node, call, request.text(), result);
        let Some(mut guess) = self.client.guess() else {
            return;
        };
        let body = exchange.received.body();
        match (call.action, result) {
            (Action::Write { value } | Action::Enqueue { value }, _)
                if request.filter.is_none() =>
            {
                guess.writes.note_write(call.key, value, body);
            }
            (Action::Read { .. } | Action::Dequeue { .. }, Value::String(value)) => {
                guess.writes.note_read(call.key, value);
            }
            _ => {}
        }
    }

    fn note_unknown(&self, error: &KeyError) {
        if let Some(mut guess) = self.client.guess() {
            guess.last_unknown = Some((Instant::now(), error.to_string()));
        }
    }

    /// The error for a response without a result. `problem` is that of its filter.
    fn failure(
        &self,
        keys: &KeyRequests,
        exchange: &Exchange<'_>,
        class: Class,
        problem: &str,
    ) -> KeyError {
        let Exchange { call, request, .. } = *exchange;
        let received = &exchange.received;
        let text = |more: &str| self.describe(exchange, more);
        match (class, self.client.unfollowed(request, received)) {
            (Class::Refused, _) => KeyError::Refused(text("")),
            (Class::Unknown(Doubt::NoQuorum), _) => KeyError::NoQuorum(text("")),
            (Class::Unknown(Doubt::LikeMissing), _) => KeyError::Other(text(&format!(
                "; that may be the value that was written, or a missing key, so write another value{}",
                if request.is_text {
                    ""
                } else {
                    ", or give the read `text = true`"
                }
            ))),
            (_, Some(Unfollowed::Node(node))) if keys.follows_redirects && call.is_local => {
                KeyError::Refused(text(&format!(
                    "; it redirects to {node}, which cannot show this node's own copy; for keys, give [client] a `local_read`"
                )))
            }
            (_, Some(Unfollowed::Node(node))) if keys.follows_redirects => KeyError::Refused(text(
                &format!("; its redirect to {node} cannot be followed"),
            )),
            (_, Some(Unfollowed::Node(node))) => KeyError::Other(text(&format!(
                "; it redirects to {node}, so set `follow_redirects = true` in [client], or list the status in `refused`"
            ))),
            (_, Some(Unfollowed::Elsewhere(address))) => KeyError::Other(text(&format!(
                "; it redirects to {address}, which is not this port of a node of the cluster"
            ))),
            _ if call.operation() == Operation::Swap && !received.answer.is_success => {
                KeyError::Other(text(
                    "; if that means another value, list its status or a text in `mismatch`",
                ))
            }
            _ => KeyError::Other(text(problem)),
        }
    }

    fn describe(&self, exchange: &Exchange<'_>, more: &str) -> String {
        let request = self.client.rendered(exchange.request, &exchange.operands);
        let value = exchange
            .operands
            .get("value")
            .and_then(minijinja::Value::as_str);
        let doubt = self.quoting_doubt(exchange.call.key, value.unwrap_or_default());
        let doubt = doubt.map_or_default(|it| format!("; {it}"));
        let answer = &exchange.received.answer;
        if let Some(connection) = &self.client.connection {
            // The exit code of a command that only prints its error says nothing.
            let response = answer.without_advice().trim_prefix("0: ").to_owned();
            *connection.error_response.lock() = Some(response);
        }
        format!("{request} returned {answer}{more}{doubt}")
    }
}

/// The part of `received` that has the result of `request`, or the error of its filter.
async fn content<'a>(request: &Request, received: &'a Received) -> Result<Content<'a>, String> {
    let (body, form) = (received.body(), received.form_for(request));
    Ok(match &request.filter {
        _ if !received.answer.is_success => Content::Nothing,
        Some(filter) => Content::Filtered(filter.apply(body, form, ANSWER_WITHIN).await?),
        None if request.is_text => Content::Text(body),
        None => Content::Plain(body),
    })
}
