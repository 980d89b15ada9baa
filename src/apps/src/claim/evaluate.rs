//! Evaluates claims in three-valued logic: true, false, or unknown.

use bigdecimal::BigDecimal;
use serde_json::Value;
use trellis_domain::NodeName;

use super::{Claim, Comparison, Kind};
use crate::{
    quantifier::{Quantifier, Tally},
    value::{ValueRef, decimal, is_same},
    view::{NoAnswer, NodeAnswers, ValuesView},
};

impl Claim {
    /// Whether the claim holds in `view`; `None` if that depends on nodes that did not answer.
    pub fn evaluate(&mut self, view: &ValuesView) -> Option<bool> {
        match &self.kind {
            Kind::Leads(template) => {
                tally(&Quantifier::Exactly(1), view, self.cluster, |name, node| {
                    self.is_leader(template, name, node)
                })
            }
            Kind::Has(nodes, conditions) => tally(nodes, view, self.cluster, |_, node| {
                let pairs = self.readings.iter().zip(conditions);
                all(pairs.map(|(reading, condition)| {
                    Some(condition.holds(node.read(reading).ok()?.as_ref()))
                }))
            }),
            Kind::Answers(nodes, expected) => tally(nodes, view, self.cluster, |_, node| {
                let answer = node.answer(&self.readings[0])?;
                Some(expected.map_or(answer.is_success, |status| answer.status == status))
            }),
            Kind::Compares(comparison) => self.compare(comparison.clone(), view),
        }
    }

    fn compare(&mut self, comparison: Comparison, view: &ValuesView) -> Option<bool> {
        let reading = &self.readings[0];
        let values = view.nodes.values().map(|node| node.read(reading));
        let exact = |count: usize| BigDecimal::from(count as u64);
        match comparison {
            Comparison::Same => pairs(values.collect(), is_same),
            Comparison::Different => pairs(values.collect(), |one, other| !is_same(one, other)),
            Comparison::Within(max) => {
                let (numbers, is_complete) = numbers(values)?;
                let holds = numbers.iter().max()? - numbers.iter().min()? <= exact(max);
                (is_complete || !holds).then_some(holds)
            }
            Comparison::AddsUpTo(sum) => {
                let (numbers, is_complete) = numbers(values)?;
                is_complete.then(|| numbers.iter().sum::<BigDecimal>() == exact(sum))
            }
            Comparison::RisesBy(by, nodes) => tally(&nodes, view, self.cluster, |name, node| {
                let Some(number) = node.read(reading).ok()?.as_ref().and_then(decimal) else {
                    return Some(false);
                };
                let baseline = self.baselines.entry(name.clone());
                let (_, first) = baseline.or_insert_with(|| (node.incarnation, number.clone()));
                Some(number - &*first >= exact(by))
            }),
            Comparison::NeverFalls => {
                tally(&Quantifier::Every, view, self.cluster, |name, node| {
                    let number = decimal(&node.read(reading).ok()??)?;
                    let is_metric = matches!(reading.value, Some(ValueRef::Metric { .. }));
                    if let Some((incarnation, highest)) = self.baselines.get(name)
                        && (!is_metric || *incarnation == node.incarnation)
                        && number < *highest
                    {
                        return Some(false);
                    }
                    self.baselines
                        .insert(name.clone(), (node.incarnation, number));
                    Some(true)
                })
            }
        }
    }
}

/// False if any result is false, true if all are true, otherwise unknown.
fn all(results: impl Iterator<Item = Option<bool>>) -> Option<bool> {
    let mut all = Some(true);
    for result in results {
        match result {
            Some(false) => return Some(false),
            None => all = None,
            Some(true) => {}
        }
    }
    all
}

fn tally(
    nodes: &Quantifier,
    view: &ValuesView,
    cluster: usize,
    mut evaluate: impl FnMut(&NodeName, &NodeAnswers) -> Option<bool>,
) -> Option<bool> {
    let mut tally = Tally {
        cluster,
        ..Tally::default()
    };
    for (name, node) in view.nodes.iter().filter(|(name, _)| nodes.concerns(name)) {
        match evaluate(name, node) {
            Some(true) => tally.yes += 1,
            Some(false) => tally.no += 1,
            None => tally.unknown += 1,
        }
    }
    // A claim about every node is undecided while none is running.
    let is_empty = tally.yes + tally.no + tally.unknown == 0;
    if is_empty && matches!(nodes, Quantifier::Every | Quantifier::Node(_)) {
        return None;
    }
    nodes.evaluate(tally)
}

/// Whether `holds` is true for every pair of values. A missing value makes it false.
fn pairs(
    values: Vec<Result<Option<Value>, NoAnswer>>,
    holds: fn(&Value, &Value) -> bool,
) -> Option<bool> {
    if values.is_empty() {
        return None;
    }
    let is_complete = values.iter().all(Result::is_ok);
    let known: Option<Vec<Value>> = values.into_iter().flatten().collect();
    let Some(known) = known else {
        return Some(false);
    };
    let holds = known.iter().enumerate().all(|(index, one)| {
        let mut others = known[index + 1..].iter();
        others.all(|other| holds(one, other))
    });
    (is_complete || !holds).then_some(holds)
}

/// The known numbers, and whether every node has one; `None` if no node has one.
fn numbers(
    values: impl Iterator<Item = Result<Option<Value>, NoAnswer>>,
) -> Option<(Vec<BigDecimal>, bool)> {
    let mut is_complete = true;
    let mut numbers = Vec::new();
    for value in values {
        match value.ok().flatten().as_ref().and_then(decimal) {
            Some(number) => numbers.push(number),
            None => is_complete = false,
        }
    }
    (!numbers.is_empty()).then_some((numbers, is_complete))
}
