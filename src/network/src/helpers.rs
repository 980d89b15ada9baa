//! A network of containers or pods: each node has a helper beside it, which the backend starts and connects.
//!
//! In Docker, the helper owns the network namespace, and each container of the node joins it.
//! On Kubernetes, each start is a new pod with a new address, so an init container drops all packets until the other helpers know that address and the new helper has its rules.

use std::{collections::BTreeMap, io, net::Ipv4Addr, sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader},
    sync::{Mutex, OwnedMutexGuard},
    time::timeout,
};
use trellis_domain::NodeName;
use trellis_macros::async_trait;

use crate::{
    Counters, NamedPort, NetworkControl, NetworkError, NetworkState,
    control::During as _,
    helper::{self, Reply, Setup},
    sys,
    tunnel::is_entrance,
};

/// The deadline for a helper to answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);

/// What a container of this program does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HelperMode {
    /// It is a helper, and ends when its standard input is closed.
    Route,
    /// It makes its network namespace drop all packets until a helper has its rules, and ends.
    Gate,
}

impl HelperMode {
    /// The Linux capabilities that the container needs.
    pub const CAPABILITIES: [&str; 2] = ["NET_ADMIN", "NET_RAW"];

    /// The environment variable that selects it.
    pub fn variable(self) -> (&'static str, &'static str) {
        match self {
            Self::Route => (sys::ROLE, helper::ROUTE),
            Self::Gate => (sys::ROLE, helper::GATE),
        }
    }
}

/// The standard input and output of a helper.
pub trait HelperStream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> HelperStream for T {}

/// The network of one scenario. Cheap to clone; clones share it. Members have keys that the backend chooses.
///
/// All methods are cancel-safe: an exchange with helpers is completed in the background.
#[derive(Clone, Default)]
pub struct HelperNetwork(Arc<Mutex<Members>>);

impl std::fmt::Debug for HelperNetwork {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HelperNetwork").finish_non_exhaustive()
    }
}

#[derive(Default)]
struct Members {
    state: NetworkState,
    by_key: BTreeMap<String, Member>,
    ports: BTreeMap<NodeName, Vec<NamedPort>>,
    /// The counters of helpers that were disconnected.
    earlier: Counters,
}

struct Member {
    node: NodeName,
    addresses: Vec<Ipv4Addr>,
    helper: Option<Helper>,
}

struct Helper {
    stream: BufReader<Box<dyn HelperStream>>,
    counters: Counters,
    /// Why an exchange failed. Later ones fail alike, since their replies could be out of step.
    failure: Option<String>,
}

impl HelperNetwork {
    /// Adds the member `key` or changes its addresses, and tells all helpers.
    ///
    /// # Errors
    /// A helper that has ended.
    pub async fn set_addresses(
        &self,
        key: &str,
        node: &NodeName,
        addresses: Vec<Ipv4Addr>,
    ) -> Result<(), NetworkError> {
        let mut network = self.lock().await;
        let member = network.by_key.entry(key.to_owned());
        let member = member.or_insert_with(|| Member {
            node: node.clone(),
            addresses: Vec::new(),
            helper: None,
        });
        member.addresses = addresses;
        if network.state.is_healed() {
            // They get all addresses with the first fault.
            return Ok(());
        }
        exchange(network, None, true).await.map(drop)
    }

    /// Gives the current rules to the new helper of the member `key`.
    ///
    /// # Errors
    /// A helper that lacks its capabilities, or has ended.
    pub async fn connect(&self, key: &str, stream: impl HelperStream) -> Result<(), NetworkError> {
        let mut network = self.lock().await;
        network.retire(key);
        if let Some(member) = network.by_key.get_mut(key) {
            member.helper = Some(Helper {
                stream: BufReader::new(Box::new(stream)),
                counters: Counters::default(),
                failure: None,
            });
        }
        exchange(network, Some(key), true).await.map(drop)
    }

    /// Keeps the counters of the helper of `key`, and closes its input, which ends it.
    pub async fn disconnect(&self, key: &str) {
        // It may have ended with its node; then its last counters are kept.
        let _ = exchange(self.lock().await, Some(key), false).await;
        self.lock().await.retire(key);
    }

