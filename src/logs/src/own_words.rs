//! What a node has said about its own failure. It tells two bugs apart that end a node in the same way.

use serde_json::Value;

use crate::node_log::{self, telling::error_line};

/// The most words of a time and a process id at the beginning of a line.
const PREFIX_WORDS_MAX: usize = 5;

/// The error in the lines of a [`report`](node_log::report), without its time.
pub fn words_of_report(report: &[String]) -> Option<String> {
    error_line(report).map(|line| words_of_line(&line))
}

/// The error in the lines of an alarm, or else its first line, without its time.
pub fn words_of_alarm(lines: &[String]) -> Option<String> {
    let report = node_log::report(lines.join("\n").as_bytes(), &[]);
    words_of_report(&report).or_else(|| lines.first().map(|line| words_of_line(line)))
}

fn words_of_line(line: &str) -> String {
    message_in(line).unwrap_or_else(|| without_time(line))
}

/// The message of a line in JSON.
fn message_in(line: &str) -> Option<String> {
    let fields: Value = serde_json::from_str(line).ok()?;
    let texts = ["msg", "message", "error", "err"].map(|name| fields[name].as_str());
    let texts: Vec<&str> = texts.into_iter().flatten().collect();
    (!texts.is_empty()).then(|| texts.join(": "))
}

fn without_time(line: &str) -> String {
    let words: Vec<&str> = line.split_whitespace().collect();
    let is_number = |word: &&str| {
        let digits = word.trim_start_matches('[');
        digits.starts_with(|it: char| it.is_ascii_digit())
    };
    let prefix = &words[..words.len().min(PREFIX_WORDS_MAX)];
    let last = prefix.iter().rposition(is_number);
    let last = last.filter(|_| is_number(&words[0]));
    words[last.map_or(0, |it| it + 1)..].join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_are_those_of_the_error_without_its_time() {
        for (log, expected) in [
            (
                "Traceback (most recent call last):\n  File \"a.py\", line 1\nKeyError: 'index 5'",
                Some("KeyError: 'index 5'"),
            ),
            (
                "2027-01-04 04:00:00.100 UTC [71] FATAL:  lock file is empty\n2027-01-04 04:00:00.101 UTC [71] HINT: ask",
                Some("FATAL: lock file is empty"),
            ),
            (
                "thread 'main' panicked at src/log.rs:9:5:\nbad checksum",
                Some("thread 'main' panicked at src/log.rs:9:5: bad checksum"),
            ),
            (
                r#"{"level":"fatal","ts":1.5,"msg":"cannot open","error":"short read"}"#,
                Some("cannot open: short read"),
            ),
            ("listening\nserved key-7", None),
        ] {
            let report = node_log::report(log.as_bytes(), &[]);
            assert_eq!(words_of_report(&report).as_deref(), expected);
        }
    }
}
