//! Evaluates claims in three-valued logic: true, false, or unknown.
//!
//! [`Claim::read`] turns the answers of one node into a [`Finding`]; [`Claim::judge`] combines the findings of all nodes.

use bigdecimal::BigDecimal;
use trellis_apps::leader_condition;
use trellis_domain::NodeName;
use trellis_requests::{
    Condition, Incomparable, ValueRef, decimal, is_comparable, is_same, json::Value, kind,
    unordered,
};

use super::{Claim, Comparison, Kind};
use crate::{
    quantifier::{Quantifier, Tally},
    view::{NodeAnswers, Reading, ValuesView},
};

/// The result of a claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Truth {
    True,
    False,
    Unknown(Reason),
}

/// Why a claim is neither true nor false.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reason {
    /// There is no node to ask.
    NoNode,
    /// The result depends on nodes whose values are unknown.
    UnknownNodes,
    /// It would be true, but no node has ever reported the value of the reading with this index.
    NeverReported(usize),
}

/// What one node contributes to a claim.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Finding {
    /// It meets the conditions.
    Yes,
    /// It does not, or it lacks a value on which nodes are compared.
    No,
    /// Its value, to be compared with those of other nodes.
    Value(Value),
    /// It answered, and has no number yet.
    NoNumber,
    /// Its value cannot be compared.
    Incomparable(Incomparable),
    /// The result depends on data that Trellis could not decode, for this reason.
    Undecoded(String),
    /// Its marks neither show the rise nor rule it out.
    Unmarked,
    /// It gave no readable answer.
    Silent,
}

impl Finding {
    /// Whether the node gave an answer that the claim can use.
    pub(crate) fn is_usable(&self) -> bool {
        !matches!(
            self,
            Self::Incomparable(_) | Self::Undecoded(_) | Self::Unmarked | Self::Silent
        )
    }

    fn of(holds: bool) -> Self {
        if holds { Self::Yes } else { Self::No }
    }
}

impl Claim {
    /// The finding for the latest answers of a node. Comparisons over time remember them.
    pub(crate) fn read(&mut self, name: &NodeName, node: &NodeAnswers) -> Finding {
        let first = &self.readings[0];
        match &self.kind {
            Kind::Has(_, conditions) => {
                let pairs = self.readings.iter().zip(conditions);
                all(pairs.map(|(reading, condition)| self.test(condition, reading, node)))
            }
            Kind::Role(_, template) => leader_condition(name.as_str(), template)
                .map_or(Finding::Silent, |it| self.test(&it, first, node)),
            Kind::Answers(..) if first.is_tested() => node
                .answer(first)
                .map_or(Finding::Silent, |it| Finding::of(it.is_success)),
            Kind::Answers(_, expected) => node.answer(first).map_or(Finding::Silent, |answer| {
                let is_served = answer.is_success || answer.is_served_text();
                // With an expected status there are no guesses, so only the key `error` gives advice.
                let is_expected = |status| answer.status == status && answer.advice().is_empty();
                Finding::of(expected.map_or(is_served, is_expected))
            }),
            Kind::Compares(_) => match self.reported.read(first, node) {
                Ok(value) => self.compare(name, node.incarnation, value.map(unordered)),
                Err(_) => Finding::Silent,
            },
        }
    }

    fn test(&self, condition: &Condition, reading: &Reading, node: &NodeAnswers) -> Finding {
        // The text of an error is no value, but a claim can ask for its words.
        let text = node.answer(reading).filter(|it| it.is_served_text());
        if text
            .and_then(|it| condition.value.find(&it.value))
            .is_some_and(|it| condition.finds_text_in(&it))
        {
            self.reported.add(reading);
            return Finding::Yes;
        }
        let Ok(found) = self.reported.read(reading, node) else {
            return Finding::Silent;
        };
        if let Some(parts) = node.undecoded(reading)
            && let Some(answer) = node.answer(reading)
            && let Some(doubt) = parts.doubt_of(condition, found.as_ref(), &answer.text)
        {
            return Finding::Undecoded(doubt);
        }
        let holds = condition.test(found.as_ref());
        holds.map_or_else(Finding::Incomparable, Finding::of)
    }

    fn compare(&mut self, name: &NodeName, incarnation: u32, value: Option<Value>) -> Finding {
        let Kind::Compares(comparison) = &self.kind else {
            unreachable!("only comparisons get here");
        };
        if value.is_none() && matches!(comparison, Comparison::RisesBy { .. }) {
            self.rises.note_missing(name, incarnation);
        }
        // Nodes that all lack a leader do not agree on one.
        let value = value.filter(|value| !value.is_null());
        let is_metric = matches!(self.readings[0].value, Some(ValueRef::Metric { .. }));
        // A metric starts again with its process.
        let baseline = self
            .baselines
            .get(name)
            .filter(|(since, _)| !is_metric || *since == incarnation);
        let baseline = baseline.map(|(_, number)| number.clone());
        let Some(value) = value else {
            return match comparison {
                Comparison::Same | Comparison::Different | Comparison::RisesBy { .. } => {
                    Finding::No
                }
                Comparison::NeverFalls if baseline.is_some() => Finding::Silent,
                _ => Finding::NoNumber,
            };
        };
        let number = decimal(&value);
        match (comparison, number) {
            _ if !is_comparable(&value) => {
                Finding::Incomparable(Incomparable::new(&value, "a known value"))
            }
            (
                Comparison::RisesBy {
                    by,
                    is_limit,
                    nodes,
                },
                Some(number),
            ) => self
                .rises
                .judge(name, incarnation, &number, (&exact(*by), *is_limit), nodes),
            (Comparison::NeverFalls, Some(number)) => {
                if baseline.is_some_and(|highest| number < highest) {
                    return Finding::No;
                }
                self.baselines.insert(name.clone(), (incarnation, number));
                Finding::Yes
            }
            (Comparison::Same | Comparison::Different, _) | (_, Some(_)) => Finding::Value(value),
            (_, None) => Finding::Incomparable(Incomparable::new(&value, "a finite number")),
        }
    }

