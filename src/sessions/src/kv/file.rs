//! The key-value port of an application file, from `roles.leader`, `[client]` and `[replica]`.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use parking_lot::Mutex;
use trellis_apps::{
    FileApp, ImpliedKeys, KeyClient, KeyConnection, KeyError, NodeClient, ReplicaField,
    ReplicaState,
};
use trellis_consistency::{Action, CLIENT_KINDS, ClientKind};
use trellis_domain::{NodeHandle, NodeName};
use trellis_macros::async_trait;
use trellis_observation::ObservedSource;

use super::{KvError, KvFeature, MemberView, Performed, Read, ReplicaView, ReplicatedKv};

/// How long a node without a role may take to show that it answers.
const PROBE_WITHIN: Duration = Duration::from_secs(2);

/// The state of each running node, or why it is unknown.
type States = BTreeMap<NodeName, Result<ReplicaState, String>>;

/// The key-value port of an application file.
pub struct FileKv {
    app: FileApp,
    connection: KeyConnection,
    seen: Mutex<Seen>,
}

/// What earlier polls of the cluster have shown.
#[derive(Default)]
struct Seen {
    /// The optional values that any node has reported.
    values: BTreeSet<String>,
    /// The names of nodes by their ids, also of nodes that are down now.
    names: BTreeMap<String, NodeName>,
    implied: ImpliedKeys,
}

impl FileKv {
    /// The port of `app`; `None` if its file has none of `roles.leader`, `[client]` and `[membership]`.
    pub fn of(app: &FileApp) -> Option<Self> {
        let file = app.file();
        (file.has_leader() || file.has_client() || file.has_membership()).then(|| Self {
            app: app.clone(),
            connection: KeyConnection::default(),
            seen: Mutex::default(),
        })
    }

    fn client(&self, node: &NodeHandle) -> NodeClient {
        self.app.client(node).through(&self.connection)
    }

    fn keys(&self, node: &NodeHandle) -> KeyClient {
        self.client(node).keys()
    }

    async fn state(&self, node: &NodeHandle) -> Result<ReplicaState, String> {
        if !self.app.file().has_leader() {
            let within = self.answer_within().unwrap_or(PROBE_WITHIN);
            self.keys(node).probe(within).await?;
        }
        self.client(node).replica_state().await
    }

    fn view_of(&self, mut states: States) -> ReplicaView {
        let mut seen = self.seen.lock();
        seen.update(&mut states);
        let reports = |field| self.app.file().reports(field) && !seen.implied.is_dropped(field);
        let shows_followers = reports(ReplicaField::Leader);
        let leader = if shows_followers && reports(ReplicaField::Voters) {
            quorum_leader(&states)
        } else {
            only_leader(&states)
        };
        let member = |state: &Result<ReplicaState, String>| match state {
            Ok(state) if shows_followers => seen.member(state),
            Ok(state) => MemberView {
                leader: leader.cloned(),
                ..seen.member(state)
            },
            Err(reason) => MemberView {
                role: reason.clone(),
                ..MemberView::default()
            },
        };
        ReplicaView {
            leader: leader.cloned(),
            term: answered(&states)
                .filter_map(|(_, state)| state.term)
                .max()
                .unwrap_or_default(),
            members: states
                .iter()
                .map(|(name, state)| (name.clone(), member(state)))
                .collect(),
        }
    }
}

fn kv_error(error: KeyError) -> KvError {
    let text = error.to_string();
    match error {
        KeyError::Refused(_) => KvError::NotLeader { leader: None, text },
        KeyError::NoQuorum(_) => KvError::NoQuorum(text),
        KeyError::NoAnswer(_) => KvError::Unreachable(text),
        KeyError::Driver(_) => KvError::Client(text),
        KeyError::Other(_) => KvError::Other(text),
    }
}

#[async_trait]
impl ReplicatedKv for FileKv {
    fn redelivery_within(&self) -> Option<std::time::Duration> {
        self.app.file().redelivery_within()
    }

