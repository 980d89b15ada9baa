//! Public chains: These steps give the cluster a public chain to follow.

mod rough;
mod synced;

use std::sync::Arc;

use cucumber::gherkin::Step;
use trellis_chain::sync::SYNCED_WITHIN;
use trellis_domain::{Credential, Endpoint, ExternalNode, NodeName};
use trellis_harness::{
    phrase::{ChainEffect, Count, Declaration, Topic, Within, peer_name, rows_of},
    world::{Extension, TrellisWorld},
};
use trellis_macros::phrase;
use trellis_sessions::{StepError, StepResult, chain::has_same_place};

use self::rough::RoughPeers;

const PEERS: [&str; 3] = ["public_cryptarchia_endpoint", "username", "password"];
const TWO_CHAINS: &str = "the scenario already has a public chain; use either one local public chain or a list of public peers";
/// The limit of a local public chain, whose nodes are outside the node budget.
const LOCAL_NODES_MAX: usize = 9;

const PHRASE: Declaration = Topic::Chains.phrase();

/// Keeps the proxies before rough peers running.
#[derive(Debug, Default)]
struct Proxies(Option<RoughPeers>);

impl Extension for Proxies {}

/// Lists the nodes of the public chain that your nodes are compared with.
/// The step works for any chain, although it is named after Cryptarchia, the consensus protocol of Logos.
/// Leave both credentials empty for an open endpoint.
/// Write `env(NAME)` to read an environment variable, which is required for a password.
/// It can also be a part of an address, as in `https://rpc.example/v3/env(KEY)`.
///
/// ```gherkin
/// Given we join an external network
/// And I have public cryptarchia endpoint peers:
///   | public_cryptarchia_endpoint | username | password |
///   | env(PUBLIC_URL)             |          |          |
/// And a cluster of 1 node
/// ```
#[phrase(check = rows_of(step, PEERS))]
#[given(expr = "I have public cryptarchia endpoint peers:")]
fn public_peers(world: &mut TrellisWorld, step: &Step) -> StepResult {
    if world.public_chain.is_some() {
        return Err(StepError::mistake(TWO_CHAINS));
    }
    let rows = rows_of(step, PEERS).map_err(StepError::mistake)?;
    for row in rows {
        let number = world.draft.public_peers.len() + 1;
        let peer = public_peer(world, number, &row)?;
        let listed = &mut world.draft.public_peers;
        reject_duplicate(listed, &peer)?;
        listed.push(peer);
    }
    world.update_public_peers()
}

/// Starts a local stand-in for a public chain, which the nodes of the scenario then join.
/// It has at most 9 nodes of the application, named `PUBLIC_1` and so on, which are not part of the cluster.
/// They become the public peers and the initial peers of the scenario.
///
/// The step mines the given number of blocks (at least 3), or waits up to 5 minutes for them, and the chain keeps growing afterwards.
/// Write it after the steps about the genesis block, and before the cluster starts.
///
/// ```gherkin
/// Given a local public chain of 3 nodes with 20 blocks
/// And a cluster of 1 node
/// ```
#[phrase(check = check_size(count, blocks), effect = ChainEffect::StartsPublicChain(*count))]
#[given(expr = "a local public chain of {count} node(s) with {int} blocks")]
async fn local_public_chain(world: &mut TrellisWorld, count: Count, blocks: u32) -> StepResult {
    let options = world.draft()?.chain.clone();
    if world.public_chain.is_some() || !world.draft.public_peers.is_empty() {
        return Err(StepError::mistake(TWO_CHAINS));
    }
    let mut public = world.foreign(world.folder().join("public"))?;
    public.attempt.title = format!("public chain of {}", world.attempt.title);
    public.draft.chain = options;
    // The genesis also funds the nodes of the scenario.
    let planned = &world.attempt.plan.nodes;
    public.attempt.plan.nodes.clone_from(planned);
    let public = world.public_chain.insert(Box::new(public));
    let names: Vec<NodeName> = (1..=*count).map(peer_name).collect();
    public.boot(names).await?;
    let cluster = public.cluster()?.clone();
    let deployment = Arc::clone(public.chain()?.deployment());
    let first = peer_name(1);
    if deployment.mines_on_request() || !deployment.makes_blocks(&cluster.node(&first)?).await? {
        public
            .run(&format!("When I mine {blocks} blocks on {first}"))
            .await?;
        // A new node may ask only one peer for blocks, until another one announces a block.
        trellis_scenario::keep_mining(public.chain()?, &first).await?;
    }
    let seconds = SYNCED_WITHIN.as_secs();
    let grown = format!(
        "Then all nodes have at least {blocks} blocks and converged to within 2 blocks in {seconds} seconds"
    );
    public.run(&grown).await?;
    let options = &mut world.draft.chain;
    options.existing_deployment = deployment.shared_settings(cluster.id());
    // The shared settings contain them.
    options.deployment_overrides.clear();
    for node in cluster.running().iter().filter(|it| deployment.serves(it)) {
        options.initial_peers.push(deployment.peer_address(node)?);
    }
    Ok(())
}

