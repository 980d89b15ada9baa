//! The blocks of one node, by its `block` request.
//!
//! Recent ones are kept. So a poll requests only new blocks, and a walk that was cancelled continues where it ended.

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use parking_lot::Mutex;
use trellis_apps::{ChainClient, ChainError, ChainTransfer};
use trellis_chain::{
    Block, BlockId, IdError, Output, Refusal, SourceError, SourceErrorKind, Transaction, TxId,
};
use trellis_clock::Instant;
use trellis_requests::RequestError;

/// The number of headers that are kept, besides those above the final block.
const KEPT: usize = 512;
/// How long a longer walk keeps all headers.
const LONG_WALK_FOR: Duration = Duration::from_secs(10);

pub(super) type Asked<T> = Result<T, SourceError>;

/// A block, with the number that its node gives it.
pub(super) struct Header {
    pub(super) block: Block,
    /// Its height, or its slot if the block has one.
    pub(super) number: u64,
    /// Since 1970.
    pub(super) time: Option<Duration>,
    pub(super) has_time_key: bool,
}

pub(super) struct Headers {
    pub(super) node: Arc<str>,
    pub(super) client: ChainClient,
    kept_max: usize,
    kept: Mutex<Kept>,
    /// Set when the numbers of blocks have contradicted each other, so that no later height is believed.
    pub(super) misnumbered: OnceLock<SourceError>,
}

#[derive(Default)]
struct Kept {
    headers: HashMap<BlockId, Arc<Header>>,
    long_walk: Option<Instant>,
}

impl Headers {
    /// `depth` is that of final blocks.
    pub(super) fn new(node: &str, client: ChainClient, depth: usize) -> Self {
        Self {
            node: node.into(),
            client,
            kept_max: KEPT + depth,
            kept: Mutex::default(),
            misnumbered: OnceLock::new(),
        }
    }

    /// The id of the head, as the node writes it; `None` if it has no block yet.
    pub(super) async fn head(&self) -> Asked<Option<String>> {
        match self.client.head().await {
            Err(ChainError::NoBlock) => Ok(None),
            answer => answer.map(Some).map_err(|error| self.error("head", error)),
        }
    }

    /// The header, if it is kept.
    pub(super) fn known(&self, id: &BlockId) -> Option<Arc<Header>> {
        self.kept.lock().headers.get(id).cloned()
    }

    /// The header, which is then kept; `None` if the node does not know it.
    pub(super) async fn get(&self, id: BlockId) -> Asked<Option<Arc<Header>>> {
        if let Some(known) = self.known(&id) {
            return Ok(Some(known));
        }
        let header = self.fetch(id).await?.map(Arc::new);
        self.kept
            .lock()
            .headers
            .extend(header.clone().map(|it| (id, it)));
        Ok(header)
    }

    /// Requests the header.
    pub(super) async fn fetch(&self, id: BlockId) -> Asked<Option<Header>> {
        let text = id.to_string();
        let found = self.client.block(&text).await;
        let Some(found) = found.map_err(|error| self.error("block", error))? else {
            return Ok(None);
        };
        if !found.has_height && self.client.table().has_at_height() {
            return Err(self.invalid("block", "it must give `height`, since there is `at_height`"));
        }
        // Every comparison takes two blocks with one id for the same block.
        if [found.number.to_string(), format!("{:#x}", found.number)].contains(&text) {
            let problem = format!(
                "the id {text} is only the number of its block, which would hide every fork and loss; give a hash as the id, or both, as in `17-HASH`"
            );
            return Err(self.invalid("block", problem));
        }
        let transaction = |id: &String| {
            Ok(Transaction {
                id: self.listed("block", id)?,
                inputs: Vec::new(),
                outputs: Vec::new(),
            })
        };
        let transactions = match (&found.transfers, &found.transactions) {
            (Some(transfers), _) => Some(transfers.iter().map(|it| self.transfer(it)).collect()),
            (None, Some(ids)) => Some(ids.iter().map(transaction).collect::<Asked<_>>()),
            (None, None) => None,
        };
        let parent = found.parent.as_ref().map(|it| self.parse("block", it));
        let block = Block {
            slot: (!found.has_height).then_some(found.number),
            transactions: transactions.transpose()?,
            ..Block::header(id, parent.transpose()?)
        };
        Ok(Some(Header {
            block,
            number: found.number,
            time: found.time,
            has_time_key: found.has_time_key,
        }))
    }

    fn transfer(&self, found: &ChainTransfer) -> Asked<Transaction> {
        let outputs = found.outputs.iter().map(|it| Output {
            id: Some(it.id.as_str().into()),
            owner: it.owner.as_str().into(),
            value: it.value,
            operation: 0,
        });
        Ok(Transaction {
            id: self.checked("block", TxId::from_text(&found.id))?,
            inputs: found.inputs.iter().map(|id| id.as_str().into()).collect(),
            outputs: outputs.collect(),
        })
    }

