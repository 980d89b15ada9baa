//! Claims: statements about the values of several nodes.
//!
//! A value is unknown if its node is silent, its answer unreadable, or its type wrong. A claim is true or false only if unknown values cannot change the result.

mod evaluate;
mod reported;
mod rises;
#[cfg(test)]
pub(crate) mod tests;

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use bigdecimal::BigDecimal;
use trellis_apps::{AppFile, NodeClient, leader_condition};
use trellis_domain::{KindName, NodeHandle, NodeName};
use trellis_requests::{Condition, Request, ValueRef, Variables, json::Value};

use self::rises::Rises;
pub(crate) use self::{
    evaluate::{Finding, Reason, Truth},
    reported::Reported,
};
use crate::{
    expectation::Expectation,
    quantifier::Quantifier,
    view::{Reading, ValuesView},
};

/// A statement about the values of nodes. Comparisons over time keep state between polls.
#[derive(Debug)]
pub struct Claim {
    text: String,
    kind: Kind,
    readings: Vec<Reading>,
    /// How many nodes the cluster has, stopped ones included.
    pub(crate) cluster: usize,
    /// The kinds of the nodes that it is about; `None` for all nodes.
    pub(crate) kinds: Option<Vec<Option<KindName>>>,
    excepted: Option<NodeName>,
    pub(crate) reported: Reported,
    pub(super) rises: Rises,
    /// The longest `watch_every` of its nodes; zero if they have none.
    pub(crate) watch_every: Duration,
    /// The highest value of each node, with its incarnation, for a value that must never fall.
    baselines: BTreeMap<NodeName, (u32, BigDecimal)>,
}

#[derive(Debug)]
enum Kind {
    /// One condition for each reading.
    Has(Quantifier, Vec<Condition>),
    /// Nodes meet the condition of a role, a template that can use `node.name`.
    Role(Quantifier, String),
    /// The expected status; `None` accepts any success.
    Answers(Quantifier, Option<i32>),
    Compares(Comparison),
}

/// A comparison of one value across all nodes.
#[derive(Debug, Clone)]
pub enum Comparison {
    /// All values are equal.
    Same,
    /// No two values are equal.
    Different,
    /// The maximum difference between the highest and the lowest value.
    Within(usize),
    /// The expected sum.
    AddsUpTo(usize),
    /// An increase since the first poll.
    RisesBy {
        /// The minimum.
        by: usize,
        /// Whether that is the maximum too.
        is_limit: bool,
        /// The nodes that show it.
        nodes: Quantifier,
    },
    /// The value never decreases. A metric may reset when its node restarts.
    NeverFalls,
}

impl Claim {
    fn new(text: String, kind: Kind, readings: Vec<Reading>, cluster: usize) -> Self {
        Self {
            text,
            kind,
            readings,
            cluster,
            kinds: None,
            excepted: None,
            reported: Reported::default(),
            rises: Rises::default(),
            watch_every: Duration::ZERO,
            baselines: BTreeMap::new(),
        }
    }

    /// `nodes` have all `conditions` at the same time.
    ///
    /// # Errors
    /// A value that the application does not watch.
    pub fn has(
        file: &AppFile,
        nodes: Quantifier,
        conditions: Vec<Condition>,
        cluster: usize,
    ) -> Result<Self, String> {
        let readings = conditions.iter().map(|it| reading(file, &it.value));
        let readings = readings.collect::<Result<_, _>>()?;
        let text = format!("{nodes} to have {}", readable::joined(&conditions, " and "));
        let kind = Kind::Has(nodes, conditions);
        Ok(Self::new(text, kind, readings, cluster))
    }

    /// `nodes` have `role`, among those whose kind defines it; `None` if none does. [`Claim::leader_in`] finds the first of them.
    pub fn role(file: &AppFile, role: &str, nodes: Quantifier) -> Option<Self> {
        let files = file.with_kinds();
        let defining = files.filter_map(|(kind, it)| Some((kind.cloned(), it.roles.get(role)?)));
        let (kinds, templates): (Vec<_>, Vec<_>) = defining.unzip();
        let template = (*templates.first()?).clone();
        // The template was validated with the file, and refers to the same value for every node.
        let condition = leader_condition("NODE_1", &template)?;
        let text = format!("{nodes} to have the role {role} ({template})");
        let readings = vec![reading(file, &condition.value).ok()?];
        Some(Self {
            kinds: Some(kinds),
            ..Self::new(text, Kind::Role(nodes, template), readings, 0)
        })
    }

    /// The same claim about the nodes of `kind` only, if there is one.
    #[must_use]
    pub fn among(self, kind: Option<KindName>) -> Self {
        let Some(kind) = kind else { return self };
        Self {
            text: format!("{}, among the {kind} nodes", self.text),
            kinds: Some(vec![Some(kind)]),
            // It grows to the number of those nodes.
            cluster: 0,
            ..self
        }
    }

    /// The same claim about all nodes but `node`.
    #[must_use]
    pub fn without(self, node: NodeName) -> Self {
        let excepted = Some(node);
        Self { excepted, ..self }
    }

