//! The outcomes of a workload with their nodes and times.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use trellis_domain::NodeName;
use trellis_runtime::{Excuses, FaultKind, FaultPeriod, Symptom, TimelineView};

use super::{Outage, Recovery, parts::Parts};
use crate::latency::micros;

/// A request may always wait for this long without being overdue.
const OVERDUE_MIN: Duration = Duration::from_secs(2);
/// For how long all requests must have failed to be an outage, and no shedding of load.
const TOTAL_OUTAGE: Duration = Duration::from_secs(2);
/// The precision of the times of failures. It also covers the time in which an exit is detected.
const BUCKET_US: u64 = 100_000;

#[derive(Debug, Default)]
pub(super) struct Ledger {
    began_us: u64,
    pub(super) parts: Parts,
    pub(super) succeeded: u64,
    /// The begin of the latest success, of any node and of each.
    success_us: Option<u64>,
    successes_us: BTreeMap<NodeName, u64>,
    pub(super) last_failure_us: u64,
    /// The begin and the text of each node's latest response that only looked like an error.
    unknown: BTreeMap<NodeName, (u64, String)>,
    /// The time of the slowest success.
    longest_wait: Duration,
    /// The times of checkpoints. What is due then counts for no share, since the scenario did not ask for that time.
    suspensions_us: Vec<Range<u64>>,
    /// What they have waited for in vain.
    pub(super) outages: Vec<Outage>,
    /// By the bucket of their begin, and their node.
    failures: BTreeMap<(u64, Option<NodeName>), Failures>,
}

#[derive(Debug, Default)]
struct Failures {
    amount: u64,
    until_us: u64,
}

impl Ledger {
    pub(super) fn new(began_us: u64) -> Self {
        Self {
            began_us,
            ..Self::default()
        }
    }

    pub(super) fn succeed(&mut self, node: Option<&NodeName>, amount: u64, since_us: u64) {
        if !self.is_suspended(since_us) {
            self.succeeded += amount;
        }
        self.success_us = self.success_us.max(Some(since_us));
        let Some(node) = node else { return };
        if let Some(latest_us) = self.successes_us.get_mut(node) {
            *latest_us = since_us.max(*latest_us);
        } else {
            self.successes_us.insert(node.clone(), since_us);
        }
    }

    pub(super) fn fail(
        &mut self,
        node: Option<&NodeName>,
        amount: u64,
        since_us: u64,
        until_us: u64,
    ) {
        self.last_failure_us = self.last_failure_us.max(until_us);
        if self.is_suspended(since_us) {
            return;
        }
        let key = (since_us - since_us % BUCKET_US, node.cloned());
        let failures = self.failures.entry(key).or_default();
        failures.amount += amount;
        failures.until_us = failures.until_us.max(until_us);
    }

    pub(super) fn suspend(&mut self, now_us: u64) {
        self.suspensions_us.push(now_us..u64::MAX);
    }

    pub(super) fn resume(&mut self, now_us: u64) {
        if let Some(last) = self.suspensions_us.last_mut() {
            last.end = now_us;
        }
    }

    fn is_suspended(&self, at_us: u64) -> bool {
        self.suspensions_us.iter().any(|it| it.contains(&at_us))
    }

    pub(super) fn note_wait(&mut self, wait: Duration) {
        self.longest_wait = self.longest_wait.max(wait);
    }

    /// The time after which a request hangs, judging by the successes.
    pub(super) fn overdue_after(&self) -> Duration {
        OVERDUE_MIN.max(self.longest_wait * 2)
    }

    pub(super) fn has_success_of(&self, node: &NodeName) -> bool {
        self.successes_us.contains_key(node)
    }

    pub(super) fn note_unknown(&mut self, node: &NodeName, since_us: u64, text: String) {
        self.unknown.insert(node.clone(), (since_us, text));
    }

    /// A response of `node`, or of any node, that may have been a success after its last certain one.
    pub(super) fn possible_success(&self, node: Option<&NodeName>, from_us: u64) -> Option<&str> {
        let success_us = node.map_or(self.success_us, |it| self.successes_us.get(it).copied());
        let from_us = from_us.max(success_us.unwrap_or(0));
        self.unknown.iter().find_map(|(other, (since_us, text))| {
            let is_meant = node.is_none_or(|node| node == other);
            (is_meant && *since_us >= from_us).then_some(text.as_str())
        })
    }

