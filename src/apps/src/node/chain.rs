//! The requests of the `[chain]` table to one node.

pub(crate) mod bodies;
pub(crate) mod driver;
pub(crate) mod transfers;
mod values;

use std::{
    iter::{RepeatN, repeat_n},
    sync::{Arc, LazyLock},
    time::Duration,
};

use node_http::{Gateway, QUEUE_FULL, QUEUE_FULL_PAUSE, Refusal};
use readable::shortened_in_middle;
use regex::{Captures, Regex};
use reqwest::Url;
use thiserror::Error;
use tokio::sync::Semaphore;
use trellis_clock::{Instant, sleep};
use trellis_domain::VerdictKind;
use trellis_requests::{Received, Request, RequestError, Variables, is_page, json::Value};

pub use self::values::ChainBlock;
use crate::{
    file::chain::{ChainTable, Steady},
    node::client::{NodeClient, Purpose},
};

/// The default time limit of a request.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// More time for each mined block.
const MINE_EACH: Duration = Duration::from_millis(50);
/// The number of blocks that a managed node is asked for at a time. Its queue must keep room for the requests of steps and drivers.
const CONCURRENT_BLOCKS_MAX: usize = 8;
const NOT_FOUND: i32 = 404;
/// The number of characters of an answer in an error.
const SHOWN_CHARS_MAX: usize = 200;

/// A tag that is only an operand.
static OPERAND: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\{\{ *(id|height|height_hex|count) *\}\}").expect("the expression is valid")
});

/// A failed request of the `[chain]` table.
#[derive(Debug, Error)]
pub enum ChainError {
    /// There was no usable answer.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// The node answered with an error.
    #[error("the node answered with error {status}: {text}")]
    Refused {
        /// The code of JSON-RPC, the HTTP status, or the exit code.
        status: i32,
        /// The beginning of the answer.
        text: String,
    },
    /// The node has asked for a pause, of which this much is left.
    #[error("the node limits the rate of requests")]
    RateLimited(Duration),
    /// The result is not what the entry must give.
    #[error("{0}")]
    Unexpected(String),
    /// The node has no head, since its chain is still empty.
    #[error("the node has no block yet")]
    NoBlock,
    /// A redirect that must not be followed, with its status and its target.
    #[error("the node redirects with status {0}")]
    Redirected(u16, Option<Url>),
}

type Asked<T> = Result<T, ChainError>;

/// Sends the requests of a `[chain]` table to one node. Ids are texts as the node writes them.
pub struct ChainClient {
    client: NodeClient,
    /// `None` if all of its requests are commands.
    gateway: Option<Gateway>,
    table: Arc<ChainTable>,
    /// The time limit of a request, unless the file sets one.
    within: Duration,
    /// Limits the concurrent requests for blocks.
    block_permits: Semaphore,
}

impl NodeClient {
    /// Its client for the `[chain]` table; `None` if the file has none.
    pub fn chain(self) -> Option<ChainClient> {
        let table = Arc::clone(self.file.chain()?);
        let endpoint = table.ports().find_map(|port| self.node().endpoint(port));
        // Another node may be distant, so that most requests are in transit and not in its queue.
        let permits = if self.node().is_managed() {
            CONCURRENT_BLOCKS_MAX
        } else {
            Semaphore::MAX_PERMITS
        };
        Some(ChainClient {
            block_permits: Semaphore::new(permits),
            gateway: endpoint.map(|it| Gateway::at(it.url().expose())),
            client: self,
            table,
            within: ANSWER_WITHIN,
        })
    }
}

impl ChainClient {
    /// The same client with another time limit for requests to which the file gives none.
    #[doc(hidden)]
    #[must_use]
    pub fn answering_within(self, within: Duration) -> Self {
        Self { within, ..self }
    }

    /// Lets unknown errors of the node slow its requests.
    pub fn treat_as_public(&self) {
        self.gateway.iter().for_each(Gateway::treat_as_public);
    }

    /// The table.
    pub fn table(&self) -> &ChainTable {
        &self.table
    }

