//! Steps for foreign clusters: nodes that the scenario did not start, and that a run must not affect.
//!
//! Another run owns them, so neither the scenario nor a harness run in it can find or remove them.

mod cluster;

use std::{collections::BTreeMap, fmt::Write as _, fs, path::Path, sync::LazyLock};

use cucumber::{given, then, when};
use trellis_domain::{AttachSpec, ExternalNode, NodeName, Secret};
use trellis_harness::{
    effects,
    phrase::{Count, Effect, NodeRef, foreign_names},
    world::{Extension, TrellisWorld},
};
use trellis_macros::async_trait;
use trellis_scenario::chain::ChainSession;
use trellis_sessions::{StepError, StepResult};

use self::cluster::{ForeignCluster, ForeignNode, height_step};
use super::self_test;
use crate::{
    chain_faucet::RunningFaucet,
    falsify::{Falsification, FalsifyingProxy},
    signals::Signals,
};

/// The variable with the secret of foreign nodes, for harness runs.
const TOKEN: &str = "THEIRS_TOKEN";

effects! {
    "{count} foreign node(s)" => |step| Ok(vec![Effect::Foreign(step.get(0)?)]),
    "{count} foreign node(s) protected by a token" => |step| Ok(vec![Effect::Foreign(step.get(0)?)]),
    "the foreign nodes are external nodes of this scenario" => |_| Ok(vec![Effect::BorrowsForeign(None)]),
    "the foreign nodes are attached through {string}" => |step| {
        Ok(vec![Effect::BorrowsForeign(Some(step.get(0)?))])
    },
    "{node} reports {int} blocks too many" => |step| {
        Ok(vec![Effect::MentionsAny(step.get(0)?)])
    },
    "the owner of {node} starts it again" => |step| Ok(vec![Effect::MentionsAny(step.get(0)?)]),
    "{node} serves forged headers" => |step| Ok(vec![Effect::MentionsAny(step.get(0)?)]),
}

/// The token or password of protected foreign nodes, random for each process.
pub fn secret() -> Secret {
    static SECRET: LazyLock<String> =
        LazyLock::new(|| format!("{:016x}{:016x}", fastrand::u64(..), fastrand::u64(..)));
    Secret::from(SECRET.clone())
}

/// The foreign clusters of a scenario.
#[derive(Default)]
pub(super) struct ForeignClusters {
    clusters: Vec<ForeignCluster>,
    faucet: Option<RunningFaucet>,
}

#[async_trait]
impl Extension for ForeignClusters {
    async fn release(self: Box<Self>) {
        for mut cluster in self.clusters {
            if let Err(error) = cluster.world.release().await {
                tracing::warn!(%error, "a foreign cluster was not released");
            }
        }
    }
}

impl ForeignClusters {
    fn all(world: &mut TrellisWorld) -> StepResult<&mut Self> {
        let foreign = world.extension_mut::<Self>();
        if foreign.clusters.is_empty() {
            return Err(StepError::new(
                "there are no foreign nodes; add the step `3 foreign nodes`",
            ));
        }
        Ok(foreign)
    }

    fn nodes(&self) -> impl Iterator<Item = &ForeignNode> {
        self.clusters.iter().flat_map(|cluster| &cluster.nodes)
    }

    fn external(&self) -> Vec<ExternalNode> {
        let clusters = self.clusters.iter();
        clusters.flat_map(ForeignCluster::external).collect()
    }

    /// Variables for harness runs: `THEIRS_1_URL`, `THEIRS_1_PEER`, `THEIRS_1_USER`, `THEIRS_1_PASSWORD` and so on, `THEIRS_TOKEN`, and those of a faucet.
    pub(super) fn variables(world: &TrellisWorld) -> StepResult<BTreeMap<String, Secret>> {
        let mut variables = BTreeMap::from([(TOKEN.to_owned(), secret())]);
        let Some(foreign) = world.extension::<Self>() else {
            return Ok(variables);
        };
        let mut set = |name: String, value: String| variables.insert(name, Secret::from(value));
        for cluster in &foreign.clusters {
            let deployment = cluster.world.chain().map(ChainSession::deployment);
            for node in &cluster.nodes {
                let name = node.handle.name();
                set(format!("{name}_URL"), node.url());
                set(
                    format!("{name}_USER"),
                    trellis::systems::bitcoin::USER.to_owned(),
                );
                set(format!("{name}_PASSWORD"), secret().expose().to_owned());
                if let Ok(deployment) = &deployment {
                    set(
                        format!("{name}_PEER"),
                        deployment.peer_address(&node.handle)?,
                    );
                }
            }
        }
        if let Some(faucet) = &foreign.faucet {
            variables.extend(faucet.variables());
        }
        Ok(variables)
    }

