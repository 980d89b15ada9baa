//! Probes: confirms on the nodes themselves that they run, or are ready.
//!
//! The inventory has only the result of the last operation, so it also lists a node that hangs as running.

use std::{collections::BTreeMap, time::Duration};

use futures::{StreamExt as _, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::net::TcpStream;
use trellis_bootstrap::{Probe, probe_within};
use trellis_clock::{Instant, sleep, timeout};
use trellis_domain::{Evidence, NodeHandle, NodeName, NodeState};
use trellis_runtime::Cluster;

use crate::{Needs, StepError, StepResult, Waiter};

/// How long a running node may be silent; much longer than a busy machine delays it.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The pause before a probe is repeated.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Sends the readiness probe of the application to the nodes of a cluster.
pub struct Probes<'a>(&'a Cluster);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Wanted {
    Answer,
    Ready,
}

impl<'a> Probes<'a> {
    /// The probes of `cluster`.
    pub fn of(cluster: &'a Cluster) -> Self {
        Self(cluster)
    }

    /// Waits until each of `nodes` answers, ready or not. That may take 10 seconds, or the readiness deadline if one is starting.
    ///
    /// # Errors
    /// A node that is silent or goes down, or no node at all.
    pub async fn confirm_running(&self, nodes: &[NodeHandle]) -> StepResult<Evidence> {
        let within = if nodes.iter().any(|it| it.state == NodeState::Starting) {
            self.0.spec().ready_within.max(ANSWER_WITHIN)
        } else {
            ANSWER_WITHIN
        };
        let within = within.max(probe_within(&**self.0.app()));
        self.confirm(nodes, nodes.len(), Wanted::Answer, within)
            .await
    }

    /// Waits until `count` of the running nodes are ready.
    ///
    /// # Errors
    /// Too few ready nodes, or a `count` of zero.
    pub async fn confirm_ready(&self, count: usize, within: Duration) -> StepResult<Evidence> {
        self.confirm(&self.0.running(), count, Wanted::Ready, within)
            .await
    }

    /// Whether `node` answers one probe, ready or not.
    pub async fn answers(&self, node: &NodeHandle) -> bool {
        self.probe(node, Wanted::Answer).await.is_ok()
    }

    async fn confirm(
        &self,
        nodes: &[NodeHandle],
        count: usize,
        wanted: Wanted,
        within: Duration,
    ) -> StepResult<Evidence> {
        let began = Instant::now();
        let names = || nodes.iter().map(|node| node.name().clone());
        let pending = names().map(|name| (name, "no answer".to_owned()));
        let pending: Mutex<BTreeMap<NodeName, String>> = Mutex::new(pending.collect());
        let pending = || pending.lock();
        let probes = nodes.iter().map(|node| async move {
            while let Err(seen) = self.probe(node, wanted).await {
                pending().insert(node.name().clone(), seen);
                sleep(RETRY_AFTER).await;
            }
            pending().remove(node.name());
            node.name()
        });
        let confirmed = probes.collect::<FuturesUnordered<_>>().take(count);
        let confirmed = timeout(within, confirmed.collect::<Vec<_>>());
        let seen = || {
            let pending = pending();
            let lines = pending.iter().map(|(node, seen)| format!("{node}: {seen}"));
            lines.collect::<Vec<_>>().join("\n  ")
        };
        let (needs, goal) = match wanted {
            Wanted::Answer => (
                Needs::All(names().collect()),
                "an answer to the readiness probe".to_owned(),
            ),
            Wanted::Ready => (Needs::AnyNode, format!("{count} nodes to be ready")),
        };
        let waiter = Waiter::of(self.0);
        match waiter
            .watched(needs, &goal, within, seen, confirmed)
            .await?
        {
            Ok(confirmed) if confirmed.len() == count => {
                Ok(Evidence::new(confirmed, count as u64, began.elapsed())?)
            }
            _ => Err(StepError::violation(format!(
                "waited {within:?} for {goal}; last seen:\n  {}",
                seen(),
                within = readable::rounded(within)
            ))),
        }
    }

    async fn probe(&self, node: &NodeHandle, wanted: Wanted) -> Result<(), String> {
        let is_answer = || {
            let provisioning = self.0.app().provisioning();
            provisioning.is_none_or(|it| it.answers_when_not_ready(node))
        };
        let probe = async {
            let probe = self.0.app().probe(node).await;
            match probe.map_err(|error| readable::in_one_line(&*error))? {
                Probe::NotYet(seen) if wanted == Wanted::Ready || !is_answer() => Err(seen),
                // A probe that reads the log also succeeds after the end.
                _ if self.0.is_ending(node.name()) => Err("its process has ended".to_owned()),
                // A closed port may count as "not ready", and only the processes of managed nodes are watched.
                _ if !node.is_managed() && refuses_connections(node).await => {
                    Err("none of its ports accepts connections".to_owned())
                }
                _ => Ok(()),
            }
        };
        let within = probe_within(&**self.0.app());
        let answer = timeout(within, probe).await;
        answer.map_err(|_| format!("no answer within {:?}", readable::rounded(within)))?
    }
}

/// Whether `node` has TCP endpoints, and none accepts a connection.
async fn refuses_connections(node: &NodeHandle) -> bool {
    let endpoints = node.endpoints.iter().filter(|it| !it.is_placeholder());
    let tcp = endpoints.filter(|it| it.url().expose().scheme() != "udp");
    let mut connections: FuturesUnordered<_> = tcp
        .map(|it| TcpStream::connect((it.address().host(), it.address().port())))
        .collect();
    let has_ports = !connections.is_empty();
    while let Some(connection) = connections.next().await {
        if connection.is_ok() {
            return false;
        }
    }
    has_ports
}
