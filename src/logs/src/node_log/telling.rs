//! Chooses the lines of logs that tell why a program has failed: at a start, in `init`, or later.

#[cfg(test)]
mod tests;

use super::{Marker, parts, shown};
use crate::level::{Severity, is_frame, is_indented, severity};

/// Stands between the telling lines of a [`LogTail`](crate::LogTail) and its last ones.
pub(crate) const LAST_LINES: &str = "--- last lines ---";
const TELLING_MAX: usize = 4;
const LAST_MAX: usize = 10;
/// The number of lines at the end of a log that are searched.
pub const SEARCHED_MAX: usize = 5_000;

/// The lines for the message of a failure: the telling ones, and then the last ones.
///
/// Only the latest start in `output` counts. `files` are the names and new contents of the program's own log files.
pub fn report(output: &[u8], files: &[(String, Vec<u8>)]) -> Vec<String> {
    let mut latest = Vec::new();
    for (part, marker) in parts(output) {
        latest.extend(part);
        if matches!(marker, Some(Marker::Start(_))) {
            latest.clear();
        }
    }
    let output = lines_of(&latest);
    let last = &output[output.len().saturating_sub(LAST_MAX)..];
    let of_files = files.iter().filter_map(|(name, text)| {
        let (severity, lines) = telling(&lines_of(text))?;
        let named = lines.iter().map(|it| format!("{name}: {it}"));
        Some((severity, named.collect()))
    });
    // The output often only points to a file, so each gets its say.
    let of_file: Option<(_, Vec<_>)> = of_files
        .max_by_key(|it| it.0)
        .filter(|it| it.0 > Severity::Unmarked || output.is_empty());
    let mut all: Vec<_> = of_file.into_iter().chain(telling(&output)).collect();
    all.sort_by_key(|it| std::cmp::Reverse(it.0));
    let mut lines: Vec<String> = all.into_iter().flat_map(|it| it.1).collect();
    if lines != last {
        lines.push(LAST_LINES.to_owned());
        lines.extend_from_slice(last);
    }
    lines
}

/// The line of a [`report`] that names the cause. `None` if no line looks like an error.
pub(crate) fn error_line(report: &[String]) -> Option<String> {
    let telling = report.split(|it| it == LAST_LINES).next()?;
    let has_error = telling.iter().any(|it| severity(it) > Severity::Unmarked);
    match telling {
        _ if !has_error => None,
        // A panic of Rust has its message in the next line.
        [first, next, ..] if first.ends_with(':') => Some(format!("{first} {}", next.trim())),
        _ => telling.first().cloned(),
    }
}

fn lines_of(text: &[u8]) -> Vec<String> {
    let lines = text
        .rsplit(|it| *it == b'\n')
        .map(shown)
        .filter(|it| !it.trim().is_empty());
    let mut lines: Vec<_> = lines.take(SEARCHED_MAX).collect();
    lines.reverse();
    lines
}

/// The last of the most severe lines, with those that belong to it.
fn telling(lines: &[String]) -> Option<(Severity, Vec<String>)> {
    let usage = lines
        .iter()
        .rposition(|it| it.to_lowercase().starts_with("usage"));
    let severity_at = |index: usize| match (severity(&lines[index]), usage) {
        (own, Some(usage)) if index + 1 == usage => own.max(Severity::Error),
        // The options of a usage text mention errors too.
        (own, Some(usage))
            if index >= usage && (own < Severity::Error || is_indented(&lines[index])) =>
        {
            Severity::Harmless
        }
        (own, _) => own,
    };
    let severities: Vec<_> = (0..lines.len()).map(severity_at).collect();
    let (worst, last) = severities
        .iter()
        .map(|it| Severity::Unmarked.max(*it))
        .zip(0..)
        .max()?;
    if let Some(cause) = innermost_cause(lines, last) {
        let cause = lines[cause].trim().to_owned();
        return Some((worst, vec![cause, lines[last].clone()]));
    }
    // The last of several errors is often only `Aborting`.
    let earlier = severities[..last]
        .iter()
        .rev()
        .take(TELLING_MAX - 1)
        .take_while(|it| **it >= Severity::Error);
    let first = last - earlier.count();
    let is_continued = |index: &usize| {
        *index <= last || severities[*index] >= Severity::Unmarked && !is_frame(&lines[*index])
    };
    let chosen = (first..lines.len())
        .take_while(is_continued)
        .take(TELLING_MAX);
    Some((worst, chosen.map(|index| lines[index].clone()).collect()))
}

/// The line with the first cause of the stack trace at `index`.
fn innermost_cause(lines: &[String], mut index: usize) -> Option<usize> {
    let next_outer = |index: usize| (index + 1..lines.len()).find(|it| !is_indented(&lines[*it]));
    if lines[index].starts_with("Traceback") {
        // Python prints the cause first.
        while index > 1 && lines[index - 1].contains("above exception") {
            index = lines[..index]
                .iter()
                .rposition(|it| it.starts_with("Traceback"))?;
        }
        return next_outer(index);
    }
    let mut cause = None;
    while let Some(next) = next_outer(index) {
        let line = &lines[next];
        if line.trim_end() == "Caused by:" {
            // Rust lists the causes below this line.
            return Some(next_outer(next).unwrap_or(lines.len()) - 1);
        }
        let has_frames = lines.get(next + 1).is_some_and(|it| is_frame(it));
        if !(line.starts_with("Caused by") || has_frames && next == index + 1) {
            break;
        }
        cause = Some(next);
        index = next;
    }
    cause
}
