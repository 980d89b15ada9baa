//! Coverage: whether the clients did enough for a history without violations to mean anything.

mod gap;

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};

pub use self::gap::Gap;
use crate::{
    ClientKind, FaultSpan, History, Isolation, Outcome,
    history::{Call, Entry, Kind, Register},
};

/// How many reads, and how many writes, must succeed.
const SUCCESSES_MIN: u64 = 10;
/// How many transactions must commit. The first write skew of PostgreSQL can take 150.
pub(crate) const COMMITS_MIN: u64 = 200;
/// How many must run at the same time as a conflicting one. With a handful, a store without any isolation passes.
pub(crate) const CONFLICTS_MIN: u64 = 100;

/// The operations of clients, by result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Successful reads, polls, and transactions that only read.
    pub reads: u64,
    /// All other successful operations.
    pub writes: u64,
    /// Operations that did not take effect.
    pub failed: u64,
    /// Operations without a definite result.
    pub unknown: u64,
}

/// The answers that a claim about a history needs in the end. It is stored with the history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Needed {
    since_us: u64,
    healthy: Vec<String>,
    /// When the clients had done enough. Files up to 0.1.2 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    completed_us: Option<u64>,
}

/// The operations that a checker judges. Only they are evidence.
pub(crate) struct Judged<'a> {
    history: &'a History,
    registers: Vec<&'a Register>,
}

impl History {
    /// The operations of clients on each node that began at `begin_us` or later.
    pub fn counts_since(&self, begin_us: u64) -> BTreeMap<&str, Counts> {
        self.counts_of(self.of_clients().filter(|it| it.begin_us >= begin_us))
    }

    /// The same by the node that has answered them.
    pub fn answers_since(&self, begin_us: u64) -> BTreeMap<&str, Counts> {
        self.answers_of(self.of_clients().filter(|it| it.begin_us >= begin_us))
    }

    /// The operations of clients that each node has answered, without those on [unchecked keys](History::unchecked_keys).
    pub fn judged_counts(&self) -> BTreeMap<&str, Counts> {
        self.answers_of(self.judged().since(0))
    }

    /// The time from the first operation of a client to the last one.
    pub fn clients_duration_us(&self) -> u64 {
        let begins = || self.of_clients().map(|it| it.begin_us);
        begins().max().unwrap_or_default() - begins().min().unwrap_or_default()
    }

    /// The first kind of evidence that it lacks; permanent gaps come first. A read and a write must also have begun at `since_us` or later, and succeeded, and each of the `healthy` nodes must have performed or refused an operation since then.
    ///
    /// Operations on [unchecked keys](History::unchecked_keys) do not count.
    pub fn gap(&self, since_us: u64, healthy: &[&str]) -> Option<Gap> {
        let judged = self.judged();
        let of_nodes = || {
            let counts = self.counts_of(judged.since(since_us));
            let silent = healthy
                .iter()
                .find(|node| !counts.get(**node).is_some_and(Counts::has_answer));
            let silent = silent.map(|node| Gap::SilentNode((*node).to_owned()));
            silent.or_else(|| self.gap_of_refusals(healthy))
        };
        let unchecked =
            (judged.registers.len() < self.keys.len()).then(|| self.unchecked_keys().next());
        let gap = unchecked
            .flatten()
            .map(|key| Gap::UncheckedKey(key.to_owned()))
            .or_else(|| judged.gap_of_faults());
        let gap = gap.or_else(|| judged.gap_of_successes(since_us));
        let of_kind = || (self.kind().rules().gap)(self, &judged);
        if self.kind() == ClientKind::Keys {
            gap.or_else(of_kind).or_else(of_nodes)
        } else {
            // Their own gaps take the longest to find.
            gap.or_else(of_nodes).or_else(of_kind)
        }
    }

    /// Stores the isolation that is claimed of its transactions.
    pub fn claim_isolation(&mut self, isolation: Isolation) {
        self.isolation = Some(isolation);
    }

