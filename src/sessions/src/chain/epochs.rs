//! The slots and epochs that nodes report, and the claims about them.

use std::{collections::BTreeMap, time::Duration};

use trellis_domain::{Evidence, NodeName, NodeState};

use super::{
    ChainSession,
    time_unit::{TimeUnit, Times},
};
use crate::{Needs, StepError, StepResult, tally::Tally};

/// The slots or the epochs of a chain.
pub struct ChainClock<'a> {
    /// The chain.
    pub chain: &'a ChainSession,
    /// Which of both.
    pub unit: TimeUnit,
    /// The node that is asked. Without one, all that no step has stopped or paused.
    pub node: Option<NodeName>,
}

impl ChainClock<'_> {
    /// Waits until the nodes are at `number` or later.
    ///
    /// # Errors
    /// The goal, the time and the last answers.
    pub async fn confirm_reached(&self, number: u64, within: Duration) -> StepResult<Evidence> {
        let goal = format!("reach {} {number}", self.unit);
        self.confirm(&goal, within, &mut |_, now| now >= number)
            .await
    }

    /// Waits until each node is `count` further than in its first answer.
    ///
    /// # Errors
    /// The goal, the time and the last answers.
    pub async fn confirm_advance(&self, count: u64, within: Duration) -> StepResult<Evidence> {
        let plural = if count == 1 { "" } else { "s" };
        let goal = format!("advance by {count} {}{plural}", self.unit);
        let mut firsts = BTreeMap::new();
        let mut has_advanced = |node: &str, now: u64| {
            let first = *firsts.entry(node.to_owned()).or_insert(now);
            now.saturating_sub(first) >= count
        };
        self.confirm(&goal, within, &mut has_advanced).await
    }

    /// Checks that no node is at `number` yet.
    ///
    /// # Errors
    /// A node that is, or that does not answer. Both are inconclusive, because time passes without any fault of the nodes.
    pub async fn confirm_before(&self, number: u64) -> StepResult<Evidence> {
        let unit = self.unit;
        let mut late = None;
        let mut note = |node: &str, now: u64| {
            if now >= number {
                late = Some(format!("{node} is in {unit} {now} already"));
            }
            true
        };
        let goal = format!("report the {unit}");
        let evidence = self
            .confirm(&goal, self.chain.silence_max(), &mut note)
            .await?;
        late.map_or(Ok(evidence), |late| {
            Err(StepError::inconclusive(format!(
                "{late}, so the earlier steps did not end before {unit} {number}; choose a later {unit}, or make the chain slower"
            )))
        })
    }

    /// Waits for a poll in which the claim `holds` for the number of each node.
    async fn confirm(
        &self,
        goal: &str,
        within: Duration,
        holds: &mut (dyn FnMut(&str, u64) -> bool + Send),
    ) -> StepResult<Evidence> {
        let subject = self.node.as_ref().map_or("all nodes", NodeName::as_str);
        let goal = format!("{subject} to {goal}");
        let needs = self.node.as_ref().map_or(Needs::AnyNode, Needs::node);
        let observation = self.chain.times(self.unit);
        let mut tally = Tally::begin();
        let wait = observation.wait_from_now(goal.clone(), within, |times| {
            self.answers(times).is_some_and(|answers| {
                tally.count(answers.keys().map(NodeName::as_str));
                let met = answers
                    .iter()
                    .filter(|(node, now)| holds(node.as_str(), **now));
                met.count() == answers.len()
            })
        });
        let describe = |times: &Times| self.describe(times);
        let seen = || {
            observation
                .latest()
                .map_or_default(|it| describe(&it.snapshot))
        };
        let waiter = self.chain.waiter();
        let waited = waiter.watched(needs, &goal, within, seen, wait).await?;
        waited.map_err(|error| {
            StepError::of_wait(&error, describe, |times| self.answers(times).is_some())
        })?;
        let asked = self.asked();
        let mut evidence = tally.evidence(asked.iter().map(|node| (node.as_str(), true)))?;
        for node in self.chain.cluster().inventory().snapshot().nodes() {
            if self.node.is_none() && !asked.contains(node.name()) {
                evidence = evidence
                    .leaving_out(node.name().as_str(), self.chain.reason_to_leave_out(node));
            }
        }
        Ok(evidence)
    }

    fn asked(&self) -> Vec<NodeName> {
        if let Some(node) = &self.node {
            return vec![node.clone()];
        }
        let nodes = self.chain.cluster().inventory().snapshot();
        let expected = nodes
            .nodes()
            .filter(|it| self.chain.deployment().serves(it))
            .filter(|it| it.state.is_running() || it.state == NodeState::Unreachable);
        expected.map(|it| it.name().clone()).collect()
    }

    /// `None` unless there are nodes to ask, and all have answered.
    fn answers(&self, times: &Times) -> Option<BTreeMap<NodeName, u64>> {
        let mut answers = BTreeMap::new();
        for node in self.asked() {
            let now = *times.get(node.as_str())?.as_ref().ok()?;
            answers.insert(node, now);
        }
        (!answers.is_empty()).then_some(answers)
    }

    fn describe(&self, times: &Times) -> String {
        let line = |node: NodeName| match times.get(node.as_str()) {
            Some(Ok(now)) => format!("{node}: {} {now}", self.unit),
            Some(Err(error)) => format!("{node}: no answer ({error})"),
            None => format!("{node}: not polled"),
        };
        readable::joined(self.asked().into_iter().map(line), "; ")
    }
}
