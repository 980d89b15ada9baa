//! Coverage: whether the clients did enough for a history without violations to mean anything.

use std::{collections::BTreeMap, fmt};

use crate::{
    FaultSpan, History, Outcome,
    history::{Entry, Kind, Register},
};

/// How many reads, and how many writes, must succeed.
const SUCCESSES_MIN: u64 = 10;

/// The operations of clients, by result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// Successful reads.
    pub reads: u64,
    /// Successful writes and swaps.
    pub writes: u64,
    /// Operations that did not take effect.
    pub failed: u64,
    /// Operations without a definite result.
    pub unknown: u64,
}

/// Evidence that a history lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Gap {
    /// All faults ended before the first operation.
    FaultsBeforeClients,
    /// No operation ran during this fault.
    IdleFault(FaultSpan),
    /// Too few operations succeeded.
    FewSuccesses(Counts),
    /// No read or no write succeeded after this fault began or ended, which was the last change.
    NoRecovery(FaultSpan),
    /// No read or no write succeeded in the end.
    Unavailable,
    /// This node has neither performed nor refused an operation in the end.
    SilentNode(String),
    /// No successful write overlapped with a successful operation of another client on its key.
    NoContention,
    /// No client read a value of another one.
    NoSharedValue,
    /// Swaps were tried, and none succeeded.
    NoSwap,
}

impl History {
    /// The operations of clients on each node that began at `begin_us` or later.
    pub fn counts_since(&self, begin_us: u64) -> BTreeMap<&str, Counts> {
        let mut counts = vec![Counts::default(); self.nodes.len()];
        let entries = self.of_clients().filter(|it| it.begin_us >= begin_us);
        entries.for_each(|it| counts[it.node()].add(it));
        let all = self.nodes.iter().map(AsRef::as_ref).zip(counts);
        all.filter(|(_, it)| *it != Counts::default()).collect()
    }

    /// The time from the first operation of a client to the last one.
    pub fn clients_duration_us(&self) -> u64 {
        let begins = || self.of_clients().map(|it| it.begin_us);
        begins().max().unwrap_or_default() - begins().min().unwrap_or_default()
    }

    /// The first kind of evidence that it lacks; permanent gaps come first. A read and a write must also have begun at `since_us` or later, and succeeded, and each of the `healthy` nodes must have performed or refused an operation since then.
    pub fn gap(&self, since_us: u64, healthy: &[&str]) -> Option<Gap> {
        let silent = || {
            let counts = self.counts_since(since_us);
            let answers = |node: &str| counts.get(node).map_or(0, |it| it.successes() + it.failed);
            let silent = healthy.iter().find(|node| answers(node) == 0);
            silent.map(|node| Gap::SilentNode((*node).to_owned()))
        };
        self.gap_of_faults()
            .or_else(|| self.gap_of_operations(since_us))
            .or_else(silent)
    }

    fn gap_of_faults(&self) -> Option<Gap> {
        let mut intervals: Vec<(u64, u64)> = self
            .of_clients()
            .map(|it| (it.begin_us, it.end_us))
            .collect();
        intervals.sort_unstable();
        let first_us = intervals.first()?.0;
        let is_early = |it: &FaultSpan| it.end_us.is_some_and(|end_us| end_us < first_us);
        if !self.faults.is_empty() && self.faults.iter().all(is_early) {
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
            last.is_some_and(|last| intervals[last].1 < fault.begin_us)
        };
        self.faults
            .iter()
            .find(is_idle)
            .cloned()
            .map(Gap::IdleFault)
    }

    fn gap_of_operations(&self, since_us: u64) -> Option<Gap> {
        let since = |at_us| {
            let mut counts = Counts::default();
            let entries = self.of_clients().filter(|it| it.begin_us >= at_us);
            entries.for_each(|it| counts.add(it));
            counts
        };
        let all = since(0);
        if all.reads.min(all.writes) < SUCCESSES_MIN {
            return Some(Gap::FewSuccesses(all));
        }
        let changed_us = |fault: &&FaultSpan| fault.end_us.unwrap_or(fault.begin_us);
        if let Some(last) = self.faults.iter().max_by_key(changed_us) {
            let later = since(changed_us(&last));
            if later.reads.min(later.writes) == 0 {
                return Some(Gap::NoRecovery(last.clone()));
            }
        }
        let lately = since(since_us);
        if lately.reads.min(lately.writes) == 0 {
            return Some(Gap::Unavailable);
        }
        let swaps = || self.of_clients().filter(|it| it.kind == Kind::Cas);
        if !self.keys.values().any(Register::has_contention) {
            Some(Gap::NoContention)
        } else if !self.keys.values().any(Register::has_shared_value) {
            Some(Gap::NoSharedValue)
        } else {
            (swaps().next().is_some() && !swaps().any(Entry::is_ok)).then_some(Gap::NoSwap)
        }
    }

    fn of_clients(&self) -> impl Iterator<Item = &Entry> {
        let entries = self.keys.values().flat_map(|register| &register.entries);
        entries.filter(|it| it.client.is_some())
    }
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

    fn add(&mut self, entry: &Entry) {
        *match entry.outcome {
            Outcome::Ok if entry.is_read() => &mut self.reads,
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

impl Gap {
    /// Whether further operations cannot close it.
    pub fn is_permanent(&self) -> bool {
        matches!(self, Self::FaultsBeforeClients | Self::IdleFault(_))
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("too little evidence: ")?;
        match self {
            Self::FaultsBeforeClients => {
                f.write_str("all faults ended before the clients began; start the clients first")
            }
            Self::IdleFault(fault) => {
                write!(f, "no client worked during a fault: {fault}; each claim about the history stops the clients")
            }
            Self::FewSuccesses(counts) => write!(
                f,
                "{SUCCESSES_MIN} reads and {SUCCESSES_MIN} writes must succeed; there were {counts}"
            ),
            Self::NoRecovery(fault) => write!(
                f,
                "a read and a write must succeed after the last fault: {fault}"
            ),
            Self::Unavailable => f.write_str("a read and a write must succeed in the end"),
            Self::SilentNode(node) => write!(
                f,
                "{node} must perform or refuse an operation in the end; if its error means that it is not the leader, list that in `refused`"
            ),
            Self::NoContention => f.write_str(
                "no write overlapped with another operation on its key; use more clients, or fewer keys",
            ),
            Self::NoSharedValue => f.write_str(
                "no client read a value that another one wrote; use more clients, or fewer keys",
            ),
            Self::NoSwap => f.write_str("no compare-and-swap succeeded; use more keys"),
        }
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
    fn clients_must_work_during_each_fault_and_succeed_after_the_last() {
        assert_eq!(gap_with_fault(120, Some(150)), None);
        assert_eq!(gap_with_fault(50, None), None);
        assert_eq!(gap_with_fault(10, Some(50)), Some(Gap::FaultsBeforeClients));
        for (begin_us, end_us) in [(126, 129), (300, 400)] {
            let gap = gap_with_fault(begin_us, Some(end_us));
            assert!(matches!(gap, Some(Gap::IdleFault(_))), "{gap:?}");
        }
        for (begin_us, end_us) in [(120, Some(191)), (300, None)] {
            let gap = gap_with_fault(begin_us, end_us);
            assert!(matches!(gap, Some(Gap::NoRecovery(_))), "{gap:?}");
        }
    }
}
