//! Checks each read by itself, and finds the order of the values of each key.

use std::{borrow::Cow, collections::BTreeMap, iter};

use super::store::{Effect, Part, Transactions, appends};
use crate::{Anomaly, History, ListAction, Outcome, history::small};

/// The number of a value that only a final read has.
const UNKNOWN: u32 = u32::MAX;

/// An operation, by its index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Transaction(u32),
    FinalRead(usize),
}

/// A violation on one key.
#[derive(Debug, Clone)]
pub(super) struct Finding {
    pub(super) anomaly: Anomaly,
    pub(super) key: u32,
    pub(super) operations: Vec<Origin>,
    /// The index of the offending value in what the first operation has read.
    pub(super) position: Option<usize>,
}

/// What the reads show.
pub(super) struct Orders<'a> {
    /// The longest read of each key, with its reader; none if a read of that key is wrong.
    longest: Vec<Option<Longest<'a>>>,
    /// Whether each transaction is ok, or is unknown and was seen.
    pub(super) is_committed: Vec<bool>,
    /// The first finding of each kind, and their number.
    pub(super) findings: BTreeMap<Anomaly, (Finding, usize)>,
    /// For each value of the current key, the number of the last read that had it.
    seen_by: Vec<usize>,
    reads: usize,
}

#[derive(Clone, Default)]
struct Longest<'a> {
    values: Cow<'a, [u32]>,
    reader: Option<Origin>,
}

struct Read<'a> {
    reader: Origin,
    key: u32,
    values: Cow<'a, [u32]>,
    /// The earlier parts of its transaction.
    earlier: &'a [Part],
}

impl<'a> Orders<'a> {
    pub(super) fn of(history: &'a History) -> Self {
        let store = &history.transactions;
        let mut orders = Self {
            longest: vec![Some(Longest::default()); store.lists.len()],
            is_committed: store.all.iter().map(|it| it.call.is_ok()).collect(),
            findings: BTreeMap::new(),
            seen_by: Vec::new(),
            reads: 0,
        };
        for read in of_transactions(store).chain(final_reads(history)) {
            let key = read.key as usize;
            let checked = orders.check(store, &read);
            if let Err(finding) = checked.and_then(|()| orders.compare(read)) {
                orders.longest[key] = None;
                let slot = orders.findings.entry(finding.anomaly);
                slot.or_insert((finding, 0)).1 += 1;
            }
        }
        orders
    }

    /// The values of `key` in their order, as far as they were read; none if its reads give no order.
    pub(super) fn of_key(&self, key: u32) -> Option<&[u32]> {
        Some(&self.longest[key as usize].as_ref()?.values)
    }

    fn check(&mut self, store: &Transactions, read: &Read<'_>) -> Result<(), Finding> {
        let list = store.list(read.key);
        let wrong = |anomaly, position, writer: Option<u32>| Finding {
            anomaly,
            key: read.key,
            operations: [read.reader]
                .into_iter()
                .chain(writer.map(Origin::Transaction))
                .collect(),
            position,
        };
        self.reads += 1;
        if self.seen_by.len() < list.values.len() {
            self.seen_by.resize(list.values.len(), 0);
        }
        let own = appends(read.earlier, read.key);
        let foreign = read.values.len().saturating_sub(own.clone().count());
        let mut partial = None;
        for (position, value) in read.values.iter().enumerate() {
            let Some(append) = list.append_of(*value) else {
                return Err(wrong(Anomaly::PhantomValue, Some(position), None));
            };
            let writer = append.transaction;
            let at = |anomaly| wrong(anomaly, Some(position), Some(writer));
            if std::mem::replace(&mut self.seen_by[*value as usize], self.reads) == self.reads {
                return Err(at(Anomaly::DoubledWrite));
            }
            if store.all[writer as usize].call.outcome == Outcome::Failed {
                return Err(at(Anomaly::RefusedWrite));
            }
            if position < foreign && read.reader == Origin::Transaction(writer) {
                return Err(wrong(Anomaly::MissedOwnWrite, Some(position), None));
            }
            self.is_committed[writer as usize] = true;
            let previous = append.previous;
            let has_gap = previous.is_some_and(|it| self.seen_by[it as usize] != self.reads);
            if position < foreign && (has_gap || position + 1 == foreign && !append.is_last) {
                partial.get_or_insert_with(|| at(Anomaly::PartialTransaction));
            }
        }
        if !read.values[foreign..].iter().copied().eq(own) {
            return Err(wrong(Anomaly::MissedOwnWrite, None, None));
        }
        partial.map_or(Ok(()), Err)
    }

    /// Compares a read with the longest one of its key.
    fn compare(&mut self, read: Read<'a>) -> Result<(), Finding> {
        let Some(longest) = &mut self.longest[read.key as usize] else {
            return Ok(());
        };
        let mut pairs = longest.values.iter().zip(&*read.values);
        if let Some(position) = pairs.position(|(one, other)| one != other) {
            return Err(Finding {
                anomaly: Anomaly::DivergingLists,
                key: read.key,
                operations: [read.reader].into_iter().chain(longest.reader).collect(),
                position: Some(position),
            });
        }
        if read.values.len() > longest.values.len() {
            (longest.values, longest.reader) = (read.values, Some(read.reader));
        }
        Ok(())
    }
}

/// The reads of all transactions that are ok.
fn of_transactions(store: &Transactions) -> impl Iterator<Item = Read<'_>> {
    let commits = store.all.iter().zip(0..).filter(|(it, _)| it.call.is_ok());
    commits.flat_map(move |(transaction, index)| {
        let parts = store.parts(transaction);
        parts.iter().enumerate().filter_map(move |(before, part)| {
            let Effect::Read(place) = &part.effect else {
                return None;
            };
            Some(Read {
                reader: Origin::Transaction(index),
                key: part.key,
                values: store.list(part.key).result(place).into(),
                earlier: &parts[..before],
            })
        })
    })
}

fn final_reads(history: &History) -> impl Iterator<Item = Read<'_>> {
    let all = history.final_reads.iter().enumerate();
    let answered = all.filter(|(_, read)| read.is_ok());
    let ops = answered.flat_map(|(index, read)| iter::repeat(index).zip(read.action.parts()));
    ops.filter_map(|(index, op)| {
        let ListAction::Read { key, value } = op else {
            return None;
        };
        let (key, _, list) = history.transactions.lists.get_full(key)?;
        let number = |value| list.values.get_index_of(value).map_or(UNKNOWN, small);
        Some(Read {
            reader: Origin::FinalRead(index),
            key: small(key),
            values: value.iter().map(number).collect(),
            earlier: &[],
        })
    })
}
