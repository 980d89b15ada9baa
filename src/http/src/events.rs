//! Streams of server-sent events, which can be read before they end.

use std::{num::NonZeroUsize, sync::Arc, time::Instant};

use reqwest::{StatusCode, header::HeaderMap};
use sse_core::{MessageEvent, SseDecoder, SseEvent};
use tokio::sync::watch;

use crate::media_type_in;

/// An event as the HTML standard delivers it (9.2.6). Cheap to clone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Event {
    /// Its type; `None` for the default, `message`.
    pub kind: Option<Arc<str>>,
    /// Its lines of data, with `\n` between them.
    pub data: Arc<str>,
    /// The id that the server has sent since the previous event.
    pub id: Option<Arc<str>>,
    /// The reconnection time that the server has sent since the previous event.
    pub retry_ms: Option<u32>,
    /// Whether it is only a comment, such as a heartbeat, whose text is `data`. A browser ignores those.
    pub is_comment: bool,
}

/// A response of the type `text/event-stream`, or another stream of messages, as far as it has arrived.
pub struct EventStream {
    /// Its status.
    pub status: StatusCode,
    /// Its headers.
    pub headers: HeaderMap,
    /// Its complete events, the oldest first.
    pub events: Vec<Event>,
    /// When each of them has arrived.
    pub arrivals: Vec<Instant>,
    /// Set if the node has ended it with a status of its own.
    pub last_word: Option<LastWord>,
    decoder: SseDecoder,
    last_id: Option<Arc<str>>,
    retry_ms: Option<u32>,
    /// The beginning of the current line: all of a comment, or else one byte.
    line: Vec<u8>,
}

/// The status of a gRPC call, or the close code of a WebSocket.
#[derive(Clone)]
pub struct LastWord {
    /// Its number.
    pub status: i32,
    /// The JSON of an error of gRPC, or the message of a method that gives only one.
    pub result: Option<String>,
}

impl EventStream {
    /// The stream that a response with this head begins; `None` for another media type.
    pub fn begin(status: StatusCode, headers: &HeaderMap) -> Option<Self> {
        Self::are_events(headers).then(|| Self::of_messages(status, headers.clone()))
    }

    /// Whether a response with these `headers` has server-sent events.
    pub fn are_events(headers: &HeaderMap) -> bool {
        media_type_in(headers).is_some_and(|it| it.essence_str() == mime::TEXT_EVENT_STREAM)
    }

    /// A stream whose messages the caller [adds](Self::add).
    pub fn of_messages(status: StatusCode, headers: HeaderMap) -> Self {
        Self {
            status,
            headers,
            events: Vec::new(),
            arrivals: Vec::new(),
            last_word: None,
            // The reader of the body has the limit.
            decoder: SseDecoder::with_limit(NonZeroUsize::MAX),
            last_id: None,
            retry_ms: None,
            line: Vec::new(),
        }
    }

    /// Adds a message that has only data.
    pub fn add(&mut self, data: String) {
        self.keep(Event {
            data: data.into(),
            ..Event::default()
        });
    }

    /// Parses the next bytes of the decompressed body.
    pub fn push(&mut self, bytes: &[u8]) {
        for part in bytes.split_inclusive(|it| b"\r\n".contains(it)) {
            self.decode(part);
            self.keep_comment(part);
        }
    }

    /// The decoder drops comments, but a step may look for a text in them. `part` has no end of a line, except at its own end.
    fn keep_comment(&mut self, part: &[u8]) {
        match self.line.first().or(part.first()) {
            Some(b':') => self.line.extend(part),
            first => self.line = first.into_iter().copied().collect(),
        }
        if !part.ends_with(b"\n") && !part.ends_with(b"\r") {
            return;
        }
        if let Some(comment) = std::mem::take(&mut self.line).strip_prefix(b":") {
            self.keep(Event {
                data: String::from_utf8_lossy(comment.trim_ascii()).into(),
                is_comment: true,
                ..Event::default()
            });
        }
    }

    fn keep(&mut self, event: Event) {
        self.events.push(event);
        self.arrivals.push(Instant::now());
    }

    fn decode(&mut self, mut bytes: &[u8]) {
        while let Some(parsed) = self.decoder.next(&mut bytes) {
            match parsed.expect("the decoder has no limit") {
                SseEvent::Message(message) => self.deliver(message),
                SseEvent::Retry(retry_ms) => self.retry_ms = Some(retry_ms),
            }
        }
    }

    fn deliver(&mut self, message: MessageEvent) {
        // An inherited id is the same allocation. One that is sent again is not, and may show a duplicate.
        let is_inherited = |id: &_| self.last_id.as_ref().is_some_and(|it| Arc::ptr_eq(it, id));
        let id = message.last_event_id.clone().filter(|it| !is_inherited(it));
        self.last_id = message.last_event_id;
        let retry_ms = self.retry_ms.take();
        self.keep(Event {
            kind: (message.event != "message").then(|| message.event.into()),
            data: message.data.into(),
            id,
            retry_ms,
            is_comment: false,
        });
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
        let stream = EventStream::begin(status, headers);
        let is_stream = stream.is_some();
        if is_stream {
            self.0.send_replace(stream);
        }
        is_stream
    }

    pub(crate) fn push(&self, bytes: &[u8]) {
        self.0.send_modify(|stream| {
            if let Some(stream) = stream {
                stream.push(bytes);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use reqwest::header::CONTENT_TYPE;

    use super::*;

    fn begin(media_type: &'static str) -> Option<EventStream> {
        let headers = HeaderMap::from_iter([(CONTENT_TYPE, media_type.parse().unwrap())]);
        EventStream::begin(StatusCode::OK, &headers)
    }

    #[test]
    fn a_stream_is_known_by_its_whole_media_type() {
        assert!(begin("Text/Event-Stream").is_some());
        assert!(begin("text/event-stream ; charset=UTF-8").is_some());
        assert!(begin("text/event-streams").is_none());
    }

    #[test]
    fn events_do_not_depend_on_their_spelling_or_their_chunks() {
        let expected = [Event {
            kind: Some("paid".into()),
            data: "é\n 7".into(),
            id: None,
            retry_ms: None,
            is_comment: false,
        }];
        for body in [
            "event: paid\ndata: é\ndata:  7\n\n",
            "\u{feff}event:paid\r\ndata:é\r\ndata:  7\r\n\r\n",
            "data: é\r: note\rdata:  7\revent: paid\r\r",
            "event: lost\n\nevent: paid\ndata: é\ndata:  7\n\rdata: unfinished\n",
        ] {
            for size in 1..=body.len() {
                let mut stream = begin("text/event-stream").unwrap();
                for chunk in body.as_bytes().chunks(size) {
                    stream.push(chunk);
                }
                let comments = stream.events.extract_if(.., |it| it.is_comment);
                let comments: Vec<_> = comments.map(|it| it.data.to_string()).collect();
                assert_eq!(comments.concat() == "note", body.contains(": note"));
                assert_eq!(stream.events, expected, "{body:?} in chunks of {size}");
            }
        }
    }

    #[test]
    fn an_event_has_an_id_only_if_the_server_has_sent_one() {
        let mut stream = begin("text/event-stream").unwrap();
        stream.push(b"id: 1\ndata: a\n\ndata: b\n\nid: 1\ndata: a\n\n");
        let ids: Vec<_> = stream.events.iter().map(|it| it.id.as_deref()).collect();
        assert_eq!(ids, [Some("1"), None, Some("1")]);
    }
}
