//! The messages of a stream, from the bytes that arrive to the list that assertions read.
//!
//! A [`Framer`] cuts the bytes of a response or of a command's output into messages, while a
//! WebSocket and a gRPC call deliver whole ones. Each [`Message`] is parsed once, when it arrives,
//! and the limits of JSON apply to that message alone. A step reads a snapshot, [`Messages`].

mod framer;
mod lines;
mod search;
mod sse;

use std::{borrow::Cow, collections::BTreeSet, ops::Range, sync::Arc};

use readable::shortened;
use trellis_clock::Instant;

pub use self::framer::{Framer, has_events};
use super::{received::escaped_utf8, streams::MESSAGE_BYTES_MAX, undecoded::Undecoded};
use crate::data::{
    json::{self, JsonError, Value},
    text::{conceal_keys, has_text},
};

/// The first bytes of gzip data (RFC 1952, 2.3.1).
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// One message of a stream.
#[derive(Debug)]
pub struct Message {
    /// The text, in which invalid bytes are written as `\xff`.
    pub data: String,
    /// When the message arrived.
    pub arrived: Instant,
    content: Content,
    /// The other fields of a server-sent event.
    fields: Option<Box<EventFields>>,
    /// The pointers are relative to the message.
    undecoded: Vec<Undecoded>,
}

/// What a message contributes to the list.
#[derive(Debug)]
enum Content {
    /// The data is valid JSON, and is the item.
    Data,
    /// The item is this JSON.
    Json(String),
    /// The message could not be decoded. It has a position in the list, but filters do not get it.
    Unknown,
    /// A comment of server-sent events, such as a heartbeat. Only a text search sees it.
    Comment,
}

/// The fields of a server-sent event beside its data.
#[derive(Debug, Default, PartialEq, Eq)]
struct EventFields {
    /// `None` for the default type, `message`.
    kind: Option<String>,
    /// The id that the server has sent since the previous event.
    id: Option<String>,
    /// The reconnection time that the server has sent since the previous event.
    retry_ms: Option<u32>,
}

/// The messages of a stream at one moment, the oldest first. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Messages {
    all: Arc<[Arc<Message>]>,
    /// The part that conditions read. Reports and the search for undecoded data use all messages.
    selected: Range<usize>,
    are_events: bool,
}

impl Message {
    /// A message of a WebSocket, or a part of an output. Gzip data is decompressed.
    pub fn from_bytes(bytes: &[u8]) -> Self {
        match decompressed(bytes) {
            Some(plain) => Self::parse(&plain, None),
            None => Self::new(escaped_utf8(bytes), Content::Unknown).with_reason(format!(
                "a message is damaged gzip data, or has more than {} MiB when it is decompressed",
                MESSAGE_BYTES_MAX >> 20
            )),
        }
    }

    /// A gRPC message as JSON, with the parts that could not be decoded.
    pub fn from_json(json: &str, undecoded: Vec<Undecoded>) -> Self {
        let mut message = Self::parse(json.as_bytes(), None);
        if undecoded.iter().any(|part| part.pointer.is_empty()) {
            message.content = Content::Unknown;
        }
        message.undecoded.extend(undecoded);
        message
    }

    fn parse(bytes: &[u8], fields: Option<EventFields>) -> Self {
        let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
        let (data, content) = match str::from_utf8(bytes) {
            Ok(text) => (text.to_owned(), Content::of(text, fields.as_ref())),
            Err(_) => (
                escaped_utf8(bytes),
                Err("a message is neither UTF-8 text nor gzip data".to_owned()),
            ),
        };
        let mut message = match content {
            Ok(content) => Self::new(data, content),
            Err(reason) => Self::new(data, Content::Unknown).with_reason(reason),
        };
        message.fields = fields.map(Box::new);
        message
    }

    fn new(data: String, content: Content) -> Self {
        conceal_keys(&data);
        Self {
            data,
            arrived: Instant::now(),
            content,
            fields: None,
            undecoded: Vec::new(),
        }
    }

    fn with_reason(mut self, reason: String) -> Self {
        self.undecoded.push(Undecoded::value("", reason));
        self
    }

    /// Whether the message is only a comment between server-sent events.
    pub fn is_comment(&self) -> bool {
        matches!(self.content, Content::Comment)
    }

