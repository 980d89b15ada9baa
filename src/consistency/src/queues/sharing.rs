//! Whether nodes serve the same queues or each its own, as their deliveries show.

use std::collections::{HashMap, HashSet};

use super::message;
use crate::{History, Outcome};

/// Nodes of one queue do not take so many turns in accepting messages, and then each deliver only their own. A failover is one turn.
const TURNS_MIN: usize = 10;

pub(super) struct Sharing<'a> {
    sharers: HashSet<&'a str>,
    /// The delivered messages that follow one of another node, in the queue with the most.
    turns: usize,
}

impl<'a> Sharing<'a> {
    pub(super) fn of(history: &'a History) -> Self {
        let givers: HashMap<_, _> = history
            .deliveries()
            .map(|it| (message(it), &it.node))
            .collect();
        let mut queues = HashMap::new();
        let mut sharers = HashSet::new();
        for it in history.enqueues() {
            let giver = givers.get(&message(it));
            if giver.is_some_and(|node| **node != it.node) {
                sharers.insert(it.node.as_str());
            }
            if it.outcome == Outcome::Ok {
                let (latest, turns) = queues.entry(&it.key).or_insert((&it.node, 0));
                *turns += usize::from(giver.is_some() && **latest != it.node);
                *latest = &it.node;
            }
        }
        let turns = queues.values().map(|(_, turns)| *turns).max().unwrap_or(0);
        Self { sharers, turns }
    }

    /// Whether another node has delivered a message that was sent to `node`.
    pub(super) fn shares(&self, node: &str) -> bool {
        self.sharers.contains(node)
    }

    /// Whether a dequeue takes only messages that were sent to its node.
    pub(super) fn are_independent(&self) -> bool {
        self.sharers.is_empty() && self.turns >= TURNS_MIN
    }
}
