//! Records: the heights, blocks and transactions to which steps gave a name, and the starts that they began.

use std::collections::BTreeMap;

use tokio::sync::oneshot;
use trellis_chain::BlockRef;
use trellis_domain::NodeName;
use trellis_sessions::chain::BuiltTransaction;

use super::SUBJECT;
use crate::{Extension, StepError, StepResult, TrellisWorld};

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

/// A transaction with a name.
#[derive(Debug, Clone)]
pub(super) struct NamedTransaction {
    pub(super) built: BuiltTransaction,
    /// The name of the wallet that built it; `None` if it is invalid.
    pub(super) wallet: Option<String>,
}

impl TrellisWorld {
    pub(super) fn chain_records(&mut self) -> StepResult<&mut ChainRecords> {
        self.session_mut(SUBJECT.name)
    }

    /// The height that was recorded as `label`.
    pub(super) fn recorded_height(&self, label: &str) -> StepResult<u64> {
        let records: &ChainRecords = self.session(SUBJECT.name)?;
        recorded(&records.heights, "height", label)
    }

    /// The block that was recorded as `label`.
    pub(super) fn recorded_block(&self, label: &str) -> StepResult<BlockRef> {
        let records: &ChainRecords = self.session(SUBJECT.name)?;
        recorded(&records.blocks, "block", label)
    }

    /// The transaction called `label`.
    pub(super) fn recorded_transaction(&self, label: &str) -> StepResult<NamedTransaction> {
        let records: &ChainRecords = self.session(SUBJECT.name)?;
        recorded(&records.transactions, "transaction", label)
    }
}

/// The value called `label`.
///
/// # Errors
/// An unknown name, with the known ones.
fn recorded<T: Clone>(known: &BTreeMap<String, T>, kind: &str, label: &str) -> StepResult<T> {
    known.get(label).cloned().ok_or_else(|| {
        let known: Vec<&str> = known.keys().map(String::as_str).collect();
        let known = if known.is_empty() {
            "none".to_owned()
        } else {
            known.join(", ")
        };
        StepError::new(format!(
            "no {kind} is called {label:?}; known names: {known}"
        ))
    })
}
