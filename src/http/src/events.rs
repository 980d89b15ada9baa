//! Streams of server-sent events, which can be read before they end.

use reqwest::{
    StatusCode,
    header::{CONTENT_TYPE, HeaderMap, HeaderValue},
};
use tokio::sync::watch;

use crate::body::{decompress, is_gzip};

const MEDIA_TYPE: &[u8] = b"text/event-stream";
/// An empty line ends an event.
const ENDS: [&[u8]; 3] = [b"\n\n", b"\n\r\n", b"\r\r"];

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

/// Follows the response to one request, if that is a stream of events.
#[derive(Clone, Default)]
pub struct Listener(watch::Sender<Option<EventStream>>);

impl Listener {
    /// The stream, from the moment at which its head has arrived.
    pub fn stream(&self) -> watch::Receiver<Option<EventStream>> {
        self.0.subscribe()
    }

    /// Begins to follow a response with this head. Returns `false` if it is no stream.
    pub(crate) fn begin(&self, status: StatusCode, headers: &HeaderMap) -> bool {
        let media_type = headers.get(CONTENT_TYPE).map(HeaderValue::as_bytes);
        let is_stream =
            media_type.is_some_and(|it| it.to_ascii_lowercase().starts_with(MEDIA_TYPE));
        if is_stream {
            self.0.send_replace(Some(EventStream {
                status,
                headers: headers.clone(),
                received: Vec::new(),
            }));
        }
        is_stream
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
