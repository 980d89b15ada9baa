//! "Add an application": the observer and the key-value port, with the code that the page leaves out.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use openraft_kv::{ClientError, KvClient, Member, NodeState, OpenRaftKv, RaftEvent, RaftSnapshot};
use thiserror::Error;
use trellis_domain::NodeHandle;
use trellis_observation::{
    DynError, ObservationConfig, ObservedSource, Observer, PollFailure, SourcePoll, poll_sources,
};
use trellis_runtime::Cluster;
use trellis_steps::kv::{
    KvRefusal, MemberView, Read, ReplicaObservation, ReplicaView, ReplicaWatch, ReplicatedKv,
};

const LOOK_EVERY: Duration = Duration::from_millis(100);
const ASKED_AT_ONCE_MAX: usize = 64;

struct OpenRaftObserver {
    answer_within: Duration,
}

impl Default for OpenRaftObserver {
    fn default() -> Self {
        let answer_within = Duration::from_secs(1);
        Self { answer_within }
    }
}

#[async_trait]
impl Observer for OpenRaftObserver {
    type Source = KvClient;
    type State = RaftState;
    type Snapshot = RaftSnapshot;
    type Event = RaftEvent;

    async fn init(&self, _: &[ObservedSource<KvClient>]) -> Result<RaftState, DynError> {
        Ok(RaftState(RaftSnapshot::default()))
    }

    async fn poll(
        &self,
        sources: &[ObservedSource<KvClient>],
        state: &mut RaftState,
    ) -> Result<Vec<RaftEvent>, PollFailure<RaftEvent>> {
        let ask = |client: KvClient| async move { client.state().await };
        let answers = poll_sources(sources, ASKED_AT_ONCE_MAX, self.answer_within, ask).await;
        Ok(state.update(answers))
    }

    fn snapshot(&self, state: &RaftState) -> RaftSnapshot {
        state.snapshot()
    }
}

struct RaftState(RaftSnapshot);

impl RaftState {
    fn update(&mut self, answers: Vec<SourcePoll<NodeState>>) -> Vec<RaftEvent> {
        let answers = answers.into_iter();
        let nodes = answers.map(|it| (it.name, it.result.map_err(|error| error.to_string())));
        self.0.nodes = nodes.collect();
        Vec::new()
    }

    fn snapshot(&self) -> RaftSnapshot {
        self.0.clone()
    }
}

pub struct OpenRaftPort {
    app: OpenRaftKv,
}

impl OpenRaftPort {
    pub fn new(app: OpenRaftKv) -> Self {
        Self { app }
    }

    fn client(&self, node: &NodeHandle) -> Result<KvClient, KvRefusal> {
        let client = self.app.client(node);
        client.map_err(|error| KvRefusal::Other(error.to_string()))
    }

    async fn member(&self, node: &NodeHandle) -> Result<Member, KvRefusal> {
        let member = self.app.member(node).await;
        member.map_err(|error| KvRefusal::Other(error.to_string()))
    }
}

#[async_trait]
impl ReplicatedKv for OpenRaftPort {
    fn observe(&self, cluster: &Cluster) -> Arc<dyn ReplicaWatch> {
        let app = self.app.clone();
        let config = ObservationConfig::default()
            .with_name("raft")
            .with_interval(LOOK_EVERY);
        let client = move |node: &NodeHandle| app.client(node).ok();
        let handle = cluster.observe(OpenRaftObserver::default(), client, config);
        Arc::new(ReplicaObservation::new(handle, view))
    }

    async fn put(&self, node: &NodeHandle, key: &str, value: &str) -> Result<(), KvRefusal> {
        self.client(node)?.put(key, value).await.map_err(refusal)
    }

    async fn get(
        &self,
        node: &NodeHandle,
        key: &str,
        read: Read,
    ) -> Result<Option<String>, KvRefusal> {
        let value = match read {
            Read::Linearizable => self.client(node)?.get(key).await,
            Read::Local => self.client(node)?.get_local(key).await,
        };
        value.map_err(refusal)
    }

    async fn add_learner(&self, leader: &NodeHandle, node: &NodeHandle) -> Result<(), KvRefusal> {
        let member = self.member(node).await?;
        self.client(leader)?
            .add_learner(&member)
            .await
            .map_err(refusal)
    }

    async fn set_voters(
        &self,
        leader: &NodeHandle,
        voters: &[NodeHandle],
    ) -> Result<(), KvRefusal> {
        let mut ids = Vec::new();
        for voter in voters {
            ids.push(self.member(voter).await?.id);
        }
        self.client(leader)?.set_voters(ids).await.map_err(refusal)
    }
}

fn refusal(error: ClientError) -> KvRefusal {
    let text = error.to_string();
    let error = KvError::from(error);
    match error {
        KvError::NotLeader { leader, .. } => {
            let leader = leader.and_then(|leader| leader.name.parse().ok());
            KvRefusal::NotLeader { leader, text }
        }
        KvError::NoQuorum { .. } => KvRefusal::NoQuorum(text),
        KvError::Refused { .. } | KvError::TimedOut { .. } | KvError::Broken { .. } => {
            KvRefusal::Unreachable(text)
        }
        _ => KvRefusal::Other(text),
    }
}

fn view(snapshot: &RaftSnapshot) -> ReplicaView {
    let members = snapshot.nodes.iter().map(|(name, answer)| {
        let member = answer.as_ref().map(|state| member(snapshot, state));
        (name.parse().unwrap(), member.unwrap_or_default())
    });
    ReplicaView {
        leader: snapshot
            .agreed_leader()
            .map(|(name, _)| name.parse().unwrap()),
        term: snapshot.answers().map(|(_, it)| it.term).max().unwrap_or(0),
        members: members.collect(),
    }
}

fn member(snapshot: &RaftSnapshot, state: &NodeState) -> MemberView {
    let name = |id| {
        let found = snapshot.answers().find(|(_, it)| it.node_id == id);
        found
            .map(|(name, _)| name)
            .or(state.voters.get(&id))?
            .parse()
            .ok()
    };
    MemberView {
        answers: true,
        role: state.role.clone(),
        term: state.term,
        leader: state.leader.and_then(name),
        applied: state.applied,
        voters: state.voters.keys().copied().filter_map(name).collect(),
        digest: state.digest.clone(),
        keys: state.keys,
    }
}

/// The errors of the application's own client.
#[derive(Debug, Error)]
#[error("{self:?}")]
pub enum KvError {
    NotLeader { leader: Option<Member> },
    NoQuorum {},
    Refused {},
    TimedOut {},
    Broken {},
    Node { message: String },
}

impl From<ClientError> for KvError {
    fn from(error: ClientError) -> Self {
        let leader = error.field("leader").map(|name| Member {
            name: name.to_owned(),
            ..Member::default()
        });
        match (error.field("reason"), &error) {
            (Some("not_leader"), _) => Self::NotLeader { leader },
            (Some("no_quorum"), _) => Self::NoQuorum {},
            (_, ClientError::Refused { message, .. }) => Self::Node {
                message: message.clone(),
            },
            _ => Self::Broken {},
        }
    }
}
