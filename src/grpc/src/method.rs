//! Calls of one method, with JSON in and out.

use std::{sync::Arc, time::Duration};

use base64::{Engine as _, prelude::BASE64_STANDARD_NO_PAD};
use futures::{
    FutureExt as _, StreamExt as _,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use prost_reflect::{DescriptorPool, MethodDescriptor};
use serde_json::{Value, json};
use trellis_requests::{
    Received, RequestError, Undecoded,
    grpc::{Method, Part, Target},
};

use crate::{
    channel::{Channel, frame},
    json::{self, Decoded},
    response::{Item, Message, Response, STATUS_MESSAGE, Status},
    types::Types,
};

/// The header with the details of an error, as a `google.rpc.Status` in Base64.
const STATUS_DETAILS: &str = "grpc-status-details-bin";

pub(crate) struct Described {
    descriptor: MethodDescriptor,
    types: Types,
}

impl Described {
    pub(crate) fn new(descriptor: MethodDescriptor) -> Self {
        Self {
            types: Types::new(descriptor.parent_pool()),
            descriptor,
        }
    }

    /// Decodes a message of the type `name`.
    async fn decode(
        &self,
        name: &str,
        bytes: &[u8],
        channel: &mut Channel,
    ) -> Result<Decoded, String> {
        let attempt = |pool: &DescriptorPool| json::decode(pool, name, bytes);
        // If the node cannot describe a type, the result already reports that type as unknown.
        let (result, _) = self.types.convert(channel, attempt).await;
        result
    }

    async fn output(&self, message: Message, channel: &mut Channel) -> Result<Decoded, String> {
        let output = self.descriptor.output();
        self.decode(output.full_name(), &message?, channel).await
    }

    /// The response for a call that has ended with `status`, and without a message.
    async fn ending(&self, mut status: Status, channel: &mut Channel) -> Received {
        let mut undecoded = Vec::new();
        let message = String::from_utf8(status.message()).unwrap_or_else(|error| {
            undecoded.push(Undecoded::value(
                "/message",
                "the message of the status is not valid UTF-8",
            ));
            error.into_utf8_lossy()
        });
        let mut body = json!({ "code": status.name(), "message": message });

        if let Some(encoded) = status.metadata.get(STATUS_DETAILS) {
            match self.details(encoded.as_bytes(), channel).await {
                Ok((mut detailed, parts)) => {
                    if detailed["details"]
                        .as_array()
                        .is_some_and(|it| !it.is_empty())
                    {
                        body["details"] = detailed["details"].take();
                    }
                    // The details repeat the message, but a node may shorten or replace one copy.
                    if detailed["message"]
                        .as_str()
                        .is_some_and(|it| !it.is_empty() && it != message)
                    {
                        body["detailedMessage"] = detailed["message"].take();
                    }
                    undecoded.extend(parts);
                }
                Err(problem) => undecoded.push(Undecoded::value(
                    "/details",
                    format!("cannot decode the node's `{STATUS_DETAILS}`: {problem}"),
                )),
            }
        }
        // After a success, steps read the messages instead of this body, so the trailers stay
        // whole.
        if status.code != 0 {
            status.metadata.remove(STATUS_MESSAGE);
            status.metadata.remove(STATUS_DETAILS);
        }
        let mut received = Received::of_grpc(status.code, status.metadata, body.to_string());
        received.undecoded = undecoded;
        received
    }

    async fn details(
        &self,
        encoded: &[u8],
        channel: &mut Channel,
    ) -> Result<(Value, Vec<Undecoded>), String> {
        // The padding of binary metadata is optional.
        let unpadded = encoded.trim_suffix(b"=").trim_suffix(b"=");
        let bytes = BASE64_STANDARD_NO_PAD
            .decode(unpadded)
            .map_err(|error| format!("it is not Base64 ({error})"))?;
        let decoded = self.decode("google.rpc.Status", &bytes, channel).await?;
        let status = serde_json::from_str(&decoded.json).map_err(|error| error.to_string())?;
        Ok((status, decoded.undecoded))
    }

    /// The response of a call that should have one message.
    async fn unary_response(
        &self,
        message: Option<Message>,
        status: Status,
        channel: &mut Channel,
    ) -> Result<Received, RequestError> {
        if status.code != 0 {
            let mut received = Box::pin(self.ending(status, channel)).await;
            if message.is_some() {
                received.undecoded.push(Undecoded::value("/response", "the node has sent a message before its error; to read that message, declare the result of the method as a `stream` in `protos`"));
            }
            return Ok(received);
        }
        let message = message.unwrap_or_else(|| Err("it has no message".to_owned()));
        let decoded = self
            .output(message, channel)
            .await
            .map_err(|problem| RequestError::Unreadable { status: 0, problem })?;
        let mut received = Received::of_grpc(0, status.metadata, decoded.json);
        received.undecoded = decoded.undecoded;
        Ok(received)
    }

    /// The next part of the response of a streaming call.
    async fn next(&self, response: &mut Response, channel: &mut Channel) -> Part {
        match response.next().await {
            Ok(Item::Message(message)) => match self.output(message, channel).await {
                Ok(decoded) => Part::Message(decoded.json, decoded.undecoded),
                Err(reason) => Part::Message("null".to_owned(), vec![Undecoded::value("", reason)]),
            },
            Ok(Item::End(status)) => Part::End(Ok(self.ending(status, channel).await.into())),
            Err(error) => Part::End(Err(error)),
        }
    }
}

impl Method for Described {
    fn takes_stream(&self) -> bool {
        self.descriptor.is_client_streaming()
    }

    fn gives_stream(&self) -> bool {
        self.descriptor.is_server_streaming()
    }

    fn encode<'a>(
        &'a self,
        target: Target<'a>,
        json: &'a str,
    ) -> BoxFuture<'a, Result<Vec<u8>, RequestError>> {
        Box::pin(async move {
            let input = self.descriptor.input();
            let attempt = |pool: &DescriptorPool| json::encode(pool, input.full_name(), json);
            // Most messages need no connection.
            let first = attempt(&self.types.known());
            if first.missing.is_empty() {
                return first.result.map_err(RequestError::Schema);
            }
            let mut channel = Box::pin(Channel::open(target)).await?;
            let (result, failure) = self.types.convert(&mut channel, attempt).await;
            result.map_err(|problem| match failure {
                None | Some(RequestError::Schema(_)) => RequestError::Schema(problem),
                // The node may well know the type, so the message is not shown to be wrong.
                Some(failure) => failure,
            })
        })
    }

    fn call<'a>(
        &'a self,
        target: Target<'a>,
        message: Vec<u8>,
        deadline: Duration,
    ) -> BoxFuture<'a, Result<Received, RequestError>> {
        Box::pin(async move {
            let path = target.request.url().path();
            let (mut channel, (message, status)) = loop {
                let channel = Channel::take(target).await?;
                let framed = target.connections.departing(frame(&message));
                match channel.unary(path, framed, Some(deadline)).await {
                    Err(error) if channel.was_turned_away(&error) => {}
                    result => break (channel, result?),
                }
            };
            let received = self.unary_response(message, status, &mut channel).await?;
            channel.keep(target);
            Ok(received)
        })
    }

    fn open<'a>(
        self: Arc<Self>,
        target: Target<'a>,
        input: BoxStream<'static, Vec<u8>>,
    ) -> BoxFuture<'a, Result<BoxStream<'static, Part>, RequestError>> {
        Box::pin(async move {
            let channel = Channel::open(target).await?;
            let path = target.request.url().path().to_owned();
            let parts = async move {
                match channel.streaming(&path, input).await {
                    Ok((metadata, response)) => {
                        let head = (!response.has_only_trailers()).then_some(Part::Head(metadata));
                        stream::iter(head)
                            .chain(parts_of(self, response, channel))
                            .boxed()
                    }
                    Err(error) => stream::iter([Part::End(Err(error))]).boxed(),
                }
            };
            Ok(parts.flatten_stream().boxed())
        })
    }
}

/// The messages and the end of `response`.
fn parts_of(
    method: Arc<Described>,
    response: Response,
    channel: Box<Channel>,
) -> BoxStream<'static, Part> {
    let parts = stream::unfold(Some((method, response, channel)), |open| async {
        let (method, mut response, mut channel) = open?;
        let part = method.next(&mut response, &mut channel).await;
        let open = matches!(part, Part::Message(..)).then_some((method, response, channel));
        Some((part, open))
    });
    parts.boxed()
}
