//! Registration store: the registry of a server or a cluster.

use std::{collections::BTreeMap, fmt, sync::Arc, time::SystemTime};

use parking_lot::RwLock;
use serde_json::Value;
use tokio::sync::watch;

use crate::{
    ArtifactFile, Deployment, NodeRegistration, RegisterError, RegisterOutcome,
    RegistrationOverview, RegistrationRecord, RegistrationSnapshot,
};

/// Registered nodes by identifier.
pub type Nodes<N> = BTreeMap<String, N>;

/// The registered nodes. A server keeps a [`NodeRegistration`] for each; a program that registers nodes itself may keep any `N`.
///
/// The version starts at 0 and increases by one with each new or changed registration.
pub struct RegistrationStore<N = NodeRegistration> {
    limits: RegistrationLimits,
    started: SystemTime,
    state: RwLock<State<N>>,
    version: watch::Sender<u64>,
}

/// The limits of a [`RegistrationStore`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RegistrationLimits {
    /// The maximum number of nodes.
    pub nodes_max: usize,
    /// The approximate maximum memory of all registrations, in bytes.
    pub bytes_max: usize,
}

impl Default for RegistrationLimits {
    fn default() -> Self {
        Self {
            nodes_max: 20_000,
            bytes_max: 64 * 1024 * 1024,
        }
    }
}

struct State<N> {
    version: u64,
    bytes: usize,
    /// Shared with snapshots. A registration copies the nodes only while a snapshot of them is in use.
    nodes: Arc<Nodes<N>>,
    entries: Nodes<Entry>,
}

/// What the store notes about a node.
struct Entry {
    bytes: usize,
    version: u64,
    since: SystemTime,
}

impl<N: Clone> RegistrationStore<N> {
    /// An empty store.
    pub fn new(limits: RegistrationLimits) -> Self {
        let state = State {
            version: 0,
            bytes: 0,
            nodes: Arc::default(),
            entries: Nodes::new(),
        };
        Self {
            limits,
            started: SystemTime::now(),
            state: RwLock::new(state),
            version: watch::Sender::new(0),
        }
    }

    /// Registers a node of this program, in place of its earlier registration. The limits do not apply.
    pub fn insert(&self, identifier: String, node: N) {
        self.put(&mut self.state.write(), identifier, node, 0);
    }

    /// The nodes that have registered so far.
    pub fn nodes(&self) -> Arc<Nodes<N>> {
        Arc::clone(&self.state.read().nodes)
    }

    /// The files that `deployment` makes for `node`. No node can register meanwhile.
    ///
    /// # Errors
    /// As for [`Deployment::files`].
    pub fn files<D: Deployment<Node = N>>(
        &self,
        deployment: &D,
        node: &N,
    ) -> Result<Vec<ArtifactFile>, D::Error> {
        deployment.files(node, &self.state.read().nodes)
    }

    fn put(&self, state: &mut State<N>, identifier: String, node: N, bytes: usize) {
        let before = state.entries.get(&identifier);
        state.version += 1;
        state.bytes = state.bytes - before.map_or(0, |entry| entry.bytes) + bytes;
        let entry = Entry {
            bytes,
            version: state.version,
            since: before.map_or_else(SystemTime::now, |entry| entry.since),
        };
        state.entries.insert(identifier.clone(), entry);
        Arc::make_mut(&mut state.nodes).insert(identifier, node);
        // Under the lock, so that watchers see the versions in order.
        self.version.send_replace(state.version);
    }
}

impl RegistrationStore {
    /// Registers a node. An unchanged registration succeeds even if the store is full.
    ///
    /// # Errors
    /// [`RegisterError::Full`] or [`RegisterError::TooLarge`]; the store is unchanged.
    pub fn register(
        &self,
        registration: NodeRegistration,
    ) -> Result<RegisterOutcome, RegisterError> {
        let mut state = self.state.write();
        if state.nodes.get(&registration.identifier) == Some(&registration) {
            return Ok(RegisterOutcome::Unchanged);
        }
        let before = state.entries.get(&registration.identifier);
        if before.is_none() && state.nodes.len() >= self.limits.nodes_max {
            return Err(RegisterError::Full {
                limit: self.limits.nodes_max,
            });
        }
        let bytes = weight(&registration);
        let others = state.bytes - before.map_or(0, |entry| entry.bytes);
        if bytes > self.limits.bytes_max.saturating_sub(others) {
            return Err(RegisterError::TooLarge {
                identifier: registration.identifier,
                limit: self.limits.bytes_max,
            });
        }
        let outcome = match before {
            None => RegisterOutcome::New,
            Some(_) => RegisterOutcome::Changed,
        };
        let identifier = registration.identifier.clone();
        self.put(&mut state, identifier, registration, bytes);
        Ok(outcome)
    }

    /// Whether this node has registered.
    pub fn contains(&self, identifier: &str) -> bool {
        self.state.read().nodes.contains_key(identifier)
    }

    /// How many nodes have registered.
    pub fn len(&self) -> usize {
        self.state.read().nodes.len()
    }

    /// Whether no node has registered.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The current version.
    pub fn version(&self) -> u64 {
        self.state.read().version
    }

    /// Watches the version.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }

    /// All registrations, with their version.
    pub fn snapshot(&self) -> RegistrationSnapshot {
        let state = self.state.read();
        RegistrationSnapshot {
            version: state.version,
            registrations: Arc::clone(&state.nodes),
        }
    }