    /// The isolation that was last claimed.
    pub fn claimed_isolation(&self) -> Option<Isolation> {
        self.isolation
    }

    /// Stores the claim that no message is doubled.
    pub fn forbid_doubles(&mut self) {
        self.forbids_doubles = true;
    }

    /// Whether that was claimed.
    pub fn forbids_doubles(&self) -> bool {
        self.forbids_doubles
    }

    /// When the last fault began or ended.
    pub(crate) fn last_change_us(&self) -> u64 {
        let changes = self.judged_faults().map(|it| changed_us(&it));
        changes.max().unwrap_or(0)
    }

    /// The faults as they were when the claim was complete. The clients then stop, and owe no evidence for later changes.
    fn judged_faults(&self) -> impl Iterator<Item = FaultSpan> {
        let completed_us = self.claim.as_ref().and_then(|it| it.completed_us);
        let is_known = move |at_us: &u64| completed_us.is_none_or(|end_us| *at_us < end_us);
        let begun = self.faults.iter().filter(move |it| is_known(&it.begin_us));
        begun.map(move |it| FaultSpan {
            end_us: it.end_us.filter(is_known),
            ..it.clone()
        })
    }

    /// Stores the arguments of [`History::gap`] with which a claim is judged.
    pub fn set_claim(&mut self, since_us: u64, healthy: &[&str]) {
        let healthy = healthy.iter().map(|it| (*it).to_owned()).collect();
        self.claim = Some(Needed {
            since_us,
            healthy,
            completed_us: None,
        });
    }

    /// Stores whether a claim has asked `node` in vain, which its operations may not show.
    pub fn set_silent(&mut self, node: &str, is_silent: bool) {
        if is_silent {
            self.silent.insert(node.to_owned());
        } else {
            self.silent.remove(node);
        }
    }

    /// The gap for the [stored claim](History::set_claim).
    ///
    /// Without one, each node that was asked after the last change of the faults must have answered, unless an open fault excuses it. Each list and log also needs a final read.
    pub fn stored_gap(&self) -> Option<Gap> {
        let unread = || self.unread().map(|key| Gap::NoFinalRead(key.to_owned()));
        let silent = || self.silent.first().cloned().map(Gap::SilentNode);
        self.gap_of_claim()
            .or_else(unread)
            .or_else(silent)
            .or_else(|| self.gap_of_drains())
            .or_else(|| self.gap_of_doubles().filter(|_| self.forbids_doubles))
    }

    /// Stores that its [claim](History::set_claim) had no gap at `at_us`.
    pub fn complete_claim(&mut self, at_us: u64) {
        if let Some(claim) = &mut self.claim {
            claim.completed_us = Some(at_us);
        }
    }

    /// A node that refuses may be a standby. But if several served all reads before the first fault, each must serve again after the last.
    fn gap_of_refusals(&self, healthy: &[&str]) -> Option<Gap> {
        let first_us = self.of_clients().map(|it| it.begin_us).min()?;
        let fault = self.judged_faults().find(|it| it.begin_us > first_us)?;
        let is_early_read = |it: &Call| it.is_read && it.end_us < fault.begin_us;
        let mut served = self.counts_of(self.of_clients().filter(is_early_read));
        served.retain(|_, it| it.reads > 0 && it.failed == 0);
        let later = self.counts_since(self.last_change_us());
        let refuses = |node: &str| later.get(node).is_none_or(|it| it.successes() == 0);
        let node = healthy
            .iter()
            .find(|node| served.contains_key(**node) && refuses(node))?;
        (served.len() > 1).then(|| Gap::UnreadNode((*node).to_owned()))
    }

    fn gap_of_claim(&self) -> Option<Gap> {
        if let Some(claim) = &self.claim {
            let healthy: Vec<&str> = claim.healthy.iter().map(String::as_str).collect();
            return self.gap(claim.since_us, &healthy);
        }
        let open = || self.faults.iter().filter(|it| it.end_us.is_none());
        let since_us = self.last_change_us();
        let mut asked: Vec<&str> = self.counts_since(since_us).into_keys().collect();
        asked.retain(|node| !open().any(|fault| fault.excuses(node)));
        self.gap(since_us, &asked)
    }

