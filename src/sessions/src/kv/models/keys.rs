//! Clients that read, write and swap single keys.

mod generator;
mod reads;

use std::collections::BTreeSet;

use trellis_consistency::{Action, Anomaly, Claim};
use trellis_domain::{Evidence, NodeHandle};
use trellis_macros::async_trait;

pub(in crate::kv) use self::reads::KeyReads;
use super::{ClientModel, FinalReads, Generator, Problem, Purpose, Query, Store};
use crate::StepResult;
use crate::kv::{
    KvError, Read,
    preflight::{retry_idempotent, retry_refused},
    store::no_node,
};

/// The shared keys.
#[derive(Default)]
pub(in crate::kv) struct Keys(pub(super) Vec<String>);

#[async_trait]
impl ClientModel for Keys {
    fn generator(&self, number: u32) -> Box<dyn Generator + '_> {
        Box::new(generator::of(&self.0, number))
    }

    fn write(&self, _: &str, value: &str) -> Action {
        let value = format!("w-{value}").into();
        Action::Write { value }
    }

    fn shared_keys(&self) -> &[String] {
        &self.0
    }

    async fn try_on(&self, store: &Store, node: &NodeHandle, key: &str) -> Result<(), KvError> {
        let port = &store.port;
        let expect =
            |key, value, when| expect_read(store, node, key, Read::Linearizable, value, when);
        for value in ["first", "second"] {
            retry_idempotent(store, || port.put(node, key, value)).await?;
            expect(key, Some(value), "after its write").await?;
        }
        let unwritten = store.next_key();
        expect(&unwritten, None, "without any write").await?;
        if !port.can_swap() {
            return Ok(());
        }
        for (old, is_equal, value) in [("first", false, "second"), ("second", true, "third")] {
            let action = Action::Cas {
                old: old.into(),
                value: "third".into(),
            };
            let swap = || store.try_out(node, key, &action);
            let done = if is_equal {
                retry_refused(store, swap).await?
            } else {
                retry_idempotent(store, swap).await?
            };
            let is_swapped = done.is_some();
            if is_swapped != is_equal {
                return Err(KvError::Other(format!(
                    "a compare-and-swap that expects {old:?} in a key with \"second\" returned {is_swapped}"
                )));
            }
            expect(key, Some(value), "after a compare-and-swap").await?;
        }
        Ok(())
    }

    /// Reads `key` locally, through each group of requests.
    async fn try_copies(&self, store: &Store, key: &str, problem: &Problem) -> StepResult {
        let group_of = |node: &NodeHandle| store.port.request_group(node);
        let groups: BTreeSet<_> = store.running().iter().map(group_of).collect();
        for group in groups {
            try_local_reads(store, group, key, problem).await?;
        }
        Ok(())
    }

    /// A key keeps only its last value, so a final read shows no order.
    fn purpose_for(&self, claim: Claim) -> Option<Purpose> {
        (claim == Claim::Without(Anomaly::LostWrite)).then_some(Purpose::Losses)
    }

    async fn read_back(&self, reads: FinalReads<'_>) -> StepResult<Evidence> {
        let store = reads.store;
        let of_keys = KeyReads::new(reads)?;
        let evidence = of_keys.everywhere().await?;
        if store.history().losses().is_none() {
            let nodes = match evidence.sources().count() {
                all if all == store.running().len() => "every running node".to_owned(),
                some => format!("{some} of the running nodes"),
            };
            let note = format!("{} acknowledged writes are on {nodes}", of_keys.keys.len());
            store.cluster.journal().note(note);
        }
        Ok(evidence)
    }

    fn first_query(&self, store: &Store) -> Option<Query> {
        let history = store.history();
        let key = history.changed_keys().next()?;
        Some(Query::of_key(key, Read::Linearizable))
    }

    fn reads_keys(&self) -> bool {
        true
    }
}

/// Asks the nodes of `group` in turn, since their own copies may get the value late.
async fn try_local_reads(store: &Store, group: usize, key: &str, problem: &Problem) -> StepResult {
    let has_swapped = store.port.can_swap();
    let value = if has_swapped { "third" } else { "second" };
    let unwritten = store.next_key();
    let mut turn = 0_usize;
    let mut refusals = 0;
    loop {
        let mut nodes = store.running();
        nodes.retain(|it| store.port.request_group(it) == group);
        let node = &nodes[turn.checked_rem(nodes.len()).ok_or_else(no_node)?];
        // Where all nodes redirect or refuse, no verdict will rest on their own copies.
        let read = if refusals < nodes.len() {
            Read::Local
        } else {
            Read::Linearizable
        };
        let reads = async {
            expect_read(store, node, key, read, Some(value), "after its write").await?;
            expect_read(store, node, &unwritten, read, None, "without any write").await
        };
        match reads.await {
            Ok(()) => return Ok(()),
            Err(error) => {
                let is_refusal = matches!(error, KvError::NotLeader { .. });
                refusals = if is_refusal { refusals + 1 } else { 0 };
                problem.note(format!("a local read (`local_read`) on {node}"), error)?;
            }
        }
        store.await_leader().await;
        turn += 1;
    }
}

async fn expect_read(
    store: &Store,
    node: &NodeHandle,
    key: &str,
    read: Read,
    expected: Option<&str>,
    when: &str,
) -> Result<(), KvError> {
    let found = retry_idempotent(store, || store.port.get(node, key, read)).await?;
    if found.as_deref() == expected {
        return Ok(());
    }
    Err(KvError::Other(format!(
        "{when}, {key} reads {}, not {}",
        shown(found.as_deref()),
        shown(expected)
    )))
}

/// A value, or its absence, in a message.
fn shown(value: Option<&str>) -> String {
    value.map_or_else(|| "nothing".to_owned(), |it| format!("{it:?}"))
}
