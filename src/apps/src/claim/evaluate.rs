//! Judgement: whether a claim is true of a look, whatever the nodes that did not answer would say.

use bigdecimal::BigDecimal;
use serde_json::Value;
use trellis_domain::NodeName;

use super::{Claim, Kind};
use crate::{
    quantifier::{Quantifier, Tally},
    value::{ValueRef, decimal, is_same},
    view::{NodeLook, Silent, ValuesView},
};

impl Claim {
    /// Whether it is true of `look`, whatever silent nodes would say; `None` if it depends on them.
    pub fn evaluate(&mut self, look: &ValuesView) -> Option<bool> {
        if let Kind::Leads(template) = &self.kind {
            let evaluate = |name: &NodeName, node: &NodeLook| self.leads_as(template, name, node);
            return tally(&Quantifier::Exactly(1), look, self.cluster, evaluate);
        }
        let readings = &self.readings;
        let cluster = self.cluster;
        let first = &readings[0];
        let values = || look.nodes.values().map(move |node| node.read(first));
        match &mut self.kind {
            Kind::Leads(_) => None,
            Kind::Has(nodes, conditions) => tally(nodes, look, cluster, |_, node| {
                let both = readings.iter().zip(conditions.iter());
                let results = both.map(|(reading, condition)| {
                    let found = node.read(reading).ok()?;
                    Some(condition.holds(found.as_ref()))
                });
                all(results)
            }),
            Kind::Answers(nodes, wanted) => tally(nodes, look, cluster, |_, node| {
                let seen = node.answers.get(readings[0].question.key())?;
                let (answer, _) = seen.answer.as_ref().filter(|_| seen.error.is_none())?;
                Some(wanted.map_or(answer.is_success, |status| answer.status == status))
            }),
            Kind::Agree => pairs(values().collect(), is_same),
            Kind::Differ => pairs(values().collect(), |one, other| !is_same(one, other)),
            Kind::Spread(most) => {
                let (numbers, is_complete) = numbers(values())?;
                let spread = numbers.iter().max()? - numbers.iter().min()?;
                let is_fine = spread <= *most;
                (is_complete || !is_fine).then_some(is_fine)
            }
            Kind::Sum(sum) => {
                let (numbers, is_complete) = numbers(values())?;
                is_complete.then(|| numbers.iter().sum::<BigDecimal>() == *sum)
            }
            Kind::Rises(nodes, by, before) => tally(nodes, look, cluster, |name, node| {
                let found = node.read(&readings[0]).ok()?.as_ref().and_then(decimal);
                let Some(number) = found else {
                    return Some(false);
                };
                let before = before.entry(name.clone()).or_insert_with(|| number.clone());
                Some(number - &*before >= *by)
            }),
            Kind::NeverFalls(highest) => {
                let is_metric = matches!(readings[0].value, Some(ValueRef::Metric { .. }));
                let results = look.nodes.iter().map(|(name, node)| {
                    let number = decimal(node.read(&readings[0]).ok()?.as_ref()?)?;
                    let known = highest.get(name);
                    let known = known.filter(|(start, _)| !is_metric || *start == node.incarnation);
                    if known.is_some_and(|(_, known)| number < *known) {
                        return Some(false);
                    }
                    highest.insert(name.clone(), (node.incarnation, number));
                    Some(true)
                });
                // All nodes are looked at, so that each is remembered.
                let results: Vec<Option<bool>> = results.collect();
                all(results.into_iter())
            }
        }
    }
}

/// False if one is, true if all are, else unknown.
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
    look: &ValuesView,
    cluster: usize,
    mut evaluate: impl FnMut(&NodeName, &NodeLook) -> Option<bool>,
) -> Option<bool> {
    let mut tally = Tally {
        cluster,
        ..Tally::default()
    };
    for (name, node) in look.nodes.iter().filter(|(name, _)| nodes.concerns(name)) {
        match evaluate(name, node) {
            Some(true) => tally.yes += 1,
            Some(false) => tally.no += 1,
            None => tally.unknown += 1,
        }
    }
    // What is said of every node can neither be true nor false while none is running.
    let is_empty = tally.yes + tally.no + tally.unknown == 0;
    if is_empty && matches!(nodes, Quantifier::Every | Quantifier::Node(_)) {
        return None;
    }
    nodes.evaluate(tally)
}

/// Whether `holds` is true of every two values. A missing one makes it false.
fn pairs(
    values: Vec<Result<Option<Value>, Silent>>,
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
    let holds = known.iter().enumerate().all(|(place, one)| {
        let mut others = known[place + 1..].iter();
        others.all(|other| holds(one, other))
    });
    (is_complete || !holds).then_some(holds)
}

/// The numbers that are known, and whether these are all; `None` where there is nothing to compare.
fn numbers(
    values: impl Iterator<Item = Result<Option<Value>, Silent>>,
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
