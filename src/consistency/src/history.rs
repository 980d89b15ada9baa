//! The history: all operations, those on keys and lists in a compact form.

use std::collections::BTreeSet;

use indexmap::{IndexMap, IndexSet};
use smol_str::SmolStr;

use crate::{
    Action, ClientKind, FaultSpan, Isolation, Operation, Outcome, coverage::Needed,
    linearizable::search::Cache, transactions::Transactions,
};

/// The size limit of a history.
pub const OPERATIONS_MAX: usize = 5_000_000;
/// The most different errors that a history keeps. Each may have its key or an id.
const ERRORS_MAX: usize = 100_000;
/// The number of the value of a key that was never written.
pub(crate) const ABSENT: usize = 0;
/// The end of an operation whose client still waits.
pub(crate) const NEVER: u64 = u64::MAX;

/// All operations on one store, which began without their keys, and the faults during which they ran.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    pub(crate) keys: IndexMap<SmolStr, Register>,
    pub(crate) transactions: Transactions,
    /// The operations of any other kind, such as those on logs or on queues.
    pub(crate) of_logs: Vec<Operation>,
    pub(crate) nodes: IndexSet<SmolStr>,
    /// The number of an error is its index plus one.
    errors: IndexSet<SmolStr>,
    pub(crate) faults: Vec<FaultSpan>,
    /// The last reads of each key, list or log. They may be stale, so no order is required of them.
    pub(crate) final_reads: Vec<Operation>,
    /// What the last claim about it required.
    pub(crate) claim: Option<Needed>,
    /// The nodes that were asked in vain, at a checkpoint or for their final reads.
    pub(crate) silent: BTreeSet<String>,
    /// The isolation that was last claimed of its transactions.
    pub(crate) isolation: Option<Isolation>,
    /// Whether it was claimed that no message is doubled.
    pub(crate) forbids_doubles: bool,
    /// If it was imported, its times are the positions of events, and this is the line of each.
    pub(crate) source_lines: Vec<usize>,
    /// If it was imported, the value that [`ABSENT`] stands for, unless that is `nil`.
    pub(crate) initial_value: Option<SmolStr>,
    len: usize,
}

/// Identifies an operation that has begun.
#[derive(Debug)]
pub struct Ticket(Slot);

#[derive(Debug)]
enum Slot {
    Register { key: usize, entry: usize },
    Transaction(usize),
    Log(usize),
}

/// What operations of all kinds have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Call {
    pub(crate) begin_us: u64,
    pub(crate) end_us: u64,
    pub(crate) client: Option<u32>,
    pub(crate) outcome: Outcome,
    pub(crate) is_read: bool,
    pub(crate) node: u32,
    /// The same, unless it was redirected.
    pub(crate) answerer: u32,
    /// 0 for none.
    pub(crate) error: u32,
}

/// The operations on one key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Register {
    pub(crate) entries: Vec<Entry>,
    /// The number of a value is its index plus one.
    pub(crate) values: IndexSet<SmolStr>,
    pub(crate) searched: Cache,
}

/// An operation with numbers in place of its texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) begin_us: u64,
    pub(crate) end_us: u64,
    pub(crate) client: Option<u32>,
    pub(crate) kind: Kind,
    pub(crate) outcome: Outcome,
    pub(crate) is_mismatch: bool,
    node: u32,
    answerer: u32,
    error: u32,
    value: u32,
    old: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Write,
    Read,
    Cas,
}

impl History {
    /// Adds an operation. Add it before it is sent, so that one that hangs is counted.
    pub fn push(&mut self, operation: &Operation) -> Ticket {
        self.push_with_absence(operation, None)
    }

    /// The same, where the value `absence` of a key stands for none.
    pub(crate) fn push_with_absence(
        &mut self,
        operation: &Operation,
        absence: Option<&str>,
    ) -> Ticket {
        let (node, _) = self.nodes.insert_full(operation.node.clone());
        let answerer = operation
            .answered_by
            .clone()
            .map_or(node, |it| self.nodes.insert_full(it).0);
        self.len += 1;
        let error = operation.error.as_ref();
        let error = error.map_or(0, |text| self.number_of_error(text));
        let (kind, old) = match &operation.action {
            Action::Write { .. } | Action::Delete => (Kind::Write, None),
            Action::Read { .. } => (Kind::Read, None),
            Action::Cas { old, .. } => (Kind::Cas, Some(old.as_str())),
            Action::Transaction { ops } => {
                let call = Call::of(operation, node, answerer);
                let index = self.transactions.push(Call { error, ..call }, ops);
                return Ticket(Slot::Transaction(index));
            }
            _ => {
                self.of_logs.push(operation.clone());
                return Ticket(Slot::Log(self.of_logs.len() - 1));
            }
        };
        let slot = self.keys.entry(operation.key.clone());
        let key = slot.index();
        let register = slot.or_default();
        let entry = Entry {
            begin_us: operation.begin_us,
            end_us: operation.end_us.unwrap_or(NEVER),
            client: operation.client,
            kind,
            outcome: operation.outcome,
            is_mismatch: operation.mismatch,
            node: small(node),
            answerer: small(answerer),
            error,
            old: register.number(old.filter(|it| Some(*it) != absence)),
            value: register.number(operation.action.value().filter(|it| Some(*it) != absence)),
        };
        register.entries.push(entry);
        register.searched = Cache::default();
        let entry = register.entries.len() - 1;
        Ticket(Slot::Register { key, entry })
    }

