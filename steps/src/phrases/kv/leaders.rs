//! Leaders: These steps check leaders, followers and voters, which [the application file defines](application-file.md#leaders).
//! If the file has no `replica.voters`, a quorum is a majority of the running nodes.

use std::sync::OnceLock;

use trellis_domain::NodeName;
use trellis_harness::{
    phrase::{Count, Declaration, NodeRef, Topic, Within, require},
    world::{FOUND_WITHIN, TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{
    Needs, StepError, StepResult,
    kv::{KvFeature, MemberView, ReplicaView},
};

use crate::phrases::cluster::require_reachable;

const PHRASE: Declaration = Topic::KeyValue.phrase().needs_kv(&[KvFeature::Leader]);

/// Waits until all running nodes respond to the same poll.
/// Like the other steps about all running nodes, it fails if a node is unreachable.
///
/// ```gherkin
/// Then every node answers within 10 seconds
/// ```
#[phrase(needs_kv(&[]))]
#[then(expr = "every node answers within {duration}")]
async fn all_answer(world: &mut TrellisWorld, within: Within) -> Verdict {
    let nodes = running(world)?;
    let answer = |view: &ReplicaView| view.has_answers_of(&nodes);
    let (needs, goal) = (Needs::All(nodes.clone()), "every running node to answer");
    wait_for(world, needs, goal, within, &answer).await
}

/// Waits until all running nodes respond and follow the same leader in the same term.
/// A quorum of the voters must agree on that leader.
///
/// ```gherkin
/// Then the nodes agree on a leader within 10 seconds
/// ```
#[phrase]
#[then(expr = "the nodes agree on a leader within {duration}")]
async fn agree(world: &mut TrellisWorld, within: Within) -> Verdict {
    let nodes = running(world)?;
    let goal = format!("all {} running nodes to follow one leader", nodes.len());
    let agree = |view: &ReplicaView| view.has_answers_of(&nodes) && view.all_follow_the_leader();
    wait_for(world, Needs::All(nodes.clone()), &goal, within, &agree).await
}

/// Waits until a quorum of the voters agrees on a leader, even if other nodes do not follow it yet.
/// Without `replica.voters`, all running nodes must respond, and only one may have the leader role.
/// `the leader` finds its node by the same rule.
///
/// ```gherkin
/// Then a leader is agreed on within 10 seconds
/// ```
#[phrase(variant)]
#[then(expr = "a leader is agreed on within {duration}")]
async fn a_leader(world: &mut TrellisWorld, within: Within) -> Verdict {
    let any = |view: &ReplicaView| view.leader.is_some();
    wait_for(world, Needs::AnyNode, "a leader", within, &any).await
}

/// Waits until a quorum of the voters agrees on a leader other than the former one.
/// An earlier step must have referred to `the leader`.
///
/// ```gherkin
/// When I kill the leader
/// Then another leader is agreed on within 10 seconds
/// ```
#[phrase]
#[then(expr = "another leader is agreed on within {duration}")]
async fn another_leader(world: &mut TrellisWorld, within: Within) -> Verdict {
    let former = world.last_named_leader().await?;
    let goal = format!("a quorum to agree on a leader other than {former}");
    let has_quorum = world.kv()?.has(KvFeature::Voters);
    if !has_quorum {
        // An unreachable node could be a second leader.
        require_reachable(world.cluster()?)?;
    }
    let other = |view: &ReplicaView| {
        let followers = view.members.values().filter(|it| it.leader == view.leader);
        view.leader.as_ref().is_some_and(|leader| *leader != former)
            && (has_quorum || 2 * followers.count() > view.members.len())
    };
    wait_for(world, Needs::AnyNode, &goal, within, &other).await
}

/// Waits for a moment at which all running nodes respond, and no quorum of the voters agrees on a leader.
/// The nodes may still elect one later.
///
/// With an application file, Trellis must have seen a leader before, since a wrong definition of the role would otherwise pass.
/// Unless the file has both `replica.leader` and `replica.voters`, no node may have the leader role.
///
/// ```gherkin
/// Then the nodes agree on a leader within 10 seconds
/// When I stop a majority of the nodes
/// Then no leader is agreed on within 10 seconds
/// ```
#[phrase]
#[then(expr = "no leader is agreed on within {duration}")]
async fn no_leader(world: &mut TrellisWorld, within: Within) -> Verdict {
    let goal = "the nodes to answer, and to have no leader that a quorum agrees on";
    let kv = world.kv()?;
    let has_quorum = kv.has(KvFeature::Voters) && kv.has(KvFeature::Followers);
    let nodes = running(world)?;
    let is_clear = |it: &MemberView| has_quorum || it.role != "leader";
    let none = |view: &ReplicaView| {
        view.has_answers_of(&nodes) && view.leader.is_none() && view.members.values().all(is_clear)
    };
    let evidence = kv
        .confirm(Needs::All(nodes.clone()), goal, *within, none)
        .await?;
    if world.app()?.inner.file.is_some() && !kv.had_leader() {
        return Err(StepError::inconclusive(
            "no leader was ever seen, so `roles.leader` or [replica] may be wrong; add `the nodes agree on a leader` before the fault",
        ));
    }
    world.passed(evidence)
}

/// Waits up to 15 seconds until there is a leader, and asserts that it is this node.
///
/// ```gherkin
/// Then NODE_1 is the leader
/// ```
#[phrase(check = require(node != NodeRef::Leader, "that is always true; name a node"))]
#[then(expr = "{node} is the leader")]
async fn is_leader(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    let (name, seen) = (world.resolve(&node).await?, OnceLock::new());
    let any = |view: &ReplicaView| {
        let leader = view.leader.as_ref();
        leader.inspect(|it| _ = seen.set((*it).clone())).is_some()
    };
    let evidence = world
        .kv()?
        .confirm(Needs::node(&name), "a leader", FOUND_WITHIN, any)
        .await?;
    match seen.get() {
        Some(leader) if *leader != name => Err(StepError::violation(format!(
            "{name} does not lead; {leader} does"
        ))),
        _ => world.passed(evidence),
    }
}

/// Waits until the node follows the leader that a quorum agrees on, in the highest term.
/// The node must not be the leader itself.
///
/// ```gherkin
/// When I kill the leader
/// Then another leader is agreed on within 10 seconds
/// When I start the former leader
/// Then the former leader follows the leader within 10 seconds
/// ```
#[phrase(needs_kv(&[KvFeature::Leader, KvFeature::Followers]))]
#[then(expr = "{node} follows the leader within {duration}")]
async fn follows(world: &mut TrellisWorld, node: NodeRef, within: Within) -> Verdict {
    let name = world.resolve(&node).await?;
    let within = Within::of(world.time_left(*within)?);
    let goal = format!("{name} to follow another node that a quorum agrees on as leader");
    let follows = |view: &ReplicaView| {
        let leader = view.leader.as_ref().filter(|leader| **leader != name);
        view.members.get(&name).is_some_and(|member| {
            member.answers
                && leader.is_some()
                && member.leader.as_ref() == leader
                && member.term == view.term
        })
    };
    let needs = Needs::node(&name);
    wait_with(world, KvFeature::Followers, needs, &goal, within, &follows).await
}

/// Waits until the node has the same keys and values as the leader, at the same log entry.
/// The leader itself has always caught up.
/// With an application file, Trellis compares only `replica.digest` and `replica.applied`, or whichever of the two the file defines.
///
/// ```gherkin
/// When I stop NODE_3
/// And I write 20 keys
/// And I start NODE_3
/// Then NODE_3 has caught up within 30 seconds
/// ```
#[phrase(needs_kv(&[KvFeature::Leader, KvFeature::Progress]))]
#[then(expr = "{node} has caught up within {duration}")]
async fn caught_up(world: &mut TrellisWorld, node: NodeRef, within: Within) -> Verdict {
    let name = world.resolve(&node).await?;
    let within = Within::of(world.time_left(*within)?);
    let goal = format!("{name} to have the same keys as the leader");
    let same = |view: &ReplicaView| same_as_leader(view, &name);
    let needs = Needs::node(&name);
    wait_with(world, KvFeature::Progress, needs, &goal, within, &same).await
}

/// Waits until all running nodes report the same set of voters, and the set has this size.
/// Voters that are down still count.
///
/// ```gherkin
/// Then 3 nodes have a vote within 10 seconds
/// ```
#[phrase(needs_kv(&[KvFeature::Voters]))]
#[then(expr = "{count} node(s) has/have a vote within {duration}")]
async fn voters(world: &mut TrellisWorld, count: Count, within: Within) -> Verdict {
    if *count == 0 {
        return Err(StepError::mistake("a cluster has at least one voter"));
    }
    let goal = format!("every running node to know the same {count} voters");
    let nodes = running(world)?;
    let known = |view: &ReplicaView| {
        let mut sets = view.members.values().map(|member| &member.voters);
        let first = sets.next();
        view.has_answers_of(&nodes)
            && first.is_some_and(|first| first.len() == *count && sets.all(|set| set == first))
    };
    let needs = Needs::AnyNode;
    wait_with(world, KvFeature::Voters, needs, &goal, within, &known).await
}

async fn wait_for(
    world: &TrellisWorld,
    needs: Needs,
    goal: &str,
    within: Within,
    predicate: &(dyn Fn(&ReplicaView) -> bool + Sync),
) -> Verdict {
    world.passed(world.kv()?.confirm(needs, goal, *within, predicate).await?)
}

/// The same for a claim that rests on `feature`. If the file only inherits its key, the nodes may turn out to lack it.
async fn wait_with(
    world: &TrellisWorld,
    feature: KvFeature,
    needs: Needs,
    goal: &str,
    within: Within,
    predicate: &(dyn Fn(&ReplicaView) -> bool + Sync),
) -> Verdict {
    let kv = world.kv()?;
    let holds = |view: &ReplicaView| kv.has(feature) && predicate(view);
    match wait_for(world, needs, goal, within, &holds).await {
        Err(error) if !kv.has(feature) => Err(StepError::inconclusive(format!(
            "the nodes do not report the inherited value of [replica] that this step needs: {error}"
        ))),
        verdict => verdict,
    }
}

/// The names of the nodes that run now.
fn running(world: &TrellisWorld) -> StepResult<Vec<NodeName>> {
    let running = super::running_nodes(world)?;
    Ok(running.iter().map(|node| node.name().clone()).collect())
}

fn same_as_leader(view: &ReplicaView, name: &NodeName) -> bool {
    let member = |name| view.members.get(name).filter(|member| member.answers);
    let leader = view.leader.as_ref().and_then(member);
    leader.zip(member(name)).is_some_and(|(leader, member)| {
        (&member.digest, member.applied) == (&leader.digest, leader.applied)
    })
}
