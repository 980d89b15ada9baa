//! The observer of watched values, shared by all steps of a scenario.
//!
//! Each poll sends the requests that active claims need, once for each node, regardless of the number of claims.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use async_trait::async_trait;
use futures::future::join_all;
use tokio::sync::watch;
use trellis_observation::{
    DynError, ObservationConfig, ObservedSource, Observer, PollFailure, poll_sources,
};

use crate::{
    Claim,
    client::{Answer, NodeClient, RequestError},
    view::{LastResult, NodeAnswers, Reading, ValuesView},
};

/// The interval between two polls.
const POLL_EVERY: Duration = Duration::from_millis(200);
/// How long a node may take to answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// The number of nodes that are polled concurrently.
const CONCURRENT_MAX: usize = 64;

/// Polls all running nodes and evaluates the invariants.
#[derive(Clone, Default)]
pub struct ValuesObserver(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    next: u64,
    /// The readings of each subscriber.
    subscriptions: BTreeMap<u64, Vec<Reading>>,
    guards: BTreeMap<u64, GuardedClaim>,
}

struct GuardedClaim {
    claim: Claim,
    state: watch::Sender<GuardState>,
}

/// The state of a claim that must always be true.
#[derive(Debug, Clone, Default)]
pub(crate) struct GuardState {
    /// The claim was true in at least one poll.
    pub(crate) was_true: bool,
    /// The values of the nodes at the breach.
    pub(crate) breach: Option<String>,
}

/// Keeps requests in the polls until it is dropped.
pub(crate) struct Subscription {
    observer: ValuesObserver,
    id: u64,
}

impl Drop for Subscription {
    fn drop(&mut self) {
        let mut state = self.observer.state();
        state.subscriptions.remove(&self.id);
        state.guards.remove(&self.id);
    }
}

impl ValuesObserver {
    /// The configuration of its observation.
    pub fn config() -> ObservationConfig {
        ObservationConfig::default()
            .with_name("watched values")
            .with_interval(POLL_EVERY)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the requests of `readings` to the polls.
    pub(crate) fn add(&self, readings: &[Reading]) -> Subscription {
        let mut state = self.state();
        state.next += 1;
        let id = state.next;
        state.subscriptions.insert(id, readings.to_vec());
        let observer = self.clone();
        Subscription { observer, id }
    }

    /// Evaluates `claim` in every poll.
    pub(crate) fn guard(&self, claim: Claim) -> (Subscription, watch::Receiver<GuardState>) {
        let subscription = self.add(claim.readings());
        let (state, receiver) = watch::channel(GuardState::default());
        let guarded = GuardedClaim { claim, state };
        self.state().guards.insert(subscription.id, guarded);
        (subscription, receiver)
    }

    /// The requests of all subscribers, without duplicates.
    fn requests(&self) -> BTreeMap<String, Reading> {
        let state = self.state();
        let readings = state.subscriptions.values().flatten();
        readings
            .map(|reading| (reading.request.key(), reading.clone()))
            .collect()
    }

    /// Evaluates all invariants.
    fn evaluate_guards(&self, view: &ValuesView) {
        for guarded in self.state().guards.values_mut() {
            let verdict = guarded.claim.evaluate(view);
            guarded.state.send_if_modified(|state| {
                let is_first = verdict == Some(false) && state.breach.is_none();
                if is_first {
                    state.breach = Some(view.describe(guarded.claim.readings()));
                }
                state.was_true |= verdict == Some(true);
                is_first
            });
        }
    }
}

#[async_trait]
impl Observer for ValuesObserver {
    type Source = NodeClient;
    type State = Arc<ValuesView>;
    type Snapshot = Arc<ValuesView>;
    type Event = ();

    async fn init(&self, _: &[ObservedSource<NodeClient>]) -> Result<Arc<ValuesView>, DynError> {
        Ok(Arc::default())
    }

    async fn poll(
        &self,
        sources: &[ObservedSource<NodeClient>],
        last: &mut Arc<ValuesView>,
    ) -> Result<Vec<()>, PollFailure<()>> {
        let requests = &self.requests();
        let send = |client: NodeClient| async move {
            let answers = requests
                .values()
                .map(|reading| client.send(&reading.request, &reading.variables, ANSWER_WITHIN));
            let answers = join_all(answers).await;
            Ok::<_, Infallible>(answers)
        };
        // Longer than the deadline of each request.
        let within = 2 * ANSWER_WITHIN;
        let mut view = ValuesView::default();
        let polls = poll_sources(sources, CONCURRENT_MAX, within, send).await;
        for (source, poll) in sources.iter().zip(polls) {
            // A node without answers stays in the view, so that it counts as unknown.
            let (node, answers) = (source.source.node(), poll.result.unwrap_or_default());
            let before = last.nodes.get(node.name());
            let answers = requests.keys().zip(answers).map(|(request, answer)| {
                let before = before.and_then(|node| node.answers.get(request));
                (request.clone(), seen(answer, before))
            });
            let seen = NodeAnswers {
                incarnation: node.incarnation,
                answers: answers.collect(),
            };
            view.nodes.insert(node.name().clone(), seen);
        }
        self.evaluate_guards(&view);
        *last = Arc::new(view);
        Ok(Vec::new())
    }

    fn snapshot(&self, view: &Arc<ValuesView>) -> Arc<ValuesView> {
        Arc::clone(view)
    }
}

fn seen(answer: Result<Answer, RequestError>, before: Option<&LastResult>) -> LastResult {
    match answer {
        Ok(answer) => LastResult {
            answer: Some((Arc::new(answer), Instant::now())),
            error: None,
        },
        Err(error) => LastResult {
            answer: before.and_then(|before| before.answer.clone()),
            error: Some(readable::in_one_line(&error)),
        },
    }
}
