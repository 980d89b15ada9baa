//! A simulated node: chains that are functions of time, behind distance, limits, outages and a balancer.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use node_http::{RateLimit, needs_new_connection};
use parking_lot::Mutex;
use reqwest::{
    StatusCode,
    header::{HeaderMap, RETRY_AFTER},
};
use tokio::time::{Instant, sleep};
use trellis_macros::async_trait;

use super::chain::{Backend, Chain, Network};
use crate::{
    Block, BlockId, BlockPosition, ChainIdentity, ChainSource, Entry, Finality, Freshness, Head,
    NetworkIdentity, Peers, SourceError, SourceErrorKind, TxId,
    interval::{BlockDate, BlockInterval},
};

/// The time limit of a request.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// The way to a node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Access {
    pub(super) latency: Duration,
    pub(super) per_second: Option<usize>,
    pub(super) retry_after: Option<u64>,
    /// Its beginning and its end.
    pub(super) outage: Option<(Duration, Duration)>,
    /// Whether requests hang in the outage.
    pub(super) hangs: bool,
    /// The number of blocks that are not pruned.
    pub(super) keeps: Option<u64>,
    pub(super) hides_identity: bool,
    pub(super) hides_times: bool,
    pub(super) hides_finality: bool,
    /// From then on, it says that nothing is final.
    pub(super) loses_finality: Option<Duration>,
    /// Whether it takes another request to learn if its head is current.
    pub(super) freshness_is_asked: bool,
    /// Its balancer chooses a backend for each connection, instead of each request.
    pub(super) is_by_connection: bool,
}

pub(super) struct SimulatedNode {
    /// The same for two addresses of one node.
    pub(super) id: u8,
    /// They get requests or connections in turn.
    pub(super) backends: Vec<Backend>,
    pub(super) access: Access,
    name: String,
    network: Network,
    began: Instant,
    rate_limit: RateLimit,
    /// That of its last tip.
    freshness: Mutex<Freshness>,
    interval: BlockInterval,
    requests: Mutex<Requests>,
}

#[derive(Default)]
struct Requests {
    /// The number of choices of the balancer.
    turn: usize,
    /// Its choice for the kept connection.
    kept: Option<usize>,
    /// The times of those in the last second.
    recent: VecDeque<Instant>,
    /// The number of those above its limit.
    refused: usize,
}

impl Access {
    /// Whether it answers with 429 in its outage, instead of 502.
    pub(super) fn is_outage_a_limit(&self) -> bool {
        !self.hangs && self.retry_after.is_some()
    }
}

impl SimulatedNode {
    pub(super) fn new(
        id: u8,
        network: Network,
        backends: Vec<Backend>,
        access: Access,
    ) -> Arc<Self> {
        Arc::new(Self {
            id,
            backends,
            access,
            name: format!("node {id}"),
            network,
            began: Instant::now(),
            rate_limit: RateLimit::default(),
            interval: BlockInterval::new(network.stated_pace()),
            requests: Mutex::default(),
            freshness: Mutex::default(),
        })
    }

    pub(super) fn gives_times(&self) -> bool {
        self.network.has_times && !self.access.hides_times
    }

    pub(super) fn gives_finality(&self) -> bool {
        self.network.history.epoch.is_some() && !self.access.hides_finality
    }

    /// Whether one node answers each request soon.
    pub(super) fn is_quick(&self) -> bool {
        self.backends.len() == 1
            && self.access.outage.is_none()
            && self.access.per_second.is_none()
            && self.access.latency <= Duration::from_millis(300)
    }

    pub(super) fn refused_requests(&self) -> usize {
        self.requests.lock().refused
    }

    /// The chain of its highest backend.
    pub(super) fn best(&self, at: Duration) -> Chain {
        let chains = self.backends.iter().map(|it| it.at(&self.network, at));
        chains.max_by_key(|chain| chain.height).unwrap()
    }

    /// One request, which gives the chain of a backend as it was halfway.
    async fn request(&self) -> Result<Chain, SourceError> {
        self.exchange().await.map_err(|kind| SourceError {
            node: self.name.as_str().into(),
            call: "a request".to_owned(),
            kind,
        })
    }

    async fn exchange(&self) -> Result<Chain, SourceErrorKind> {
        let limited = |retry_after| SourceErrorKind::RateLimited { retry_after };
        let access = &self.access;
        self.rate_limit.turn().await.map_err(limited)?;
        let (now, at) = (Instant::now(), self.began.elapsed() + access.latency / 2);
        let is_down = access
            .outage
            .is_some_and(|(from, to)| (from..to).contains(&at));
        if is_down && access.hangs {
            sleep(ANSWER_WITHIN).await;
            return Err(SourceErrorKind::TimedOut {
                within: ANSWER_WITHIN,
            });
        }
        let backend = {
            let Requests {
                turn,
                kept,
                recent,
                refused,
            } = &mut *self.requests.lock();
            recent.retain(|it| now - *it < Duration::from_secs(1));
            recent.push_back(now);
            let is_allowed = !is_down && access.per_second.is_none_or(|it| recent.len() <= it);
            *refused += usize::from(!is_allowed && !is_down);
            is_allowed.then(|| {
                let mut choose = || {
                    *turn += 1;
                    *turn % self.backends.len()
                };
                let is_kept = access.is_by_connection && !needs_new_connection();
                self.backends[if is_kept {
                    *kept.get_or_insert_with(choose)
                } else {
                    choose()
                }]
            })
        };
        sleep(access.latency).await;
        if is_down && !access.is_outage_a_limit() {
            let message = "bad gateway".to_owned();
            return Err(SourceErrorKind::Node { code: 502, message });
        }
        let Some(backend) = backend else {
            let headers = access.retry_after.map(|it| (RETRY_AFTER, it.into()));
            let headers = HeaderMap::from_iter(headers);
            let pause = self
                .rate_limit
                .record(StatusCode::TOO_MANY_REQUESTS, &headers);
            return Err(limited(pause.unwrap()));
        };
        self.rate_limit.record(StatusCode::OK, &HeaderMap::new());
        Ok(backend.at(&self.network, at))
    }

