//! Which nodes serve the same queue, as their deliveries show.

use std::collections::{HashMap, HashSet};

use super::message;
use crate::{History, Operation};

/// Nodes of one queue do not take so many turns in accepting messages, and then each deliver only their own. A failover is one turn.
const TURNS_MIN: usize = 10;

/// A queue and a node.
type Place<'a> = (&'a str, &'a str);

/// Two nodes are in one group of a queue if one has delivered a message of it that was sent to the other.
#[derive(Default)]
pub(super) struct Sharing<'a> {
    /// Leads from each place towards the one that names its group.
    parents: HashMap<Place<'a>, Place<'a>>,
    /// The delivered messages that follow one of another node, in the queue with the most.
    turns: usize,
}

impl<'a> Sharing<'a> {
    pub(super) fn of(history: &'a History, delivered: &HashSet<(&str, Option<&str>)>) -> Self {
        let mut sharing = Self::default();
        let (mut enqueues, mut queues) = (HashMap::new(), HashMap::new());
        for it in history.enqueues() {
            enqueues.insert(message(it), it);
            if it.is_ok() {
                let (latest, turns) = queues.entry(&it.key).or_insert((&it.node, 0));
                *turns += usize::from(delivered.contains(&message(it)) && **latest != it.node);
                *latest = &it.node;
                sharing.turns = sharing.turns.max(*turns);
            }
        }
        for it in history.deliveries() {
            let enqueue = enqueues.get(&message(it)).copied().unwrap_or(it);
            let (one, other) = (sharing.group(enqueue), sharing.group(it));
            if one != other {
                sharing.parents.insert(other, one);
            }
        }
        sharing
    }

    pub(super) fn group(&self, operation: &'a Operation) -> Place<'a> {
        let mut place = (operation.key.as_str(), operation.node.as_str());
        while let Some(&parent) = self.parents.get(&place) {
            place = parent;
        }
        place
    }

    /// Whether a dequeue takes only messages that were sent to its node. Otherwise two groups may yet be one.
    pub(super) fn are_independent(&self) -> bool {
        self.parents.is_empty() && self.turns >= TURNS_MIN
    }
}