/// Makes the local public chain respond to the sync check as unreliably as real public peers do.
/// The column `peer` has `all`, or a name such as `PUBLIC_1`.
/// The habits are `delay`, `requests a second`, `retry after`, `outage`, `kept blocks`, `forbidden`, `disabled`, `final block` and `user agent`.
/// A later table replaces an earlier one.
/// The nodes of the scenario still receive their blocks directly.
///
/// ```gherkin
/// Given a local public chain of 3 nodes with 20 blocks
/// And the public peers are rough:
///   | peer     | habit             | value  |
///   | all      | delay             | 300 ms |
///   | PUBLIC_1 | requests a second | 5      |
/// And a cluster of 1 node
/// Then I wait for all nodes to be synced to the chain
/// ```
#[phrase(effect = ChainEffect::RoughensPeers)]
#[given(expr = "the public peers are rough:")]
async fn rough_peers(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let public = world.public_chain.as_ref().map(|public| public.cluster());
    let public = public.transpose()?.map(|it| it.inventory().snapshot());
    let rough = RoughPeers::start(step, public.as_deref()).await?;
    world.draft.rough_peers = Some(rough.nodes.clone());
    world.extension_mut::<Proxies>().0 = Some(rough);
    world.update_public_peers()
}

/// Sets how long a public peer may go without a new block and still show [a live chain](sync-check.md#a-live-chain), as `--stall-after` does.
///
/// ```gherkin
/// Given a local public chain of 3 nodes with 20 blocks
/// And public peers stall without a new block for 2 minutes
/// And a cluster of 1 node
/// Then I wait for all nodes to be synced to the chain
/// ```
#[phrase(ends_windows)]
#[given(expr = "public peers stall without a new block for {duration}")]
fn peers_stall(world: &mut TrellisWorld, after: Within) -> StepResult {
    world.draft.stall_after = Some(*after);
    world.update_public_peers()
}

fn public_peer(
    world: &TrellisWorld,
    number: usize,
    [url, user, password]: &[String; 3],
) -> StepResult<ExternalNode> {
    let settings = &world.suite.settings;
    let credential = if user.is_empty() && password.is_empty() {
        None
    } else {
        Some(Credential::Basic {
            user: settings.cell(user)?.text().to_owned(),
            password: settings.cell(password)?.into_secret("password")?,
        })
    };
    let http = "http".parse().expect("http is an endpoint name");
    let endpoint = Endpoint::new(http, &settings.address(url)?)?;
    Ok(ExternalNode {
        name: peer_name(number),
        endpoints: [endpoint].into(),
        credential,
        listed_in: world.attempt.title.clone(),
    })
}

/// Refuses a peer that is listed already: it would count twice in the majority.
fn reject_duplicate(listed: &[ExternalNode], peer: &ExternalNode) -> StepResult {
    let mut listed = listed.iter();
    let same = listed.find(|known| has_same_place(&known.endpoints, &peer.endpoints));
    let Some(known) = same else { return Ok(()) };
    let url = peer.endpoints.first().map(|own| own.url().to_string());
    Err(StepError::mistake(format!(
        "{} is the same node as {}: {} is listed twice, and would count as two peers",
        peer.name,
        known.name,
        url.unwrap_or_default()
    )))
}

fn check_size(nodes: Count, blocks: u32) -> Result<(), String> {
    // On a chain that mines on request, a synced node may be two blocks behind.
    match (*nodes, blocks) {
        (1..=LOCAL_NODES_MAX, 3..) => Ok(()),
        _ => Err(format!(
            "expected 1 to {LOCAL_NODES_MAX} nodes and at least 3 blocks"
        )),
    }
}
