//! The preflight of transactions and of logs.

use trellis_consistency::{Action, ListAction, Offset};
use trellis_domain::NodeHandle;

use crate::kv::{KvError, KvSession, work::send};

/// How often a read is repeated that lacks an earlier write. Not every correct system shows one at once.
const READS_MAX: usize = 15;

impl KvSession {
    /// An empty read, two appends that their transaction reads back, and two keys.
    pub(super) async fn try_transactions(
        &self,
        node: &NodeHandle,
        key: &str,
    ) -> Result<(), KvError> {
        let (port, other) = (self.port(), self.next_key());
        let last_read = async |ops: &[ListAction], expected: &[&str], when: &str| {
            let mut lists = self.insist(|| port.transact(node, ops)).await?;
            let (found, key) = (lists.pop().unwrap_or_default(), ops[ops.len() - 1].key());
            let wrong = || format!("{when}, {key} reads {found:?}, not {expected:?}");
            (found == expected)
                .then_some(())
                .ok_or_else(|| KvError::Other(wrong()))
        };
        last_read(&[ListAction::read(key)], &[], "without any append").await?;
        let appends = [
            // A read that sorts by value would hide the order of the appends.
            ListAction::append(key, "2"),
            ListAction::append(&other, "3"),
            ListAction::append(key, "1"),
            ListAction::read(key),
        ];
        last_read(
            &appends,
            &["2", "1"],
            "after two appends of its own transaction",
        )
        .await?;
        let reads = [ListAction::read(key), ListAction::read(&other)];
        let mut read = last_read(&reads, &["3"], "after a commit").await;
        for _ in 1..READS_MAX {
            if read.is_ok() {
                break;
            }
            self.await_leader().await;
            read = last_read(&reads, &["3"], "after a commit").await;
        }
        read?;
        port.check_aborts(node).await
    }

    /// Two sends, a poll between their offsets, and one from the beginning. The sends are part of the history, since `log` is one of the clients'.
    pub(super) async fn try_log(&self, node: &NodeHandle, log: &str) -> Result<(), KvError> {
        let mut sent = Vec::new();
        for value in [(); 2].map(|()| self.clients.next_value()) {
            if let Action::Send { offset, .. } = self.record(node, log, send(&value)).await? {
                sent.extend(offset.map(|offset| (offset, value)));
            }
        }
        let (first, second) = (&sent[0], &sent[1]);
        if second.0 <= first.0 {
            return Err(KvError::Other(format!(
                "two sends to {log} gave the offsets {} and {}, which do not rise",
                first.0, second.0
            )));
        }
        let mut polled = Vec::new();
        for _ in 0..READS_MAX {
            polled = self.port().poll_messages(node, log, Some(&first.0)).await?;
            if !polled.is_empty() {
                break;
            }
            self.await_leader().await;
        }
        if !polled.contains(second) || polled.iter().any(|it| it.0 <= first.0) {
            return Err(KvError::Other(format!(
                "a poll of {log} after the offset {} gave {}; expected {}",
                first.0,
                shown(&polled),
                shown(&sent[1..])
            )));
        }
        let polled = self.port().poll_messages(node, log, None).await?;
        if polled.first().is_none_or(|it| it.0 > first.0) {
            return Err(KvError::Other(format!(
                "a poll of {log} from the beginning gave {}; expected {}",
                shown(&polled),
                shown(&sent)
            )));
        }
        Ok(())
    }
}

fn shown(messages: &[(Offset, String)]) -> String {
    let first = messages.iter().take(3);
    let first: Vec<String> = first.map(|(at, it)| format!("{it:?} at {at}")).collect();
    format!("[{}]", first.join(", "))
}
