//! The readiness barrier: probes nodes until the policy is met, the deadline has passed, or a managed node has ended.

use std::{collections::BTreeMap, time::Duration};

use futures::{TryStreamExt as _, stream::FuturesUnordered};
use tokio::sync::watch;
use trellis_clock::{Deadline, Instant, sleep, sleep_until, timeout};
use trellis_domain::{
    NodeHandle, NodeName, NodeState, ReadinessPolicy, ReadinessTally, ReadinessVerdict,
    UnknownIdentity,
};

use crate::{
    Application, BootstrapError, NodeControl, NodeReadiness, Probe, Progress, SharedInventory,
    UnknownField,
    blind_spots::{refused_calls, with_refused_calls},
    in_one_line,
};

/// The default deadline for one probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// The shortest pause between two probes of a node.
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// A pause is the elapsed time divided by this, so that a wait ends soon after the nodes are ready.
const PAUSE_DIVISOR: u32 = 25;
/// The longest pause between two probes of a node.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// The interval of progress reports.
const PROGRESS_EVERY: Duration = Duration::from_millis(500);
/// The number of characters of an answer in a progress report.
const SEEN_CHARS_MAX: usize = 120;

/// Waits for started nodes, and admits the ready ones to their cluster.
pub struct ReadinessBarrier<'a> {
    /// The application, which defines the probe.
    pub app: &'a dyn Application,
    /// Control of the managed nodes, if there are any.
    pub control: Option<&'a dyn NodeControl>,
    /// The nodes of the cluster.
    pub inventory: &'a SharedInventory,
    /// Whether nodes may leave out parts of their network identity.
    pub unknown: UnknownIdentity,
    /// The time limit of a wait.
    pub within: Duration,
    /// Receives progress messages.
    pub progress: &'a dyn Progress,
}

/// The state of each awaited node.
type ProbeStates = BTreeMap<NodeName, ProbeState>;

#[derive(Clone)]
struct ProbeState {
    is_managed: bool,
    /// The highest stage so far.
    stage: Stage,
    /// The last answer or error.
    seen: String,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Silent,
    Answered,
    Ready,
}

