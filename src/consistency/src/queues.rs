//! The check of queues: each acknowledged message is dequeued in the end, and none that was not enqueued. No order is required.
//!
//! A final read is a dequeue that found a queue drained. A dequeue with an unknown outcome may have taken one message, so a loss is certain only beyond their number.
//! A pass needs more: a fault must explain why that dequeue failed. Otherwise frequent errors would hide a rare loss.
//!
//! Where it is open whether nodes share a queue, a verdict must hold both ways: see `Verdict`.

mod sharing;
#[cfg(test)]
pub(crate) mod tests;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    fmt,
    ops::Range,
};

use self::sharing::Sharing;
use crate::{Action, Anomaly, Gap, History, Operation, Outcome, Violation, lost::Account};

/// A pass leaves at most one in so many messages in doubt.
const DOUBTFUL_PARTS: usize = 4;

/// What the drained queues have not delivered.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Undelivered {
    /// The acknowledged messages that no dequeue gave.
    pub messages: usize,
    /// The dequeues with an unknown outcome.
    pub unknown_dequeues: usize,
}

impl fmt::Display for Undelivered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "undelivered messages: {}, dequeues with an unknown outcome: {}",
            self.messages, self.unknown_dequeues
        )
    }
}

/// What queues are counted for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    /// An unknown dequeue explains only a message of a node that is known to share its queue.
    Pass,
    /// It explains one of any node, unless the nodes are known to be independent.
    Loss,
}

/// An acknowledged message that no dequeue gave.
struct Missing<'a> {
    enqueue: &'a Operation,
    last: &'a Operation,
    /// Whether it may wait on a node that was not drained.
    is_held: bool,
}

/// One drained queue, or the part of it on one group of nodes.
struct Drained<'a> {
    last: &'a Operation,
    acknowledged: usize,
    missing: Vec<Missing<'a>>,
    /// A node that has accepted a message of a client, and whose group was not drained.
    undrained: Option<&'a str>,
    /// For each dequeue that a fault made unknown before the queue was first empty, until when it may have taken a message.
    taking_until_us: Vec<u64>,
    /// All dequeues with an unknown outcome.
    unknown: usize,
}

impl<'a> Drained<'a> {
    fn by(last: &'a Operation) -> Self {
        Self {
            last,
            acknowledged: 0,
            missing: Vec::new(),
            undrained: None,
            taking_until_us: Vec::new(),
            unknown: 0,
        }
    }

    /// Whether each missing message has an unknown dequeue of its own. They are in the order of their begin.
    fn is_explained(&self) -> bool {
        let mut takers = self.taking_until_us.clone();
        takers.sort_unstable();
        let mut latest_first = self.missing.iter().rev();
        latest_first.all(|it| takers.pop() >= Some(it.enqueue.begin_us))
    }
}

/// When the successful operations of each node began, in ascending order.
struct Successes<'a>(HashMap<&'a str, Vec<u64>>);

impl<'a> Successes<'a> {
    fn of(history: &'a History) -> Self {
        let mut nodes: HashMap<&str, Vec<u64>> = HashMap::new();
        for it in history.of_logs.iter().filter(|it| it.is_ok()) {
            nodes.entry(&it.node).or_default().push(it.begin_us);
        }
        for times in nodes.values_mut() {
            times.sort_unstable();
        }
        Self(nodes)
    }

    /// The time from the last success of its node before `failed` to the first one after it.
    ///
    /// The time of the operation alone can miss its fault: a crash is noticed late, and a node needs time to recover.
    fn outage_around(&self, failed: &Operation) -> Range<u64> {
        let times = self.0.get(&*failed.node).map_or(&[][..], Vec::as_slice);
        let end_us = failed.end_us.unwrap_or(u64::MAX);
        let before = times[..times.partition_point(|it| *it < failed.begin_us)].last();
        let after = times.get(times.partition_point(|it| *it <= end_us));
        before.copied().unwrap_or(failed.begin_us)..after.copied().unwrap_or(u64::MAX)
    }
}

