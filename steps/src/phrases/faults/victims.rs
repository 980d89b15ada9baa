//! Victims: When a node loses data in a crash, its healthy peers send that data again, which hides the bug.
//! These steps [make the cluster depend on the disk of one node](../how-to/crash-points.md#clusters), the *victim*.

use std::{collections::BTreeMap, pin::pin};

use trellis_clock::timeout;
use trellis_domain::{NodeHandle, NodeName, NodeState, Operation};
use trellis_harness::{
    phrase::{
        Companion, Declaration,
        Effect::{ChoosesVictim, DoesToAll},
        HELPED_BY_PEERS, NodeRef, Position, Topic, VICTIMS,
    },
    world::{TrellisWorld, Victim, member_nodes},
};
use trellis_macros::phrase;
use trellis_runtime::Excuses;
use trellis_sessions::{
    StepError, StepResult, Trial,
    kv::{KvFeature, KvSession},
};

use crate::phrases::lifecycle::{kill_nodes, start_again};

/// The writes that set a bare majority apart from the other nodes.
const WRITES: usize = 3;

const CHOICE: Companion = Companion(&["I choose .. as the victim"]);
const LAG: Companion = Companion(&["I kill nodes until every majority needs the victim"]);

const PHRASE: Declaration = Topic::Faults.phrase();

/// Lets later steps call this node `the victim node`, even when it has lost its role or is down.
///
/// ```gherkin
/// When I choose a follower as the victim
/// And I kill the victim node
/// And I start the victim node
/// ```
#[phrase(counts_as(&[CHOICE]), passive, effect = ChoosesVictim)]
#[when(expr = "I choose {node} as the victim")]
async fn choose(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    world.report(&format!("the victim is {name}"));
    world.attempt.steps.victim = Some(Victim {
        name,
        lagging: None,
    });
    Ok(())
}

/// Kills nodes until only a bare majority is running, which includes the victim and the leader.
/// The step then writes three times, or waits for three writes of `I keep writing`.
/// The killed nodes lag from then on, and each write must reach the victim.
/// If the cluster accepts no write without the killed nodes, the step starts them again and says so.
///
/// ```gherkin
/// When I choose NODE_1 as the victim
/// And I kill nodes until every majority needs the victim
/// And I start the stopped nodes
/// ```
#[phrase(
    needs_kv(&[KvFeature::Clients]),
    counts_as(&[LAG]),
    companions(&[(Position::Earlier, CHOICE)]),
    effect = DoesToAll(Operation::Kill)
)]
#[when(expr = "I kill nodes until every majority needs the victim")]
async fn kill_minority(world: &mut TrellisWorld) -> StepResult {
    let (victim, kv) = (victim(world)?.name.clone(), world.kv()?);
    let (running, leader) = (kv.running(), kv.latest().leader);
    let names = running.iter().map(NodeHandle::name);
    let others = names.filter(|it| **it != victim && Some(*it) != leader.as_ref());
    let spare = running.len().saturating_sub(1) / 2;
    let lagging: Vec<NodeName> = others.take(spare).cloned().collect();
    kill_nodes(world.cluster()?, &lagging).await?;
    let works = takes_writes(world).await?;
    if !works {
        note_help(world, "the cluster takes no write without a minority");
        start_again(world, &lagging).await?;
    }
    world.attempt.steps.victim = Some(Victim {
        name: victim,
        lagging: works.then_some(lagging),
    });
    Ok(())
}