    /// The id of the head.
    pub async fn head(&self) -> Asked<String> {
        let received = self.send(&self.table.head, &[], Duration::ZERO).await?;
        let request = &self.table.head;
        if let Some(id) = values::id(self.result(request, &received).await?)? {
            return Ok(id);
        }
        // Only the whole filter tells an empty value from a misspelt key.
        if received.answer.is_success
            && !received.body().trim().is_empty()
            && !received.value(request, ANSWER_WITHIN).await?.is_missing()
        {
            return Err(ChainError::NoBlock);
        }
        let status = received.answer.status;
        let text = shown(&received);
        Err(ChainError::Unexpected(format!(
            "no id in the answer {status}: {text}"
        )))
    }

    /// The id of the last final block; `None` if there is none yet, or no request for it.
    pub async fn finalized(&self) -> Asked<Option<String>> {
        match self.table.final_request() {
            Some(request) => values::id(self.ask(request, &[]).await?),
            None => Ok(None),
        }
    }

    /// The id of the block at `height` on the node's chain; `None` if there is none, or no request for it.
    pub async fn at_height(&self, height: u64) -> Asked<Option<String>> {
        let Some(request) = &self.table.at_height else {
            return Ok(None);
        };
        let _permit = self.block_permits.acquire().await;
        let hex = format!("{height:#x}");
        let operands = [("height", height.into()), ("height_hex", hex.into())];
        values::id(self.ask(request, &operands).await?)
    }

    /// The name or number of its chain; `None` without a request for it.
    #[doc(hidden)]
    pub async fn chain_id(&self) -> Asked<Option<String>> {
        let Some(request) = &self.table.chain_id else {
            return Ok(None);
        };
        Ok(Some(as_text(self.fact(request).await?)))
    }

    /// The value of `identity.node`, within that of `identity.network`; `None` without a request for it that fits the node.
    pub async fn peer_id(&self) -> Asked<Option<String>> {
        let file = &self.client.file;
        let Some(node) = &file.node_identity else {
            return Ok(None);
        };
        let mut parts = Vec::new();
        let network = file
            .network_identity
            .iter()
            .map(|it| ("identity.network", it));
        for (key, value) in network.chain([("identity.node", node)]) {
            let request = file.request_for(value).map_err(ChainError::Unexpected)?;
            let result = self.fact(&request).await;
            let found = result.map(|result| value.find(&result).filter(|it| !it.is_null()));
            match found {
                // A peer is known by one port.
                Err(ChainError::Request(error)) if error.verdict_kind() == VerdictKind::Mistake => {
                    return Ok(None);
                }
                Ok(None)
                | Err(ChainError::Refused {
                    status: NOT_FOUND, ..
                }) if file.implies(key) => {
                    if value == node {
                        return Ok(None);
                    }
                }
                found => parts.push(as_text(found?.ok_or_else(nothing)?)),
            }
        }
        Ok(Some(parts.join("/")))
    }

    /// Whether the file says that its chain makes blocks all the time.
    pub async fn is_steady(&self) -> Asked<bool> {
        match &self.table.steady {
            Some(Steady::Request(request)) => self.flag(request).await,
            stated => Ok(matches!(stated, Some(Steady::Stated(true)))),
        }
    }

    /// Whether the node downloads the chain; `false` without a request for it.
    pub async fn is_syncing(&self) -> Asked<bool> {
        let Some(request) = &self.table.syncing else {
            return Ok(false);
        };
        self.flag(request).await
    }

    /// The number of its peers; `None` without a request for it.
    pub async fn peers(&self) -> Asked<Option<u64>> {
        self.number(self.table.peers.as_ref()).await
    }

    /// Its current slot; `None` without a request for it.
    pub async fn slot(&self) -> Asked<Option<u64>> {
        self.number(self.table.slot.as_ref()).await
    }

    /// Its current epoch; `None` without a request for it.
    pub async fn epoch(&self) -> Asked<Option<u64>> {
        self.number(self.table.epoch.as_ref()).await
    }

