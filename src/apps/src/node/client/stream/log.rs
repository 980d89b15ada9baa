//! Everything that has arrived on a stream, up to its limits.

use std::sync::Arc;

use reqwest::{StatusCode, header::HeaderMap};
use trellis_requests::{
    BYTES_MAX, Received, Undecoded,
    json::parse_json,
    messages::{Framer, Message, Messages, has_events},
    streams::MESSAGE_BYTES_MAX,
    undecoded::Omitted,
};

use super::end::{MESSAGES_MAX, StreamEnd};

/// What carries a stream, as far as that decides how its status reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Carrier {
    /// A response or a WebSocket, with the status of its head.
    Http(StatusCode),
    Grpc,
    Command,
}

pub(super) struct Log {
    pub(super) carrier: Carrier,
    headers: HeaderMap,
    pub(super) trailers: HeaderMap,
    pub(super) messages: Vec<Arc<Message>>,
    /// Grows with every change, so that a wait can skip a poll at which nothing is new.
    pub(super) revision: usize,
    framer: Framer,
    bytes: usize,
    /// The error output of a command. It stops growing soon after [`MESSAGE_BYTES_MAX`].
    errors: Vec<u8>,
    close: Option<CloseStatus>,
}

/// How the node has ended a WebSocket or a gRPC call.
enum CloseStatus {
    Socket {
        code: u16,
        reason: String,
    },
    /// The status of the call, with its error or the message of a method that returns only one.
    Call {
        end: Box<Received>,
        has_result: bool,
    },
}

impl Log {
    pub(super) fn new(carrier: Carrier, headers: HeaderMap) -> Self {
        Self {
            carrier,
            framer: Framer::new(&headers),
            headers,
            trailers: HeaderMap::new(),
            messages: Vec::new(),
            revision: 0,
            bytes: 0,
            errors: Vec::new(),
            close: None,
        }
    }

    pub(super) fn add(&mut self, message: Message) -> Result<(), StreamEnd> {
        self.revision += 1;
        self.bytes += message.data.len();
        if self.bytes > BYTES_MAX || self.messages.len() >= MESSAGES_MAX {
            return Err(StreamEnd::TooLarge);
        }
        self.messages.push(Arc::new(message));
        Ok(())
    }

    /// Adds the next bytes of a body, or of the output of a command.
    pub(super) fn add_bytes(&mut self, bytes: &[u8]) -> Result<(), StreamEnd> {
        self.revision += 1;
        for message in self.framer.push(bytes) {
            self.add(message)?;
        }
        if self.framer.pending_bytes() > MESSAGE_BYTES_MAX {
            return Err(StreamEnd::MessageTooLarge);
        }
        Ok(())
    }

    /// Adds the last message of such an output, which need not end in a line break.
    pub(super) fn finish(&mut self) -> Result<(), StreamEnd> {
        self.framer.finish().map_or(Ok(()), |last| self.add(last))
    }

    pub(super) fn add_errors(&mut self, bytes: &[u8]) {
        if self.errors.len() <= MESSAGE_BYTES_MAX {
            self.revision += 1;
            self.errors.extend(bytes);
        }
    }

    /// Adds the headers or the trailers of a gRPC call, whenever they arrive.
    pub(super) fn add_metadata(&mut self, metadata: &HeaderMap) {
        self.revision += 1;
        for (name, value) in metadata {
            self.headers.append(name, value.clone());
        }
    }

    pub(super) fn close_socket(&mut self, code: u16, reason: String) {
        self.revision += 1;
        self.close = Some(CloseStatus::Socket { code, reason });
    }

    /// Notes the `end` of a gRPC call. If it `has_result`, that is the answer of a call without
    /// messages.
    pub(super) fn close_call(&mut self, end: Box<Received>, has_result: bool) {
        self.add_metadata(&end.headers);
        // The body stays the list of the messages, so it has no place for the text of an error.
        if !end.answer.is_success
            && !self.messages.is_empty()
            && let Ok(error) = parse_json(&end.answer.text)
            && let Some(text) = error["message"].as_str()
            && let Ok(value) = text.replace(char::is_control, " ").try_into()
        {
            self.headers.insert("grpc-message", value);
        }
        self.close = Some(CloseStatus::Call { end, has_result });
    }

    pub(super) fn snapshot(&self) -> Messages {
        Messages::new(&self.messages, has_events(&self.headers))
    }

    /// The response whose body is the list of these `messages` of the log.
    pub(super) fn received(&self, messages: Messages) -> Received {
        let headers = self.headers.clone();
        let mut received = match (self.carrier, &self.close) {
            (
                _,
                Some(CloseStatus::Call {
                    end,
                    has_result: true,
                }),
            ) if self.messages.is_empty() => {
                let mut result =
                    Received::of_grpc(end.answer.status, headers, end.answer.text.clone());
                result.undecoded.clone_from(&end.undecoded);
                result.last_status = Some(end.answer.status);
                return result;
            }
            (Carrier::Http(status), _) => Received::of_messages(status, headers, messages),
            (Carrier::Grpc | Carrier::Command, _) => {
                let mut received = Received::of_messages(StatusCode::OK, headers, messages);
                received.answer.status = 0;
                received.http_status = None;
                received
            }
        };
        received.add_trailers(&self.trailers);
        received.omitted.push(self.framer.omitted());
        received.omitted.push(Omitted::new(
            "the error output of the command",
            &self.errors,
        ));
        if self.errors.len() > MESSAGE_BYTES_MAX {
            let reason = "the error output of the command is too long to keep";
            received.undecoded.push(Undecoded::bytes("", reason));
        }
        if self.carrier == Carrier::Grpc {
            received.omitted.push(Omitted::from_metadata(&self.headers));
        }
        match &self.close {
            None => {}
            Some(CloseStatus::Socket { code, reason }) => {
                received.last_status = Some((*code).into());
                received
                    .omitted
                    .push(Omitted::new("the reason of the close", reason.as_bytes()));
            }
            Some(CloseStatus::Call { end, has_result }) => {
                received.last_status = Some(end.answer.status);
                if *has_result {
                    let error = end.answer.text.as_bytes();
                    received
                        .omitted
                        .push(Omitted::new("the error of the call", error));
                    let details = end
                        .undecoded
                        .iter()
                        .map(|it| Undecoded::bytes("", &it.reason));
                    received.undecoded.extend(details);
                }
            }
        }
        received
    }

    /// The response, once its body is complete.
    pub(super) fn whole_response(&self) -> Received {
        // A server may choose the media type of events before it fails, and then send an ordinary
        // error.
        if let Carrier::Http(status) = self.carrier
            && !status.is_success()
            && self.messages.is_empty()
        {
            let body = self.framer.omitted();
            return Received::of_response(status, self.headers.clone(), body.text().as_bytes());
        }
        self.received(self.snapshot())
    }
}
