//! The alarm patterns of an application. A pattern is refused if it needs characters that no searched line contains.

use std::sync::LazyLock;

use regex::{Regex, bytes};
use regex_syntax::hir::{Class, Hir, HirKind};
use thiserror::Error;

/// A colour code without its escape character, such as `[31m`; not a duration such as `[30ms]` or `[30m]`.
static COLOUR_CODE: LazyLock<bytes::Regex> = LazyLock::new(|| {
    bytes::Regex::new(r"(?-u)\[(?:\d+;)*(?:00?|[349][0-7])m(?:$|[^a-z0-9\])])")
        .expect("the expression is valid")
});

/// Patterns for lines in node logs. Panics of common languages are detected without them.
#[derive(Debug, Clone, Default)]
pub struct LogAlarms {
    /// Lines that fail a scenario.
    pub fails: Vec<Regex>,
    /// Lines that are allowed, even if they look like a panic.
    pub allows: Vec<Regex>,
}

/// An unusable pattern for log lines.
#[derive(Debug, Clone, Error)]
pub enum AlarmPatternError {
    /// Invalid syntax.
    #[error("not a regular expression: {0}")]
    Invalid(String),
    /// It needs a line break.
    #[error("a pattern is matched against single lines; use $ for the end of a line")]
    LineBreak,
    /// It needs a terminal escape sequence.
    #[error(
        "a pattern is matched against lines without their colour codes; match the text as it is shown"
    )]
    ColourCode,
}

impl LogAlarms {
    /// Compiles a pattern for [`LogAlarms::fails`] or [`LogAlarms::allows`].
    ///
    /// # Errors
    /// Invalid syntax, or an alternative that needs a line break or a colour code and so would never match.
    pub fn pattern(text: &str) -> Result<Regex, AlarmPatternError> {
        let invalid = |error: &dyn std::error::Error| AlarmPatternError::Invalid(error.to_string());
        let pattern = Regex::new(text).map_err(|error| invalid(&error))?;
        check(&regex_syntax::parse(text).map_err(|error| invalid(&error))?)?;
        Ok(pattern)
    }

    /// Whether the application declares `line` an alarm.
    pub(crate) fn is_declared(&self, line: &str) -> bool {
        self.fails.iter().any(|pattern| pattern.is_match(line))
    }

    pub(crate) fn is_allowed(&self, line: &str) -> bool {
        self.allows.iter().any(|pattern| pattern.is_match(line))
    }
}

/// The parser has resolved all spellings of a character, and limits the depth.
fn check(hir: &Hir) -> Result<(), AlarmPatternError> {
    match hir.kind() {
        HirKind::Literal(literal) if COLOUR_CODE.is_match(&literal.0) => {
            Err(AlarmPatternError::ColourCode)
        }
        HirKind::Literal(literal) => {
            let mut bytes = literal.0.iter();
            bytes.try_for_each(|byte| check_char(char::from(*byte)))
        }
        HirKind::Class(Class::Unicode(class)) => {
            check_class(class.iter().flat_map(|range| range.start()..=range.end()))
        }
        HirKind::Class(Class::Bytes(class)) => {
            let bytes = class.iter().flat_map(|range| range.start()..=range.end());
            check_class(bytes.map(char::from))
        }
        HirKind::Repetition(repetition) if repetition.min > 0 => check(&repetition.sub),
        HirKind::Capture(capture) => check(&capture.sub),
        HirKind::Concat(parts) | HirKind::Alternation(parts) => parts.iter().try_for_each(check),
        HirKind::Repetition(_) | HirKind::Empty | HirKind::Look(_) => Ok(()),
    }
}

/// One usable member is enough.
fn check_class(mut members: impl Iterator<Item = char>) -> Result<(), AlarmPatternError> {
    match members.next().map(check_char) {
        Some(Err(error)) if members.all(|member| check_char(member).is_err()) => Err(error),
        _ => Ok(()),
    }
}

fn check_char(character: char) -> Result<(), AlarmPatternError> {
    match character {
        '\n' | '\r' => Err(AlarmPatternError::LineBreak),
        '\x1b' => Err(AlarmPatternError::ColourCode),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn assert_refused(patterns: &[&str], advice: &str) {
        for pattern in patterns {
            let error = LogAlarms::pattern(pattern).expect_err(pattern).to_string();
            assert!(error.contains(advice), "{pattern}: {error}");
        }
    }

    #[test]
    fn every_spelling_of_a_line_break_is_refused() {
        let patterns = [
            "halt\n",
            r"halt\n",
            r"halt\x0A",
            r"halt\x{a}",
            r"halt\u000a",
            r"halt\U0000000A",
            r"halt\r",
            r"halt[\r\n]+",
            r"halt[^\x00-\x09\x0B-\x{10FFFF}]",
            r"(?-u)halt[\x0A\x0D]",
            r"(?i)lost|(halt\x0a){2}",
        ];
        assert_refused(&patterns, "single lines");
    }

    #[test]
    fn colour_codes_are_refused() {
        let patterns = [r"\x1b\[\d+mhalt", r"\u{1B}", r"\[1;31mHALT", r"halt.\[0m"];
        assert_refused(&patterns, "colour codes");
        assert_refused(&["(", r"\033"], "not a regular expression");
    }

    #[test]
    fn patterns_that_can_match_a_line_are_accepted() {
        for (pattern, line) in [
            (r"halt[^\n]*now", "halt it now"),
            (r"halt\\n", r"halt\n"),
            (r"halt\s", "halt now"),
            (r"halt\r?$", "halt"),
            (r"(\x1b\[\d+m)?halt", "halt"),
            (r"slow \[30ms\]", "slow [30ms]"),
            (r"rate\[30m\]", "rate[30m]"),
        ] {
            assert!(LogAlarms::pattern(pattern).unwrap().is_match(line));
        }
    }
}
