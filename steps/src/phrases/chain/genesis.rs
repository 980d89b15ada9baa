//! Genesis: These steps configure the chain before its first node starts.

use std::time::Duration;

use cucumber::gherkin::Step;
use trellis_domain::NodeName;
use trellis_harness::{
    phrase::{
        ChainEffect::{self, Sets},
        ChainOption, Declaration,
        Effect::{Capacity, OverridesDeployment},
        Topic, Within, cell, rows_of,
    },
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_sessions::{
    StepError, StepResult,
    chain::{ChainApp, FeeSponsor, WalletResource},
};

const RESOURCES: [&str; 3] = ["account_index", "token_count", "token_amount"];
const GROUPS: [&str; 2] = ["group_name", "node_name"];

const PHRASE: Declaration = Topic::Chains.phrase();

fn begins_in(delay: Duration) -> ChainEffect {
    Sets(ChainOption::BeginsIn(delay.min(Duration::from_hours(24))))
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

/// Declares a cluster whose nodes join an existing chain, without starting any node.
/// It works like `I have a cluster with capacity of {int} nodes`, but Trellis creates no genesis block.
/// List the peers outside the cluster with `I have initial peers:`.
///
/// ```gherkin
/// Given I have a devnet cluster with capacity of 2 nodes
/// And I have initial peers:
///   | initial_peer      |
///   | env(PEER_ADDRESS) |
/// When I start NODE_1
/// ```
#[phrase(effect = Capacity(nodes), effect = Sets(ChainOption::JoinsExisting))]
#[given(expr = "I have a devnet cluster with capacity of {int} nodes")]
async fn devnet(world: &mut TrellisWorld, nodes: usize) -> StepResult {
    world.replace_cluster().await?;
    let draft = world.draft()?;
    draft.capacity = Some(nodes);
    draft.only_named_peers = true;
    draft.chain.joins_existing = true;
    Ok(())
}

/// Makes the nodes join an existing chain, so Trellis does not generate deployment settings such as the genesis block.
/// If nodes of the application serve these settings, Trellis fetches them from the public peers and external nodes of the scenario.
///
/// ```gherkin
/// Given we join an external network
/// And I have initial peers:
///   | initial_peer      |
///   | env(PEER_ADDRESS) |
/// And a cluster of 1 node
/// ```
#[phrase(effect = Sets(ChainOption::JoinsExisting))]
#[given(expr = "we join an external network")]
fn join_external(world: &mut TrellisWorld) -> StepResult {
    world.draft()?.chain.joins_existing = true;
    Ok(())
}

/// Gives accounts their initial funds in the genesis block.
/// Each row gives the account `account_index` as many outputs as `token_count` says, each worth `token_amount`.
/// An account may have several rows.
/// Write this step before the first node starts.
///
/// ```gherkin
/// Given the genesis block has the following wallet resources:
///   | account_index | token_count | token_amount |
///   | 1             | 10          | 1000         |
///   | 2             | 1           | 500          |
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = Sets(ChainOption::Resources(resources(step)?)))]
#[given(expr = "the genesis block has the following wallet resources:")]
fn genesis_resources(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let resources = resources(step).map_err(StepError::mistake)?;
    world.draft()?.chain.resources.extend(resources);
    Ok(())
}

/// Adds an account to the genesis block that pays the fees of all transactions in the scenario.
/// Write this step before the first node starts.
///
/// ```gherkin
/// Given we have a sponsored genesis fee account with 10 tokens of 10000 value each
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = Sets(ChainOption::Sponsor(FeeSponsor { tokens, value })))]
#[given(expr = "we have a sponsored genesis fee account with {int} tokens of {int} value each")]
fn sponsor(world: &mut TrellisWorld, tokens: u64, value: u64) -> StepResult {
    world.draft()?.chain.sponsor = Some(FeeSponsor { tokens, value });
    Ok(())
}

/// Declares the first nodes as providers of the Blend service in the genesis block.
/// If the application has no Blend service, Trellis notes that the step has no effect.
/// Write this step before the first node starts.
///
/// ```gherkin
/// Given the first 2 nodes are declared as blend providers
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = Sets(ChainOption::BlendProviders(Some(count))))]
#[given(expr = "the first {int} nodes are declared as blend providers")]
fn blend_providers(world: &mut TrellisWorld, count: usize) -> StepResult {
    declare_blend(world, count)
}

/// Creates the genesis block without any provider of the Blend service.
/// If the application has no Blend service, Trellis notes that the step has no effect.
/// Write this step before the first node starts.
///
/// ```gherkin
/// Given no nodes are declared as blend providers
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = Sets(ChainOption::BlendProviders(None)))]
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

