//! The text form of a history: a header, and then one JSON object in each line.

use std::{
    borrow::Cow,
    collections::{BTreeSet, HashMap, HashSet},
};

use serde::{Deserialize, Serialize};
use smol_str::{SmolStr, format_smolstr};
use thiserror::Error;

use crate::{
    Action, CLIENT_KINDS, ClientKind, FaultSpan, History, Isolation, ListAction, OPERATIONS_MAX,
    Operation, Outcome, coverage::Needed, history::Entry,
};

/// The latest version of the text form, which is in its header.
const FORMAT_VERSION: u64 = CLIENT_KINDS[CLIENT_KINDS.len() - 1].rules().format_version;
/// The version of a history without deletes, transactions and logs.
const VERSION_OF_KEYS: u64 = 1;

#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Line {
    History(Header),
    Fault(FaultSpan),
    Operation(Operation),
    FinalRead(Operation),
    Transaction(TransactionLine),
    FinalTransaction(TransactionLine),
}

#[derive(Serialize, Deserialize)]
struct Header {
    version: u64,
    /// The number of further lines, so that a file that was cut off cannot pass.
    lines: usize,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    claim: Option<Needed>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    silent: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    isolation: Option<Isolation>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    forbids_doubles: bool,
}

/// An [`Operation`] without a key.
#[derive(Serialize, Deserialize)]
struct TransactionLine {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client: Option<u32>,
    node: SmolStr,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    answered_by: Option<SmolStr>,
    ops: Vec<ListAction>,
    outcome: Outcome,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    error: Option<SmolStr>,
    begin_us: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    end_us: Option<u64>,
}

impl Line {
    fn text(&self) -> serde_json::Result<String> {
        if !matches!(self, Self::Operation(it) if lacks_offset(it)) {
            return serde_json::to_string(self);
        }
        let mut fields = serde_json::to_value(self)?;
        fields["offset"] = (-1).into();
        Ok(fields.to_string())
    }

    fn of(operation: Operation, is_final: bool) -> Self {
        let ops = match operation.action {
            Action::Transaction { ops } => ops,
            _ if is_final => return Self::FinalRead(operation),
            _ => return Self::Operation(operation),
        };
        let line = if is_final {
            Self::FinalTransaction
        } else {
            Self::Transaction
        };
        line(TransactionLine {
            client: operation.client,
            node: operation.node,
            answered_by: operation.answered_by,
            ops,
            outcome: operation.outcome,
            error: operation.error,
            begin_us: operation.begin_us,
            end_us: operation.end_us,
        })
    }
}

impl From<TransactionLine> for Operation {
    fn from(line: TransactionLine) -> Self {
        Self {
            client: line.client,
            node: line.node,
            answered_by: line.answered_by,
            key: SmolStr::default(),
            action: Action::Transaction { ops: line.ops },
            outcome: line.outcome,
            mismatch: false,
            error: line.error,
            begin_us: line.begin_us,
            end_us: line.end_us,
        }
    }
}

/// A text that is no complete history.
#[derive(Debug, Error)]
#[error("line {line}: {problem}")]
pub struct FormatError {
    pub(crate) line: usize,
    pub(crate) problem: String,
}