    /// The amount of the failures that no fault explains.
    pub(super) fn unexplained(&self, view: &TimelineView, may_keep_failing: bool) -> u64 {
        let failures = self.unexplained_failures(view, may_keep_failing);
        failures.map(|(_, failures)| failures.amount).sum()
    }

    /// An outage at a checkpoint that no success has ended, of nodes that cannot be tried in the end.
    pub(super) fn unsettled(&self, view: &TimelineView, recovery: Recovery) -> Option<&Outage> {
        self.outages.iter().find(|outage| {
            outage.nodes.iter().any(|node| {
                let (is_gone, success_us) = match node.as_ref().filter(|_| recovery.is_of_each_node)
                {
                    Some(node) => (
                        self.is_excused(view, node, Symptom::Failure),
                        self.successes_us.get(node).copied(),
                    ),
                    None => (!self.can_ask(view), self.success_us),
                };
                is_gone && success_us < Some(outage.from_us)
            })
        })
    }

    /// A node that cannot be tried in the end, and had failed for long before its fault began; with the length of that outage. `None` stands for all nodes.
    ///
    /// This is for faults that no checkpoint can precede, such as an exit that the scenario allows.
    pub(super) fn hidden_outage(
        &self,
        view: &TimelineView,
    ) -> Option<(Option<&NodeName>, Duration)> {
        let outage = |node: Option<&NodeName>, success_us: u64| {
            let failures = self.unexplained_failures(view, false);
            let failures = failures.filter(|((since_us, failed), _)| {
                *since_us > success_us && (node.is_none() || node == failed.as_ref())
            });
            let spans = failures.map(|((since_us, _), it)| (*since_us, it.until_us));
            let span = spans.reduce(|all, next| (all.0, all.1.max(next.1)));
            Duration::from_micros(span.map_or(0, |(from_us, to_us)| to_us - from_us))
        };
        if !self.can_ask(view) {
            let length = outage(None, self.success_us.unwrap_or(0));
            let ends = view.faults().iter().filter_map(|it| it.end_us);
            let has_recovered = self.success_us >= ends.max();
            if length >= TOTAL_OUTAGE || !(has_recovered || length.is_zero()) {
                return Some((None, length));
            }
        }
        let faulty = self.successes_us.iter();
        let faulty = faulty.filter(|(node, _)| self.is_excused(view, node, Symptom::Failure));
        let mut outages = faulty.map(|(node, at_us)| (Some(node), outage(Some(node), *at_us)));
        outages.find(|(_, length)| *length >= Excuses(view).failover())
    }

    fn unexplained_failures(
        &self,
        view: &TimelineView,
        may_keep_failing: bool,
    ) -> impl Iterator<Item = (&(u64, Option<NodeName>), &Failures)> {
        let failures = self.failures.iter();
        failures.filter(move |((since_us, node), failures)| {
            let span_us = *since_us..=failures.until_us + BUCKET_US;
            let mut faults = view.during(*since_us, *since_us);
            let is_declared = may_keep_failing && faults.any(|it| it.kind != FaultKind::Impairment);
            // A request that hung before a fault began is not its victim.
            let overdue_us = since_us + micros(self.overdue_after());
            let is_explained = |node: Option<&NodeName>| {
                let serves = |member: &NodeName| !self.parts.workers.contains(member);
                let begin_us = Excuses(view).explain_among(node, span_us.clone(), serves);
                begin_us.is_some_and(|begin_us| begin_us <= overdue_us)
            };
            // All targets may be down although most members are not.
            let had_no_target = node.is_none()
                && !self.parts.left_out.is_empty()
                && self.targets(view).all(|target| is_explained(Some(target)));
            let had_no_backend = self
                .parts
                .lack_a_backend(|backend| is_explained(Some(backend)));
            !(is_declared || had_no_target || had_no_backend || is_explained(node.as_ref()))
        })
    }

