//! Recordings of 9009a13, whose facts go to the event log through [`Cluster::record`].

use std::{
    sync::{Mutex, PoisonError},
    time::SystemTime,
};

use serde_json::{Map, Value, json};
use trellis_bootstrap::SharedInventory;
use trellis_domain::NodeHandle;
use trellis_observation::{ObservationConfig, ObservationRuntime, Observer, SourceProvider};
use trellis_report::LeaderFact;
use trellis_runtime::{Cluster, NodeSources};

/// The event of a fact whose details already are a value of the event log.
const CURRENT: &str = "trellis.observed";
const LEADER_AGREED: &str = "LeaderAgreed";
const LEADER_LOST: &str = "LeaderLost";

/// The kind of thing that a fact is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[deprecated = "use the kind of a `trellis_report::Fact`"]
pub enum Subject {
    /// A leader in a term.
    Leader,
    /// A node of the cluster.
    Node,
    /// A node of a chain.
    ChainNode,
    /// A reorganisation of a chain.
    Reorg,
    /// The record itself.
    Record,
}

impl Subject {
    /// Its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Node => "node",
            Self::ChainNode => "chain_node",
            Self::Reorg => "reorg",
            Self::Record => "record",
        }
    }
}

/// An event to record.
#[derive(Debug, Clone, PartialEq)]
#[deprecated = "use `trellis_report::Fact`"]
pub struct Fact {
    /// The kind of thing that it is about.
    pub subject: Subject,
    /// The id of that thing.
    pub id: String,
    /// The name of the event.
    pub event: &'static str,
    /// Its time.
    pub at: SystemTime,
    /// Further values.
    pub details: Map<String, Value>,
}

impl Fact {
    /// `event` happened to the `subject` called `id`. `details` is an object.
    pub fn new(
        subject: Subject,
        id: impl Into<String>,
        event: &'static str,
        at: SystemTime,
        details: Value,
    ) -> Self {
        let details = match details {
            Value::Object(details) => details,
            Value::Null => Map::new(),
            other => Map::from_iter([("value".to_owned(), other)]),
        };
        Self {
            subject,
            id: id.into(),
            event,
            at,
            details,
        }
    }

    /// The details, and the time as `at_ms`.
    pub fn payload(&self) -> Value {
        let mut payload = self.details.clone();
        payload.insert("at_ms".to_owned(), json!(millis(self.at)));
        Value::Object(payload)
    }

    /// Leaders and chains become the facts that `trellis history` shows; others get the kind `SUBJECT.EVENT`.
    fn translated(self) -> trellis_report::Fact {
        let new = |kind: &str, id, value: Value| trellis_report::Fact::new(kind, id, value);
        let leader = |leader, term| json!(LeaderFact { leader, term });
        let id = Some(self.id.as_str());
        match (self.subject, self.event) {
            (Subject::Leader, LEADER_AGREED) => {
                let name = self.details.get("leader").and_then(Value::as_str);
                let term = self.details.get("term").and_then(Value::as_u64);
                new("leader", None, leader(name.map(str::to_owned), term))
            }
            (Subject::Leader, LEADER_LOST) => new("leader", None, leader(None, None)),
            (Subject::ChainNode, CURRENT) => new("chain", id, self.details.into()),
            (Subject::Reorg, CURRENT) => new("reorg", id, self.details.into()),
            (subject, event) => new(&format!("{}.{event}", subject.as_str()), id, self.payload()),
        }
    }
}

/// Milliseconds since 1970.
#[deprecated = "the event log adds the time itself"]
pub fn millis(at: SystemTime) -> u64 {
    let since = at.duration_since(SystemTime::UNIX_EPOCH);
    u64::try_from(since.unwrap_or_default().as_millis()).unwrap_or(u64::MAX)
}

/// The new events of an observation.
#[derive(Debug)]
#[deprecated = "use `Cluster::record`"]
pub struct Delta<'a, E> {
    /// When they were read.
    pub at: SystemTime,
    /// The latest cycle.
    pub cycle: u64,
    /// The events, oldest first.
    pub events: &'a [E],
}

/// Derives facts from the events of an observer.
#[deprecated = "use `Cluster::record`"]
pub trait Recording: Send + 'static {
    /// The observer.
    type Observer: Observer;

    /// Whether `after_gap` is called for each snapshot, because the events do not show every change.
    #[doc(hidden)]
    const READS_SNAPSHOTS: bool = false;

    /// The facts of new events. It gets each event once, in order.
    fn record(&mut self, delta: &Delta<'_, <Self::Observer as Observer>::Event>) -> Vec<Fact>;

    /// The changes that `snapshot` shows, after events were dropped.
    fn after_gap(
        &mut self,
        at: SystemTime,
        snapshot: &<Self::Observer as Observer>::Snapshot,
    ) -> Vec<Fact>;
}

/// An observation that is recorded once its cluster is ready.
#[deprecated = "use `Cluster::observe` and `Cluster::record`"]
pub struct Watched {
    name: &'static str,
    start: Box<dyn FnOnce(&Cluster) + Send>,
}

