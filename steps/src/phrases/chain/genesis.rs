//! Genesis: phrases that configure the chain before the first node starts.

use std::time::Duration;

use cucumber::{gherkin::Step, given, when};
use trellis_domain::NodeName;
use trellis_sessions::{
    StepError, StepResult,
    chain::{ChainApp, ChainOptions, FeeSponsor, WalletResource},
};

use crate::{
    phrase::{
        ChainEffect, Effect, OwnEffect, StepArguments, Topic, Within, cell, declare, rows_of,
    },
    world::TrellisWorld,
};

const RESOURCES: [&str; 3] = ["account_index", "token_count", "token_amount"];
const GROUPS: [&str; 2] = ["group_name", "node_name"];

declare! {
    Topic::Chains.phrase();
    "I have a devnet cluster with capacity of {int} nodes" =>
        effects(|step| Ok(vec![Effect::Capacity(step.get(0)?)]))
        .also(joins_existing),
    "we join an external network" => also(joins_existing),
    "the genesis block has the following wallet resources:" =>
        also(|step| sets(resources(step)?, |options, more| options.resources.extend(more)))
        .example("| account_index | token_count | token_amount |\n| 1             | 4           | 1000         |"),
    "we have a sponsored genesis fee account with {int} tokens of {int} value each" => also(|step| {
        let sponsor = FeeSponsor { tokens: step.get(0)?, value: step.get(1)? };
        sets(sponsor, |options, sponsor| options.sponsor = Some(sponsor))
    }),
    "the first {int} nodes are declared as blend providers" =>
        also(|step| sets(step.get(0)?, |options, count| options.blend_providers = Some(count))),
    "no nodes are declared as blend providers" => also(|_| sets(None, |options, none| options.blend_providers = none)),
    "the chain starts {int} seconds from now" =>
        also(|step| sets(seconds(step)?, |options, delay| options.begins_in = Some(delay.min(Duration::from_hours(24))))),
    "we use IBD peers" => also(uses_ibd),
    "I have IBD peers:" =>
        effects(|step| ibd_peers(step).map(|_| Vec::new()))
        .also(uses_ibd)
        .example("| ibd_peer |\n| NODE_1   |"),
    "I have initial peers:" =>
        effects(|step| rows_of(step, ["initial_peer"]).map(|_| Vec::new()))
        .example("| initial_peer |\n| env(PEER)    |"),
    "all peers must be mode online after startup in {duration}",
    "I have deployment config override {string} as {string}" => effects(|step| {
        Ok(vec![Effect::OverridesDeployment(step.get(0)?, step.get(1)?)])
    }),
    "the cluster uses cryptarchia security parameter {int}" =>
        also(|step| sets(step.get(0)?, |options, k| options.security_parameter = Some(k))),
    "the cluster uses prolonged bootstrap period of {int} seconds" =>
        also(|step| sets(seconds(step)?, |options, period| options.prolonged_bootstrap = Some(period))),
    "we will have distinct node groups to query wallet balances:" =>
        effects(|step| groups(step).map(|_| Vec::new()))
        .example("| group_name | node_name |\n| left       | NODE_1    |"),
}

/// The effect of a step that sets an option to `value`.
#[expect(clippy::unnecessary_wraps, reason = "declarations return it")]
fn sets<T: 'static>(value: T, set: fn(&mut ChainOptions, T)) -> Result<OwnEffect, String> {
    Ok(ChainEffect::Sets(Box::new(move |options| set(options, value))).into())
}

fn uses_ibd(_: &StepArguments) -> Result<OwnEffect, String> {
    sets(true, |options, uses| options.uses_ibd = uses)
}

fn joins_existing(_: &StepArguments) -> Result<OwnEffect, String> {
    sets(true, |options, joins| options.joins_existing = joins)
}

fn seconds(step: &StepArguments) -> Result<Duration, String> {
    step.get(0).map(Duration::from_secs)
}

fn resources(step: &Step) -> Result<Vec<WalletResource>, String> {
    let resource = |[account, count, amount]: &[String; 3]| {
        Ok(WalletResource {
            account_index: cell(RESOURCES[0], account)?,
            token_count: cell(RESOURCES[1], count)?,
            token_amount: cell(RESOURCES[2], amount)?,
        })
    };
    rows_of(step, RESOURCES)?.iter().map(resource).collect()
}

fn ibd_peers(step: &Step) -> Result<Vec<NodeName>, String> {
    let rows = rows_of(step, ["ibd_peer"])?;
    rows.iter().map(|[peer]| cell("ibd_peer", peer)).collect()
}

fn groups(step: &Step) -> Result<Vec<(String, NodeName)>, String> {
    let row = |[group, node]: &[String; 2]| Ok((group.clone(), cell(GROUPS[1], node)?));
    rows_of(step, GROUPS)?.iter().map(row).collect()
}

/// Declares a cluster, and starts no node, as `I have a cluster with capacity of {int} nodes` does. The nodes join an existing chain, for which no genesis is made. Peers outside the cluster are those of `I have initial peers:`.
#[given(expr = "I have a devnet cluster with capacity of {int} nodes")]
async fn devnet(world: &mut TrellisWorld, nodes: usize) -> StepResult {
    world.replace_cluster().await?;
    let draft = world.draft()?;
    draft.capacity = Some(nodes);
    draft.only_named_peers = true;
    draft.chain.joins_existing = true;
    Ok(())
}

/// Makes the nodes join an existing chain: the deployment settings, such as the genesis, are not generated. If nodes of the application serve them, they are fetched from the public peers and external nodes of the scenario.
#[given(expr = "we join an external network")]
fn join_external(world: &mut TrellisWorld) -> StepResult {
    world.draft()?.chain.joins_existing = true;
    Ok(())
}

