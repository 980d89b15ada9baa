//! Asks a local node for its head and its final block: at each interval, and whenever a peer has answered.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::Mutex,
    time::{Instant, sleep_until},
};

use super::{
    compare::Chain,
    facts::{PeerFacts, SharedFacts, VALID_FOR},
    heads::{Heads, sample},
};
use crate::{
    Finality,
    error::SourceError,
    optional_call::OptionalCall,
    position::{BlockPosition, NetworkIdentity},
    source::ChainSource,
};

/// How often a node is asked for a genesis block that it does not give.
const GENESIS_ATTEMPTS: usize = 3;
/// So many failures are left to a source, to find out which of its calls are served.
const OWN_FAILURES_MAX: usize = 3;

pub(super) struct Local {
    pub(super) source: Arc<dyn ChainSource>,
    pub(super) index: usize,
    answers: Mutex<Answers>,
    finality: FinalityRequest,
}

#[derive(Default)]
struct Answers {
    /// When the last request began, and its result. Peers that answer together share a request.
    last: Option<(Instant, Option<BlockPosition>)>,
    heads: Heads,
}

impl Local {
    pub(super) fn new(source: Arc<dyn ChainSource>, index: usize) -> Self {
        Self {
            source,
            index,
            answers: Mutex::default(),
            finality: FinalityRequest::default(),
        }
    }

    /// Never returns.
    pub(super) async fn watch(self: Arc<Self>, facts: Arc<SharedFacts>) {
        let mut identity = IdentityRequest::default();
        loop {
            let began = Instant::now();
            let is_news = identity.answers == 0;
            let chain = self.chain_after(&facts, began).await;
            if let Some(chain) = chain {
                let answer = identity.send(chain.source, !chain.tip.is_empty()).await;
                let node = &mut facts.lock().locals[self.index];
                match answer {
                    Ok(network) => node.network = network.or(node.network.take()),
                    Err(error) => node.failed(&error, Duration::MAX),
                }
            }
            let was_asked = std::mem::replace(&mut facts.lock().locals[self.index].is_asked, true);
            if is_news || !was_asked {
                facts.announce();
            }
            if let Some(chain) = chain {
                self.ask_finality(&facts).await;
                self.measure_interval(&facts, &chain.tip).await;
            }
            sleep_until(began + facts.rules.interval).await;
        }
    }

    /// Its chain, by a request that began at `moment` or later; `None` if that failed.
    pub(super) async fn chain_after(
        &self,
        facts: &SharedFacts,
        moment: Instant,
    ) -> Option<Chain<'_>> {
        let source = &*self.source;
        let Answers { last, heads } = &mut *self.answers.lock().await;
        if last.is_none_or(|(began, _)| began < moment) {
            let began = Instant::now();
            let asked = trellis_clock::Instant::now();
            let answer = sample(source).await;
            let known = &mut *facts.lock();
            let node = &mut known.locals[self.index];
            node.is_limited = answer.as_ref().is_err_and(SourceError::is_rate_limited);
            match &answer {
                Ok(tip) => {
                    heads.add(tip);
                    known.local_answered(&facts.rules, self.index, *tip, asked);
                }
                Err(error) if error.is_rate_limited() => node.failed(error, VALID_FOR),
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

    pub(super) async fn ask_finality(&self, facts: &SharedFacts) {
        let asked = trellis_clock::Instant::now();
        let answer = self.finality.send(&*self.source).await;
        let known = &mut *facts.lock();
        match answer {
            Ok(finality) => known.local_finalized(&facts.rules, self.index, finality, asked),
            Err(error) if known.locals[self.index].head.is_some() => {
                known.locals[self.index].failed(&error, Duration::MAX);
            }
            Err(_) => {}
        }
    }

    /// Only near the head of a peer, since a chain may have had another pace long ago.
    async fn measure_interval(&self, facts: &SharedFacts, tip: &BlockPosition) {
        let needs_it = |peer: &PeerFacts| {
            peer.pairs[self.index].streak > 0
                && facts.rules.is_steady(peer)
                && peer.freshness.age.is_some()
                && peer.freshness.interval.is_none()
        };
        let is_needed = {
            let known = facts.lock();
            known.locals[self.index].interval.is_none() && known.peers.iter().any(needs_it)
        };
        // Without it, the check waits for the next block.
        if is_needed && let Ok(freshness) = self.source.freshness(tip, Duration::ZERO).await {
            facts.lock().locals[self.index].interval = freshness.interval;
        }
    }
}

/// Asks a node for its final block, unless it does not serve that call.
#[derive(Default)]
pub(super) struct FinalityRequest(OptionalCall<Finality>);

impl FinalityRequest {
    pub(super) async fn send(&self, source: &dyn ChainSource) -> Result<Finality, SourceError> {
        let answer = self.0.every(Duration::ZERO, source.finality()).await?;
        Ok(answer.unwrap_or(Finality::Unreported))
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
            answer => {
                answer.inspect_err(|it| self.failures += usize::from(!it.is_rate_limited()))?
            }
        };
        self.answers += 1;
        self.has_genesis = network.genesis.is_some();
        Ok(Some(network))
    }
}
