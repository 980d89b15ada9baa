//! Sources: A scenario can *borrow* [nodes that are already running](../how-to/sources.md).
//! *External* nodes are listed by their addresses, and *attached* nodes are discovered in a running cluster.

use std::str::FromStr;

use cucumber::{Parameter, gherkin::Step};
use trellis_clock::Instant;
use trellis_domain::{
    Capability, Evidence, NodeHandle, NodeState, Ownership, ReadinessPolicy, UnknownIdentity,
};
use trellis_harness::{
    phrase::{
        Count, Declaration,
        Effect::{Adopts, Attaches, BootsBorrowed, Borrows, OptsIn},
        NodeRef, Topic, Unknown, Within, external_nodes, external_rows, table_of,
    },
    world::{TrellisWorld, Verdict, describe_nodes},
};
use trellis_macros::phrase;
use trellis_sessions::{Probes, StepError, StepResult};

use super::lifecycle::expect_state;

const PHRASE: Declaration = Topic::Sources.phrase();

trellis_harness::parameter!(OptIn);

/// What steps may do to a borrowed node: `stopped and started`, `paused and resumed`, `reconfigured`, `saved and restored` or `asked for its log`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Parameter)]
#[param(
    name = "touched",
    regex = "stopped and started|paused and resumed|reconfigured|saved and restored|asked for its log"
)]
pub(crate) struct OptIn(Capability);

impl FromStr for OptIn {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Ok(Self(match text {
            "stopped and started" => Capability::Lifecycle,
            "paused and resumed" => Capability::Pause,
            "reconfigured" => Capability::ConfigPatch,
            "saved and restored" => Capability::Snapshot,
            "asked for its log" => Capability::Logs,
            other => return Err(format!("unknown operation {other:?}")),
        }))
    }
}

/// Borrows running nodes, which the table lists in the columns `node` and `url`.
/// A row with only a name refers to a node in `trellis.toml`.
/// Before the run, Trellis refuses any step that would stop or change a borrowed node.
/// Write this step before the cluster starts.
///
/// If a node has several endpoints, write one row for each and add the column `endpoint`, whose default is `http`.
/// For authentication, add the columns `user` and `password`, or the column `token`.
/// Write `env(NAME)` to read an environment variable, which is required for passwords and tokens.
///
/// ```gherkin
/// Given external nodes:
///   | node  | url                   |
///   | LAB_1 | http://127.0.0.1:8080 |
/// When the nodes are ready
/// ```
#[phrase(effect = Borrows(external_rows(table_of(step))?))]
#[given(expr = "external nodes:")]
fn external(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let rows = external_rows(table_of(step)).map_err(StepError::mistake)?;
    let listed_in = format!("{}, line {}", world.attempt.title, step.position.line);
    let nodes =
        external_nodes(&rows, &world.suite.settings, &listed_in).map_err(StepError::mistake)?;
    world.draft()?.external.extend(nodes);
    Ok(())
}

/// Borrows the nodes of a running cluster.
/// The argument is a name from `trellis.toml`, or has the form `provider:cluster`, such as `static:nodes.yaml`.
/// Write this step before `the nodes are ready`, which discovers the nodes.
/// You can combine an attached cluster with external nodes, but not with managed nodes.
///
/// ```gherkin
/// Given the attached cluster "up:demo"
/// When the nodes are ready
/// ```
#[phrase(effect = Attaches(cluster))]
#[given(expr = "the attached cluster {string}")]
fn attached(world: &mut TrellisWorld, cluster: String) -> StepResult {
    let (attach, credential) = world.suite.attach_spec(&cluster)?;
    world.draft()?.attach_to(attach, credential)
}

/// Forms a cluster of the external and attached nodes, and waits until enough of them are ready (all by default).
/// If an attached cluster has too few nodes, the step fails and names the missing ones.
/// Managed nodes cannot join this cluster.
///
/// ```gherkin
/// Given the attached cluster "up:demo"
/// When the nodes are ready
/// ```
#[phrase(effect = BootsBorrowed)]
#[given(expr = "the nodes are ready")]
async fn boot_borrowed(world: &mut TrellisWorld) -> StepResult {
    world.boot([]).await
}

