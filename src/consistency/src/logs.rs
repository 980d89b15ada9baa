//! The check of logs: each message keeps one offset, polls skip none, and offsets rise with time. It takes O(n log n).
//!
//! Offsets may have gaps. The final polls, each from the beginning of its log, show which offsets have a message.

mod offset;
#[cfg(test)]
pub(crate) mod tests;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    ops::Bound,
};

use smol_str::SmolStr;

pub use self::offset::Offset;
use crate::{Action, Anomaly, Gap, History, Operation, Outcome, Violation, lost::Account};

/// The operations on one log.
#[derive(Default)]
struct Log<'a> {
    sends: HashMap<&'a str, &'a Operation>,
    /// All that are ok, in the order of their begin.
    successes: Vec<&'a Operation>,
    final_polls: Vec<&'a Operation>,
}

/// A violation before it has its faults.
struct Finding<'a> {
    anomaly: Anomaly,
    operations: Vec<&'a Operation>,
    detail: String,
}

/// The first finding of each kind.
#[derive(Default)]
struct Findings<'a>(BTreeMap<Anomaly, Finding<'a>>);

impl History {
    /// The names of the logs to which something was sent.
    pub fn logs(&self) -> impl Iterator<Item = &str> {
        let sends = self
            .of_logs
            .iter()
            .filter(|it| matches!(it.action, Action::Send { .. }));
        let names: BTreeSet<&str> = sends.map(|it| it.key.as_str()).collect();
        names.into_iter()
    }

    /// One violation of each kind, including lost and doubled writes.
    pub fn log_violations(&self) -> Vec<Violation> {
        let mut findings = Findings::default();
        for log in self.by_log().values() {
            log.check_messages(&mut findings);
            log.check_order(&mut findings);
            log.check_final_polls(&mut findings);
            log.check_skips(&mut findings);
        }
        let findings = findings.0.into_values();
        findings.map(|it| self.explain(it)).collect()
    }

    pub(crate) fn accounts_of_logs(&self) -> Vec<Account<'_>> {
        let mut accounts = Vec::new();
        for log in self.by_log().values() {
            for last in &log.final_polls {
                let taken: BTreeSet<&Offset> = messages(last).map(|(offset, _)| offset).collect();
                let mut account = Account::of(last);
                for (send, is_found) in log.acknowledged_before(last) {
                    account.add(is_found, send.begin_us, || {
                        self.explain(Finding::lost(send, last))
                    });
                    account.is_overwritten |=
                        !is_found && messages(send).any(|(offset, _)| taken.contains(offset));
                }
                accounts.push(account);
            }
        }
        accounts
    }

    pub(crate) fn gap_of_logs(&self) -> Option<Gap> {
        let since_us = self.last_change_us();
        let is_shared = |log: &Log<'_>| {
            let polls = log.successes.iter().filter(|it| it.action.is_read());
            let mut polls = polls.filter(|it| it.client.is_some());
            polls.any(|poll| {
                let mut sends = messages(poll).filter_map(|(_, value)| log.sends.get(value));
                sends.any(|send| send.client != poll.client && send.begin_us >= since_us)
            })
        };
        (!self.by_log().values().any(is_shared)).then_some(Gap::NoSharedMessage)
    }

    fn by_log(&self) -> BTreeMap<&str, Log<'_>> {
        let mut logs = BTreeMap::<&str, Log<'_>>::new();
        for operation in &self.of_logs {
            let log = logs.entry(&operation.key).or_default();
            if let Action::Send { value, .. } = &operation.action {
                log.sends.insert(value, operation);
            }
            if operation.is_ok() {
                log.successes.push(operation);
            }
        }
        for poll in self.answered_final_reads() {
            if matches!(poll.action, Action::Poll { .. }) {
                logs.entry(&poll.key).or_default().final_polls.push(poll);
            }
        }
        for log in logs.values_mut() {
            log.successes.sort_by_key(|it| it.begin_us);
        }
        logs
    }

    fn explain(&self, finding: Finding<'_>) -> Violation {
        let key: SmolStr = finding.operations[0].key.clone();
        let mut operations: Vec<Operation> = finding.operations.into_iter().cloned().collect();
        operations.dedup();
        let violation = self.violation(finding.anomaly, operations);
        violation.about(&key, finding.detail)
    }
}

