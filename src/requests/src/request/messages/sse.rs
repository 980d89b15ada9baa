//! The parser of server-sent events (HTML standard, 9.2.6).
//!
//! A crate such as `sse-core` follows the standard for browsers, and so discards comments, unknown
//! fields, events without data and an unfinished last event. A test may assert that the server
//! never sent a text, so Trellis has to keep all of those. Recovering them beside such a crate
//! would take a second parser of the same lines.

use super::{Content, EventFields, Message};
use crate::request::received::escaped_utf8;

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

#[derive(Default)]
pub(super) struct EventParser {
    /// The line that has begun.
    line: Vec<u8>,
    /// Whether the last byte was `\r`, so that a following `\n` ends no further line.
    is_after_return: bool,
    has_read_line: bool,
    /// The data lines of the event that has begun, each followed by `\n`.
    data: Vec<u8>,
    kind: Option<Vec<u8>>,
    id: Option<Vec<u8>>,
    retry_ms: Option<u32>,
    /// The texts that a browser would discard, each followed by `\n`.
    discarded: Vec<u8>,
}

impl EventParser {
    /// The events and comments that these further `bytes` complete.
    pub(super) fn push(&mut self, bytes: &[u8]) -> Vec<Message> {
        let mut messages = Vec::new();
        for part in bytes.split_inclusive(|byte| b"\r\n".contains(byte)) {
            let was_after_return = self.is_after_return;
            self.is_after_return = part.ends_with(b"\r");
            match part {
                b"\n" if was_after_return => {}
                [text @ .., b'\r' | b'\n'] => {
                    self.line.extend(text);
                    let line = std::mem::take(&mut self.line);
                    messages.extend(self.read_line(&line));
                }
                _ => self.line.extend(part),
            }
        }
        messages
    }

    pub(super) fn pending_bytes(&self) -> usize {
        self.line.len() + self.data.len()
    }

    /// Everything that has arrived, and that is in no event or comment.
    pub(super) fn ignored(&self) -> Vec<u8> {
        let mut text = [&self.discarded[..], &self.data].concat();
        for field in self.kind.iter().chain(&self.id) {
            text.extend(field);
            text.push(b'\n');
        }
        text.extend(&self.line);
        text
    }

    fn read_line(&mut self, mut line: &[u8]) -> Option<Message> {
        if !std::mem::replace(&mut self.has_read_line, true) {
            line = line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line);
        }
        if line.is_empty() {
            return self.dispatch();
        }
        let (name, value) = match line.iter().position(|byte| *byte == b':') {
            Some(colon) => (&line[..colon], &line[colon + 1..]),
            None => (line, &[][..]),
        };
        let value = value.strip_prefix(b" ").unwrap_or(value);
        let number = || str::from_utf8(value).ok()?.parse().ok();
        let discarded = match name {
            b"" => return Some(comment(value.trim_ascii())),
            b"data" => {
                self.data.extend(value);
                self.data.push(b'\n');
                None
            }
            b"event" => self.kind.replace(value.to_vec()),
            b"id" if !value.contains(&0) => self.id.replace(value.to_vec()),
            b"retry" if number().is_some() => {
                let earlier = std::mem::replace(&mut self.retry_ms, number());
                earlier.map(|it| it.to_string().into_bytes())
            }
            _ => Some(line.to_vec()),
        };
        self.discard(discarded);
        None
    }

    fn dispatch(&mut self) -> Option<Message> {
        let kind = self.kind.take();
        let mut data = std::mem::take(&mut self.data);
        // An event without data is not delivered, but its id passes on to the next event.
        if data.pop().is_none() {
            self.discard(kind);
            return None;
        }
        let id = self.id.take();
        let is_text = kind.iter().chain(&id).all(|it| str::from_utf8(it).is_ok());
        let text = |bytes: Vec<u8>| (!bytes.is_empty()).then(|| escaped_utf8(&bytes));
        let fields = EventFields {
            kind: kind.and_then(text).filter(|kind| kind != "message"),
            id: id.and_then(text),
            retry_ms: self.retry_ms.take(),
        };
        let mut event = Message::parse(&data, Some(fields));
        if !is_text {
            event.content = Content::Unknown;
            event = event.with_reason("the type or the id of an event is not UTF-8".to_owned());
        }
        Some(event)
    }

    fn discard(&mut self, text: Option<Vec<u8>>) {
        if let Some(text) = text {
            self.discarded.extend(text);
            self.discarded.push(b'\n');
        }
    }
}

fn comment(text: &[u8]) -> Message {
    Message::new(escaped_utf8(text), Content::Comment)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_do_not_depend_on_their_spelling_or_their_chunks() {
        for body in [
            "event: paid\ndata: é\ndata:  7\n\n",
            "\u{feff}event:paid\r\ndata:é\r\ndata:  7\r\n\r\n",
            "data: é\r: note\rdata:  7\revent: paid\r\r",
            "event: lost\n\nevent: paid\ndata: é\ndata:  7\n\rdata: unfinished\n",
        ] {
            for size in 1..=body.len() {
                let mut parser = EventParser::default();
                let chunks = body.as_bytes().chunks(size);
                let (comments, events): (Vec<_>, Vec<_>) = chunks
                    .flat_map(|it| parser.push(it))
                    .partition(Message::is_comment);
                assert_eq!(comments.len(), usize::from(body.contains(": note")));
                let events: Vec<_> = events.iter().filter_map(Message::json).collect();
                let expected = r#"{"event":"paid","id":null,"data":"é\n 7"}"#;
                assert_eq!(events, [expected], "{body:?} in chunks of {size}");
            }
        }
    }

    #[test]
    fn an_event_has_an_id_only_if_the_server_has_sent_one() {
        let body = b"id: 1\ndata: a\n\ndata: b\n\nid: 1\ndata: a\n\n";
        let events = EventParser::default().push(body);
        let ids: Vec<_> = events.into_iter().map(|it| it.fields.unwrap().id).collect();
        assert_eq!(ids, [Some("1".to_owned()), None, Some("1".to_owned())]);
    }

    #[test]
    fn what_a_browser_discards_is_kept() {
        let mut parser = EventParser::default();
        parser.push(b"card: 1\n\nevent: 2\n\nid: 3\nid: 9\ndata: 9\n\ndata: 4\ndata: 5");
        assert_eq!(parser.ignored(), b"card: 1\n2\n3\n4\ndata: 5");
    }
}
