//! The text of a log: the output of the node as a terminal shows it, and the markers of the harness.

use std::{borrow::Cow, fmt, sync::LazyLock};

use regex::bytes::Regex;

/// Control sequences such as colours, commands such as links, selections of a character set, and an unfinished sequence at the end.
static ESCAPE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(
        r"(?-u)\x1b(?:\[[0-?]*[ -/]*(?:[@-~]|\z)|\][^\x07\x1b\n]*(?:\x07|\x1b\\|\z)|[()][0-9A-Z]|\z)",
    )
    .expect("the expression is valid")
});

static MARKER: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?m-u)^--- (?:start (\d{1,9})|(\d{1,19}) bytes left out) ---\n")
        .expect("the expression is valid")
});

/// A line that the harness writes to the log of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Marker {
    /// The output of this start follows. The first start has no marker.
    Start(u32),
    /// At least this many bytes of output are missing.
    LeftOut(u64),
}

impl fmt::Display for Marker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start(number) => write!(f, "--- start {number} ---"),
            Self::LeftOut(bytes) => write!(f, "--- {bytes} bytes left out ---"),
        }
    }
}

/// Output of a node, and the marker after it, if there is one.
pub type LogPart<'a> = (&'a [u8], Option<Marker>);

/// Splits lines of a log at their markers. The last part has none.
pub fn parts(lines: &[u8]) -> impl Iterator<Item = LogPart<'_>> {
    let mut rest = Some(lines);
    std::iter::from_fn(move || {
        let lines = rest.take()?;
        let Some(found) = MARKER.captures(lines) else {
            return Some((lines, None));
        };
        let digits = |group| str::from_utf8(found.get(group)?.as_bytes()).ok();
        let marker = match digits(1) {
            Some(number) => Marker::Start(number.parse().ok()?),
            None => Marker::LeftOut(digits(2)?.parse().ok()?),
        };
        let line = found.get(0)?;
        rest = Some(&lines[line.end()..]);
        Some((&lines[..line.start()], Some(marker)))
    })
}

/// `output` without colour codes and other terminal escape sequences.
pub fn without_escapes(output: &[u8]) -> Cow<'_, [u8]> {
    ESCAPE.replace_all(output, b"")
}

/// The length of the complete lines in `bytes`.
pub(crate) fn complete_lines(bytes: &[u8]) -> usize {
    let end = bytes.iter().rposition(|byte| *byte == b'\n');
    end.map_or(0, |end| end + 1)
}

/// The text before the line at `position`, the line, and the text after it.
pub(crate) fn line_at(text: &str, position: usize) -> (&str, &str, &str) {
    let begin = text[..position].rfind('\n').map_or(0, |end| end + 1);
    let (line, after) = text[begin..]
        .split_once('\n')
        .unwrap_or((&text[begin..], ""));
    (&text[..begin], line, after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escape_sequences_are_removed() {
        for coloured in [
            "\x1b[1;31mno\x1b[0m quorum",
            "\x1b[38:5:196mno\x1b(B\x1b[m quorum",
            "\x1b[?25lno \x1b]8;;file:///a\x1b\\quorum\x1b]8;;\x07",
            "no quorum\x1b[3",
        ] {
            assert_eq!(*without_escapes(coloured.as_bytes()), *b"no quorum");
        }
    }

    #[test]
    fn only_whole_marker_lines_split_a_log() {
        let (start, gap) = (Marker::Start(2), Marker::LeftOut(70));
        let log = format!("{start}\n--- start of a list ---\nsaw {start}\n{gap}\nend");
        let expected: [LogPart<'_>; 3] = [
            (b"", Some(start)),
            (b"--- start of a list ---\nsaw --- start 2 ---\n", Some(gap)),
            (b"end", None),
        ];
        assert_eq!(parts(log.as_bytes()).collect::<Vec<_>>(), expected);
    }
}
