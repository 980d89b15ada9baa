//! Excuses: which fault explains which symptom, on which node, and for how long. No other code decides that.

#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, ops::RangeInclusive, time::Duration};

use trellis_domain::NodeName;

use crate::{Cluster, FaultKind, FaultPeriod, TimelineView, timeline::Member};

/// How long the other nodes may need to work without the victims of a fault, unless the application declares it.
const FAILOVER: Duration = Duration::from_secs(15);
/// The same for noticing that they are back.
const RECOVERY: Duration = Duration::from_secs(1);

/// What a correct node may show during a fault. A wrong answer is never among these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Symptom {
    /// It does not answer polls.
    Silence,
    /// It fails requests of clients.
    Failure,
    /// It ends, panics or logs an alarm.
    Crash,
}

/// What a fault excuses on its victims, and the name of its row in the manual.
fn row(kind: FaultKind) -> (&'static [Symptom], &'static str) {
    use Symptom::{Crash, Failure, Silence};
    match kind {
        FaultKind::Downtime => (&[Silence, Failure], "a stop, kill or power loss"),
        FaultKind::Pause => (&[Silence, Failure], "a pause"),
        FaultKind::Join => (&[Silence, Failure], "the first start of a node that joins"),
        FaultKind::Removal => (&[Silence, Failure], "a removal from the voters"),
        FaultKind::Declared => (&[Silence, Failure], "a declared fault"),
        FaultKind::FullDisk => (&[Silence, Failure], "a full disk"),
        FaultKind::StalledDisk => (&[Silence, Failure], "syncs of a second or more"),
        FaultKind::FailingDisk => (&[Silence, Failure, Crash], "failing syncs"),
        // Trellis reaches the nodes on other paths.
        FaultKind::Cut => (&[Failure], "an isolation, partition or cut"),
        FaultKind::SlowDisk => (&[], "syncs of less than a second"),
        FaultKind::Impairment => (&[], "a delay, loss or rate limit"),
        FaultKind::WrongClock => (&[], "a wrong clock"),
    }
}

/// The excuses that follow from a timeline.
#[derive(Clone, Copy)]
pub struct Excuses<'a>(pub &'a TimelineView);