    fn lacks(&self, feature: KvFeature) -> Option<&'static str> {
        let file = self.app.file();
        let seen = self.seen.lock();
        let reports = |field| file.reports(field) && !seen.implied.is_dropped(field);
        let (has, needed) = match feature {
            KvFeature::Clients => (file.has_client(), "a [client] table in its file"),
            KvFeature::Deletes => (
                file.has_delete(),
                "`delete` in each [client] table of its file, or a driver with `delete = true`",
            ),
            KvFeature::Leader => (file.has_leader(), "`roles.leader` in its file"),
            KvFeature::Followers => (
                reports(ReplicaField::Leader),
                "`replica.leader` in its file",
            ),
            KvFeature::Progress => (
                reports(ReplicaField::Applied) || reports(ReplicaField::Digest),
                "`replica.applied` or `replica.digest` in its file",
            ),
            KvFeature::Voters => (
                reports(ReplicaField::Voters),
                "`replica.voters` in its file",
            ),
            KvFeature::Membership => (file.has_membership(), "a [membership] table in its file"),
            _ => {
                let kind = CLIENT_KINDS.into_iter().find(|it| feature == (*it).into());
                return file.lacks_clients(kind.expect("each other feature is a kind of client"));
            }
        };
        (!has).then_some(needed)
    }

    fn for_cluster(&self) -> Option<Arc<dyn ReplicatedKv>> {
        Some(Arc::new(Self::of(&self.app)?))
    }

    fn error_response(&self) -> Option<String> {
        self.connection.error_response()
    }

    fn for_client(&self) -> Option<Arc<dyn ReplicatedKv>> {
        Some(Arc::new(Self {
            connection: KeyConnection::patient(),
            ..Self::of(&self.app)?
        }))
    }

    async fn connect(&self, node: &NodeHandle, kind: ClientKind) -> Result<(), KvError> {
        let keys = self.keys(node);
        keys.connect_console(kind).await.map_err(kv_error)?;
        keys.connect(None).await.map_err(kv_error)
    }

    async fn check_aborts(&self, node: &NodeHandle) -> Result<(), KvError> {
        self.keys(node).check_console().await.map_err(kv_error)
    }

    fn request_group(&self, node: &NodeHandle) -> usize {
        self.app.client(node).client_table().unwrap_or_default()
    }

    fn view_every(&self) -> Option<Duration> {
        self.app.file().watch_every()
    }

    fn quoting_doubt(&self, node: &NodeHandle, key: &str, value: &str) -> Option<String> {
        self.keys(node).quoting_doubt(key, value)
    }

    fn last_statements(&self) -> Vec<String> {
        self.connection.last_statements()
    }

    fn can_swap(&self) -> bool {
        self.app.file().has_cas()
    }

    fn is_replica(&self, node: &NodeHandle) -> bool {
        self.app.client(node).is_replica()
    }

    fn answer_within(&self) -> Option<Duration> {
        self.app.file().answer_within()
    }

    async fn view(&self, nodes: &[ObservedSource<NodeHandle>]) -> ReplicaView {
        let states = join_all(nodes.iter().map(|node| self.state(&node.source))).await;
        let names = nodes.iter().map(|node| node.source.name().clone());
        self.view_of(names.zip(states).collect())
    }

    async fn put(&self, node: &NodeHandle, key: &str, value: &str) -> Result<(), KvError> {
        let write = Action::Write {
            value: value.into(),
        };
        self.perform(node, key, &write).await.result.map(drop)
    }

    async fn get(
        &self,
        node: &NodeHandle,
        key: &str,
        read: Read,
    ) -> Result<Option<String>, KvError> {
        let value = self.keys(node).read(key, read == Read::Local).await;
        value.map_err(kv_error)
    }

    async fn perform(&self, node: &NodeHandle, key: &str, action: &Action) -> Performed {
        let keys = self.keys(node);
        let result = keys.perform(key, action).await.map_err(kv_error);
        Performed {
            result,
            answerers: keys.into_answerers(),
        }
    }

    async fn add_learner(&self, leader: &NodeHandle, _: &NodeHandle) -> Result<(), KvError> {
        self.set_voters(leader, &[]).await
    }

    async fn set_voters(&self, _: &NodeHandle, _: &[NodeHandle]) -> Result<(), KvError> {
        let text = "a file changes the voters by its [membership], which this node lacks or this call does not use";
        Err(KvError::Other(text.to_owned()))
    }
}