    /// The block with this id; `None` if the node does not know it.
    pub async fn block(&self, id: &str) -> Asked<Option<ChainBlock>> {
        let operands = [("id", id.into())];
        let _permit = self.block_permits.acquire().await;
        let block = ChainBlock::read(self.ask(&self.table.block, &operands).await?)?;
        if self.table.submit.is_some() && block.as_ref().is_some_and(|it| it.transfers.is_none()) {
            return Err(ChainError::Unexpected(
            "with a chain driver, it must give `transactions`, each with its `id`, `inputs` and `outputs`".to_owned(),
        ));
        }
        Ok(block)
    }

    /// The ids of the pending transactions; `None` without a request for them.
    #[doc(hidden)]
    pub async fn mempool(&self) -> Asked<Option<Vec<String>>> {
        let Some(request) = &self.table.mempool else {
            return Ok(None);
        };
        let result = self.ask(request, &[]).await?;
        let ids = result.to_strings().map(Some);
        ids.ok_or_else(|| values::unexpected("a list of ids", &result))
    }

    /// Makes one of the [`mining_calls`](Self::mining_calls), with a reward for `owner`, and returns the beginning of its answer.
    #[doc(hidden)]
    pub async fn mine_for(&self, count: u32, owner: &str) -> Asked<String> {
        let absent = || ChainError::Unexpected("the [chain] table has no `mine`".to_owned());
        let request = self.table.mine.as_ref().ok_or_else(absent)?;
        let operands = [("count", count.into()), ("owner", owner.into())];
        let received = self.send(request, &operands, MINE_EACH * count).await?;
        let answer = shown(&received);
        confirmed(request, received).await?;
        Ok(answer)
    }

    /// The `count` of each call that it takes to mine `blocks` blocks.
    #[doc(hidden)]
    pub fn mining_calls(&self, blocks: u32) -> RepeatN<u32> {
        if self.table.mines_many {
            repeat_n(blocks, usize::from(blocks > 0))
        } else {
            repeat_n(1, blocks as usize)
        }
    }

    /// Sends a signed transaction, and returns the result if that is a text.
    #[doc(hidden)]
    pub async fn submit(&self, transaction: &str) -> Asked<Option<String>> {
        let absent = || ChainError::Unexpected("the [chain] table has no `submit`".to_owned());
        let request = self.table.submit.as_ref().ok_or_else(absent)?;
        let operands = [("transaction", transaction.into())];
        let received = self.send(request, &operands, Duration::ZERO).await?;
        let result = confirmed(request, received).await?;
        Ok(result.as_str().map(str::to_owned))
    }

    async fn number(&self, request: Option<&Request>) -> Asked<Option<u64>> {
        let Some(request) = request else {
            return Ok(None);
        };
        values::number("a number", &self.ask(request, &[]).await?).map(Some)
    }

    async fn flag(&self, request: &Request) -> Asked<bool> {
        let received = self.send(request, &[], Duration::ZERO).await?;
        if !received.answer.is_success {
            return Err(refused(&received));
        }
        match self.result(request, &received).await? {
            Value::Bool(flag) => Ok(flag),
            other => Err(values::unexpected("true or false", &other)),
        }
    }

    /// Something that each node has, so that an answer without it is a refusal.
    async fn fact(&self, request: &Request) -> Asked<Value> {
        match self.ask(request, &[]).await? {
            Value::Null => Err(nothing()),
            Value::String(text) if text.is_empty() => Err(nothing()),
            result => Ok(result),
        }
    }

    async fn ask(&self, request: &Request, operands: &[(&str, minijinja::Value)]) -> Asked<Value> {
        let received = self.send(request, operands, Duration::ZERO).await?;
        self.result(request, &received).await
    }