impl History {
    /// The names of the queues that may have got a message.
    pub fn queues(&self) -> impl Iterator<Item = &str> {
        let names: BTreeSet<&str> = self.enqueues().map(|it| it.key.as_str()).collect();
        names.into_iter()
    }

    /// The first message of a queue that is doubled, the first that was refused, and the first that is invented.
    pub fn queue_violations(&self) -> Vec<Violation> {
        let enqueues: HashMap<_, _> = self.enqueues().map(|it| (message(it), it)).collect();
        let mut delivered = HashMap::new();
        let mut found = BTreeMap::new();
        for dequeue in self.deliveries() {
            let earlier = delivered.insert(message(dequeue), dequeue);
            let enqueue = enqueues
                .get(&message(dequeue))
                .copied()
                .filter(|it| Some(it.begin_us) <= dequeue.end_us);
            let anomaly = match enqueue.map(|it| it.outcome) {
                None => Anomaly::PhantomValue,
                Some(Outcome::Failed) => Anomaly::RefusedWrite,
                _ if earlier.is_some() => Anomaly::DoubledWrite,
                _ => continue,
            };
            let operations = [enqueue, earlier, Some(dequeue)];
            found.entry(anomaly).or_insert((operations, 0_usize)).1 += 1;
        }
        found
            .into_iter()
            .map(|(anomaly, (operations, count))| Violation {
                detail: Some(format!(
                    "found in {count} of {} deliveries",
                    self.deliveries().count()
                )),
                ..self.violation(anomaly, operations.into_iter().flatten().cloned().collect())
            })
            .collect()
    }

    /// What its drained queues have not delivered.
    pub fn undelivered(&self) -> Undelivered {
        let queues = self.drained(Verdict::Pass);
        Undelivered {
            messages: queues.iter().map(|it| it.missing.len()).sum(),
            unknown_dequeues: queues.iter().map(|it| it.unknown).sum(),
        }
    }

    /// The gap of drained queues that lack more messages than a pass may leave in doubt.
    pub fn gap_of_drains(&self) -> Option<Gap> {
        let queues = self.drained(Verdict::Pass);
        let mut missing = queues.iter().flat_map(|it| &it.missing);
        if let Some(held) = missing.find(|it| it.is_held) {
            return Some(Gap::UndrainedNode(held.enqueue.node.to_string()));
        }
        // Otherwise a long wait at a node with errors would explain any loss.
        let is_unexplained = queues.iter().any(|it| !it.is_explained());
        let sum = |count: fn(&Drained) -> usize| queues.iter().map(count).sum::<usize>();
        let doubtful_max = sum(|it| it.acknowledged) / DOUBTFUL_PARTS;
        let is_much = sum(|it| it.missing.len()) > doubtful_max;
        (is_unexplained || is_much).then(|| Gap::Undelivered(self.undelivered()))
    }

    /// The gap of a node that was not drained. It may have copies even if no message is missing.
    pub fn gap_of_doubles(&self) -> Option<Gap> {
        let queues = self.drained(Verdict::Pass);
        let node = queues.iter().find_map(|it| it.undrained)?;
        Some(Gap::UndrainedNode(node.to_owned()))
    }

    pub(crate) fn gap_of_queues(&self) -> Option<Gap> {
        let since_us = self.last_change_us();
        let is_recent = |it: &Operation| it.client.is_some() && it.begin_us >= since_us;
        (!self.deliveries().any(is_recent)).then_some(Gap::NoDelivery)
    }

