//! Asks a node how it reports a key that it lacks.

use std::{iter, time::Duration};

use trellis_clock::timeout;
use trellis_consistency::{Action, ClientKind};
use trellis_requests::json::Value;

use super::{Message, NEVER_WRITTEN, is_nothing, is_same};
use crate::{
    file::keys::KeyRequests,
    node::{
        client::NodeClient,
        keys::{Call, KeyClient, Outcome, error::KeyError},
    },
};

/// It is written if no other key is known to have a value.
const PRESENT: &str = "trellis-present";

/// A node without a quorum may never answer that write.
const WRITTEN_WITHIN: Duration = Duration::from_secs(5);

/// By how many responses one wording must lead all others, so that occasional errors cannot win.
const LEAD: usize = 6;

const TRIES_MAX: usize = 40;

/// How often the read of a present key is tried.
const CONTROLS_MAX: usize = 3;

impl KeyClient {
    /// The result of `call`, which was answered with `message`.
    pub(in crate::node::keys) async fn interpret(
        &self,
        keys: &KeyRequests,
        call: Call<'_>,
        message: Message,
    ) -> Result<Value, KeyError> {
        let request = call.request(keys)?.text();
        let is_nothing = || self.missing_keys().recognises(request, call.key, &message);
        if is_nothing().is_none() {
            let _turn = self.client.cluster.learning.lock().await;
            if is_nothing().is_none() {
                if call.action.kind() != ClientKind::Queues {
                    self.aside().learn_from_unwritten(keys, call).await;
                } else if let Some(taken) = self.learn_from_drained(keys, call).await {
                    return Ok(taken);
                }
            }
        }
        if is_nothing() != Some(true) {
            return Err(message.error);
        }
        // Some servers hide all errors behind one message. So a written key is gone only if reads work just now.
        let is_written = self.missing_keys().keys.get(call.key) == Some(&true);
        if is_written && call.action.kind() == ClientKind::Keys {
            self.aside()
                .find_present(keys, call)
                .await
                .ok_or(message.error)?;
        }
        Ok(Value::Null)
    }

    /// Reads a key or a log that was never written. One with a value, before and after, shows that the node works meanwhile.
    async fn learn_from_unwritten(&self, keys: &KeyRequests, call: Call<'_>) -> Option<()> {
        let (node, present) = self.find_present(keys, call).await?;
        let wording = node
            .usual_wording(keys, call.with_key(NEVER_WRITTEN))
            .await
            .ok()?;
        if node.finds(keys, call.with_key(&present)).await {
            let request = call.request(keys).ok()?.text().to_owned();
            self.missing_keys().wordings.insert(request, wording);
        }
        Some(())
    }

    /// Repeats a dequeue right after the queue's last message, since a queue of another name may not exist. Returns a message that it has taken.
    async fn learn_from_drained(&self, keys: &KeyRequests, call: Call<'_>) -> Option<Value> {
        let queue = self.missing_keys().queue.take_if(|it| it == call.key)?;
        let request = call.request(keys).ok()?.text().to_owned();
        match self.usual_wording(keys, call).await {
            Ok(wording) => {
                let wording = wording.map(|it| it.replace(&queue, NEVER_WRITTEN));
                self.missing_keys().wordings.insert(request, wording);
                None
            }
            Err(taken) => taken,
        }
    }

    /// Repeats `call`, which should find nothing, until one wording leads. The error has the value that it has found instead, if any.
    async fn usual_wording(
        &self,
        keys: &KeyRequests,
        call: Call<'_>,
    ) -> Result<Option<String>, Option<Value>> {
        let mut seen: Vec<String> = Vec::new();
        for _ in 0..TRIES_MAX {
            match self.attempt(keys, call).await {
                Ok(Outcome::Value(value)) if is_nothing(&value) => return Ok(None),
                Ok(Outcome::Value(value)) => return Err(Some(value)),
                Ok(Outcome::Message(Message { wording, .. })) => {
                    let same = seen.iter().filter(|it| is_same(it, &wording)).count();
                    if same + 1 >= seen.len() - same + LEAD {
                        return Ok(Some(wording));
                    }
                    seen.push(wording);
                }
                Err(KeyError::NoAnswer(_)) => break,
                Err(_) => {}
            }
        }
        Err(None)
    }

    /// A node, and a key or a log in which `call` finds a value there.
    async fn find_present(&self, keys: &KeyRequests, call: Call<'_>) -> Option<(Self, String)> {
        let candidates = self
            .missing_keys()
            .candidates(self.client.node().name(), call);
        for key in candidates {
            if self.finds(keys, call.with_key(&key)).await {
                return Some((self.aside(), key));
            }
        }
        // Borrowed nodes are changed only by a scenario that writes to them anyway.
        let may_write = self.client.node().is_managed() || self.missing_keys().has_written();
        if !may_write || call.action.kind() != ClientKind::Keys {
            return None;
        }
        let action = Action::Write { value: "1".into() };
        let write = Call::new(PRESENT, &action);
        let peers = self
            .client
            .managed_peers()
            .into_iter()
            .map(NodeClient::keys);
        for node in iter::once(self.aside()).chain(peers) {
            let written = timeout(WRITTEN_WITHIN, node.attempt(keys, write)).await;
            if matches!(written, Ok(Ok(_))) && node.finds(keys, call.with_key(PRESENT)).await {
                return Some((node, PRESENT.to_owned()));
            }
        }
        None
    }

    async fn finds(&self, keys: &KeyRequests, call: Call<'_>) -> bool {
        for _ in 0..CONTROLS_MAX {
            if matches!(self.attempt(keys, call).await, Ok(Outcome::Value(value)) if !is_nothing(&value))
            {
                return true;
            }
        }
        false
    }
}
