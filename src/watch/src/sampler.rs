//! The sampler: polls each node at its own pace, and hands the results to all claims that need them.
//!
//! A request is sent once for each node, regardless of the number of claims. It ends with the last [`Feed`] that needs it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, mpsc};
use trellis_apps::NodeClient;
use trellis_clock::{Instant, timeout};
use trellis_domain::{KindName, NodeName};

use crate::{
    claim::{Claim, Reported},
    confirmation::{Confirmation, Confirmed},
    expectation::problem,
    host::{Task, WatchHost},
    members::{Members, Membership, Presence},
    timeline::Timelines,
    view::{Reading, Sample, ValuesView},
};

/// The interval between two requests to a node.
pub(crate) const POLL_EVERY: Duration = Duration::from_millis(200);
/// The number of commands that run at the same time.
const COMMANDS_MAX: usize = 64;
/// The number of samples that wait for a claim. It does not see those beyond, which counts as silence.
const BACKLOG_MAX: usize = 16_384;

/// Polls the nodes of one cluster. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Sampler(Arc<Shared>);

struct Shared {
    membership: Membership,
    state: Mutex<State>,
    reported: Reported,
    commands: Arc<Semaphore>,
}

#[derive(Default)]
struct State {
    members: Arc<Members>,
    next_id: u64,
    subscribers: BTreeMap<u64, Subscriber>,
    pollers: BTreeMap<PollerKey, Poller>,
    latest: ValuesView,
}

struct Subscriber {
    /// The only node that it asks.
    node: Option<NodeName>,
    /// The only kinds that it asks.
    kinds: Option<Vec<Option<KindName>>>,
    readings: Vec<Reading>,
    inbox: mpsc::Sender<Sample>,
}

/// A node, and the key of a reading.
type PollerKey = (NodeName, Arc<str>);

/// The task that repeats one request to one node.
struct Poller {
    client: NodeClient,
    ask_now: Arc<Notify>,
    _task: Task,
}

impl Subscriber {
    fn needs(&self, node: &NodeName, key: &str) -> bool {
        self.node.as_ref().is_none_or(|only| only == node)
            && self.readings.iter().any(|reading| *reading.key == *key)
    }
}

impl Sampler {
    pub(super) fn new(membership: Membership) -> Self {
        Self(Arc::new(Shared {
            membership,
            state: Mutex::default(),
            reported: Reported::default(),
            commands: Arc::new(Semaphore::new(COMMANDS_MAX)),
        }))
    }

    pub(super) fn host(&self) -> &Arc<dyn WatchHost> {
        &self.0.membership.host
    }

    /// Begins to poll for `claim`, with a request to each of its nodes at once.
    pub(super) fn subscribe(&self, claim: &mut Claim) -> Feed {
        claim.reported = self.0.reported.clone();
        let (sender, inbox) = mpsc::channel(BACKLOG_MAX);
        let subscriber = Subscriber {
            node: claim.node().cloned(),
            kinds: claim.kinds.clone(),
            readings: claim.readings().to_vec(),
            inbox: sender,
        };
        let begun = Instant::now();
        let mut state = self.0.state.lock();
        state.next_id += 1;
        let id = state.next_id;
        state.subscribers.insert(id, subscriber);
        state.ask_now(id);
        state.members = self.0.membership.current();
        let clients = state.members.0.values();
        let intervals = clients.filter_map(|(client, _)| client.file.watch_every);
        claim.watch_every = intervals.max().unwrap_or_default();
        self.adjust_pollers(&mut state);
        Feed {
            sampler: self.clone(),
            id,
            begun,
            inbox,
            members: None,
        }
    }

    /// The latest answers of the nodes that are polled.
    pub(crate) fn latest(&self) -> ValuesView {
        self.0.state.lock().latest.clone()
    }

    /// The members as they are now; the pollers follow a change.
    fn members(&self) -> Arc<Members> {
        let mut state = self.0.state.lock();
        let members = self.0.membership.current();
        if !Arc::ptr_eq(&state.members, &members) {
            state.members = Arc::clone(&members);
            self.adjust_pollers(&mut state);
        }
        members
    }

    /// Starts the pollers that are needed, and ends the others.
    fn adjust_pollers(&self, state: &mut State) {
        let members = Arc::clone(&state.members);
        let mut needed = BTreeSet::new();
        for (name, client) in members.polled() {
            let kind = &client.node().kind;
            let subscribers = state.subscribers.values();
            let subscribers =
                subscribers.filter(|it| it.kinds.as_ref().is_none_or(|it| it.contains(kind)));
            let readings = subscribers.flat_map(|subscriber| {
                let readings = subscriber.readings.iter();
                readings.filter(|reading| subscriber.needs(name, &reading.key))
            });
            for reading in readings {
                let key = (name.clone(), Arc::clone(&reading.key));
                let poller = state.pollers.get(&key);
                if !poller.is_some_and(|poller| is_same_process(&poller.client, client)) {
                    let poller = self.start_poller(client.clone(), reading.clone());
                    state.pollers.insert(key.clone(), poller);
                }
                needed.insert(key);
            }
        }
        state.pollers.retain(|key, _| needed.contains(key));
        state.latest.nodes.retain(|name, node| {
            let is_needed = |key: &Arc<str>| needed.contains(&(name.clone(), Arc::clone(key)));
            node.answers.retain(|key, _| is_needed(key));
            !node.answers.is_empty()
        });
    }

