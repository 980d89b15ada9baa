//! Splits an output into messages: JSON values, which may have several lines, and otherwise lines.

use serde::de::IgnoredAny;
use serde_json::Deserializer;

use super::Message;

/// The bytes that belong to no complete message yet.
#[derive(Default)]
pub(super) struct Lines(Vec<u8>);

impl Lines {
    /// The messages that these further `bytes` complete.
    pub(super) fn push(&mut self, bytes: &[u8]) -> Vec<Message> {
        self.0.extend(bytes);
        let mut messages = Vec::new();
        let mut rest = self.0.trim_ascii_start();
        while let Some(length) = first_length(rest) {
            messages.push(Message::from_bytes(rest[..length].trim_ascii_end()));
            rest = rest[length..].trim_ascii_start();
        }
        self.0.drain(..self.0.len() - rest.len());
        messages
    }

    /// The message that has begun.
    pub(super) fn pending(&self) -> &[u8] {
        &self.0
    }

    /// That message, at the end of the output.
    pub(super) fn finish(&mut self) -> Option<Message> {
        let last = std::mem::take(&mut self.0);
        (!last.is_empty()).then(|| Message::from_bytes(last.trim_ascii_end()))
    }
}

/// The length of the message with which `bytes` begin, if that is complete.
fn first_length(bytes: &[u8]) -> Option<usize> {
    let is_nested = |it: &[u8]| matches!(it.first(), Some(b'{' | b'['));
    if is_nested(bytes) {
        let mut values = Deserializer::from_slice(bytes).into_iter::<IgnoredAny>();
        match values.next()? {
            Err(error) if error.is_eof() => return None,
            Err(_) => {}
            Ok(_) => {
                // A line such as `[1] received` is text.
                let mut after = bytes[values.byte_offset()..].iter();
                if after
                    .find(|it| **it != b' ')
                    .is_none_or(|it| b"\r\n{[".contains(it))
                {
                    return Some(values.byte_offset());
                }
            }
        }
    }
    bytes.iter().position(|it| *it == b'\n')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_do_not_depend_on_their_chunks() {
        let output = "{\n  \"a\": [\"é\"]\n}\r\n\n[#1] received\n{}{\"b\":1}\n7\nlast";
        let expected = [
            "{\n  \"a\": [\"é\"]\n}",
            "[#1] received",
            "{}",
            "{\"b\":1}",
            "7",
            "last",
        ];
        for size in 1..=output.len() {
            let mut lines = Lines::default();
            let chunks = output.as_bytes().chunks(size);
            let mut messages: Vec<_> = chunks.flat_map(|it| lines.push(it)).collect();
            messages.extend(lines.finish());
            let texts: Vec<_> = messages.iter().map(|it| it.data.as_str()).collect();
            assert_eq!(texts, expected, "in chunks of {size}");
        }
        assert_eq!(Lines::default().push(b"[1] text\n")[0].data, "[1] text");
    }
}
