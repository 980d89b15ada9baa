//! The graph of dependencies: an edge leads from a committed transaction to one that must come after it.

use std::collections::HashMap;

use super::{
    reads::{Finding, Orders, Origin},
    store::{Effect, List, Transactions, appends},
};
use crate::{Anomaly, history::small};

/// Why one transaction comes before another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Dependency {
    /// The other appended after it.
    WriteWrite,
    /// The other read its append.
    WriteRead,
    /// It read a list before the other's append.
    ReadWrite,
    /// Its client ran the other later.
    Client,
    /// It ended before the other began.
    Time,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Edge {
    pub(super) to: u32,
    pub(super) kind: Dependency,
    /// Without meaning for an order by client or time.
    pub(super) key: u32,
}

/// Its vertices are the transactions, and then one for each end of a transaction that is ok.
///
/// Those form a chain, so the order in time needs few edges.
pub(super) struct Graph {
    pub(super) transactions: u32,
    /// Where the edges of each vertex begin; the last entry is their end.
    starts: Vec<usize>,
    edges: Vec<Edge>,
    /// The first lost update, and their number.
    pub(super) lost_updates: Option<(Finding, usize)>,
}

/// The writers of one key.
#[derive(Default)]
struct Writers {
    /// Of each value that was read, in order.
    ordered: Vec<u32>,
    /// The committed ones with a value that no read has. They come after all others.
    unread: Vec<u32>,
}

#[derive(Default)]
struct Builder {
    edges: Vec<(u32, Edge)>,
    lost_updates: Option<(Finding, usize)>,
}

impl Graph {
    pub(super) fn of(store: &Transactions, orders: &Orders<'_>) -> Self {
        let keys = 0..small(store.lists.len());
        let writers: Vec<Option<Writers>> = keys
            .map(|key| Some(Writers::of(store.list(key), orders.of_key(key)?, orders)))
            .collect();
        let mut builder = Builder::default();
        builder.add_appends(&writers);
        builder.add_reads(store, &writers);
        let ends = builder.add_orders(store, orders);
        builder.finish(small(store.all.len()), ends)
    }

    pub(super) fn vertices(&self) -> usize {
        self.starts.len() - 1
    }

    pub(super) fn edges(&self, vertex: u32) -> &[Edge] {
        &self.edges[self.starts[vertex as usize]..self.starts[vertex as usize + 1]]
    }

    /// Whether transactions of two clients have a dependency of this kind.
    pub(super) fn links_clients(&self, store: &Transactions, kind: Dependency) -> bool {
        let client = |vertex: u32| store.all[vertex as usize].call.client;
        (0..self.transactions).any(|from| {
            let edges = self.edges(from).iter().filter(|it| it.kind == kind);
            let mut pairs = edges.filter_map(|it| client(from).zip(client(it.to)));
            pairs.any(|(one, other)| one != other)
        })
    }
}

impl Writers {
    fn of(list: &List, order: &[u32], orders: &Orders<'_>) -> Self {
        let mut appends = list.appends.clone();
        let ordered = order.iter().filter_map(|it| appends[*it as usize].take());
        let ordered = ordered.map(|it| it.transaction).collect();
        let unread = appends.iter().flatten().map(|it| it.transaction);
        let mut unread: Vec<u32> = unread
            .filter(|it| orders.is_committed[*it as usize])
            .collect();
        unread.dedup();
        Self { ordered, unread }
    }

    /// The writers that directly follow a list of this length.
    fn after(&self, length: usize) -> &[u32] {
        self.ordered.get(length..=length).unwrap_or(&self.unread)
    }
}

impl Builder {
    fn add(&mut self, from: u32, to: u32, kind: Dependency, key: u32) {
        if from != to {
            self.edges.push((from, Edge { to, kind, key }));
        }
    }

    fn add_appends(&mut self, all: &[Option<Writers>]) {
        for (writers, key) in all.iter().zip(0..) {
            let Some(writers) = writers else { continue };
            for (index, writer) in writers.ordered.iter().enumerate() {
                for next in writers.after(index + 1) {
                    self.add(*writer, *next, Dependency::WriteWrite, key);
                }
            }
        }
    }