    fn judged(&self) -> Judged<'_> {
        let registers = self.keys.values().filter(|it| it.is_checkable());
        Judged {
            history: self,
            registers: registers.collect(),
        }
    }

    fn answers_of(&self, calls: impl Iterator<Item = Call>) -> BTreeMap<&str, Counts> {
        self.counts_of(calls.map(|it| Call {
            node: it.answerer,
            ..it
        }))
    }

    fn counts_of(&self, calls: impl Iterator<Item = Call>) -> BTreeMap<&str, Counts> {
        let mut counts = vec![Counts::default(); self.nodes.len()];
        calls.for_each(|it| counts[it.node as usize].add(it));
        let all = self.nodes.iter().map(AsRef::as_ref).zip(counts);
        all.filter(|(_, it)| *it != Counts::default()).collect()
    }

    fn of_clients(&self) -> impl Iterator<Item = Call> {
        self.calls().filter(|it| it.client.is_some())
    }
}

impl Judged<'_> {
    /// The operations of clients that began at `begin_us` or later.
    fn since(&self, begin_us: u64) -> impl Iterator<Item = Call> {
        let entries = self.registers.iter().flat_map(|it| &it.entries);
        let calls = entries.map(Entry::call).chain(self.history.other_calls());
        calls.filter(move |it| it.client.is_some() && it.begin_us >= begin_us)
    }

    pub(crate) fn counts_since(&self, begin_us: u64) -> Counts {
        let mut counts = Counts::default();
        self.since(begin_us).for_each(|it| counts.add(it));
        counts
    }

    fn gap_of_faults(&self) -> Option<Gap> {
        let faults: Vec<_> = self.history.judged_faults().collect();
        let mut intervals: Vec<(u64, u64)> =
            self.since(0).map(|it| (it.begin_us, it.end_us)).collect();
        intervals.sort_unstable();
        let first_us = intervals.first()?.0;
        let is_early = |it: &FaultSpan| it.end_us.is_some_and(|end_us| end_us < first_us);
        if !faults.is_empty() && faults.iter().all(is_early) {
            return Some(Gap::FaultsBeforeClients);
        }
        let mut last_end_us = 0;
        for (_, end_us) in &mut intervals {
            last_end_us = last_end_us.max(*end_us);
            *end_us = last_end_us;
        }
        // A fault that is still active needs successes after its begin.
        let is_idle = |fault: &&FaultSpan| {
            let begun = |end_us| intervals.partition_point(|it| it.0 <= end_us);
            let last = fault.end_us.and_then(|it| begun(it).checked_sub(1));
            !fault.has_clients && last.is_some_and(|last| intervals[last].1 < fault.begin_us)
        };
        faults.iter().find(is_idle).cloned().map(Gap::IdleFault)
    }

    fn gap_of_successes(&self, since_us: u64) -> Option<Gap> {
        let all = self.counts_since(0);
        if all.reads.min(all.writes) < SUCCESSES_MIN {
            return Some(Gap::FewSuccesses(all));
        }
        if let Some(last) = self.history.judged_faults().max_by_key(changed_us) {
            let later = self.counts_since(changed_us(&last));
            if later.reads.min(later.writes) == 0 {
                return Some(Gap::NoRecovery(last));
            }
        }
        let lately = self.counts_since(since_us);
        (lately.reads.min(lately.writes) == 0).then_some(Gap::Unavailable)
    }

    pub(crate) fn gap_of_keys(&self) -> Option<Gap> {
        let entries = || self.registers.iter().flat_map(|it| &it.entries);
        let swaps = || entries().filter(|it| it.client.is_some() && it.kind == Kind::Cas);
        if !self.registers.iter().any(|it| it.has_contention()) {
            Some(Gap::NoContention)
        } else if !self.registers.iter().any(|it| it.has_shared_value()) {
            Some(Gap::NoSharedValue)
        } else {
            (swaps().next().is_some() && !swaps().any(Entry::is_ok)).then_some(Gap::NoSwap)
        }
    }
}