    /// The type and the data, without line breaks.
    pub fn in_one_line(&self) -> String {
        let kind = self.fields.as_ref().and_then(|it| it.kind.as_ref());
        kind.map_or_default(|kind| format!("{kind}: "))
            + &readable::joined(self.data.lines().map(str::trim), " ")
    }

    fn json(&self) -> Option<&str> {
        match &self.content {
            Content::Data => Some(&self.data),
            Content::Json(json) => Some(json),
            Content::Unknown | Content::Comment => None,
        }
    }

    /// A value takes many times the memory of its text, so it is only built for a step that reads
    /// it.
    fn value(&self) -> Value {
        self.json()
            .and_then(|json| json::read(json).ok())
            .unwrap_or_else(|| self.data.as_str().into())
    }
}

impl Content {
    /// A text that is not JSON becomes a string. An event becomes an object with its type and id.
    fn of(data: &str, fields: Option<&EventFields>) -> Result<Self, String> {
        let quoted = |text: &str| serde_json::Value::from(text).to_string();
        let is_json = match json::read(data) {
            Ok(_) => true,
            Err(JsonError::Syntax(_)) => false,
            Err(JsonError::Unreadable(problem)) => {
                return Err(format!("a message cannot be read: {problem}"));
            }
        };
        let Some(fields) = fields else {
            return Ok(if is_json {
                Self::Data
            } else {
                Self::Json(quoted(data))
            });
        };
        let kind = quoted(fields.kind.as_deref().unwrap_or("message"));
        let id = match &fields.id {
            None => "null".to_owned(),
            Some(id) if json::read(id).is_ok() => id.clone(),
            Some(id) => quoted(id),
        };
        let data = if is_json { data } else { &quoted(data) };
        Ok(Self::Json(format!(
            r#"{{"event":{kind},"id":{id},"data":{data}}}"#
        )))
    }
}

impl Messages {
    /// A snapshot of `all`, which `are_events` if they come from server-sent events.
    pub fn new(all: &[Arc<Message>], are_events: bool) -> Self {
        Self {
            selected: 0..all.len(),
            all: all.into(),
            are_events,
        }
    }

    /// The number of messages, with comments.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// The number of messages that had arrived before `time`.
    pub fn count_before(&self, time: Instant) -> usize {
        self.all.partition_point(|message| message.arrived < time)
    }

    /// Only the messages in `range`, as if the others had never arrived.
    #[must_use]
    pub fn only(&self, range: Range<usize>) -> Self {
        Self::new(&self.all[range], self.are_events)
    }

    /// Leaves out the first `searched` messages, in which an earlier poll has found nothing.
    ///
    /// A text can span events, so at least the last `overlap_bytes` of those messages stay.
    #[must_use]
    pub fn after_searching(mut self, searched: usize, overlap_bytes: usize) -> Self {
        let mut start = searched;
        let mut bytes = 0;
        while start > 0 && bytes < overlap_bytes {
            start -= 1;
            let message = &self.all[start];
            bytes += if message.is_comment() {
                0
            } else {
                message.data.len() + 1
            };
        }
        self.selected.start = start;
        self
    }

    fn selected(&self) -> &[Arc<Message>] {
        &self.all[self.selected.clone()]
    }

    fn items(&self) -> impl Iterator<Item = &Arc<Message>> {
        self.selected().iter().filter(|it| !it.is_comment())
    }

    /// The JSON list of the messages that could be decoded, which is the input of filters.
    pub(super) fn json(&self) -> String {
        let mut list = String::from('[');
        for json in self.selected().iter().filter_map(|it| it.json()) {
            if list.len() > 1 {
                list.push(',');
            }
            list.push_str(json);
        }
        list.push(']');
        list
    }

    /// The list as a value.
    pub fn value(&self) -> Value {
        Value::Array(self.items().map(|message| message.value()).collect())
    }

    /// The value at `pointer` in the list.
    pub fn find(&self, pointer: &str) -> Option<Value> {
        if pointer.len() <= 1 {
            return Some(self.value());
        }
        let (index, rest) = split_index(pointer)?;
        self.items().nth(index)?.value().pointer(rest).cloned()
    }