    /// `nodes` answer `request` with `status`, or with any success. With a successful `status`, the filter of the request must give neither `false` nor `null`.
    pub fn answers(
        nodes: Quantifier,
        request: Request,
        variables: Variables,
        status: Option<i32>,
        cluster: usize,
    ) -> Self {
        let text = match status {
            Some(status) => format!("{nodes} to answer {} with {status}", request.text()),
            None => format!("{:?} to succeed on {nodes}", request.text()),
        };
        let request = match status {
            Some(status) => request.expecting(status),
            None => request,
        };
        let mut reading = Reading::new(request, variables, None);
        if reading.request.has_filter() && matches!(status, Some(0 | 200..300)) {
            reading.expect(Arc::new(Expectation::new(None, &nodes)));
        }
        Self::new(text, Kind::Answers(nodes, status), vec![reading], cluster)
    }

    /// Compares `value` between nodes, or with earlier polls.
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
            Comparison::RisesBy {
                by,
                is_limit,
                nodes,
            } => {
                let exactly = if *is_limit { "exactly " } else { "" };
                format!("{value} to rise by {exactly}{by} on {nodes}")
            }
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
        match self.quantifier()? {
            Quantifier::Node(name) => Some(name),
            _ => None,
        }
    }

    fn quantifier(&self) -> Option<&Quantifier> {
        match &self.kind {
            Kind::Has(nodes, _)
            | Kind::Answers(nodes, _)
            | Kind::Role(nodes, _)
            | Kind::Compares(Comparison::RisesBy { nodes, .. }) => Some(nodes),
            Kind::Compares(_) => None,
        }
    }

    /// Whether it is about `node`.
    pub(crate) fn concerns(&self, node: &NodeName) -> bool {
        self.node().is_none_or(|only| only == node) && self.excepted.as_ref() != Some(node)
    }

    /// Whether it is about the nodes of the kind of `node`.
    pub(crate) fn concerns_kind_of(&self, node: &NodeHandle) -> bool {
        self.kinds.as_ref().is_none_or(|it| it.contains(&node.kind))
    }

    /// Whether it leaves out the node of `client`, which lacks the port. A claim that names the node or its kind does not, and a majority is one of all nodes.
    pub(crate) fn skips(&self, client: &NodeClient) -> bool {
        let counts_all = matches!(
            self.quantifier(),
            Some(Quantifier::Node(_) | Quantifier::Majority)
        );
        !counts_all
            && self.kinds.is_none()
            && self
                .readings
                .iter()
                .all(|it| client.lacks_port_of(&it.request))
    }

    /// Whether it is about the responses to a request of a step.
    pub(crate) fn is_about_responses(&self) -> bool {
        matches!(self.kind, Kind::Answers(..))
    }

    /// Whether it is about the success of commands, which are not repeated for a confirmation.
    pub(crate) fn runs_commands(&self) -> bool {
        self.is_about_responses() && self.readings[0].request.port().is_none()
    }

    /// Gives a command that must succeed the whole time of the wait.
    pub(crate) fn let_commands_take(&mut self, within: Duration) {
        if self.runs_commands() {
            self.readings[0].answer_within = within;
        }
    }

    /// The node that leads in `view`.
    pub fn leader_in(&self, view: &ValuesView) -> Option<NodeName> {
        let Kind::Role(_, template) = &self.kind else {
            return None;
        };
        view.nodes.iter().find_map(|(name, node)| {
            let found = self.reported.read(&self.readings[0], node).ok()?;
            let condition = leader_condition(name.as_str(), template)?;
            condition.holds(found.as_ref()).then(|| name.clone())
        })
    }

    /// The value that `node` has in `view`.
    pub fn value_of(&self, node: &NodeName, view: &ValuesView) -> Option<Value> {
        self.reported
            .read(&self.readings[0], view.nodes.get(node)?)
            .ok()?
    }

    /// Makes a claim of [`Claim::answers`] keep its last responses, and returns where.
    pub fn keep_responses(&mut self) -> Arc<Expectation> {
        let reading = &mut self.readings[0];
        reading.expectation.clone().unwrap_or_else(|| {
            let expectation = Arc::new(Expectation::new(None, &Quantifier::Every));
            reading.expect(Arc::clone(&expectation));
            expectation
        })
    }

    /// The claim that the responses of `nodes` to `request` meet `condition`, and the place where such a response is kept.
    pub fn of_responses(
        nodes: Quantifier,
        request: Request,
        variables: Variables,
        condition: Condition,
        cluster: usize,
    ) -> (Self, Arc<Expectation>) {
        let text = format!("{nodes} to answer {} with {condition}", request.text());
        let expectation = Expectation::new(Some(condition), &nodes);
        Self::answers(nodes, request, variables, None, cluster).tested(text, expectation)
    }

    /// The same for a claim that must hold for a period.
    pub fn of_lasting_responses(
        nodes: Quantifier,
        request: Request,
        condition: Condition,
        cluster: usize,
    ) -> (Self, Arc<Expectation>) {
        let text = format!("{nodes} to answer {} with {condition}", request.text());
        let expectation = Expectation::lasting(condition, &nodes);
        Self::answers(nodes, request, Variables::new(), None, cluster).tested(text, expectation)
    }

    fn tested(mut self, text: String, expectation: Expectation) -> (Self, Arc<Expectation>) {
        let expectation = Arc::new(expectation);
        self.text = text;
        self.readings[0].expect(Arc::clone(&expectation));
        (self, expectation)
    }
}

/// The claim as a goal, for "waited 10s for ..".
impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

fn reading(file: &AppFile, value: &ValueRef) -> Result<Reading, String> {
    let (request, value) = (file.request_for(value)?, Some(value.clone()));
    Ok(Reading::new(request, Variables::new(), value))
}
