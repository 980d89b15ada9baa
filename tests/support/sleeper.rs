//! A minimal application for tests of bootstrap and runtime: its nodes are processes that sleep, and it records the calls of the harness.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use trellis::{AppFile, FileApp};
use trellis_bootstrap::{
    Application, ArtifactFile, DynError, NodeCommand, NodePlan, PeerPlan, Probe, SelfDescription,
    delegate_application,
};
use trellis_domain::{NetworkIdentity, NodeHandle, PeerId};
use trellis_macros::async_trait;

/// An application whose nodes sleep. Clones share their records.
#[derive(Clone)]
pub struct Sleeper {
    file: FileApp,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    events: Vec<String>,
    never_ready: BTreeSet<String>,
    silent: BTreeSet<String>,
    hanging: BTreeSet<String>,
    slow: BTreeMap<String, (Duration, Option<Instant>)>,
    failing_artifacts: BTreeSet<String>,
    networks: BTreeMap<String, String>,
}

impl Default for Sleeper {
    fn default() -> Self {
        Self::called("sleeper")
    }
}

impl Sleeper {
    /// The application with this name.
    ///
    /// # Panics
    /// The name is invalid.
    pub fn called(name: &str) -> Self {
        let file = AppFile::parse(name.as_ref(), include_str!("sleeper.toml"));
        Self {
            file: FileApp::new(file.expect("tests use valid names")),
            state: Arc::default(),
        }
    }

    /// The node `node` is never ready.
    pub fn never_ready(&self, node: &str) {
        self.state.lock().never_ready.insert(node.to_owned());
    }

    /// The node `node` becomes ready this long after its first probe.
    pub fn slow(&self, node: &str, after: Duration) {
        self.state
            .lock()
            .slow
            .insert(node.to_owned(), (after, None));
    }

    /// The node `node` answers no probe.
    pub fn hangs(&self, node: &str) {
        self.state.lock().hanging.insert(node.to_owned());
    }

    /// The node `node` becomes ready, but does not answer the request for its identity.
    pub fn silent(&self, node: &str) {
        self.state.lock().silent.insert(node.to_owned());
    }

    /// The files of the node `node` cannot be made.
    pub fn failing_artifacts(&self, node: &str) {
        self.state.lock().failing_artifacts.insert(node.to_owned());
    }

    /// The node `node` reports this network.
    pub fn on_network(&self, node: &str, network: &str) {
        self.state
            .lock()
            .networks
            .insert(node.to_owned(), network.to_owned());
    }

    /// The calls of the harness so far, such as `command A` and `ready A`.
    pub fn events(&self) -> Vec<String> {
        self.state.lock().events.clone()
    }
}

#[async_trait]
impl Application for Sleeper {
    delegate_application!(file: name, capabilities, ports, config_artifact);

    fn command(&self, node: &NodePlan) -> NodeCommand {
        self.state
            .lock()
            .events
            .push(format!("command {}", node.name));
        self.file.command(node)
    }

    fn artifacts(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        if self
            .state
            .lock()
            .failing_artifacts
            .contains(node.name.as_str())
        {
            return Err("key generation failed".into());
        }
        let names: Vec<&str> = peers.iter().map(|peer| peer.name.as_str()).collect();
        self.file
            .clone()
            .with_value("peers", names)
            .artifacts(node, peers)
    }

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        let is_hanging = self.state.lock().hanging.contains(node.name().as_str());
        if is_hanging {
            std::future::pending::<()>().await;
        }
        let mut state = self.state.lock();
        if state.never_ready.contains(node.name().as_str()) {
            return Ok(Probe::NotYet("not initialised".to_owned()));
        }
        if let Some((after, first)) = state.slow.get_mut(node.name().as_str())
            && first.get_or_insert_with(Instant::now).elapsed() < *after
        {
            return Ok(Probe::NotYet("still starting".to_owned()));
        }
        state.events.push(format!("ready {}", node.name()));
        Ok(Probe::Ready)
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        let is_silent = self.state.lock().silent.contains(node.name().as_str());
        if is_silent {
            std::future::pending::<()>().await;
        }
        let network = self
            .state
            .lock()
            .networks
            .get(node.name().as_str())
            .cloned();
        Ok(SelfDescription {
            peer_id: Some(PeerId::new(node.name().as_str())),
            network: NetworkIdentity {
                network,
                ..NetworkIdentity::default()
            },
        })
    }
}
