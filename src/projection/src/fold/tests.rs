//! The views equal a clean replay after any sequence of interrupted feeds, restarts, moved shards, new generations and dropped events.

use std::{collections::BTreeSet, thread};

use proptest::prelude::*;
use tokio::sync::oneshot;

use super::*;
use crate::{
    manifest::{Projection, ProjectionManifest},
    node::Role,
    shards::ShardSet,
    stream::{Delivery, StreamState},
    types::ViewId,
};

const LAST: u64 = 120;
const CREATED: i128 = 7;

/// Of every account some events cannot be applied.
fn event(sequence: u64) -> Delivery {
    let amount = if sequence.is_multiple_of(11) {
        "\"?\""
    } else {
        "1"
    };
    let payload = format!(
        r#"{{"aggregate_id":"a-{}","aggregate_type":"account","event_type":"Deposited","payload":{{"amount":{amount}}},"timestamp":"2026-01-01T00:00:00Z"}}"#,
        sequence % 9
    );
    Delivery {
        sequence,
        published: i128::from(sequence),
        subject: "ev".into(),
        payload: payload.into(),
        pending: LAST - sequence,
    }
}

fn projection(generation: u32) -> Projection {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("manifest.yaml");
    let text = "projections:
- view_type: account
  poison: park-key
  program:
    language: dag/v1
    key: {event: aggregate_id}
    view:
      object:
        balance: {add: [{coalesce: [{view: balance}, 0]}, {event: payload.amount}]}
        applied: {append: {to: {view: applied}, value: {meta: stream_seq}, cap: 1000}}
";
    std::fs::write(&file, text).unwrap();
    let manifest = ProjectionManifest::load(&file).unwrap();
    let mut projection = manifest.projections()[0].clone();
    projection.table.generation = generation;
    projection
}

#[derive(Debug, Clone)]
enum Step {
    /// Delivers this number of events to each feed.
    Deliver(u8),
    /// A feed ends.
    End,
    /// The node is stopped and started again.
    Restart,
    /// Only half of the shards, or all, and whether there is a second generation.
    Want { half: bool, second: bool },
    /// An operator drops an event, whether it can be applied or not.
    Drop(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        8 => (1..40_u8).prop_map(Step::Deliver),
        2 => Just(Step::End),
        1 => Just(Step::Restart),
        2 => (any::<bool>(), any::<bool>()).prop_map(|(half, second)| Step::Want { half, second }),
        2 => (1..=LAST).prop_map(Step::Drop),
    ];
    proptest::collection::vec(step, 0..20)
}

struct Run {
    folder: tempfile::TempDir,
    running: Option<Running>,
    half: bool,
    second: bool,
    dropped: BTreeSet<u64>,
}

struct Running {
    store: Arc<ViewStore>,
    fold: FoldHandle,
    status: watch::Receiver<NodeStatus>,
    committed: watch::Receiver<u64>,
    /// The next sequence of each feed.
    next: BTreeMap<u64, u64>,
}

impl Run {
    fn new() -> Self {
        let mut run = Self {
            folder: tempfile::tempdir().unwrap(),
            running: None,
            half: false,
            second: false,
            dropped: BTreeSet::new(),
        };
        run.start();
        run
    }

    fn start(&mut self) {
        let store = Arc::new(ViewStore::open(self.folder.path(), 64 << 20).unwrap());
        let status = watch::Sender::new(NodeStatus::default());
        let committing = watch::Sender::new(0);
        let options = FoldOptions {
            tenancy: Tenancy::default(),
            source: "EVENTS".to_owned(),
            batch_events_max: 10,
            batch_delay: Duration::from_millis(1),
            // Small enough to evict views all the time.
            memory_max: 2_000,
            quarantine_events_max: 1_000,
        };
        self.running = Some(Running {
            status: status.subscribe(),
            committed: committing.subscribe(),
            fold: FoldHandle::start(
                Arc::clone(&store),
                options,
                Arc::default(),
                status,
                committing,
                Arc::default(),
            ),
            store,
            next: BTreeMap::new(),
        });
        self.assign();
    }

    fn running(&mut self) -> &mut Running {
        self.running.as_mut().unwrap()
    }

