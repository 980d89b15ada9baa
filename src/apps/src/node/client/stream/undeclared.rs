//! Server-sent events for a request that is not declared as a stream.
//!
//! Only the head of the response shows the stream, so the request is sent like any other, and then joins the streams of its scenario.

use std::{
    future::poll_fn,
    sync::Arc,
    task::{Poll, ready},
};

use futures::{FutureExt as _, future::BoxFuture};
use node_http::EventStream;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use trellis_requests::{
    Received, RequestError,
    streams::{OpenStreams, Stream},
};

use super::connection::RESPONSE_ENDED;
use crate::node::client::{NodeClient, Rendered};

/// Reads a response to its end.
pub(in crate::node::client) type Whole = BoxFuture<'static, Result<Received, RequestError>>;

/// What identifies such a stream. Any header may tell of another user, or of another first event.
pub(super) fn key_of(client: &NodeClient, rendered: &Rendered) -> String {
    let Rendered::Http(http) = rendered else {
        return String::new();
    };
    let headers = http.headers().iter();
    let headers: Vec<_> = headers.map(|(name, it)| (name, it.as_bytes())).collect();
    let node = client.node.name();
    let body = rendered.body();
    format!(
        "{node} {} {} {headers:?} {body:?}",
        http.method(),
        http.url()
    )
}

/// The stream that an earlier step has left open for this request, unless a step has seen its end or its node has started again.
pub(in crate::node::client) fn find(
    open: &OpenStreams,
    client: &NodeClient,
    rendered: &Rendered,
) -> Option<Stream> {
    let open = open.open.lock();
    let (stream, _) = open.get(&key_of(client, rendered))?;
    let is_current = stream.incarnation == client.node.incarnation;
    (is_current && stream.outcome.lock().is_some()).then(|| stream.clone())
}

/// Waits for the whole response of `stream`.
pub(in crate::node::client) fn rest_of(stream: &Stream) -> Whole {
    let outcome = Arc::clone(&stream.outcome);
    let taken = poll_fn(move |context| {
        let mut outcome = outcome.lock();
        let result = match &mut *outcome {
            Some(receiver) => ready!(receiver.poll_unpin(context)).ok(),
            None => None,
        };
        *outcome = None;
        Poll::Ready(result)
    });
    let closed = || Err(RequestError::StreamEnded("a step has closed it".to_owned()));
    taken.map(move |it| it.unwrap_or_else(closed)).boxed()
}

/// Waits for `whole`, whose `messages` have begun. If the caller gives up, the stream stays open for later steps.
pub(in crate::node::client) async fn keep(
    open: Arc<OpenStreams>,
    client: &NodeClient,
    rendered: &Rendered,
    label: &str,
    messages: watch::Receiver<Option<EventStream>>,
    whole: Whole,
) -> Result<Received, RequestError> {
    if find(&open, client, rendered).is_some_and(|it| it.end.borrow().is_none()) {
        return whole.await;
    }
    let end = watch::Sender::default();
    let (report, outcome) = oneshot::channel();
    let (guard, closed) = oneshot::channel();
    let stream = Stream {
        name: format!("{label} to {}", client.node.name()),
        is_command: false,
        user: Vec::new(),
        incarnation: client.node.incarnation,
        messages,
        end: end.subscribe(),
        input: mpsc::unbounded_channel().0,
        outcome: Arc::new(Mutex::new(Some(outcome))),
    };
    let key = key_of(client, rendered);
    open.open.lock().insert(key, (stream.clone(), guard));
    open.all.lock().push(stream.clone());
    tokio::spawn(async move {
        let result = tokio::select! {
            result = whole => result,
            _ = closed => return,
        };
        end.send_replace(Some(match &result {
            Ok(_) => RESPONSE_ENDED.to_owned(),
            Err(error) => readable::in_one_line(error),
        }));
        drop(report.send(result));
    });
    let result = rest_of(&stream).await;
    // It has ended within its step, so it was an ordinary response.
    let is_other = |it: &Stream| !it.end.same_channel(&stream.end);
    open.open.lock().retain(|_, (it, _)| is_other(it));
    open.all.lock().retain(is_other);
    result
}
