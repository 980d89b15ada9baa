//! The nodes of a world: a store with a leader, which is correct apart from its bug. They note what is true, without any rule of Trellis.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use fastrand::Rng;
use reqwest::{
    StatusCode,
    header::{HeaderMap, LOCATION},
};
use serde_json::{Value, json};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};
use trellis_apps::{__private::Transport, RequestError};

use super::world::{Bug, DECLARED_FAILOVER, Followers, Subject, World};

/// For how long the copy of a follower lacks a write.
const LAG: Duration = Duration::from_secs(2);

/// Whether the claim of a world holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Truth {
    True,
    False,
    /// The bug has shown, but too little to refute the claim for certain.
    Either,
    /// It holds, but a queue that drops messages would have given the same answers.
    Hidden,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Process {
    Down,
    Paused,
    /// It answers, but is no part of the majority.
    CutOff,
    Running,
}

/// Cheap to clone; clones share the nodes.
#[derive(Clone)]
pub(super) struct Nodes {
    state: Arc<Mutex<State>>,
    changes: watch::Sender<()>,
}

struct State {
    world: World,
    random: Rng,
    began: Instant,
    nodes: Vec<Node>,
    leader: usize,
    leaderless_since: Option<Instant>,
    second_leader: Option<Range<Instant>>,
    /// The other end of a cut link. It might be the one that is cut off.
    near_cut: Option<usize>,
    /// The values of each key, list or log, with the times of their writes.
    data: BTreeMap<String, Vec<(String, Instant)>>,
    requests: Vec<String>,
    facts: Facts,
}

#[derive(Clone)]
struct Node {
    process: Process,
    starts: u32,
    ready_at: Instant,
}

#[derive(Default)]
struct Facts {
    has_bug_shown: bool,
    is_refuted: bool,
    /// The writes of clients that were applied and answered with a success.
    acknowledged: u64,
    served: u64,
    /// The requests that a running majority has failed long after any failover.
    failed_late: u64,
    /// The acknowledged messages that wait in queues, and those that a bug has taken from there.
    waiting: BTreeSet<String>,
    dropped: usize,
    /// The dequeues whose clients got neither a result nor a refusal.
    unanswered: usize,
    /// The messages that those have taken.
    swallowed: usize,
}

impl Nodes {
    pub(super) fn new(world: World) -> Self {
        let began = Instant::now();
        let state = State {
            random: Rng::with_seed(!world.seed),
            began,
            nodes: vec![
                Node {
                    process: Process::Down,
                    starts: 0,
                    ready_at: began
                };
                world.nodes
            ],
            world,
            leader: 0,
            leaderless_since: None,
            second_leader: None,
            near_cut: None,
            data: BTreeMap::new(),
            requests: Vec::new(),
            facts: Facts::default(),
        };
        Self {
            state: Arc::new(Mutex::new(state)),
            changes: watch::Sender::default(),
        }
    }

    pub(super) fn transport(&self) -> Transport {
        let nodes = self.clone();
        Arc::new(move |request| {
            let node = usize::from(request.url().port().unwrap()) - 1;
            let body = request.body().and_then(reqwest::Body::as_bytes);
            let body = serde_json::from_slice(body.unwrap_or_default()).unwrap_or_default();
            Box::pin(
                nodes
                    .clone()
                    .answer(node, request.url().path().to_owned(), body),
            )
        })
    }

    pub(super) fn set(&self, node: usize, process: Process) {
        self.state().set(node, process);
        self.changes.send_replace(());
    }

    pub(super) fn set_near_cut(&self, node: Option<usize>) {
        self.state().near_cut = node;
    }

    /// Lets the time of the nodes stand still for the next `length`.
    pub(super) fn freeze(&self, length: Duration) {
        let state = &mut *self.state();
        let starts = state.nodes.iter_mut().map(|it| &mut it.ready_at);
        let second = state
            .second_leader
            .iter_mut()
            .flat_map(|it| [&mut it.start, &mut it.end]);
        let writes = state.data.values_mut().flatten().map(|(_, at)| at);
        for instant in starts
            .chain(second)
            .chain(writes)
            .chain(&mut state.leaderless_since)
        {
            *instant += length;
        }
    }

    /// Lets a second node lead soon, if that is the bug.
    pub(super) fn begin_last_phase(&self) {
        let mut state = self.state();
        if matches!(state.world.bug, Some(Bug::SecondLeader | Bug::HiddenLeader))
            && state.nodes.len() > 1
        {
            let now = Instant::now();
            state.second_leader = Some(now + Duration::from_secs(3)..now + Duration::from_secs(13));
            state.facts.is_refuted = true;
        }
    }

