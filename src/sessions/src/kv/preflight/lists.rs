//! The preflight of transactions and of logs.

use trellis_clock::Instant;
use trellis_consistency::{Action, ListAction, Offset};
use trellis_domain::NodeHandle;

use crate::kv::{KvError, KvSession, finals::Marker, patience::Patience, work::send};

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

    /// Two sends, a poll from the beginning, and one between their offsets.
    ///
    /// The sends stay in the history, so each attempt must find the `earliest` message that any has sent.
    pub(super) async fn try_log(
        &self,
        node: &NodeHandle,
        log: &str,
        earliest: &mut Option<String>,
    ) -> Result<(), KvError> {
        let (first, first_offset) = self.send_new(node, log).await?;
        let earliest = earliest.get_or_insert_with(|| first.clone());
        let (second, second_offset) = self.send_new(node, log).await?;
        if let Some((one, other)) = first_offset.as_ref().zip(second_offset.as_ref())
            && other <= one
        {
            return Err(KvError::Other(format!(
                "two sends to {log} gave the offsets {one} and {other}, which do not rise"
            )));
        }
        let marker = Marker {
            key: log.to_owned(),
            value: second.clone(),
        };
        let mut patience = Patience::until(Instant::now());
        let all = self.poll_up_to(node, None, &marker, &mut patience).await?;
        let find = |value: &str| {
            let found = all.iter().find(|it| it.1 == value);
            let wrong = || {
                format!(
                    "a poll of {log} from the beginning gave {}, without {value:?}; it must include offset 0, and if it does, that message is lost",
                    shown(&all)
                )
            };
            found
                .map(|it| it.0.clone())
                .ok_or_else(|| KvError::Other(wrong()))
        };
        // If the poll has offset 0, a missing message is lost, which the checker reports.
        if all.first().is_none_or(|it| it.0 != Offset::from(0)) {
            find(earliest)?;
        }
        let after = first_offset.map_or_else(|| find(&first), Ok)?;
        let expected = (second_offset.map_or_else(|| find(&second), Ok)?, second);
        let polled = self
            .poll_up_to(node, Some(after.clone()), &marker, &mut patience)
            .await?;
        if !polled.contains(&expected) || polled.iter().any(|it| it.0 <= after) {
            return Err(KvError::Other(format!(
                "a poll of {log} after the offset {after} gave {}; expected {}",
                shown(&polled),
                shown(&[expected])
            )));
        }
        Ok(())
    }

    async fn send_new(
        &self,
        node: &NodeHandle,
        log: &str,
    ) -> Result<(String, Option<Offset>), KvError> {
        let value = self.clients.next_value();
        let Action::Send { offset, .. } = self.record(node, log, send(&value)).await? else {
            unreachable!("a result has the kind of its action")
        };
        Ok((value, offset))
    }
}

fn shown(messages: &[(Offset, String)]) -> String {
    let first = messages.iter().take(3);
    let first: Vec<String> = first.map(|(at, it)| format!("{it:?} at {at}")).collect();
    format!("[{}]", first.join(", "))
}
