//! Whether Trellis would have seen a transaction. Only then does its absence prove or refute a claim.

use std::{collections::BTreeMap, time::Duration};

use futures::future::join_all;
use trellis_chain::{BlockId, ChainView, Inclusion, NodeView, TransactionSearch, TxId, text_of};
use trellis_clock::Instant;
use trellis_requests::json::Value;

use super::{ChainSession, driver::confirm_signing};
use crate::{Needs, StepError, StepResult};

/// How long a claim of absence waits for old blocks to be read.
const SEARCH_FOR: Duration = Duration::from_mins(1);
/// The number of recent blocks whose JSON is searched for an id.
const INSPECTED_MAX: usize = 256;
/// The number of these that are requested at a time.
const CONCURRENT_MAX: usize = 8;
/// A shorter id could be in a block by chance.
const DISTINCT_BYTES_MIN: usize = 16;

/// What nodes have made of a transaction that steps submit, from the least to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reception {
    /// No step has submitted it.
    Unsent,
    /// Each submission has failed before a node examined it.
    Unanswered,
    /// A node has examined and refused it.
    Refused,
    /// A node has accepted it, and may drop it later.
    Accepted,
}

/// The id of a transaction in a `value` of a response, and its text.
///
/// # Errors
/// The rest of a sentence about that value.
pub fn transaction_in(value: &Value) -> Result<(TxId, &str), String> {
    let text = value.as_str().unwrap_or_default().trim();
    let digits = text.to_ascii_lowercase().parse();
    match digits.or_else(|_| TxId::from_text(text)) {
        // Some nodes respond with zeros if they have no id yet.
        Ok(id) if *id.as_bytes() != [0; 32] => Ok((id, text)),
        _ => Err(format!(
            "is not a transaction id: {}\n\
             expected a string of one word; select it with a pointer such as /hash, \
             or with a filter such as `.number | tostring`, `tostring | scan(\"[0-9a-fA-F]{{64}}\")` or `.hash | @base64d | tohex`",
            trellis_requests::json::shown(value)
        )),
    }
}

impl ChainSession {
    /// Lets the checks of final transactions cover one that a load has just sent.
    #[doc(hidden)]
    pub fn follow_sent(&self, id: TxId) {
        self.search().add_sent(id);
    }
}

/// One transaction on the observed chain.
#[derive(Clone, Copy)]
pub struct Sought<'a> {
    chain: &'a ChainSession,
    id: TxId,
}

impl<'a> Sought<'a> {
    /// The transaction with this id.
    pub fn new(chain: &'a ChainSession, id: TxId) -> Self {
        Self { chain, id }
    }

    /// Lets the observer read all blocks that may have it. A transaction that Trellis has built does not need that.
    pub fn begin_search(self) {
        self.chain.search().add(self.id);
    }

    /// Whether all blocks of the running nodes that may have it were read.
    pub fn is_search_complete(self, view: &ChainView) -> bool {
        view.running().all(|node| self.gap(view, node).is_none())
    }

    /// Why it may be on the chain of `node` even if `view` does not show it there.
    pub fn gap(self, view: &ChainView, node: &NodeView) -> Option<String> {
        self.chain.search().gap(view, node, &self.id)
    }

    /// Waits while old blocks are being read, so that an invariant does not count that time as silence.
    ///
    /// # Errors
    /// An interruption, or an observation that has stalled.
    pub async fn await_search(self) -> StepResult {
        let search = self.chain.search();
        if !search.contains(&self.id) {
            return Ok(());
        }
        let begun = Instant::now();
        let is_over =
            |view: &ChainView| !search.is_under_way(view, &self.id) || begun.elapsed() > SEARCH_FOR;
        let goal = "the transactions of earlier blocks";
        self.chain
            .wait_for(Needs::Nothing, goal, 2 * SEARCH_FOR, is_over)
            .await
    }

