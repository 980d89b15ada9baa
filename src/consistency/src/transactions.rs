//! The check of transactions on lists (Kingsbury and Alvaro, 2020).
//!
//! Each append has a unique value, and each read returns a whole list. So the reads show the order of the appends to each key, and with it which transaction must come before which.
//! An isolation level forbids some cycles of these dependencies (Adya, 1999).
//!
//! `store` keeps the transactions, `reads` checks single reads, `graph` derives the dependencies, `cycles` searches them, and `explain` puts a cycle into words.

mod cycles;
mod explain;
mod graph;
mod isolation;
mod reads;
mod store;
#[cfg(test)]
pub(crate) mod tests;

use std::{collections::BTreeMap, fmt};

pub use self::isolation::Isolation;
pub(crate) use self::store::Transactions;
use self::{
    cycles::Cycle,
    graph::{Dependency, Graph},
    isolation::Level,
    reads::Orders,
};
use crate::{
    Anomaly, Counts, Gap, History, ListAction, Operation, Outcome, Violation,
    coverage::{COMMITS_MIN, CONFLICTS_MIN},
    lost::Account,
};

/// The violations of an [`Isolation`]. Its [`Display`](fmt::Display) form has the first one, and sums up the others.
#[derive(Debug, Clone)]
pub struct IsolationReport {
    /// One of each kind; the first one breaks the weakest level.
    pub violations: Vec<Violation>,
    /// How many of each kind were found. The search for cycles is limited, so there may be more.
    pub counts: BTreeMap<Anomaly, usize>,
    /// The strongest level that holds, if there are violations.
    pub strongest: Option<Isolation>,
}

impl History {
    /// Checks the transactions so far. Those that have not ended count as unknown.
    pub fn check_transactions(&self, isolation: Isolation) -> IsolationReport {
        let orders = Orders::of(self);
        let graph = Graph::of(&self.transactions, &orders);
        let mut report = IsolationReport {
            violations: Vec::new(),
            counts: BTreeMap::new(),
            strongest: None,
        };
        let lost_updates = graph.lost_updates.as_ref();
        let lost_updates = lost_updates.filter(|_| isolation.level > Level::ReadCommitted);
        for (finding, count) in orders.findings.values().chain(lost_updates) {
            report.violations.push(self.explain_finding(finding));
            report.counts.insert(finding.anomaly, *count);
        }
        let forbidden = graph.cycles(isolation);
        for (cycle, count) in &forbidden {
            report.violations.push(self.explain_cycle(cycle));
            report.counts.insert(cycle.anomaly(), *count);
        }
        let breaks_all =
            |it: &Violation| matches!(it.anomaly, Anomaly::WriteCycle | Anomaly::ReadCycle);
        report.violations.sort_by_key(|it| {
            it.anomaly == Anomaly::LostUpdate || !it.reasons.is_empty() && !breaks_all(it)
        });
        if !report.violations.is_empty() && orders.findings.is_empty() {
            report.strongest = strongest(&graph, forbidden.iter().map(|(cycle, _)| cycle));
        }
        report
    }

    /// The keys of the lists that may have a value.
    pub fn lists(&self) -> impl Iterator<Item = &str> {
        let (all, lists) = (&self.transactions.all, self.transactions.lists.iter());
        let lists = lists.filter(|(_, list)| {
            let mut appends = list.appends.iter().flatten();
            appends.any(|it| all[it.transaction as usize].call.outcome != Outcome::Failed)
        });
        lists.map(|(key, _)| key.as_str())
    }

    pub(crate) fn accounts_of_lists(&self) -> impl Iterator<Item = Account<'_>> {
        self.answered_final_reads().flat_map(move |read| {
            let ops = read.action.parts().iter();
            ops.filter_map(move |op| self.account_of_list(read, op))
        })
    }

    fn account_of_list<'a>(&self, read: &'a Operation, op: &ListAction) -> Option<Account<'a>> {
        let ListAction::Read { key, value: found } = op else {
            return None;
        };
        let list = self.transactions.lists.get(key)?;
        let mut account = Account::of(read);
        let mut first_lost_us = u64::MAX;
        for (value, append) in list.values.iter().zip(&list.appends) {
            let Some(writer) = append.as_ref().map(|it| it.transaction as usize) else {
                continue;
            };
            let call = self.transactions.all[writer].call;
            if !call.is_ok() || call.end_us > read.begin_us {
                continue;
            }
            let is_found = found.contains(value);
            account.is_overwritten |= is_found && call.begin_us > first_lost_us;
            account.add(is_found, call.begin_us, || {
                first_lost_us = call.end_us;
                let operations = vec![self.transaction(writer), explain::only_key(read, key)];
                let violation = self.violation(Anomaly::LostWrite, operations);
                violation.about(key, format!("the final read lacks {value}"))
            });
        }
        Some(account)
    }

    pub(crate) fn gap_of_transactions(&self, counts: Counts) -> Option<Gap> {
        if counts.successes() < COMMITS_MIN {
            return Some(Gap::FewCommits(counts));
        }
        let store = &self.transactions;
        let mut commits = store.all.iter().filter(|it| it.call.is_ok());
        let has_several_keys = commits.any(|it| {
            let parts = store.parts(it);
            !it.call.is_read && parts.iter().any(|part| part.key != parts[0].key)
        });
        if !has_several_keys {
            return Some(Gap::NoSeveralKeys);
        }
        let graph = Graph::of(store, &Orders::of(self));
        let needed = [
            (Dependency::WriteWrite, "appended after one"),
            (Dependency::WriteRead, "read an append"),
            (Dependency::ReadWrite, "read a list before an append"),
        ];
        let mut missing = needed.into_iter();
        let missing = missing.find(|(kind, _)| !graph.links_clients(store, *kind));
        let few = || Some(store.conflicts()).filter(|it| *it < CONFLICTS_MIN);
        missing
            .map(|(_, text)| Gap::NoDependency(text))
            .or_else(|| few().map(Gap::FewConflicts))
    }
}

/// The strongest level that holds, given that no read is wrong by itself. The `known` cycles spare searches.
fn strongest<'a>(
    graph: &Graph,
    known: impl Iterator<Item = &'a Cycle> + Clone,
) -> Option<Isolation> {
    let levels = [
        Isolation::SERIALIZABLE,
        Isolation::SNAPSHOT_ISOLATED,
        Isolation::READ_COMMITTED,
    ];
    levels.into_iter().find(|it| {
        (graph.lost_updates.is_none() || it.level == Level::ReadCommitted)
            && !known.clone().any(|cycle| cycle.rules.is_within(*it))
            && !graph.has_cycle(*it)
    })
}

impl fmt::Display for IsolationReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(first) = self.violations.first() else {
            return f.write_str("no violation");
        };
        let counts = self.counts.iter();
        let counts: Vec<String> = counts
            .map(|(it, count)| format!("{it} ({count})"))
            .collect();
        first.fmt(f)?;
        write!(f, "\n  found at least: {}", counts.join(", "))?;
        match self.strongest {
            Some(level) => write!(f, "\n  the strongest level that holds: {level}"),
            None => f.write_str("\n  no isolation level holds"),
        }
    }
}
