//! The check for lost writes: each final read must show the last acknowledged write of its key, or a write that can have followed it.
//!
//! Unlike linearizability, it allows stale reads before the end, and values that were written twice.

mod account;

use std::{collections::HashSet, mem::discriminant};

pub(crate) use self::account::Account;
pub use self::account::Losses;
use crate::{
    Action, Anomaly, ClientKind, History, ListAction, Operation, Violation,
    history::{Entry, Register},
};

/// How many lost keys a report names.
const KEYS_SHOWN: usize = 5;

impl History {
    /// Each key with an acknowledged write, and the value of the last one, unless a delete followed it.
    pub fn acknowledged(&self) -> impl Iterator<Item = (&str, &str)> {
        self.keys.iter().filter_map(|(key, register)| {
            let write = register.last_acknowledged(u64::MAX)?;
            Some((key.as_str(), register.text(write.value())?.as_str()))
        })
    }

    /// Each key with an acknowledged write or delete.
    pub fn changed_keys(&self) -> impl Iterator<Item = &str> {
        let keys = self.keys.iter();
        keys.filter(|(_, register)| register.last_acknowledged(u64::MAX).is_some())
            .map(|(key, _)| key.as_str())
    }

    /// Adds final reads. A write counts as acknowledged for one of them if it ended by its begin.
    pub fn add_final_reads(&mut self, reads: impl IntoIterator<Item = Operation>) {
        self.final_reads.extend(reads);
    }

    /// Removes the final reads, before they are repeated.
    pub fn clear_final_reads(&mut self) {
        self.final_reads.clear();
    }

    /// The number of final reads with a result. The others show nothing.
    pub fn final_reads(&self) -> usize {
        self.answered_final_reads().count()
    }

    /// The number of final reads that failed, or whose outcome is unknown.
    pub fn unanswered_final_reads(&self) -> usize {
        self.final_reads.len() - self.final_reads()
    }

    /// Removes the final reads of keys, and keeps those of lists and logs.
    pub fn clear_final_reads_of_keys(&mut self) {
        let reads = &mut self.final_reads;
        reads.retain(|it| !matches!(it.action, Action::Read { .. }));
    }

    /// Removes the final reads of lists and logs from `node`, or from all nodes.
    pub fn clear_final_reads_of_lists(&mut self, node: Option<&str>) {
        self.final_reads.retain(|it| {
            matches!(it.action, Action::Read { .. }) || node.is_some_and(|node| it.node != node)
        });
    }

    /// A list or a log that may have a value, and has no final read with a result.
    pub(crate) fn unread(&self) -> Option<&str> {
        let mut read = HashSet::new();
        for operation in self.answered_final_reads() {
            match &operation.action {
                Action::Transaction { ops } => {
                    read.extend(ops.iter().map(ListAction::key).map(AsRef::<str>::as_ref));
                }
                _ => _ = read.insert(operation.key.as_str()),
            }
        }
        let all = (self.kind().rules().to_read)(self);
        all.into_iter().find(|key| !read.contains(key))
    }

    pub(crate) fn answered_final_reads(&self) -> impl Iterator<Item = &Operation> {
        self.final_reads.iter().filter(|it| it.is_ok())
    }

    /// One violation for each final read that lacks a write, the earliest write first. It has that write and the read.
    pub fn lost_writes(&self) -> Vec<Violation> {
        let accounts = self.accounts().into_iter();
        let mut lost: Vec<Violation> = accounts.filter_map(|it| it.first).collect();
        lost.sort_by_key(|it| it.operations[0].begin_us);
        lost
    }

