//! The claim that nodes stay synced, and later questions to one observer.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::{sleep, timeout};
use trellis_clock::Instant;
use trellis_macros::async_trait;
use trellis_observation::{DynError, ObservedSource, SourceProvider};

use super::{
    chain::{Backend, History, Network, Progress},
    near_nodes,
    node::{Access, SimulatedNode},
};
use crate::{
    ChainSource,
    sync::{Excuse, LapseCause, SyncCheck, SyncInvariant, SyncRules, SyncSource, SyncWatch},
};

const SILENCE_MAX: Duration = Duration::from_secs(10);
const FOREVER: u64 = 1_000_000;

fn network(block_ms: u64) -> Network {
    Network {
        has_times: true,
        history: History {
            epoch: Some(32),
            is_pace_stated: false,
            ..History::TIDY
        },
        ..Network::plain(Duration::from_millis(block_ms))
    }
}

fn with(progress: Progress) -> Backend {
    Backend {
        progress,
        ..Backend::HEALTHY
    }
}

fn stops(from_s: u64, lasts_s: u64) -> Backend {
    let [from, lasts] = [from_s, lasts_s].map(Duration::from_secs);
    with(Progress::Stops { from, lasts })
}

fn check(network: Network, own: Backend, theirs: Backend) -> SyncCheck {
    let node = near_nodes(network);
    let peers = (1..=3).map(|id| node(id, vec![theirs])).collect();
    SyncCheck::new(vec![node(0, vec![own])], peers, Duration::ZERO)
}

/// The cause and the second of the failure of a claim that lasts for `seconds`.
async fn lapse_of(mut claim: SyncInvariant, seconds: u64) -> Option<(LapseCause, u64)> {
    let began = Instant::now();
    let held = async {
        claim.confirm(|_| {}).await?;
        let left = Duration::from_secs(seconds).saturating_sub(began.elapsed());
        if let Ok(lapse) = timeout(left, claim.breached(|_| {})).await {
            return Err(lapse);
        }
        claim.confirm(|_| {}).await?;
        claim.evidence()
    };
    let lapse = held.await.err()?;
    Some((lapse.cause, began.elapsed().as_secs()))
}

