//! A streaming gRPC method as a stream.

use std::{future::pending, sync::Arc, time::Duration};

use futures::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use node_http::EventStream;
use readable::in_one_line;
use reqwest::{StatusCode, header::HeaderMap};
use tokio::sync::mpsc;
use trellis_clock::timeout;
use trellis_requests::{
    Received, RequestError,
    grpc::{Method, Part},
    streams::Input,
};

use super::connection::{Collector, Connection, Ended, Opening};
use crate::node::client::NodeClient;

/// How long the first step waits for a refusal, or for a sign that the node has taken the call. Many servers give none before their first message.
const HEAD_WITHIN: Duration = Duration::from_millis(500);
/// How long a node may take to answer a call whose messages have ended.
const RESULT_WITHIN: Duration = Duration::from_secs(10);

pub(in crate::node::client) struct OpenCall {
    method: Arc<dyn Method>,
    parts: BoxStream<'static, Part>,
    /// `None` once the messages of the call have ended.
    output: Option<mpsc::UnboundedSender<Vec<u8>>>,
    /// The message of a method that takes only one.
    only: Option<Vec<u8>>,
}

/// Begins the call with these `messages`. If the method takes only one, that is the last of them.
pub(super) async fn open(
    client: &NodeClient,
    http: &reqwest::Request,
    messages: Vec<String>,
) -> Result<Opening, RequestError> {
    let method = client.method(http).await?;
    let (output, mut unsent) = mpsc::unbounded_channel();
    let mut only = None;
    if method.takes_stream() {
        for message in &messages {
            drop(output.send(method.encode(message)?));
        }
    } else {
        let message = only.insert(method.encode(messages.last().map_or("{}", |it| it))?);
        drop(output.send(message.clone()));
    }
    let input = stream::poll_fn(move |context| unsent.poll_recv(context));
    let target = client.target(http, None);
    let mut parts = Arc::clone(&method).open(target, input.boxed()).await?;
    let output = only.is_none().then_some(output);

    let mut first = timeout(HEAD_WITHIN, parts.next()).await.ok().flatten();
    let mut headers = HeaderMap::new();
    if let Some(Part::Head(metadata)) = &mut first {
        headers = std::mem::take(metadata);
        first = None;
    }
    match first {
        Some(Part::End(Ok(end))) if !end.answer.is_success => Ok(Opening::Refused(end)),
        Some(Part::End(Err(error))) => Err(error),
        first => {
            let call = OpenCall {
                method,
                parts: stream::iter(first).chain(parts).boxed(),
                output,
                only,
            };
            let head = EventStream::of_messages(StatusCode::OK, headers);
            Ok(Opening::Open(Connection::Method(call), head.into()))
        }
    }
}

impl OpenCall {
    pub(super) async fn follow(
        &mut self,
        collector: &mut Collector<'_>,
        mut input: Input,
    ) -> Ended {
        let write = async {
            while let Some((message, written)) = input.recv().await {
                let sent = self.method.encode(&message).and_then(|message| {
                    match &self.output {
                        Some(output) => drop(output.send(message)),
                        None if self.only == Some(message) => {}
                        None => return Err(RequestError::SecondMessage),
                    }
                    Ok(())
                });
                drop(written.send(sent));
            }
            pending().await
        };
        tokio::select! {
            end = read(&mut self.parts, &*self.method, collector) => Err(ended_with(&*end?)),
            never = write => Ok(never),
        }
    }

    /// A method that gives one message does so after the last one that it takes.
    pub(super) async fn close(&mut self, collector: &mut Collector<'_>) -> Ended<()> {
        if self.method.gives_stream() {
            return Ok(());
        }
        self.output = None;
        let end = timeout(
            RESULT_WITHIN,
            read(&mut self.parts, &*self.method, collector),
        )
        .await;
        let end = end.map_err(|_| RequestError::TimedOut(RESULT_WITHIN).to_string())??;
        if end.answer.is_success {
            return Ok(());
        }
        Err(ended_with(&end))
    }
}

/// Collects the messages up to the status.
async fn read(
    parts: &mut BoxStream<'static, Part>,
    method: &dyn Method,
    collector: &mut Collector<'_>,
) -> Ended<Box<Received>> {
    let mut only = None;
    loop {
        match parts.next().await.expect("the last part is the end") {
            Part::Head(_) => {}
            Part::Message(json, _) if method.gives_stream() => collector.add(json)?,
            Part::Message(json, _) => only = Some(json),
            Part::End(end) => {
                let end = end.map_err(|error| in_one_line(&error))?;
                let error = (!end.answer.is_success).then(|| end.answer.text.clone());
                collector.end_with(end.answer.status, error.or(only));
                return Ok(end);
            }
        }
    }
}

fn ended_with(end: &Received) -> String {
    if end.answer.is_success {
        return "the node has ended it with OK; if it should end, send it `expecting OK`"
            .to_owned();
    }
    format!("the node has ended it with {}", end.answer.without_advice())
}