    pub(crate) fn accounts_of_queues(&self) -> impl Iterator<Item = Account<'_>> {
        self.drained(Verdict::Loss).into_iter().map(|queue| {
            let mut account = Account::of(queue.last);
            let missing: Vec<_> = queue.missing.iter().filter(|it| !it.is_held).collect();
            let lacks = Undelivered {
                messages: missing.len(),
                unknown_dequeues: queue.unknown,
            };
            let lost = missing.len().saturating_sub(queue.unknown);
            assert!(lost <= queue.acknowledged, "more lost than acknowledged");
            account.acknowledged = queue.acknowledged - lost;
            for it in &missing[..lost] {
                account.add(false, it.enqueue.begin_us, || Violation {
                    detail: Some(lacks.to_string()),
                    ..self.violation(
                        Anomaly::LostWrite,
                        vec![it.enqueue.clone(), it.last.clone()],
                    )
                });
            }
            account
        })
    }

    fn drained(&self, verdict: Verdict) -> Vec<Drained<'_>> {
        let delivered: HashSet<_> = self.deliveries().map(message).collect();
        let sharing = Sharing::of(self, &delivered);
        let is_apart = verdict == Verdict::Pass || sharing.are_independent();
        let (mut lasts, mut drained) = (HashMap::new(), HashSet::new());
        for it in self.answered_final_reads() {
            if it.action.is_of_queue() {
                lasts.extend([Some(&it.node), None].map(|node| ((&it.key, node), it)));
                drained.insert(sharing.group(it));
            }
        }
        let successes = Successes::of(self);
        let mut queues = BTreeMap::new();
        for it in &self.of_logs {
            let own = lasts.get(&(&it.key, Some(&it.node)));
            let Some(&last) = own.or_else(|| lasts.get(&(&it.key, None))) else {
                continue;
            };
            let group = sharing.group(it);
            let part = (&it.key, is_apart.then_some(group));
            let queue = queues.entry(part).or_insert_with(|| Drained::by(last));
            match (&it.action, it.outcome) {
                (Action::Enqueue { .. }, Outcome::Ok) if it.end_us <= Some(last.begin_us) => {
                    queue.acknowledged += 1;
                    let is_held = !drained.contains(&group);
                    // The preflight has drained its own message.
                    if is_held && it.client.is_some() {
                        queue.undrained = Some(&it.node);
                    }
                    if !delivered.contains(&message(it)) {
                        queue.missing.push(Missing {
                            enqueue: it,
                            last,
                            is_held,
                        });
                    }
                }
                (Action::Dequeue { .. }, Outcome::Unknown) => {
                    queue.unknown += 1;
                    if it.begin_us <= last.begin_us {
                        queue
                            .taking_until_us
                            .extend(self.taking_until_us(it, &successes));
                    }
                }
                _ => {}
            }
        }
        queues.into_values().collect()
    }

    /// Until when an unknown `dequeue` may have taken a message. `None` if no fault explains its failure.
    fn taking_until_us(&self, dequeue: &Operation, successes: &Successes) -> Option<u64> {
        let outage = successes.outage_around(dequeue);
        let faults = self
            .faults
            .iter()
            .filter(|fault| !fault.excuses_nothing && fault.begin_us <= outage.end);
        let arrivals = faults.filter_map(|fault| {
            let end_us = fault.end_us.unwrap_or(u64::MAX);
            // A fault can hold a request back. TCP doubles its pauses, so the request can take as long again to arrive.
            let arrival_us = end_us.saturating_add(end_us.saturating_sub(fault.begin_us));
            (outage.start <= end_us).then_some(arrival_us)
        });
        Some(arrivals.max()?.max(dequeue.end_us.unwrap_or(u64::MAX)))
    }

    fn enqueues(&self) -> impl Iterator<Item = &Operation> {
        self.of_logs
            .iter()
            .filter(|it| matches!(it.action, Action::Enqueue { .. }))
    }

    fn deliveries(&self) -> impl Iterator<Item = &Operation> {
        let all = self.of_logs.iter().chain(&self.final_reads);
        all.filter(|it| it.is_ok() && matches!(it.action, Action::Dequeue { value: Some(_) }))
    }
}

fn message(operation: &Operation) -> (&str, Option<&str>) {
    (&operation.key, operation.action.value())
}