#[tokio::test(start_paused = true)]
async fn the_claim_fails_soon_after_a_node_stops_following() {
    let healthy = Backend::HEALTHY;
    let late = |ms| {
        with(Progress::Late {
            by: Duration::from_millis(ms),
        })
    };
    let final_stuck = Backend {
        final_stuck: Some(0),
        ..healthy
    };
    let forked = Backend {
        fork: Some((1_050, 2)),
        ..healthy
    };
    let left = |seconds| Some((LapseCause::Left, seconds));
    for (block_ms, own, theirs, expected) in [
        (200, healthy, healthy, None),
        (200, late(3_000), healthy, None),
        (12_000, late(3_000), healthy, None),
        (600_000, healthy, healthy, None),
        (1_000, stops(30, 3), healthy, None),
        // The peers pause too, as on a chain with random gaps.
        (1_000, stops(30, 40), stops(30, 40), None),
        (1_000, stops(30, 10), healthy, left(36..40)),
        (200, late(20_000), healthy, left(5..8)),
        (12_000, stops(30, FOREVER), healthy, left(41..45)),
        // In the last second of the claim.
        (200, stops(119, FOREVER), healthy, left(124..128)),
        (1_000, final_stuck, healthy, left(60..90)),
        (1_000, forked, healthy, left(60..70)),
        (
            1_000,
            stops(110, FOREVER),
            stops(110, FOREVER),
            Some((LapseCause::Unconfirmed, 170..175)),
        ),
    ] {
        let (watch, _runtime) = check(network(block_ms), own, theirs).start();

        let lapse = lapse_of(SyncInvariant::new(watch, SILENCE_MAX, |_| None), 120).await;

        let is_right = match (&expected, lapse) {
            (Some((cause, seconds)), Some(lapse)) => {
                *cause == lapse.0 && seconds.contains(&lapse.1)
            }
            (expected, lapse) => expected.is_none() && lapse.is_none(),
        };
        assert!(
            is_right,
            "{block_ms} ms, {own:?}: {lapse:?}, not {expected:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_loses_its_final_block_falls_behind() {
    let network = network(1_000);
    let access = Access {
        loses_finality: Some(Duration::from_secs(10)),
        ..Access::default()
    };
    let mut check = check(network, Backend::HEALTHY, Backend::HEALTHY);
    check.local = vec![SimulatedNode::new(
        0,
        network,
        vec![Backend::HEALTHY],
        access,
    )];
    let (watch, _runtime) = check.start();

    let lapse = lapse_of(SyncInvariant::new(watch, SILENCE_MAX, |_| None), 120).await;

    assert_eq!(lapse.map(|it| it.0), Some(LapseCause::Left));
}

#[tokio::test(start_paused = true)]
async fn silence_is_neither_a_pass_nor_a_breach() {
    let network = network(1_000);
    for (is_local, outage_s, expected) in [
        (true, 5, None),
        (true, FOREVER, Some(LapseCause::Silent)),
        (false, 60, None),
        (false, FOREVER, Some(LapseCause::Unconfirmed)),
    ] {
        let node = |id| {
            let outage = (Duration::from_secs(20), Duration::from_secs(20 + outage_s));
            let access = Access {
                outage: (is_local == (id == 0)).then_some(outage),
                ..Access::default()
            };
            SimulatedNode::new(id, network, vec![Backend::HEALTHY], access) as Arc<dyn ChainSource>
        };
        let check = SyncCheck::new(vec![node(0)], (1..=3).map(node).collect(), Duration::ZERO);
        let (watch, _runtime) = check.start();

        let lapse = lapse_of(SyncInvariant::new(watch, SILENCE_MAX, |_| None), 200).await;

        assert_eq!(lapse.map(|it| it.0), expected, "{is_local}, {outage_s} s");
    }
}

#[tokio::test(start_paused = true)]
async fn a_fault_excuses_a_node_only_while_it_lasts_and_for_its_recovery() {
    for (stop_s, expected) in [(30, None), (70, None), (90, Some(LapseCause::Left))] {
        let began = Instant::now();
        let excuses = move |_: &str| {
            let ended = began + Duration::from_secs(50);
            (began.elapsed() >= Duration::from_secs(20)).then(|| Excuse {
                ended: Some(ended).filter(|it| *it <= Instant::now()),
                began: began + Duration::from_secs(20),
            })
        };
        let (watch, _runtime) = check(network(1_000), stops(20, stop_s), Backend::HEALTHY).start();

        let lapse = lapse_of(SyncInvariant::new(watch, SILENCE_MAX, excuses), 120).await;

        assert_eq!(lapse.map(|it| it.0), expected, "{stop_s} s");
    }
}

#[tokio::test(start_paused = true)]
async fn a_later_wait_does_not_pass_on_what_an_earlier_one_has_seen() {
    let stopped = stops(20, FOREVER);
    for theirs in [Backend::HEALTHY, stopped] {
        let began = Instant::now();
        let (watch, _runtime) = check(network(200), stopped, theirs).start();
        let is_synced = async || {
            let concluded = watch.conclude(Duration::from_secs(10), |_| {}).await;
            concluded.unwrap().report.progress.verdict.is_synced()
        };

        assert!(is_synced().await);
        sleep(Duration::from_secs(20).saturating_sub(began.elapsed())).await;
        assert!(!is_synced().await, "{theirs:?}");
    }
}

#[derive(Clone)]
struct Changing(Arc<Mutex<Vec<ObservedSource<SyncSource>>>>);

#[async_trait]
impl SourceProvider<SyncSource> for Changing {
    async fn sources(&self) -> Result<Vec<ObservedSource<SyncSource>>, DynError> {
        Ok(self.0.lock().clone())
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_comes_and_goes_does_not_hide_another_that_stops() {
    let network = network(1_000);
    let SyncCheck { local, public, .. } = check(network, stops(40, FOREVER), Backend::HEALTHY);
    let restarted: Vec<_> = (0..30)
        .map(|_| near_nodes(network)(9, vec![Backend::HEALTHY]))
        .collect();
    let lasting = SyncSource::all(local, public);
    let sources = Changing(Arc::new(Mutex::new(lasting.clone())));
    let (watch, _runtime) = SyncWatch::start(sources.clone(), SyncRules::default());
    let restarts = async {
        for node in restarted {
            for node in [vec![node], Vec::new()] {
                *sources.0.lock() = [SyncSource::all(node, Vec::new()), lasting.clone()].concat();
                sleep(Duration::from_secs(2)).await;
            }
        }
    };

    let claim = lapse_of(SyncInvariant::new(watch, SILENCE_MAX, |_| None), 120);
    let (lapse, ()) = tokio::join!(claim, restarts);

    std::assert_matches!(lapse, Some((LapseCause::Left, 46..50)));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_starts_later_has_time_to_catch_up() {
    let network = network(1_000);
    for (stop_s, expected) in [(32, None), (FOREVER, Some(LapseCause::Left))] {
        let SyncCheck { local, public, .. } = check(network, Backend::HEALTHY, Backend::HEALTHY);
        let later = near_nodes(network)(9, vec![stops(0, stop_s)]);
        let sources = Changing(Arc::new(Mutex::new(SyncSource::all(local, public))));
        let (watch, _runtime) = SyncWatch::start(sources.clone(), SyncRules::default());
        let start = async {
            sleep(Duration::from_secs(20)).await;
            let later = SyncSource::all(vec![later], Vec::new());
            sources.0.lock().extend(later);
        };

        let claim = lapse_of(SyncInvariant::new(watch, SILENCE_MAX, |_| None), 120);
        let (lapse, ()) = tokio::join!(claim, start);

        assert_eq!(lapse.map(|it| it.0), expected, "{stop_s} s");
    }
}

#[tokio::test(start_paused = true)]
async fn an_hour_stays_within_the_limits_of_the_peers() {
    for (block_ms, per_second) in [(200, 5), (12_000, 5), (2_000, 2)] {
        let network = network(block_ms);
        let access = Access {
            latency: Duration::from_millis(100),
            per_second: Some(per_second),
            ..Access::default()
        };
        let peers =
            [1, 2, 3].map(|id| SimulatedNode::new(id, network, vec![Backend::HEALTHY], access));
        let public = peers.iter().map(|it| Arc::clone(it) as _).collect();
        let local = vec![near_nodes(network)(0, vec![Backend::HEALTHY])];
        let (watch, _runtime) = SyncCheck::new(local, public, Duration::ZERO).start();
        let refused = || peers.iter().map(|it| it.refused_requests()).sum::<usize>();
        let mut claim = SyncInvariant::new(watch, SILENCE_MAX, |_| None);
        claim.confirm(|_| {}).await.unwrap();
        // The limit is unknown until a peer has refused a request.
        sleep(Duration::from_secs(3)).await;
        let at_first = refused();

        let held = timeout(Duration::from_hours(1), claim.breached(|_| {})).await;

        assert!(held.is_err(), "{held:?}");
        assert_eq!(refused(), at_first, "{block_ms} ms, {per_second} a second");
    }
}