impl<'a> Log<'a> {
    fn all(&self) -> impl Iterator<Item = &'a Operation> {
        self.successes.iter().chain(&self.final_polls).copied()
    }

    /// Each message must have been sent, and have one offset for itself.
    fn check_messages(&self, findings: &mut Findings<'a>) {
        let (mut values, mut offsets) = (BTreeMap::new(), HashMap::new());
        for operation in self.all() {
            for (offset, value) in messages(operation) {
                let at = || format!("{value} is at offset {offset}");
                match self.sends.get(value) {
                    Some(send) if send.outcome == Outcome::Failed => {
                        findings.add(Anomaly::RefusedWrite, &[send, operation], at);
                    }
                    Some(send) if Some(send.begin_us) <= operation.end_us => {}
                    _ => findings.add(Anomaly::PhantomValue, &[operation], at),
                }
                let (other, first) = *values.entry(offset).or_insert((value, operation));
                if other != value {
                    let detail = || format!("offset {offset} has {other} and {value}");
                    findings.add(Anomaly::DivergingOffsets, &[first, operation], detail);
                }
                let (other, first) = *offsets.entry(value).or_insert((offset, operation));
                if other != offset {
                    let detail = || format!("{value} is at the offsets {other} and {offset}");
                    findings.add(Anomaly::DoubledWrite, &[first, operation], detail);
                }
            }
        }
    }

    fn check_order(&self, findings: &mut Findings<'a>) {
        let mut reordered = |operations: &[&'a Operation], earlier: &Offset, later: &Offset| {
            if later <= earlier {
                let detail = || format!("offset {later} follows offset {earlier}");
                findings.add(Anomaly::ReorderedMessages, operations, detail);
            }
        };
        let mut sends = Vec::new();
        for operation in self.all() {
            let offsets = messages(operation).map(|(offset, _)| offset);
            let Action::Poll { after, .. } = &operation.action else {
                sends.extend(offsets.map(|offset| (operation, offset)));
                continue;
            };
            let offsets: Vec<&Offset> = after.iter().chain(offsets).collect();
            for pair in offsets.windows(2) {
                reordered(&[operation], pair[0], pair[1]);
            }
        }
        // The sweep below passes each earlier send only once.
        assert!(sends.is_sorted_by_key(|(send, _)| send.begin_us));
        let mut ended = sends.clone();
        ended.sort_by_key(|(send, _)| send.end_us);
        let (mut ended, mut highest) = (ended.into_iter().peekable(), None);
        for (send, offset) in sends {
            while let Some(earlier) = ended.next_if(|it| it.0.end_us < Some(send.begin_us)) {
                highest = highest.into_iter().chain([earlier]).max_by_key(|it| it.1);
            }
            if let Some((earlier, highest)) = highest {
                reordered(&[earlier, send], highest, offset);
            }
        }
    }

    /// Each final poll must have all messages that were acknowledged or polled before it.
    fn check_final_polls(&self, findings: &mut Findings<'a>) {
        for last in &self.final_polls {
            let mut due = self.acknowledged_before(last);
            if let Some((send, _)) = due.find(|(_, is_found)| !is_found) {
                let lost = Finding::lost(send, last);
                findings.0.entry(lost.anomaly).or_insert(lost);
            }
            let kept: BTreeSet<(&Offset, &str)> = messages(last).collect();
            let values: HashSet<&str> = kept.iter().map(|(_, value)| *value).collect();
            let is_lost = |value| {
                let send = self.sends.get(value);
                !values.contains(value) && send.is_some_and(|it| is_acknowledged(it, last))
            };
            for operation in self.successes.iter().filter(|it| is_acknowledged(it, last)) {
                for (offset, value) in messages(operation) {
                    if !kept.contains(&(offset, value)) && !is_lost(value) {
                        let detail = || format!("the final poll lacks {value} at offset {offset}");
                        findings.add(Anomaly::VanishedMessage, &[operation, last], detail);
                    }
                }
            }
        }
    }

    /// The sends that a final poll must have, each with whether it does.
    fn acknowledged_before(
        &self,
        last: &'a Operation,
    ) -> impl Iterator<Item = (&'a Operation, bool)> {
        let values: HashSet<&str> = messages(last).map(|(_, value)| value).collect();
        let due = self
            .successes
            .iter()
            .filter(move |it| is_acknowledged(it, last));
        due.filter_map(move |send| Some((*send, values.contains(send.action.value()?))))
    }

    /// Each poll must have all offsets of the final log from its start to its highest one.
    fn check_skips(&self, findings: &mut Findings<'a>) {
        let polls = self.final_polls.iter();
        let log: BTreeMap<&Offset, &str> = polls.flat_map(|it| messages(it)).collect();
        for poll in self.successes.iter().copied() {
            let Action::Poll { after, .. } = &poll.action else {
                continue;
            };
            let polled: BTreeSet<&Offset> = messages(poll).map(|(offset, _)| offset).collect();
            let Some(highest) = polled.last().filter(|it| after.as_ref() < Some(**it)) else {
                continue;
            };
            let from = after.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
            let mut due = log.range::<&Offset, _>((from, Bound::Included(*highest)));
            if let Some((offset, value)) = due.find(|(offset, _)| !polled.contains(**offset)) {
                let send = self.sends.get(value).copied();
                let operations: Vec<_> = send.into_iter().chain([poll]).collect();
                let detail = || format!("the poll lacks {value} at offset {offset}");
                findings.add(Anomaly::SkippedMessage, &operations, detail);
            }
        }
    }
}

impl<'a> Finding<'a> {
    fn lost(send: &'a Operation, last: &'a Operation) -> Self {
        let value = send.action.value().unwrap_or_default();
        Self {
            anomaly: Anomaly::LostWrite,
            operations: vec![send, last],
            detail: format!("the final poll lacks {value}"),
        }
    }
}

impl<'a> Findings<'a> {
    fn add(&mut self, anomaly: Anomaly, operations: &[&'a Operation], detail: impl Fn() -> String) {
        self.0.entry(anomaly).or_insert_with(|| Finding {
            anomaly,
            operations: operations.to_vec(),
            detail: detail(),
        });
    }
}

/// Whether `operation` had succeeded when `poll` began.
fn is_acknowledged(operation: &Operation, poll: &Operation) -> bool {
    operation.is_ok() && operation.end_us <= Some(poll.begin_us)
}

/// The messages that an operation shows, with their offsets.
fn messages(operation: &Operation) -> impl Iterator<Item = (&Offset, &str)> {
    let (sent, polled) = match &operation.action {
        Action::Send { value, offset } => (offset.as_ref().zip(Some(value.as_str())), &[][..]),
        Action::Poll { messages, .. } => (None, &messages[..]),
        _ => (None, &[][..]),
    };
    let polled = polled.iter().map(|(offset, it)| (offset, it.as_str()));
    sent.into_iter().chain(polled)
}
