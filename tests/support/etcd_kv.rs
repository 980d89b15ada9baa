//! etcd behind the port of key-value applications, through its JSON gateway.
//!
//! The gateway omits fields that are zero and writes large numbers as text.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use async_trait::async_trait;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use readable::NodeUrl;
use serde_json::{Value, json};
use trellis_bootstrap::in_one_line;
use trellis_domain::{NodeHandle, NodeName};
use trellis_observation::{ObservedSource, SourcePoll, poll_sources};
use trellis_scenario::kv::{KvError, MemberView, Read, ReplicaView, ReplicatedKv};

/// How long a node may take to answer a poll.
const POLL_WITHIN: Duration = Duration::from_secs(1);
/// The maximum number of concurrent requests.
const CONCURRENT_MAX: usize = 16;
/// Longer than etcd tries to commit a write, which is 7 seconds.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// Messages of etcd without a quorum.
const WITHOUT_QUORUM: [&str; 4] = [
    "deadline exceeded",
    "timed out",
    "no leader",
    "leader changed",
];

/// Binds the port to etcd's JSON gateway.
pub struct EtcdPort {
    http: reqwest::Client,
}

impl EtcdPort {
    /// The port, with this HTTP client.
    pub fn new(http: reqwest::Client) -> Self {
        Self { http }
    }

    fn gateway(&self, node: &NodeHandle) -> Result<Gateway, KvError> {
        Gateway::of(&self.http, node)
            .ok_or_else(|| KvError::Other(format!("{node} has no HTTP endpoint")))
    }
}

#[async_trait]
impl ReplicatedKv for EtcdPort {
    async fn view(&self, nodes: &[ObservedSource<NodeHandle>]) -> ReplicaView {
        let request = async |node: NodeHandle| self.gateway(&node)?.state().await;
        replica_view(&poll_sources(nodes, CONCURRENT_MAX, POLL_WITHIN, request).await)
    }

    async fn put(&self, node: &NodeHandle, key: &str, value: &str) -> Result<(), KvError> {
        self.gateway(node)?.put(key, value).await
    }

    async fn get(
        &self,
        node: &NodeHandle,
        key: &str,
        read: Read,
    ) -> Result<Option<String>, KvError> {
        self.gateway(node)?.get(key, read).await
    }

    async fn add_learner(&self, _: &NodeHandle, node: &NodeHandle) -> Result<(), KvError> {
        let reason = format!("{node} must be added to etcd before it starts, not after");
        Err(KvError::Other(reason))
    }

    async fn set_voters(&self, _: &NodeHandle, _: &[NodeHandle]) -> Result<(), KvError> {
        let reason = "etcd changes its members one by one, by their ids";
        Err(KvError::Other(reason.to_owned()))
    }
}

/// The JSON gateway of one node.
#[derive(Clone)]
pub(crate) struct Gateway {
    http: reqwest::Client,
    url: NodeUrl,
}

impl Gateway {
    fn of(http: &reqwest::Client, node: &NodeHandle) -> Option<Self> {
        Some(Self {
            http: http.clone(),
            url: node.endpoint("http")?.url().clone(),
        })
    }

    /// Writes a key. The write is acknowledged when this returns.
    pub(crate) async fn put(&self, key: &str, value: &str) -> Result<(), KvError> {
        let write = json!({"key": encoded(key), "value": encoded(value)});
        self.post("v3/kv/put", write).await.map(drop)
    }

    pub(crate) async fn get(&self, key: &str, read: Read) -> Result<Option<String>, KvError> {
        let request = json!({"key": encoded(key), "serializable": read == Read::Local});
        let answer = self.post("v3/kv/range", request).await?;
        // The gateway omits an empty value; for a missing key it omits the whole entry.
        let Some(entry) = answer.pointer("/kvs/0") else {
            return Ok(None);
        };
        decoded(text(entry, "/value")).map(Some)
    }

    async fn post(&self, path: &str, request: Value) -> Result<Value, KvError> {
        let request = self
            .http
            .post(self.url.at(path).expose())
            .timeout(ANSWER_WITHIN)
            .json(&request);
        let unreachable = |error| KvError::Unreachable(in_one_line(&error));
        let answer = request.send().await.map_err(unreachable)?;
        let is_done = answer.status().is_success();
        let answer: Value = answer.json().await.map_err(unreachable)?;
        if is_done {
            return Ok(answer);
        }
        let reason = text(&answer, "/message").to_owned();
        if WITHOUT_QUORUM.iter().any(|known| reason.contains(known)) {
            return Err(KvError::NoQuorum(reason));
        }
        Err(KvError::Other(reason))
    }

    /// The state of the node and its cluster.
    async fn state(self) -> Result<MemberState, KvError> {
        // A range of all keys.
        let every_key =
            json!({"key": "AA==", "range_end": "AA==", "count_only": true, "serializable": true});
        let (status, members, hash, keys) = futures::try_join!(
            self.post("v3/maintenance/status", json!({})),
            self.post("v3/cluster/member/list", json!({})),
            self.post("v3/maintenance/hash", json!({})),
            self.post("v3/kv/range", every_key),
        )?;
        let members = members.pointer("/members").and_then(Value::as_array);
        let voters = members
            .into_iter()
            .flatten()
            .filter(|m| m["isLearner"] != true);
        let id_and_name = |member| (number(member, "/ID"), text(member, "/name").to_owned());
        Ok(MemberState {
            cluster: number(&status, "/header/cluster_id"),
            id: number(&status, "/header/member_id"),
            leader: number(&status, "/leader"),
            term: number(&status, "/raftTerm"),
            applied: number(&status, "/raftAppliedIndex"),
            is_learner: status["isLearner"] == true,
            voters: voters.map(id_and_name).collect(),
            digest: format!(
                "{:08x}@{}",
                number(&hash, "/hash"),
                number(&hash, "/header/revision")
            ),
            keys: number(&keys, "/count"),
        })
    }
}