impl History {
    /// The lines of its text form, without line breaks.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.masked_lines(|text| text.into())
    }

    /// The same with `masked` keys and values. Each text that it changes also gets a number, so that different ones stay different, and the verdict the same.
    pub fn masked_lines(&self, masked: fn(&str) -> Cow<'_, str>) -> impl Iterator<Item = String> {
        let mut numbers = HashMap::new();
        let mut mask = move |text: &mut SmolStr| {
            if let Cow::Owned(shown) = masked(text) {
                let next = numbers.len() + 1;
                let number = numbers.entry(text.clone()).or_insert(next);
                *text = format_smolstr!("{shown}#{number}");
            }
        };
        let mut entries = self.keys.values().flat_map(|it| &it.entries);
        let header = Line::History(Header {
            version: match self.kind() {
                ClientKind::Keys if !entries.any(Entry::is_delete) => VERSION_OF_KEYS,
                kind => kind.rules().format_version,
            },
            lines: self.faults.len() + self.len() + self.final_reads.len(),
            claim: self.claim.clone(),
            silent: self.silent.clone(),
            isolation: self.isolation,
            forbids_doubles: self.forbids_doubles,
        });
        let operations = self.operations().map(|it| (it, false));
        let operations = operations.chain(self.final_reads.iter().map(|it| (it.clone(), true)));
        let operations = operations.map(move |(mut operation, is_final)| {
            operation.change_texts(&mut mask);
            operation.error = operation.error.map(|error| masked(&error).into());
            Line::of(operation, is_final)
        });
        std::iter::once(header)
            .chain(self.faults.iter().cloned().map(Line::Fault))
            .chain(operations)
            .map(|line| line.text().expect("all keys are strings"))
    }

    /// Reads the text form. Empty lines after the header are ignored.
    ///
    /// # Errors
    /// A later version, an invalid line, missing lines, or a history past the limits.
    pub fn from_lines(lines: impl IntoIterator<Item: AsRef<str>>) -> Result<Self, FormatError> {
        let mut lines = lines.into_iter();
        let header = lines.next();
        let header = announced(header.as_ref().map_or("", AsRef::as_ref))
            .map_err(|problem| FormatError { line: 1, problem })?;
        let (mut history, mut line, mut found) = (Self::default(), 1, 0);
        (history.claim, history.isolation) = (header.claim, header.isolation);
        history.silent = header.silent;
        history.forbids_doubles = header.forbids_doubles;
        let (expected, mut sent) = (header.lines, HashSet::new());
        for text in lines {
            line += 1;
            if text.as_ref().trim().is_empty() {
                continue;
            }
            found += 1;
            let added = history.add_line(text.as_ref(), &mut sent);
            added.map_err(|problem| FormatError { line, problem })?;
        }
        if found != expected {
            let problem =
                format!("the header announces {expected} more lines, and there are {found}");
            return Err(FormatError { line, problem });
        }
        Ok(history)
    }

    /// `sent` has the messages so far, with their logs.
    fn add_line(&mut self, text: &str, sent: &mut HashSet<[SmolStr; 2]>) -> Result<(), String> {
        let line = serde_json::from_str(text).map_err(|error| error.to_string())?;
        let (operation, is_final) = match line {
            Line::History(_) => return Err("a second header".to_owned()),
            Line::Fault(fault) => {
                self.faults.push(fault);
                return Ok(());
            }
            Line::Operation(operation) => (operation, false),
            Line::Transaction(line) => (line.into(), false),
            Line::FinalRead(read) => (read, true),
            Line::FinalTransaction(line) => (line.into(), true),
        };
        let operation = checked(operation, text)?;
        match &operation.action {
            action if is_final && !action.is_read() => return Err("a final read writes".into()),
            _ if is_final => {
                self.final_reads.push(operation);
                return Ok(());
            }
            _ if self.len() >= OPERATIONS_MAX => {
                return Err(format!("a history has at most {OPERATIONS_MAX} operations"));
            }
            Action::Transaction { ops } => self.transactions.admit(ops)?,
            Action::Send { value, .. } | Action::Enqueue { value }
                if !sent.insert([operation.key.clone(), value.clone()]) =>
            {
                return Err(format!("{value:?} is sent again; messages must be unique"));
            }
            _ => {}
        }
        self.push(&operation);
        if self.kind() == ClientKind::Transactions && !self.of_logs.is_empty() {
            return Err("a history has transactions or logs, not both".to_owned());
        }
        if let Some(last) = self.of_logs.last()
            && last.action.kind() != self.kind()
        {
            let mut kinds = [last.action.kind(), self.kind()];
            kinds.sort_by_key(|it| *it as usize);
            let [one, other] = kinds.map(|it| it.rules().shared);
            return Err(format!("a history has {one} or {other}, not both"));
        }
        Ok(())
    }
}

fn announced(header: &str) -> Result<Header, String> {
    let header = header.trim_start_matches('\u{feff}');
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
        Ok(Line::History(header)) => Ok(header),
        Err(error) if version.is_some() => Err(format!("invalid header: {error}")),
        _ => Err(r#"expected a header such as {"type":"history","version":1,"lines":100}; a history of Jepsen or Elle must be EDN, in a file whose name ends in .edn"#.into()),
    }
}

fn checked(operation: Operation, text: &str) -> Result<Operation, String> {
    let field = |name| text.parse::<serde_json::Value>().ok()?.get(name).cloned();
    let has_read_nothing = operation.is_ok()
        && matches!(
            operation.action,
            Action::Read { value: None } | Action::Dequeue { value: None }
        );
    if has_read_nothing && field("value").is_none() {
        return Err("a read that is ok needs `value`; that of an absent key is null".to_owned());
    }
    if lacks_offset(&operation) && field("offset").is_none_or(|it| it.is_null()) {
        return Err("a send that is ok needs `offset`; one that is not known is -1".to_owned());
    }
    let is_swap = matches!(operation.action, Action::Cas { .. });
    if operation.mismatch && !(is_swap && operation.outcome == Outcome::Failed) {
        return Err("only a `cas` that has failed can have `mismatch`".to_owned());
    }
    match operation.end_us {
        Some(end_us) if end_us < operation.begin_us => Err("it ends before it begins".to_owned()),
        None if operation.is_ok() => Err("it is ok without `end_us`".to_owned()),
        _ => Ok(operation),
    }
}