impl Seen {
    /// Learns from a poll, and turns states that prove nothing into errors.
    fn update(&mut self, states: &mut States) {
        self.implied.apply(states);
        for (name, state) in answered(states) {
            self.names.insert(state.id.clone(), name.clone());
            let reported = state
                .optional
                .iter()
                .filter(|(_, is_reported)| **is_reported);
            self.values.extend(reported.map(|(value, _)| value.clone()));
        }
        for (name, result) in states {
            let Ok(state) = result else { continue };
            let owner = &self.names[&state.id];
            // It may be misspelt, so its absence does not mean that there is no leader.
            if let Some(value) = state.optional.keys().find(|it| !self.values.contains(*it)) {
                *result = Err(format!("no node has reported {value}"));
            } else if owner != name {
                *result = Err(format!("it has the same `replica.id` as {owner}"));
            }
        }
    }

    fn member(&self, state: &ReplicaState) -> MemberView {
        let leader = state.leader.as_ref().filter(|id| !id.is_empty());
        MemberView {
            answers: true,
            role: if state.leads { "leader" } else { "not leader" }.to_owned(),
            term: state.term.unwrap_or_default(),
            // A primary often reports no leader of its own.
            leader: leader
                .or(state.leads.then_some(&state.id))
                .map(|id| self.name(id)),
            applied: state.applied,
            voters: state
                .voters
                .iter()
                .flatten()
                .map(|id| self.name(id))
                .collect(),
            digest: state.digest.clone().unwrap_or_default(),
            keys: 0,
        }
    }

    /// The name of the node with this id. A node that never answered gets a name from its id.
    fn name(&self, id: &str) -> NodeName {
        let unknown = || {
            let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(id);
            let name = format!("id-{id}")
                .parse()
                .or_else(|_| format!("id-{hash:x}").parse());
            name.expect("hex digits are valid in a node name")
        };
        self.names.get(id).cloned().unwrap_or_else(unknown)
    }
}

fn answered(states: &States) -> impl Iterator<Item = (&NodeName, &ReplicaState)> {
    states
        .iter()
        .filter_map(|(name, state)| Some((name, state.as_ref().ok()?)))
}

/// The one node that meets the role. A node that does not answer could be a second one.
fn only_leader(states: &States) -> Option<&NodeName> {
    let mut leaders = answered(states).filter(|(_, state)| state.leads);
    let (name, _) = leaders.next()?;
    (leaders.next().is_none() && states.values().all(Result::is_ok)).then_some(name)
}

/// The one node that meets the role, and that a majority of its voters follows in its term.
fn quorum_leader(states: &States) -> Option<&NodeName> {
    let has_quorum = |leader: &ReplicaState| {
        let voters = leader.voters.clone().unwrap_or_default();
        let followers = answered(states).filter(|(_, state)| {
            let follows = state.id == leader.id || state.leader.as_ref() == Some(&leader.id);
            follows && state.term == leader.term && voters.contains(&state.id)
        });
        2 * followers.count() > voters.len()
    };
    let mut leaders = answered(states).filter(|(_, state)| state.leads && has_quorum(state));
    let (name, _) = leaders.next()?;
    leaders.next().is_none().then_some(name)
}

#[cfg(test)]
mod tests;