    /// Kills the node `name` if it is foreign; returns whether it is.
    pub(super) async fn kill(&mut self, name: &NodeName) -> StepResult<bool> {
        for cluster in &mut self.clusters {
            if cluster.node(name).is_some() {
                cluster.world.run(&format!("When I kill {name}")).await?;
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Starts a cluster of the scenario's application that belongs to another run. The nodes are called `THEIRS_1`, `THEIRS_2` and so on, also over several clusters; harness runs find their addresses in the variables `THEIRS_1_URL` and so on. They are not part of the scenario's own cluster.
#[given(expr = "{count} foreign node(s)")]
async fn start(world: &mut TrellisWorld, count: Count) -> StepResult {
    start_cluster(world, *count, false).await
}

/// Like the phrase without a token, but the nodes require one, which harness runs find in the variable `THEIRS_TOKEN`.
#[given(expr = "{count} foreign node(s) protected by a token")]
async fn start_with_token(world: &mut TrellisWorld, count: Count) -> StepResult {
    start_cluster(world, *count, true).await
}

async fn start_cluster(world: &mut TrellisWorld, count: usize, requires_token: bool) -> StepResult {
    let present = world.extension_mut::<ForeignClusters>().nodes().count();
    let names: Vec<NodeName> = foreign_names(present, count).collect();
    let started = ForeignCluster::start(world, &names, requires_token);
    let cluster = world.interruptible(started).await??;
    world
        .extension_mut::<ForeignClusters>()
        .clusters
        .push(cluster);
    Ok(())
}

/// Lists the foreign nodes as external nodes. Must come before the cluster.
#[then(expr = "the foreign nodes are external nodes of this scenario")]
fn list(world: &mut TrellisWorld) -> StepResult {
    let nodes = ForeignClusters::all(world)?.external();
    world.draft()?.external.extend(nodes);
    Ok(())
}

/// Attaches the scenario to the foreign cluster through an attach provider: `static` or `signals`. Must come before the cluster.
#[then(expr = "the foreign nodes are attached through {string}")]
fn attach(world: &mut TrellisWorld, provider: String) -> StepResult {
    let listing = world.folder().join("foreign-nodes.yaml");
    let foreign = ForeignClusters::all(world)?;
    let nodes = foreign.external();
    let cluster = match provider.as_str() {
        "static" => {
            write_listing(&listing, &nodes)?;
            listing.display().to_string()
        }
        "signals" => {
            let instances = foreign.nodes().filter_map(|node| {
                let pid = node.handle.instance.as_deref()?.strip_prefix("pid ")?;
                Some((node.handle.name().clone(), pid.parse().ok()?))
            });
            let instances = instances.collect();
            Signals.learn(&listing.display().to_string(), nodes, instances);
            listing.display().to_string()
        }
        other => return Err(StepError::new(format!("{other} cannot find foreign nodes"))),
    };
    world.draft()?.attach = Some(AttachSpec { provider, cluster });
    Ok(())
}

/// Writes a listing for the attach provider `static`.
fn write_listing(file: &Path, nodes: &[ExternalNode]) -> StepResult {
    let lines = nodes.iter().filter_map(|node| {
        let url = node.endpoints.first()?.url().expose().clone();
        Some(format!("- {{ name: {}, url: '{url}' }}\n", node.name))
    });
    let text: String = lines.collect();
    Ok(fs::write(file, format!("nodes:\n{text}"))?)
}

/// Starts a faucet of the foreign chain. Harness runs find its address in `THEIRS_FAUCET_URL`, its credentials in `THEIRS_FAUCET_USER` and `THEIRS_FAUCET_PASSWORD`, and an address without authentication in `THEIRS_OPEN_FAUCET_URL`.
#[given(expr = "a foreign faucet")]
async fn faucet(world: &mut TrellisWorld) -> StepResult {
    let foreign = ForeignClusters::all(world)?;
    let node = foreign.nodes().next().map(ForeignNode::url);
    let node = node.expect("there is a foreign node");
    foreign.faucet = Some(RunningFaucet::start(&node).await?);
    Ok(())
}

/// Makes the first and the second half of the foreign nodes refuse each other as peers, so that each half builds its own chain.
#[then(expr = "the foreign nodes are split in two")]
async fn split(world: &mut TrellisWorld) -> StepResult {
    for cluster in &mut ForeignClusters::all(world)?.clusters {
        let half = cluster.nodes.len() / 2;
        let mut refuse =
            "When these nodes and the others refuse each other as peers:\n| node_name |\n"
                .to_owned();
        for node in &cluster.nodes[..half] {
            writeln!(refuse, "| {} |", node.handle.name())?;
        }
        cluster.world.run(&refuse).await?;
    }
    Ok(())
}

/// Waits until the foreign nodes have ten blocks, and stops them from making more. They keep answering.
#[given(expr = "the foreign nodes make no more blocks")]
async fn halt(world: &mut TrellisWorld) -> StepResult {
    for cluster in &mut ForeignClusters::all(world)?.clusters {
        cluster.world.run(&height_step(10)).await?;
        cluster.restart_with(&[("leads", "false")]).await?;
    }
    Ok(())
}

/// Waits until the foreign nodes have thirty blocks, and makes them serve blocks to their peers slowly.
#[given(expr = "the foreign nodes serve blocks slowly")]
async fn slow_down(world: &mut TrellisWorld) -> StepResult {
    for cluster in &mut ForeignClusters::all(world)?.clusters {
        cluster.world.run(&height_step(30)).await?;
        // Faster than blocks are made, and slow enough to be watched.
        let slow = [("serve_blocks_max", "4"), ("serve_after_ms", "400")];
        cluster.restart_with(&slow).await?;
    }
    Ok(())
}

/// Starts a foreign node that was killed, without the knowledge of the scenario's cluster.
#[when(expr = "the owner of {node} starts it again")]
async fn start_again(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = node.named()?;
    for cluster in &mut ForeignClusters::all(world)?.clusters {
        if cluster.node(&name).is_some() {
            return cluster.world.run(&format!("When I start {name}")).await;
        }
    }
    Err(StepError::new(format!("{name} is not a foreign node")))
}

/// Makes a foreign node report a false height. Its variable contains the address of a falsifying proxy from now on.
#[when(expr = "{node} reports {int} blocks too many")]
async fn report_false_height(world: &mut TrellisWorld, node: NodeRef, blocks: u64) -> StepResult {
    falsify(world, &node, Falsification::HigherBy(blocks)).await
}

/// Makes a foreign node serve headers that do not match their ids, on chains where that can be checked. Its variable contains the address of a falsifying proxy from now on.
#[when(expr = "{node} serves forged headers")]
async fn forge(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    falsify(world, &node, Falsification::ForgedHeaders).await
}

async fn falsify(
    world: &mut TrellisWorld,
    node: &NodeRef,
    falsification: Falsification,
) -> StepResult {
    let name = node.named()?;
    let clusters = &mut ForeignClusters::all(world)?.clusters;
    let node = clusters.iter_mut().find_map(|cluster| cluster.node(&name));
    let node = node.ok_or_else(|| StepError::new(format!("{name} is not a foreign node")))?;
    node.proxy = Some(FalsifyingProxy::start(node.url(), falsification).await?);
    Ok(())
}

/// Checks that each foreign node still has its process, its data and an open connection from the start. Killed nodes are ignored.
#[given(expr = "the foreign nodes were not affected")]
async fn not_affected(world: &mut TrellisWorld) -> StepResult {
    for cluster in &mut ForeignClusters::all(world)?.clusters {
        cluster.check_unaffected().await?;
    }
    Ok(())
}

/// Checks that neither the files of the harness run nor its output contain the token of the foreign nodes. Fails if there are no files.
#[then(expr = "no file of the harness run contains the token")]
fn no_token_left(world: &mut TrellisWorld) -> StepResult {
    let written = self_test::written(world)?;
    if written.len() < 2 {
        return Err(StepError::new("the harness left no files"));
    }
    self_test::check_absent(&written, secret().expose())
}
