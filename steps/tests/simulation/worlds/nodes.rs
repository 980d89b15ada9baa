//! The nodes of a replicated store with a leader, which is correct apart from its bug. They note what is true, without any rule of Trellis.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::{Arc, Mutex},
    time::Duration,
};

use fastrand::Rng;
use serde_json::{Value, json};
use tokio::time::Instant;
use trellis_network::NetworkState;

use super::{
    Played, script,
    truth::Facts,
    world::{Bug, DECLARED_FAILOVER, Followers, Subject, World},
};
use crate::{
    backend::name,
    system::{Process, Request, Response, System},
};

/// For how long the copy of a follower lacks a write.
const LAG: Duration = Duration::from_secs(2);

struct Nodes {
    world: World,
    random: Rng,
    began: Option<Instant>,
    /// The text of the current step.
    step: String,
    members: Vec<Node>,
    leader: usize,
    leaderless_since: Option<Instant>,
    second_leader: Option<Range<Instant>>,
    /// The other end of a cut link. It might be the one that is cut off.
    near_cut: Option<usize>,
    /// The values of each key, list or log, with the times of their writes.
    data: BTreeMap<String, Vec<(String, Instant)>>,
    /// The acknowledged messages that wait in queues.
    waiting: BTreeSet<String>,
    requests: Vec<String>,
    facts: Facts,
}

#[derive(Clone)]
struct Node {
    process: Process,
    /// It responds, but is no part of the majority.
    is_cut_off: bool,
    starts: u32,
    ready_at: Option<Instant>,
}

pub(super) fn play(number: usize, random: &mut Rng) -> Played {
    let world = World::draw(number, random);
    let scenario = script::scenario(&world);
    let nodes = Arc::new(Mutex::new(Nodes::new(world.clone(), random.fork())));
    let outcome = scenario.play_on(nodes.clone());
    let Nodes {
        facts, requests, ..
    } = &mut *nodes.lock().unwrap();
    let accepted = facts.verdicts(&world, &outcome);
    Played {
        subject: format!("{:?}", world.subject),
        scenario,
        outcome,
        accepted,
        has_later_loss: !facts.missing_later.is_empty(),
        facts: format!("{world:?}\n{facts:?}"),
        requests: std::mem::take(requests),
    }
}

impl System for Nodes {
    fn respond(&mut self, request: &Request) -> Response {
        let Request { node, path, .. } = request;
        self.elect();
        self.requests
            .push(format!("{:?} {node} {path}", self.age()));
        self.handle(request).after(self.travel(request))
    }

    fn on_sent(&mut self, request: &Request) -> Duration {
        self.facts.unanswered += usize::from(request.path.starts_with("/dequeue"));
        self.travel(request)
    }

    fn on_received(&mut self, request: &Request, response: &Response) {
        let is_error = || {
            let error = self.world.dialect.error();
            response.status == error.status && response.body == error.body
        };
        if request.path.starts_with("/dequeue") && !is_error() {
            self.facts.unanswered -= 1;
            for missing in [&mut self.facts.swallowed, &mut self.facts.missing_later] {
                missing.retain(|message| !response.body.contains(&format!("{message:?}")));
            }
        }
    }

    fn on_process(&mut self, index: usize, process: Process) {
        if self.step == script::STOP_ALL {
            return;
        }
        let node = &mut self.members[index];
        if node.process == Process::Down && process == Process::Running {
            node.starts += 1;
            node.ready_at = Some(Instant::now() + self.world.start_takes);
            self.facts.has_restarted |= node.starts > 1;
        }
        self.change(|nodes| nodes[index].process = process);
        if self.members.iter().all(|it| it.process == Process::Down) && self.shows(Bug::Volatile) {
            self.data.clear();
            self.facts.is_refuted |= self.facts.acknowledged > 0;
            self.facts.dropped += std::mem::take(&mut self.waiting).len();
        }
    }

    fn on_network(&mut self, network: &NetworkState) {
        let all = 0..self.members.len();
        let is_cut = |from, to| from != to && network.rule(&name(from), &name(to)).is_cut;
        let is_one_way = |from, to| is_cut(from, to) && !is_cut(to, from);
        self.near_cut = all
            .clone()
            .find(|from| all.clone().any(|to| is_one_way(*from, to)));
        self.change(|nodes| {
            for (to, node) in nodes.iter_mut().enumerate() {
                let is_isolated = all.clone().all(|from| from == to || is_cut(from, to));
                node.is_cut_off = is_isolated || all.clone().any(|from| is_one_way(from, to));
            }
        });
    }