impl Watched {
    /// Observes the running nodes of `inventory`, through the clients that `client` makes.
    pub fn nodes<R, F>(
        recording: R,
        observer: R::Observer,
        inventory: SharedInventory,
        client: F,
        config: ObservationConfig,
        name: &'static str,
    ) -> Self
    where
        R: Recording,
        F: Fn(&NodeHandle) -> Option<<R::Observer as Observer>::Source> + Send + Sync + 'static,
    {
        let sources = NodeSources::new(inventory, client);
        Self::new(name, recording, observer, sources, config)
    }

    /// Observes `sources`.
    pub fn new<R: Recording>(
        name: &'static str,
        recording: R,
        observer: R::Observer,
        sources: impl SourceProvider<<R::Observer as Observer>::Source>,
        config: ObservationConfig,
    ) -> Self {
        let start = Box::new(move |cluster: &Cluster| {
            let token = cluster.tasks().token().clone();
            let config = config.with_name(name).with_cancel(token.clone());
            let runtime = ObservationRuntime::start(observer, sources, config);
            follow(cluster, &runtime, recording);
            cluster.tasks().spawn_to_end(name, async move {
                token.cancelled().await;
                runtime.shutdown().await;
            });
        });
        Self { name, start }
    }

    /// The name of the observation.
    pub fn name(&self) -> &'static str {
        self.name
    }

    pub(super) fn start(self, cluster: &Cluster) {
        (self.start)(cluster);
    }
}

fn follow<R: Recording>(
    cluster: &Cluster,
    runtime: &ObservationRuntime<R::Observer>,
    recording: R,
) {
    let (recording, handle) = (Mutex::new(recording), runtime.handle());
    cluster.record(&runtime.handle(), move |snapshot, backlog| {
        let mut recording = recording.lock().unwrap_or_else(PoisonError::into_inner);
        let (at, mut facts) = (SystemTime::now(), Vec::new());
        let events: Vec<_> = backlog.events().cloned().collect();
        if !events.is_empty() {
            let cycle = handle.latest().map_or(0, |latest| latest.cycle);
            let events = &events;
            facts = recording.record(&Delta { at, cycle, events });
        }
        // Last, so that the retained events do not undo what the snapshot shows.
        if R::READS_SNAPSHOTS || backlog.dropped > 0 {
            facts.extend(recording.after_gap(at, snapshot));
        }
        facts.into_iter().map(Fact::translated).collect()
    });
}

/// Makes facts about changes of the leader.
#[derive(Debug, Default)]
#[deprecated = "leaders are recorded through `ReplicatedKv`"]
pub struct Leaders {
    now: Option<(u64, String)>,
    last: Option<String>,
}

impl Leaders {
    /// `leader` leads in `term`. Empty if that is known.
    pub fn leads(&mut self, at: SystemTime, term: u64, leader: &str) -> Vec<Fact> {
        let now = (term, leader.to_owned());
        if self.now.as_ref() == Some(&now) {
            return Vec::new();
        }
        let mut facts = self.end(at, "another leads");
        let after = self.last.replace(leader.to_owned());
        let details = json!({ "term": term, "leader": leader, "after": after });
        facts.push(of_leader(&now, LEADER_AGREED, at, details));
        self.now = Some(now);
        facts
    }

    /// There is no leader. Empty if that is known.
    pub fn nobody(&mut self, at: SystemTime) -> Vec<Fact> {
        self.end(at, "no majority follows it")
    }

    fn end(&mut self, at: SystemTime, why: &str) -> Vec<Fact> {
        let ended = self.now.take().into_iter();
        let lost = |leader| of_leader(&leader, LEADER_LOST, at, json!({ "why": why }));
        ended.map(lost).collect()
    }
}

fn of_leader(leader: &(u64, String), event: &'static str, at: SystemTime, details: Value) -> Fact {
    let id = format!("{:020}-{}", leader.0, leader.1);
    Fact::new(Subject::Leader, id, event, at, details)
}

/// The recording of chains.
pub mod chain {
    use std::time::SystemTime;

    use trellis_chain::{ChainEvent, ChainObserver, ChainView};
    use trellis_sessions::chain::{chain_fact, reorg_fact};

    use super::{CURRENT, Delta, Fact, Recording, Subject};

    /// Records the heads, lags and reorgs of nodes.
    #[derive(Debug, Default)]
    #[non_exhaustive]
    #[deprecated = "chains are recorded through `ChainApp`"]
    pub struct ChainRecording {}

    impl Recording for ChainRecording {
        type Observer = ChainObserver;

        const READS_SNAPSHOTS: bool = true;

        fn record(&mut self, delta: &Delta<'_, ChainEvent>) -> Vec<Fact> {
            let reorgs = delta.events.iter().filter_map(ChainEvent::reorg);
            let fact = |it| wrapped(Subject::Reorg, reorg_fact(it), delta.at);
            reorgs.map(fact).collect()
        }

        fn after_gap(&mut self, at: SystemTime, view: &ChainView) -> Vec<Fact> {
            let facts = view.nodes.values().map(|node| chain_fact(view, node));
            facts
                .map(|it| wrapped(Subject::ChainNode, it, at))
                .collect()
        }
    }

    fn wrapped(subject: Subject, fact: trellis_report::Fact, at: SystemTime) -> Fact {
        let node = fact.node.unwrap_or_default();
        Fact::new(subject, node, CURRENT, at, fact.value)
    }
}
