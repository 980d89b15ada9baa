//! Calls of one method, with JSON in and out.

use std::{collections::BTreeSet, future::ready, sync::Arc};

use bytes::Bytes;
use futures::{
    FutureExt as _, StreamExt as _,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use parking_lot::Mutex;
use prost::Message;
use prost_reflect::{
    DescriptorPool, DynamicMessage, MethodDescriptor, ReflectMessage as _, SerializeOptions, Value,
    prost_types::Any,
};
use tonic::{Code, Status, Streaming, metadata::MetadataMap};
use trellis_requests::{
    Received, RequestError,
    grpc::{Method, Part, STATUSES, Target},
};

use crate::{channel::Channel, reflection::with_symbol};

pub(crate) struct Described {
    descriptor: MethodDescriptor,
    /// Grows by the types that responses have had in a field of the type `Any`.
    pool: Mutex<DescriptorPool>,
}

/// The part of `google.rpc.Status` that a status itself lacks.
#[derive(Message)]
struct Details {
    #[prost(message, repeated, tag = 3)]
    all: Vec<Any>,
}

impl Described {
    pub(crate) fn new(descriptor: MethodDescriptor) -> Self {
        Self {
            pool: Mutex::new(descriptor.parent_pool().clone()),
            descriptor,
        }
    }

    /// The JSON of a message of the type `name`. The node is asked for the types that the schema lacks.
    async fn json(&self, name: &str, bytes: Bytes, channel: &Channel) -> Result<String, String> {
        let mut asked = BTreeSet::new();
        loop {
            let pool = self.pool.lock().clone();
            let unknown = match pool.get_message_by_name(name) {
                None => name.to_owned(),
                Some(descriptor) => {
                    let message = DynamicMessage::decode(descriptor, bytes.clone());
                    let message = message.map_err(|error| format!("it is no {name}: {error}"))?;
                    match json_of(&message) {
                        Ok(json) => return Ok(json),
                        Err(error) => unknown_type(&message).ok_or_else(|| error.to_string())?,
                    }
                }
            };
            let is_new = asked.insert(unknown.clone());
            match Box::pin(with_symbol(&mut channel.second(), pool, &unknown)).await {
                Ok(larger) if is_new => *self.pool.lock() = larger,
                _ => {
                    return Err(format!(
                        "it has a value of the unknown type {unknown}; add its file to `protos`"
                    ));
                }
            }
        }
    }

    async fn output(&self, bytes: Bytes, channel: &Channel) -> Result<String, RequestError> {
        let output = self.descriptor.output();
        let json = self.json(output.full_name(), bytes, channel).await;
        json.map_err(|problem| RequestError::Unreadable { status: 0, problem })
    }

    /// The answer for a call that has ended with `status`, and without a message.
    async fn ending(&self, status: Status, channel: &Channel) -> Received {
        let mut details = Vec::new();
        for detail in Details::decode(status.details()).unwrap_or_default().all {
            let name = type_name(&detail);
            let json = self.json(name, detail.value.clone().into(), channel).await;
            let fields = json.ok().and_then(|it| serde_json::from_str(&it).ok());
            let mut fields: serde_json::Map<_, _> = fields.unwrap_or_default();
            fields.insert("@type".to_owned(), detail.type_url.into());
            details.push(fields);
        }
        let name = STATUSES[status.code() as usize];
        let mut body = serde_json::json!({ "code": name, "message": status.message() });
        if !details.is_empty() {
            body["details"] = details.into();
        }
        let metadata = status.metadata().clone().into_headers();
        Received::of_grpc(status.code().into(), metadata, body.to_string())
    }

    /// The next part of a response.
    async fn next(&self, messages: &mut Streaming<Bytes>, channel: &Channel) -> Part {
        let result = match messages.message().await {
            Ok(Some(bytes)) => {
                let json = self.output(bytes, channel).await;
                return json.map_or_else(
                    |error| Part::End(Err(error)),
                    |json| Part::Message(json, Vec::new()),
                );
            }
            ended => ended.map(drop),
        };
        self.end(result, channel).await
    }

    async fn end(&self, result: Result<(), Status>, channel: &Channel) -> Part {
        Part::End(match channel.answered(result) {
            Ok(result) => {
                let status = result.err().unwrap_or_else(|| Status::new(Code::Ok, ""));
                Ok(self.ending(status, channel).await.into())
            }
            Err(error) => Err(error),
        })
    }
}

impl Method for Described {
    fn takes_stream(&self) -> bool {
        self.descriptor.is_client_streaming()
    }

    fn gives_stream(&self) -> bool {
        self.descriptor.is_server_streaming()
    }

    fn encode(&self, json: &str) -> Result<Vec<u8>, RequestError> {
        let input = self.descriptor.input();
        let mut text = serde_json::Deserializer::from_str(json);
        let message = DynamicMessage::deserialize(input.clone(), &mut text);
        match message.and_then(|it| text.end().map(|()| it)) {
            Ok(message) => Ok(message.encode_to_vec()),
            Err(error) => {
                let fields = input.fields().map(|it| it.json_name().to_owned());
                Err(RequestError::Schema(format!(
                    "the message is no {} ({error}); its fields: {}",
                    input.full_name(),
                    readable::joined(fields, ", ")
                )))
            }
        }
    }

    fn call<'a>(
        &'a self,
        target: Target<'a>,
        message: Vec<u8>,
    ) -> BoxFuture<'a, Result<Received, RequestError>> {
        Box::pin(async move {
            let path = target.request.url().path();
            let (channel, result) = loop {
                let mut channel = Channel::take(target).await?;
                let message = target.connections.departing(message.clone());
                match channel.unary(path, message).await {
                    Err(error) if channel.was_turned_away(&error) => {}
                    result => break (channel, result?),
                }
            };
            let received = match result {
                Ok(response) => {
                    let (metadata, bytes, _) = response.into_parts();
                    let json = self.output(bytes, &channel).await?;
                    Received::of_grpc(0, metadata.into_headers(), json)
                }
                Err(status) => Box::pin(self.ending(status, &channel)).await,
            };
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
            let mut channel = Channel::open(target).await?;
            let path = target.request.url().path().to_owned();
            let parts = async move {
                match channel.streaming(&path, input.map(Bytes::from)).await {
                    Ok(response) => {
                        let (metadata, messages, _) = response.into_parts();
                        parts_of(self, metadata, messages, channel)
                    }
                    Err(status) => stream::iter([self.end(Err(status), &channel).await]).boxed(),
                }
            };
            Ok(parts.flatten_stream().boxed())
        })
    }
}

