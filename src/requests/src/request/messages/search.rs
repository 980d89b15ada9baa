//! The text of server-sent events, which has one spelling, and the search in it.

use std::{fmt::Write as _, sync::Arc};

use super::Message;
use crate::data::text::has_text;

/// The fields of an event, in the order of its text.
const FIELDS: [&str; 4] = ["retry", "id", "event", "data"];

/// Whether `part` is in the fields, the data or the comments of `events`. A `part` that begins with `event:` is only about their types.
pub(super) fn contain(events: &[Arc<Message>], part: &str) -> bool {
    let fields = respelt(part);
    let text = text_for(events, &fields);
    let is_in_data = || (events.iter()).any(|it| !it.is_comment() && has_text(&it.data, part));
    let is_in_comment = || {
        let mut comments = events.iter().filter(|it| it.is_comment());
        comments.any(|it| match part.strip_prefix(':') {
            Some(beginning) => it.data.starts_with(beginning.trim()) || it.data.contains(part),
            None => it.data.contains(part),
        })
    };
    let is_at_line_start = || text.starts_with(&fields) || text.contains(&format!("\n{fields}"));
    match field_of(part) {
        Some(("event", _)) => is_at_line_start(),
        Some(_) => is_at_line_start() || is_in_data(),
        None => text.contains(&fields) || is_in_data() || is_in_comment(),
    }
}

/// Whether `whole` is the text of `events`, in any spelling.
pub(super) fn are(events: &[Arc<Message>], whole: &str) -> bool {
    let fields = respelt(whole);
    text_for(events, &fields).trim() == fields.trim()
}

/// The text in which to look for `fields`. If they name a type, every event shows one.
fn text_for(events: &[Arc<Message>], fields: &str) -> String {
    let names_type = fields.lines().any(|it| it.starts_with("event:"));
    written(events, names_type.then_some("message"))
}

fn written(events: &[Arc<Message>], default_kind: Option<&str>) -> String {
    let mut text = String::new();
    for event in events.iter().filter(|it| !it.is_comment()) {
        let Some(fields) = &event.fields else {
            continue;
        };
        if let Some(retry_ms) = fields.retry_ms {
            let _ = writeln!(text, "retry: {retry_ms}");
        }
        if let Some(id) = &fields.id {
            text.extend(["id: ", id, "\n"]);
        }
        if let Some(kind) = fields.kind.as_deref().or(default_kind) {
            text.extend(["event: ", kind, "\n"]);
        }
        for line in event.data.split('\n') {
            text.extend(["data: ", line, "\n"]);
        }
        text.push('\n');
    }
    text
}

/// A text of the user, with its fields spelt and ordered as in the text of events. It may be any part of a stream, so the parser cannot read it.
fn respelt(text: &str) -> String {
    let text = text.replace("\r\n", "\n");
    let mut lines: Vec<&str> = text.split(['\n', '\r']).collect();
    let rank =
        |line: &str| field_of(line).and_then(|(name, _)| FIELDS.iter().position(|it| *it == name));
    for fields in lines.chunk_by_mut(|one, next| rank(one).and(rank(next)).is_some()) {
        fields.sort_by_key(|it| rank(it));
    }
    let lines = lines.into_iter().map(|line| match field_of(line) {
        Some((name, value)) => format!("{name}: {value}"),
        None => line.to_owned(),
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// The name and the value of the field with which `text` begins.
fn field_of(text: &str) -> Option<(&str, &str)> {
    let (name, value) = text.split_once(':')?;
    FIELDS
        .contains(&name)
        .then(|| (name, value.trim_prefix(' ')))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::messages::sse::EventParser;

    fn parsed(body: &str) -> Vec<Arc<Message>> {
        let events = EventParser::default().push(body.as_bytes());
        events.into_iter().map(Arc::new).collect()
    }

    #[test]
    fn a_search_means_the_same_in_any_spelling() {
        for body in [
            "retry: 5\nid: 1\nevent: paid\ndata: [\"Renée\",\ndata: 7]\n\ndata: event: lost, id: 2\n\n",
            "retry:5\r\rdata:[\"Ren\\u00e9e\",\rdata:7]\revent:paid\rid:1\r\r:ping\revent:message\rdata:event: lost, id: 2\r\r",
        ] {
            let events = parsed(body);
            for part in [
                "event: paid",
                "event:paid",
                "event: message",
                "event:paid\r\nid:1",
                "retry: 5",
                "Renée",
                ",\n7]",
                "7]\n\ndata:event",
                "lost",
                "id: 2",
            ] {
                assert!(contain(&events, part), "{part:?} in {body:?}");
            }
            for part in ["event: lost", "pong", "message", "id: 3"] {
                assert!(!contain(&events, part), "{part:?} in {body:?}");
            }
        }
    }

    #[test]
    fn a_comment_can_be_searched_but_is_no_event() {
        let events = parsed(":ping\n\n: event: paid, hunter2\n\n");
        assert!(
            [": ping", ":ping", "hunter2"]
                .iter()
                .all(|it| contain(&events, it))
        );
        assert!(!contain(&events, "event: paid"));
        assert_eq!(written(&events, None), "");
    }

    #[test]
    fn a_whole_text_may_have_any_spelling() {
        let events = parsed("id: 1\ndata: a\n\n");
        assert!(are(&events, "data:a\nid:1"));
        assert!(are(&events, "event: message\nid: 1\ndata: a"));
        assert!(!are(&events, "data: a"));
    }
}