    /// Enters that `node` has answered an operation that was sent to another one.
    pub fn redirect(&mut self, ticket: &Ticket, node: &str) {
        let answerer = small(self.nodes.insert_full(node.into()).0);
        match ticket.0 {
            Slot::Register { key, entry } => self.keys[key].entries[entry].answerer = answerer,
            Slot::Transaction(index) => self.transactions.all[index].call.answerer = answerer,
            Slot::Log(index) => self.of_logs[index].answered_by = Some(node.into()),
        }
    }

    /// Enters why an operation has not succeeded.
    pub fn set_error(&mut self, ticket: &Ticket, error: &str) {
        let number = self.number_of_error(error);
        match ticket.0 {
            Slot::Register { key, entry } => self.keys[key].entries[entry].error = number,
            Slot::Transaction(index) => self.transactions.all[index].call.error = number,
            Slot::Log(index) => self.of_logs[index].error = self.text_of_error(number),
        }
    }

    /// Completes an operation on a key. `read` is the result of a read.
    pub fn end(&mut self, ticket: Ticket, outcome: Outcome, read: Option<&str>, end_us: u64) {
        let value = read.map(Into::into);
        self.complete(ticket, outcome, Some(&Action::Read { value }), end_us);
    }

    /// Completes a swap that has found another value.
    pub fn end_as_mismatch(&mut self, ticket: Ticket, end_us: u64) {
        if let Slot::Register { key, entry } = ticket.0 {
            let entry = &mut self.keys[key].entries[entry];
            entry.is_mismatch = entry.kind == Kind::Cas;
        }
        self.complete(ticket, Outcome::Failed, None, end_us);
    }

    /// Completes any operation. `done` is its action with the results, if it has any.
    pub fn complete(
        &mut self,
        ticket: Ticket,
        outcome: Outcome,
        done: Option<&Action>,
        end_us: u64,
    ) {
        match ticket.0 {
            Slot::Register { key, entry: index } => {
                let register = &mut self.keys[key];
                register.searched = Cache::default();
                if register.entries[index].is_read() {
                    register.entries[index].value = register.number(done.and_then(Action::value));
                }
                let entry = &mut register.entries[index];
                (entry.outcome, entry.end_us) = (outcome, end_us);
            }
            Slot::Transaction(index) => {
                let ops = done.map_or_default(Action::parts);
                self.transactions.complete(index, outcome, ops, end_us);
            }
            Slot::Log(index) => {
                let operation = &mut self.of_logs[index];
                (operation.outcome, operation.end_us) = (outcome, Some(end_us));
                if let Some(done) = done.filter(|it| it.kind() == operation.action.kind()) {
                    operation.action = done.clone();
                }
            }
        }
    }

    /// The kind of its clients, by the operations that it has.
    pub fn kind(&self) -> ClientKind {
        if !self.transactions.all.is_empty() {
            return ClientKind::Transactions;
        }
        let first = self.of_logs.first();
        first.map_or(ClientKind::Keys, |it| it.action.kind())
    }

    /// Begins those of the `active` faults that are new, and ends all others.
    #[cfg(test)]
    pub(crate) fn set_faults(&mut self, active: &[String], at_us: u64) {
        let mut new: Vec<&String> = active.iter().collect();
        for span in self.faults.iter_mut().filter(|it| it.end_us.is_none()) {
            if active.contains(&span.fault) {
                new.retain(|fault| **fault != span.fault);
            } else {
                span.end_us = Some(at_us);
            }
        }
        let begun = |fault: &String| FaultSpan::new(fault.clone(), at_us, None);
        self.faults.extend(new.into_iter().map(begun));
    }

    /// Replaces all faults. They are in the order of their begin.
    pub fn replace_faults(&mut self, faults: Vec<FaultSpan>) {
        self.faults = faults;
    }

    /// The faults, in the order of their begin.
    pub fn faults(&self) -> &[FaultSpan] {
        &self.faults
    }

    /// Whether a read, write or delete of `key` has begun.
    pub fn has_key(&self, key: &str) -> bool {
        self.keys.contains_key(key)
    }

    /// The number of operations.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether it has no operation.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// All operations, in the order of their begin.
    pub fn operations(&self) -> impl Iterator<Item = Operation> {
        let of_keys = self.keys.values().enumerate().flat_map(|(key, it)| {
            let entries = it.entries.iter().enumerate();
            entries.map(move |(entry, it)| (it.begin_us, Slot::Register { key, entry }))
        });
        let transactions = self.transactions.all.iter().enumerate();
        let of_logs = self.of_logs.iter().enumerate();
        let mut all: Vec<(u64, Slot)> = of_keys
            .chain(transactions.map(|(index, it)| (it.call.begin_us, Slot::Transaction(index))))
            .chain(of_logs.map(|(index, it)| (it.begin_us, Slot::Log(index))))
            .collect();
        all.sort_by_key(|(begin_us, _)| *begin_us);
        all.into_iter().map(|(_, slot)| match slot {
            Slot::Register { key, entry } => self.operation(key, &self.keys[key].entries[entry]),
            Slot::Transaction(index) => self.transaction(index),
            Slot::Log(index) => self.of_logs[index].clone(),
        })
    }