    fn start_poller(&self, client: NodeClient, reading: Reading) -> Poller {
        let ask_now = Arc::new(Notify::new());
        let shared = Arc::downgrade(&self.0);
        let name = format!("polling {} on {}", reading.label, client.node().name());
        let work = poll(shared, client.clone(), reading, Arc::clone(&ask_now));
        Poller {
            client,
            ask_now,
            _task: Task::spawn(&**self.host(), name, work),
        }
    }
}

impl State {
    /// Repeats the requests of a subscriber at once, or as soon as they are answered.
    fn ask_now(&self, id: u64) {
        for ((node, key), poller) in &self.pollers {
            if self.subscribers[&id].needs(node, key) {
                poller.ask_now.notify_one();
            }
        }
    }

    fn publish(&mut self, sample: Sample) {
        let subscribers = self.subscribers.values();
        for subscriber in subscribers.filter(|it| it.needs(&sample.node, &sample.key)) {
            let _ = subscriber.inbox.try_send(sample.clone());
        }
        let node = self.latest.nodes.entry(sample.node.clone()).or_default();
        node.record(sample);
    }
}

fn is_same_process(one: &NodeClient, other: &NodeClient) -> bool {
    let (one, other) = (one.node(), other.node());
    (one.incarnation, &one.endpoints, &one.kind)
        == (other.incarnation, &other.endpoints, &other.kind)
}

async fn poll(shared: Weak<Shared>, client: NodeClient, reading: Reading, ask_now: Arc<Notify>) {
    while let Some(sampler) = shared.upgrade().map(Sampler) {
        let turn = match reading.request.port() {
            Some(_) => None,
            None => sampler.0.commands.acquire().await.ok(),
        };
        let asked = Instant::now();
        let (within, spelling) = (reading.answer_within, sampler.0.reported.spelling());
        let result = match &reading.expectation {
            // An expectation judges undecoded data itself.
            Some(expectation) => expectation
                .poll(&client, &reading)
                .await
                .map(|answer| (answer, None)),
            None => client
                .poll(&reading.request, &reading.variables, within, spelling)
                .await
                .map_err(problem),
        };
        drop(turn);
        let (answer, undecoded) = match result {
            Ok((answer, undecoded)) => (Ok(Arc::new(answer)), undecoded.map(Arc::new)),
            Err(problem) => (Err(problem), None),
        };
        sampler.0.state.lock().publish(Sample {
            node: client.node().name().clone(),
            incarnation: client.node().incarnation,
            key: Arc::clone(&reading.key),
            asked,
            answered: Instant::now(),
            answer,
            undecoded,
        });
        let every = client.file.watch_every.unwrap_or(POLL_EVERY);
        let rest = every.saturating_sub(asked.elapsed());
        let _ = timeout(rest, ask_now.notified()).await;
    }
}

/// Applies the samples for one claim to its timelines.
pub(super) struct Feed {
    sampler: Sampler,
    id: u64,
    begun: Instant,
    inbox: mpsc::Receiver<Sample>,
    /// The members that the timelines have.
    members: Option<Arc<Members>>,
}

impl Feed {
    /// Applies any change of the members, and the next sample that was requested after the feed began, if one arrives within a polling interval.
    /// Returns the time up to which the timelines are complete.
    ///
    /// Cancel-safe.
    pub(super) async fn advance(&mut self, timelines: &mut Timelines<'_>) -> Instant {
        let sample = timeout(POLL_EVERY, self.inbox.recv()).await.ok().flatten();
        let sample = sample.filter(|sample| sample.asked >= self.begun);
        let members = self.sampler.members();
        // Time that samples spend in the queue is no gap.
        let queued = sample.as_ref().filter(|_| self.has_backlog());
        let now = queued.map_or_else(Instant::now, |sample| sample.answered);
        let known = self.members.replace(Arc::clone(&members));
        if !known.is_some_and(|known| Arc::ptr_eq(&known, &members)) {
            let claim = timelines.claim();
            let other_kind = Presence::Absent("of another kind".to_owned());
            let without_port = Presence::Absent("without that port".to_owned());
            // If no node has the port, their errors show the mistake.
            let has_target = members.0.values().any(|(client, _)| !claim.skips(client));
            let members = members.0.iter().filter_map(|(name, (client, presence))| {
                let presence = match client.node() {
                    _ if has_target && claim.skips(client) => &without_port,
                    node if claim.concerns_kind_of(node) => presence,
                    _ if timelines.has(name) => &other_kind,
                    _ => return None,
                };
                Some((name, client.node().incarnation, presence))
            });
            let members = members.collect::<Vec<_>>().into_iter();
            timelines.set_members(members, now);
        }
        if let Some(sample) = sample {
            timelines.record(sample);
        }
        now
    }

    /// Advances `confirmation`, and asks the nodes again if it needs that.
    pub(super) fn confirms(
        &self,
        confirmation: &mut Confirmation,
        timelines: &Timelines<'_>,
        now: Instant,
    ) -> bool {
        let confirmed = confirmation.advance(timelines, now);
        if confirmed == Confirmed::AskAgain {
            self.ask_again();
        }
        confirmed == Confirmed::Yes
    }

    /// Whether samples are waiting.
    pub(super) fn has_backlog(&self) -> bool {
        !self.inbox.is_empty()
    }

    /// Asks all nodes again without waiting for the interval.
    pub(super) fn ask_again(&self) {
        self.sampler.0.state.lock().ask_now(self.id);
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        let mut state = self.sampler.0.state.lock();
        state.subscribers.remove(&self.id);
        self.sampler.adjust_pollers(&mut state);
    }
}
