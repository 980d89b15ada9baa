//! The history: all operations by key, in a compact form.

use indexmap::{IndexMap, IndexSet};
use smol_str::SmolStr;

use crate::{Action, FaultSpan, Operation, Outcome, coverage::Claim};

/// The number of the value of a key that was never written.
pub(crate) const ABSENT: usize = 0;
/// The end of an operation whose client still waits.
pub(crate) const NEVER: u64 = u64::MAX;

/// All operations on one store, which began without their keys, and the faults during which they ran.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    pub(crate) keys: IndexMap<SmolStr, Register>,
    pub(crate) nodes: IndexSet<SmolStr>,
    pub(crate) faults: Vec<FaultSpan>,
    /// The last reads of the check for lost writes. They may be stale, so they are no part of the linearizability check.
    pub(crate) final_reads: Vec<Operation>,
    /// What the last claim about it required.
    pub(crate) claim: Option<Claim>,
    len: usize,
}

/// Identifies an operation that has begun.
#[derive(Debug)]
pub struct Ticket {
    key: usize,
    entry: usize,
}

/// The operations on one key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Register {
    pub(crate) entries: Vec<Entry>,
    /// The number of a value is its index plus one.
    pub(crate) values: IndexSet<SmolStr>,
}

/// An operation with numbers in place of its texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) begin_us: u64,
    pub(crate) end_us: u64,
    pub(crate) client: Option<u32>,
    pub(crate) kind: Kind,
    pub(crate) outcome: Outcome,
    node: u32,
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
        let (node, _) = self.nodes.insert_full(operation.node.clone());
        let slot = self.keys.entry(operation.key.clone());
        let key = slot.index();
        let register = slot.or_default();
        let (kind, old) = match &operation.action {
            Action::Write { .. } => (Kind::Write, None),
            Action::Read { .. } => (Kind::Read, None),
            Action::Cas { old, .. } => (Kind::Cas, Some(old.as_str())),
        };
        let entry = Entry {
            begin_us: operation.begin_us,
            end_us: operation.end_us.unwrap_or(NEVER),
            client: operation.client,
            kind,
            outcome: operation.outcome,
            node: small(node),
            old: register.number(old),
            value: register.number(operation.action.value()),
        };
        register.entries.push(entry);
        self.len += 1;
        let entry = register.entries.len() - 1;
        Ticket { key, entry }
    }

    /// Completes an operation. `read` is the result of a read.
    pub fn end(&mut self, ticket: Ticket, outcome: Outcome, read: Option<&str>, end_us: u64) {
        let register = &mut self.keys[ticket.key];
        let read = register.number(read);
        let entry = &mut register.entries[ticket.entry];
        (entry.outcome, entry.end_us) = (outcome, end_us);
        if entry.kind == Kind::Read {
            entry.value = read;
        }
    }

    /// Begins those of the `active` faults that are new, and ends all others.
    pub fn set_faults(&mut self, active: &[String], at_us: u64) {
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
        let keys = self.keys.values().enumerate();
        let mut all: Vec<(usize, &Entry)> = keys
            .flat_map(|(key, it)| it.entries.iter().map(move |entry| (key, entry)))
            .collect();
        all.sort_by_key(|(_, entry)| entry.begin_us);
        let all = all.into_iter();
        all.map(|(key, entry)| self.operation(key, entry))
    }

    pub(crate) fn operation(&self, key: usize, entry: &Entry) -> Operation {
        let (key, register) = self.keys.get_index(key).expect("keys are never removed");
        let text = |number| register.text(number).cloned();
        let value = || text(entry.value()).unwrap_or_default();
        let action = match entry.kind {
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
            key: key.clone(),
            action,
            outcome: entry.outcome,
            begin_us: entry.begin_us,
            end_us: Some(entry.end_us).filter(|end_us| *end_us != NEVER),
        }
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

    /// Whether it has set its value, or may have.
    pub(crate) fn may_write(&self) -> bool {
        !self.is_read() && self.outcome != Outcome::Failed
    }

    /// The last moment at which it can take effect.
    pub(crate) fn latest_us(&self) -> u64 {
        if self.is_ok() { self.end_us } else { NEVER }
    }
}

fn small(number: usize) -> u32 {
    u32::try_from(number).expect("memory ends before 32 bits do")
}
