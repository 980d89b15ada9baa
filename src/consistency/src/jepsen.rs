//! Histories of Jepsen, Knossos and Elle: registers with compare-and-swap, and transactions that append to lists.
//!
//! The position of an event is its time, since `:time` can be absent or constant.

mod edn;
mod notes;
#[cfg(test)]
mod tests;

use std::{
    collections::{HashMap, VecDeque},
    str::FromStr,
};

use indexmap::IndexSet;
use smol_str::{SmolStr, format_smolstr};

use self::{
    edn::{Edn, NIL, Reader},
    notes::Notes,
};
use crate::{
    Action, FormatError, History, ListAction, OPERATIONS_MAX, Operation, Outcome, history::small,
};

/// The most parts of one transaction.
const PARTS_MAX: usize = 4096;
/// The key of a history with a single register.
const REGISTER: &str = "register";
/// What an error says about the workloads that are read.
const WORKLOADS: &str = "Trellis checks the workloads cas-register and list-append";

/// The value with which each register begins.
#[derive(Debug, Clone)]
pub struct InitialValue(SmolStr);

/// The operation for which a process waits.
struct Invocation<'a> {
    index: usize,
    function: &'a str,
    /// Its `:key`.
    key: Option<SmolStr>,
    time: Option<i128>,
}

/// A history that is being read.
#[derive(Default)]
struct Import<'a> {
    history: History,
    /// The operations from the earliest one that has no answer yet.
    recent: VecDeque<Operation>,
    waiting: HashMap<&'a str, Invocation<'a>>,
    notes: Notes<'a>,
    /// The processes that are not numbers.
    named: IndexSet<&'a str>,
    /// Whether operations have the key [`REGISTER`], and whether they are transactions.
    shape: Option<[bool; 2]>,
}

impl FromStr for InitialValue {
    type Err = &'static str;

    fn from_str(written: &str) -> Result<Self, Self::Err> {
        let mut reader = Reader::new(written);
        match reader.event().and_then(|value| text(&value)) {
            Ok(value) if reader.is_at_end() == Ok(true) => Ok(Self(value)),
            _ => {
                Err(r#"expected one value as the history writes it, such as 0, :empty or '"text"'"#)
            }
        }
    }
}

/// Reads a history in Jepsen's EDN. Also returns notes about assumptions that may be wrong.
///
/// # Errors
/// Invalid EDN, another kind of operation, or a history past the limits.
pub fn import_edn(
    text: &str,
    initial: Option<InitialValue>,
) -> Result<(History, Vec<String>), FormatError> {
    let mut reader = Reader::new(text);
    let mut import = Import::default();
    import.history.initial_value = initial.map(|it| it.0);
    let at = |line, problem| FormatError { line, problem };
    let closing = opening(&mut reader).map_err(|it| at(reader.line, it))?;
    while has_event(&mut reader, closing).map_err(|it| at(reader.line, it))? {
        let line = reader.line;
        let event = reader.event().map_err(|it| at(reader.line, it))?;
        import.add(&event, line).map_err(|it| at(line, it))?;
        import.enter_while(|it| it.end_us.is_some())?;
    }
    import.enter_while(|_| true)?;
    Ok((import.history, import.notes.into_texts()))
}

/// Takes the bracket around all events, if there is one, and returns its counterpart.
fn opening(reader: &mut Reader<'_>) -> Result<Option<u8>, String> {
    if reader.takes(b'[')? {
        return Ok(Some(b']'));
    }
    Ok(reader.takes(b'(')?.then_some(b')'))
}

fn has_event(reader: &mut Reader<'_>, closing: Option<u8>) -> Result<bool, String> {
    match closing {
        None => Ok(!reader.is_at_end()?),
        Some(closing) if !reader.takes(closing)? => Ok(true),
        _ if reader.is_at_end()? => Ok(false),
        _ => Err("text follows the list of events".to_owned()),
    }
}

impl<'a> Import<'a> {
    fn add(&mut self, event: &Edn<'a>, line: usize) -> Result<(), String> {
        let fields = match event {
            Edn::Map(fields) if fields.len() % 2 == 0 => fields,
            _ => {
                return Err(
                    "expected an event such as {:process 0, :type :invoke, :f :read}".to_owned(),
                );
            }
        };
        let field = |name| {
            let found = fields.chunks(2).find(|it| it[0] == Edn::Scalar(name));
            found.map(|it| &it[1])
        };
        let unless_nil = |name| field(name).filter(|it| **it != NIL);
        let word = |name| scalar(field(name).unwrap_or(&NIL));
        let process = word(":process")?;
        if process == ":nemesis" {
            return Ok(());
        }
        let function = word(":f")?;
        let named_key = unless_nil(":key").map(key_text).transpose()?;
        let position = self.history.source_lines.len() as u64;
        self.history.source_lines.push(line);
        let outcome = match word(":type")? {
            ":invoke" => {
                let invocation = Invocation {
                    index: self.history.len() + self.recent.len(),
                    function,
                    key: named_key,
                    time: word(":time").ok().and_then(|it| it.parse().ok()),
                };
                self.notes.invoked(fields, invocation.time, line);
                let value = field(":value").unwrap_or(&NIL);
                return self.invoke(process, invocation, value, position);
            }
            ":ok" => Outcome::Ok,
            ":fail" => Outcome::Failed,
            ":info" => Outcome::Unknown,
            other => {
                return Err(format!(
                    "the `:type` is {other:.40}; expected :invoke, :ok, :fail or :info"
                ));
            }
        };
        let invocation = match self.waiting.remove(process) {
            Some(invocation) if invocation.function == function => invocation,
            None if outcome != Outcome::Ok => return Ok(()),
            _ => {
                return Err(format!(
                    "process {process:.40} completes an operation that it has not invoked"
                ));
            }
        };
        if named_key.is_some() && named_key != invocation.key {
            return Err("the result has another `:key` than its invocation".to_owned());
        }
        self.notes.completed(invocation.time);
        let operation = &mut self.recent[invocation.index - self.history.len()];
        operation.outcome = outcome;
        operation.end_us = Some(position);
        if outcome == Outcome::Ok
            && matches!(
                operation.action,
                Action::Read { .. } | Action::Transaction { .. }
            )
        {
            let value = field(":value").ok_or("a result needs `:value`")?;
            let (key, action) = action(&invocation, value)?;
            if key != operation.key {
                return Err("the result has another key than its invocation; a read of key 1 is invoked as [1 nil]".to_owned());
            }
            operation.action = action;
        } else if outcome == Outcome::Ok
            && let Some(value) = unless_nil(":value")
            && let Ok((key, action)) = action(&invocation, value)
            && key == operation.key
        {
            // As in Knossos, the completion says what was written.
            operation.action = action;
        }
        Ok(())
    }

