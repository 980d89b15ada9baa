//! Health and readiness of a node, derived from its status.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant, UNIX_EPOCH},
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::{
    http::TokenFile,
    node::{GenerationStatus, NodeState, NodeStatus, Role},
    settings::Settings,
    shards::ShardSet,
    stream::BlockedReason,
    types::ViewTable,
};

/// The commit that this was built from, from `PROJECTION_COMMIT` at build time.
pub const COMMIT: &str = match option_env!("PROJECTION_COMMIT") {
    Some(commit) => commit,
    None => "unknown",
};
/// How long events may wait without progress before the node is not ready.
const STALLED_AFTER: Duration = Duration::from_secs(30);
/// How long before it is not healthy either, and a new process may help.
const UNHEALTHY_AFTER: Duration = Duration::from_mins(5);

/// The health report of a node.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct Report {
    /// Whether the process works. If not, start it again.
    pub healthy: bool,
    /// Whether all checks pass.
    pub ready: bool,
    /// `starting`, `running`, `waiting`, `failed`, `stopping` or `stopped`.
    pub state: String,
    /// The readiness checks.
    pub checks: Vec<Check>,
    /// How long the process runs, in seconds.
    pub uptime_s: u64,
    /// The last sequence of the stream.
    pub stream_last: u64,
    /// How many events were received.
    pub received: u64,
    /// Subscription restarts, by reason.
    pub restarts: BTreeMap<String, u64>,
    /// The size of the store.
    pub store_used_bytes: u64,
    /// The size up to which it may grow.
    pub store_limit_bytes: u64,
    /// Each generation of views that the node keeps.
    pub generations: Vec<GenerationReport>,
}

impl Report {
    /// One line for each failed check.
    pub fn problems(&self) -> Vec<String> {
        let line = |check: &Check| format!("{}: {}", check.name, check.message);
        self.checks.iter().filter(|it| !it.ok).map(line).collect()
    }
}

/// A readiness check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// Its name.
    pub name: String,
    /// Whether it passed.
    pub ok: bool,
    /// The state, with advice if the check failed.
    pub message: String,
}

/// One generation of views.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct GenerationReport {
    /// Its name, such as `account@1`.
    pub projection: String,
    /// Its purpose.
    pub role: Role,
    /// The shards that this node keeps.
    pub shards: ShardSet,
    /// All events up to this sequence are in the views.
    pub checkpoint: u64,
    /// How many events are not.
    pub behind: u64,
    /// Whether it is as recent as the stream.
    pub caught_up: bool,
    /// The age of the event at the checkpoint while others wait; otherwise 0.
    pub lag_seconds: f64,
    /// How many events are in quarantine.
    pub quarantined: usize,
    /// How many views wait for an operator.
    pub parked: usize,
    /// Why it stopped, and what to do.
    pub blocked: Option<String>,
}

/// The description of the running node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Info {
    /// The version.
    pub version: String,
    /// The commit.
    pub commit: String,
    /// The stream.
    pub stream: String,
    /// The types of views, with the hashes of their programs.
    pub projections: BTreeMap<String, String>,
    /// Where the token for decisions is, if the node has generated it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_file: Option<TokenFile>,
}

/// The health of a node.
pub struct Health {
    status: watch::Receiver<NodeStatus>,
    store_limit: usize,
    lag_max: Option<u64>,
    started: Instant,
    is_stopping: AtomicBool,
    /// The sum of all checkpoints, and since when it is the same while events wait.
    progress: Mutex<(u64, Instant)>,
}

impl Health {
    /// The health of the node that reports `status`.
    pub fn new(settings: &Settings, status: watch::Receiver<NodeStatus>) -> Self {
        Self {
            status,
            store_limit: settings.storage_bytes_max,
            lag_max: settings.ready_lag_max,
            started: Instant::now(),
            is_stopping: AtomicBool::new(false),
            progress: Mutex::new((0, Instant::now())),
        }
    }