    async fn date(&self, id: BlockId) -> Result<Option<BlockDate>, SourceError> {
        let chain = self.request().await?;
        let height = chain.height_of(id);
        let height = height.filter(|it| self.id_unless_pruned(&chain, *it).is_some());
        Ok(height.map(|height| BlockDate {
            parent: height.checked_sub(1).map(|it| chain.id(it)),
            time: Some(chain.date_of(height, &self.network)),
        }))
    }

    fn id_unless_pruned(&self, chain: &Chain, height: u64) -> Option<BlockId> {
        let depth = chain.height.checked_sub(height)?;
        let is_kept = self.access.keeps.is_none_or(|keeps| depth < keeps);
        is_kept.then(|| chain.id(height))
    }
}

#[async_trait]
impl ChainSource for SimulatedNode {
    fn name(&self) -> &str {
        &self.name
    }

    async fn tip_position(&self) -> Result<BlockPosition, SourceError> {
        let chain = self.request().await?;
        *self.freshness.lock() = Freshness {
            age: (self.gives_times()).then_some(chain.age + self.network.history.fast_clock),
            interval: self.network.stated_pace(),
            is_steady: !self.network.is_quiet,
            blocks_to_download: if chain.is_downloading { u64::MAX } else { 0 },
            ..Freshness::default()
        };
        Ok(BlockPosition::new(chain.id(chain.height), chain.height))
    }

    async fn freshness(
        &self,
        tip: &BlockPosition,
        recent: Duration,
    ) -> Result<Freshness, SourceError> {
        if self.access.freshness_is_asked {
            self.request().await?;
        }
        let mut freshness = *self.freshness.lock();
        if freshness.age > Some(recent) {
            freshness.interval = self.interval.up_to(tip.id, |id| self.date(id)).await?;
        }
        Ok(freshness)
    }

    async fn finality(&self) -> Result<Finality, SourceError> {
        if self.network.history.epoch.is_none() {
            return Ok(Finality::Unreported);
        }
        let height = self.request().await?.final_height;
        let is_lost = (self.access.loses_finality).is_some_and(|it| self.began.elapsed() > it);
        let height = height.filter(|_| self.gives_finality() && !is_lost);
        Ok(height.map_or(Finality::Unreported, Finality::Height))
    }

    async fn network_identity(&self) -> Result<NetworkIdentity, SourceError> {
        let (chain, _, _) = (
            self.request().await?,
            self.request().await?,
            self.request().await?,
        );
        let identity = NetworkIdentity {
            chain_id: Some(chain.network.to_string()),
            genesis_time_unix_ms: None,
            genesis: self.id_unless_pruned(&chain, 0),
            peer_id: Some(self.name.clone()),
        };
        Ok(if self.access.hides_identity {
            NetworkIdentity::default()
        } else {
            identity
        })
    }

    async fn id_at_height(
        &self,
        _: &BlockPosition,
        height: u64,
    ) -> Result<Option<BlockId>, SourceError> {
        Ok(self.id_unless_pruned(&self.request().await?, height))
    }

    async fn identity(&self) -> Result<ChainIdentity, SourceError> {
        unreachable!("not a call of a sync check")
    }

    async fn head(&self) -> Result<Head, SourceError> {
        unreachable!("not a call of a sync check")
    }

    async fn ancestors(&self, _: BlockId, _: Option<BlockId>) -> Result<Vec<BlockId>, SourceError> {
        unreachable!("not a call of a sync check")
    }

    async fn block(&self, _: BlockId) -> Result<Option<Block>, SourceError> {
        unreachable!("not a call of a sync check")
    }

    async fn blocks_after(&self, _: &Entry) -> Result<Vec<Block>, SourceError> {
        unreachable!("not a call of a sync check")
    }

    async fn mempool(&self) -> Result<Vec<TxId>, SourceError> {
        unreachable!("not a call of a sync check")
    }

    async fn submit(&self, _: &str) -> Result<(), SourceError> {
        unreachable!("not a call of a sync check")
    }

    async fn peers(&self) -> Result<Peers, SourceError> {
        unreachable!("not a call of a sync check")
    }

    async fn connect(&self, _: &str) -> Result<(), SourceError> {
        unreachable!("not a call of a sync check")
    }
}