/// Adds outputs to the genesis block, in a table with the columns `account_index`, `token_count` and `token_amount`: the number of the account, the number of outputs, and the value of each. An account may have several rows. Must come before the first node.
#[given(expr = "the genesis block has the following wallet resources:")]
fn genesis_resources(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let resources = resources(step).map_err(StepError::mistake)?;
    world.draft()?.chain.resources.extend(resources);
    Ok(())
}

/// Adds an account to the genesis block that pays the fees of all transactions of the scenario. Must come before the first node.
#[given(expr = "we have a sponsored genesis fee account with {int} tokens of {int} value each")]
fn sponsor(world: &mut TrellisWorld, tokens: u64, value: u64) -> StepResult {
    world.draft()?.chain.sponsor = Some(FeeSponsor { tokens, value });
    Ok(())
}

/// Declares the first nodes as providers of the Blend service in the genesis block. An application without Blend accepts it, and says that it has no effect. Must come before the first node.
#[given(expr = "the first {int} nodes are declared as blend providers")]
fn blend_providers(world: &mut TrellisWorld, count: usize) -> StepResult {
    declare_blend(world, count)
}

/// Declares no node as a provider of the Blend service; as `the first {int} nodes are declared as blend providers`.
#[given(expr = "no nodes are declared as blend providers")]
fn no_blend_providers(world: &mut TrellisWorld) -> StepResult {
    declare_blend(world, 0)
}

fn declare_blend(world: &mut TrellisWorld, providers: usize) -> StepResult {
    world.draft()?.chain.blend_providers = Some(providers);
    let app = world.app()?;
    if !app.chain().is_some_and(ChainApp::has_blend) {
        let why = format!("{} has no Blend service", app.name());
        world.no_effect("the declaration of Blend providers", &why);
    }
    Ok(())
}

/// Sets the genesis time to this many seconds after the start of the first node; no block is made before. Must come before the first node.
#[when(expr = "the chain starts {int} seconds from now")]
fn begins(world: &mut TrellisWorld, seconds: u64) -> StepResult {
    world.draft()?.chain.begins_in = Some(Duration::from_secs(seconds));
    Ok(())
}

/// Makes every node download the chain before it takes part (initial block download); otherwise no node has IBD peers, even if it starts late. They download from the nodes of `I have IBD peers:`, or from all their peers without that phrase. Must come before the first node.
#[given(expr = "we use IBD peers")]
fn use_ibd_peers(world: &mut TrellisWorld) -> StepResult {
    world.draft()?.chain.uses_ibd = true;
    Ok(())
}

/// Makes every node download the chain from these nodes before it takes part, in a table with the column `ibd_peer`: names of nodes, of which only its peers count, or peer ids of Logos nodes. There may be several tables. Must come before the first node.
#[given(expr = "I have IBD peers:")]
fn have_ibd_peers(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let peers = ibd_peers(step).map_err(StepError::mistake)?;
    let options = &mut world.draft()?.chain;
    options.uses_ibd = true;
    options.ibd_peers.extend(peers);
    Ok(())
}

/// Adds peers outside the cluster, in a table with the column `initial_peer`: addresses in the form of the application, such as a multiaddr, or `env(NAME)` for a variable. Must come before the first node.
#[given(expr = "I have initial peers:")]
fn initial_peers(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let rows = rows_of(step, ["initial_peer"]).map_err(StepError::mistake)?;
    let settings = &world.suite.settings;
    let peers = rows.iter().map(|[peer]| settings.cell(peer));
    let peers = peers.map(|peer| Ok(peer?.text().to_owned()));
    let peers: Vec<String> = peers.collect::<StepResult<_>>()?;
    world.draft()?.chain.initial_peers.extend(peers);
    Ok(())
}

/// Makes each later start of a node wait until it is online, within this time. A start in the background does not wait, but fails the scenario at its end. Without this phrase a node counts as started when it answers.
#[given(expr = "all peers must be mode online after startup in {duration}")]
fn must_be_online(world: &mut TrellisWorld, within: Within) {
    world.draft.online_within = Some(*within);
}

/// Sets a YAML value at a dotted path of the deployment settings, which all nodes share, such as the genesis. Numbers in the path index lists. An unknown path is refused, with the nearest known one. Must come before the first node.
#[given(expr = "I have deployment config override {string} as {string}")]
fn deployment_override(world: &mut TrellisWorld, path: String, value: String) -> StepResult {
    let overrides = &mut world.draft()?.chain.deployment_overrides;
    overrides.insert(path, value);
    Ok(())
}

/// Sets k: a block with this many blocks above it is final. Must come before the first node.
#[given(expr = "the cluster uses cryptarchia security parameter {int}")]
fn security_parameter(world: &mut TrellisWorld, k: u32) -> StepResult {
    world.draft()?.chain.security_parameter = Some(k);
    Ok(())
}

/// Sets how long a node waits after its initial download before it takes part. Must come before the first node.
#[given(expr = "the cluster uses prolonged bootstrap period of {int} seconds")]
fn prolonged_bootstrap(world: &mut TrellisWorld, seconds: u64) -> StepResult {
    world.draft()?.chain.prolonged_bootstrap = Some(Duration::from_secs(seconds));
    Ok(())
}

/// Defines groups of nodes, in a table with the columns `group_name` and `node_name`. A wallet is read from the chain that a majority of its node's group has.
#[given(expr = "we will have distinct node groups to query wallet balances:")]
fn node_groups(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let groups = groups(step).map_err(StepError::mistake)?;
    world.with_wallets(|wallets| {
        for (group, node) in groups {
            wallets.add_to_group(group, node);
        }
    });
    Ok(())
}
