//! A streaming gRPC method as a stream.

use std::{future::pending, sync::Arc, time::Duration};

use futures::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use parking_lot::Mutex;
use readable::in_one_line;
use reqwest::header::HeaderMap;
use tokio::sync::mpsc;
use trellis_clock::timeout;
use trellis_requests::{
    RequestError, Undecoded,
    grpc::{Method, Part},
    messages::Message,
};

use super::{
    Outgoing,
    connection::{Connection, Opening, Writes},
    end::StreamEnd,
    log::{Carrier, Log},
};
use crate::node::client::{NodeClient, exchange::copy};

/// How long the first step waits for a refusal, or for a sign that the node has taken the call. Many servers give none before their first message.
const HEAD_WITHIN: Duration = Duration::from_millis(500);
/// How long a node may take to end a call whose messages have ended.
const RESULT_WITHIN: Duration = Duration::from_secs(10);

pub(super) struct OpenCall {
    sender: Sender,
    receiver: Receiver,
}

struct Sender {
    /// Encoding a message may have to ask the node for a type.
    client: NodeClient,
    http: Box<reqwest::Request>,
    method: Arc<dyn Method>,
    /// `None` once the messages of the call have ended.
    output: Option<mpsc::UnboundedSender<Vec<u8>>>,
    /// The message of a method that takes only one.
    only: Option<Vec<u8>>,
}

struct Receiver {
    parts: BoxStream<'static, Part>,
    gives_stream: bool,
    /// The message of a method that returns only one, which becomes the answer with the status.
    result: Option<(String, Vec<Undecoded>)>,
}

/// Begins the call with these `messages`. If the method takes only one, that is the last of them.
pub(super) async fn open(
    client: &NodeClient,
    http: &reqwest::Request,
    mut messages: Vec<Outgoing>,
) -> Result<Opening, RequestError> {
    let method = client.method(http).await?;
    let (output, mut unsent) = mpsc::unbounded_channel();
    let mut sender = Sender {
        client: client.clone(),
        http: Box::new(copy(http)),
        method: Arc::clone(&method),
        output: Some(output),
        only: None,
    };
    if !method.takes_stream() {
        let empty = Outgoing::Message {
            content: b"{}".to_vec(),
            is_binary: false,
        };
        messages = vec![messages.pop().unwrap_or(empty)];
    }
    for message in messages {
        sender.send(message).await?;
    }
    let gives_stream = method.gives_stream();
    let input = stream::poll_fn(move |context| unsent.poll_recv(context));
    let mut parts = method
        .open(client.target(http, None), input.boxed())
        .await?;

    let mut log = Log::new(Carrier::Grpc, HeaderMap::new());
    let first = match timeout(HEAD_WITHIN, parts.next()).await.ok().flatten() {
        Some(Part::End(Ok(end))) if !end.answer.is_success => return Ok(Opening::Whole(end)),
        Some(Part::End(Err(error))) => return Err(error),
        Some(Part::Head(metadata)) => {
            log.add_metadata(&metadata);
            None
        }
        first => first,
    };
    let receiver = Receiver {
        parts: stream::iter(first).chain(parts).boxed(),
        gives_stream,
        result: None,
    };
    Ok(Opening::open(
        Connection::Method(Box::new(OpenCall { sender, receiver })),
        log,
        None,
    ))
}

impl OpenCall {
    pub(super) async fn follow(
        &mut self,
        log: &Mutex<Log>,
        mut writes: Writes,
    ) -> Result<!, StreamEnd> {
        let write = async {
            while let Some((outgoing, written)) = writes.recv().await {
                drop(written.send(self.sender.send(outgoing).await));
            }
            pending().await
        };
        tokio::select! {
            end = self.receiver.read(log) => Err(end),
            never = write => never,
        }
    }

    /// Ends the messages of a method that takes several, since a node may only respond after that.
    pub(super) async fn close(&mut self, log: &Mutex<Log>) -> Result<(), StreamEnd> {
        if !self.sender.method.takes_stream() {
            return Ok(());
        }
        self.sender.output = None;
        let gives_stream = self.receiver.gives_stream;
        match timeout(RESULT_WITHIN, self.receiver.read(log)).await {
            Ok(StreamEnd::CallSucceeded) => Ok(()),
            // A subscription may go on, or take the end of its input for a cancellation. All of
            // its messages up to this step have arrived in both cases.
            Ok(StreamEnd::CallFailed(_)) | Err(_) if gives_stream => Ok(()),
            Ok(end) => Err(end),
            Err(_) => Err(StreamEnd::Broken(
                RequestError::TimedOut(RESULT_WITHIN).to_string(),
            )),
        }
    }
}

impl Sender {
    async fn send(&mut self, outgoing: Outgoing) -> Result<(), RequestError> {
        let Outgoing::Message { content, .. } = outgoing else {
            self.output = None;
            return Ok(());
        };
        let json = String::from_utf8_lossy_owned(content);
        let message = self
            .method
            .encode(self.client.target(&self.http, None), &json)
            .await?;
        match &self.output {
            Some(output) => drop(output.send(message.clone())),
            // A later step may repeat the doc string with which the call has begun.
            None if self.only.as_ref() == Some(&message) => {}
            None => return Err(RequestError::SecondMessage),
        }
        if !self.method.takes_stream() {
            self.output = None;
            self.only = Some(message);
        }
        Ok(())
    }
}

impl Receiver {
    /// Collects the metadata and the messages up to the status.
    async fn read(&mut self, log: &Mutex<Log>) -> StreamEnd {
        let mut end = loop {
            match self.parts.next().await.expect("the last part is the end") {
                Part::Head(metadata) => log.lock().add_metadata(&metadata),
                Part::Message(json, undecoded) if self.gives_stream => {
                    let message = Message::from_json(&json, undecoded);
                    if let Err(end) = log.lock().add(message) {
                        return end;
                    }
                }
                Part::Message(json, undecoded) => self.result = Some((json, undecoded)),
                Part::End(Ok(end)) => break end,
                Part::End(Err(error)) => return StreamEnd::Broken(in_one_line(&error)),
            }
        };
        if !end.answer.is_success {
            let error = end.answer.without_advice();
            log.lock().close_call(end, true);
            return StreamEnd::CallFailed(error);
        }
        let has_result = self.result.is_some();
        if let Some((json, undecoded)) = self.result.take() {
            end.answer.text = json;
            end.undecoded = undecoded;
        }
        log.lock().close_call(end, has_result);
        StreamEnd::CallSucceeded
    }
}
