//! Sources: phrases about external and attached nodes, ownership and opt-ins.

use std::str::FromStr;

use cucumber::{Parameter, gherkin::Step, given, then};
use trellis_clock::Instant;
use trellis_domain::{
    Capability, Evidence, NodeHandle, NodeState, Ownership, ReadinessPolicy, UnknownIdentity,
};
use trellis_sessions::{__private::not_ready, Probes, StepError, StepResult};

use super::lifecycle::expect_state;
use crate::{
    phrase::{
        Count, Effect, NodeRef, Topic, Within, declare, external_nodes, external_rows, table_of,
    },
    world::{TrellisWorld, Verdict, describe_nodes},
};

declare! {
    Topic::Sources.phrase();
    "external nodes:" =>
        effects(|step| Ok(vec![Effect::Borrows(external_rows(table_of(step))?)]))
        .example("| node  | url                   |\n| LAB_1 | http://127.0.0.1:8080 |"),
    "the attached cluster {string}" => effects(|step| Ok(vec![Effect::Attaches(step.get(0)?)])),
    "the nodes are ready" => effects(|_| Ok(vec![Effect::BootsBorrowed])),
    "at least {count} managed node(s) and {count} node(s) in all must be ready",
    "all nodes are ready within {duration}",
    "at least {count} node(s) is/are ready within {duration}",
    "{node} is adopted" => effects(|step| Ok(vec![Effect::Adopts(step.node_name(0)?)])),
    "{node} may be {touched} although it is borrowed" => effects(|step| {
        let OptIn(capability) = step.get(1)?;
        Ok(vec![Effect::OptsIn(step.node_name(0)?, capability)])
    }),
    "every node must say which network it is on",
    "{node} is borrowed",
    "{node} is owned",
    "{node} is unreachable",
    "the journal says {string}",
    "{node} and {node} are one node",
    // The node is not in the cluster, so the check cannot know it.
    "{node} is missing from the attached cluster" => effects(|step| step.node_name(0).map(|_| Vec::new())),
}

crate::phrase::parameter!(OptIn);

/// An allowed operation on a borrowed node: `stopped and started`, `paused and resumed`, `reconfigured`, `saved and restored`, `asked for its log`.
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

/// Lists running nodes, in a table with the columns `node` and `url`. Optional columns are `endpoint` (default `http`; one row for each endpoint of a node), and `user` with `password`, or `token`. `env(NAME)` reads an environment variable, and is required for passwords and tokens. A row with only a name refers to a node in `trellis.toml`. The nodes are borrowed: a step that would stop or change one is refused before the run. Must come before the cluster.
#[given(expr = "external nodes:")]
fn external(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let rows = external_rows(table_of(step)).map_err(StepError::mistake)?;
    let listed_in = format!("{}, line {}", world.attempt.title, step.position.line);
    let nodes =
        external_nodes(&rows, &world.suite.settings, &listed_in).map_err(StepError::mistake)?;
    world.draft()?.external.extend(nodes);
    Ok(())
}

/// Borrows the nodes of a running cluster: a name in `trellis.toml`, or `provider:cluster` such as `static:nodes.yaml`. Must come before `the nodes are ready`, which discovers them. Can be combined with external nodes, but not with managed ones.
#[given(expr = "the attached cluster {string}")]
fn attached(world: &mut TrellisWorld, cluster: String) -> StepResult {
    let (attach, credential) = world.suite.attach_spec(&cluster)?;
    world.draft()?.attach_to(attach, credential)
}

/// Forms a cluster of the external and attached nodes, and waits until the readiness policy is met (all nodes by default). Fails, naming the missing nodes, if an attached cluster has too few. Managed nodes cannot join this cluster.
#[given(expr = "the nodes are ready")]
async fn boot_borrowed(world: &mut TrellisWorld) -> StepResult {
    world.boot([]).await
}

/// Makes the cluster count as ready when this many managed nodes and this many nodes in total are ready. Must come before the cluster.
#[given(expr = "at least {count} managed node(s) and {count} node(s) in all must be ready")]
fn source_aware(world: &mut TrellisWorld, managed: Count, total: Count) -> StepResult {
    world.draft()?.readiness = Some(ReadinessPolicy::SourceAware {
        managed: *managed,
        total: *total,
    });
    Ok(())
}

/// Waits until all nodes are ready except those that a step stopped or paused, regardless of the readiness policy. Never passes while an attached cluster has missing nodes, or without a running node. An unreachable borrowed node that answers counts as running again.
#[then(expr = "all nodes are ready within {duration}")]
async fn all_ready(world: &mut TrellisWorld, within: Within) -> Verdict {
    let (cluster, began) = (world.cluster()?, Instant::now());
    await_ready(world, ReadinessPolicy::AllReady, within).await?;
    let ready = cluster.running();
    let names = ready.iter().map(NodeHandle::name);
    let evidence = Evidence::new(names, ready.len() as u64, began.elapsed())?;
    world.passed(cluster.with_left_out(evidence))
}

/// Waits until this many nodes are ready, regardless of the readiness policy.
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
    world.interruptible(ready).await?.map_err(not_ready)
}

/// Declares a node as owned although another source lists it as borrowed; otherwise that conflict fails the cluster. Accepts any of its names. Must come before the cluster.
#[given(expr = "{node} is adopted")]
fn adopt(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = node.named()?;
    world.draft()?.adopted.insert(name);
    Ok(())
}

/// Allows one borrowed node to be `stopped and started`, `paused and resumed`, `reconfigured`, `saved and restored` or `asked for its log`. Its provider must support that; external nodes have no provider. Each use is recorded. Must come before the cluster.
#[given(expr = "{node} may be {touched} although it is borrowed")]
fn opt_in(world: &mut TrellisWorld, node: NodeRef, allowed: OptIn) -> StepResult {
    let name = node.named()?;
    world.draft()?.opt_ins.allow(name, allowed.0);
    Ok(())
}

/// Refuses a cluster in which only some nodes report a part of their network identity (name, genesis, protocol, API or kind of authentication). By default, unknown parts are only shown. Must come before the cluster.
#[given(expr = "every node must say which network it is on")]
fn refuse_unknown(world: &mut TrellisWorld) -> StepResult {
    world.draft()?.unknown_identity = UnknownIdentity::Refuse;
    Ok(())
}

/// Fails unless the node is borrowed, so that it is only queried and submitted to.
#[then(expr = "{node} is borrowed")]
async fn is_borrowed(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    expect_ownership(world, &node, Ownership::Borrowed).await
}

/// Fails unless the node is owned: the harness started it and will remove it.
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

/// Fails unless the node is borrowed, has not answered since the cluster started, and does not answer a readiness probe now.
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

/// Fails unless an entry of the scenario's journal contains this text. The journal includes each use of an opt-in.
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

/// Fails unless both names mean one node, which two sources list.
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

/// Fails unless this node was expected in the attached cluster but not discovered.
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