    /// Of the faults that the workload has met, the one that began or ended last.
    pub(super) fn last_fault<'a>(&self, view: &'a TimelineView) -> Option<&'a FaultPeriod> {
        let faults = view.during(self.began_us, u64::MAX);
        let faults = faults.filter(|it| it.kind != FaultKind::Join);
        faults.max_by_key(|it| it.changed_us())
    }

    pub(super) fn needed_from_us(&self, view: &TimelineView, recovery: Recovery) -> u64 {
        self.last_fault(view)
            .map_or(0, FaultPeriod::changed_us)
            .max(recovery.from_us)
    }

    /// The nodes that lack a success in the end; `None` stands for any node.
    pub(super) fn missing(&self, view: &TimelineView, recovery: Recovery) -> Vec<Option<NodeName>> {
        let fault = self.last_fault(view);
        let from_us = Some(self.needed_from_us(view, recovery));
        let mut healthy: Vec<&NodeName> = self.targets(view).collect();
        healthy.retain(|node| !self.is_excused(view, node, Symptom::Failure));
        if recovery.is_of_each_node && fault.is_some() && !healthy.is_empty() {
            healthy.retain(|node| self.successes_us.get(*node).copied() < from_us);
            return healthy.into_iter().cloned().map(Some).collect();
        }
        // Where all nodes are cut off, one side may still work.
        let is_missing = self.can_ask(view) && self.success_us < from_us;
        is_missing.then_some(None).into_iter().collect()
    }

    /// The nodes that the workload asks while they run.
    fn targets<'a>(&'a self, view: &'a TimelineView) -> impl Iterator<Item = &'a NodeName> {
        let members = view
            .members()
            .map(|it| &it.name)
            .filter(|_| self.parts.dependency.is_none());
        members
            .filter(|it| !self.parts.left_out.contains(*it))
            .chain(&self.parts.dependency)
    }

    /// Whether one of them must still answer.
    fn can_ask(&self, view: &TimelineView) -> bool {
        self.targets(view)
            .any(|node| !self.is_excused(view, node, Symptom::Silence))
    }

    /// Whether an open fault of `node`, or of a whole backend, excuses `symptom`.
    fn is_excused(&self, view: &TimelineView, node: &NodeName, symptom: Symptom) -> bool {
        let is_victim = |node: &NodeName| Excuses(view).of(node, symptom).is_some();
        is_victim(node) || self.parts.lack_a_backend(is_victim)
    }
}

#[cfg(test)]
mod tests {
    use trellis_domain::NodeState;

    use super::*;

    const SECOND: u64 = 1_000_000;

    fn name(name: &str) -> NodeName {
        name.parse().unwrap()
    }

    /// The nodes A, B and C, and a fault from second 10 on. `DB` is a dependency.
    fn view(kind: FaultKind, nodes: &[&str], end_s: Option<u64>) -> TimelineView {
        let mut view = TimelineView::default();
        for node in ["A", "B", "C"] {
            view.enter_state(&name(node), &NodeState::Running, false, 0);
        }
        for node in nodes {
            view.set(kind, &name(node), *node == "DB", true, 10 * SECOND);
            if let Some(end_s) = end_s {
                view.set(kind, &name(node), *node == "DB", false, end_s * SECOND);
            }
        }
        view
    }

    #[test]
    fn a_fault_explains_what_it_can_while_it_lasts() {
        use FaultKind::{Cut, Downtime, FullDisk, Impairment};
        for (kind, nodes, end_s, failed, (since_s, until_s), is_explained) in [
            (Downtime, &["A"][..], Some(50), Some("B"), (9, 9), false),
            (Downtime, &["A"], Some(50), Some("B"), (9, 10), true),
            (Downtime, &["A"], Some(50), Some("B"), (7, 10), false),
            (Downtime, &["A"], Some(50), Some("B"), (26, 26), false),
            (Downtime, &["A"], Some(50), Some("B"), (51, 60), true),
            (Downtime, &["A"], Some(50), Some("A"), (52, 52), false),
            (Downtime, &["A"], None, Some("B"), (25, 25), true),
            (Downtime, &["A"], None, Some("B"), (26, 26), false),
            (Downtime, &["A"], None, None, (26, 26), false),
            (Downtime, &["A", "B", "C"], None, None, (99, 99), true),
            (Downtime, &["DB"], None, Some("B"), (99, 99), true),
            (FullDisk, &["A"], None, Some("A"), (99, 99), true),
            (Cut, &["A"], None, Some("B"), (99, 99), false),
            (Impairment, &["A"], None, Some("A"), (11, 11), false),
        ] {
            let (view, mut ledger) = (view(kind, nodes, end_s), Ledger::new(0));
            let node = failed.map(name);
            ledger.fail(node.as_ref(), 7, since_s * SECOND, until_s * SECOND);
            let expected = if is_explained { 0 } else { 7 };
            let case = format!("{kind} {nodes:?} {end_s:?} {failed:?} {since_s}");
            assert_eq!(ledger.unexplained(&view, false), expected, "{case}");
        }
    }