    fn on_step(&mut self, step: &str) {
        self.began.get_or_insert_with(Instant::now);
        step.clone_into(&mut self.step);
        if matches!(self.world.bug, Some(Bug::SecondLeader | Bug::HiddenLeader)) {
            self.add_second_leader(Duration::from_secs(3)..Duration::from_secs(13));
        }
    }

    fn on_stall(&mut self, length: Duration) {
        if self.world.freezes_nodes {
            self.freeze(length);
        } else if self.world.bug == Some(Bug::UnseenLeader) && length.as_secs() > 0 {
            self.add_second_leader(Duration::ZERO..length);
        }
    }
}

impl Node {
    fn is_healthy(&self) -> bool {
        self.process == Process::Running && !self.is_cut_off
    }
}

impl Nodes {
    fn new(world: World, random: Rng) -> Self {
        let node = Node {
            process: Process::Down,
            is_cut_off: false,
            starts: 0,
            ready_at: None,
        };
        Self {
            members: vec![node; world.nodes],
            world,
            random,
            began: None,
            step: String::new(),
            leader: 0,
            leaderless_since: None,
            second_leader: None,
            near_cut: None,
            data: BTreeMap::new(),
            waiting: BTreeSet::new(),
            requests: Vec::new(),
            facts: Facts::default(),
        }
    }

    fn age(&self) -> Duration {
        self.began.unwrap().elapsed()
    }

    fn travel(&mut self, request: &Request) -> Duration {
        // Load looks after its requests every millisecond, and clients never rest.
        let longest_ms = match (request.path.as_str(), self.world.subject) {
            ("/work", _) => 3,
            ("/status", _) | (_, Subject::Writer) => 450,
            _ => 300,
        };
        Duration::from_millis(self.random.u64(1..longest_ms))
    }

    /// Lets the time of the nodes stand still for the next `length`.
    fn freeze(&mut self, length: Duration) {
        let starts = self.members.iter_mut().flat_map(|it| &mut it.ready_at);
        let second = self
            .second_leader
            .iter_mut()
            .flat_map(|it| [&mut it.start, &mut it.end]);
        let writes = self.data.values_mut().flatten().map(|(_, at)| at);
        for instant in starts
            .chain(second)
            .chain(writes)
            .chain(&mut self.leaderless_since)
        {
            *instant += length;
        }
    }

    /// Lets a second node lead during this time from now, if the last claim has begun.
    fn add_second_leader(&mut self, time: Range<Duration>) {
        if self.step == script::LAST_PHASE {
            let now = Instant::now();
            self.second_leader = Some(now + time.start..now + time.end);
            self.facts.is_refuted = true;
        }
    }

    fn change(&mut self, change: impl FnOnce(&mut [Node])) {
        self.elect();
        change(&mut self.members);
        self.facts.is_leaderless = !self.members[self.leader].is_healthy();
        let since = self.leaderless_since.unwrap_or_else(Instant::now);
        self.leaderless_since = self.facts.is_leaderless.then_some(since);
    }

    fn elect(&mut self) {
        if self
            .leaderless_since
            .is_some_and(|it| it.elapsed() >= self.world.failover_takes)
            && self.has_quorum()
            && !self.shows(Bug::NoFailover)
        {
            self.leader = self.members.iter().position(Node::is_healthy).unwrap();
            self.leaderless_since = None;
            self.facts.is_leaderless = false;
        }
    }

    fn has_quorum(&self) -> bool {
        2 * self.members.iter().filter(|it| it.is_healthy()).count() > self.members.len()
    }

    fn shows(&mut self, bug: Bug) -> bool {
        let has_it = self.world.bug == Some(bug);
        self.facts.has_bug_shown |= has_it;
        has_it
    }

    fn is_rough(&mut self) -> bool {
        self.random.u8(..100) < self.world.rough_percent
    }

