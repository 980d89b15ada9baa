//! The text form of a history: a header, and then one JSON object in each line.

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::{FaultSpan, History, Operation, Outcome};

/// The version of the text form, which is in its header.
pub const FORMAT_VERSION: u64 = 1;

#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Line {
    /// `lines` counts the others, so that a file that was cut off cannot pass.
    History {
        version: u64,
        lines: usize,
    },
    Fault(FaultSpan),
    Operation(Operation),
    FinalRead(Operation),
}

/// A text that is no complete history.
#[derive(Debug, Error)]
#[error("line {line}: {problem}")]
pub struct FormatError {
    line: usize,
    problem: String,
}

impl History {
    /// The lines of its text form, without line breaks.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let header = Line::History {
            version: FORMAT_VERSION,
            lines: self.faults.len() + self.len() + self.final_reads.len(),
        };
        std::iter::once(header)
            .chain(self.faults.iter().cloned().map(Line::Fault))
            .chain(self.operations().map(Line::Operation))
            .chain(self.final_reads.iter().cloned().map(Line::FinalRead))
            .map(|line| serde_json::to_string(&line).expect("all keys are strings"))
    }

    /// Reads the text form.
    ///
    /// # Errors
    /// A later version, an invalid line, or missing lines.
    pub fn from_lines(lines: impl IntoIterator<Item: AsRef<str>>) -> Result<Self, FormatError> {
        let mut lines = lines.into_iter();
        let header = lines.next();
        let expected = announced(header.as_ref().map_or("", AsRef::as_ref))
            .map_err(|problem| FormatError { line: 1, problem })?;
        let (mut history, mut line) = (Self::default(), 1);
        for text in lines {
            line += 1;
            let added = history.add_line(text.as_ref());
            added.map_err(|problem| FormatError { line, problem })?;
        }
        if line - 1 != expected {
            let found = line - 1;
            let problem =
                format!("the header announces {expected} more lines, and there are {found}");
            return Err(FormatError { line, problem });
        }
        Ok(history)
    }

    fn add_line(&mut self, text: &str) -> Result<(), String> {
        let line = serde_json::from_str(text).map_err(|error| error.to_string())?;
        match line {
            Line::History { .. } => return Err("a second header".to_owned()),
            Line::Fault(fault) => self.faults.push(fault),
            Line::Operation(operation) => _ = self.push(&checked(operation)?),
            Line::FinalRead(read) => self.final_reads.push(checked(read)?),
        }
        Ok(())
    }
}

/// The number of lines after `header`.
fn announced(header: &str) -> Result<usize, String> {
    let fields: serde_json::Value = serde_json::from_str(header).unwrap_or_default();
    let version = fields["version"]
        .as_u64()
        .filter(|_| fields["type"] == "history");
    if let Some(version) = version.filter(|it| *it > FORMAT_VERSION) {
        return Err(format!(
            "the history has format version {version}, but this program reads up to version {FORMAT_VERSION}; upgrade Trellis"
        ));
    }
    match serde_json::from_value(fields) {
        Ok(Line::History { lines, .. }) => Ok(lines),
        _ => Err(r#"expected a header such as {"type":"history","version":1,"lines":100}"#.into()),
    }
}

fn checked(operation: Operation) -> Result<Operation, String> {
    match operation.end_us {
        Some(end_us) if end_us < operation.begin_us => Err("it ends before it begins".to_owned()),
        None if operation.outcome == Outcome::Ok => Err("it is ok without `end_us`".to_owned()),
        _ => Ok(operation),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Version 1, which every later release must read.
    const TEXT: &str = r#"{"type":"history","version":1,"lines":5}
{"type":"fault","fault":"pause of A","begin_us":1,"end_us":9}
{"type":"operation","client":1,"node":"A","key":"k","op":"write","value":"a","outcome":"ok","begin_us":1,"end_us":2}
{"type":"operation","client":2,"node":"B","key":"k","op":"read","value":null,"outcome":"ok","begin_us":3,"end_us":4}
{"type":"operation","node":"A","key":"k","op":"cas","old":"a","value":"b","outcome":"unknown","begin_us":5}
{"type":"final_read","node":"B","key":"k","op":"read","value":null,"outcome":"ok","begin_us":6,"end_us":7}"#;

    #[test]
    fn a_history_is_read_and_written_unchanged() {
        let history = History::from_lines(TEXT.lines()).unwrap();
        assert_eq!(history.lines().collect::<Vec<_>>().join("\n"), TEXT);
        assert_eq!(history.violations().len(), 1);
        assert_eq!(history.lost_writes().len(), 1);
    }

    #[test]
    fn a_damaged_or_later_history_is_refused() {
        let (cut, _) = TEXT.rsplit_once('\n').unwrap();
        for (text, expected) in [
            (String::new(), "line 1: expected a header"),
            (TEXT.replace(r#"n":1,"l"#, r#"n":2,"x"#), "upgrade Trellis"),
            (cut.to_owned(), "announces 5 more lines, and there are 4"),
            (TEXT.replace("cas", "swap"), "line 5: unknown variant"),
            (TEXT.replace(":4}", ":2}"), "line 4: it ends before"),
            (TEXT.replace("unknown", "ok"), "line 5: it is ok without"),
        ] {
            let error = History::from_lines(text.lines()).unwrap_err().to_string();
            assert!(error.contains(expected), "{expected}: {error}");
        }
    }
}