    fn invoke(
        &mut self,
        process: &'a str,
        invocation: Invocation<'a>,
        value: &Edn<'_>,
        position: u64,
    ) -> Result<(), String> {
        let (key, action) = action(&invocation, value)?;
        let shape = [key == REGISTER, key.is_empty()];
        if *self.shape.get_or_insert(shape) != shape {
            return Err("a history has one register, registers with keys, or transactions; this one mixes them. A read of key 1 is invoked as [1 nil], or with `:key 1`".to_owned());
        }
        if invocation.index >= OPERATIONS_MAX {
            return Err(format!("a history has at most {OPERATIONS_MAX} operations"));
        }
        if self.waiting.insert(process, invocation).is_some() && process == "nil" {
            return Err("operations that overlap need `:process`".to_owned());
        }
        let client = match process {
            "nil" => 0,
            _ => process
                .parse()
                .unwrap_or_else(|_| u32::MAX - small(self.named.insert_full(process).0)),
        };
        self.recent
            .push_back(Operation::new("", &key, action, position).by(Some(client)));
        Ok(())
    }

    /// Moves operations to the history, in the order of their begin.
    fn enter_while(&mut self, is_complete: fn(&Operation) -> bool) -> Result<(), FormatError> {
        while let Some(operation) = self.recent.pop_front_if(|it| is_complete(it)) {
            if let Action::Transaction { ops } = &operation.action {
                let line = self.history.source_line(operation.begin_us).unwrap_or(1);
                let admitted = self.history.transactions.admit(ops);
                admitted.map_err(|problem| FormatError { line, problem })?;
            }
            // To the checkers, absence is the value that a register has before its first write.
            let initial = self.history.initial_value.clone();
            self.history
                .push_with_absence(&operation, initial.as_deref().or(Some("nil")));
        }
        Ok(())
    }
}

/// The key and the action of an event.
fn action(invocation: &Invocation<'_>, value: &Edn<'_>) -> Result<(SmolStr, Action), String> {
    let function = invocation.function;
    // `jepsen.independent` pairs each value with a key.
    let (paired, own) = match pair(value) {
        Some([key @ Edn::Scalar(_), own]) if function != ":cas" || pair(own).is_some() => {
            (Some(text(key)?), own)
        }
        _ => (None, value),
    };
    let key = match (invocation.key.clone(), paired) {
        (Some(named), Some(paired)) if named != paired => format_smolstr!("{named} {paired}"),
        (Some(key), _) | (None, Some(key)) => key,
        (None, None) => REGISTER.into(),
    };
    let action = match (function, value) {
        (":read", _) => Action::Read {
            value: Some(text(own)?),
        },
        (":write", _) => Action::Write { value: text(own)? },
        (":cas", _) => {
            let [old, new] = pair(own).ok_or("the value of :cas must be [old new]")?;
            Action::Cas {
                old: text(old)?,
                value: text(new)?,
            }
        }
        (":txn" | "nil", _) if invocation.key.is_some() => {
            return Err(
                "cannot check a transaction with `:key`; each of its parts must name its whole key"
                    .to_owned(),
            );
        }
        (":txn" | "nil", Edn::List(parts)) if parts.len() <= PARTS_MAX => {
            let ops = parts.iter().map(part).collect::<Result<_, _>>()?;
            return Ok((SmolStr::default(), Action::Transaction { ops }));
        }
        (":txn" | "nil", _) => {
            return Err(format!(
                "the value of a transaction must be a list of up to {PARTS_MAX} parts"
            ));
        }
        _ => {
            return Err(format!(
                "cannot check the operation {function:.40}; expected :read, :write, :cas or :txn. {WORKLOADS}"
            ));
        }
    };
    Ok((key, action))
}

fn part(part: &Edn<'_>) -> Result<ListAction, String> {
    let expected = "expected [:append key value] or [:r key list]";
    let Edn::List(items) = part else {
        return Err(expected.to_owned());
    };
    let [name, key, value] = &items[..] else {
        return Err(expected.to_owned());
    };
    let key = text(key)?;
    match (scalar(name)?, value) {
        (":append", value) => Ok(ListAction::Append {
            key,
            value: text(value)?,
        }),
        (":r", Edn::List(values)) => Ok(ListAction::Read {
            key,
            value: values.iter().map(text).collect::<Result<_, _>>()?,
        }),
        (":r", Edn::Scalar("nil")) => Ok(ListAction::read(&key)),
        (name, _) => Err(format!(
            "cannot check this {name:.40} in a transaction; {expected}. {WORKLOADS}"
        )),
    }
}

fn pair<'a>(value: &'a Edn<'a>) -> Option<&'a [Edn<'a>; 2]> {
    match value {
        Edn::List(items) => items[..].try_into().ok(),
        _ => None,
    }
}

fn scalar<'a>(value: &Edn<'a>) -> Result<&'a str, String> {
    match value {
        Edn::Scalar(text) => Ok(text),
        _ => Err(format!(
            "found a collection; expected a number, a string or a keyword. {WORKLOADS}"
        )),
    }
}

/// The same text for equal values of `:key`.
fn key_text(key: &Edn<'_>) -> Result<SmolStr, String> {
    let joined = |items: &[Edn<'_>]| {
        let texts: Result<Vec<SmolStr>, String> = items.iter().map(key_text).collect();
        texts.map(|it| it.join(" "))
    };
    match key {
        Edn::Scalar(_) => text(key),
        Edn::List(items) => Ok(format_smolstr!("[{}]", joined(items)?)),
        Edn::Map(items) => {
            let mut entries: Vec<String> = items.chunks(2).map(joined).collect::<Result<_, _>>()?;
            entries.sort();
            Ok(format_smolstr!("{{{}}}", entries.join(", ")))
        }
        Edn::Set => Err("cannot use a set as `:key`; write it as a sorted vector".to_owned()),
    }
}

/// The same text for `7`, `+7` and `7N`.
fn text(value: &Edn<'_>) -> Result<SmolStr, String> {
    let written = scalar(value)?;
    let number = written.trim_start_matches('+').trim_end_matches('N');
    Ok(number.parse::<i128>().map_or(written, |_| number).into())
}