    /// The result for `findings`, one for each node that the claim asks.
    pub(crate) fn judge(&self, findings: &[&Finding]) -> Truth {
        let holds = match &self.kind {
            Kind::Has(nodes, _)
            | Kind::Answers(nodes, _)
            | Kind::Role(nodes, _)
            | Kind::Compares(Comparison::RisesBy { nodes, .. }) => self.count(nodes, findings),
            Kind::Compares(Comparison::NeverFalls) => self.count(&Quantifier::Every, findings),
            Kind::Compares(Comparison::Same) => same(findings),
            Kind::Compares(Comparison::Different) => different(findings),
            Kind::Compares(Comparison::Within(max)) => within(findings, *max),
            Kind::Compares(Comparison::AddsUpTo(sum)) => {
                let numbers: Option<Vec<_>> = findings.iter().map(|it| number(it)).collect();
                let numbers = numbers.filter(|numbers| !numbers.is_empty());
                numbers.map(|numbers| numbers.iter().sum::<BigDecimal>() == exact(*sum))
            }
        };
        match holds {
            Some(false) => Truth::False,
            _ if findings.is_empty() => Truth::Unknown(Reason::NoNode),
            None => Truth::Unknown(Reason::UnknownNodes),
            Some(true) => match self.never_reported() {
                Some(index) => Truth::Unknown(Reason::NeverReported(index)),
                None => Truth::True,
            },
        }
    }

    fn count(&self, nodes: &Quantifier, findings: &[&Finding]) -> Option<bool> {
        // Stopping a node does not breach a claim about it.
        if findings.is_empty() && matches!(nodes, Quantifier::Every | Quantifier::Node(_)) {
            return None;
        }
        let mut tally = Tally {
            cluster: self.cluster,
            ..Tally::default()
        };
        for finding in findings {
            match finding {
                Finding::Yes => tally.yes += 1,
                Finding::No => tally.no += 1,
                _ => tally.unknown += 1,
            }
        }
        nodes.evaluate(tally)
    }

    /// Whether it is false in `view` only if the values that no node has reported are really missing.
    pub(crate) fn fails_by_unreported(&self, view: &ValuesView) -> bool {
        if self.never_reported().is_none() {
            return false;
        }
        let Kind::Has(_, conditions) = &self.kind else {
            return true;
        };
        let finding = |node| {
            let pairs = conditions.iter().zip(&self.readings);
            all(pairs.map(|(condition, reading)| {
                if self.reported.has(reading) {
                    self.test(condition, reading, node)
                } else {
                    Finding::Silent
                }
            }))
        };
        let findings: Vec<_> = view.nodes.values().map(finding).collect();
        self.judge(&findings.iter().collect::<Vec<_>>()) != Truth::False
    }

    /// The index of a compared value that no node has reported, and that may be misspelt.
    pub(crate) fn never_reported(&self) -> Option<usize> {
        let Kind::Has(_, conditions) = &self.kind else {
            let is_compared = matches!(self.kind, Kind::Compares(_));
            return (is_compared && !self.reported.has(&self.readings[0])).then_some(0);
        };
        let mut pairs = conditions.iter().zip(&self.readings);
        pairs.position(|(condition, reading)| condition.compares() && !self.reported.has(reading))
    }
}

/// `No` if any finding is, `Yes` if all are, otherwise the first unknown one.
fn all(findings: impl Iterator<Item = Finding>) -> Finding {
    findings.fold(Finding::Yes, |all, finding| match (all, finding) {
        (_, Finding::No) => Finding::No,
        (Finding::Yes, finding) => finding,
        (all, _) => all,
    })
}

pub(super) fn exact(count: usize) -> BigDecimal {
    BigDecimal::from(count as u64)
}

fn value(finding: &Finding) -> Option<&Value> {
    match finding {
        Finding::Value(value) => Some(value),
        _ => None,
    }
}

fn number(finding: &Finding) -> Option<BigDecimal> {
    value(finding).and_then(decimal)
}

fn same(findings: &[&Finding]) -> Option<bool> {
    let values: Vec<&Value> = findings.iter().filter_map(|it| value(it)).collect();
    let differ = values.windows(2).any(|pair| !is_same(pair[0], pair[1]));
    if differ || findings.contains(&&Finding::No) {
        return Some(false);
    }
    (values.len() == findings.len()).then_some(true)
}

fn different(findings: &[&Finding]) -> Option<bool> {
    let values: Vec<&Value> = findings.iter().filter_map(|it| value(it)).collect();
    let mut indexed = values.iter().enumerate();
    let repeats = indexed.any(|(index, one)| values[..index].iter().any(|it| is_same(one, it)));
    if repeats || findings.contains(&&Finding::No) {
        return Some(false);
    }
    // `1` and `"1"` may be one identity.
    let is_one_kind = values.windows(2).all(|pair| kind(pair[0]) == kind(pair[1]));
    (is_one_kind && values.len() == findings.len()).then_some(true)
}

fn within(findings: &[&Finding], max: usize) -> Option<bool> {
    let numbers: Vec<BigDecimal> = findings.iter().filter_map(|it| number(it)).collect();
    let holds = numbers.iter().max()? - numbers.iter().min()? <= exact(max);
    (!holds || numbers.len() == findings.len()).then_some(holds)
}