    fn add_reads(&mut self, store: &Transactions, all: &[Option<Writers>]) {
        // For each key and length, the first transaction that read this list and then appended to it.
        let mut updaters: Vec<Vec<Option<u32>>> = vec![Vec::new(); all.len()];
        for (transaction, reader) in store.all.iter().zip(0..).filter(|it| it.0.call.is_ok()) {
            let parts = store.parts(transaction);
            for (index, part) in parts.iter().enumerate() {
                let (key, writers) = (part.key, &all[part.key as usize]);
                let (Effect::Read(place), Some(writers)) = (&part.effect, writers) else {
                    continue;
                };
                if appends(&parts[..index], key).next().is_some() {
                    continue;
                }
                let length = place.len();
                if let Some(last) = length.checked_sub(1) {
                    self.add(writers.ordered[last], reader, Dependency::WriteRead, key);
                }
                for next in writers.after(length) {
                    self.add(reader, *next, Dependency::ReadWrite, key);
                }
                if appends(&parts[index..], key).next().is_some() {
                    let updaters = &mut updaters[key as usize];
                    updaters.resize(writers.ordered.len() + 1, None);
                    self.note_update(*updaters[length].get_or_insert(reader), reader, key);
                }
            }
        }
    }

    fn note_update(&mut self, first: u32, second: u32, key: u32) {
        if first != second {
            let finding = || Finding {
                anomaly: Anomaly::LostUpdate,
                key,
                operations: [first, second].map(Origin::Transaction).into(),
                position: None,
            };
            self.lost_updates.get_or_insert_with(|| (finding(), 0)).1 += 1;
        }
    }

    /// Adds the orders by client and by time. Returns the number of ends.
    fn add_orders(&mut self, store: &Transactions, orders: &Orders<'_>) -> usize {
        let (first_end, call) = (small(store.all.len()), |it: u32| {
            store.all[it as usize].call
        });
        let mut begun: Vec<u32> = (0..first_end).collect();
        begun.retain(|it| orders.is_committed[*it as usize]);
        begun.sort_by_key(|it| call(*it).begin_us);
        let commits = begun.iter().filter(|it| call(**it).is_ok());
        let mut ends: Vec<(u64, u32)> = commits.map(|it| (call(*it).end_us, *it)).collect();
        ends.sort_unstable();
        for ((_, transaction), end) in ends.iter().zip(first_end..) {
            self.add(*transaction, end, Dependency::Time, 0);
            self.add(end.max(first_end + 1) - 1, end, Dependency::Time, 0);
        }
        let (mut ended, mut last_commits) = (0, HashMap::<u32, u32>::new());
        for transaction in begun {
            let own = call(transaction);
            while ends.get(ended).is_some_and(|it| it.0 < own.begin_us) {
                ended += 1;
            }
            if let Some(last) = ended.checked_sub(1) {
                self.add(first_end + small(last), transaction, Dependency::Time, 0);
            }
            let Some(client) = own.client else { continue };
            let last = last_commits.get(&client);
            if let Some(last) = last.filter(|it| call(**it).end_us <= own.begin_us) {
                self.add(*last, transaction, Dependency::Client, 0);
            }
            if own.is_ok() {
                last_commits.insert(client, transaction);
            }
        }
        ends.len()
    }

    /// Groups the edges by their origin, in the order in which they were added.
    fn finish(self, transactions: u32, ends: usize) -> Graph {
        let mut starts = vec![0; transactions as usize + ends + 1];
        for (from, _) in &self.edges {
            starts[*from as usize] += 1;
        }
        let mut sum = 0;
        for start in &mut starts {
            sum += *start;
            *start = sum;
        }
        let mut edges: Vec<Edge> = self.edges.iter().map(|(_, edge)| *edge).collect();
        for (from, edge) in self.edges.iter().rev() {
            starts[*from as usize] -= 1;
            edges[starts[*from as usize]] = *edge;
        }
        Graph {
            transactions,
            starts,
            edges,
            lost_updates: self.lost_updates,
        }
    }
}