impl<'a> Excuses<'a> {
    /// The open fault for which `node` may show `symptom` until it ends.
    pub fn of(self, node: &NodeName, symptom: Symptom) -> Option<&'a FaultPeriod> {
        self.0
            .open()
            .find(|it| self.covers(it, node, symptom, u64::MAX) && !self.spares(it, node, u64::MAX))
    }

    /// The same, or else the last such fault that has ended.
    pub fn last_of(self, node: &NodeName, symptom: Symptom) -> Option<&'a FaultPeriod> {
        let ended = self.0.faults().iter().filter(|it| {
            it.end_us.is_some()
                && self.covers(it, node, symptom, it.begin_us)
                && !self.spares(it, node, it.begin_us)
        });
        self.of(node, symptom)
            .or_else(|| ended.max_by_key(|it| it.end_us))
    }

    /// The members that may fail their clients until this open `fault` ends.
    pub fn excused_by(self, fault: &FaultPeriod) -> impl Iterator<Item = &'a NodeName> {
        let names = self.0.members().map(|it| &it.name);
        let victims = names.filter(move |it| self.covers(fault, it, Symptom::Failure, u64::MAX));
        victims.filter(move |it| !self.spares(fault, it, u64::MAX))
    }

    /// Whether `fault` excuses `symptom` on any node.
    pub fn are_given_by(fault: &FaultPeriod, symptom: Symptom) -> bool {
        row(fault.kind).0.contains(&symptom)
    }

    /// Whether open faults leave more than half of the members able to serve.
    pub fn leave_majority(self) -> bool {
        self.left_majority_at(u64::MAX, |_| true)
    }

    /// The same among some of the members.
    pub fn leave_majority_of(self, nodes: &[NodeName]) -> bool {
        self.left_majority_at(u64::MAX, |it| nodes.contains(it))
    }

    /// How long a cluster may need to serve again after a change.
    pub fn failover(self) -> Duration {
        self.0
            .failover
            .unwrap_or(FAILOVER.max(self.0.failover_of_dependencies))
    }

    /// The begin of the first fault that explains the failure of a request which was under way during `span_us`. Without a `node`, any could have served it.
    pub fn explain(self, node: Option<&NodeName>, span_us: RangeInclusive<u64>) -> Option<u64> {
        self.explain_among(node, span_us, |_| true)
    }

    /// The same, if only the members that `count` are needed for a majority.
    pub fn explain_among(
        self,
        node: Option<&NodeName>,
        span_us: RangeInclusive<u64>,
        count: impl Fn(&NodeName) -> bool,
    ) -> Option<u64> {
        let since_us = *span_us.start();
        let since = Duration::from_micros(since_us);
        let before = |length| {
            // The nodes may have stalled with the harness, which delays their failover.
            let from = self
                .0
                .epoch
                .map_or(since.saturating_sub(length), |it| it.before(since, length));
            u64::try_from(from.as_micros()).unwrap_or(u64::MAX)
        };
        let recovering_us = before(self.0.failover.unwrap_or(RECOVERY));
        let mut faults = self.0.during(recovering_us, *span_us.end());
        let fault = faults.find(|fault| {
            Self::are_given_by(fault, Symptom::Failure)
                && (fault.begin_us >= before(self.failover())
                    || fault.end_us.is_some_and(|end_us| end_us <= since_us)
                    || node.is_some_and(|node| {
                        self.covers(fault, node, Symptom::Failure, since_us)
                            && !self.spares(fault, node, since_us)
                    })
                    || !self.left_majority_at(since_us, &count))
        });
        fault.map(|it| it.begin_us)
    }

    /// Whether `node` is a victim of `fault`, or lacks a dependency because of it.
    fn covers(self, fault: &FaultPeriod, node: &NodeName, symptom: Symptom, at_us: u64) -> bool {
        Self::are_given_by(fault, symptom)
            && (fault.victims.contains(node)
                || symptom != Symptom::Crash && self.disables_dependency(fault, symptom, at_us))
    }

    /// Whether `fault`, with the others of that time, leaves so little of a dependency that its clients may show `symptom`.
    fn disables_dependency(self, fault: &FaultPeriod, symptom: Symptom, at_us: u64) -> bool {
        let faults_of = |node: &NodeName| {
            let node = node.clone();
            let faults = self.0.during(at_us, at_us).chain([fault]);
            faults.filter(move |it| it.weakens.contains(&node))
        };
        fault.weakens.iter().any(|weakened| {
            let members = self.0.dependency_of(weakened);
            let members = members
                .filter(|member| faults_of(&member.name).all(|it| it.kind != FaultKind::Removal));
            let is_out = |member: &Member| {
                faults_of(&member.name).any(|it| Self::are_given_by(it, Symptom::Failure))
            };
            let (out, left): (Vec<_>, Vec<_>) = members.partition(|it| is_out(it));
            match symptom {
                // Half of it may take over, as a standby does. So its clients must still show a success.
                Symptom::Silence => left.is_empty() || out.len() > left.len(),
                _ => out.len() >= left.len(),
            }
        })
    }

    /// Whether `fault` only cuts `node`, which reaches a majority, from one that does not. That is no worse than an isolation of the other.
    fn spares(self, fault: &FaultPeriod, node: &NodeName, at_us: u64) -> bool {
        let reaches_majority = |node: &NodeName| {
            let is_cut_from = |other: &NodeName| {
                let faults = self.0.during(at_us, at_us);
                let mut links = faults.filter_map(|it| it.link.as_ref());
                other != node && links.any(|ends| ends.contains(node) && ends.contains(other))
            };
            let reached = self.0.members().filter(|it| !is_cut_from(&it.name));
            2 * reached.count() > self.0.members().count()
        };
        fault.link.iter().flatten().any(|it| !reaches_majority(it))
            && reaches_majority(node)
            && self.left_majority_at(at_us, |_| true)
    }

    fn left_majority_at(self, at_us: u64, counts: impl Fn(&NodeName) -> bool) -> bool {
        let faults: Vec<&FaultPeriod> = self.0.during(at_us, at_us).collect();
        let is_removed = |node| {
            faults
                .iter()
                .any(|it| it.kind == FaultKind::Removal && it.nodes.contains(node))
        };
        let members = self
            .0
            .members()
            .filter(|it| it.joined_us <= at_us && counts(&it.name) && !is_removed(&it.name));
        let mut able: Vec<&NodeName> = members.map(|it| &it.name).collect();
        let all = able.len();
        able.retain(|node| {
            !faults
                .iter()
                .any(|it| it.link.is_none() && self.covers(it, node, Symptom::Failure, at_us))
        });
        // One end of a cut link can go on with the other nodes. The end with more such links is given up.
        loop {
            let links = || {
                faults
                    .iter()
                    .filter_map(|it| it.link.as_ref())
                    .filter(|ends| ends.iter().all(|it| able.contains(&it)))
            };
            let Some(lost) = links()
                .flatten()
                .max_by_key(|end| links().filter(|it| it.contains(end)).count())
            else {
                return 2 * able.len() > all;
            };
            able.retain(|it| *it != lost);
        }
    }
}

impl Cluster {
    /// The nodes that may be silent now, each with the open fault that explains it.
    #[doc(hidden)]
    pub fn excuses(&self) -> BTreeMap<NodeName, String> {
        let view = self.timeline().view();
        let nodes = self.inventory().snapshot();
        let excused = nodes.nodes().filter_map(|node| {
            let fault = Excuses(&view).of(node.name(), Symptom::Silence)?;
            Some((node.name().clone(), fault.to_string()))
        });
        excused.collect()
    }

    /// Declares for how long all nodes may fail requests after a fault has begun, and after it has ended.
    pub fn allow_failover(&self, within: Duration) {
        self.timeline().set_failover(within);
    }
}
