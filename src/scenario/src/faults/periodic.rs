//! Faults at random times: restarts, kills and pauses of nodes, and faults of their links.

mod network;

use std::{collections::BTreeMap, fmt, ops::Range, time::Duration};

use futures::FutureExt as _;
use trellis_clock::Instant;
use trellis_domain::{NodeName, Operation, Ownership};
use trellis_macros::async_trait;
use trellis_network::NetworkFault;
use trellis_runtime::Fault;

use self::network::LinkFault;
pub use self::network::NetworkFaults;
use super::{
    FaultKind,
    cause::{Stage, cause},
    kinds::Target,
    variant::Variant,
};
use crate::{Context, Plan, StepResult, Workload, arbiter::Lease, workload::random_duration};

/// Restarts nodes.
#[derive(Debug)]
pub enum Restarts {}

/// Kills nodes and starts them again.
#[derive(Debug)]
pub enum Kills {}

/// Pauses nodes and resumes them.
#[derive(Debug)]
pub enum Pauses {}

impl Restarts {
    /// Restarts a random node at random intervals.
    pub fn every(interval: Range<Duration>) -> Faults {
        Faults::new(Kind::Node(FaultKind::Restarts), interval, Duration::ZERO)
    }
}

impl Kills {
    /// Kills and starts a random node at random intervals.
    pub fn every(interval: Range<Duration>) -> Faults {
        Faults::new(Kind::Node(FaultKind::Kills), interval, Duration::ZERO)
    }
}

impl Pauses {
    /// Pauses a random node for `lasting`, at random intervals.
    pub fn every(interval: Range<Duration>, lasting: Duration) -> Faults {
        Faults::new(Kind::Node(FaultKind::Pauses), interval, lasting)
    }
}

/// A workload that disturbs nodes. When it stops, all nodes run again.
///
/// A fault takes a node that no other fault holds, or waits for one.
#[derive(Debug, Clone)]
pub struct Faults {
    kind: Kind,
    interval: Range<Duration>,
    lasting: Duration,
    spared: Vec<String>,
    is_for_all: bool,
    cooldown: Duration,
}

#[derive(Debug, Clone)]
enum Kind {
    Node(FaultKind),
    Network(LinkFault),
}

impl Faults {
    fn new(kind: Kind, interval: Range<Duration>, lasting: Duration) -> Self {
        Self {
            kind,
            interval,
            lasting,
            spared: Vec::new(),
            is_for_all: false,
            cooldown: Duration::ZERO,
        }
    }

    /// Excludes these nodes.
    #[must_use]
    pub fn sparing<N: Into<String>>(mut self, nodes: impl IntoIterator<Item = N>) -> Self {
        self.spared.extend(nodes.into_iter().map(Into::into));
        self
    }

    /// Disturbs all nodes at once instead of a random one.
    #[must_use]
    pub fn of_all_nodes(mut self) -> Self {
        self.is_for_all = true;
        self
    }

    /// Spares a node for this long after its fault. While all nodes are spared, the next fault waits.
    #[must_use]
    pub fn with_cooldown(mut self, cooldown: Duration) -> Self {
        self.cooldown = cooldown;
        self
    }

    /// Waits until the cooldown of a node is over, or of all if the fault needs all, and returns those nodes; `None` after the stop.
    async fn rested(
        &self,
        context: &Context,
        nodes: &[NodeName],
        healed: &BTreeMap<NodeName, Instant>,
    ) -> Option<Vec<NodeName>> {
        let left = |node: &NodeName| {
            let rested = healed.get(node).map_or(Duration::MAX, Instant::elapsed);
            self.cooldown.saturating_sub(rested)
        };
        let all = nodes.iter().map(left);
        let wait = if self.is_for_all {
            all.max()
        } else {
            all.min()
        }?;
        let has_waited = wait.is_zero() || context.pause(wait).await;
        let rested = nodes.iter().filter(|it| left(it).is_zero());
        has_waited.then(|| rested.cloned().collect())
    }

    fn nodes(&self, nodes: &[NodeName]) -> Vec<NodeName> {
        let nodes = nodes.iter();
        let disturbed = nodes.filter(|node| !self.spared.iter().any(|name| name == node.as_str()));
        disturbed.cloned().collect()
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fault: &dyn fmt::Display = match &self.kind {
            Kind::Node(kind) => kind,
            Kind::Network(fault) => fault,
        };
        let nodes = if self.is_for_all { " of all nodes" } else { "" };
        let Range { start, end } = &self.interval;
        write!(f, "{fault}{nodes} every {start:?} to {end:?}")
    }
}

