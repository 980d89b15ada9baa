//! What wallets need from a node that a `[chain]` table describes.

use trellis_chain::{Block, Entry, Head, SourceErrorKind, TxId};

use super::{Asked, FileSource, LONG_WALK_MAX};

/// The codes of JSON-RPC, HTTP and a shell for a request that never got to the check of transactions.
const NO_SUCH_CALL: [i64; 4] = [-32601, 404, 405, 127];

impl FileSource {
    pub(super) async fn pending(&self) -> Asked<Vec<TxId>> {
        let headers = &self.headers;
        match headers.client.mempool().await {
            Ok(Some(ids)) => ids.iter().map(|id| headers.listed("mempool", id)).collect(),
            Ok(None) => self.unsupported("the mempool"),
            Err(error) => Err(headers.error("mempool", error)),
        }
    }

    pub(super) async fn send(&self, transaction: &str) -> Asked<()> {
        let result = self.headers.client.submit(transaction).await;
        let result = result.map_err(|error| {
            let mut error = self.headers.error("submit", error);
            // Otherwise a misspelt request would count as the refusal of an invalid transaction.
            if error.code().is_some_and(|it| NO_SUCH_CALL.contains(&it)) {
                error.kind = SourceErrorKind::Unsupported;
            }
            error
        })?;
        let id = result.and_then(|text| text.trim().parse().ok());
        if let Some((accounts, id)) = self.chain.accounts.as_ref().zip(id) {
            accounts.driver.confirm_id(transaction, id);
        }
        Ok(())
    }

    /// The oldest block of the chain of `head`, from which balances are counted.
    pub(super) async fn oldest_block(&self, head: &Head) -> Asked<Option<Entry>> {
        let headers = &self.headers;
        if let Some(genesis) = self.genesis().await? {
            let header = headers.get(genesis).await?;
            return Ok(header.map(|it| Entry {
                height: 0,
                block: it.block.clone(),
            }));
        }
        let Some(tip) = headers.get(head.tip).await? else {
            return Ok(None);
        };
        let chain = headers
            .walk(tip, None, |_, length| length >= LONG_WALK_MAX)
            .await?;
        Ok(chain.last().map(|oldest| {
            let height = head.height.saturating_sub(chain.len() as u64 - 1);
            match oldest.block.parent {
                // Some nodes do not serve their genesis block.
                Some(genesis) if height == 1 => Entry {
                    height: 0,
                    block: Block::header(genesis, None),
                },
                _ => Entry {
                    height,
                    block: oldest.block.clone(),
                },
            }
        }))
    }
}
