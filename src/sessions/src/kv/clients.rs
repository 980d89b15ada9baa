//! The clients of a history: starts and stops them, and follows their progress.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use trellis_clock::{Instant, timeout};
use trellis_consistency::ClientKind;
use trellis_domain::{Evidence, NodeName};
use trellis_settings::Limit;

use super::{
    KvError, KvSession,
    client::Client,
    models::{ClientModel, Keys, model_of},
    preflight::preflight,
};
use crate::{
    Needs, StepError, StepResult,
    error::{background_failure, fail_in_background},
};

/// How long a client waits for an answer by default.
const GIVE_UP_AFTER: Duration = Duration::from_secs(3);

/// The state that all clients of a cluster share.
#[derive(Default)]
pub(super) struct Clients {
    state: Mutex<State>,
    successes: watch::Sender<Successes>,
    /// The number of clients that have connected, or failed to, since the last start.
    pub(super) connected: watch::Sender<usize>,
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
pub(super) struct Layout {
    clients: usize,
    /// The number of nodes that share these clients. Each later one gets clients of its own.
    nodes: usize,
    kind: ClientKind,
    model: Arc<dyn ClientModel>,
}

impl Layout {
    /// The numbers of the clients of the member with this index.
    fn numbers(&self, index: usize) -> Vec<u32> {
        let each = self.clients.div_ceil(self.nodes);
        let indices = match index.checked_sub(self.nodes) {
            None => (index..self.clients).step_by(self.nodes),
            Some(later) => {
                let first = self.clients + later * each;
                (first..first + each).step_by(1)
            }
        };
        let number =
            |index: usize| u32::try_from(index + 1).expect("clients and nodes have limits");
        indices.map(number).collect()
    }
}

impl Clients {
    pub(super) fn give_up_after(&self) -> Duration {
        self.state.lock().give_up_after.unwrap_or(GIVE_UP_AFTER)
    }

    pub(super) fn layout(&self) -> Option<Layout> {
        self.state.lock().layout.clone()
    }

    /// Returns to an earlier `layout`, whose clients forget what they have seen.
    pub(super) fn rewind(&self, layout: Option<Layout>) {
        if let Some(layout) = &layout {
            layout.model.forget();
        }
        let mut state = self.state.lock();
        state.layout = layout;
        state.last_errors.clear();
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
        let mut state = self.state.lock();
        state.last_errors.insert(node.clone(), error.to_string());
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
            return Err("expected at least 2 clients and 1 key or log".to_owned());
        }
        Ok(())
    }

    /// Tries each kind of operation, and then starts clients that share this many keys or logs, each through its own node. A node that joins later gets as many clients as the others have. Each node also gets a client that only writes.
    ///
    /// # Errors
    /// Clients that run already, earlier ones of another kind, fewer clients than nodes, or an operation that does not work.
    pub async fn start_clients_of(
        &self,
        kind: ClientKind,
        clients: usize,
        keys: usize,
    ) -> StepResult {
        Self::check_clients(clients, keys).map_err(StepError::mistake)?;
        if let Some(needed) = self.port().lacks(kind.into()) {
            return Err(StepError::mistake(format!(
                "the application needs {needed}"
            )));
        }
        if self.had_clients() {
            self.require_kind(kind)?;
        }
        if self.clients.state.lock().running.is_some() {
            return Err(StepError::mistake("clients are running already"));
        }
        let nodes = self.store.members().len().max(1);
        if clients < nodes {
            return Err(StepError::mistake(format!(
                "each of the {nodes} nodes needs a client; use at least {nodes} clients"
            )));
        }
        let model = model_of(&self.store, kind, keys);
        self.store.connect(kind).await?;
        preflight(&self.store, &*model).await?;
        self.clients.state.lock().layout = Some(Layout {
            clients,
            nodes,
            kind,
            model,
        });
        self.clients.connected.send_replace(0);
        self.resume_clients()?;
        // A fault of the next step must not come before their drivers have started.
        let stop = self.require_running()?;
        let mut connected = self.clients.connected.subscribe();
        let all = async { drop(connected.wait_for(|count| *count >= clients + nodes).await) };
        let started = stop.run_until_cancelled(all);
        self.store.waiter.interruptible(started).await.map(drop)
    }

    /// Sets how long clients wait for an answer. The first client of each node, and the one that only writes, wait longer while that node is paused.
    pub fn give_up_after(&self, limit: Duration) {
        self.clients.state.lock().give_up_after = Some(limit);
    }

    /// Whether clients were started, even if they have stopped.
    pub fn had_clients(&self) -> bool {
        self.clients.state.lock().layout.is_some()
    }

    /// The model of the clients. Without clients, steps can only have written keys.
    pub(super) fn model(&self) -> Arc<dyn ClientModel> {
        match &self.clients.state.lock().layout {
            Some(layout) => Arc::clone(&layout.model),
            None => Arc::new(Keys::default()),
        }
    }

    /// Fails unless there were clients, and of this kind.
    pub(super) fn require_kind(&self, kind: ClientKind) -> StepResult {
        let (doing, _) = match &self.clients.state.lock().layout {
            None => return Err(no_clients()),
            Some(layout) if layout.kind == kind => return Ok(()),
            Some(layout) => layout.kind.words(),
        };
        Err(StepError::mistake(format!(
            "the clients of this cluster {doing}; other clients need a scenario of their own"
        )))
    }