    fn handle(&mut self, request: &Request) -> Response {
        let &Request { node, ref path, .. } = request;
        let Node {
            is_cut_off,
            starts,
            ready_at,
            ..
        } = self.members[node];
        let words: Vec<&str> = path[1..].split('/').collect();
        let refusal = Response::new(503, "");
        let followers = if node == self.leader || path == "/work" {
            Followers::Forward
        } else {
            self.world.followers
        };
        match words[..] {
            _ if Some(Instant::now()) < ready_at => refusal,
            ["ready"] => Response::ok(""),
            ["status"] => self.status(node),
            _ if self.facts.served > 2 && self.shows(Bug::BreaksDown) => self.world.dialect.error(),
            _ if starts > 1 && self.shows(Bug::BrokenAfterRestart) => self.world.dialect.error(),
            _ if starts > 1 && self.shows(Bug::RefusesAfterRestart) || self.is_rough() => refusal,
            ["copy", key] => self.copy(node, key),
            _ if is_cut_off || !self.has_quorum() => self.world.dialect.error(),
            _ if self.leaderless_since.is_some() => {
                if self.near_cut != Some(node) {
                    self.count_leaderless();
                }
                self.world.dialect.error()
            }
            _ if followers == Followers::Refuse => refusal,
            _ if followers == Followers::Redirect => {
                let location = format!("http://node.invalid:{}{path}", self.leader + 1);
                Response::new(307, "").with_header("location", location)
            }
            _ => {
                let is_answered = !self.is_rough();
                let result = self.apply(&words, &request.body, is_answered);
                self.facts.began_with_error |= !is_answered && self.facts.served == 0;
                self.facts.served += u64::from(is_answered);
                let dialect = &self.world.dialect;
                match words[..] {
                    _ if !is_answered => dialect.error(),
                    ["work"] => dialect.report(json!({"done": 1})),
                    ["get", key] => dialect.read(key, result.as_str()),
                    _ => dialect.result(result),
                }
            }
        }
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

    fn status(&self, node: usize) -> Response {
        let is_second = node == (self.leader + 1) % self.members.len()
            && self
                .second_leader
                .as_ref()
                .is_some_and(|it| it.contains(&Instant::now()));
        if is_second && self.world.bug == Some(Bug::HiddenLeader) {
            self.world.dialect.error()
        } else if is_second || node == self.leader {
            self.world
                .dialect
                .report(json!({"term": 1, "role": "leader"}))
        } else {
            self.world.dialect.report(json!({"term": 1}))
        }
    }

    fn copy(&mut self, node: usize, key: &str) -> Response {
        let leads = node == self.leader;
        if !leads && self.shows(Bug::NoReplication) {
            return self.world.dialect.read(key, None);
        }
        let mut writes = self.data.get(key).into_iter().flatten();
        let last = writes.rfind(|(_, at)| leads || at.elapsed() >= LAG);
        self.world
            .dialect
            .read(key, last.map(|(value, _)| value.as_str()))
    }

    fn apply(&mut self, words: &[&str], body: &str, is_answered: bool) -> Value {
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
                // A queue that loses the message of the preflight gets no clients.
                let has_clients = self.step.starts_with("the cluster runs");
                let is_at_risk = has_clients && self.random.u8(..5) == 0;
                let is_first = self.facts.dropped == 0;
                if is_at_risk
                    && (self.shows(Bug::DropsMessages)
                        || is_first && self.shows(Bug::DropsOneMessage))
                {
                    self.facts.dropped += usize::from(is_answered);
                } else {
                    self.append(queue, value, false);
                    // The claim about losses is over by then.
                    let messages = if self.step == script::NO_DOUBLES {
                        &mut self.facts.missing_later
                    } else {
                        &mut self.waiting
                    };
                    messages.extend(is_answered.then(|| value.to_owned()));
                }
                json!(true)
            }
            ["dequeue", queue] if !self.is_rough() => {
                let taken = self.data.get_mut(queue).and_then(Vec::pop);
                let message = taken.map(|(message, _)| message);
                // It counts as swallowed until its client has received it.
                self.facts
                    .swallowed
                    .extend(message.as_ref().and_then(|it| self.waiting.take(it)));
                json!(message)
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
            ["transact"] => serde_json::from_str::<Vec<Value>>(body)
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
        self.facts.has_hidden_write |= !is_answered;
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
