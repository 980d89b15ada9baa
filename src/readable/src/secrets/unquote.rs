//! Removes quoting from a text, and finds the source of each part of the result.

use std::ops::Range;

/// A text in which some parts were replaced by one character, or by none.
pub(super) struct Rewritten {
    pub(super) text: String,
    /// The range of each replacement in `text`, and the end of its source.
    edits: Vec<(Range<usize>, usize)>,
}

/// The length of a part, and its replacement.
type Edit = (usize, Option<char>);

/// `text` without one layer of the escapes of JSON, Rust, URLs and XML; `None` if it has none.
pub(super) fn unescaped(text: &str) -> Option<Rewritten> {
    Rewritten::of(text, |first, rest| {
        let (length, character) = match first {
            '\\' => backslash(rest),
            '%' => percent(rest),
            '&' => entity(rest),
            _ => None,
        }?;
        Some((length, Some(character)))
    })
}

/// `text` without the characters that shells insert and log lines drop; `None` if it has none.
pub(super) fn without_quotes(text: &str) -> Option<Rewritten> {
    Rewritten::of(text, |first, _| match first {
        '\\' | '\'' | '"' => Some((1, None)),
        // A space in the query of a URL.
        '+' => Some((1, Some(' '))),
        _ => first.is_control().then_some((first.len_utf8(), None)),
    })
}

impl Rewritten {
    /// `edit` gets each character, and the text that begins with it.
    fn of(source: &str, edit: impl Fn(char, &str) -> Option<Edit>) -> Option<Self> {
        let (mut text, mut edits, mut done) = (String::new(), Vec::new(), 0);
        for (at, first) in source.char_indices() {
            if at < done {
                continue;
            }
            if let Some((length, replacement)) = edit(first, &source[at..]) {
                text.push_str(&source[done..at]);
                let start = text.len();
                text.extend(replacement);
                done = at + length;
                edits.push((start..text.len(), done));
            }
        }
        if edits.is_empty() {
            return None;
        }
        text.push_str(&source[done..]);
        Some(Self { text, edits })
    }

    /// The part of the source that became `range`, without removed characters at its ends.
    pub(super) fn source(&self, range: Range<usize>) -> Range<usize> {
        let after = |edits: usize, offset: usize| match self.edits[..edits].last() {
            Some((new, source_end)) => source_end + (offset - new.end),
            None => offset,
        };
        let (start, end) = (range.start, range.end);
        let before_start = self.edits.partition_point(|(new, _)| new.end <= start);
        let before_end = self.edits.partition_point(|(new, _)| new.start < end);
        after(before_start, start)..after(before_end, end)
    }
}

fn backslash(text: &str) -> Option<(usize, char)> {
    let character = match *text.as_bytes().get(1)? {
        same @ (b'\\' | b'\'' | b'"' | b'/') => same.into(),
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        b'0' => '\0',
        b'x' => return Some((4, char::from_u32(number(text.get(2..4)?, 16)?)?)),
        b'u' => return rust_unicode(text).or_else(|| json_unicode(text)),
        _ => return None,
    };
    Some((2, character))
}

/// `\u{1b}`
fn rust_unicode(text: &str) -> Option<(usize, char)> {
    let digits = until(text.strip_prefix("\\u{")?, b'}')?;
    Some((digits.len() + 4, char::from_u32(number(digits, 16)?)?))
}

/// `\u001b`, or a pair of surrogates.
fn json_unicode(text: &str) -> Option<(usize, char)> {
    let unit = |at: usize| {
        let digits = text.get(at..at + 6)?.strip_prefix("\\u")?;
        u16::try_from(number(digits, 16)?).ok()
    };
    let units = [0, 6].into_iter().map_while(unit);
    let character = char::decode_utf16(units).next()?.ok()?;
    Some((6 * character.len_utf16(), character))
}

/// `%22`, or `%C3%A9` for the bytes of one character.
fn percent(text: &str) -> Option<(usize, char)> {
    let mut bytes = [0; 4];
    for count in 1..=bytes.len() {
        let digits = text.get(3 * (count - 1)..3 * count)?.strip_prefix('%')?;
        bytes[count - 1] = u8::try_from(number(digits, 16)?).ok()?;
        if let Ok(character) = str::from_utf8(&bytes[..count]) {
            return Some((3 * count, character.chars().next()?));
        }
    }
    None
}

/// `&quot;`, `&#39;` or `&#x27;`
fn entity(text: &str) -> Option<(usize, char)> {
    let name = until(&text[1..], b';')?;
    let character = match name {
        "amp" => '&',
        "apos" => '\'',
        "gt" => '>',
        "lt" => '<',
        "quot" => '"',
        _ => {
            let digits = name.strip_prefix('#')?;
            char::from_u32(match digits.strip_prefix(['x', 'X']) {
                Some(digits) => number(digits, 16)?,
                None => number(digits, 10)?,
            })?
        }
    };
    Some((name.len() + 2, character))
}

/// The text before `end`, if that is near enough to end an escape.
fn until(text: &str, end: u8) -> Option<&str> {
    let mut near = text.bytes().take(super::ESCAPE_BYTES_MAX);
    Some(&text[..near.position(|byte| byte == end)?])
}

fn number(digits: &str, radix: u32) -> Option<u32> {
    // The parser accepts a sign.
    let digits = Some(digits).filter(|digits| !digits.starts_with('+'))?;
    u32::from_str_radix(digits, radix).ok()
}
