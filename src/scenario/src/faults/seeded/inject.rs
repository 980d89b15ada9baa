//! Injects a schedule into a running cluster, with the same operations as its steps.

use std::{collections::BTreeSet, time::Duration};

use serde::{Deserialize, Serialize};
use trellis_domain::{NodeHandle, NodeName};
use trellis_network::NetworkFault;
use trellis_report::Fact;
use trellis_runtime::{Cluster, Fault};

use super::{FaultKind, LEADER_WITHIN, Planned, Role, Round, Schedule, Scope, Victims};
use crate::{
    Context, Needs, StepError, StepResult, Waiter,
    faults::{
        cause::{Stage, cause},
        kinds::Target,
    },
    kv::KvFeature,
};

/// A round as it was injected, with the roles that its victims had. It is the value of an observed event.
#[derive(Debug, Serialize, Deserialize)]
pub struct RecordedRound {
    /// Such as `3 of 7`.
    position: String,
    round: Round,
}

impl RecordedRound {
    /// The kind of its event.
    pub const KIND: &str = "random_faults";
}

impl FromIterator<RecordedRound> for Schedule {
    fn from_iter<I: IntoIterator<Item = RecordedRound>>(rounds: I) -> Self {
        let rounds = rounds.into_iter().map(|it| it.round).collect();
        Self { rounds }
    }
}

impl Schedule {
    pub(super) fn draw_in(
        scope: Scope,
        context: &Context,
        source: usize,
        kinds: &[FaultKind],
        duration: Duration,
    ) -> StepResult<Self> {
        Self::check(kinds, duration).map_err(StepError::mistake)?;
        let (nodes, file) = (available(&context.cluster), context.values().file());
        let kv = context.kv.as_ref();
        let changes_voters = kv.is_some_and(|kv| kv.has(KvFeature::Membership));
        for kind in kinds {
            let checked = scope
                .check_nodes(*kind, nodes.len())
                .and(kind.check_app(file, changes_voters));
            checked.map_err(StepError::mistake)?;
        }
        // A borrowed node may have a role, and is never changed.
        let inventory = context.cluster.inventory().snapshot();
        let is_all_managed = inventory.nodes().all(NodeHandle::is_managed);
        let kv = kv.filter(|kv| is_all_managed && kv.has(KvFeature::Leader));
        let roles: &[Role] = match kv.map_or(0, |kv| kv.running().len()) {
            0 | 1 => &[],
            _ => &[Role::Leader, Role::Leader, Role::Follower],
        };
        let random = context.random(&format_args!("random faults {source}"));
        let victims = Victims {
            minority: minority(context),
            variants: kinds.iter().map(|it| (*it, it.variants(file))).collect(),
            nodes: scope.victims(&context.cluster),
            scope,
            roles,
        };
        Ok(Self::expand(random, source, kinds, duration, &victims))
    }

    /// Injects its rounds until the context is stopped. Each round that has begun is healed. Returns the number of these rounds.
    ///
    /// # Errors
    /// Another fault that is not healed, a failed operation, or a fault without an effect.
    pub async fn inject(&self, context: &Context) -> StepResult<usize> {
        for (index, round) in self.rounds.iter().enumerate() {
            let position = format!("{} of {}", index + 1, self.rounds.len());
            let injected = round.inject(context, &position).await;
            if !injected.map_err(|error| error.within(format!("round {position}")))? {
                return Ok(index);
            }
        }
        Ok(self.rounds.len())
    }
}

