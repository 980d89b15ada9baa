//! Asks a local node for its head: at each interval, and whenever a peer has answered.

use std::time::Duration;

use tokio::{
    sync::Mutex,
    time::{Instant, sleep_until},
};

use super::{
    SyncCheck,
    compare::Chain,
    facts::{SharedFacts, VALID_FOR},
    heads::{Heads, sample},
};
use crate::{
    error::{SourceError, SourceErrorKind},
    optional_call::OptionalCall,
    position::{BlockPosition, NetworkIdentity},
    source::ChainSource,
};

/// How often a node is asked for a genesis block that it does not give.
const GENESIS_ATTEMPTS: usize = 3;
/// So many failures are left to a source, to find out which of its calls are served.
const OWN_FAILURES_MAX: usize = 3;

pub(super) struct Local<'a> {
    check: &'a SyncCheck,
    facts: &'a SharedFacts,
    index: usize,
    answers: Mutex<Answers>,
}

#[derive(Default)]
struct Answers {
    /// When the last request began, and its result. Peers that answer together share a request.
    last: Option<(Instant, Option<BlockPosition>)>,
    heads: Heads,
}

impl<'a> Local<'a> {
    pub(super) fn new(check: &'a SyncCheck, facts: &'a SharedFacts, index: usize) -> Self {
        Self {
            check,
            facts,
            index,
            answers: Mutex::default(),
        }
    }

    /// Never returns.
    pub(super) async fn watch(&self) {
        let mut identity = IdentityRequest::default();
        loop {
            let began = Instant::now();
            let is_news = identity.answers == 0;
            if let Some(chain) = self.chain_after(began).await {
                let answer = identity.send(chain.source, !chain.tip.is_empty()).await;
                let node = &mut self.facts.lock().locals[self.index];
                match answer {
                    Ok(network) => node.network = network.or(node.network.take()),
                    Err(error) => node.failed(&error, Duration::MAX),
                }
            }
            if is_news {
                self.facts.lock().locals[self.index].is_asked = true;
                self.facts.announce();
            }
            sleep_until(began + self.check.interval).await;
        }
    }

    /// Its chain, by a request that began at `moment` or later; `None` if that failed.
    pub(super) async fn chain_after(&self, moment: Instant) -> Option<Chain<'a>> {
        let source = &*self.check.local[self.index];
        let Answers { last, heads } = &mut *self.answers.lock().await;
        if last.is_none_or(|(began, _)| began < moment) {
            let began = Instant::now();
            let answer = sample(source).await;
            let node = &mut self.facts.lock().locals[self.index];
            node.is_limited = answer.as_ref().is_err_and(is_rate_limit);
            match &answer {
                Ok(tip) => {
                    heads.add(tip);
                    node.answered(*tip);
                }
                Err(error) if is_rate_limit(error) => node.failed(error, VALID_FOR),
                Err(error) => node.failed(error, Duration::ZERO),
            }
            *last = Some((began, answer.ok()));
        }
        Some(Chain {
            source,
            tip: (*last)?.1?,
            is_uneven: heads.is_uneven,
        })
    }
}

/// Asks a node for its identity until that is known.
#[derive(Default)]
pub(super) struct IdentityRequest {
    answers: usize,
    has_genesis: bool,
    failures: usize,
    /// Decides about a source that serves no identity at all.
    whole: OptionalCall<NetworkIdentity>,
}

impl IdentityRequest {
    /// The identity, if it may be news. Nodes that share a block share their genesis block, so not each `needs_genesis`.
    pub(super) async fn send(
        &mut self,
        source: &dyn ChainSource,
        needs_genesis: bool,
    ) -> Result<Option<NetworkIdentity>, SourceError> {
        let attempts = if needs_genesis && !self.has_genesis {
            GENESIS_ATTEMPTS
        } else {
            1
        };
        if self.answers >= attempts && !(needs_genesis && source.is_searching_genesis()) {
            return Ok(None);
        }
        let network = match source.network_identity().await {
            Err(error) if self.answers == 0 && self.failures >= OWN_FAILURES_MAX => self
                .whole
                .once(async { Err(error) })
                .await?
                .unwrap_or_default(),
            answer => answer.inspect_err(|it| self.failures += usize::from(!is_rate_limit(it)))?,
        };
        self.answers += 1;
        self.has_genesis = network.genesis.is_some();
        Ok(Some(network))
    }
}

fn is_rate_limit(error: &SourceError) -> bool {
    matches!(error.kind, SourceErrorKind::RateLimited { .. })
}
