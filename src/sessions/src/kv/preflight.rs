//! The preflight of clients: shows that each operation does what it is taken for, before any verdict rests on it.

mod lists;

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use futures::future::{BoxFuture, join_all};
use trellis_clock::timeout;
use trellis_consistency::ClientKind;
use trellis_domain::NodeHandle;

use super::{KvError, KvSession, Read, verify::shown, work::Work};
use crate::{Needs, StepError, StepResult};

/// Much longer than an election.
const PASSED_WITHIN: Duration = Duration::from_secs(15);
const GOAL: &str = "the operations of the clients to work without faults";
/// How often a node is asked that refuses an operation. It may only be shedding load.
const TRIES_MAX: usize = 3;

/// The last failure.
struct Problem(Mutex<String>);

impl KvSession {
    /// Tries all operations of `work`, until one node gets them all right. A key is then read locally, through each group of requests.
    pub(super) async fn preflight(&self, work: &Work) -> StepResult {
        self.connect_for(work.kind()).await?;
        let problem = Problem(Mutex::new("no answer".to_owned()));
        let tries = timeout(PASSED_WITHIN, async {
            let Some((key, value)) = self.until_operations_work(work, &problem).await? else {
                return Ok(());
            };
            let running = self.running();
            let groups: BTreeSet<_> = running
                .iter()
                .map(|it| self.port().request_group(it))
                .collect();
            for group in groups {
                self.until_local_reads_work(group, &key, value, &problem)
                    .await?;
            }
            Ok(())
        });
        let waiter = self.waiter();
        let seen = || {
            self.port()
                .last_statements()
                .iter()
                .fold(problem.last(), |all, it| format!("{all}\n  sent: {it}"))
        };
        let passed = waiter.supervised(Needs::AnyNode, GOAL, PASSED_WITHIN, &seen, tries);
        passed.await?.unwrap_or_else(|_| {
            // A broken node looks the same as a wrong request.
            Err(StepError::inconclusive(format!(
                "waited {PASSED_WITHIN:?} for {GOAL}; last seen: {}",
                seen()
            )))
        })
    }

    /// Connects to all nodes, which must work for one. The port sets the deadline.
    ///
    /// # Errors
    /// The error of the last node; or an interruption.
    #[doc(hidden)]
    pub async fn connect(&self) -> StepResult {
        self.connect_for(ClientKind::Keys).await
    }

    async fn connect_for(&self, kind: ClientKind) -> StepResult {
        let running = self.running();
        let all: Vec<_> = running
            .iter()
            .map(|it| self.port().connect(it, kind))
            .collect();
        let results = self.waiter().interruptible(join_all(all)).await?;
        let any = results.into_iter().reduce(Result::or);
        Ok(any.ok_or_else(no_node)??)
    }

    /// For work on keys, returns a key with its value.
    async fn until_operations_work(
        &self,
        work: &Work,
        problem: &Problem,
    ) -> StepResult<Option<(String, &'static str)>> {
        let mut turn = 0;
        let mut earliest = None;
        loop {
            let (node, key) = (self.leader_or(turn).ok_or_else(no_node)?, self.next_key());
            let tried = match work {
                Work::Keys(_) => self.try_operations(&node, &key).await.map(Some),
                Work::Transactions(_) => self.try_transactions(&node, &key).await.map(|()| None),
                Work::Queues(queues) => self.try_queue(&node, queues.name(0)).await.map(|()| None),
                Work::Logs(logs) => self
                    .try_log(&node, logs.name(0), &mut earliest)
                    .await
                    .map(|()| None),
            };
            match tried {
                Ok(value) => return Ok(value.map(|value| (key, value))),
                Err(error) => problem.note(&node, error)?,
            }
            self.await_leader().await;
            turn += 1;
        }
    }

    /// Asks the nodes of `group` in turn, since their own copies may get the value late.
    async fn until_local_reads_work(
        &self,
        group: usize,
        key: &str,
        value: &str,
        problem: &Problem,
    ) -> StepResult {
        let unwritten = self.next_key();
        let mut turn = 0_usize;
        let mut refusals = 0;
        loop {
            let mut nodes = self.running();
            nodes.retain(|it| self.port().request_group(it) == group);
            let node = &nodes[turn.checked_rem(nodes.len()).ok_or_else(no_node)?];
            // Where all nodes redirect or refuse, no verdict will rest on their own copies.
            let read = if refusals < nodes.len() {
                Read::Local
            } else {
                Read::Linearizable
            };
            let reads = async {
                self.expect_read(node, key, read, Some(value), "after its write")
                    .await?;
                self.expect_read(node, &unwritten, read, None, "without any write")
                    .await
            };
            match reads.await {
                Ok(()) => return Ok(()),
                Err(error) => {
                    let is_refusal = matches!(error, KvError::NotLeader { .. });
                    refusals = if is_refusal { refusals + 1 } else { 0 };
                    problem.note(format!("a local read (`local_read`) on {node}"), error)?;
                }
            }
            self.await_leader().await;
            turn += 1;
        }
    }

    /// Returns the value that `key` has in the end.
    async fn try_operations(&self, node: &NodeHandle, key: &str) -> Result<&'static str, KvError> {
        let (port, read) = (self.port(), Read::Linearizable);
        for value in ["first", "second"] {
            self.insist(|| port.put(node, key, value)).await?;
            self.expect_read(node, key, read, Some(value), "after its write")
                .await?;
        }
        self.expect_read(node, &self.next_key(), read, None, "without any write")
            .await?;
        if !port.can_swap() {
            return Ok("second");
        }
        for (old, is_equal, value) in [("first", false, "second"), ("second", true, "third")] {
            if self.insist(|| port.swap(node, key, old, "third")).await? != is_equal {
                return Err(KvError::Other(format!(
                    "a compare-and-swap that expects {old:?} in a key with \"second\" returned {}",
                    !is_equal
                )));
            }
            self.expect_read(node, key, read, Some(value), "after a compare-and-swap")
                .await?;
        }
        Ok("third")
    }

    async fn expect_read(
        &self,
        node: &NodeHandle,
        key: &str,
        read: Read,
        expected: Option<&str>,
        when: &str,
    ) -> Result<(), KvError> {
        let found = self.insist(|| self.port().get(node, key, read)).await?;
        if found.as_deref() == expected {
            return Ok(());
        }
        Err(KvError::Other(format!(
            "{when}, {key} reads {}, not {}",
            shown(found.as_deref()),
            shown(expected)
        )))
    }

    /// Repeats an operation that is refused, and so has had no effect.
    async fn insist<'a, T>(
        &self,
        operation: impl Fn() -> BoxFuture<'a, Result<T, KvError>>,
    ) -> Result<T, KvError> {
        for _ in 1..TRIES_MAX {
            match operation().await {
                Err(KvError::NotLeader { .. }) => {}
                result => return result,
            }
            self.await_leader().await;
        }
        operation().await
    }
}

impl Problem {
    /// Keeps `error`, or returns it if no further operation can succeed.
    fn note(&self, place: impl std::fmt::Display, error: KvError) -> StepResult {
        if matches!(error, KvError::Client(_)) {
            return Err(error.into());
        }
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = format!("{place}: {error}");
        Ok(())
    }

    fn last(&self) -> String {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

fn no_node() -> StepError {
    StepError::inconclusive("no node is running")
}