    /// Starts the last clients again, unless they run.
    pub(super) fn resume_clients(&self) -> StepResult {
        let mut state = self.clients.state.lock();
        let layout = state.layout.clone().ok_or_else(no_clients)?;
        if state.running.is_some() {
            return Ok(());
        }
        let stop = CancellationToken::new();
        let tracker = TaskTracker::new();
        self.store.recorder.clients_started();
        let serve = self
            .clone()
            .serve_members(layout, stop.clone(), tracker.clone());
        let serve = stop.clone().run_until_cancelled_owned(serve).map(drop);
        let tasks = self.cluster().tasks().rewindable();
        tasks.spawn("clients", tracker.track_future(serve));
        state.running = Some((stop, tracker));
        Ok(())
    }

    /// Starts the clients of each member, also of those that join later.
    async fn serve_members(self, layout: Layout, stop: CancellationToken, tracker: TaskTracker) {
        let mut changes = self.cluster().timeline().watch();
        let mut served = 0;
        loop {
            for (index, node) in self.store.members().iter().enumerate().skip(served) {
                let numbers = layout.numbers(index).into_iter().map(Some);
                for (number, turn) in numbers.chain([None]).zip(0_usize..) {
                    let client = Client {
                        session: self.clone(),
                        number,
                        node: node.clone(),
                        is_patient: turn == 0 || number.is_none(),
                        kind: layout.kind,
                        model: Arc::clone(&layout.model),
                        stop: stop.clone(),
                    };
                    let name = client.name();
                    let work = tracker.track_future(work(client));
                    self.cluster().tasks().rewindable().spawn(name, work);
                }
                served = index + 1;
            }
            // The cluster owns the sender.
            drop(changes.changed().await);
        }
    }

    /// Stops the clients, if any run. Each finishes its operation within its time limit, since a node may log a client that hangs up.
    pub async fn stop_clients(&self) {
        // The recorder learns of it under the lock, so that no start can come between.
        let note_stop = |_: &_| self.store.recorder.clients_stopped();
        let running = self.clients.state.lock().running.take().inspect(note_stop);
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
        let goal = format!("the end of {duration:?}");
        let seen = || self.progress();
        let waiter = &self.store.waiter;
        let stopped = timeout(duration, stop.cancelled());
        let ended = waiter.watched(Needs::Nothing, &goal, duration, seen, stopped);
        match ended.await? {
            Ok(()) => {
                Err(background_failure(self.cluster().journal())
                    .unwrap_or_else(StepError::interrupted))
            }
            Err(_) => Ok(()),
        }
    }

    /// Waits until `count` operations of clients that begin from now on have succeeded. They are the evidence.
    ///
    /// # Errors
    /// No running clients, or too few successes in time.
    pub async fn confirm_operations(&self, count: u64, within: Duration) -> StepResult<Evidence> {
        self.require_running()?;
        let began = Instant::now();
        let since_us = self.store.recorder.now_us();
        let evidence = || {
            let history = self.store.history();
            let answers = history.answers_since(since_us).into_iter();
            Evidence::of_answers(
                answers.map(|(node, it)| (node, it.successes())),
                began.elapsed(),
            )
        };
        let wait = async {
            loop {
                let before = self.clients.successes();
                let evidence = evidence();
                let done = evidence.as_ref().map_or(0, Evidence::samples);
                if done >= count {
                    return evidence;
                }
                let target = before.saturating_add(count - done);
                self.clients.reach(target).await;
            }
        };
        let goal = format!("{count} more operations to succeed");
        let seen = || {
            let done = evidence().as_ref().map_or(0, Evidence::samples);
            format!("{done} of them; {}", self.progress())
        };
        let waiter = &self.store.waiter;
        let ended = waiter.watched(Needs::AnyNode, &goal, within, seen, timeout(within, wait));
        match ended.await? {
            Ok(evidence) => Ok(self.cluster().with_left_out(evidence?)),
            Err(_) => Err(self.too_few_successes(
                began,
                format!("waited {within:?} for {goal}; last seen: {}", seen()),
            )),
        }
    }

    /// The number of successes, and the last error of each node.
    pub(super) fn progress(&self) -> String {
        let successes = self.clients.successes();
        let state = self.clients.state.lock();
        let errors = state.last_errors.iter();
        let errors = errors.map(|(node, text)| format!("\n  the last error of {node}: {text}"));
        errors.fold(
            format!("{successes} operations succeeded in all"),
            |all, it| all + &it,
        )
    }

    /// Returns the token that a client cancels if it cannot go on.
    pub(super) fn require_running(&self) -> StepResult<CancellationToken> {
        let state = self.clients.state.lock();
        match &state.running {
            Some((stop, _)) => Ok(stop.clone()),
            None if state.layout.is_none() => Err(no_clients()),
            None => Err(StepError::mistake(
                "the clients were stopped by the check of their history; start them again",
            )),
        }
    }
}

/// Runs `client` until the stop. If it cannot go on, it fails the scenario and stops the others.
async fn work(client: Client) {
    if let Err(error) = client.run().await
        && !client.stop.is_cancelled()
    {
        fail_in_background(client.session.cluster().journal(), &error);
        // One report is enough.
        client.stop.cancel();
    }
}

fn no_clients() -> StepError {
    StepError::mistake("there are no clients; start them first")
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    #[test]
    fn a_node_that_joins_gets_clients_with_new_numbers() {
        let layout = Layout {
            clients: 3,
            nodes: 2,
            kind: ClientKind::Keys,
            model: Arc::new(Keys::default()),
        };
        let numbers = [0, 1, 2, 3].map(|index| layout.numbers(index));
        assert_eq!(numbers, [vec![1, 3], vec![2], vec![4, 5], vec![6, 7]]);
    }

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
