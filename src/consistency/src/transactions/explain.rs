//! Puts findings and cycles into words.

use smol_str::SmolStr;

use super::{
    cycles::Cycle,
    graph::{Dependency, Edge},
    reads::{Finding, Origin},
    store::appends,
};
use crate::{Action, Anomaly, History, ListAction, Operation, Violation};

/// The most transactions of a cycle that a violation keeps.
const KEPT_MAX: usize = 1_000;

impl History {
    pub(super) fn explain_finding(&self, finding: &Finding) -> Violation {
        let key = self.transactions.key(finding.key);
        let operations = finding.operations.iter().map(|origin| match *origin {
            Origin::Transaction(index) => self.transaction(index as usize),
            Origin::FinalRead(index) => only_key(&self.final_reads[index], key),
        });
        let operations: Vec<Operation> = operations.collect();
        let detail = finding.position.and_then(|position| {
            let value = |operation| read_of(operation, key).find_map(|it| it.get(position));
            let (found, place) = (value(&operations[0])?, position + 1);
            Some(match (finding.anomaly, operations.get(1).and_then(value)) {
                (Anomaly::DivergingLists, Some(other)) => {
                    format!("value {place} of the list is {other} in one, and {found} in the other")
                }
                _ => format!("value {place} of the list is {found}"),
            })
        });
        let term = match finding.anomaly {
            Anomaly::RefusedWrite => Some("G1a"),
            Anomaly::PartialTransaction => Some("G1b"),
            Anomaly::MissedOwnWrite => Some("internal"),
            Anomaly::LostUpdate => Some("P4"),
            _ => None,
        };
        Violation {
            key: key.clone(),
            term: term.map(str::to_owned),
            detail,
            ..self.violation(finding.anomaly, operations)
        }
    }

    pub(super) fn explain_cycle(&self, cycle: &Cycle) -> Violation {
        let mut steps = cycle.steps.clone();
        let all = &self.transactions.all;
        let begin_us = |index: &usize| all[steps[*index].0 as usize].call.begin_us;
        let earliest = (0..steps.len()).min_by_key(begin_us);
        steps.rotate_left(earliest.unwrap_or_default());
        steps.truncate(KEPT_MAX);
        let operations = steps.iter().map(|it| self.transaction(it.0 as usize));
        let mut edges = cycle.steps.iter().map(|(_, edge)| edge);
        let on_key = edges.find(|it| it.kind < Dependency::Client);
        let on_key = on_key.expect("the orders by client and time have no cycle");
        Violation {
            key: self.transactions.key(on_key.key).clone(),
            reasons: steps.iter().map(|it| self.reason(it.0, it.1)).collect(),
            term: Some(term(cycle)),
            ..self.violation_in_order(cycle.anomaly(), operations.collect())
        }
    }

    fn reason(&self, from: u32, edge: Edge) -> String {
        let store = &self.transactions;
        let (key, list) = (store.key(edge.key), store.list(edge.key));
        let appended = |transaction: u32| {
            let values = appends(store.parts(&store.all[transaction as usize]), edge.key);
            let values: Vec<&str> = values.map(|it| &*list.values[it as usize]).collect();
            values.join(", ")
        };
        match edge.kind {
            Dependency::WriteWrite => {
                let (own, next) = (appended(from), appended(edge.to));
                format!("it appended {own} to {key} before the other's {next}")
            }
            Dependency::WriteRead => format!("the other read its {} in {key}", appended(from)),
            Dependency::ReadWrite => {
                format!("it read {key} without the other's {}", appended(edge.to))
            }
            Dependency::Client => "its client began the other after it had committed".to_owned(),
            Dependency::Time => "it committed before the other began".to_owned(),
        }
    }
}

/// A final read with only its read of `key`.
pub(super) fn only_key(read: &Operation, key: &str) -> Operation {
    let mut read = read.clone();
    if let Action::Transaction { ops } = &mut read.action {
        ops.retain(|op| op.key() == key);
    }
    read
}

/// The results of the reads of `key`.
fn read_of<'a>(operation: &'a Operation, key: &'a str) -> impl Iterator<Item = &'a [SmolStr]> {
    let ops = operation.action.parts().iter();
    ops.filter_map(move |op| match op {
        ListAction::Read { key: own, value } if own == key => Some(&value[..]),
        _ => None,
    })
}

/// The name of a cycle in the literature.
fn term(cycle: &Cycle) -> String {
    let shape = match cycle.count(Dependency::ReadWrite) {
        0 if cycle.count(Dependency::WriteRead) == 0 => "G0",
        0 => "G1c",
        1 => "G-single",
        _ if cycle.has_adjacent_misses() => "G2-item",
        _ => "G-nonadjacent",
    };
    let order = match [Dependency::Time, Dependency::Client].map(|it| cycle.count(it)) {
        [0, 0] => "",
        [0, _] => "-process",
        _ => "-realtime",
    };
    format!("{shape}{order}")
}