/// Starts the victim and the nodes that lag, writes three times, and only then starts the other stopped nodes.
/// If the victim has lost a write, no running node can restore that write, so the loss becomes visible.
/// If the first nodes accept no write by themselves, the step starts the others anyway and says so.
///
/// ```gherkin
/// When I choose NODE_1 as the victim
/// And I kill nodes until every majority needs the victim
/// And I kill all nodes
/// And I start the stopped nodes, the victim and the lagging ones first
/// ```
#[phrase(
    needs_kv(&[KvFeature::Clients]),
    companions(&[(Position::Earlier, LAG)]),
    effect = DoesToAll(Operation::Start)
)]
#[when(expr = "I start the stopped nodes, the victim and the lagging ones first")]
async fn start_victim_first(world: &mut TrellisWorld) -> StepResult {
    let (victim, cluster, kv) = (victim(world)?, world.cluster()?, world.kv()?);
    let stopped = member_nodes(cluster, NodeState::is_down);
    let Some(lagging) = &victim.lagging else {
        return start_again(world, &stopped).await;
    };
    // A proxy or a monitor has no data, and the cluster may need it.
    let has_keys = |name: &NodeName| cluster.node(name).is_ok_and(|it| kv.port().is_replica(&it));
    let (first, rest): (Vec<NodeName>, Vec<NodeName>) = stopped
        .into_iter()
        .partition(|it| *it == victim.name || lagging.contains(it) || !has_keys(it));
    let problem = "the victim and the lagging nodes take no write by themselves";
    let mut starts = pin!(start_again(world, &first));
    // They may need the others to get ready, for which the second half of their time is left.
    let Ok(started) = timeout(cluster.spec().ready_within / 2, &mut starts).await else {
        note_help(world, problem);
        return tokio::try_join!(starts, start_again(world, &rest)).map(drop);
    };
    started?;
    if !takes_writes(world).await? {
        note_help(world, problem);
    }
    start_again(world, &rest).await
}

fn victim(world: &TrellisWorld) -> StepResult<&Victim> {
    let victim = world.attempt.steps.victim.as_ref();
    victim.ok_or_else(|| StepError::mistake("no earlier step is `I choose {node} as the victim`"))
}

/// Whether writes are acknowledged within the time of a failover.
async fn takes_writes(world: &TrellisWorld) -> StepResult<bool> {
    let within = Excuses(&world.cluster()?.timeline().view()).failover();
    let kv = world.kv()?;
    // Writes through another node would add concurrency that a scenario with one writer does not have.
    if let Some(of_writer) = kv.later_writes(WRITES as u64) {
        let waited = world.interruptible(timeout(within, of_writer)).await?;
        return Ok(waited.is_ok());
    }
    Ok(kv.try_writes(WRITES, within).await? > 0)
}

fn note_help(world: &TrellisWorld, reason: &str) {
    world.report(&format!(
        "note: {reason}, so its peers can refill the victim"
    ));
    world.observe(HELPED_BY_PEERS, true);
}

/// Tells a search how to name each node as a victim: by its role, or else by its name.
pub(super) fn name_victims(world: &TrellisWorld) -> StepResult {
    if Trial::current().is_none() {
        return Ok(());
    }
    let cluster = world.cluster()?;
    let names = member_nodes(cluster, |_| true);
    let nodes: Vec<NodeHandle> = names.iter().flat_map(|it| cluster.node(it)).collect();
    let kv = world.kv().ok().filter(|it| it.running().len() > 1);
    let leader = kv.and_then(|kv| kv.latest().leader);
    let mut others = kv.into_iter().flat_map(KvSession::running);
    let follower = others.find(|it| leader.as_ref().is_some_and(|leader| leader != it.name()));
    let mut victims = BTreeMap::new();
    for node in &nodes {
        let victim = if leader.as_ref() == Some(node.name()) {
            (NodeRef::Leader.to_string(), None)
        } else if follower.as_ref().is_some_and(|it| it.kind == node.kind) {
            (NodeRef::Follower.to_string(), None)
        } else {
            let kind = node.kind.as_ref().map(ToString::to_string);
            (node.name().to_string(), Some(kind.unwrap_or_default()))
        };
        victims.insert(node.name().to_string(), victim);
    }
    world.observe(VICTIMS, victims);
    Ok(())
}
