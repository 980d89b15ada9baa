//! Whether nodes serve the same queues or each its own, as their deliveries show.

use std::collections::{HashMap, HashSet};

use super::message;
use crate::History;

/// Nodes of one queue do not take so many turns and each deliver only their own messages. A failover is one turn.
const TURNS_MIN: usize = 10;

pub(super) struct Sharing<'a> {
    sharers: HashSet<&'a str>,
    /// How often the next delivery of one queue came from another node, at most.
    turns: usize,
}

impl<'a> Sharing<'a> {
    pub(super) fn of(history: &'a History) -> Self {
        let origins: HashMap<_, _> = history
            .enqueues()
            .map(|it| (message(it), it.node.as_str()))
            .collect();
        let mut queues = HashMap::new();
        let mut sharers = HashSet::new();
        for it in history.deliveries() {
            sharers.extend(
                origins
                    .get(&message(it))
                    .copied()
                    .filter(|node| *node != it.node),
            );
            let (latest, turns) = queues.entry(&it.key).or_insert((&it.node, 0));
            *turns += usize::from(**latest != it.node);
            *latest = &it.node;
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
