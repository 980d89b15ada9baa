//! Claims: what a phrase says of the values of several nodes, judged by one look at all of them.
//!
//! A node that did not answer could say anything. A claim is true or false only if that makes no difference.

mod evaluate;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, fmt};

use bigdecimal::BigDecimal;
use serde_json::Value;
use trellis_domain::NodeName;

use crate::{
    AppFile,
    condition::Condition,
    quantifier::Quantifier,
    request::Request,
    template::{self, Variables},
    value::ValueRef,
    view::{NodeLook, Reading, ValuesView},
};

/// A statement about the values of nodes. It remembers earlier looks where it refers to changes.
#[derive(Debug)]
pub struct Claim {
    text: String,
    kind: Kind,
    readings: Vec<Reading>,
    /// How many nodes the cluster has, stopped ones included.
    cluster: usize,
/// The first or highest value of each node, with its incarnation, for comparisons over time.
baselines: BTreeMap<NodeName, (u32, BigDecimal)>,
}

#[derive(Debug)]
enum Kind {
    /// One condition for each reading.
    Has(Quantifier, Vec<Condition>),
    /// One node meets the condition, a template that can use `node.name`.
    Leads(String),
    /// The status is this one; any success if there is none.
    Answers(Quantifier, Option<i32>),
    Compares(Comparison),
}

/// A comparison of one value across all nodes.
#[derive(Debug, Clone)]
pub enum Comparison {
    /// All nodes have the same.
    Same,
    /// No two nodes have the same.
    Different,
    /// The highest is at most so much more than the lowest.
    Within(usize),
    /// The sum is this.
    AddsUpTo(usize),
    /// It rises by so much, counted from the first look.
    RisesBy(usize, Quantifier),
    /// It does not fall. A metric may begin anew when its node restarts.
    NeverFalls,
}

impl Claim {
fn new(text: String, kind: Kind, readings: Vec<Reading>, cluster: usize) -> Self {
Self { text, kind, readings, cluster, baselines: BTreeMap::new() }
}

    /// `nodes` have all `conditions`, in one look.
    ///
    /// # Errors
    /// A value that the application does not watch.
    pub fn has(
        file: &AppFile,
        nodes: Quantifier,
        conditions: Vec<Condition>,
        cluster: usize,
    ) -> Result<Self, String> {
        let shown: Vec<String> = conditions.iter().map(ToString::to_string).collect();
        let values = conditions
            .iter()
            .map(|condition| reading(file, &condition.value));
        let readings = values.collect::<Result<_, _>>()?;
let text = format!("{nodes} to have {}", shown.join(" and "));
let kind = Kind::Has(nodes, conditions);
Ok(Self::new(text, kind, readings, cluster))
    }

    /// One node is the leader, as the file of the application says; `None` if it does not say.
    pub fn leads(file: &AppFile) -> Option<Self> {
        let template = file.leader.clone()?;
        // It was checked when the file was read, and names the same value for every node.
        let condition = condition_for("NODE_1", &template)?;
        let text = format!("one node to lead ({template})");
let readings = vec![reading(file, &condition.value).ok()?];
Some(Self::new(text, Kind::Leads(template), readings, 0))
    }

    /// `nodes` answer `question` with `status`, or with any success.
    pub fn answers(
        nodes: Quantifier,
        question: Request,
        names: Variables,
        status: Option<i32>,
        cluster: usize,
    ) -> Self {
        let text = match status {
            Some(status) => format!("{nodes} to answer {} with {status}", question.text()),
            None => format!("{:?} to succeed on {nodes}", question.text()),
        };
        let reading = Reading {
            question,
            names,
            value: None,
        };
        Self::new(text, Kind::Answers(nodes, status), vec![reading], cluster)
    }

    /// Compares `value` between nodes, or with earlier looks.
    ///
    /// # Errors
    /// A value that the application does not watch.
    pub fn compares(
        file: &AppFile,
        value: &ValueRef,
        comparison: Comparison,
        cluster: usize,
    ) -> Result<Self, String> {
        let text = match &comparison {
Comparison::Same => format!("the nodes to agree on {value}"),
Comparison::Different => format!("every node to have a different {value}"),
Comparison::Within(max) => format!("{value} to differ by at most {max} between nodes"),
Comparison::AddsUpTo(sum) => format!("{value} to add up to {sum} over all nodes"),
Comparison::RisesBy(by, nodes) => format!("{value} to rise by {by} on {nodes}"),
Comparison::NeverFalls => format!("{value} never to fall on any node"),
};
let kind = Kind::Compares(comparison);
Ok(Self::new(text, kind, vec![reading(file, value)?], cluster))
    }

    /// The values that it reads from each node.
    pub fn readings(&self) -> &[Reading] {
        &self.readings
    }

    /// The node that it is about, if it is a single one.
    pub fn node(&self) -> Option<&NodeName> {
        match &self.kind {
            Kind::Has(Quantifier::Node(name), _)
            | Kind::Answers(Quantifier::Node(name), _)
            | Kind::Compares(Comparison::RisesBy(_, Quantifier::Node(name))) => Some(name),
            _ => None,
        }
    }

    /// The node that leads in `look`.
    pub fn leader_in(&self, look: &ValuesView) -> Option<NodeName> {
        let Kind::Leads(template) = &self.kind else {
            return None;
        };
        let mut nodes = look.nodes.iter();
        let leader = nodes.find(|(name, node)| self.leads_as(template, name, node) == Some(true));
        leader.map(|(name, _)| name.clone())
    }

    fn leads_as(&self, template: &str, name: &NodeName, node: &NodeLook) -> Option<bool> {
        let found = node.read(&self.readings[0]).ok()?;
        let condition = condition_for(name.as_str(), template)?;
        Some(condition.holds(found.as_ref()))
    }

    /// The value that `node` has in `look`.
    pub fn value_of(&self, node: &NodeName, look: &ValuesView) -> Option<Value> {
        look.nodes.get(node)?.read(&self.readings[0]).ok()?
    }
}

/// The claim as a goal, for "waited 10s for ..".
impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

fn reading(file: &AppFile, value: &ValueRef) -> Result<Reading, String> {
    Ok(Reading {
        question: file.request_for(value)?,
        names: Variables::new(),
        value: Some(value.clone()),
    })
}

/// The condition of a template that can use `node.name`.
pub(crate) fn condition_for(name: &str, template: &str) -> Option<Condition> {
    let node = Variables::from([("name".to_owned(), name.into())]);
    let names = Variables::from([("node".to_owned(), node.into())]);
    template::render(template, &names).ok()?.parse().ok()
}
