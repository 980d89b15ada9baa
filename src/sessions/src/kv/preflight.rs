//! The preflight of clients: shows that each operation does what it is taken for, before any verdict rests on it.

use std::{sync::Mutex, time::Duration};

use tokio::time::timeout;
use trellis_domain::NodeHandle;

use super::{KvError, KvSession, Read};
use crate::{Needs, StepError, StepResult};

/// Much longer than an election.
const PASSED_WITHIN: Duration = Duration::from_secs(15);
const GOAL: &str = "the operations of the clients to work without faults";

impl KvSession {
    /// Tries all operations on new keys, until one node gets them all right.
    pub(super) async fn preflight(&self) -> StepResult {
        let problem = Mutex::new("no answer".to_owned());
        let seen = || problem.lock().map(|it| it.clone()).unwrap_or_default();
        let tries = async {
            for turn in 0.. {
                let Some(node) = self.leader_or(turn) else {
                    return Err(StepError::new("no node is running"));
                };
                match self.try_operations(&node).await {
                    Ok(()) => break,
                    Err(error @ KvError::Client(_)) => return Err(error.into()),
                    Err(error) => {
                        _ = problem
                            .lock()
                            .map(|mut it| *it = format!("{node}: {error}"));
                    }
                }
                self.await_leader().await;
            }
            Ok(())
        };
        let tries = timeout(PASSED_WITHIN, tries);
        let waiter = self.waiter();
        let passed = waiter.watched(Needs::AnyNode, GOAL, PASSED_WITHIN, &seen, tries);
        passed.await?.unwrap_or_else(|_| {
            Err(StepError::new(format!(
                "waited {PASSED_WITHIN:?} for {GOAL}; last seen: {}",
                seen()
            )))
        })
    }

    async fn try_operations(&self, node: &NodeHandle) -> Result<(), KvError> {
        let (port, key) = (self.port(), self.next_key());
        for value in ["first", "second"] {
            port.put(node, &key, value).await?;
            self.expect_read(node, &key, Some(value), "after its write")
                .await?;
        }
        self.expect_read(node, &self.next_key(), None, "without any write")
            .await?;
        if !port.can_swap() {
            return Ok(());
        }
        for (old, is_equal, value) in [("first", false, "second"), ("second", true, "third")] {
            if port.swap(node, &key, old, "third").await? != is_equal {
                return Err(KvError::Other(format!(
                    "a compare-and-swap that expects {old:?} in a key with \"second\" returned {}",
                    !is_equal
                )));
            }
            self.expect_read(node, &key, Some(value), "after a compare-and-swap")
                .await?;
        }
        Ok(())
    }

    async fn expect_read(
        &self,
        node: &NodeHandle,
        key: &str,
        expected: Option<&str>,
        when: &str,
    ) -> Result<(), KvError> {
        let found = self.port().get(node, key, Read::Linearizable).await?;
        if found.as_deref() == expected {
            return Ok(());
        }
        let shown = |value: Option<&str>| value.map_or("nothing".into(), |it| format!("{it:?}"));
        Err(KvError::Other(format!(
            "{when}, {key} reads {}, not {}",
            shown(found.as_deref()),
            shown(expected)
        )))
    }
}