fn changed_us(fault: &FaultSpan) -> u64 {
    fault.end_us.unwrap_or(fault.begin_us)
}

impl Register {
    fn successes(&self) -> impl Iterator<Item = &Entry> {
        let entries = self.entries.iter();
        entries.filter(|it| it.client.is_some() && it.is_ok())
    }

    /// The operations of one client never overlap, and entries are in the order of their begin.
    fn has_contention(&self) -> bool {
        let (mut any_until_us, mut write_until_us) = (0, 0);
        self.successes().any(|it| {
            let until_us = if it.is_read() {
                write_until_us
            } else {
                write_until_us = write_until_us.max(it.end_us);
                any_until_us
            };
            any_until_us = any_until_us.max(it.end_us);
            it.begin_us < until_us
        })
    }

    fn has_shared_value(&self) -> bool {
        let mut writers = vec![None; self.values.len() + 1];
        for write in self.entries.iter().filter(|it| it.may_write()) {
            writers[write.value()] = write.client;
        }
        let mut reads = self.successes().filter(|it| it.is_read());
        reads.any(|it| writers[it.value()].is_some() && writers[it.value()] != it.client)
    }
}

impl Counts {
    /// The successful operations.
    pub fn successes(&self) -> u64 {
        self.reads + self.writes
    }

    /// Whether any operation was performed or refused.
    fn has_answer(&self) -> bool {
        self.successes() + self.failed > 0
    }

