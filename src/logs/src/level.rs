//! The level of a log line: plain, in JSON, in logfmt or as glog writes it.

use std::sync::LazyLock;

use regex::Regex;

use crate::node_log::line_at;

/// The names of each level in lowercase. The letters are those of glog and MongoDB, and the numbers those of pino.
const LEVELS: [(Severity, &str); 4] = [
    (
        Severity::Fatal,
        "f 60 fatal ftl panic emerg alert crit critical",
    ),
    (Severity::Error, "e 50 severe error erro err eror"),
    (Severity::Warning, "w 40 warn warning wrn"),
    (
        Severity::Harmless,
        "i d 30 20 10 info inf notice note debug dbg trace",
    ),
];

/// How serious a log line is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Its level is below that of a warning.
    Harmless,
    /// It has the level of a warning.
    Warning,
    /// It has no level.
    Unmarked,
    /// It has no level, and words such as `cannot`.
    Complaint,
    /// It has the level of an error.
    Error,
    /// It announces the end of its program or thread.
    Fatal,
}

/// The severity of `line`, by the first level in it.
pub fn severity(line: &str) -> Severity {
    static LEVEL: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(&levels_from(Severity::Harmless)).expect("the pattern is valid")
    });
    static COMPLAINT: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?i-u)error\b|exception\b|\b(?:cannot|can't|could not|unable|failed|fatal|invalid|unknown|unrecognized|denied|corrupt|no such|no space|not found|in use)")
            .expect("the pattern is valid")
    });
    if line.starts_with("Traceback (")
        || line.starts_with("Exception in thread")
        || line.contains(" panicked at ")
    {
        return Severity::Fatal;
    }
    let level = LEVEL
        .captures(line)
        .and_then(|it| Some(it.iter().flatten().nth(1)?.as_str().to_lowercase()));
    match level.as_deref() {
        _ if is_frame(line) => Severity::Unmarked,
        // PostgreSQL gives the reason of a failed start this level.
        Some("log") if COMPLAINT.is_match(line) => Severity::Error,
        Some(level) => LEVELS
            .iter()
            .find(|(_, names)| names.split(' ').any(|name| name == level))
            .map_or(Severity::Harmless, |(severity, _)| *severity),
        None if COMPLAINT.is_match(line) => Severity::Complaint,
        None => Severity::Unmarked,
    }
}

/// The first line of `text` that reports an error.
///
/// Of the lines without a level, only those count that say so plainly. Healthy programs log words such as `unknown` too.
pub(crate) fn first_error(text: &str) -> Option<&str> {
    // One search of the whole text is far faster than the severity of each line.
    static CANDIDATE: LazyLock<Regex> = LazyLock::new(|| {
        let levels = levels_from(Severity::Error);
        Regex::new(&format!(r"{levels}|^[Ee]rror\b|No space left on device"))
            .expect("the pattern is valid")
    });
    let mut rest = text;
    loop {
        let (_, line, after) = line_at(rest, CANDIDATE.find(rest)?.start());
        if severity(line) >= Severity::Complaint {
            return Some(line);
        }
        rest = after;
    }
}

/// The pattern for a level that is at least `lowest`. Its only matching group has the name of the level.
fn levels_from(lowest: Severity) -> String {
    let levels = LEVELS.iter().filter(|(severity, _)| *severity >= lowest);
    let all = levels.flat_map(|(_, names)| names.split(' '));
    let (codes, names): (Vec<_>, Vec<_>) = all.partition(|name| name.len() <= 2);
    let codes = codes.join("|");
    let names = names.join("|");
    let upper = names.to_uppercase();
    let glog = if lowest > Severity::Warning {
        "FE"
    } else {
        "FEWI"
    };
    format!(
        r#"(?m-u)\b(?:level|lvl|severity|s)"? ?[:=] ?"?(?i:({names}|{codes}))\b|^([{glog}])\d{{4}} |[\[<\t](?i:({names})) *[\]>\t]|\b({upper}|LOG)\b|(?:^|: )(?i:({names}))(?: error)?:"#
    )
}

pub(crate) fn is_indented(line: &str) -> bool {
    line.starts_with(char::is_whitespace)
}

pub(crate) fn is_frame(line: &str) -> bool {
    is_indented(line) && line.trim_start().starts_with("at ")
}