    /// The nodes of `expected` that have not registered, in the given order.
    pub fn missing<'a>(&self, expected: impl IntoIterator<Item = &'a str>) -> Vec<String> {
        let state = self.state.read();
        let absent = |name: &&str| !state.nodes.contains_key(*name);
        let missing = expected.into_iter().filter(absent);
        missing.map(str::to_owned).collect()
    }

    /// The overview of a source. Nodes count as missing since the store was created.
    pub fn overview(
        &self,
        ready: bool,
        expected: Option<usize>,
        missing: Vec<String>,
    ) -> RegistrationOverview {
        let state = self.state.read();
        let nodes = &state.nodes;
        let waits = !missing.is_empty() || expected.is_some_and(|count| nodes.len() < count);
        let record = |(identifier, entry): (&String, &Entry)| RegistrationRecord {
            identifier: identifier.clone(),
            ip: nodes[identifier].ip,
            version: entry.version,
            since: entry.since,
        };
        let registered = state.entries.iter().map(record).collect();
        RegistrationOverview {
            version: state.version,
            ready,
            registered,
            expected,
            missing,
            waiting_since: waits.then_some(self.started),
        }
    }
}

impl<N> fmt::Debug for RegistrationStore<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RegistrationStore")
            .field("limits", &self.limits)
            .field("version", &*self.version.borrow())
            .finish_non_exhaustive()
    }
}

impl<N: Clone> Default for RegistrationStore<N> {
    fn default() -> Self {
        Self::new(RegistrationLimits::default())
    }
}

/// The approximate memory of a registration. The length of its JSON is no measure: `[0,0,0]` takes sixteen times as much.
fn weight(registration: &NodeRegistration) -> usize {
    // The identifier is also the key of two maps.
    size_of::<Entry>()
        + size_of::<NodeRegistration>()
        + 3 * registration.identifier.len()
        + weight_of(&registration.metadata)
}

/// The JSON parser limits the recursion to 128 levels.
fn weight_of(value: &Value) -> usize {
    let within = match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(weight_of).sum(),
        Value::Object(entries) => entries
            .iter()
            .map(|(key, value)| size_of::<String>() + key.len() + weight_of(value))
            .sum(),
    };
    size_of::<Value>() + within
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use super::*;

    fn node(name: &str, last: u8) -> NodeRegistration {
        NodeRegistration::new(name, IpAddr::V4(Ipv4Addr::new(10, 0, 0, last)))
    }

    #[test]
    fn a_registration_is_new_then_unchanged_then_changed() {
        let store = RegistrationStore::default();
        let mut changes = store.changes();
        assert_eq!(store.register(node("a", 1)), Ok(RegisterOutcome::New));
        assert_eq!(store.register(node("a", 1)), Ok(RegisterOutcome::Unchanged));
        assert_eq!(store.version(), 1);
        assert_eq!(store.register(node("a", 2)), Ok(RegisterOutcome::Changed));
        assert_eq!(*changes.borrow_and_update(), 2);
        assert_eq!(store.snapshot().get("a"), Some(&node("a", 2)));
    }

    #[test]
    fn a_snapshot_is_sorted_by_identifier_and_keeps_its_version() {
        let store = RegistrationStore::default();
        for name in ["c", "a", "b"] {
            store.register(node(name, 1)).unwrap();
        }
        let snapshot = store.snapshot();
        store.register(node("a", 9)).unwrap();
        let names: Vec<&str> = snapshot
            .iter()
            .map(|registration| registration.identifier.as_str())
            .collect();
        assert_eq!((names, snapshot.version), (vec!["a", "b", "c"], 3));
        assert_eq!(snapshot.registrations["a"], node("a", 1));
    }

    #[test]
    fn a_full_store_accepts_changes_of_registered_nodes() {
        let store = RegistrationStore::new(RegistrationLimits {
            nodes_max: 1,
            ..RegistrationLimits::default()
        });
        store.register(node("a", 1)).unwrap();
        assert_eq!(
            store.register(node("b", 1)),
            Err(RegisterError::Full { limit: 1 })
        );
        assert_eq!(store.register(node("a", 2)), Ok(RegisterOutcome::Changed));
        assert_eq!(store.len(), 1);
    }

    #[test]
    fn only_current_metadata_count_towards_the_memory_limit() {
        let limit = 64 * 1024;
        let store = RegistrationStore::new(RegistrationLimits {
            bytes_max: limit,
            ..RegistrationLimits::default()
        });
        let large = |last, zeros| node("a", last).with_metadata(&vec![0; zeros]).unwrap();
        for last in 0..100 {
            store.register(large(last, 1000)).unwrap();
        }
        let refused = RegisterError::TooLarge {
            identifier: "a".to_owned(),
            limit,
        };
        assert_eq!(store.register(large(100, 4000)), Err(refused));
        assert_eq!(store.version(), 100);
    }

    #[test]
    fn the_overview_lists_missing_nodes_and_the_start_of_the_wait() {
        let store = RegistrationStore::default();
        store.register(node("b", 1)).unwrap();
        let missing = store.missing(["a", "b", "c"]);
        assert_eq!(missing, ["a", "c"]);
        let overview = store.overview(false, Some(3), missing);
        assert_eq!(overview.waiting_since, Some(store.started));
        let since = overview.registered[0].since;
        store.register(node("b", 2)).unwrap();
        let overview = store.overview(true, Some(1), Vec::new());
        assert_eq!(overview.waiting_since, None);
        assert_eq!(overview.registered[0].version, 2);
        assert_eq!(overview.registered[0].since, since);
    }
}
