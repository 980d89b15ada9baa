//! The content of observed blocks, in the types of the caller.

use std::{sync::Arc, time::Duration};

use serde::de::DeserializeOwned;
use tokio::sync::watch;
use trellis_chain::{BlockId, BlockRef, ChainView, SourceErrorKind};
use trellis_domain::{Evidence, NodeName, VerdictKind};

use super::{ChainSession, Witnesses};
use crate::{StepError, StepResult};

/// The result of a condition on the blocks of a chain.
enum Reading {
    /// It holds for the chain that ends with this block, which is `None` for a chain without blocks.
    Met(Option<BlockRef>),
    Unmet,
    Unknown(String),
}

impl ChainSession {
    /// Requests a block from `node`, and reads its JSON as a `T`.
    ///
    /// # Errors
    /// A node that does not serve the block, or JSON that does not fit `T`.
    pub async fn read_block<T: DeserializeOwned>(
        &self,
        node: &NodeName,
        id: BlockId,
    ) -> StepResult<T> {
        let source = self.source(&self.cluster().node(node)?)?;
        let json = source.block_json(id).await.map_err(|error| {
            let kind = match error.kind {
                SourceErrorKind::Unsupported => VerdictKind::Mistake,
                _ => VerdictKind::Inconclusive,
            };
            StepError::from(error).with_kind(kind)
        })?;
        let json = json
            .ok_or_else(|| StepError::inconclusive(format!("{node} does not serve block {id}")))?;
        serde_json::from_str(&json).map_err(|error| {
            let expected = std::any::type_name::<T>();
            StepError::mistake(format!(
                "cannot read block {id} of {node} as {expected}: {error}"
            ))
        })
    }

    /// Waits until `predicate` holds for the observed blocks on the chain of `node`, oldest first and without the genesis block.
    ///
    /// Each block is [read](ChainSession::read_block) once. After a reorg, `predicate` gets only the blocks of the new chain.
    ///
    /// # Errors
    /// As for [`ChainSession::confirm`]. A timeout is inconclusive if some blocks of the chain were not read.
    pub async fn confirm_blocks<T: DeserializeOwned + Send>(
        &self,
        node: &NodeName,
        goal: &str,
        within: Duration,
        predicate: impl FnMut(&[T]) -> bool + Send,
    ) -> StepResult<Evidence> {
        let (observed, chains) = watch::channel(Arc::default());
        let reading = watch::Sender::new(Reading::Unknown(
            "the blocks have not been read yet".to_owned(),
        ));
        let is_met = |view: &ChainView| {
            let entries = view.blocks_of(node.as_str());
            if entries.is_empty() {
                reading.send_replace(Reading::Unknown(format!("the chain of {node} is unknown")));
                return false;
            }
            let blocks = entries.iter().rev().map(|it| it.block_ref());
            let chain: Arc<[BlockRef]> = blocks.filter(|it| it.height > 0).collect();
            observed.send_replace(Arc::clone(&chain));
            matches!(*reading.borrow(), Reading::Met(head) if head.is_none_or(|it| chain.contains(&it)))
        };
        let confirmed = tokio::select! {
            confirmed = self.confirm(Witnesses::node(node), goal, within, is_met) => confirmed,
            Err(mistake) = self.read_chains(node, chains, predicate, &reading) => return Err(mistake),
        };
        confirmed.map_err(|error| {
            let why = match &*reading.borrow() {
                _ if !error.is_violation() => return error,
                Reading::Unmet => return error,
                Reading::Met(_) => "the condition was met after the last poll".to_owned(),
                Reading::Unknown(why) => why.clone(),
            };
            StepError::inconclusive(format!("{error}\n{why}"))
        })
    }

    /// Reads the new blocks of each of the `chains`, and reports what `predicate` says of them.
    async fn read_chains<T: DeserializeOwned>(
        &self,
        node: &NodeName,
        mut chains: watch::Receiver<Arc<[BlockRef]>>,
        mut predicate: impl FnMut(&[T]) -> bool,
        reading: &watch::Sender<Reading>,
    ) -> StepResult {
        let mut read: Vec<BlockRef> = Vec::new();
        let mut blocks = Vec::new();
        'chains: while chains.changed().await.is_ok() {
            let chain = Arc::clone(&chains.borrow_and_update());
            while let Some(last) = read.last()
                && chain.binary_search(last).is_err()
            {
                read.pop();
                blocks.pop();
            }
            let known = chain.partition_point(|it| Some(it) <= read.last());
            for block in &chain[known..] {
                match self.read_block(node, block.id).await {
                    Ok(content) => blocks.push(content),
                    Err(error) if error.kind() == Some(VerdictKind::Mistake) => return Err(error),
                    Err(error) => {
                        reading.send_replace(Reading::Unknown(error.to_string()));
                        continue 'chains;
                    }
                }
                read.push(*block);
            }
            reading.send_replace(match read.first() {
                _ if predicate(&blocks) => Reading::Met(read.last().copied()),
                Some(first) if first.height > 1 => {
                    Reading::Unknown(format!("the observed blocks begin with {first}"))
                }
                _ => Reading::Unmet,
            });
        }
        Ok(())
    }
}