impl Round {
    /// Returns whether it began before the context was stopped.
    async fn inject(&self, context: &Context, position: &str) -> StepResult<bool> {
        let cluster = &context.cluster;
        let goal = format!("round {position} of the random faults");
        let baseline = self.traffic_baseline(cluster).await?;
        wait(context, &goal, Duration::from_millis(self.quiet_ms)).await?;
        let nodes = cluster.our_nodes();
        let leased = [&nodes, self.scope.named()].concat();
        let lease = context.arbiter.all_of(&leased);
        let Some(_lease) = context.stop.run_until_cancelled(lease).await else {
            return Ok(false);
        };
        require_health(cluster)?;
        for name in self.scope.named() {
            require_health(cluster.of_node(name))?;
        }
        let available = self.scope.victims(cluster);
        // A cluster that lacks a member may have no quorum for a change.
        let has_refused =
            |it: &NodeName| !available.contains(it) && !cluster.membership().is_removed(it);
        let lacks_quorum =
            self.faults[0].kind == FaultKind::MemberChanges && nodes.iter().any(has_refused);
        let down = nodes.iter().filter(|it| has_refused(it)).count();
        let victims: BTreeSet<_> = self.faults.iter().flat_map(|it| &it.nodes).collect();
        let is_possible =
            !lacks_quorum && down + victims.len() <= self.scope.victims_max(nodes.len());
        let Some(mut round) = self.among(&available).filter(|_| is_possible) else {
            let text = format!("{goal} is left out: a node that it needs has refused to start");
            cluster.journal().note(text);
            return Ok(true);
        };
        if let Some(baseline) = baseline
            && round.follow_traffic(cluster, &baseline, &available).await?
        {
            cluster.journal().note(format!(
                "{goal} hits other links, because those of the schedule are idle"
            ));
        }
        let round = round.resolved(context).await?;
        let recorded = RecordedRound {
            position: position.to_owned(),
            round: round.clone(),
        };
        let fact = Fact::new(RecordedRound::KIND, None, recorded);
        cluster.journal().observe(|| vec![fact]);
        let end = format!("the end of {goal}");
        // The fault of a dependency is alone in its round.
        let first = &round.faults[0];
        let owner = if first.kind.is_of_network() {
            cluster
        } else {
            cluster.of_node(&first.nodes[0])
        };
        cause(context, owner, round.stages(context, &nodes), |it| {
            wait(context, &end, it)
        })
        .await?;
        Ok(true)
    }

    /// The same round with other victims in place of those that are not `available`. Damage never moves, so that it stays within its minority.
    fn among(&self, available: &[NodeName]) -> Option<Self> {
        let mut round = self.clone();
        let is_spared = |node: &&NodeName| self.faults.iter().all(|it| !it.nodes.contains(node));
        let mut spared = available.iter().filter(is_spared);
        for fault in round.faults.iter_mut().filter(|it| !it.is_split()) {
            if !available.contains(&fault.nodes[0]) {
                let other = spared
                    .next()
                    .filter(|_| fault.kind != FaultKind::DamagedFiles);
                fault.nodes = vec![other?.clone()];
            }
            let is_usable = |peer: &NodeName| available.contains(peer) && *peer != fault.nodes[0];
            if fault.peer.as_ref().is_some_and(|it| !is_usable(it)) {
                fault.peer = Some(available.iter().find(|it| is_usable(it))?.clone());
            }
        }
        Some(round)
    }

    /// Its faults in a cluster of these nodes.
    fn stages(&self, context: &Context, all: &[NodeName]) -> Vec<Stage> {
        let stages = self.faults.iter().enumerate().map(|(index, fault)| {
            // The holder of a role may be the victim of the next fault, too.
            let next = self.faults.get(index + 1);
            let next = next.filter(|next| next.nodes == fault.nodes);
            Stage {
                faults: vec![fault.fault(context, all)],
                lasting: Duration::from_millis(fault.lasting_ms),
                is_ended_by_next: next.is_some_and(|next| fault.kind.is_ended_by(next.kind)),
            }
        });
        stages.collect()
    }

