//! Server-sent events for a request that is not declared as a stream.
//!
//! Only the head of the response shows the stream, so the request is sent like any other, and then joins the streams of its scenario.

use std::sync::Arc;

use futures::future::BoxFuture;
use node_http::EventStream;
use tokio::sync::{mpsc, oneshot, watch};
use trellis_requests::{Received, Request, RequestError, streams::Stream};

use super::{connection::RESPONSE_ENDED, end_of, find, has_restarted, key_of};
use crate::node::client::{NodeClient, Rendered};

/// Which stream of an earlier step a call reads, in place of sending its request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reuse {
    /// None, as for a new status or new headers.
    Never,
    /// One whose end no step has seen, and whose node has not started again.
    Current,
    /// Any, since a new connection would hide a gap.
    Any,
}

/// The stream that an earlier step has left for a request.
pub(in crate::node::client) enum Earlier {
    None,
    Same(Box<Stream>),
    /// It has other headers, which may tell of another user or of another first event.
    Other,
}

pub(in crate::node::client) fn earlier(
    client: &NodeClient,
    own: &Request,
    rendered: &Rendered,
    reuse: Reuse,
) -> Earlier {
    let open = own.open.upgrade().filter(|_| reuse != Reuse::Never);
    let Some(stream) = open.and_then(|it| find(&it, own, &key_of(client, own, rendered))) else {
        return Earlier::None;
    };
    let is_used_up = stream.end.borrow().is_some() && stream.progress.lock().outcome.is_none();
    if reuse == Reuse::Current && (is_used_up || has_restarted(client, &stream)) {
        Earlier::None
    } else if stream.user == headers_of(rendered) {
        Earlier::Same(stream.into())
    } else {
        Earlier::Other
    }
}

/// Waits for the whole response of `stream`.
pub(in crate::node::client) async fn rest_of(stream: &Stream) -> Result<Received, RequestError> {
    let end = end_of(stream).await;
    stream.progress.lock().outcome.take().unwrap_or(Err(end))
}

/// Waits for the `whole` response, whose `messages` have begun. If the caller gives up, the stream stays open for later steps.
pub(in crate::node::client) async fn keep(
    client: &NodeClient,
    own: &Request,
    rendered: &Rendered,
    label: &str,
    messages: watch::Receiver<Option<EventStream>>,
    whole: BoxFuture<'static, Result<Received, RequestError>>,
) -> Result<Received, RequestError> {
    let key = key_of(client, own, rendered);
    let is_alive = |it: Stream| it.end.borrow().is_none() && !has_restarted(client, &it);
    let open = own.open.upgrade();
    let Some(open) = open.filter(|it| !find(it, own, &key).is_some_and(is_alive)) else {
        return whole.await;
    };
    let end = watch::Sender::default();
    let (guard, closed) = oneshot::channel();
    let stream = Stream {
        name: format!("{label} to {}", client.node.name()),
        key: key.clone(),
        is_command: false,
        user: headers_of(rendered),
        incarnation: client.node.incarnation,
        messages,
        end: end.subscribe(),
        input: mpsc::unbounded_channel().0,
        progress: Arc::default(),
    };
    open.open.lock().insert(key, (stream.clone(), guard));
    open.all.lock().push(stream.clone());
    let progress = Arc::clone(&stream.progress);
    tokio::spawn(async move {
        let result = tokio::select! {
            result = whole => result,
            _ = closed => return,
        };
        let text = match &result {
            Ok(_) => RESPONSE_ENDED.to_owned(),
            Err(error) => readable::in_one_line(error),
        };
        progress.lock().outcome = Some(result);
        end.send_replace(Some(text));
    });
    let result = rest_of(&stream).await;
    if result.is_ok() {
        // It was an ordinary response after all.
        let is_other = |it: &Stream| !it.end.same_channel(&stream.end);
        open.open.lock().retain(|_, (it, _)| is_other(it));
        open.all.lock().retain(is_other);
    }
    result
}

fn headers_of(rendered: &Rendered) -> Vec<Vec<u8>> {
    let Rendered::Http(http) = rendered else {
        return Vec::new();
    };
    let headers = http.headers().iter();
    headers
        .flat_map(|(name, it)| [name.as_str().into(), it.as_bytes().into()])
        .collect()
}
