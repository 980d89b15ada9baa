//! Which nodes serve the same queues, as their deliveries show.

use std::collections::{HashMap, HashSet};

use super::message;
use crate::{History, Outcome};

/// Nodes of one queue do not take so many turns in accepting messages, and then each deliver only their own. A failover is one turn.
const TURNS_MIN: usize = 10;

/// Two nodes are in one group if one has delivered a message that was sent to the other.
#[derive(Default)]
pub(super) struct Sharing<'a> {
    /// Leads from each node towards the one that names its group.
    parents: HashMap<&'a str, &'a str>,
    /// The delivered messages that follow one of another node, in the queue with the most.
    turns: usize,
}

impl<'a> Sharing<'a> {
    pub(super) fn of(history: &'a History, delivered: &HashSet<(&str, Option<&str>)>) -> Self {
        let mut sharing = Self::default();
        let (mut receivers, mut queues) = (HashMap::new(), HashMap::new());
        for it in history.enqueues() {
            receivers.insert(message(it), &it.node);
            if it.outcome == Outcome::Ok {
                let (latest, turns) = queues.entry(&it.key).or_insert((&it.node, 0));
                *turns += usize::from(delivered.contains(&message(it)) && **latest != it.node);
                *latest = &it.node;
                sharing.turns = sharing.turns.max(*turns);
            }
        }
        for it in history.deliveries() {
            let receiver = receivers.get(&message(it)).copied().unwrap_or(&it.node);
            let [one, other] = [receiver, &it.node].map(|node| sharing.group(node));
            if one != other {
                sharing.parents.insert(other, one);
            }
        }
        sharing
    }

    pub(super) fn group(&self, mut node: &'a str) -> &'a str {
        while let Some(parent) = self.parents.get(node) {
            node = parent;
        }
        node
    }

    /// Whether a dequeue takes only messages that were sent to its node. Otherwise two groups may yet be one.
    pub(super) fn are_independent(&self) -> bool {
        self.parents.is_empty() && self.turns >= TURNS_MIN
    }
}
