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
};
use crate::{
    error::{SourceError, SourceErrorKind},
    position::{BlockPosition, NetworkIdentity},
    source::ChainSource,
};

/// A node that fails this often to give its identity, although it gives its head, is taken to have none.
const IDENTITY_ATTEMPTS: usize = 3;

pub(super) struct Local<'a> {
    check: &'a SyncCheck,
    facts: &'a SharedFacts,
    index: usize,
    /// When the last request began, and its result. Peers that answer together share a request.
    last: Mutex<Option<(Instant, Option<BlockPosition>)>>,
}

impl<'a> Local<'a> {
    pub(super) fn new(check: &'a SyncCheck, facts: &'a SharedFacts, index: usize) -> Self {
        Self {
            check,
            facts,
            index,
            last: Mutex::default(),
        }
    }

    /// Never returns.
    pub(super) async fn watch(&self) {
        let mut identity = IdentityRequest::default();
        loop {
            let began = Instant::now();
            let is_news = !identity.is_done;
            if let Some(chain) = self.chain_after(began).await
                && let Ok(Some(network)) = identity.send(chain.source).await
            {
                self.facts.lock().locals[self.index].network = Some(network);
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
        let mut last = self.last.lock().await;
        if last.is_none_or(|(began, _)| began < moment) {
            let began = Instant::now();
            let answer = source.tip_position().await;
            let node = &mut self.facts.lock().locals[self.index];
            match &answer {
                Ok(tip) => node.answered(*tip),
                Err(error) if is_rate_limit(error) => node.failed(error, VALID_FOR),
                Err(error) => node.failed(error, Duration::ZERO),
            }
            *last = Some((began, answer.ok()));
        }
        Some(Chain {
            source,
            tip: (*last)?.1?,
            attempts: 1,
        })
    }
}

/// Asks a node for its identity until that is known.
#[derive(Default)]
pub(super) struct IdentityRequest {
    pub(super) is_done: bool,
    failures: usize,
}

impl IdentityRequest {
    /// The identity, the first time that it is known.
    pub(super) async fn send(
        &mut self,
        source: &dyn ChainSource,
    ) -> Result<Option<NetworkIdentity>, SourceError> {
        if self.is_done {
            return Ok(None);
        }
        let network = match source.network_identity().await {
            Ok(network) => network,
            Err(error) => {
                self.failures += usize::from(!is_rate_limit(&error));
                if self.failures < IDENTITY_ATTEMPTS {
                    return Err(error);
                }
                NetworkIdentity::default()
            }
        };
        self.is_done = true;
        Ok(Some(network))
    }
}

fn is_rate_limit(error: &SourceError) -> bool {
    matches!(error.kind, SourceErrorKind::RateLimited { .. })
}