fn lacks_offset(operation: &Operation) -> bool {
    operation.is_ok() && matches!(operation.action, Action::Send { offset: None, .. })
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

    const TRANSACTIONS: &str = r#"{"type":"history","version":2,"lines":3,"isolation":"snapshot isolated"}
{"type":"transaction","client":1,"node":"A","ops":[{"op":"append","key":"k","value":"a"},{"op":"read","key":"k","value":["a"]}],"outcome":"ok","begin_us":1,"end_us":2}
{"type":"transaction","node":"A","ops":[{"op":"append","key":"k","value":"b"}],"outcome":"unknown","begin_us":3}
{"type":"final_transaction","node":"B","ops":[{"op":"read","key":"k","value":[]}],"outcome":"ok","begin_us":6,"end_us":7}"#;

    const LOGS: &str = r#"{"type":"history","version":2,"lines":4,"forbids_doubles":true}
{"type":"operation","client":1,"node":"A","key":"l","op":"send","value":"a","offset":"17-3","outcome":"ok","begin_us":1,"end_us":2}
{"type":"operation","client":1,"node":"A","key":"l","op":"send","value":"b","outcome":"unknown","begin_us":3}
{"type":"operation","client":2,"node":"A","key":"l","op":"poll","after":4,"messages":[["17-3","a"]],"outcome":"ok","begin_us":4,"end_us":5}
{"type":"final_read","node":"B","key":"l","op":"poll","after":null,"messages":[],"outcome":"ok","begin_us":6,"end_us":7}"#;

    #[test]
    fn transactions_and_logs_are_read_and_written_unchanged_and_can_be_masked() {
        for text in [TRANSACTIONS, LOGS] {
            let history = History::from_lines(text.lines()).unwrap();
            assert_eq!(history.lines().collect::<Vec<_>>().join("\n"), text);
            let lines: Vec<String> = history.masked_lines(|_| "***".to_owned().into()).collect();
            assert!(!lines.concat().contains(r#""a""#), "{lines:?}");
            let masked = History::from_lines(lines).unwrap();
            assert_eq!([history, masked].map(|it| it.lost_writes().len()), [1, 1]);
        }
    }

    #[test]
    fn transactions_and_logs_that_cannot_be_judged_are_refused() {
        let append = |n| format!(r#"{{"op":"append","key":"k","value":"{n}"}},"#);
        let appends = format!(r#""ops":[{}"#, (0..3000).map(append).collect::<String>());
        for (text, from, to, expected) in [
            (
                TRANSACTIONS,
                r#""b""#,
                r#""a""#,
                "line 3: \"a\" is appended to \"k\" again",
            ),
            (
                TRANSACTIONS,
                r#","value":["a"]"#,
                "",
                "line 2: missing field `value`",
            ),
            (
                TRANSACTIONS,
                "snapshot",
                "half",
                "line 1: invalid header: unknown isolation",
            ),
            (
                TRANSACTIONS,
                r#""ops":["#,
                &appends,
                "line 2: a key has at most 2048 appends",
            ),
            (LOGS, r#""b""#, r#""a""#, "line 3: \"a\" is sent again"),
            (
                LOGS,
                r#""offset""#,
                r#""ofset""#,
                "line 2: a send that is ok needs `offset`",
            ),
            (LOGS, "17-3", "0x1f", "line 2: \"0x1f\" is no offset"),
        ] {
            let error = History::from_lines(text.replacen(from, to, 1).lines()).unwrap_err();
            assert!(error.to_string().contains(expected), "{expected}: {error}");
        }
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
            (TEXT.replace(r#"n":1,"l"#, r#"n":4,"x"#), "upgrade Trellis"),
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

    #[test]
    fn a_redirect_is_stored_for_each_kind_of_operation() {
        for action in [
            Action::Delete,
            Action::Transaction {
                ops: vec![ListAction::read("k")],
            },
            Action::Poll {
                after: None,
                messages: Vec::new(),
            },
        ] {
            let mut history = History::default();
            let ticket = history.push(&Operation::new("A", "k", action, 0).by(Some(1)));
            history.redirect(&ticket, "B");
            let stored = History::from_lines(history.lines()).unwrap();
            assert!(stored.counts_since(0).into_keys().eq(["A"]));
            assert!(stored.answers_since(0).into_keys().eq(["B"]));
        }
    }
}
