//! Public chains: These steps check that the nodes of the cluster follow a public chain.

pub(crate) mod rough;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use cucumber::gherkin::Step;
use tokio::sync::watch;
use trellis_chain::{
    ChainSource,
    sync::{self, Conclusion, LocalState, SyncProgress},
};
use trellis_domain::{
    CapabilitySet, Credential, Endpoint, Evidence, ExternalNode, NodeHandle, NodeInventory,
    NodeName, NodeState, Origin, VerdictKind,
};
use trellis_sessions::{Needs, StepError, StepResult};

use self::rough::RoughPeers;
use crate::{
    phrase::{ChainEffect, Count, Declaration, Topic, Within, phrase, rows_of},
    world::{Extension, TrellisWorld, Verdict},
};

const PEERS: [&str; 3] = ["public_cryptarchia_endpoint", "username", "password"];
const TWO_CHAINS: &str = "the scenario already has a public chain; use either one local public chain or a list of public peers";
/// The default deadline for nodes to be synced.
const SYNCED_WITHIN: Duration = Duration::from_mins(5);
/// The limit of a local public chain, whose nodes are outside the node budget.
const LOCAL_NODES_MAX: usize = 9;

const PHRASE: Declaration = Topic::Chains.phrase();

/// How the scenario treats its public peers.
#[derive(Debug, Default)]
struct PublicPeers {
    stall_after: Option<Duration>,
    rough: Option<RoughPeers>,
}

impl Extension for PublicPeers {}

/// Lists the nodes of the public chain that your nodes are compared with.
/// The step works for any chain, although it is named after Cryptarchia, the consensus protocol of Logos.
/// Leave both credentials empty for an open endpoint.
/// Write `env(NAME)` to read an environment variable, which is required for a password.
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
    Ok(())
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
    public
        .attempt
        .plan
        .nodes
        .clone_from(&world.attempt.plan.nodes);
    let public = world.public_chain.insert(Box::new(public));
    let names: Vec<NodeName> = (1..=*count).map(peer_name).collect();
    public.boot(names).await?;
    let (cluster, deployment) = (
        public.cluster()?.clone(),
        Arc::clone(public.chain()?.deployment()),
    );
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
    for node in cluster.running() {
        options.initial_peers.push(deployment.peer_address(&node)?);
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
    world.extension_mut::<PublicPeers>().rough = Some(rough);
    Ok(())
}

/// Sets how long a public peer may go without a new block before it can count as [stale](sync-check.md#stale-peers), as `--stall-after` does.
///
/// ```gherkin
/// Given a local public chain of 3 nodes with 20 blocks
/// And public peers stall without a new block for 2 minutes
/// And a cluster of 1 node
/// Then I wait for all nodes to be synced to the chain
/// ```
#[phrase(ends_windows)]
#[given(expr = "public peers stall without a new block for {duration}")]
fn peers_stall(world: &mut TrellisWorld, after: Within) {
    world.extension_mut::<PublicPeers>().stall_after = Some(*after);
}

fn peer_name(number: usize) -> NodeName {
    let name = format!("PUBLIC_{number}").parse();
    name.expect("it is a node name")
}

fn rough_of(world: &TrellisWorld) -> Option<&RoughPeers> {
    world.extension::<PublicPeers>()?.rough.as_ref()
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
    let endpoint = Endpoint::new(http, settings.cell(url)?.text())?;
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

fn has_same_place(some: &BTreeSet<Endpoint>, others: &BTreeSet<Endpoint>) -> bool {
    // Two nodes may be behind one gateway, at paths or with keys of their own.
    let place = |endpoint: &Endpoint| {
        let url = endpoint.url().expose();
        let path = url.path().trim_end_matches('/').to_owned();
        (
            endpoint.address().clone(),
            path,
            url.query().map(str::to_owned),
        )
    };
    let places: Vec<_> = some.iter().map(place).collect();
    others.iter().any(|it| places.contains(&place(it)))
}

/// Waits up to 5 minutes until all running nodes are [synced](../how-to/sync-check.md#verdicts) to the public peers, give or take two blocks.
/// A public node that your nodes have joined does not count as one of them.
/// The step fails at once if a node is on another network.
/// It cannot pass while too few peers are reachable.
///
/// ```gherkin
/// Given a local public chain of 3 nodes with 20 blocks
/// And a cluster of 1 node
/// Then I wait for all nodes to be synced to the chain
/// ```
#[phrase]
#[then(expr = "I wait for all nodes to be synced to the chain")]
async fn synced(world: &mut TrellisWorld) -> Verdict {
    await_synced(world, SYNCED_WITHIN).await
}

/// Waits up to the given time until all running nodes are synced to the public peers.
///
/// ```gherkin
/// Given a local public chain of 3 nodes with 20 blocks
/// And a cluster of 1 node
/// Then I wait for all nodes to be synced to the chain in 20 minutes
/// ```
#[phrase]
#[then(expr = "I wait for all nodes to be synced to the chain in {duration}")]
async fn synced_in(world: &mut TrellisWorld, within: Within) -> Verdict {
    await_synced(world, *within).await
}

/// The clients of all public peers, also of those that are down.
fn public_sources(world: &TrellisWorld) -> StepResult<Vec<Arc<dyn ChainSource>>> {
    if let Some(public) = &world.public_chain {
        let (chain, nodes) = (public.chain()?, public.cluster()?.inventory().snapshot());
        // Not the clients of the observer, which know the real addresses.
        let nodes = rough_of(world)
            .map_or(&*nodes, |rough| &rough.nodes)
            .nodes();
        return nodes.map(|node| chain.deployment().source(node)).collect();
    }
    let listed = Some(&world.draft.public_peers).filter(|peers| !peers.is_empty());
    let Some((app, listed)) = world.app()?.chain().zip(listed) else {
        return Err(StepError::mistake(
            "no public peers are known; add the step `I have public cryptarchia endpoint peers:`",
        ));
    };
    listed.iter().map(|peer| app.public_source(peer)).collect()
}

/// The nodes that are to follow the chain: all but those that they have only joined.
///
/// Such a node is among the listed `peers`, or is an external node of an attached cluster. It would pass in place of the others, and lose its vote as a peer.
fn followers<'a>(nodes: &'a NodeInventory, peers: &[ExternalNode]) -> Vec<&'a NodeHandle> {
    let is_operated = |node: &NodeHandle| {
        node.capabilities.intersection(CapabilitySet::OPT_IN) != CapabilitySet::NONE
    };
    let is_public = |node: &NodeHandle| {
        node.origins
            .iter()
            .any(|it| matches!(it, Origin::Attached { .. }))
            || peers
                .iter()
                .any(|it| has_same_place(&it.endpoints, &node.endpoints))
    };
    let has_joined = nodes.nodes().any(is_operated);
    let all = nodes.nodes();
    all.filter(|node| !has_joined || is_operated(node) || !is_public(node))
        .collect()
}

