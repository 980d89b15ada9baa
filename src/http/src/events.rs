//! Streams of server-sent events, which can be read before they end.

use reqwest::{
    StatusCode,
    header::{CONTENT_TYPE, HeaderMap},
};
use tokio::sync::watch;

use crate::body::{decompress, is_gzip};

const MEDIA_TYPE: &[u8] = b"text/event-stream";
/// An empty line ends an event.
const ENDS: [&[u8]; 3] = [b"\n\n", b"\n\r\n", b"\r\r"];

tokio::task_local! {
    static LISTENER: watch::Sender<Option<EventStream>>;
}

/// A response of the type `text/event-stream`, as far as it has arrived.
pub struct EventStream {
    /// Its status.
    pub status: StatusCode,
    /// Its headers.
    pub headers: HeaderMap,
    received: Vec<u8>,
}

impl EventStream {
    /// The complete events so far, up to about `bytes_max` bytes.
    pub fn events(&self, bytes_max: usize) -> Vec<u8> {
        let mut text = match is_gzip(&self.headers) {
            Ok(true) => decompress(&self.received, bytes_max).0,
            _ => self.received.clone(),
        };
        let is_end = |end: &usize| ENDS.iter().any(|it| text[..*end].ends_with(it));
        text.truncate((0..=text.len()).rfind(is_end).unwrap_or_default());
        text
    }
}

/// Awaits `request`. If its response is a stream of events, `listener` follows that.
pub async fn with_events<T>(
    listener: watch::Sender<Option<EventStream>>,
    request: impl Future<Output = T>,
) -> T {
    LISTENER.scope(listener, request).await
}

/// Passes the body of a stream on to the caller of [`with_events`].
pub(crate) struct Listener(watch::Sender<Option<EventStream>>);

impl Listener {
    pub(crate) fn of(status: StatusCode, headers: &HeaderMap) -> Option<Self> {
        let listener = LISTENER.try_with(Clone::clone).ok()?;
        let media_type = headers.get(CONTENT_TYPE)?.as_bytes();
        if !media_type.to_ascii_lowercase().starts_with(MEDIA_TYPE) {
            return None;
        }
        listener.send_replace(Some(EventStream {
            status,
            headers: headers.clone(),
            received: Vec::new(),
        }));
        Some(Self(listener))
    }

    pub(crate) fn push(&self, chunk: &[u8]) {
        self.0.send_modify(|stream| {
            if let Some(stream) = stream {
                stream.received.extend_from_slice(chunk);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_counts_when_it_is_complete() {
        for (received, events) in [
            ("data: a\n", ""),
            ("data: a\n\ndata: b\n", "data: a\n\n"),
            ("data: a\r\n\r\ndata: b\r\n", "data: a\r\n\r\n"),
        ] {
            let stream = EventStream {
                status: StatusCode::OK,
                headers: HeaderMap::new(),
                received: received.into(),
            };
            assert_eq!(stream.events(100), events.as_bytes());
        }
    }
}