    /// The chain that ends with `top`, newest first, up to the first header that `is_last`, given the length so far.
    /// It ends earlier with the oldest block that the node serves, and requests no block after the `deadline`.
    pub(super) async fn walk(
        &self,
        top: Arc<Header>,
        deadline: Option<Instant>,
        mut is_last: impl FnMut(&Header, usize) -> bool + Send,
    ) -> Asked<Vec<Arc<Header>>> {
        let mut last = Arc::clone(&top);
        let mut chain = vec![top];
        while !is_last(&last, chain.len())
            && let Some(id) = last.block.parent
        {
            if self.known(&id).is_none() {
                if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                    break;
                }
                if chain.len() >= self.kept_max {
                    self.kept.lock().long_walk = Some(Instant::now());
                }
            }
            let has_slot = last.block.slot.is_some();
            let found = match self.get(id).await {
                // Slots are counted from the end of a walk, so one error must not end it.
                Ok(None) if has_slot => self.get(id).await,
                Err(error) if has_slot && error.code().is_some() => self.get(id).await,
                found => found,
            };
            let parent = match found {
                Ok(Some(parent)) => parent,
                // The next call continues the list.
                Err(error) if error.is_rate_limited() && deadline.is_some() => break,
                // Some nodes answer with an error for a block that they have pruned.
                Err(error) if error.code().is_none() => return Err(error),
                Ok(None) | Err(_) => break,
            };
            let gap = last.number.saturating_sub(parent.number);
            if gap == 0 || gap > 1 && !has_slot {
                let (number, below) = (last.number, parent.number);
                let problem = format!(
                    "the parent of block {number} has the number {below}; numbers must fall, and only a `slot` may have gaps"
                );
                let error = self
                    .misnumbered
                    .get_or_init(|| self.invalid("block", problem));
                return Err(error.clone());
            }
            chain.push(Arc::clone(&parent));
            last = parent;
        }
        Ok(chain)
    }

    /// Drops the headers that are far below `head`, or above it, if there are too many.
    pub(super) fn trim(&self, head: &Header) {
        let mut kept = self.kept.lock();
        let is_walking = kept
            .long_walk
            .is_some_and(|at| at.elapsed() < LONG_WALK_FOR);
        if kept.headers.len() > 2 * self.kept_max && !is_walking {
            let distance = |header: &Arc<Header>| header.number.abs_diff(head.number);
            let mut distances: Vec<u64> = kept.headers.values().map(distance).collect();
            let (_, limit, _) = distances.select_nth_unstable(self.kept_max);
            kept.headers.retain(|_, header| distance(header) <= *limit);
        }
    }

    /// The id of a block in the result of the `entry` of the table.
    pub(super) fn parse(&self, entry: &str, text: &str) -> Asked<BlockId> {
        self.checked(entry, BlockId::from_text(text))
    }

    /// The same for a transaction in a list.
    pub(super) fn listed(&self, entry: &str, text: &str) -> Asked<TxId> {
        self.checked(entry, TxId::listed(text))
    }

    fn checked<T>(&self, entry: &str, id: Result<T, IdError>) -> Asked<T> {
        id.map_err(|error| self.invalid(entry, error.to_string()))
    }

    pub(super) fn invalid(&self, entry: &str, problem: impl Into<String>) -> SourceError {
        self.error(entry, ChainError::Unexpected(problem.into()))
    }

    pub(super) fn error(&self, entry: &str, error: ChainError) -> SourceError {
        let kind = match error {
            ChainError::Request(RequestError::Http(error)) => {
                SourceErrorKind::Connection(error.into())
            }
            ChainError::Request(RequestError::Body(error)) => SourceErrorKind::Body(error.into()),
            ChainError::Request(RequestError::TimedOut(within)) => {
                SourceErrorKind::TimedOut { within }
            }
            ChainError::Redirected(status, to) => Refusal::Redirected(status, to).into(),
            ChainError::RateLimited(retry_after) => SourceErrorKind::RateLimited { retry_after },
            ChainError::Refused { status, text } => match u16::try_from(status) {
                Ok(status @ (401 | 403)) => SourceErrorKind::Unauthorised { status },
                _ => SourceErrorKind::Node {
                    code: status.into(),
                    message: text,
                },
            },
            other => SourceErrorKind::Described {
                problem: readable::in_one_line(&other),
            },
        };
        SourceError {
            node: Arc::clone(&self.node),
            call: format!("chain.{entry}"),
            kind,
        }
    }
}
