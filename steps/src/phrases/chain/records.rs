//! Records: the heights, blocks and transactions to which steps gave a name, and the starts that they began.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use tokio::sync::oneshot;
use trellis_chain::{BlockRef, Owner, SourceError};
use trellis_domain::NodeName;
use trellis_sessions::{StepError, StepResult, chain::BuiltTransaction};

use crate::{
    phrase::CHAIN,
    world::{Extension, TrellisWorld, names::known_names},
};

/// Values by name. They belong to one cluster.
#[derive(Default)]
pub(super) struct ChainRecords {
    pub(super) heights: BTreeMap<String, u64>,
    pub(super) blocks: BTreeMap<String, BlockRef>,
    pub(super) transactions: BTreeMap<String, NamedTransaction>,
    /// The starts in the background that no step has waited for. A channel closes without a message if its start fails.
    pub(super) starts: Vec<(NodeName, oneshot::Receiver<()>)>,
}

impl Extension for ChainRecords {}

/// The records of a cluster before its first one.
static NONE: LazyLock<ChainRecords> = LazyLock::new(ChainRecords::default);

/// A transaction with a name.
#[derive(Debug, Clone)]
pub(super) struct NamedTransaction {
    pub(super) built: BuiltTransaction,
    /// The name of the wallet that built it; `None` if submitting it does not count for a wallet.
    pub(super) wallet: Option<String>,
    /// The node to which it was submitted last, and its answer.
    pub(super) answer: Option<(NodeName, Result<(), SourceError>)>,
    /// The step that submitted it last, and the nodes that listed it in their mempools then.
    pub(super) listed: (u64, BTreeSet<NodeName>),
    /// For a self-transfer: the owner, and its balance before.
    pub(super) debits: Option<(Owner, u128)>,
}

pub(super) fn chain_records(world: &mut TrellisWorld) -> StepResult<&mut ChainRecords> {
    world.chain()?;
    if world.session::<ChainRecords>(CHAIN).is_err() {
        world.add_session(ChainRecords::default());
    }
    world.session_mut(CHAIN)
}

fn known(world: &TrellisWorld) -> StepResult<&ChainRecords> {
    world.chain()?;
    Ok(world.session(CHAIN).unwrap_or(&NONE))
}

/// The transaction called `label`, to change its record.
pub(super) fn named_transaction<'a>(
    world: &'a mut TrellisWorld,
    label: &str,
) -> StepResult<&'a mut NamedTransaction> {
    let named = chain_records(world)?.transactions.get_mut(label);
    named.ok_or_else(|| StepError::mistake(format!("no transaction is called {label:?}")))
}

/// The height that was recorded as `label`.
pub(super) fn recorded_height(world: &TrellisWorld, label: &str) -> StepResult<u64> {
    recorded(&known(world)?.heights, "height", label)
}

/// The block that was recorded as `label`.
pub(super) fn recorded_block(world: &TrellisWorld, label: &str) -> StepResult<BlockRef> {
    recorded(&known(world)?.blocks, "block", label)
}

/// The transaction called `label`.
pub(super) fn recorded_transaction(
    world: &TrellisWorld,
    label: &str,
) -> StepResult<NamedTransaction> {
    recorded(&known(world)?.transactions, "transaction", label)
}

/// The value called `label`.
///
/// # Errors
/// An unknown name, with the known ones.
fn recorded<T: Clone>(known: &BTreeMap<String, T>, kind: &str, label: &str) -> StepResult<T> {
    known.get(label).cloned().ok_or_else(|| {
        let known = known_names(known.keys());
        StepError::mistake(format!(
            "no {kind} is called {label:?}; known names: {known}"
        ))
    })
}