    /// Checks that its absence or its refusal says something about the nodes. This may submit a payment.
    ///
    /// # Errors
    /// An id that no node has shown, a transaction that reached no node, or a chain driver that may be unable to sign.
    pub async fn confirm_tested(self, reception: Reception) -> StepResult {
        self.await_search().await?;
        let search = self.chain.search();
        if search.contains(&self.id) && !search.has_found(&self.id) {
            return Err(StepError::inconclusive(format!(
                "no node has shown {} in a block or a mempool, so that id may be wrong; \
                 check the recorded value, and that a [chain] table has the entry `mempool`; \
                 if the node drops the transaction, first wait until it is pending",
                self.id
            )));
        }
        if reception == Reception::Unanswered && !is_seen(&self.chain.now().await?, &self.id) {
            return Err(StepError::inconclusive(
                "no node has accepted or refused it; submit it to a node that responds",
            ));
        }
        confirm_signing(self.chain, &self.id, reception).await
    }

    /// A sign that its id is not the one by which blocks list it. Such an id would be absent from every chain.
    pub async fn doubt(self, view: &ChainView) -> Option<String> {
        if !self.chain.search().contains(&self.id) || is_seen(view, &self.id) {
            return None;
        }
        let mut bytes = *self.id.as_bytes();
        if let Some(block) = view.graph.block_ref(&BlockId::from_bytes(bytes)) {
            return Some(format!(
                "that is the id of block {block}; record the id of the transaction instead"
            ));
        }
        if let Some(head) = view.best_head().filter(|it| self.is_unlike(it.id)) {
            return Some(format!(
                "it does not look like the id of a block, such as {}; check which value was recorded",
                head.id
            ));
        }
        bytes.reverse();
        if is_seen(view, &TxId::from_bytes(bytes)) {
            let advice = "record it with the filter `[scan(\"[0-9a-fA-F]{2}\")] | reverse | add`";
            return Some(format!(
                "the nodes list that id with its bytes in reverse order; {advice}"
            ));
        }
        self.mention(view).await
    }

    /// Whether the id is much shorter than that of the `block`, or lacks its hexadecimal digits.
    fn is_unlike(self, block: BlockId) -> bool {
        match (text_of(self.id.as_bytes()), text_of(block.as_bytes())) {
            (Some(own), Some(other)) => 2 * own.len() < other.len(),
            (own, _) => own.is_some(),
        }
    }

    /// Looks for the id in the other fields of recent blocks.
    async fn mention(self, view: &ChainView) -> Option<String> {
        // An id in another notation must be spelt exactly as blocks list it, which is easy to miss.
        let spelt = text_of(self.id.as_bytes()).map(|it| it.to_lowercase());
        let spelt = spelt
            .as_ref()
            .map(|it| format!("{}\"", it.trim_start_matches("0x")));
        let spelt = spelt.filter(|it| it.len() > DISTINCT_BYTES_MIN);
        let mut blocks = BTreeMap::new();
        for node in self.chain.running() {
            let source = self.chain.source(&node).ok()?;
            for entry in view.blocks_of(node.name().as_str()) {
                blocks.insert(entry.block_ref(), source.clone());
            }
        }
        let recent: Vec<_> = blocks.into_iter().rev().take(INSPECTED_MAX).collect();
        for blocks in recent.chunks(CONCURRENT_MAX) {
            let responses = join_all(
                blocks
                    .iter()
                    .map(|(block, source)| source.block_json(block.id)),
            )
            .await;
            for ((block, _), response) in blocks.iter().zip(responses) {
                let json = response.ok()?.unwrap_or_default();
                let mut words = json.split(|it: char| !it.is_ascii_alphanumeric());
                if words.any(|it| it.len() >= 64 && it.parse() == Ok(self.id))
                    || spelt
                        .as_ref()
                        .is_some_and(|it| json.to_lowercase().contains(it))
                {
                    return Some(format!(
                        "block {block} has that id, but not in its list of transactions; check which value was recorded, and what a [chain] table gives as `transactions`"
                    ));
                }
            }
        }
        // A filter with a wrong key and a default gives empty lists, and the id may be in an older block.
        let top = view.running().filter_map(NodeView::height).max();
        let has_older = top.is_some_and(|top| top > recent.len() as u64);
        (has_older && !TransactionSearch::has_listed_any(view)).then(|| {
            "no block has listed any transaction, so the filter of `transactions` may be wrong; check its key, or get another transaction included".to_owned()
        })
    }
}

fn is_seen(view: &ChainView, id: &TxId) -> bool {
    let mut states = view
        .running()
        .filter_map(|node| view.inclusion(id, &[&node.name]));
    states.any(|it| it != Inclusion::Unseen)
}