    /// Notes what holds in the end, before any last stop of all nodes.
    pub(super) fn end(&self) {
        let mut state = self.state();
        let has_restarted = state.nodes.iter().any(|it| it.starts > 1);
        let world = &state.world;
        state.facts.is_refuted |= match world.bug {
            Some(Bug::BrokenAfterRestart) => has_restarted,
            Some(Bug::NoFailover) => {
                state.leaderless_since.is_some()
                    || world.subject == Subject::Load
                        && state.facts.failed_late > state.facts.served + 10
            }
            // A node that sheds load may never have served all reads.
            Some(Bug::RefusesAfterRestart) => {
                has_restarted
                    && world.followers != Followers::Refuse
                    && world.rough_percent == 0
                    && world.last_kill.is_none()
            }
            Some(Bug::NoReplication) => world.nodes > 1,
            _ => false,
        };
    }

    pub(super) fn truth(&self) -> Truth {
        match self.state().facts {
            Facts {
                is_refuted: true, ..
            } => Truth::False,
            Facts {
                dropped,
                unanswered,
                ..
            } if dropped > unanswered => Truth::False,
            Facts {
                has_bug_shown: true,
                ..
            } => Truth::Either,
            Facts { swallowed: 2.., .. } => Truth::Hidden,
            _ => Truth::True,
        }
    }

    pub(super) fn requests(&self) -> Vec<String> {
        self.state().requests.clone()
    }