    /// Whether `pointer` leads into the message at `index`, which also counts comments.
    pub fn is_named_by(&self, index: usize, pointer: &str) -> bool {
        let named = split_index(pointer).and_then(|(item, _)| self.items().nth(item));
        named.is_some_and(|message| Arc::ptr_eq(message, &self.all[index]))
    }

    /// Whether the text of a message contains `part`.
    pub fn contain(&self, part: &str) -> bool {
        if self.are_events {
            return search::contain(self.selected(), part);
        }
        self.items().any(|message| has_text(&message.data, part))
    }

    /// Whether these are server-sent events whose text is `whole`, in any spelling.
    pub fn are_spelt(&self, whole: &str) -> bool {
        self.are_events && search::are(self.selected(), whole)
    }

    /// Whether a search for `part` only concerns the types of events.
    pub(super) fn is_search_for_type(&self, part: &str) -> bool {
        self.are_events && part.starts_with("event:")
    }

    /// The undecoded parts of the message that `pointer` names, and one example of every other
    /// reason. A newer node may add the same unknown field to each of many thousands of messages.
    pub(super) fn undecoded(&self, pointer: &str) -> Vec<Undecoded> {
        let named = split_index(pointer).map(|(index, _)| index);
        let mut reasons = BTreeSet::new();
        let mut parts = Vec::new();
        let mut index = 0;
        for message in self.all.iter() {
            for part in &message.undecoded {
                if reasons.insert(&part.reason) || named == Some(index) {
                    parts.push(part.in_message(index));
                }
            }
            index += usize::from(!message.is_comment());
        }
        parts
    }

    /// The last messages, in about `chars_max` characters.
    pub fn shown(&self, chars_max: usize) -> String {
        let mut length = 0;
        let first = self.all.iter().rposition(|it| {
            length += it.data.len() + 2;
            length > chars_max
        });
        // Masking would not recognise the end of a secret, so no message loses its beginning.
        let first = first.map_or(0, |it| (it + 1).min(self.all.len() - 1));
        let last = self.all[first..]
            .iter()
            .filter(|it| !it.is_comment())
            .map(|it| it.in_one_line());
        let mark = if first > 0 { ".., " } else { "" };
        format!(
            "[{mark}{}]",
            shortened(&readable::joined(last, ", "), chars_max)
        )
    }
}

/// The content of a message, without any gzip compression. `None` if that is damaged or too large.
pub fn decompressed(message: &[u8]) -> Option<Cow<'_, [u8]>> {
    if !message.starts_with(&GZIP_MAGIC) {
        return Some(message.into());
    }
    let plain = node_http::gunzip(message.to_vec().into(), MESSAGE_BYTES_MAX).ok()?;
    Some(Vec::from(plain).into())
}

/// Splits `/3/id` into 3 and `/id`.
fn split_index(pointer: &str) -> Option<(usize, &str)> {
    let rest = pointer.strip_prefix('/')?;
    let (index, rest) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    Some((index.parse().ok()?, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(all: &[&[u8]]) -> Messages {
        let all: Vec<_> = all
            .iter()
            .map(|it| Arc::new(Message::from_bytes(it)))
            .collect();
        Messages::new(&all, false)
    }

    #[test]
    fn an_undecoded_message_keeps_its_position_and_reaches_no_filter() {
        let nested = "[".repeat(200) + &"]".repeat(200);
        let messages = list(&[b"\xff\xfe", nested.as_bytes(), br#"{"id": 7}"#, b"text"]);
        assert_eq!(messages.json(), r#"[{"id": 7},"text"]"#);
        assert_eq!(messages.find("/2/id"), Some(7.into()));
        let pointers: Vec<_> = messages
            .undecoded("")
            .into_iter()
            .map(|it| it.pointer)
            .collect();
        assert_eq!(pointers, ["/0", "/1"]);
    }

    #[test]
    fn different_invalid_bytes_stay_different() {
        let messages = list(&[b"\xfe", b"\xff"]);
        assert_ne!(messages.find("/0"), messages.find("/1"));
    }

    #[test]
    fn a_later_search_repeats_only_the_overlap() {
        let messages = list(&[b"1", b"2", b"3", b"4"]);
        assert_eq!(messages.clone().after_searching(3, 0).json(), "[4]");
        assert_eq!(messages.after_searching(3, 3).json(), "[2,3,4]");
    }
}