    /// The losses of the node that lacks the earliest write, if any does.
    pub fn losses(&self) -> Option<Losses> {
        let mut accounts = self.accounts();
        let begin_us = |it: &Account<'_>| {
            it.first
                .as_ref()
                .map_or(u64::MAX, |it| it.operations[0].begin_us)
        };
        accounts.sort_by_key(begin_us);
        let read = accounts.first()?.read;
        accounts.retain(|it| {
            (it.read.node == read.node || read.action.is_of_queue())
                && discriminant(&it.read.action) == discriminant(&read.action)
        });
        let mut written_us: Vec<u64> = accounts
            .iter()
            .flat_map(|it| it.lost_us.iter().copied())
            .collect();
        written_us.sort_unstable();
        Some(Losses {
            first: accounts[0].first.clone()?,
            node: read.node.to_string(),
            acknowledged: accounts.iter().map(|it| it.acknowledged).sum(),
            lost: written_us.len(),
            written_us,
            is_overwritten: accounts.iter().any(|it| it.is_overwritten),
            keys: accounts
                .iter()
                .filter_map(Account::wrong_key)
                .take(KEYS_SHOWN)
                .collect(),
        })
    }

    fn accounts(&self) -> Vec<Account<'_>> {
        // Steps can use single keys beside clients of any kind.
        let mut accounts = self.accounts_of_keys();
        if self.kind() != ClientKind::Keys {
            accounts.extend((self.kind().rules().accounts)(self));
        }
        accounts
    }

    pub(crate) fn accounts_of_keys(&self) -> Vec<Account<'_>> {
        let reads = self.answered_final_reads();
        reads.filter_map(|read| self.account_of_key(read)).collect()
    }

    fn account_of_key<'a>(&self, read: &'a Operation) -> Option<Account<'a>> {
        let (key, _, register) = self.keys.get_full(&read.key)?;
        matches!(read.action, Action::Read { .. }).then_some(())?;
        let write = register.last_acknowledged(read.begin_us)?;
        let can_be_last = |it: &Entry| {
            it.may_write()
                && it.latest_us() >= write.begin_us
                && register.text(it.value()).map(AsRef::as_ref) == read.action.value()
        };
        let mut account = Account::of(read);
        let is_found = register.entries.iter().rev().any(can_be_last);
        account.add(is_found, write.begin_us, || {
            let operations = vec![self.operation(key, write), read.clone()];
            self.violation(Anomaly::LostWrite, operations)
        });
        Some(account)
    }
}

impl Register {
    /// Of the writes that were acknowledged by `at_us`, the one that began last.
    fn last_acknowledged(&self, at_us: u64) -> Option<&Entry> {
        let entries = self.entries.iter();
        entries
            .filter(|it| !it.is_read() && it.is_ok() && it.end_us <= at_us)
            .max_by_key(|it| it.begin_us)
    }
}

#[cfg(test)]
mod tests {
    use crate::{Action, History, Operation, Outcome, linearizable::tests::history};

    #[test]
    fn a_final_read_without_a_result_shows_nothing() {
        let mut history = history("w a 1 2");
        let read = Operation::new("B", "k", Action::Read { value: None }, 10);
        let outcomes = [Outcome::Unknown, Outcome::Failed];
        history.add_final_reads(outcomes.map(|it| read.clone().ended(it, 12)));
        assert_eq!((history.lost_writes(), history.final_reads()), (vec![], 0));
    }

    #[test]
    fn a_delete_is_kept_in_a_file_of_version_2() {
        let history = history("w a 1 2, d 3 4");
        let lines: Vec<String> = history.lines().collect();
        assert!(lines[0].contains(r#""version":2"#), "{lines:?}");
        assert!(lines[2].contains(r#""op":"delete""#), "{lines:?}");
        assert_eq!(History::from_lines(lines).unwrap(), history);
    }

    #[test]
    fn a_write_is_lost_unless_the_final_value_can_have_followed_it() {
        for (text, value, is_lost) in [
            ("w a 1 2", Some("a"), false),
            ("w a 1 2", None, true),
            ("w a 1 2", Some("other"), true),
            ("w? a 1 2", None, false),
            ("w a 1 2, w b 3 4", Some("a"), true),
            ("w a 1 2, c a b 3 4", Some("a"), true),
            ("w a 1 3, w b 3 4", Some("a"), false),
            ("w? a 1 2, w b 3 4", Some("a"), false),
            ("w a 1 2, w! b 3 4", Some("b"), true),
            ("w a 1 2, w b 3 4, w a 5 6", Some("b"), true),
            ("w a 1 2, w b 9 11", Some("a"), false),
            ("w a 1 2, d 3 4", None, false),
            ("w a 1 2, d 3 4", Some("a"), true),
            ("w a 1 2, d? 3 4", None, false),
            ("w a 1 2, d! 3 4", None, true),
            ("d 1 2, w a 3 4", None, true),
        ] {
            let mut history = history(text);
            let value = value.map(Into::into);
            let read = Operation::new("B", "k", Action::Read { value }, 10);
            history.add_final_reads([read.ended(Outcome::Ok, 12)]);
            assert_eq!(history.lost_writes().len(), usize::from(is_lost), "{text}");
            history.clear_final_reads();
            assert_eq!(history.lost_writes(), []);
        }
    }
}
