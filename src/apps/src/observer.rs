//! The observer of watched values: asks all running nodes, for all phrases of a scenario.
//!
//! It repeats the questions that claims need for as long as there are any. The number of requests does not depend on how many wait.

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
    view::{NodeLook, Reading, Seen, ValuesView},
};

/// How often nodes are asked.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// How long a node may take to answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// How many nodes are asked at the same time.
const ASKED_AT_ONCE_MAX: usize = 64;

/// Asks all running nodes, and judges what must always be true.
#[derive(Clone, Default)]
pub struct ValuesObserver(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    next: u64,
    /// The readings of each subscriber.
    interests: BTreeMap<u64, Vec<Reading>>,
    guards: BTreeMap<u64, GuardedClaim>,
}

struct GuardedClaim {
    claim: Claim,
    state: watch::Sender<GuardState>,
}

/// The state of a claim that must always be true.
#[derive(Debug, Clone, Default)]
pub(crate) struct GuardState {
    /// It was true in a look.
    pub(crate) was_true: bool,
    /// The values of the nodes at the breach.
    pub(crate) breach: Option<String>,
}

/// Keeps questions being asked until it is dropped.
pub(crate) struct Interest {
    watch: ValuesObserver,
    id: u64,
}

impl Drop for Interest {
    fn drop(&mut self) {
        let mut state = self.watch.state();
        state.interests.remove(&self.id);
        state.guards.remove(&self.id);
    }
}

impl ValuesObserver {
    /// How the observation of it is to be run.
    pub fn config() -> ObservationConfig {
        ObservationConfig::default()
            .with_name("watched values")
            .with_interval(LOOK_EVERY)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Asks what `readings` need.
    pub(crate) fn add(&self, readings: &[Reading]) -> Interest {
        let mut state = self.state();
        state.next += 1;
        let id = state.next;
        state.interests.insert(id, readings.to_vec());
        let watch = self.clone();
        Interest { watch, id }
    }

    /// Asks what `claim` needs, and judges it by every look.
    pub(crate) fn guard(&self, claim: Claim) -> (Interest, watch::Receiver<GuardState>) {
        let interest = self.add(claim.readings());
        let (state, receiver) = watch::channel(GuardState::default());
        let guarded = GuardedClaim { claim, state };
        self.state().guards.insert(interest.id, guarded);
        (interest, receiver)
    }

    /// The questions of all subscribers, without duplicates.
    fn questions(&self) -> BTreeMap<String, Reading> {
        let state = self.state();
        let readings = state.interests.values().flatten();
        readings
            .map(|reading| (reading.question.key(), reading.clone()))
            .collect()
    }

    /// Judges every guarded claim by this look.
    fn judge_guards(&self, look: &ValuesView) {
        for guarded in self.state().guards.values_mut() {
            let verdict = guarded.claim.evaluate(look);
            guarded.state.send_if_modified(|state| {
                let is_first = verdict == Some(false) && state.breach.is_none();
                if is_first {
                    state.breach = Some(look.describe(guarded.claim.readings()));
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
        let questions = &self.questions();
        let ask = |client: NodeClient| async move {
            let answers = questions.values().map(|reading| client.send(&reading.question, &reading.names, ANSWER_WITHIN));
            let answers = join_all(answers).await;
            Ok::<_, Infallible>(answers)
        };
        // Each answer has its own time.
        let within = 2 * ANSWER_WITHIN;
        let mut look = ValuesView::default();
        let polls = poll_sources(sources, ASKED_AT_ONCE_MAX, within, ask).await;
for (source, poll) in sources.iter().zip(polls) {
// A node without answers stays in the view, so that it counts as unknown.
let (node, answers) = (source.source.node(), poll.result.unwrap_or_default());
            let before = last.nodes.get(node.name());
            let answers = questions.keys().zip(answers).map(|(question, answer)| {
                let before = before.and_then(|node| node.answers.get(question));
                (question.clone(), seen(answer, before))
            });
            let seen = NodeLook {
                incarnation: node.incarnation,
                answers: answers.collect(),
            };
            look.nodes.insert(node.name().clone(), seen);
        }
        self.judge_guards(&look);
        *last = Arc::new(look);
        Ok(Vec::new())
    }

    fn snapshot(&self, look: &Arc<ValuesView>) -> Arc<ValuesView> {
        Arc::clone(look)
    }
}

fn seen(answer: Result<Answer, RequestError>, before: Option<&Seen>) -> Seen {
    match answer {
        Ok(answer) => Seen {
            answer: Some((Arc::new(answer), Instant::now())),
            error: None,
        },
        Err(error) => Seen {
            answer: before.and_then(|before| before.answer.clone()),
            error: Some(readable::in_one_line(&error)),
        },
    }
}