async fn await_synced(world: &TrellisWorld, within: Duration) -> Verdict {
    let publics = public_sources(world)?;
    let chain = world.chain()?;
    let nodes = chain.cluster().inventory().snapshot();
    let running = followers(&nodes, &world.draft.public_peers)
        .into_iter()
        .filter(|node| node.state.is_running() || node.state == NodeState::Unreachable);
    let locals: Vec<Arc<dyn ChainSource>> = running
        .map(|node| chain.source(node))
        .collect::<StepResult<_>>()?;
    if locals.is_empty() {
        return Err(StepError::inconclusive(
            "no node is running that could be synced",
        ));
    }
    let (sender, latest) = watch::channel(String::from("no node was queried yet"));
    let stall_after = world
        .extension::<PublicPeers>()
        .and_then(|peers| peers.stall_after);
    let check = match world.app()?.chain() {
        Some(app) => app.sync_check(locals, publics, within, stall_after),
        None => return Err(StepError::mistake("the application keeps no chain")),
    };
    let check = check.conclude(|progress| {
        sender.send_replace(progress.to_string());
    });
    let goal = "all nodes to be synced to the public chain";
    let seen = || latest.borrow().clone();
    let Conclusion {
        report,
        text,
        left_out,
        ..
    } = world
        .watched(Needs::AnyNode, goal, within, seen, check)
        .await?;
    if let Some(rough) = rough_of(world) {
        world.report(&rough.requests());
    }
    let verdict = &report.progress.verdict;
    if verdict.is_synced() {
        world.report(&text);
        return world.passed(
            chain
                .cluster()
                .with_left_out(evidence(&report.progress, &left_out)?),
        );
    }
    let waited = if report.timed_out {
        format!("waited {within:?} for {goal}; last seen:\n")
    } else {
        String::new()
    };
    let is_refuted = match verdict.verdict {
        sync::Verdict::Forked | sync::Verdict::OtherNetwork { .. } => true,
        sync::Verdict::NotYet => verdict.locals.iter().any(|it| {
            matches!(
                it.state,
                LocalState::Behind { .. } | LocalState::Forked { .. }
            )
        }),
        sync::Verdict::Synced | sync::Verdict::NoTarget(_) => false,
    };
    Err(StepError::of(
        VerdictKind::of_unmet(is_refuted),
        format!("{waited}{text}"),
    ))
}

/// The nodes, and the peers that confirm them.
fn evidence(last: &SyncProgress, left_out: &[(Arc<str>, String)]) -> StepResult<Evidence> {
    let locals = last.verdict.locals.iter().map(|it| &it.name);
    let peers = last
        .verdict
        .peers
        .iter()
        .map(|it| &it.name)
        .filter(|name| left_out.iter().all(|it| it.0 != **name));
    let evidence = Evidence::of_answers(locals.chain(peers).map(|it| (it, 1)), last.elapsed)?;
    Ok(left_out.iter().fold(evidence, |all, (peer, reason)| {
        all.leaving_out(peer, reason)
    }))
}

fn check_size(nodes: Count, blocks: u32) -> Result<(), String> {
    // A synced node may be two blocks behind.
    match (*nodes, blocks) {
        (1..=LOCAL_NODES_MAX, 3..) => Ok(()),
        _ => Err(format!(
            "expected 1 to {LOCAL_NODES_MAX} nodes and at least 3 blocks"
        )),
    }
}
