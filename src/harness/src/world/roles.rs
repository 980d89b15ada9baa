//! Roles: finds the node that a phrase names, or that has the role which it names.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::{Mutex, MutexGuard};
use trellis_clock::Instant;
use trellis_domain::{KindName, NodeHandle, NodeName};
use trellis_scenario::NodeValues;
use trellis_sessions::{Needs, StepError, StepResult};
use trellis_watch::{Claim, Quantifier};

use super::{TrellisWorld, extension::Extension};
use crate::phrase::{Article, NodeRef, NodesRef, RoleRef};

/// How long a phrase with a role waits for a node that has it; much longer than an election.
pub const FOUND_WITHIN: Duration = Duration::from_secs(15);
/// A role that is found this soon was held when the step began.
const HELD_IF_FOUND_WITHIN: Duration = Duration::from_millis(500);
/// The role of the node that leads.
pub const LEADER: &str = "leader";

/// The error for `the isolated node` without one.
pub(crate) const NONE_ISOLATED: &str =
    "there is no isolated node: no earlier step is `I isolate {node}`";

/// The node of the last `I choose .. as the victim`.
pub struct Victim {
    /// The node.
    pub name: NodeName,
    /// The nodes that lack the writes since then. `None` until a step has killed them, and if the cluster needs them.
    pub lagging: Option<Vec<NodeName>>,
}

/// For each role, the last two different nodes that phrases named by it, the later one first.
#[derive(Default)]
pub(crate) struct Holders(Mutex<BTreeMap<String, LastHolders>>);

type LastHolders = (NodeHandle, Option<NodeName>);

impl Extension for Holders {}

impl TrellisWorld {
    /// Resolves a node reference to a name. Waits for a node that has the role, if it is one.
    ///
    /// # Errors
    /// An unknown name, with the known ones; or a role that no node has in time, with the last view.
    pub async fn resolve(&self, node: &NodeRef) -> StepResult<NodeName> {
        let begun = Instant::now();
        let name = self.find(node).await;
        if node.name().is_none() {
            let waited = &self.attempt.steps.role_wait;
            waited.send_modify(|it| *it += begun.elapsed());
        }
        name
    }

    async fn find(&self, node: &NodeRef) -> StepResult<NodeName> {
        match node {
            _ if node.is_isolated() => {
                let isolated = self.attempt.steps.isolated.clone();
                isolated.ok_or_else(|| StepError::mistake(NONE_ISOLATED))
            }
            _ if node.is_victim()
                && let Some(victim) = &self.attempt.steps.victim =>
            {
                Ok(victim.name.clone())
            }
            _ if let Some(role) = node.role() => self.resolve_role(role).await,
            NodeRef::Named(name) => Ok(self.cluster_with(name)?.node(name)?.name().clone()),
            NodeRef::Leader => {
                let leader = self.kv()?.leader(FOUND_WITHIN).await?;
                self.note_holder(LEADER, &leader)?;
                Ok(leader)
            }
            NodeRef::Follower => {
                let leader = self.kv()?.leader(FOUND_WITHIN).await?;
                let running = self.kv()?.running();
                let others = running.iter().filter(|node| *node.name() != leader);
                let follower = others
                    .min_by_key(|node| Some(node.name()) == self.attempt.steps.isolated.as_ref());
                follower.map(|node| node.name().clone()).ok_or_else(|| {
                    StepError::inconclusive(format!(
                        "there is no follower: only the leader {leader} is running"
                    ))
                })
            }
            NodeRef::FormerLeader => {
                let leader = self.kv()?.latest().leader;
                self.former(LEADER, async |node| Some(node) == leader).await
            }
        }
    }

    /// The node that was the leader when a step last named the leader, even if it still is.
    #[doc(hidden)]
    pub async fn last_named_leader(&self) -> StepResult<NodeName> {
        self.former(LEADER, async |_| false).await
    }

    /// The part of the step's time limit that its wait for a role has left.
    #[doc(hidden)]
    pub fn time_left(&self, within: Duration) -> StepResult<Duration> {
        let waited = *self.attempt.steps.role_wait.borrow();
        if waited < HELD_IF_FOUND_WITHIN {
            return Ok(within);
        }
        let waited = Duration::new(waited.as_secs(), waited.subsec_millis() * 1_000_000);
        within.checked_sub(waited).ok_or_else(|| {
            StepError::violation(format!(
                "the step has {within:?}, but it took {waited:?} until a node had its role"
            ))
        })
    }