    /// The same round with the node that has the role of its first victim, and with the role of each victim.
    async fn resolved(&self, context: &Context) -> StepResult<Self> {
        let mut round = self.clone();
        let Some(kv) = context.kv.as_ref() else {
            return Ok(round);
        };
        let leader = match self.role() {
            Some(_) => Some(kv.leader(LEADER_WITHIN).await?),
            None => kv.latest().leader,
        };
        let replicas = kv.running();
        let role_of = |node: &NodeName| match leader.as_ref()? {
            leader if leader == node => Some(Role::Leader),
            _ if replicas.iter().any(|it| it.name() == node) => Some(Role::Follower),
            _ => None,
        };
        if let Some(role) = self.role() {
            let holder = |has_role: bool| {
                let mut names = replicas.iter().map(NodeHandle::name);
                let holder = names.find(|node| (role_of(node) == Some(role)) == has_role);
                holder
                    .cloned()
                    .ok_or_else(|| StepError::inconclusive("no running node has the role"))
            };
            let first = &mut round.faults[0];
            first.nodes = vec![holder(true)?];
            if first.peer.is_some() {
                first.peer = Some(holder(false)?);
            }
        }
        for fault in &mut round.faults {
            fault.role = role_of(&fault.nodes[0]).filter(|_| fault.nodes.len() == 1);
        }
        Ok(round)
    }
}

impl Planned {
    fn fault(&self, context: &Context, all: &[NodeName]) -> Box<dyn Fault> {
        if !self.is_split() {
            return self.kind.of(Target {
                context,
                node: self.nodes[0].clone(),
                peer: self.peer.clone(),
                variant: &self.variant,
            });
        }
        let is_named = |node: &NodeName| self.nodes.contains(node);
        // As in the table of a step, `the other nodes` include those of each dependency that is named.
        let owners = self.nodes.iter().map(|it| context.cluster.of_node(it));
        let peers = owners.flat_map(Cluster::our_nodes);
        let halves: (BTreeSet<_>, _) = all.iter().cloned().chain(peers).partition(is_named);
        Box::new(NetworkFault::Partition(vec![halves.0, halves.1]))
    }
}

/// The printed steps that heal a round would end the faults of other steps too.
fn require_health(cluster: &Cluster) -> StepResult {
    let links = cluster.links().ok();
    let active = links.and_then(|it| it.faults().into_iter().next());
    let inventory = cluster.inventory().snapshot();
    let mut ours = inventory.nodes().filter(|it| cluster.is_ours(it));
    let down = ours.find(|it| !it.state.is_running() && !stays_down(cluster, it.name()));
    let problem = match (down, active) {
        (Some(node), _) => format!("{node} is {}", node.state),
        (None, Some(fault)) => format!("the {fault} is active"),
        (None, None) => return Ok(()),
    };
    let text = format!("random faults need a healthy cluster, but {problem}");
    Err(StepError::mistake(text))
}

/// Ends early when the context is stopped.
async fn wait(context: &Context, goal: &str, duration: Duration) -> StepResult {
    let cluster = &context.cluster;
    let seen = || format!("{} nodes are running", cluster.running().len());
    let (waiter, pause) = (Waiter::of(cluster), context.pause(duration));
    let waited = waiter.watched(Needs::Nothing, goal, duration, seen, pause);
    waited.await.map(drop)
}

/// The managed nodes that a fault can hit.
pub(super) fn available(cluster: &Cluster) -> Vec<NodeName> {
    let mut nodes = cluster.our_nodes();
    nodes.retain(|node| !stays_down(cluster, node));
    nodes
}

/// Whether it was removed, or is down with damaged data as the scenario allows.
fn stays_down(cluster: &Cluster, node: &NodeName) -> bool {
    let is_down = cluster.node(node).is_ok_and(|it| it.state.is_down());
    cluster.membership().is_removed(node) || is_down && cluster.supervision().may_refuse(node)
}

/// Fewer than half of the members, and the same for all schedules of a scenario.
fn minority(context: &Context) -> Vec<NodeName> {
    let mut nodes = context.cluster.our_nodes();
    context.random(&"damaged nodes").shuffle(&mut nodes);
    nodes.retain(|node| !context.cluster.membership().is_removed(node));
    nodes.truncate(nodes.len().saturating_sub(1) / 2);
    nodes
}
