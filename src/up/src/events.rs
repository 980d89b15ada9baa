//! Reports events of the nodes of a running cluster.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::time::{MissedTickBehavior, interval, timeout};
use trellis_bootstrap::{Probe, Progress, in_one_line};
use trellis_domain::{NodeHandle, NodeState, Ownership};
use trellis_runtime::Cluster;

use crate::server::last_lines;

/// Time between two probes of a borrowed node.
const PROBE_EVERY: Duration = Duration::from_secs(2);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// Reports every new state of a node, until the future is dropped.
pub(crate) async fn report_changes(cluster: Cluster, progress: Arc<dyn Progress>) {
    let mut changes = cluster.inventory().watch();
    let mut before = Arc::clone(&changes.borrow_and_update());
    while changes.changed().await.is_ok() {
        let now = Arc::clone(&changes.borrow_and_update());
        for node in now.nodes() {
            let is_known = before.node(node.name()).is_ok_and(|before| {
                before.state == node.state && before.incarnation == node.incarnation
            });
            if !is_known {
                let mut text = describe_state(&cluster, node);
                for line in last_lines(&cluster, node).await {
                    text = format!("{text}\n  | {line}");
                }
                progress.note(&text);
            }
        }
        before = now;
    }
}

fn describe_state(cluster: &Cluster, node: &NodeHandle) -> String {
    match (&node.state, &node.instance) {
        (NodeState::Exited(status), _) if cluster.is_disrupted(node) => {
            format!("{node} was {status}")
        }
        (NodeState::Exited(status), _) => format!("{node} ended by itself: {status}"),
        (state, Some(instance)) if state.is_running() => format!("{node} is {state} ({instance})"),
        (state, _) => format!("{node} is {state}"),
    }
}

/// Probes the borrowed nodes periodically and records whether they are reachable; nothing else is done to them.
pub(crate) async fn probe_borrowed(cluster: Cluster, progress: Arc<dyn Progress>) {
    let mut ticks = interval(PROBE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let inventory = cluster.inventory().snapshot();
        let borrowed = inventory.nodes().filter(|node| {
            let can_change = matches!(node.state, NodeState::Running | NodeState::Unreachable);
            node.ownership == Ownership::Borrowed && can_change
        });
        join_all(borrowed.map(|node| probe(&cluster, node, &*progress))).await;
    }
}

async fn probe(cluster: &Cluster, node: &NodeHandle, progress: &dyn Progress) {
    let problem = match timeout(ANSWER_WITHIN, cluster.app().probe(node)).await {
        Ok(Ok(Probe::Ready)) => None,
        Ok(Ok(Probe::NotYet(answer))) => Some(answer),
        Ok(Err(error)) => Some(in_one_line(&*error)),
        Err(_) => Some(format!("no answer within {ANSWER_WITHIN:?}")),
    };
    let state = match problem {
        None => NodeState::Running,
        Some(problem) => {
            if node.state == NodeState::Running {
                progress.note(&format!("{node} is no longer ready: {problem}"));
            }
            NodeState::Unreachable
        }
    };
    let inventory = cluster.inventory();
    // The node may have left the inventory.
    let _ = inventory.update(|nodes| nodes.set_state(node.name(), state));
}