    async fn answer(
        self,
        node: usize,
        path: String,
        body: Value,
    ) -> Result<(StatusCode, HeaderMap, Vec<u8>), RequestError> {
        // Load looks after its requests every millisecond, and clients never rest.
        let longest_ms = if path == "/work" { 4 } else { 200 };
        let [there, back] =
            [(); 2].map(|()| Duration::from_millis(self.state().random.u64(1..longest_ms)));
        let dequeues = usize::from(path.starts_with("/dequeue"));
        self.state().facts.unanswered += dequeues;
        sleep(there).await;
        let mut changes = self.changes.subscribe();
        while self.state().nodes[node].process == Process::Paused {
            changes.changed().await.unwrap();
        }
        let (status, value) = self
            .state()
            .handle(node, &path, &body)
            .ok_or_else(|| RequestError::Driver("connection refused".to_owned()))?;
        sleep(back).await;
        if status != 500 {
            let facts = &mut self.state().facts;
            facts.unanswered -= dequeues;
            facts.swallowed -= dequeues * usize::from(value.is_string());
        }
        let location = (status == 307).then(|| {
            (
                LOCATION,
                format!("http://node.invalid:{value}{path}")
                    .parse()
                    .unwrap(),
            )
        });
        Ok((
            StatusCode::from_u16(status).unwrap(),
            location.into_iter().collect(),
            value.to_string().into(),
        ))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

impl State {
    fn set(&mut self, index: usize, process: Process) {
        self.elect();
        let node = &mut self.nodes[index];
        if node.process == Process::Down && process == Process::Running {
            node.starts += 1;
            node.ready_at = Instant::now() + self.world.start_takes;
        }
        node.process = process;
        if index == self.leader {
            self.leaderless_since = (process != Process::Running).then(Instant::now);
        }
        if self.nodes.iter().all(|it| it.process == Process::Down) && self.shows(Bug::Volatile) {
            self.data.clear();
            self.facts.is_refuted |= self.facts.acknowledged > 0;
            self.facts.dropped += std::mem::take(&mut self.facts.waiting).len();
        }
    }

    fn elect(&mut self) {
        if self
            .leaderless_since
            .is_some_and(|it| it.elapsed() >= self.world.failover_takes)
            && self.has_quorum()
            && !self.shows(Bug::NoFailover)
        {
            self.leader = self
                .nodes
                .iter()
                .position(|it| it.process == Process::Running)
                .unwrap();
            self.leaderless_since = None;
        }
    }

    fn has_quorum(&self) -> bool {
        2 * self
            .nodes
            .iter()
            .filter(|it| it.process == Process::Running)
            .count()
            > self.nodes.len()
    }

    fn shows(&mut self, bug: Bug) -> bool {
        let has_it = self.world.bug == Some(bug);
        self.facts.has_bug_shown |= has_it;
        has_it
    }

    fn is_rough(&mut self) -> bool {
        self.random.u8(..100) < self.world.rough_percent
    }

    fn handle(&mut self, node: usize, path: &str, body: &Value) -> Option<(u16, Value)> {
        self.elect();
        self.requests
            .push(format!("{:?} {node} {path}", self.began.elapsed()));
        let Node {
            process,
            starts,
            ready_at,
        } = self.nodes[node];
        let words: Vec<&str> = path[1..].split('/').collect();
        let error = |status| (status, Value::Null);
        let followers = if node == self.leader || path == "/work" {
            Followers::Forward
        } else {
            self.world.followers
        };
        Some(match words[..] {
            _ if process == Process::Down => return None,
            _ if Instant::now() < ready_at => error(503),
            ["ready"] => (200, Value::Null),
            ["status"] => (200, self.status(node)),
            _ if starts > 1 && self.shows(Bug::BrokenAfterRestart) => error(500),
            _ if starts > 1 && self.shows(Bug::RefusesAfterRestart) || self.is_rough() => {
                error(503)
            }
            ["copy", key] => (200, self.copy(node, key)),
            _ if process == Process::CutOff || !self.has_quorum() => error(500),
            _ if self.leaderless_since.is_some() => {
                if self.near_cut != Some(node) {
                    self.count_leaderless();
                }
                error(500)
            }
            _ if followers == Followers::Refuse => error(503),
            _ if followers == Followers::Redirect => (307, json!(self.leader + 1)),
            _ => {
                let is_answered = !self.is_rough();
                let result = self.apply(&words, body, is_answered);
                self.facts.served += u64::from(is_answered);
                if is_answered {
                    (200, result)
                } else {
                    error(500)
                }
            }
        })
    }

    fn count_leaderless(&mut self) {
        let promised = if self.world.declares_failover() {
            DECLARED_FAILOVER
        } else {
            Duration::from_secs(15)
        };
        self.facts.failed_late +=
            u64::from(self.leaderless_since.unwrap().elapsed() > promised + Duration::from_secs(1));
    }

    fn status(&self, node: usize) -> Value {
        let is_second = node == (self.leader + 1) % self.nodes.len()
            && self
                .second_leader
                .as_ref()
                .is_some_and(|it| it.contains(&Instant::now()));
        if is_second && self.world.bug == Some(Bug::HiddenLeader) {
            json!({"jsonrpc": "2.0", "error": {"code": 1}})
        } else if is_second || node == self.leader {
            json!({"jsonrpc": "2.0", "result": {"role": "leader"}})
        } else {
            json!({"jsonrpc": "2.0", "result": {}})
        }
    }

    fn copy(&mut self, node: usize, key: &str) -> Value {
        let leads = node == self.leader;
        if !leads && self.shows(Bug::NoReplication) {
            return Value::Null;
        }
        let mut writes = self.data.get(key).into_iter().flatten();
        json!(
            writes
                .rfind(|(_, at)| leads || at.elapsed() >= LAG)
                .map(|(value, _)| value)
        )
    }

    fn apply(&mut self, words: &[&str], body: &Value, is_answered: bool) -> Value {
        match *words {
            ["get", key] => json!(self.values(key).last()),
            ["cas", key, old, _] if self.values(key).last() != Some(&old) => json!(false),
            ["put", key, value] | ["cas", key, _, value] => {
                self.append(key, &value.replace("%20", " "), is_answered);
                json!(true)
            }
            ["send", log, value] => {
                let offset = self.values(log).len();
                let lacks_offset = self.random.u8(..10) == 0;
                if lacks_offset && offset > 10 && self.shows(Bug::DropsMessages) {
                    self.facts.is_refuted |= is_answered;
                } else {
                    self.append(log, value, is_answered);
                }
                if lacks_offset {
                    json!(-1)
                } else {
                    json!(offset)
                }
            }
            ["enqueue", queue, value] => {
                if self.began.elapsed().as_secs() < 8
                    && self.random.u8(..5) == 0
                    && self.shows(Bug::DropsMessages)
                {
                    self.facts.dropped += usize::from(is_answered);
                } else {
                    self.append(queue, value, false);
                    self.facts
                        .waiting
                        .extend(is_answered.then(|| value.to_owned()));
                }
                json!(true)
            }
            ["dequeue", queue] if !self.is_rough() => {
                let taken = self.data.get_mut(queue).and_then(Vec::pop);
                self.facts.swallowed += usize::from(taken.is_some());
                json!(
                    taken
                        .map(|it| it.0)
                        .inspect(|it| _ = self.facts.waiting.remove(it))
                )
            }
            ["poll", ..] if self.is_rough() => json!([]),
            ["poll", log, after] => {
                let messages = self.values(log).into_iter().enumerate();
                json!(
                    messages
                        .skip(after.parse().map_or(0, |it: usize| it + 1))
                        .take(50)
                        .collect::<Vec<_>>()
                )
            }
            ["transact"] => body
                .as_array()
                .unwrap()
                .iter()
                .map(|op| {
                    let key = op["key"].as_str().unwrap();
                    let Some(value) = op["value"].as_str() else {
                        return json!(self.values(key));
                    };
                    self.append(key, value, is_answered);
                    Value::Null
                })
                .collect(),
            _ => Value::Null,
        }
    }

    fn append(&mut self, key: &str, value: &str, is_answered: bool) {
        self.facts.acknowledged += u64::from(is_answered);
        self.data
            .entry(key.to_owned())
            .or_default()
            .push((value.to_owned(), Instant::now()));
    }

    fn values(&self, key: &str) -> Vec<&str> {
        self.data
            .get(key)
            .into_iter()
            .flatten()
            .map(|(value, _)| value.as_str())
            .collect()
    }
}
