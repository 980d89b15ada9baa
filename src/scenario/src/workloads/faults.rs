//! Faults: restarts, kills and pauses of nodes at random times.

use std::{fmt, ops::Range, time::Duration};

use async_trait::async_trait;
use trellis_domain::{NodeName, Operation, Ownership};
use trellis_runtime::{Cluster, OperationError};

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
        Faults::new(Fault::Restart, interval)
    }
}

impl Kills {
    /// Kills and starts a random node at random intervals.
    pub fn every(interval: Range<Duration>) -> Faults {
        Faults::new(Fault::Kill, interval)
    }
}

impl Pauses {
    /// Pauses a random node for `lasting`, at random intervals.
    pub fn every(interval: Range<Duration>, lasting: Duration) -> Faults {
        Faults::new(Fault::Pause(lasting), interval)
    }
}

/// A workload that disturbs nodes. When it stops, all nodes run again.
///
/// A fault takes a node that no other fault holds, or waits for one.
#[derive(Debug, Clone)]
pub struct Faults {
    fault: Fault,
    interval: Range<Duration>,
    spared: Vec<String>,
    is_for_all: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Restart,
    Kill,
    Pause(Duration),
}

impl Faults {
    fn new(fault: Fault, interval: Range<Duration>) -> Self {
        Self {
            fault,
            interval,
            spared: Vec::new(),
            is_for_all: false,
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

    fn nodes(&self, nodes: &[NodeName]) -> Vec<NodeName> {
        let nodes = nodes.iter();
        let disturbed = nodes.filter(|node| !self.spared.iter().any(|name| name == node.as_str()));
        disturbed.cloned().collect()
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fault = match self.fault {
            Fault::Restart => "restarts",
            Fault::Kill => "kills",
            Fault::Pause(_) => "pauses",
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
        let operations: &[Operation] = match self.fault {
            Fault::Restart => &[Operation::Restart],
            Fault::Kill => &[Operation::Kill, Operation::Start],
            Fault::Pause(_) => &[Operation::Pause, Operation::Resume],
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
        while context
            .pause(random_duration(&mut random, &self.interval))
            .await
        {
            // Drawn whatever other faults hold, so that the seed gives the same sequence.
            let preferred = random.usize(..nodes.len());
            // Each fault happens at least once, even if others hold its nodes until the stop.
            let end = if has_happened {
                &context.stop
            } else {
                &context.interrupt
            };
            let lease = self.lease(context, &nodes, preferred);
            let Some(lease) = end.run_until_cancelled(lease).await else {
                break;
            };
            if context.stop.is_cancelled() {
                let text =
                    format!("{self}: other faults held its nodes until the workloads stopped");
                context.cluster.journal().note(text);
            }
            self.inject(context, lease).await?;
            has_happened = true;
        }
        Ok(())
    }
}

impl Faults {
    async fn lease(&self, context: &Context, nodes: &[NodeName], preferred: usize) -> Lease {
        if self.is_for_all {
            context.arbiter.all_of(nodes).await
        } else {
            context.arbiter.one_of(nodes, preferred).await
        }
    }

    async fn inject(&self, context: &Context, lease: Lease) -> StepResult {
        let nodes = lease.nodes();
        let on_all = |operation| {
            let apply = move |cluster, node| apply(cluster, node, operation);
            context.cluster.on_all(nodes, apply)
        };
        match self.fault {
            Fault::Restart => on_all(Operation::Stop).await?,
            Fault::Kill => on_all(Operation::Kill).await?,
            Fault::Pause(lasting) => {
                on_all(Operation::Pause).await?;
                context.pause(lasting).await;
                on_all(Operation::Resume).await?;
                return Ok(());
            }
        };
        on_all(Operation::Start).await?;
        Ok(())
    }
}

async fn apply(
    cluster: Cluster,
    node: NodeName,
    operation: Operation,
) -> Result<(), OperationError> {
    match operation {
        Operation::Stop => cluster.stop(&node).await.map(drop),
        Operation::Kill => cluster.kill(&node).await,
        Operation::Pause => cluster.pause(&node).await,
        Operation::Resume => cluster.resume(&node).await,
        _ => cluster.start(&node).await.map(drop),
    }
}