    /// The operations of all kinds, in no order.
    pub(crate) fn calls(&self) -> impl Iterator<Item = Call> {
        let entries = self.keys.values().flat_map(|register| &register.entries);
        entries.map(Entry::call).chain(self.other_calls())
    }

    /// The transactions, and the operations on logs.
    pub(crate) fn other_calls(&self) -> impl Iterator<Item = Call> {
        let of_logs = self.of_logs.iter().map(|it| {
            let index = |node| {
                self.nodes
                    .get_index_of(node)
                    .expect("it was added with the operation")
            };
            Call::of(it, index(it.node.as_str()), index(it.answerer()))
        });
        let transactions = self.transactions.all.iter();
        transactions.map(|it| it.call).chain(of_logs)
    }

    pub(crate) fn source_line(&self, position: u64) -> Option<usize> {
        self.source_lines
            .get(usize::try_from(position).ok()?)
            .copied()
    }

    pub(crate) fn answered_by(&self, call: Call) -> Option<SmolStr> {
        (call.answerer != call.node).then(|| self.nodes[call.answerer as usize].clone())
    }

    pub(crate) fn error(&self, call: Call) -> Option<SmolStr> {
        self.text_of_error(call.error)
    }

    fn text_of_error(&self, number: u32) -> Option<SmolStr> {
        let index = number.checked_sub(1)?;
        self.errors.get_index(index as usize).cloned()
    }

    fn number_of_error(&mut self, text: &str) -> u32 {
        if self.errors.len() < ERRORS_MAX {
            self.errors.insert(text.into());
        }
        let index = self.errors.get_index_of(text);
        index.map_or(0, |index| small(index + 1))
    }

    pub(crate) fn operation(&self, key: usize, entry: &Entry) -> Operation {
        let (key, register) = self.keys.get_index(key).expect("keys are never removed");
        let initial = self.initial_value.as_ref();
        let text = |number| register.text(number).or(initial).cloned();
        let value = || text(entry.value()).unwrap_or_default();
        let action = match entry.kind {
            Kind::Write if entry.is_delete() && initial.is_none() => Action::Delete,
            Kind::Write => Action::Write { value: value() },
            Kind::Read => Action::Read {
                value: text(entry.value()),
            },
            Kind::Cas => Action::Cas {
                old: text(entry.old()).unwrap_or_default(),
                value: value(),
            },
        };
        Operation {
            client: entry.client,
            node: self.nodes[entry.node()].clone(),
            answered_by: self.answered_by(entry.call()),
            key: key.clone(),
            action,
            outcome: entry.outcome,
            mismatch: entry.is_mismatch,
            error: self.error(entry.call()),
            begin_us: entry.begin_us,
            end_us: Some(entry.end_us).filter(|end_us| *end_us != NEVER),
        }
    }
}

impl Call {
    fn of(operation: &Operation, node: usize, answerer: usize) -> Self {
        Self {
            begin_us: operation.begin_us,
            end_us: operation.end_us.unwrap_or(NEVER),
            client: operation.client,
            outcome: operation.outcome,
            is_read: operation.action.is_read(),
            node: small(node),
            answerer: small(answerer),
            error: 0,
        }
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }
}

impl Register {
    fn number(&mut self, value: Option<&str>) -> u32 {
        value.map_or(0, |it| small(self.values.insert_full(it.into()).0 + 1))
    }

    pub(crate) fn text(&self, number: usize) -> Option<&SmolStr> {
        self.values.get_index(number.checked_sub(1)?)
    }
}

impl Entry {
    pub(crate) fn call(&self) -> Call {
        Call {
            begin_us: self.begin_us,
            end_us: self.end_us,
            client: self.client,
            outcome: self.outcome,
            is_read: self.is_read(),
            node: self.node,
            answerer: self.answerer,
            error: self.error,
        }
    }

    pub(crate) fn node(&self) -> usize {
        self.node as usize
    }

    pub(crate) fn value(&self) -> usize {
        self.value as usize
    }

    pub(crate) fn old(&self) -> usize {
        self.old as usize
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }

    pub(crate) fn is_read(&self) -> bool {
        self.kind == Kind::Read
    }

    pub(crate) fn is_delete(&self) -> bool {
        self.kind == Kind::Write && self.value() == ABSENT
    }

    /// Whether it has set its value, or may have.
    pub(crate) fn may_write(&self) -> bool {
        !self.is_read() && self.outcome != Outcome::Failed
    }

    /// The last moment at which it can take effect.
    pub(crate) fn latest_us(&self) -> u64 {
        if self.is_ok() { self.end_us } else { NEVER }
    }
}

pub(crate) fn small(number: usize) -> u32 {
    u32::try_from(number).expect("memory ends before 32 bits do")
}