    /// Reports from now on that the node is not ready, because it is about to stop.
    pub fn stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    /// The current report.
    pub fn report(&self) -> Report {
        let status = self.status.borrow().clone();
        let is_stopping = self.is_stopping.load(Ordering::Relaxed);
        let (state, waits_for) = match &status.state {
            _ if is_stopping => ("stopping", None),
            _ if status.failed.is_some() => ("failed", status.failed.as_deref()),
            NodeState::Starting => ("starting", None),
            NodeState::Running => ("running", None),
            NodeState::Waiting { reason } => ("waiting", Some(reason.as_str())),
            NodeState::Stopped => ("stopped", None),
        };
        let stalled = self.stalled(&status, Instant::now());
        let process = (state != "running").then(|| waits_for.unwrap_or(state).to_owned());
        let nats = "not connected; start the server with JetStream, or set nats_url";
        let nats = (!status.connected).then(|| nats.into());
        let storage = status.storage_error.as_ref();
        let storage = storage.map(|error| format!("{error}; free some space, the node retries"));
        let stall = format!("no progress on pending events for {} s", stalled.as_secs());
        let stall = (stalled >= STALLED_AFTER).then_some(stall);
        let mut checks = vec![
            Check::new("process", state, process),
            Check::new("nats", "connected", nats),
            Check::new("storage", "writable", storage),
            Check::new("progress", "ok", stall),
        ];
        checks.extend(status.generations.iter().filter_map(|of| self.lag(of)));
        Report {
            healthy: status.failed.is_none() && stalled < UNHEALTHY_AFTER,
            ready: checks.iter().all(|check| check.ok),
            state: state.to_owned(),
            checks,
            uptime_s: self.started.elapsed().as_secs(),
            stream_last: status.stream_last,
            received: status.received,
            restarts: status
                .restarts
                .iter()
                .map(|(reason, times)| (reason.name().to_owned(), *times))
                .collect(),
            store_used_bytes: status.used_bytes,
            store_limit_bytes: self.store_limit as u64,
            generations: generations(&status),
        }
    }

    /// How long events have been waiting without progress, as far as reports have seen.
    fn stalled(&self, status: &NodeStatus, now: Instant) -> Duration {
        let active = status.generations.iter();
        let active = active.filter(|generation| generation.blocked.is_none());
        let waits = active.clone().any(|generation| generation.behind > 0);
        let sum = active.map(|generation| generation.checkpoint).sum();
        let mut progress = self.progress.lock();
        if !waits || progress.0 != sum {
            *progress = (sum, now);
        }
        now.saturating_duration_since(progress.1)
    }

    /// Whether served views continue, and are recent enough.
    fn lag(&self, of: &GenerationStatus) -> Option<Check> {
        if of.role != Role::Served {
            return None;
        }
        let lag = format!("{} events behind", of.behind);
        let problem = match (&of.blocked, self.lag_max) {
            (Some(reason), _) => Some(blocked(of, reason)),
            (None, Some(max)) if of.behind > max => Some(format!("{lag}, more than ready_lag_max")),
            (None, _) => None,
        };
        Some(Check::new(&of.table.to_string(), &lag, problem))
    }
}

impl Check {
    /// A check that fails with `problem`, or passes with the message `passed`.
    fn new(name: &str, passed: &str, problem: Option<String>) -> Self {
        Self {
            name: name.to_owned(),
            ok: problem.is_none(),
            message: problem.unwrap_or_else(|| passed.to_owned()),
        }
    }
}

fn blocked(of: &GenerationStatus, reason: &BlockedReason) -> String {
    format!("{reason}; {}", reason.advice(&of.table.view_type))
}

fn withheld(table: &ViewTable) -> String {
    let (view_type, generation) = (&table.view_type, table.generation);
    format!(
        "the stream has removed events that the served views may have and these lack; projection cutover {view_type} {generation} to serve these anyway, or projection retire {view_type} {generation}"
    )
}

/// One report for each generation, whose shards may be at different checkpoints.
fn generations(status: &NodeStatus) -> Vec<GenerationReport> {
    let mut reports: BTreeMap<&ViewTable, GenerationReport> = BTreeMap::new();
    for of in status.without_checks() {
        let mut next = report(of);
        if status.withheld.contains(&of.table) {
            next.blocked.get_or_insert_with(|| withheld(&of.table));
        }
        let Some(known) = reports.get_mut(&of.table) else {
            reports.insert(&of.table, next);
            continue;
        };
        known.shards = known.shards | next.shards;
        known.checkpoint = known.checkpoint.min(next.checkpoint);
        known.behind = known.behind.max(next.behind);
        known.caught_up &= next.caught_up;
        known.lag_seconds = known.lag_seconds.max(next.lag_seconds);
        known.blocked = known.blocked.take().or(next.blocked);
    }
    reports.into_values().collect()
}

fn report(of: &GenerationStatus) -> GenerationReport {
    let published = of.published.filter(|_| of.behind > 0);
    GenerationReport {
        projection: of.table.to_string(),
        role: of.role,
        shards: of.shards,
        checkpoint: of.checkpoint,
        behind: of.behind,
        caught_up: of.caught_up,
        lag_seconds: published.map_or_default(age).as_secs_f64(),
        quarantined: of.quarantined,
        parked: of.parked,
        blocked: of.blocked.as_ref().map(|reason| blocked(of, reason)),
    }
}

/// The age of a message, from its time in nanoseconds since 1970 and the clock of this machine.
pub(crate) fn age(published: i128) -> Duration {
    let published = UNIX_EPOCH + Duration::from_nanos(published.try_into().unwrap_or(0));
    published.elapsed().unwrap_or_default()
}

#[cfg(test)]
mod tests;