/// Lets the scenario continue as soon as this many managed nodes, and this many nodes in total, are ready.
/// Write this step before the cluster starts.
///
/// ```gherkin
/// Given external nodes:
///   | node  | url                   |
///   | LAB_1 | http://127.0.0.1:8080 |
/// And at least 2 managed nodes and 2 nodes in all must be ready
/// And a cluster of 2 nodes
/// ```
#[phrase]
#[given(expr = "at least {count} managed node(s) and {count} node(s) in all must be ready")]
fn source_aware(world: &mut TrellisWorld, managed: Count, total: Count) -> StepResult {
    world.draft()?.readiness = Some(ReadinessPolicy::SourceAware {
        managed: *managed,
        total: *total,
    });
    Ok(())
}

/// Waits until all nodes are ready, even if the scenario allowed the cluster to start with fewer.
/// Nodes that a step has stopped or paused are left out.
/// The step cannot pass while an attached cluster has missing nodes, or while no node is running.
/// A borrowed node that was unreachable counts as running again once it responds.
///
/// ```gherkin
/// Then all nodes are ready within 30 seconds
/// ```
#[phrase]
#[then(expr = "all nodes are ready within {duration}")]
async fn all_ready(world: &mut TrellisWorld, within: Within) -> Verdict {
    let (cluster, began) = (world.cluster()?, Instant::now());
    await_ready(world, ReadinessPolicy::AllReady, within).await?;
    let ready = cluster.running();
    let names = ready.iter().map(NodeHandle::name);
    let evidence = Evidence::new(names, ready.len() as u64, began.elapsed())?;
    world.passed(cluster.with_left_out(evidence))
}

/// Waits until this many nodes are ready, regardless of how many the cluster needed to start.
///
/// ```gherkin
/// Then at least 2 nodes are ready within 30 seconds
/// ```
#[phrase]
#[then(expr = "at least {count} node(s) is/are ready within {duration}")]
async fn some_ready(world: &mut TrellisWorld, count: Count, within: Within) -> Verdict {
    await_ready(world, ReadinessPolicy::Quorum(*count), within).await?;
    // The barrier does not report which nodes were ready.
    let cluster = world.cluster()?;
    let evidence = Probes::of(cluster).confirm_ready(*count, *within).await?;
    world.passed(cluster.with_left_out(evidence))
}

async fn await_ready(world: &TrellisWorld, policy: ReadinessPolicy, within: Within) -> StepResult {
    let ready = world.cluster()?.await_ready(policy, *within);
    world
        .interruptible(ready)
        .await?
        .map_err(StepError::not_ready)
}

/// Treats a managed node as owned, although another source also lists it as borrowed.
/// Without this step, that conflict fails the scenario.
/// You can use any of the node's names.
/// Write this step before the cluster starts.
///
/// ```gherkin
/// Given external nodes:
///   | node  | url                   |
///   | LAB_1 | http://127.0.0.1:8080 |
/// And NODE_1 is adopted
/// And a cluster of 1 node
/// ```
#[phrase(effect = Adopts(node.written_name()?))]
#[given(expr = "{node} is adopted")]
fn adopt(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = node.named()?;
    world.draft()?.adopted.insert(name);
    Ok(())
}

/// Allows steps to perform one kind of operation on one borrowed node.
/// The provider of the attached cluster must support the operation, so this does not work for external nodes.
/// Trellis records each use.
/// Write this step before the cluster starts.
///
/// ```gherkin
/// Given the attached cluster "up:demo"
/// And NODE_2 may be stopped and started although it is borrowed
/// When the nodes are ready
/// And I restart NODE_2
/// ```
#[phrase(effect = OptsIn(node.written_name()?, allowed.0))]
#[given(expr = "{node} may be {touched} although it is borrowed")]
fn opt_in(world: &mut TrellisWorld, node: NodeRef, allowed: OptIn) -> StepResult {
    let name = node.named()?;
    world.draft()?.opt_ins.allow(name, allowed.0);
    Ok(())
}

/// Refuses a cluster in which some nodes report a part of their network identity and others do not.
/// The parts are the name, genesis, protocol, API and kind of authentication.
/// Without this step, Trellis only shows which parts are unknown.
/// Write this step before the cluster starts.
///
/// ```gherkin
/// Given the attached cluster "up:demo"
/// And every node must say which network it is on
/// When the nodes are ready
/// ```
#[phrase]
#[given(expr = "every node must say which network it is on")]
fn refuse_unknown(world: &mut TrellisWorld) -> StepResult {
    world.draft()?.unknown_identity = UnknownIdentity::Refuse;
    Ok(())
}

