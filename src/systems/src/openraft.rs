//! openraft-kv behind the port of key-value applications.

use openraft_kv::{ClientError, KvClient, NodeId, NodeState, OpenRaftKv, RaftSnapshot};
use trellis_domain::{NodeHandle, NodeName};
use trellis_macros::async_trait;
use trellis_observation::ObservedSource;
use trellis_sessions::{
    Program, ScenarioApp,
    kv::{KvError, MemberView, Read, ReplicaView, ReplicatedKv},
};

use crate::node_program::{INSTALL, RUN_AS, program};

pub(crate) fn shipped() -> ScenarioApp {
    let app = OpenRaftKv::new(program()).with_variable(RUN_AS, "openraft-kv");
    ScenarioApp::from(app.clone())
        .with_kv(OpenRaftPort::new(app))
        .needs(Program::named(program(), INSTALL))
}

/// Binds the port to the client of openraft-kv.
pub struct OpenRaftPort {
    app: OpenRaftKv,
}

impl OpenRaftPort {
    /// The port of the nodes of `app`.
    pub fn new(app: OpenRaftKv) -> Self {
        Self { app }
    }

    fn client(&self, node: &NodeHandle) -> Result<KvClient, KvError> {
        self.app.client(node).map_err(kv_error)
    }
}

#[async_trait]
impl ReplicatedKv for OpenRaftPort {
    async fn view(&self, nodes: &[ObservedSource<NodeHandle>]) -> ReplicaView {
        let clients = nodes.iter().filter_map(|node| {
            let client = self.app.client(&node.source).ok()?;
            Some(ObservedSource::new(&*node.name, client))
        });
        let clients: Vec<_> = clients.collect();
        view(&RaftSnapshot::poll(&clients).await)
    }

    async fn put(&self, node: &NodeHandle, key: &str, value: &str) -> Result<(), KvError> {
        let put = self.client(node)?.put(key, value).await;
        put.map_err(kv_error)
    }

    async fn get(
        &self,
        node: &NodeHandle,
        key: &str,
        read: Read,
    ) -> Result<Option<String>, KvError> {
        let client = self.client(node)?;
        let value = match read {
            Read::Linearizable => client.get(key).await,
            Read::Local => client.get_local(key).await,
        };
        value.map_err(kv_error)
    }

    async fn add_learner(&self, leader: &NodeHandle, node: &NodeHandle) -> Result<(), KvError> {
        let member = self.app.member(node).await.map_err(kv_error)?;
        let added = self.client(leader)?.add_learner(&member).await;
        added.map_err(kv_error)
    }

    async fn set_voters(&self, leader: &NodeHandle, voters: &[NodeHandle]) -> Result<(), KvError> {
        let mut ids = Vec::new();
        for voter in voters {
            ids.push(self.app.member(voter).await.map_err(kv_error)?.id);
        }
        let set = self.client(leader)?.set_voters(ids).await;
        set.map_err(kv_error)
    }
}

fn kv_error(error: impl Into<openraft_kv::KvError>) -> KvError {
    let error = error.into();
    let text = readable::in_one_line(&error);
    let openraft_kv::KvError::Call(error) = error else {
        return KvError::Other(text);
    };
    match error.field("reason") {
        Some("not_leader") => {
            let leader = error.field("leader").and_then(|name| name.parse().ok());
            KvError::NotLeader { leader, text }
        }
        Some("no_quorum") => KvError::NoQuorum(text),
        _ if matches!(error, ClientError::Unreachable { .. }) => KvError::Unreachable(text),
        _ => KvError::Other(text),
    }
}

fn view(snapshot: &RaftSnapshot) -> ReplicaView {
    let leader = snapshot.agreed_leader();
    let terms = snapshot.answers().map(|(_, state)| state.term);
    let members = snapshot.nodes.iter().filter_map(|(name, node)| {
        let member = match node {
            Ok(state) => member_view(snapshot, state),
            Err(reason) => MemberView {
                role: reason.clone(),
                ..MemberView::default()
            },
        };
        Some((name.parse().ok()?, member))
    });
    ReplicaView {
        leader: leader.and_then(|(name, _)| name.parse().ok()),
        term: terms.max().unwrap_or_default(),
        members: members.collect(),
    }
}

fn member_view(snapshot: &RaftSnapshot, state: &NodeState) -> MemberView {
    // A node may have another name in the scenario than in its cluster.
    let name = |id: NodeId| -> Option<NodeName> {
        let mut answers = snapshot.answers();
        let found = answers.find(|(_, node)| node.node_id == id && node.cluster == state.cluster);
        let name = found
            .map(|(name, _)| name)
            .or_else(|| state.voters.get(&id));
        name?.parse().ok()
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