fn parts_of(
    method: Arc<Described>,
    metadata: MetadataMap,
    messages: Streaming<Bytes>,
    channel: Box<Channel>,
) -> BoxStream<'static, Part> {
    let rest = stream::unfold(Some((method, messages, channel)), |open| async {
        let (method, mut messages, channel) = open?;
        let part = method.next(&mut messages, &channel).await;
        let open = matches!(part, Part::Message(..)).then_some((method, messages, channel));
        Some((part, open))
    });
    let head = Part::Head(metadata.into_headers());
    stream::once(ready(head)).chain(rest).boxed()
}

/// The standard mapping, but with the fields that have their default, so that a condition can find a 0.
///
/// Large integers stay numbers, since jq takes any string for greater than any number.
fn json_of(message: &DynamicMessage) -> serde_json::Result<String> {
    let options = SerializeOptions::new()
        .skip_default_fields(false)
        .stringify_64_bit_integers(false);
    let mut text = serde_json::Serializer::new(Vec::new());
    message.serialize_with_options(&mut text, &options)?;
    Ok(String::from_utf8(text.into_inner()).expect("JSON is UTF-8"))
}

fn type_name(any: &Any) -> &str {
    any.type_url.rsplit('/').next().unwrap_or_default()
}

/// A type in a field of the type `Any` that the schema of `message` lacks.
fn unknown_type(message: &DynamicMessage) -> Option<String> {
    let descriptor = message.descriptor();
    if descriptor.full_name() != "google.protobuf.Any" {
        return message.fields().find_map(|(_, it)| unknown_type_in(it));
    }
    let any: Any = message.transcode_to().ok()?;
    let name = type_name(&any);
    match descriptor.parent_pool().get_message_by_name(name) {
        Some(inner) => unknown_type(&DynamicMessage::decode(inner, &*any.value).ok()?),
        None => Some(name.to_owned()),
    }
}

fn unknown_type_in(value: &Value) -> Option<String> {
    match value {
        Value::Message(message) => unknown_type(message),
        Value::List(items) => items.iter().find_map(unknown_type_in),
        Value::Map(entries) => entries.values().find_map(unknown_type_in),
        _ => None,
    }
}
