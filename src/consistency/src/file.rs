//! The text form of a history: a header, and then one JSON object in each line.

use std::{borrow::Cow, collections::HashMap};

use serde::{Deserialize, Serialize};
use smol_str::{SmolStr, format_smolstr};
use thiserror::Error;

use crate::{Action, FaultSpan, History, Operation, Outcome, coverage::Claim};

/// The version of the text form, which is in its header.
pub const FORMAT_VERSION: u64 = 1;

#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Line {
    /// `lines` counts the others, so that a file that was cut off cannot pass.
    History {
        version: u64,
        lines: usize,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        claim: Option<Claim>,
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
        self.masked_lines(|text| text.into())
    }

    /// The same with `masked` keys and values. Each text that it changes also gets a number, so that different ones stay different, and the verdict the same.
    #[doc(hidden)]
    pub fn masked_lines(&self, masked: fn(&str) -> Cow<'_, str>) -> impl Iterator<Item = String> {
        let mut numbers = HashMap::new();
        let mut mask = move |text: &mut SmolStr| {
            if let Cow::Owned(shown) = masked(text) {
                let next = numbers.len() + 1;
                let number = numbers.entry(text.clone()).or_insert(next);
                *text = format_smolstr!("{shown}#{number}");
            }
        };
        let header = Line::History {
            version: FORMAT_VERSION,
            lines: self.faults.len() + self.len() + self.final_reads.len(),
            claim: self.claim.clone(),
        };
        std::iter::once(header)
            .chain(self.faults.iter().cloned().map(Line::Fault))
            .chain(self.operations().map(Line::Operation))
            .chain(self.final_reads.iter().cloned().map(Line::FinalRead))
            .map(move |mut line| {
                if let Line::Operation(operation) | Line::FinalRead(operation) = &mut line {
                    mask(&mut operation.key);
                    match &mut operation.action {
                        Action::Write { value } => mask(value),
                        Action::Read { value } => value.iter_mut().for_each(&mut mask),
                        Action::Cas { old, value } => [old, value].into_iter().for_each(&mut mask),
                    }
                }
                serde_json::to_string(&line).expect("all keys are strings")
            })
    }

    /// Reads the text form. Empty lines after the header are ignored.
    ///
    /// # Errors
    /// A later version, an invalid line, or missing lines.
    pub fn from_lines(lines: impl IntoIterator<Item: AsRef<str>>) -> Result<Self, FormatError> {
        let mut lines = lines.into_iter();
        let header = lines.next();
        let (expected, claim) = announced(header.as_ref().map_or("", AsRef::as_ref))
            .map_err(|problem| FormatError { line: 1, problem })?;
        let (mut history, mut line, mut found) = (Self::default(), 1, 0);
        history.claim = claim;
        for text in lines {
            line += 1;
            if text.as_ref().trim().is_empty() {
                continue;
            }
            found += 1;
            let added = history.add_line(text.as_ref());
            added.map_err(|problem| FormatError { line, problem })?;
        }
        if found != expected {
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
            Line::Operation(operation) => _ = self.push(&checked(operation, text)?),
            Line::FinalRead(read) => self.final_reads.push(checked(read, text)?),
        }
        Ok(())
    }
}

/// The number of lines after `header`, and its claim.
fn announced(header: &str) -> Result<(usize, Option<Claim>), String> {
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
        Ok(Line::History { lines, claim, .. }) => Ok((lines, claim)),
        _ => Err(r#"expected a header such as {"type":"history","version":1,"lines":100}"#.into()),
    }
}

fn checked(operation: Operation, text: &str) -> Result<Operation, String> {
    let has_value = || {
        text.parse()
            .is_ok_and(|it: serde_json::Value| it.get("value").is_some())
    };
    let has_read_nothing =
        operation.outcome == Outcome::Ok && operation.action == Action::Read { value: None };
    if has_read_nothing && !has_value() {
        return Err("a read that is ok needs `value`; that of an absent key is null".to_owned());
    }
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
    fn a_history_keeps_its_verdict_if_all_its_texts_are_secret() {
        let history = History::from_lines(TEXT.lines()).unwrap();
        let lines: Vec<String> = history.masked_lines(|_| "***".to_owned().into()).collect();
        let swap = r#""key":"***#1","op":"cas","old":"***#2","value":"***#3""#;
        assert!(lines[4].contains(swap), "{lines:?}");
        let masked = History::from_lines(lines).unwrap();
        assert_eq!(masked.violations().len(), 1);
        assert_eq!(masked.lost_writes().len(), 1);
    }

    #[test]
    fn empty_lines_are_ignored() {
        let spaced = TEXT.replace('\n', "\n\n") + "\n \n";
        let [spaced, plain] =
            [spaced.as_str(), TEXT].map(|it| History::from_lines(it.lines()).unwrap());
        assert_eq!(spaced, plain);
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
            (
                TEXT.replacen(r#"value":null"#, r#"val":"a""#, 1),
                "line 4: a read that is ok needs `value`",
            ),
            (TEXT.replace("unknown", "ok"), "line 5: it is ok without"),
        ] {
            let error = History::from_lines(text.lines()).unwrap_err().to_string();
            assert!(error.contains(expected), "{expected}: {error}");
        }
    }
}