    fn add(&mut self, call: Call) {
        *match call.outcome {
            Outcome::Ok if call.is_read => &mut self.reads,
            Outcome::Ok => &mut self.writes,
            Outcome::Failed => &mut self.failed,
            Outcome::Unknown => &mut self.unknown,
        } += 1;
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} reads and {} writes ok, {} failed, {} unknown",
            self.reads, self.writes, self.failed, self.unknown
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Action, Operation};

    /// From 100 µs on, client 1 writes 10 times, and `reader` reads each value `delay_us` after the begin of its write.
    fn history(reader: u32, delay_us: u64) -> History {
        let mut history = History::default();
        for at_us in (100..200).step_by(10) {
            let value = at_us.to_string().into();
            let write = Action::Write { value };
            let value = write.value().map(Into::into);
            for (client, action, at_us) in [
                (1, write, at_us),
                (reader, Action::Read { value }, at_us + delay_us),
            ] {
                let operation = Operation::new("A", "k", action, at_us).by(Some(client));
                history.push(&operation.ended(Outcome::Ok, at_us + 4));
            }
        }
        history
    }

    fn gap_with_fault(begin_us: u64, end_us: Option<u64>) -> Option<Gap> {
        let mut history = history(2, 1);
        history.set_faults(&["fault".to_owned()], begin_us);
        if let Some(end_us) = end_us {
            history.set_faults(&[], end_us);
        }
        history.gap(0, &["A"])
    }

    #[test]
    fn clients_must_succeed_contend_and_share_values() {
        assert_eq!(history(2, 1).gap(0, &["A"]), None);
        assert_eq!(history(2, 1).gap(191, &["A"]), Some(Gap::Unavailable));
        let silent = history(2, 1).gap(0, &["A", "B"]);
        assert_eq!(silent, Some(Gap::SilentNode("B".to_owned())));
        let empty = History::default().gap(0, &["A"]);
        assert_eq!(empty, Some(Gap::FewSuccesses(Counts::default())));
        assert_eq!(history(2, 5).gap(0, &["A"]), Some(Gap::NoContention));
        assert_eq!(history(1, 1).gap(0, &["A"]), Some(Gap::NoSharedValue));
        let mut history = history(2, 1);
        let (old, value) = ("a".into(), "b".into());
        let swap = Operation::new("A", "k", Action::Cas { old, value }, 300).by(Some(1));
        history.push(&swap.ended(Outcome::Failed, 301));
        assert_eq!(history.gap(0, &["A"]), Some(Gap::NoSwap));
    }

    #[test]
    fn a_fault_that_begins_or_ends_after_the_claim_needs_no_evidence() {
        for (begin_us, end_us) in [(300, None), (300, Some(400)), (50, Some(300))] {
            let mut history = history(2, 1);
            history.set_claim(0, &["A"]);
            history.complete_claim(300);
            history.replace_faults(vec![FaultSpan::new("pause".to_owned(), begin_us, end_us)]);
            let stored = History::from_lines(history.lines()).unwrap();
            assert_eq!(stored.stored_gap(), None);
            // The next claim covers that fault.
            history.set_claim(0, &["A"]);
            assert!(history.stored_gap().is_some());
        }
    }

    #[test]
    fn a_key_whose_values_repeat_is_evidence() {
        let mut history = history(2, 1);
        let again = Operation::new(
            "A",
            "k",
            Action::Write {
                value: "190".into(),
            },
            300,
        )
        .by(Some(1));
        history.push(&again.ended(Outcome::Ok, 301));
        assert_eq!(history.stored_gap(), None);
        assert_eq!(history.unchecked_keys().count(), 0);
    }

    #[test]
    fn a_stored_history_names_a_node_that_was_silent_before_its_fault() {
        let mut history = history(2, 1);
        for is_silent in [true, false] {
            history.set_silent("C", is_silent);
            let stored = History::from_lines(history.lines()).unwrap();
            let gap = is_silent.then(|| Gap::SilentNode("C".to_owned()));
            assert_eq!(stored.stored_gap(), gap);
        }
    }

    #[test]
    fn a_stored_history_needs_the_answers_of_healthy_nodes() {
        let silent = Some(Gap::SilentNode("B".to_owned()));
        let mut claimed = history(2, 1);
        claimed.set_claim(0, &["A", "B"]);
        assert_eq!(
            History::from_lines(claimed.lines()).unwrap().stored_gap(),
            silent
        );
        let mut history = history(2, 1);
        assert_eq!(history.stored_gap(), None);
        history.push(&Operation::new("B", "k", Action::Read { value: None }, 195).by(Some(3)));
        assert_eq!(history.stored_gap(), silent);
        history.set_faults(&["pause of B".to_owned()], 50);
        assert_eq!(history.stored_gap(), None);
        for (name, excused, gap) in [
            ("wrong clock of B", vec![], silent),
            ("kill of DB", vec!["B".to_owned()], None),
        ] {
            let mut fault = FaultSpan::new(name.to_owned(), 50, None);
            fault.excused = Some(excused);
            history.replace_faults(vec![fault]);
            let stored = History::from_lines(history.lines()).unwrap();
            assert_eq!(stored.stored_gap(), gap, "{name}");
        }
    }

    #[test]
    fn a_short_fault_may_lie_between_two_operations_of_running_clients() {
        let mut history = history(2, 1);
        let mut fault = FaultSpan::new("fault".to_owned(), 126, Some(129));
        fault.has_clients = true;
        history.replace_faults(vec![fault]);
        assert_eq!(history.gap(0, &["A"]), None);
    }

    #[test]
    fn clients_must_work_during_each_fault_and_succeed_after_the_last() {
        assert_eq!(gap_with_fault(120, Some(150)), None);
        assert_eq!(gap_with_fault(50, None), None);
        assert_eq!(gap_with_fault(10, Some(50)), Some(Gap::FaultsBeforeClients));
        for (begin_us, end_us) in [(126, 129), (300, 400)] {
            let gap = gap_with_fault(begin_us, Some(end_us));
            std::assert_matches!(gap, Some(Gap::IdleFault(_)));
        }
        for (begin_us, end_us) in [(120, Some(191)), (300, None)] {
            let gap = gap_with_fault(begin_us, end_us);
            std::assert_matches!(gap, Some(Gap::NoRecovery(_)));
        }
    }
}
