//! The transactions of a history, with numbers in place of their keys and values.

use std::ops::Range;

use foldhash::fast::RandomState;
use indexmap::{IndexMap, IndexSet};
use smol_str::SmolStr;

use crate::{
    Action, History, ListAction, Operation, Outcome,
    history::{Call, NEVER, small},
};

/// The most appends to one key. Each read can depend on all of them.
const APPENDS_MAX: usize = 2048;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Transactions {
    pub(crate) all: Vec<Transaction>,
    pub(super) lists: IndexMap<SmolStr, List, RandomState>,
    parts: Vec<Part>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Transaction {
    pub(crate) call: Call,
    parts: Range<u32>,
}

/// An append or a read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) key: u32,
    pub(super) effect: Effect,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Effect {
    /// The number of the value.
    Append(u32),
    /// The place of the result in [`List::results`].
    Read(Range<u32>),
}

/// What is known about one key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct List {
    /// All that were appended or read. The number of a value is its index.
    pub(super) values: IndexSet<SmolStr, RandomState>,
    /// The append of each value, if there is one.
    pub(super) appends: Vec<Option<Append>>,
    /// The results of reads. One that begins with the last result, or is a beginning of it, shares its place.
    results: Vec<u32>,
    /// Where the last result begins.
    last: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Append {
    pub(super) transaction: u32,
    /// The value that its transaction appended to this key just before.
    pub(super) previous: Option<u32>,
    /// Whether its transaction appends nothing more to this key.
    pub(super) is_last: bool,
}

impl Transactions {
    /// Checks that a transaction from outside can be judged.
    pub(crate) fn admit(&self, ops: &[ListAction]) -> Result<(), String> {
        for (index, op) in ops.iter().enumerate() {
            let (key, Some(value)) = (op.key(), op.appended()) else {
                continue;
            };
            let list = self.lists.get(key);
            let own = ops[..index].iter().filter(|it| it.key() == key);
            let own: Vec<&str> = own.filter_map(ListAction::appended).collect();
            let earlier = list.and_then(|it| it.appends[it.values.get_index_of(value)?]);
            if earlier.is_some() || own.contains(&value) {
                return Err(format!(
                    "{value:?} is appended to {key:?} again; values must be unique"
                ));
            }
            let count = list.map_or(0, |it| it.appends.iter().flatten().count());
            if count + own.len() >= APPENDS_MAX {
                return Err(format!(
                    "a key has at most {APPENDS_MAX} appends, and {key:?} has more; let clients move on to new keys"
                ));
            }
        }
        Ok(())
    }

    /// How many transactions began while another one was running that has one of their keys, and one of the two appends to it. Only these can show an anomaly of isolation.
    pub(super) fn conflicts(&self) -> u64 {
        // For each key, the last end of a transaction with it, and of one that appends.
        let mut until_us = vec![(0, 0); self.lists.len()];
        let all = self.all.iter();
        let ended = all.filter(|it| it.call.outcome != Outcome::Unknown);
        let conflicting = ended.filter(|it| {
            let parts = || {
                self.parts(it)
                    .iter()
                    .map(|it| (it.key as usize, matches!(it.effect, Effect::Append(_))))
            };
            let conflicts = parts().any(|(key, appends)| {
                let (any, append) = until_us[key];
                it.call.begin_us < if appends { any } else { append }
            });
            for (key, appends) in parts() {
                let (any, append) = &mut until_us[key];
                *any = it.call.end_us.max(*any);
                if appends {
                    *append = it.call.end_us.max(*append);
                }
            }
            conflicts
        });
        conflicting.count() as u64
    }

    /// Returns the index of the transaction.
    pub(crate) fn push(&mut self, call: Call, ops: &[ListAction]) -> usize {
        let (index, first) = (self.all.len(), self.parts.len());
        for op in ops {
            let slot = self.lists.entry(op.key().clone());
            let key = small(slot.index());
            let list = slot.or_default();
            let effect = match op {
                ListAction::Append { value, .. } => {
                    let previous = appends(&self.parts[first..], key).next_back();
                    Effect::Append(list.append(value, small(index), previous))
                }
                ListAction::Read { value, .. } => Effect::Read(list.store(value)),
            };
            self.parts.push(Part { key, effect });
        }
        let parts = small(first)..small(self.parts.len());
        self.all.push(Transaction { call, parts });
        index
    }

    /// `done` are its parts with their results, if it has any.
    pub(crate) fn complete(
        &mut self,
        index: usize,
        outcome: Outcome,
        done: &[ListAction],
        end_us: u64,
    ) {
        let transaction = &mut self.all[index];
        (transaction.call.outcome, transaction.call.end_us) = (outcome, end_us);
        for (part, op) in self.parts[wide(&transaction.parts)].iter_mut().zip(done) {
            if let (Effect::Read(result), ListAction::Read { value, .. }) = (&mut part.effect, op) {
                *result = self.lists[part.key as usize].store(value);
            }
        }
    }

    pub(super) fn parts(&self, transaction: &Transaction) -> &[Part] {
        &self.parts[wide(&transaction.parts)]
    }

    pub(super) fn list(&self, key: u32) -> &List {
        &self.lists[key as usize]
    }

    pub(super) fn key(&self, key: u32) -> &SmolStr {
        let found = self.lists.get_index(key as usize);
        found.expect("keys are never removed").0
    }
}

impl List {
    pub(super) fn result(&self, place: &Range<u32>) -> &[u32] {
        &self.results[wide(place)]
    }

    /// The append of a value, which may be unknown to the list.
    pub(super) fn append_of(&self, value: u32) -> Option<Append> {
        *self.appends.get(value as usize)?
    }

    fn number(&mut self, value: &SmolStr) -> u32 {
        let (index, is_new) = self.values.insert_full(value.clone());
        self.appends.extend(is_new.then_some(None));
        small(index)
    }

    fn append(&mut self, value: &SmolStr, transaction: u32, previous: Option<u32>) -> u32 {
        if let Some(earlier) = previous.and_then(|it| self.appends[it as usize].as_mut()) {
            earlier.is_last = false;
        }
        let number = self.number(value);
        self.appends[number as usize] = Some(Append {
            transaction,
            previous,
            is_last: true,
        });
        number
    }

    fn store(&mut self, result: &[SmolStr]) -> Range<u32> {
        let last = &self.results[self.last..];
        let pairs = last.iter().zip(result);
        let common = pairs
            .take_while(|(number, value)| self.values[**number as usize] == **value)
            .count();
        if common < last.len().min(result.len()) {
            let begin = std::mem::replace(&mut self.last, self.results.len());
            self.results.extend_from_within(begin..begin + common);
        }
        for value in &result[common..] {
            let number = self.number(value);
            self.results.push(number);
        }
        small(self.last)..small(self.last + result.len())
    }
}

impl History {
    pub(crate) fn transaction(&self, index: usize) -> Operation {
        let store = &self.transactions;
        let transaction = &store.all[index];
        let ops = store.parts(transaction).iter().map(|part| {
            let (key, list) = (store.key(part.key).clone(), store.list(part.key));
            let text = |number: &u32| list.values[*number as usize].clone();
            match &part.effect {
                Effect::Append(number) => ListAction::Append {
                    key,
                    value: text(number),
                },
                Effect::Read(place) => ListAction::Read {
                    key,
                    value: list.result(place).iter().map(text).collect(),
                },
            }
        });
        let call = transaction.call;
        Operation {
            client: call.client,
            node: self.nodes[call.node as usize].clone(),
            answered_by: self.answered_by(call),
            key: SmolStr::default(),
            action: Action::Transaction { ops: ops.collect() },
            outcome: call.outcome,
            mismatch: false,
            error: self.error(call),
            begin_us: call.begin_us,
            end_us: Some(call.end_us).filter(|end_us| *end_us != NEVER),
        }
    }
}

/// The values that `parts` append to `key`.
pub(super) fn appends(parts: &[Part], key: u32) -> impl DoubleEndedIterator<Item = u32> + Clone {
    parts.iter().filter_map(move |part| match part.effect {
        Effect::Append(value) if part.key == key => Some(value),
        _ => None,
    })
}

fn wide(range: &Range<u32>) -> Range<usize> {
    range.start as usize..range.end as usize
}