    fn stop(&mut self) {
        let running = self.running.take().unwrap();
        running.fold.stop();
        // Closed when both threads have ended, or are about to.
        while running.committed.has_changed().is_ok() {
            thread::yield_now();
        }
        drop(running.fold);
        while Arc::strong_count(&running.store) > 1 {
            thread::yield_now();
        }
    }

    fn assign(&mut self) {
        let shards = if self.half {
            ShardSet::ALL.iter().take(32).collect()
        } else {
            ShardSet::ALL
        };
        let dropped = Arc::new(self.dropped.clone());
        let generations = if self.second { 1..=2 } else { 1..=1 };
        let wanted = generations.map(|generation| Assignment {
            projection: projection(generation),
            role: if generation == 1 {
                Role::Served
            } else {
                Role::New
            },
            shards,
            from: 1,
            gap: 0,
            dropped: Arc::clone(&dropped),
        });
        let wanted = wanted.collect();
        self.running().fold.send(Input::Assign(wanted));
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Deliver(events) => self.running().deliver(events.into()),
            Step::End => {
                let running = self.running();
                if let Some((feed, _)) = running.next.pop_first() {
                    running.fold.send(Input::Detach(feed));
                }
            }
            Step::Restart => {
                self.stop();
                self.start();
            }
            Step::Want { half, second } => {
                (self.half, self.second) = (half, second);
                self.assign();
            }
            Step::Drop(sequence) => {
                self.dropped.insert(sequence);
                self.assign();
            }
        }
    }

    /// Delivers all events, and returns the views of both generations.
    fn finish(mut self) -> [Vec<(String, String)>; 2] {
        (self.half, self.second) = (false, true);
        self.assign();
        let begun = Instant::now();
        loop {
            let running = self.running();
            running.deliver(LAST);
            let status = running.status.borrow().clone();
            let at_the_end = status
                .generations
                .iter()
                .filter(|one| one.checkpoint == LAST);
            let shards: u32 = at_the_end.map(|one| one.shards.len()).sum();
            if shards == 2 * crate::shards::SHARDS {
                break;
            }
            assert!(begun.elapsed() < Duration::from_mins(1), "{status:?}");
            thread::sleep(Duration::from_millis(1));
        }
        let snapshot = self.running().store.snapshot().unwrap();
        let dumps = [1, 2].map(|generation| {
            let mut all = Vec::new();
            let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
            let table = projection(generation).table;
            for (key, bytes) in snapshot.entries(&table, b"").unwrap().map(Result::unwrap) {
                all.push((text(&key), text(&bytes)));
            }
            let records = snapshot.records(&table).unwrap();
            all.extend(records.into_iter().map(|(key, record)| {
                let view = record.view.as_ref().map_or("", ViewId::as_str);
                (format!("{} {view}", key.sequence), record.reason)
            }));
            all
        });
        drop(snapshot);
        self.stop();
        dumps
    }
}

impl Running {
    fn deliver(&mut self, events: u64) {
        let (answer, feeds) = oneshot::channel();
        let facts = StreamState {
            created: CREATED,
            first: 1,
            last: LAST,
            published: (1..=LAST).map(|at| (at, i128::from(at))).collect(),
        };
        self.fold.send(Input::Attach(facts, answer));
        let feeds = feeds.blocking_recv().unwrap();
        self.next
            .retain(|id, _| feeds.iter().any(|feed| feed.id == *id));
        for feed in feeds {
            let next = self.next.entry(feed.id).or_insert(feed.from);
            let end = (*next + events).min(LAST + 1);
            let events: Vec<_> = (*next..end).map(event).collect();
            *next = end;
            self.fold.send(Input::Chunk(Chunk {
                feed: feed.id,
                events,
                end: None,
                pending: LAST + 1 - end,
                _room: None,
            }));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn views_equal_a_clean_replay_after_any_interruptions(steps in steps()) {
        let mut run = Run::new();
        for step in steps {
            run.step(step);
        }
        let mut clean = Run::new();
        clean.dropped.clone_from(&run.dropped);
        let [first, second] = run.finish();
        let [expected, _] = clean.finish();
        prop_assert!(!expected.is_empty());
        prop_assert_eq!(&first, &expected);
        prop_assert_eq!(&second, &expected);
    }
}