    async fn send(
        &self,
        request: &Request,
        operands: &[(&str, minijinja::Value)],
        longer: Duration,
    ) -> Asked<Received> {
        if let Some(gateway) = &self.gateway {
            gateway.turn().await.map_err(ChainError::RateLimited)?;
        }
        // Letters and digits need no escaping. Without other tags, nothing is left to render.
        let operand = |found: &Captures<'_>| {
            let operand = operands.iter().find(|(name, _)| *name == &found[1]);
            let text = operand.map(|(_, value)| value.to_string());
            text.filter(|text| text.bytes().all(|it| it.is_ascii_alphanumeric()))
                .unwrap_or_else(|| found[0].to_owned())
        };
        let request = request.with_templates(|text| {
            if !text.contains("{%") {
                *text = OPERAND.replace_all(text, operand).into_owned();
            }
        });
        let variables = operands.iter();
        let variables = variables.map(|(name, value)| ((*name).to_owned(), value.clone()));
        let variables: Variables = variables.collect();
        let sent = self.send_until_queued(&request, &variables, self.within.saturating_add(longer));
        let mut received = sent.await?;
        let judged = self
            .client
            .judge(&request, &mut received, Purpose::Operation, ANSWER_WITHIN);
        judged.await?;
        let Some((gateway, status)) = self.gateway.as_ref().zip(received.http_status) else {
            return Ok(received);
        };
        match gateway.classify(status, &received.headers, received.body().as_bytes()) {
            Some(Refusal::Limited(pause)) => Err(ChainError::RateLimited(pause)),
            Some(Refusal::Unauthorised(status)) => Err(ChainError::Refused {
                status: status.into(),
                text: shown(&received),
            }),
            Some(Refusal::Redirected(status, to)) => Err(ChainError::Redirected(status, to)),
            // The entry decides, since 404 may stand for an unknown block.
            Some(Refusal::Error(..)) | None => Ok(received),
        }
    }

    /// Sends `request` until the node has room for it.
    async fn send_until_queued(
        &self,
        request: &Request,
        variables: &Variables,
        mut within: Duration,
    ) -> Asked<Received> {
        let deadline = Instant::now() + within;
        loop {
            let received = self
                .client
                .send_unfiltered(request, variables, within)
                .await?;
            let has_failed = received.http_status.is_some_and(|it| it.is_server_error());
            if !has_failed || received.body().trim() != QUEUE_FULL {
                return Ok(received);
            }
            within = deadline.saturating_duration_since(Instant::now() + QUEUE_FULL_PAUSE);
            if within < QUEUE_FULL_PAUSE {
                // As a refusal, it would count as the rejection of an invalid transaction.
                return Err(ChainError::RateLimited(QUEUE_FULL_PAUSE));
            }
            sleep(QUEUE_FULL_PAUSE).await;
        }
    }

    /// The filtered answer; `null` if the node does not know what was asked for.
    async fn result(&self, request: &Request, received: &Received) -> Asked<Value> {
        let text = received.body().trim();
        if received.answer.status == NOT_FOUND || received.answer.is_success && text == "null" {
            return Ok(Value::Null);
        }
        if !received.answer.is_success || is_page(text) {
            return Err(refused(received));
        }
        let selection = request.filter.as_ref().and_then(|it| it.selection.as_ref());
        if let Some(result) = selection.and_then(|it| it.apply(text)) {
            return Ok(result);
        }
        let result = received.value(request, ANSWER_WITHIN).await?;
        Ok(if result.is_missing() {
            Value::Null
        } else {
            result
        })
    }
}

/// The result of a request that changes something, unless the node or the filter denies it.
async fn confirmed(request: &Request, received: Received) -> Asked<Value> {
    let refusal = refused(&received);
    let answer = received.read(request, ANSWER_WITHIN).await?;
    if request.confirms(&answer) {
        Ok(answer.value)
    } else {
        Err(refusal)
    }
}

fn refused(received: &Received) -> ChainError {
    ChainError::Refused {
        status: received.answer.status,
        text: shown(received),
    }
}

fn shown(received: &Received) -> String {
    shortened_in_middle(received.answer.text.trim(), SHOWN_CHARS_MAX) + received.answer.advice()
}

fn nothing() -> ChainError {
    ChainError::Refused {
        status: NOT_FOUND,
        text: "no result".to_owned(),
    }
}

fn as_text(value: Value) -> String {
    match value {
        Value::String(text) => text,
        other => other.to_string(),
    }
}