    async fn resolve_role(&self, role: RoleRef<'_>) -> StepResult<NodeName> {
        let RoleRef { article, word } = role;
        let values = self.observations()?.values();
        let claim = |nodes| Claim::role(values.file(), word, nodes);
        let nodes = match article {
            Article::The => Quantifier::Exactly(1),
            Article::Any => Quantifier::AtLeast(1),
            Article::TheFormer => {
                let has_it = async |node| match claim(Quantifier::Node(node)) {
                    Some(mut claim) => values.watcher().prove(&mut claim).await.is_ok(),
                    None => false,
                };
                return self.former(word, has_it).await;
            }
        };
        let node = match claim(nodes) {
            Some(claim) => self.holder(values, claim).await?,
            None => self.of_kind(&word.parse()?, article)?,
        };
        if article == Article::The {
            self.note_holder(word, &node)?;
        }
        Ok(node)
    }

    async fn holder(&self, values: &NodeValues, mut claim: Claim) -> StepResult<NodeName> {
        let (goal, readings) = (claim.to_string(), claim.readings().to_vec());
        let seen = || values.watcher().describe(&readings);
        let wait = values.watcher().wait_until(&mut claim, FOUND_WITHIN);
        let waiter = self.waiter();
        let view = waiter.supervised(Needs::AnyNode, &goal, FOUND_WITHIN, seen, wait);
        let view = view.await??;
        Ok(claim.leader_in(&view).expect("a node has the role"))
    }

    /// The nodes of `kind`, in any state. Fails if there is none.
    #[doc(hidden)]
    pub fn nodes_of_kind(&self, kind: &KindName) -> StepResult<Vec<NodeName>> {
        let inventory = self.cluster()?.inventory().snapshot();
        let nodes = inventory.nodes();
        let nodes = nodes.filter(|node| node.kind.as_ref() == Some(kind));
        let names: Vec<NodeName> = nodes.map(|node| node.name().clone()).collect();
        if names.is_empty() {
            return Err(StepError::mistake(format!(
                "the cluster has no {kind} node"
            )));
        }
        Ok(names)
    }

    /// The only node of `kind`, or the first running one.
    fn of_kind(&self, kind: &KindName, article: Article) -> StepResult<NodeName> {
        let (cluster, mut nodes) = (self.cluster()?, self.nodes_of_kind(kind)?);
        if article == Article::Any {
            nodes.retain(|name| cluster.node(name).is_ok_and(|it| it.state.is_running()));
            nodes.truncate(1);
        }
        match &nodes[..] {
            [node] => Ok(node.clone()),
            [] => Err(StepError::inconclusive(format!(
                "no {kind} node is running"
            ))),
            several => Err(StepError::mistake(format!(
                "the cluster has {} {kind} nodes; write `a {kind} node`, or name one",
                several.len()
            ))),
        }
    }

    fn note_holder(&self, role: &str, node: &NodeName) -> StepResult {
        let node = self.cluster()?.node(node)?;
        let mut holders = self.holders()?;
        let earlier = holders.remove(role).and_then(|(last, earlier)| {
            let is_other = last.name() != node.name();
            is_other.then(|| last.name().clone()).or(earlier)
        });
        holders.insert(role.to_owned(), (node, earlier));
        Ok(())
    }

    /// The last node that a step named by `role`; the one before it if that `has_it` still, and was not restarted.
    async fn former(
        &self,
        role: &str,
        has_it: impl AsyncFnOnce(NodeName) -> bool,
    ) -> StepResult<NodeName> {
        let holders = self.holders()?.get(role).cloned();
        let (last, earlier) = holders.ok_or_else(|| {
            StepError::mistake(format!(
                "there is no former {role}: no earlier step named the {role}"
            ))
        })?;
        let now = self.cluster()?.node(last.name())?;
        let is_untouched = now.state.is_running()
            && now.incarnation == last.incarnation
            && self.attempt.steps.isolated.as_ref() != Some(now.name());
        match earlier {
            Some(earlier) if is_untouched && has_it(now.name().clone()).await => Ok(earlier),
            _ => Ok(now.name().clone()),
        }
    }

    fn holders(&self) -> StepResult<MutexGuard<'_, BTreeMap<String, LastHolders>>> {
        Ok(self.session::<Holders>("role")?.0.lock())
    }
}

impl NodesRef {
    /// The quantifier, with a role as the node that has it now.
    pub async fn resolve(&self, world: &TrellisWorld) -> StepResult<Quantifier> {
        match self.node() {
            Some(node) => Ok(Quantifier::Node(world.resolve(&node).await?)),
            None => self.quantifier().map_err(StepError::mistake),
        }
    }
}