#[async_trait]
impl Workload for Faults {
    fn plan(&self, plan: &mut Plan) {
        if self.interval.end >= plan.run_for {
            plan.refuse(format!(
                "{self}: the workloads may end before the first fault; run them for more than {:?}",
                self.interval.end
            ));
        }
        for name in &self.spared {
            if !plan.nodes.iter().any(|node| node.as_str() == name) {
                plan.refuse(format!("{self}: cannot spare {name:?}: unknown node"));
            }
        }
        let nodes = self.nodes(&plan.nodes);
        if plan.nodes.is_empty() {
            plan.refuse(format!(
                "{self}: the scenario starts no node, and borrowed nodes are never changed"
            ));
        } else if nodes.is_empty() {
            plan.refuse(format!("{self}: all nodes are spared"));
        }
        let operations = match &self.kind {
            Kind::Node(kind) => kind.operations(),
            Kind::Network(fault) => {
                let is_narrowed = !self.spared.is_empty() || self.is_for_all;
                if let Err(mistake) = fault.check(plan, self.lasting, is_narrowed) {
                    plan.refuse(format!("{self}: {mistake}"));
                }
                &[Operation::DisturbNetwork]
            }
        };
        for operation in operations {
            plan.require_operation(self, *operation, &nodes);
        }
    }

    async fn run(&self, context: &Context) -> StepResult {
        let nodes = context.cluster.inventory().snapshot();
        let owned = nodes
            .nodes()
            .filter(|node| node.ownership == Ownership::Owned);
        let nodes: Vec<NodeName> = owned.map(|node| node.name().clone()).collect();
        let nodes = self.nodes(&nodes);
        let mut random = context.random(self);
        let mut has_happened = false;
        let mut healed = BTreeMap::new();
        while context
            .pause(random_duration(&mut random, &self.interval))
            .await
        {
            let Some(rested) = self.rested(context, &nodes, &healed).await else {
                break;
            };
            // Drawn whatever other faults hold, so that the seed gives the same sequence.
            let preferred = random.usize(..rested.len());
            // Each fault happens at least once, even if others hold its nodes until the stop.
            let end = if has_happened {
                &context.stop
            } else {
                &context.interrupt
            };
            let fixed = match &self.kind {
                Kind::Network(fault) => fault.for_cluster(&nodes, &mut random),
                Kind::Node(_) => None,
            };
            let lease = self.lease(context, &rested, preferred, fixed.as_ref());
            let Some(lease) = end.run_until_cancelled(lease).await else {
                break;
            };
            if context.stop.is_cancelled() {
                let text =
                    format!("{self}: other faults held its nodes until the workloads stopped");
                context.note(text);
            }
            let fault_of = |node| self.fault_of(context, node);
            let faults = match fixed {
                Some(fault) => vec![Box::new(fault) as _],
                None => lease.nodes.iter().map(fault_of).collect(),
            };
            let stage = Stage {
                faults,
                lasting: self.lasting,
                is_ended_by_next: false,
            };
            cause(context, &context.cluster, vec![stage], |it| {
                context.pause(it).map(|_| Ok(()))
            })
            .await?;
            healed.extend(lease.nodes.iter().map(|it| (it.clone(), Instant::now())));
            drop(lease);
            has_happened = true;
        }
        Ok(())
    }
}

impl Faults {
    async fn lease(
        &self,
        context: &Context,
        nodes: &[NodeName],
        preferred: usize,
        fixed: Option<&NetworkFault>,
    ) -> Lease {
        if let Some(fault) = fixed {
            let nodes: Vec<NodeName> = fault.nodes().into_iter().cloned().collect();
            context.arbiter.all_of(&nodes).await
        } else if self.is_for_all {
            context.arbiter.all_of(nodes).await
        } else {
            context.arbiter.one_of(nodes, preferred).await
        }
    }

    fn fault_of(&self, context: &Context, node: &NodeName) -> Box<dyn Fault> {
        let node = node.clone();
        match &self.kind {
            Kind::Node(kind) => kind.of(Target {
                context,
                node,
                peer: None,
                variant: &Variant::default(),
            }),
            Kind::Network(fault) => Box::new(fault.for_node(node)),
        }
    }
}
