//! The keys, the leader and the voters of the store.

use std::collections::BTreeMap;

use serde_json::json;
use trellis::{
    NodeHandle, NodeName, async_trait,
    kv::{KvError, MemberView, Read, ReplicaView, ReplicatedKv},
    observation::{ObservedSource, poll_sources},
};

use super::client::{ANSWER_WITHIN, HTTP, State, call, get, other};

const CONCURRENT_MAX: usize = 64;

pub(super) struct StorePort;

#[async_trait]
impl ReplicatedKv for StorePort {
    async fn view(&self, nodes: &[ObservedSource<NodeHandle>]) -> ReplicaView {
        let request = async |node: NodeHandle| get::<State>(&node, "/state").await;
        let polls = poll_sources(nodes, CONCURRENT_MAX, ANSWER_WITHIN, request).await;
        let mut members = BTreeMap::new();
        for (node, poll) in nodes.iter().zip(polls) {
            let silent = |error| MemberView {
                role: format!("{error}"),
                ..MemberView::default()
            };
            let member = poll.result.map_or_else(silent, member_view);
            members.insert(node.source.name().clone(), member);
        }
        ReplicaView {
            leader: agreed_leader(&members),
            term: members.values().map(|it| it.term).max().unwrap_or_default(),
            members,
        }
    }

    async fn put(&self, node: &NodeHandle, key: &str, value: &str) -> Result<(), KvError> {
        call(node, "PUT", &format!("/kv/{key}"), Some(json!(value))).await
    }

    async fn get(
        &self,
        node: &NodeHandle,
        key: &str,
        read: Read,
    ) -> Result<Option<String>, KvError> {
        let is_local = read == Read::Local;
        get(node, &format!("/kv/{key}?local={is_local}")).await
    }

    async fn add_learner(&self, leader: &NodeHandle, node: &NodeHandle) -> Result<(), KvError> {
        let state: State = get(node, "/state").await?;
        let address = node.required_endpoint(HTTP).map_err(other)?.peer_address();
        let member =
            json!({"id": state.node_id, "name": state.name, "address": address.to_string()});
        call(leader, "POST", "/learners", Some(member)).await
    }

    async fn set_voters(&self, leader: &NodeHandle, voters: &[NodeHandle]) -> Result<(), KvError> {
        let mut ids = Vec::new();
        for voter in voters {
            ids.push(get::<State>(voter, "/state").await?.node_id);
        }
        call(leader, "PUT", "/voters", Some(json!(ids))).await
    }
}

fn member_view(state: State) -> MemberView {
    MemberView {
        answers: true,
        role: state.role,
        term: state.term,
        leader: state.leader.and_then(|id| state.voters.get(&id).cloned()),
        applied: state.applied,
        voters: state.voters.into_values().collect(),
        digest: state.digest,
        keys: state.keys,
    }
}

/// The node that claims to lead, if a majority of its voters follow it in its term.
fn agreed_leader(members: &BTreeMap<NodeName, MemberView>) -> Option<NodeName> {
    members.iter().find_map(|(name, claimant)| {
        let follows =
            |it: &MemberView| it.term == claimant.term && it.leader.as_ref() == Some(name);
        let voters = claimant.voters.iter().filter_map(|it| members.get(it));
        let followers = voters.filter(|it| follows(it)).count();
        (follows(claimant) && 2 * followers > claimant.voters.len()).then(|| name.clone())
    })
}