/// The state of a node. Ids are those of etcd; 0 means none.
#[derive(Debug)]
struct MemberState {
    cluster: u64,
    id: u64,
    leader: u64,
    term: u64,
    applied: u64,
    is_learner: bool,
    voters: BTreeMap<u64, String>,
    digest: String,
    keys: u64,
}

/// The view of one poll of all nodes.
fn replica_view(polls: &[SourcePoll<MemberState>]) -> ReplicaView {
    let states = || polls.iter().filter_map(|poll| poll.result.as_ref().ok());
    let names: BTreeMap<u64, NodeName> = polls
        .iter()
        .filter_map(|poll| Some((poll.result.as_ref().ok()?.id, poll.name.parse().ok()?)))
        .collect();
    let leader = states()
        .filter(|state| leads(state, states()))
        .max_by_key(|state| state.term);
    let members = polls.iter().filter_map(|poll| {
        let member = match &poll.result {
            Ok(state) => member_view(state, &names),
            Err(failure) => MemberView {
                role: in_one_line(failure),
                ..MemberView::default()
            },
        };
        Some((poll.name.parse().ok()?, member))
    });
    ReplicaView {
        leader: leader.and_then(|leader| names.get(&leader.id).cloned()),
        term: states().map(|state| state.term).max().unwrap_or_default(),
        members: members.collect(),
    }
}

/// Whether `leader` reports itself as leader, and a majority of its voters agrees in the same term.
fn leads<'a>(leader: &MemberState, states: impl Iterator<Item = &'a MemberState>) -> bool {
    let followers: BTreeSet<u64> = states
        .filter(|state| state.cluster == leader.cluster && state.term == leader.term)
        .filter(|state| state.leader == leader.id && leader.voters.contains_key(&state.id))
        .map(|state| state.id)
        .collect();
    leader.leader == leader.id && 2 * followers.len() > leader.voters.len()
}

fn member_view(state: &MemberState, names: &BTreeMap<u64, NodeName>) -> MemberView {
    let role = match state {
        _ if state.leader == state.id => "leader",
        _ if state.is_learner => "learner",
        _ if state.leader == 0 => "candidate",
        _ => "follower",
    };
    // A voter that does not answer keeps its name in etcd.
    let name = |(id, name): (&u64, &String)| names.get(id).cloned().or_else(|| name.parse().ok());
    MemberView {
        answers: true,
        role: role.to_owned(),
        term: state.term,
        leader: names.get(&state.leader).cloned(),
        applied: Some(state.applied),
        voters: state.voters.iter().filter_map(name).collect(),
        digest: state.digest.clone(),
        keys: state.keys,
    }
}

fn text<'a>(value: &'a Value, path: &str) -> &'a str {
    value
        .pointer(path)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

fn number(value: &Value, path: &str) -> u64 {
    let small = value.pointer(path).and_then(Value::as_u64);
    small
        .or_else(|| text(value, path).parse().ok())
        .unwrap_or_default()
}

fn encoded(text: &str) -> String {
    BASE64_STANDARD.encode(text)
}

fn decoded(text: &str) -> Result<String, KvError> {
    let broken = |reason: String| KvError::Other(format!("the value is not text: {reason}"));
    let bytes = BASE64_STANDARD
        .decode(text)
        .map_err(|error| broken(error.to_string()))?;
    String::from_utf8(bytes).map_err(|error| broken(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Member `id` of three, which reports this leader and term.
    fn state(id: u64, leader: u64, term: u64) -> MemberState {
        MemberState {
            cluster: 7,
            id,
            leader,
            term,
            applied: 1,
            is_learner: false,
            voters: (1..=3).map(|id| (id, format!("N{id}"))).collect(),
            digest: String::new(),
            keys: 0,
        }
    }

    #[test]
    fn a_leader_needs_a_majority_in_its_term_and_cluster() {
        let agreed = |others: &[MemberState]| {
            let leader = state(1, 1, 2);
            leads(&leader, [&leader].into_iter().chain(others))
        };
        assert!(agreed(&[state(2, 1, 2)]));
        assert!(!agreed(&[]), "no followers");
        assert!(!agreed(&[state(2, 1, 1), state(3, 3, 2)]), "an old term");
        let foreign = MemberState {
            cluster: 8,
            ..state(2, 1, 2)
        };
        assert!(!agreed(&[foreign]), "another cluster");
        assert!(!agreed(&[state(9, 1, 2)]), "no voter");
        assert!(!leads(
            &state(2, 1, 2),
            [&state(1, 1, 2), &state(2, 1, 2)].into_iter()
        ));
    }

    #[test]
    fn numbers_can_be_text_or_missing() {
        let value = json!({"large": "14387780914492396733", "small": 7});
        assert_eq!(number(&value, "/large"), 14_387_780_914_492_396_733);
        assert_eq!(number(&value, "/small"), 7);
        assert_eq!(number(&value, "/zero"), 0);
    }

    #[test]
    fn a_value_that_is_not_text_is_an_error() {
        assert_eq!(decoded(&encoded("gr\u{fc}n")).unwrap(), "gr\u{fc}n");
        let refused = decoded(&BASE64_STANDARD.encode([0xff])).unwrap_err();
        assert!(refused.to_string().contains("not text"), "{refused}");
    }
}
