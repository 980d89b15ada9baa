//! Cuts the body of a response, or the output of a command, into messages.

use encoding_rs::{Decoder, UTF_8};
use node_http::media_type_in;
use reqwest::header::HeaderMap;

use super::{Message, lines::Lines, sse::EventParser};
use crate::request::{received::charset_in, undecoded::Omitted};

/// Turns bytes into messages as they arrive.
pub struct Framer(Format);

enum Format {
    Events(EventParser),
    /// The decoder is set if the response declares another charset than UTF-8.
    Lines(Lines, Option<Box<Decoder>>),
}

/// Whether a response with these `headers` consists of server-sent events.
pub fn has_events(headers: &HeaderMap) -> bool {
    media_type_in(headers).is_some_and(|it| it.essence_str() == mime::TEXT_EVENT_STREAM)
}

impl Framer {
    /// The framer for a response with these `headers`. A command has none.
    pub fn new(headers: &HeaderMap) -> Self {
        // Server-sent events are always UTF-8, whatever the response declares.
        if has_events(headers) {
            return Self(Format::Events(EventParser::default()));
        }
        let charset = charset_in(headers);
        let decoder = (charset != UTF_8).then(|| Box::new(charset.new_decoder()));
        Self(Format::Lines(Lines::default(), decoder))
    }

    /// The messages that these further `bytes` complete.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<Message> {
        match &mut self.0 {
            Format::Events(parser) => parser.push(bytes),
            Format::Lines(lines, None) => lines.push(bytes),
            Format::Lines(lines, Some(decoder)) => {
                let capacity = decoder.max_utf8_buffer_length(bytes.len());
                let mut text = String::with_capacity(capacity.unwrap_or_default());
                let _ = decoder.decode_to_string(bytes, &mut text, false);
                lines.push(text.as_bytes())
            }
        }
    }

    /// The last message, once the output has ended. As in a browser, an unfinished event is none.
    pub fn finish(&mut self) -> Option<Message> {
        match &mut self.0 {
            Format::Events(_) => None,
            Format::Lines(lines, _) => lines.finish(),
        }
    }

    /// The size of the message that has begun.
    pub fn pending_bytes(&self) -> usize {
        match &self.0 {
            Format::Events(parser) => parser.pending_bytes(),
            Format::Lines(lines, _) => lines.pending().len(),
        }
    }

    /// The text that has arrived, and that is in no message.
    pub fn omitted(&self) -> Omitted {
        match &self.0 {
            Format::Events(parser) => Omitted::new(
                "a line that belongs to no complete event",
                &parser.ignored(),
            ),
            Format::Lines(lines, _) => Omitted::new("an unfinished message", lines.pending()),
        }
    }
}