    #[test]
    fn a_declaration_lets_an_open_fault_explain_failures_everywhere() {
        let mut ledger = Ledger::new(0);
        ledger.fail(Some(&name("B")), 1, SECOND, SECOND);
        ledger.fail(Some(&name("B")), 10, 99 * SECOND, 99 * SECOND);
        let view = view(FaultKind::Downtime, &["A"], None);
        assert_eq!(ledger.unexplained(&view, true), 1);
    }

    #[test]
    fn a_late_fault_hides_no_outage_from_before_it() {
        for (down, (first_s, last_s), expected) in [
            (&["A"][..], (2, 20), Some("A")),
            (&["A"], (2, 10), None),
            (&["B"], (2, 20), None),
            (&["A", "B", "C"], (25, 28), Some("all")),
            (&["DB"], (25, 28), Some("all")),
            (&["DB"], (28, 28), None),
            (&["DB"], (30, 60), None),
        ] {
            let (mut view, mut ledger) = (view(FaultKind::Downtime, &[], None), Ledger::new(0));
            for node in down {
                view.set(
                    FaultKind::Downtime,
                    &name(node),
                    *node == "DB",
                    true,
                    30 * SECOND,
                );
            }
            ledger.succeed(Some(&name("A")), 1, SECOND);
            for second in first_s..=last_s {
                ledger.fail(Some(&name("A")), 1, second * SECOND, second * SECOND);
            }
            let outage = ledger.hidden_outage(&view);
            let node = outage.map(|(node, _)| node.map_or("all", NodeName::as_str));
            assert_eq!(node, expected, "{down:?} {first_s} {last_s}");
        }
    }

    #[test]
    fn a_short_outage_counts_if_nothing_succeeded_since_an_earlier_fault() {
        for (success_s, is_outage) in [(9, true), (12, false)] {
            let (mut view, mut ledger) =
                (view(FaultKind::Downtime, &["A"], Some(11)), Ledger::new(0));
            view.set(FaultKind::Downtime, &name("DB"), true, true, 15 * SECOND);
            ledger.succeed(None, 1, success_s * SECOND);
            ledger.fail(None, 1, 13 * SECOND, 14 * SECOND);
            assert_eq!(ledger.hidden_outage(&view).is_some(), is_outage);
        }
    }

    #[test]
    fn each_healthy_node_needs_a_success_after_the_last_fault() {
        use FaultKind::{Cut, Downtime, Join};
        let mut ledger = Ledger::new(0);
        ledger.succeed(Some(&name("B")), 1, 9 * SECOND);
        ledger.succeed(Some(&name("C")), 1, 11 * SECOND);
        for (kind, nodes, end_s, from_s, expected) in [
            (Downtime, &["A"][..], None, 0, "B"),
            (Downtime, &["A"], None, 12, "B C"),
            (Downtime, &["A"], Some(12), 0, "A B C"),
            (Downtime, &["DB"], None, 12, ""),
            (Cut, &["A", "B", "C"], None, 0, ""),
            (Cut, &["A", "B", "C"], None, 12, "any"),
            (Join, &["A"], Some(12), 0, ""),
            (Downtime, &[], None, 12, "any"),
        ] {
            let recovery = Recovery {
                is_of_each_node: true,
                ..Recovery::since(from_s * SECOND)
            };
            let missing = ledger.missing(&view(kind, nodes, end_s), recovery);
            let names = missing
                .iter()
                .map(|it| it.as_ref().map_or("any", NodeName::as_str));
            let names: Vec<&str> = names.collect();
            assert_eq!(names.join(" "), expected, "{kind} {nodes:?} {from_s}");
        }
    }
}
