//! `--for`: the claim that nodes stay synced, while commands may stop and start those of `trellis up`.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use serde_json::json;
use trellis_chain::{
    ChainSource,
    http::HttpConfig,
    sync::{Excuse, LapseCause, SyncInvariant, SyncProgress, SyncSource, SyncWatch},
};
use trellis_clock::{Instant, sleep, timeout};
use trellis_domain::NodeState;
use trellis_macros::async_trait;
use trellis_observation::{DynError, ObservedSource, SourceProvider};
use trellis_sessions::chain::ChainApp;
use trellis_up::{ClusterClient, NodeStatus};

use super::{
    super::{
        StateArguments,
        exit::{FAILED, Failure, NO_TARGET, OTHER_NETWORK},
    },
    Outcome,
    nodes::Addresses,
    progress::Progress,
    report,
};

/// For how long a node may be silent, as in a scenario.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// The time between two requests for the state of a cluster.
const STATUS_EVERY: Duration = Duration::from_millis(500);
/// A longer time would overflow the clock.
const DURATION_MAX: Duration = Duration::from_hours(10 * 365 * 24);

/// The current clients of all nodes, and the faults of the local ones. Clones share them.
#[derive(Clone)]
pub(super) struct Nodes(Arc<Mutex<State>>);

struct State {
    local: Vec<Arc<dyn ChainSource>>,
    public: Vec<Arc<dyn ChainSource>>,
    /// The last stop or pause of each node, by the name of its client.
    faults: BTreeMap<Arc<str>, Excuse>,
    /// Whether the time is over. A node that is still down then counts like any that does not answer.
    is_over: bool,
}

impl Nodes {
    pub(super) fn new(local: Vec<Arc<dyn ChainSource>>, public: Vec<Arc<dyn ChainSource>>) -> Self {
        Self(Arc::new(Mutex::new(State {
            local,
            public,
            faults: BTreeMap::new(),
            is_over: false,
        })))
    }

    pub(super) async fn stay_synced(
        &self,
        watch: &SyncWatch,
        duration: Duration,
        output: &mut Progress,
    ) -> Outcome {
        let nodes = self.clone();
        let excuses = move |name: &str| {
            let state = nodes.0.lock();
            let fault = state.faults.get(name).copied();
            fault.filter(|it| it.ended.is_some() || !state.is_over)
        };
        let mut claim = SyncInvariant::new(watch.clone(), SILENCE_MAX, excuses);
        let began = Instant::now();
        let since_start = |verdict| SyncProgress {
            elapsed: began.elapsed(),
            verdict,
        };
        let mut lag_max = 0;
        let mut report = |progress: &SyncProgress| {
            let lags = progress.verdict.locals.iter().filter_map(|it| it.behind);
            lag_max = lags.fold(lag_max, u64::max);
            output.print(&since_start(progress.verdict.clone()));
        };
        let held = async {
            claim.confirm(&mut report).await?;
            if let Ok(lapse) =
                timeout(duration.min(DURATION_MAX), claim.breached(&mut report)).await
            {
                return Err(lapse);
            }
            self.0.lock().is_over = true;
            claim.confirm(&mut report).await
        };
        let held = held.await;
        let last = watch.observation().latest();
        let last = last.map(|it| since_start((*it.snapshot).clone()));
        let mut line = last.as_ref().map_or_else(|| json!({}), report::to_json);
        line["timed_out"] = json!(false);
        let stated = humantime::format_duration(duration);
        let (code, word, says) = match held {
            Ok(compared) => {
                let stayed = format!(
                    "all nodes stayed synced for {stated}, at most {lag_max} blocks behind"
                );
                let at_the_end = compared.map(|it| format!("; at the end, {it}"));
                (0, "synced", stayed + &at_the_end.unwrap_or_default())
            }
            Err(lapse) => match lapse.cause {
                LapseCause::Left if line["verdict"] == "forked" => (FAILED, "forked", lapse.text),
                LapseCause::Left | LapseCause::Silent => (FAILED, "not_yet", lapse.text),
                LapseCause::OtherNetwork => (OTHER_NETWORK, "other_network", lapse.text),
                LapseCause::Unconfirmed | LapseCause::Ended => (NO_TARGET, "no_target", lapse.text),
            },
        };
        line["verdict"] = json!(word);
        let context = format!("after {:.0?} of {stated}: ", began.elapsed());
        Outcome {
            code,
            says,
            line,
            context,
        }
    }

    /// Notes the stops, starts and pauses of the local nodes that belong to clusters of `trellis up`. Returns at once without any.
    pub(super) async fn follow_clusters(
        &self,
        addresses: &Addresses,
        chain: &dyn ChainApp,
        state: &StateArguments,
    ) -> Result<(), Failure> {
        let names: BTreeSet<&str> = addresses.kept.iter().flatten().map(|it| &*it.0).collect();
        let mut clusters = Vec::new();
        for name in names {
            let client = ClusterClient::find(&state.folder()?, Some(&name.parse()?), "trellis")?;
            clusters.push((name, client));
        }
        let mut known: BTreeMap<usize, NodeStatus> = BTreeMap::new();
        while !clusters.is_empty() {
            for (name, cluster) in &clusters {
                // The nodes of a cluster that has ended do not answer either.
                let nodes = cluster.status().await.map(|it| it.nodes);
                for node in nodes.unwrap_or_default() {
                    let place = Some(((*name).to_owned(), node.name.clone()));
                    let Some(index) = addresses.kept.iter().position(|it| *it == place) else {
                        continue;
                    };
                    if let Some(before) = known.insert(index, node.clone()) {
                        let config = &addresses.configs[index];
                        self.note_fault(&config.name, &before, &node);
                        // A container has another port after each start.
                        let mut endpoints = node.endpoints.iter();
                        let http = endpoints.find(|it| it.name().as_str() == "http");
                        if let Some(http) = http.filter(|_| node.endpoints != before.endpoints) {
                            let config = HttpConfig {
                                url: http.url().clone(),
                                ..config.clone()
                            };
                            let client = chain.source_at(config);
                            self.0.lock().local[index] =
                                client.map_err(|it| Failure::usage(it.to_string()))?;
                        }
                    }
                }
            }
            sleep(STATUS_EVERY).await;
        }
        Ok(())
    }

    fn note_fault(&self, name: &Arc<str>, before: &NodeStatus, node: &NodeStatus) {
        let is = |node: &NodeStatus, state: NodeState| node.state == state.to_string();
        let is_commanded = [NodeState::Stopped, NodeState::Paused, NodeState::Starting]
            .into_iter()
            .any(|it| is(node, it));
        let faults = &mut self.0.lock().faults;
        if is(before, NodeState::Running)
            && (is_commanded || node.incarnation != before.incarnation)
        {
            let began = Instant::now();
            faults.insert(Arc::clone(name), Excuse { began, ended: None });
        }
        if !is_commanded && let Some(fault) = faults.get_mut(name) {
            fault.ended.get_or_insert_with(Instant::now);
        }
    }
}

#[async_trait]
impl SourceProvider<SyncSource> for Nodes {
    async fn sources(&self) -> Result<Vec<ObservedSource<SyncSource>>, DynError> {
        let state = self.0.lock();
        Ok(SyncSource::all(state.local.clone(), state.public.clone()))
    }
}