impl ReadinessBarrier<'_> {
    /// Waits until enough of `nodes` are ready for `policy`, marks those as running, identifies them, and checks that all nodes are compatible. Returns the identity fields that only some nodes report.
    ///
    /// `missing` expected nodes count as not ready. The time limit begins at `since`, which consecutive waits may share.
    ///
    /// # Errors
    /// [`BootstrapError::Exited`] as soon as a managed node ends, [`BootstrapError::PortTaken`] if another process answers in its place, [`BootstrapError::NotReady`] at the deadline, [`BootstrapError::NeverReady`] if waiting cannot help, or a failed preflight.
    pub async fn admit(
        &self,
        nodes: &[NodeHandle],
        policy: ReadinessPolicy,
        missing: usize,
        since: tokio::time::Instant,
    ) -> Result<Vec<UnknownField>, BootstrapError> {
        let mut ready = Vec::new();
        for name in self.wait(nodes, policy, missing, since).await? {
            self.inventory
                .update(|nodes| nodes.set_state(&name, NodeState::Running))?;
            ready.push(self.inventory.node(&name)?);
        }
        self.check_identities(&ready).await
    }

    /// Like [`Self::admit`], for one node that has just started.
    pub async fn admit_one(&self, name: &NodeName) -> Result<NodeHandle, BootstrapError> {
        let nodes = [self.inventory.node(name)?];
        let now = tokio::time::Instant::now();
        self.admit(&nodes, ReadinessPolicy::AllReady, 0, now)
            .await?;
        Ok(self.inventory.node(name)?)
    }

    /// Waits for the policy and returns the ready nodes; under a quorum that may be fewer than all. Cancel-safe.
    pub(crate) async fn wait(
        &self,
        nodes: &[NodeHandle],
        policy: ReadinessPolicy,
        missing: usize,
        since: tokio::time::Instant,
    ) -> Result<Vec<NodeName>, BootstrapError> {
        let since = Instant::from_real(since);
        let deadline = since + self.within;
        let (states, mut changes) = watch::channel(initial_states(nodes));
        // A launch that has missed the deadline leaves a node with the address for its peers, which may be a stranger's from here.
        let is_late = Instant::now() >= deadline;
        let launched = nodes
            .iter()
            .filter(|node| !(is_late && node.is_managed() && node.incarnation == 0));
        let watches: FuturesUnordered<_> = launched.map(|node| self.watch(node, &states)).collect();
        let is_decided =
            |states: &ProbeStates| verdict(policy, missing, states) != ReadinessVerdict::NotYet;
        let decided = async { drop(changes.wait_for(is_decided).await) };
        tokio::select! {
            biased;
            () = decided => {}
            all_ready = watches.try_collect::<()>() => all_ready?,
            () = sleep_until(deadline) => {}
            () = self.report_progress(policy, &states, deadline) => {}
        }
        let mut states = states.borrow().clone();
        match verdict(policy, missing, &states) {
            ReadinessVerdict::Ready => {
                Deadline::new(since, self.within).check()?;
                states.retain(|_, state| state.stage == Stage::Ready);
                Ok(states.into_keys().collect())
            }
            ReadinessVerdict::NotYet => Err(BootstrapError::NotReady {
                policy,
                within: self.within,
                nodes: self.describe(states).await,
            }),
            ReadinessVerdict::Impossible => Err(BootstrapError::NeverReady {
                policy,
                nodes: self.describe(states).await,
            }),
        }
    }

    /// Probes a node until it is ready. Fails if it is managed and has ended, or has lost a port.
    async fn watch(
        &self,
        node: &NodeHandle,
        states: &watch::Sender<ProbeStates>,
    ) -> Result<(), BootstrapError> {
        let ready = self.probe_until_ready(node, states);
        let Some(control) = self.control.filter(|_| node.is_managed()) else {
            return ready.await;
        };
        let report = tokio::select! {
            biased;
            report = control.exited(node.name()) => report,
            result = ready => return result,
        };
        let report = Box::new(with_refused_calls(control, node, report).await);
        let node = node.name().clone();
        if control.is_disrupted(&node) {
            return Err(BootstrapError::Disrupted { node, report });
        }
        Err(BootstrapError::Exited { node, report })
    }

    async fn probe_until_ready(
        &self,
        node: &NodeHandle,
        states: &watch::Sender<ProbeStates>,
    ) -> Result<(), BootstrapError> {
        let (begun, within) = (Instant::now(), probe_within(self.app));
        loop {
            let (stage, seen) = match timeout(within, self.app.probe(node)).await {
                Ok(Ok(Probe::Ready)) => (Stage::Ready, "ready".to_owned()),
                Ok(Ok(Probe::NotYet(seen))) => (Stage::Answered, seen),
                Ok(Err(error)) => match error.downcast() {
                    Ok(hopeless) => return Err(*hopeless),
                    Err(error) => (Stage::Silent, in_one_line(&*error)),
                },
                Err(_) => (
                    Stage::Silent,
                    format!("no answer to a probe within {within:?}"),
                ),
            };
            // Before the state changes, because that may end the wait.
            if stage == Stage::Ready
                && let Some(control) = self.control.filter(|_| node.is_managed())
                && let Some(listener) = control.foreign_listener(node.name()).await
            {
                let node = node.name().clone();
                return Err(BootstrapError::PortTaken { node, listener });
            }
            states.send_if_modified(|states| {
                let state = states.get_mut(node.name()).expect("each node has a state");
                let has_advanced = stage > state.stage;
                state.stage = state.stage.max(stage);
                state.seen = seen;
                has_advanced
            });
            if stage == Stage::Ready {
                return Ok(());
            }
            sleep((begun.elapsed() / PAUSE_DIVISOR).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        }
    }

    /// Never returns.
    async fn report_progress(
        &self,
        policy: ReadinessPolicy,
        states: &watch::Sender<ProbeStates>,
        deadline: Instant,
    ) {
        loop {
            sleep(PROGRESS_EVERY).await;
            let seen = summary(&states.borrow());
            let left = deadline.saturating_duration_since(Instant::now());
            self.progress.waiting(&policy.to_string(), &seen, left);
        }
    }

    async fn describe(&self, states: ProbeStates) -> Vec<NodeReadiness> {
        let mut described = Vec::new();
        for (node, state) in states {
            let ready = state.stage == Stage::Ready;
            let (mut seen, mut log) = (state.seen, None);
            if let Some(control) = self.control.filter(|_| state.is_managed && !ready) {
                log = control.telling_lines(&node).await;
                let stray = control.stray_listeners(&node).await;
                if !stray.is_empty() {
                    seen = format!(
                        "{seen}; it listens on {} instead",
                        readable::joined(stray, ", ")
                    );
                }
                if let Ok(handle) = self.inventory.node(&node)
                    && let Some(refused) = refused_calls(control, &handle).await
                {
                    seen = format!("{seen}; {refused}");
                }
            }
            described.push(NodeReadiness {
                node,
                ready,
                seen,
                log,
            });
        }
        described
    }
}

/// The time that one probe of `app` may take.
pub fn probe_within(app: &dyn Application) -> Duration {
    let own = app.provisioning().and_then(|it| it.probe_within());
    own.unwrap_or_default().max(PROBE_TIMEOUT)
}

fn initial_states(nodes: &[NodeHandle]) -> ProbeStates {
    let state = |node: &NodeHandle| ProbeState {
        is_managed: node.is_managed(),
        stage: Stage::Silent,
        seen: "nothing yet".to_owned(),
    };
    let named = nodes.iter().map(|node| (node.name().clone(), state(node)));
    named.collect()
}

fn verdict(policy: ReadinessPolicy, missing: usize, states: &ProbeStates) -> ReadinessVerdict {
    let count = |filter: fn(&&ProbeState) -> bool| states.values().filter(filter).count();
    let tally = ReadinessTally {
        total: states.len() + missing,
        ready: count(|it| it.stage == Stage::Ready),
        managed: count(|it| it.is_managed),
        managed_ready: count(|it| it.is_managed && it.stage == Stage::Ready),
        managed_silent: count(|it| it.is_managed && it.stage == Stage::Silent),
    };
    match policy.judge(tally) {
        // Only missing nodes could still meet the policy.
        ReadinessVerdict::NotYet if tally.ready == states.len() => ReadinessVerdict::Impossible,
        verdict => verdict,
    }
}

fn summary(states: &ProbeStates) -> String {
    let pending = states.iter().filter(|(_, it)| it.stage != Stage::Ready);
    let pending: Vec<String> = pending
        .map(|(node, state)| format!("{node} ({})", abridged(&state.seen)))
        .collect();
    let (ready, all) = (states.len() - pending.len(), states.len());
    format!("{ready} of {all} ready, waiting for {}", pending.join(", "))
}

/// The beginning of `text` as one line; the error at the deadline has all of it.
fn abridged(text: &str) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match text.char_indices().nth(SEEN_CHARS_MAX) {
        Some((end, _)) => format!("{} ..", &text[..end]),
        None => text,
    }
}
