//! The clients of a history: starts and stops them, and follows their progress.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::{
    sync::watch,
    time::{Instant, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use trellis_domain::{Evidence, NodeName};
use trellis_settings::Limit;

use super::{KvError, KvFeature, KvSession, client::Client};
use crate::{Needs, StepError, StepResult};

/// How long a client waits for an answer by default.
const GIVE_UP_AFTER: Duration = Duration::from_secs(3);

/// The state that all clients of a cluster share.
#[derive(Default)]
pub(super) struct Clients {
    state: Mutex<State>,
    successes: watch::Sender<Successes>,
    values: AtomicU64,
}

#[derive(Default)]
struct Successes {
    /// The number of successful operations.
    count: u64,
    /// The lowest count that is awaited. Waking a step for each operation would slow the clients down.
    awaited: Option<u64>,
}

#[derive(Default)]
struct State {
    /// The last clients that were started.
    layout: Option<Layout>,
    running: Option<(CancellationToken, TaskTracker)>,
    give_up_after: Option<Duration>,
    last_errors: BTreeMap<NodeName, String>,
}

#[derive(Clone)]
struct Layout {
    clients: usize,
    nodes: Vec<NodeName>,
    keys: Arc<[String]>,
}

impl Clients {
    pub(super) fn give_up_after(&self) -> Duration {
        self.state().give_up_after.unwrap_or(GIVE_UP_AFTER)
    }

    /// A value that no other write has.
    pub(super) fn next_value(&self, client: u32) -> String {
        format!("c{client}-{}", self.values.fetch_add(1, Ordering::Relaxed))
    }

    /// Counts an answer.
    pub(super) fn count(&self, is_success: bool) {
        if is_success {
            self.successes.send_if_modified(|it| {
                it.count += 1;
                it.awaited.take_if(|awaited| *awaited <= it.count).is_some()
            });
        }
    }

    pub(super) fn successes(&self) -> u64 {
        self.successes.borrow().count
    }

    /// Waits until `count` operations have succeeded in all. Cancel-safe.
    pub(super) async fn reach(&self, count: u64) {
        let mut changes = self.successes.subscribe();
        loop {
            self.successes.send_if_modified(|it| {
                it.awaited = Some(count.min(it.awaited.unwrap_or(count)));
                false
            });
            if self.successes() >= count {
                return;
            }
            // `self` owns the sender.
            drop(changes.changed().await);
        }
    }

    pub(super) fn note_error(&self, node: &NodeName, error: &KvError) {
        let mut state = self.state();
        state.last_errors.insert(node.clone(), error.to_string());
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl KvSession {
    /// Checks the numbers of clients and of their shared keys.
    ///
    /// # Errors
    /// Numbers with which operations cannot overlap, or that exceed their limits.
    pub fn check_clients(clients: usize, keys: usize) -> Result<(), String> {
        for (limit, count) in [(Limit::CLIENTS, clients), (Limit::KEYS, keys)] {
            limit.check(count).map_err(|error| error.to_string())?;
        }
        if clients < 2 || keys == 0 {
            return Err("expected at least 2 clients and 1 key".to_owned());
        }
        Ok(())
    }

    /// Tries each kind of operation, and then starts clients that read and write `keys` shared keys, each through its own node.
    ///
    /// # Errors
    /// Clients that run already, fewer clients than nodes, or an operation that does not work.
    pub async fn start_clients(&self, clients: usize, keys: usize) -> StepResult {
        Self::check_clients(clients, keys).map_err(StepError::new)?;
        if let Some(needed) = self.port().lacks(KvFeature::Keys) {
            return Err(StepError::new(format!("the application needs {needed}")));
        }
        if self.clients.state().running.is_some() {
            return Err(StepError::new("clients are running already"));
        }
        let inventory = self.cluster().inventory().snapshot();
        let nodes = inventory.nodes().filter(|it| self.port().is_replica(it));
        let nodes: Vec<NodeName> = nodes.map(|node| node.name().clone()).collect();
        if clients < nodes.len() {
            return Err(StepError::new(format!(
                "each of the {0} nodes needs a client; use at least {0} clients",
                nodes.len()
            )));
        }
        self.preflight().await?;
        self.clients.state().layout = Some(Layout {
            clients,
            nodes,
            keys: (0..keys).map(|_| self.next_key()).collect(),
        });
        self.resume_clients()
    }

    /// Sets how long clients wait for an answer. The first client of each node waits longer while that node is paused.
    pub fn give_up_after(&self, limit: Duration) {
        self.clients.state().give_up_after = Some(limit);
    }

    /// Whether clients were started, even if they have stopped.
    pub fn had_clients(&self) -> bool {
        self.clients.state().layout.is_some()
    }

    /// Starts the last clients again, unless they run.
    pub(super) fn resume_clients(&self) -> StepResult {
        let mut state = self.clients.state();
        let layout = state.layout.clone().ok_or_else(no_clients)?;
        if state.running.is_some() {
            return Ok(());
        }
        let (stop, tracker) = (CancellationToken::new(), TaskTracker::new());
        let nodes = layout.nodes.iter().cycle().take(layout.clients);
        for (node, number) in nodes.zip(1..) {
            let client = Client {
                session: self.clone(),
                number,
                node: node.clone(),
                is_patient: number as usize <= layout.nodes.len(),
                keys: Arc::clone(&layout.keys),
            };
            let stop = stop.clone();
            let work = async move {
                if let Some(error) = stop.run_until_cancelled(client.run()).await {
                    let journal = client.session.cluster().journal();
                    journal.violated(error.to_string());
                    // One report is enough.
                    stop.cancel();
                }
            };
            let tasks = self.cluster().tasks();
            tasks.spawn(format!("client {number}"), tracker.track_future(work));
        }
        state.running = Some((stop, tracker));
        Ok(())
    }

    /// Stops the clients at once, if any run. The outcome of their current operations is unknown.
    pub async fn stop_clients(&self) {
        let running = self.clients.state().running.take();
        if let Some((stop, tracker)) = running {
            stop.cancel();
            tracker.close();
            tracker.wait().await;
        }
    }

    /// Waits while the clients work.
    ///
    /// # Errors
    /// No running clients, a failed scenario, or an interruption.
    pub async fn let_clients_work(&self, duration: Duration) -> StepResult {
        let stop = self.require_running()?;
        let (goal, seen) = (format!("the end of {duration:?}"), || self.progress());
        let ended = timeout(duration, stop.cancelled());
        match self
            .waiter()
            .watched(Needs::Nothing, &goal, duration, seen, ended)
            .await?
        {
            Ok(()) => Err(StepError::new(
                self.cluster().journal().violation().unwrap_or_default(),
            )),
            Err(_) => Ok(()),
        }
    }

    /// Waits until `count` operations of clients that begin from now on have succeeded. They are the evidence.
    ///
    /// # Errors
    /// No running clients, or too few successes in time.
    pub async fn confirm_operations(&self, count: u64, within: Duration) -> StepResult<Evidence> {
        self.require_running()?;
        let (began, since_us) = (Instant::now(), self.recorder.now_us());
        let by_node = || {
            let history = self.recorder.history();
            let counts = history.counts_since(since_us).into_iter();
            let counts = counts.map(|(node, it)| (node.to_owned(), it.successes()));
            counts.filter(|(_, it)| *it > 0).collect::<Vec<_>>()
        };
        let wait = async {
            loop {
                let before = self.clients.successes();
                let (nodes, counts): (Vec<_>, Vec<u64>) = by_node().into_iter().unzip();
                let done: u64 = counts.iter().sum();
                if done >= count {
                    return Evidence::new(nodes, done, began.elapsed());
                }
                let target = before.saturating_add(count - done);
                self.clients.reach(target).await;
            }
        };
        let (goal, seen) = (format!("{count} more operations to succeed"), || {
            self.progress()
        });
        let (waiter, wait) = (self.waiter(), timeout(within, wait));
        match waiter
            .watched(Needs::AnyNode, &goal, within, seen, wait)
            .await?
        {
            Ok(evidence) => Ok(self.cluster().with_left_out(evidence?)),
            Err(_) => Err(StepError::new(format!(
                "waited {within:?} for {goal}; last seen: {}",
                self.progress()
            ))),
        }
    }

    /// The running nodes with clients that no fault affects.
    pub(super) fn healthy_nodes(&self) -> Vec<NodeName> {
        let faults = self.cluster().network_faults().borrow().clone();
        let layout = self.clients.state().layout.clone();
        let mut nodes = layout.map(|it| it.nodes).unwrap_or_default();
        nodes.retain(|name| {
            self.cluster()
                .node(name)
                .is_ok_and(|it| it.state.is_running())
                && !faults.iter().any(|fault| fault.nodes().contains(&name))
        });
        nodes
    }

    /// The number of successes, and the last error of each node.
    pub(super) fn progress(&self) -> String {
        let successes = self.clients.successes();
        let state = self.clients.state();
        let errors = state.last_errors.iter();
        let errors = errors.map(|(node, text)| format!("\n  the last error of {node}: {text}"));
        errors.fold(
            format!("{successes} operations succeeded in all"),
            |all, it| all + &it,
        )
    }

    /// Returns the token that a client cancels if it cannot go on.
    fn require_running(&self) -> StepResult<CancellationToken> {
        match &*self.clients.state() {
            State { layout: None, .. } => Err(no_clients()),
            State { running: None, .. } => Err(StepError::new(
                "the clients were stopped by the check of their history; start them again",
            )),
            State {
                running: Some((stop, _)),
                ..
            } => Ok(stop.clone()),
        }
    }
}

fn no_clients() -> StepError {
    StepError::new("there are no clients; start them first")
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn each_wait_ends_at_its_own_count() {
        let clients = Clients::default();
        let (mut low, mut high) = (pin!(clients.reach(1).fuse()), pin!(clients.reach(3).fuse()));
        let mut ended = Vec::new();
        for _ in 0..4 {
            let has_ended = [low.as_mut().now_or_never(), high.as_mut().now_or_never()];
            ended.push(has_ended.map(|it| it.is_some()));
            clients.count(false);
            clients.count(true);
        }
        let expected = [[false, false], [true, false], [false, false], [false, true]];
        assert_eq!(ended, expected);
    }
}
