//! Registration store: a [`Registry`] with limits and a version, for config sources.

use std::{
    convert::Infallible,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::SystemTime,
};

use serde_json::Value;
use tokio::sync::watch;

use crate::{
    ArtifactFile, Deployment, NodeRegistration, Nodes, RegisterError, RegisterOutcome,
    RegistrationOverview, RegistrationRecord, Registry,
};

/// The registrations of a config source.
///
/// The version starts at 0 and increases by one with each new or changed registration.
pub struct RegistrationStore {
    registry: Registry<Open>,
    limits: RegistrationLimits,
    started: SystemTime,
    /// Held while the registry changes, and while a reader needs it to match the version.
    state: Mutex<State>,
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

/// All registrations of one version, by identifier.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredRegistrations {
    /// The version.
    pub version: u64,
    /// The registrations, sorted by identifier.
    pub registrations: Vec<Arc<NodeRegistration>>,
}

#[derive(Debug, Default)]
struct State {
    version: u64,
    bytes: usize,
}

/// Accepts every node. The source makes the files.
struct Open;

impl Deployment for Open {
    type Node = Stored;
    type Error = Infallible;

    fn files(&self, _: &Stored, _: &Nodes<Stored>) -> Result<Vec<ArtifactFile>, Infallible> {
        Ok(Vec::new())
    }
}

#[derive(Debug)]
struct Stored {
    registration: Arc<NodeRegistration>,
    bytes: usize,
    version: u64,
    since: SystemTime,
}

impl RegistrationStore {
    /// An empty store.
    pub fn new(limits: RegistrationLimits) -> Self {
        Self {
            registry: Registry::new(Open),
            limits,
            started: SystemTime::now(),
            state: Mutex::default(),
            version: watch::Sender::new(0),
        }
    }

    /// Registers a node. An unchanged registration succeeds even if the store is full.
    ///
    /// # Errors
    /// [`RegisterError::Full`] or [`RegisterError::TooLarge`]; the store is unchanged.
    pub fn register(
        &self,
        registration: NodeRegistration,
    ) -> Result<RegisterOutcome, RegisterError> {
        let mut state = self.state();
        let nodes = self.registry.nodes();
        let before = nodes.get(&registration.identifier);
        if before.is_some_and(|stored| *stored.registration == registration) {
            return Ok(RegisterOutcome::Unchanged);
        }
        if before.is_none() && nodes.len() >= self.limits.nodes_max {
            return Err(RegisterError::Full {
                limit: self.limits.nodes_max,
            });
        }
        let bytes = weight(&registration);
        let others = state.bytes - before.map_or(0, |stored| stored.bytes);
        if bytes > self.limits.bytes_max.saturating_sub(others) {
            return Err(RegisterError::TooLarge {
                identifier: registration.identifier,
                limit: self.limits.bytes_max,
            });
        }
        let since = before.map_or_else(SystemTime::now, |stored| stored.since);
        let outcome = match before {
            None => RegisterOutcome::New,
            Some(_) => RegisterOutcome::Changed,
        };
        drop(nodes);
        let version = state.version + 1;
        let stored = Stored {
            bytes,
            version,
            since,
            registration: Arc::new(registration),
        };
        let identifier = stored.registration.identifier.clone();
        self.registry.register(identifier, stored);
        state.version = version;
        state.bytes = others + bytes;
        // Under the lock, so that watchers see the versions in order.
        self.version.send_replace(version);
        Ok(outcome)
    }

    /// The registration of one node.
    pub fn get(&self, identifier: &str) -> Option<Arc<NodeRegistration>> {
        let nodes = self.registry.nodes();
        let stored = nodes.get(identifier)?;
        Some(Arc::clone(&stored.registration))
    }

    /// Whether this node has registered.
    pub fn contains(&self, identifier: &str) -> bool {
        self.registry.nodes().contains_key(identifier)
    }

    /// How many nodes have registered.
    pub fn len(&self) -> usize {
        self.registry.nodes().len()
    }

    /// Whether no node has registered.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The current version.
    pub fn version(&self) -> u64 {
        self.state().version
    }

    /// Watches the version.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }

    /// All registrations. The time grows with their number, but no registration is copied.
    pub fn snapshot(&self) -> StoredRegistrations {
        let state = self.state();
        let nodes = self.registry.nodes();
        let registrations = nodes.values();
        StoredRegistrations {
            version: state.version,
            registrations: registrations
                .map(|stored| Arc::clone(&stored.registration))
                .collect(),
        }
    }

    /// The nodes of `expected` that have not registered, in the given order.
    pub fn missing<'a>(&self, expected: impl IntoIterator<Item = &'a str>) -> Vec<String> {
        let nodes = self.registry.nodes();
        let absent = |name: &&str| !nodes.contains_key(*name);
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
        let state = self.state();
        let nodes = self.registry.nodes();
        let waits = !missing.is_empty() || expected.is_some_and(|count| nodes.len() < count);
        let registered = nodes.values().map(Stored::record).collect();
        RegistrationOverview {
            version: state.version,
            ready,
            registered,
            expected,
            missing,
            waiting_since: waits.then_some(self.started),
        }
    }

    /// No code panics between two changes of the state, so a poisoned lock is safe to use.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for RegistrationStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RegistrationStore")
            .field("limits", &self.limits)
            .field("state", &self.state)
            .finish_non_exhaustive()
    }
}

impl Default for RegistrationStore {
    fn default() -> Self {
        Self::new(RegistrationLimits::default())
    }
}

impl Stored {
    fn record(&self) -> RegistrationRecord {
        RegistrationRecord {
            identifier: self.registration.identifier.clone(),
            ip: self.registration.ip,
            version: self.version,
            since: self.since,
        }
    }
}

/// The approximate memory of a registration. The length of its JSON is no measure: `[0,0,0]` takes sixteen times as much.
fn weight(registration: &NodeRegistration) -> usize {
    // The identifier is kept as the key, too.
    size_of::<Stored>()
        + size_of::<NodeRegistration>()
        + 2 * registration.identifier.len()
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
        assert_eq!(store.get("a").as_deref(), Some(&node("a", 2)));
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
            .registrations
            .iter()
            .map(|registration| registration.identifier.as_str())
            .collect();
        assert_eq!((names, snapshot.version), (vec!["a", "b", "c"], 3));
        assert_eq!(*snapshot.registrations[0], node("a", 1));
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