/// Asserts that the node is borrowed, which means that Trellis only queries it and submits to it.
///
/// ```gherkin
/// Given the attached cluster "up:demo"
/// When the nodes are ready
/// Then NODE_1 is borrowed
/// ```
#[phrase]
#[then(expr = "{node} is borrowed")]
async fn is_borrowed(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    expect_ownership(world, &node, Ownership::Borrowed).await
}

/// Asserts that the node is owned, which means that Trellis started it and will remove it.
///
/// ```gherkin
/// Then NODE_1 is owned
/// ```
#[phrase]
#[then(expr = "{node} is owned")]
async fn is_owned(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    expect_ownership(world, &node, Ownership::Owned).await
}

async fn expect_ownership(world: &TrellisWorld, node: &NodeRef, expected: Ownership) -> Verdict {
    let name = world.resolve(node).await?;
    let node = world.cluster()?.node(&name)?;
    if node.ownership == expected {
        return world.passed(Evidence::of(format!("the origins of {name}")));
    }
    Err(StepError::violation(format!(
        "{node} is {}, not {expected}; it is {}",
        node.ownership,
        node.shown_origins()
    )))
}

/// Asserts that a borrowed node has not responded since the cluster started, and does not respond to a readiness probe now.
///
/// ```gherkin
/// Given the attached cluster "up:demo"
/// And at least 2 nodes must be ready
/// When the nodes are ready
/// Then NODE_3 is unreachable
/// ```
#[phrase]
#[then(expr = "{node} is unreachable")]
async fn is_unreachable(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    let node = expect_state(world, &node, &NodeState::Unreachable).await?;
    let probes = Probes::of(world.cluster()?);
    if world.interruptible(probes.answers(&node)).await? {
        return Err(StepError::violation(format!(
            "{node} was unreachable when the cluster started, but answers now"
        )));
    }
    world.passed(Evidence::of(format!("a probe of {node}")))
}

/// Asserts that an entry in the scenario's journal contains this text.
/// The journal is the list of operations and notes that Trellis records for the [event log](events.md).
/// It includes each operation that was allowed on a borrowed node.
///
/// ```gherkin
/// Given the attached cluster "up:demo"
/// And NODE_2 may be stopped and started although it is borrowed
/// When the nodes are ready
/// And I restart NODE_2
/// Then the journal says "opted in by the feature"
/// ```
#[phrase]
#[then(expr = "the journal says {string}")]
fn journal_says(world: &mut TrellisWorld, text: String) -> Verdict {
    let entries = world.attempt.journal.entries();
    let entries: Vec<String> = entries.iter().map(ToString::to_string).collect();
    if entries.iter().any(|entry| entry.contains(&text)) {
        return world.passed(Evidence::of("the journal"));
    }
    Err(StepError::violation(format!(
        "the journal does not contain {text:?}; its entries:\n{}",
        entries.join("\n")
    )))
}

/// Asserts that two names, which come from two sources, refer to the same node.
///
/// ```gherkin
/// Given external nodes:
///   | node  | url                   |
///   | LAB_1 | http://127.0.0.1:8080 |
/// And the attached cluster "up:demo"
/// When the nodes are ready
/// Then LAB_1 and NODE_1 are one node
/// ```
#[phrase]
#[then(expr = "{node} and {node} are one node")]
async fn one_node(world: &mut TrellisWorld, left: NodeRef, right: NodeRef) -> Verdict {
    let (left, right) = (world.resolve(&left).await?, world.resolve(&right).await?);
    if left == right {
        return world.passed(Evidence::of(format!("the identity of {left}")));
    }
    let cluster = world.cluster()?;
    Err(StepError::violation(format!(
        "{left} and {right} are two nodes\n{}",
        describe_nodes(cluster)
    )))
}

/// Asserts that this node was expected in the attached cluster, but was not found.
///
/// ```gherkin
/// Given the attached cluster "up:demo"
/// And at least 2 nodes must be ready
/// When the nodes are ready
/// Then NODE_3 is missing from the attached cluster
/// ```
#[phrase(check = node.written_name(), effect = Unknown(node))]
#[then(expr = "{node} is missing from the attached cluster")]
fn is_missing(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    let name = node.named()?;
    let cluster = world.cluster()?;
    if cluster.missing().iter().any(|missing| missing.name == name) {
        return world.passed(Evidence::of("the discovery of the cluster"));
    }
    Err(StepError::violation(format!(
        "{name} is not missing\n{}",
        describe_nodes(cluster)
    )))
}