/// Sets the genesis time to this many seconds after the start of the first node.
/// No block is made before that time.
/// Write this step before the first node starts.
///
/// ```gherkin
/// Given the chain starts 20 seconds from now
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = begins_in(Duration::from_secs(seconds)))]
#[when(expr = "the chain starts {int} seconds from now")]
fn begins(world: &mut TrellisWorld, seconds: u64) -> StepResult {
    world.draft()?.chain.begins_in = Some(Duration::from_secs(seconds));
    Ok(())
}

/// Makes every node download the chain before it takes part, which is called initial block download (IBD).
/// A node downloads from all its peers, unless `I have IBD peers:` names some.
/// Without either step, no node has IBD peers, even if it starts late.
/// Write this step before the first node starts.
///
/// ```gherkin
/// Given we use IBD peers
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = Sets(ChainOption::UsesIbd))]
#[given(expr = "we use IBD peers")]
fn use_ibd_peers(world: &mut TrellisWorld) -> StepResult {
    world.draft()?.chain.uses_ibd = true;
    Ok(())
}

/// Makes every node download the chain from these peers before it takes part.
/// Each row has the name of a node, or the peer id of a Logos node.
/// A node uses a name only if that node is one of its peers.
/// You can write this step several times, but only before the first node starts.
///
/// ```gherkin
/// Given I have IBD peers:
///   | ibd_peer |
///   | NODE_1   |
/// And a cluster of 3 nodes
/// ```
#[phrase(check = ibd_peers(step), effect = Sets(ChainOption::UsesIbd))]
#[given(expr = "I have IBD peers:")]
fn have_ibd_peers(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let peers = ibd_peers(step).map_err(StepError::mistake)?;
    let options = &mut world.draft()?.chain;
    options.uses_ibd = true;
    options.ibd_peers.extend(peers);
    Ok(())
}

/// Gives the nodes peers outside the cluster.
/// Write each address in the form that the application uses, such as a multiaddr, or as `env(NAME)` to read an environment variable.
/// Write this step before the first node starts.
///
/// ```gherkin
/// Given we join an external network
/// And I have initial peers:
///   | initial_peer      |
///   | env(PEER_ADDRESS) |
/// And a cluster of 1 node
/// ```
#[phrase(check = rows_of(step, ["initial_peer"]))]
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

/// Makes each later start of a node wait until the node is online, with this timeout.
/// Without this step, a node counts as started as soon as it responds.
/// A start in the background does not wait, but if that node misses the timeout, the scenario fails at its end.
///
/// ```gherkin
/// When all peers must be mode online after startup in 60 seconds
/// And I start peer NODE_4 connected to NODE_1
/// ```
#[phrase]
#[given(expr = "all peers must be mode online after startup in {duration}")]
fn must_be_online(world: &mut TrellisWorld, within: Within) {
    world.draft.online_within = Some(*within);
}

/// Changes one of the deployment settings that all nodes share, such as those of the genesis block.
/// The first argument is a dotted path, in which a number selects an item of a list, and the second is a YAML value.
/// If the path is unknown, Trellis refuses it and suggests the nearest known path.
/// Write this step before the first node starts.
///
/// ```gherkin
/// Given I have deployment config override "block_time_ms" as "500"
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = OverridesDeployment(path, value))]
#[given(expr = "I have deployment config override {string} as {string}")]
fn deployment_override(world: &mut TrellisWorld, path: String, value: String) -> StepResult {
    let overrides = &mut world.draft()?.chain.deployment_overrides;
    overrides.insert(path, value);
    Ok(())
}

/// Sets the security parameter k, so that a block is final once it has this many blocks above it.
/// Write this step before the first node starts.
///
/// ```gherkin
/// Given the cluster uses cryptarchia security parameter 5
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = Sets(ChainOption::SecurityParameter(k)))]
#[given(expr = "the cluster uses cryptarchia security parameter {int}")]
fn security_parameter(world: &mut TrellisWorld, k: u32) -> StepResult {
    world.draft()?.chain.security_parameter = Some(k);
    Ok(())
}

/// Sets how long a node waits after its initial download before it takes part.
/// Write this step before the first node starts.
///
/// ```gherkin
/// Given the cluster uses prolonged bootstrap period of 10 seconds
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = Sets(ChainOption::ProlongedBootstrap(Duration::from_secs(seconds))))]
#[given(expr = "the cluster uses prolonged bootstrap period of {int} seconds")]
fn prolonged_bootstrap(world: &mut TrellisWorld, seconds: u64) -> StepResult {
    world.draft()?.chain.prolonged_bootstrap = Some(Duration::from_secs(seconds));
    Ok(())
}

/// Divides the nodes into groups that may be on different chains.
/// Trellis then reads a wallet from the chain of the majority in the group of the wallet's node.
///
/// ```gherkin
/// Given we will have distinct node groups to query wallet balances:
///   | group_name | node_name |
///   | left       | NODE_1    |
///   | right      | NODE_2    |
/// And a cluster of 2 nodes
/// ```
#[phrase(check = groups(step))]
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