    /// Removes all members whose key begins with `prefix`.
    pub async fn remove(&self, prefix: &str) {
        let mut network = self.lock().await;
        let keys = network.by_key.keys().filter(|it| it.starts_with(prefix));
        for key in keys.cloned().collect::<Vec<_>>() {
            network.retire(&key);
            network.by_key.remove(&key);
        }
    }

    /// Whether no fault is active.
    pub async fn is_healed(&self) -> bool {
        self.lock().await.state.is_healed()
    }

    async fn lock(&self) -> OwnedMutexGuard<Members> {
        Arc::clone(&self.0).lock_owned().await
    }
}

#[async_trait]
impl NetworkControl for HelperNetwork {
    async fn nodes(&self) -> Vec<NodeName> {
        let network = self.lock().await;
        let nodes = network.by_key.values().map(|it| it.node.clone());
        nodes.filter(|it| !is_entrance(it)).collect()
    }

    async fn apply(&self, state: &NetworkState) -> Result<(), NetworkError> {
        let mut network = self.lock().await;
        network.state = state.clone();
        exchange(network, None, true).await.map(drop)
    }

    async fn name_ports(&self, node: &NodeName, ports: Vec<NamedPort>) -> Result<(), NetworkError> {
        let mut network = self.lock().await;
        network.ports.insert(node.clone(), ports);
        if network.state.ports().next().is_none() {
            // The helpers get all ports with the next fault.
            return Ok(());
        }
        exchange(network, None, true).await.map(drop)
    }

    async fn counters(&self) -> Result<Counters, NetworkError> {
        exchange(self.lock().await, None, false).await
    }
}

/// Asks all helpers, or that of `only`, for their counters, and sends the rules first if `sets_up`.
async fn exchange(
    mut network: OwnedMutexGuard<Members>,
    only: Option<&str>,
    sets_up: bool,
) -> Result<Counters, NetworkError> {
    let only = only.map(str::to_owned);
    let exchange = tokio::spawn(async move { network.exchange(only.as_deref(), sets_up).await });
    exchange.await.during("ask the network helpers")?
}

impl Members {
    async fn exchange(
        &mut self,
        only: Option<&str>,
        sets_up: bool,
    ) -> Result<Counters, NetworkError> {
        let mut addresses = Vec::new();
        for member in self.by_key.values().filter(|it| !is_entrance(&it.node)) {
            addresses.extend(member.addresses.iter().map(|it| (member.node.clone(), *it)));
        }
        let members = self.by_key.iter_mut();
        let asked = members.filter(|(key, _)| only.is_none_or(|only| only == *key));
        let exchanges = asked.filter_map(|(_, Member { node, helper, .. })| {
            let setup = sets_up.then(|| Setup {
                node: node.clone(),
                state: self.state.clone(),
                addresses: if is_entrance(node) {
                    Vec::new()
                } else {
                    addresses.clone()
                },
                ports: self.ports.clone(),
            });
            Some(helper.as_mut()?.exchange(node, setup))
        });
        let mut counters = self.earlier.clone();
        for result in join_all(exchanges).await {
            counters.add(result?);
        }
        Ok(counters)
    }

    fn retire(&mut self, key: &str) {
        let member = self.by_key.get_mut(key);
        if let Some(helper) = member.and_then(|member| member.helper.take()) {
            self.earlier.add(&helper.counters);
        }
    }
}

impl Helper {
    async fn exchange(
        &mut self,
        node: &NodeName,
        setup: Option<Setup>,
    ) -> Result<&Counters, NetworkError> {
        if self.failure.is_none() {
            match timeout(ANSWER_WITHIN, self.request(setup)).await {
                Ok(Ok(Ok(counters))) => self.counters = counters,
                Ok(Ok(Err(refusal))) => self.failure = Some(refusal),
                Ok(Err(error)) => self.failure = Some(format!("it has ended ({error})")),
                Err(_) => self.failure = Some(format!("it did not answer for {ANSWER_WITHIN:?}")),
            }
        }
        self.failure.clone().map_or(Ok(&self.counters), |reason| {
            let part = format!("the network helper of {node}");
            Err(NetworkError::Failed { part, reason })
        })
    }

    async fn request(&mut self, setup: Option<Setup>) -> io::Result<Reply> {
        let mut line = serde_json::to_string(&setup)? + "\n";
        self.stream.write_all(line.as_bytes()).await?;
        self.stream.flush().await?;
        line.clear();
        if self.stream.read_line(&mut line).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(serde_json::from_str(&line)?)
    }
}
