//! Steps for foreign clusters: nodes that the scenario did not start, and that a run must not affect.
//!
//! Another run owns them, so neither the scenario nor a harness run in it can find or remove them.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    fs,
    io::ErrorKind,
    net::TcpStream,
    path::Path,
    sync::{Arc, LazyLock},
    time::Duration,
};

use async_trait::async_trait;
use cucumber::{given, then, when};
use trellis_domain::{
    AttachSpec, Credential, Endpoint, ExternalNode, NodeHandle, NodeName, NodeState, Secret,
};
use trellis_scenario::chain::{ChainSession, funding_wallet};
use trellis_steps::{
    Count, Effect, Extension, NodeRef, StepError, StepResult, TrellisWorld, effects, foreign_names,
};

use super::self_test;
use crate::{
    chain_faucet::{self, RunningFaucet},
    falsify::{Falsification, FalsifyingProxy},
    signals::Signals,
};

/// The variable with the secret of foreign nodes, for harness runs.
const TOKEN: &str = "THEIRS_TOKEN";
/// The interval of blocks on foreign Bitcoin-family chains, whose nodes do not make blocks by themselves.
const BLOCK_EVERY: Duration = Duration::from_millis(500);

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

struct ForeignCluster {
    /// The cluster, in its own World.
    world: TrellisWorld,
    wants_token: bool,
    nodes: Vec<ForeignNode>,
}

struct ForeignNode {
    handle: NodeHandle,
    /// Opened at the start, if the node keeps idle connections open.
    connection: Option<TcpStream>,
    /// The proxy in front of the node, if its answers are falsified.
    proxy: Option<FalsifyingProxy>,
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
                "there are no foreign nodes; say `3 foreign nodes`",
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
                set(format!("{name}_USER"), bitcoin_node::USER.to_owned());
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

impl ForeignCluster {
    async fn start(
        world: &TrellisWorld,
        names: &[NodeName],
        wants_token: bool,
    ) -> StepResult<Self> {
        let first = names
            .first()
            .ok_or_else(|| StepError::new("a cluster has at least one node"))?;
        let mut theirs = world.foreign(world.folder().join(format!("foreign-{first}")))?;
        let app = theirs.app()?.name().as_str().to_owned();
        // Foreign Logos nodes are devchain nodes.
        let app = match app.as_str() {
            "logos-rehearsal" => "devchain".to_owned(),
            open if wants_token => format!("{open}-with-token"),
            _ => app,
        };
        let draft = theirs.draft()?;
        draft.app = Some(app.parse()?);
        if app == "devchain" {
            draft.chain.security_parameter = Some(200);
            draft.chain.resources.push(chain_faucet::funds());
        }
        theirs.boot(names.to_vec()).await?;
        let is_kv = theirs.kv().is_ok();
        match app.as_str() {
            "devchain" => theirs.run(&grown_to(5)).await?,
            "litecoin" => {
                theirs
                    .run(&format!(
                        "When I mine 30 blocks on {first}\n{}",
                        grown_to(30)
                    ))
                    .await?;
                mine(&theirs, first).await?;
            }
            _ if is_kv => theirs.run("When I write 1 key").await?,
            _ => {}
        }
        let handles = names
            .iter()
            .map(|name| theirs.cluster()?.node(name).map_err(StepError::from));
        let nodes = handles.map(|handle| ForeignNode::new(handle?, is_kv));
        Ok(Self {
            nodes: nodes.collect::<StepResult<_>>()?,
            world: theirs,
            wants_token,
        })
    }

    fn node(&mut self, name: &NodeName) -> Option<&mut ForeignNode> {
        let mut nodes = self.nodes.iter_mut();
        nodes.find(|node| node.handle.name() == name)
    }

    fn external(&self) -> impl Iterator<Item = ExternalNode> {
        self.nodes.iter().map(|node| {
            let endpoint = Endpoint::new(node.endpoint().name().clone(), &node.url());
            ExternalNode {
                name: node.handle.name().clone(),
                endpoints: [endpoint.expect("it is the URL of an endpoint")].into(),
                credential: self.wants_token.then(|| Credential::Bearer(secret())),
                listed_in: "the foreign nodes".to_owned(),
            }
        })
    }

    /// Restarts all nodes with these configuration values.
    async fn restart_with(&mut self, overrides: &[(&str, &str)]) -> StepResult {
        for node in &self.nodes {
            let values = overrides.iter();
            let values = values.map(|(path, value)| ((*path).to_owned(), (*value).to_owned()));
            let cluster = self.world.cluster()?.clone();
            cluster
                .restart_with(node.handle.name(), &values.collect())
                .await?;
        }
        Ok(())
    }

    /// Checks that every node that was not killed still has its process, data and connection.
    async fn check_unnoticed(&mut self) -> StepResult {
        let mut running = 0;
        for node in &self.nodes {
            let now = self.world.cluster()?.node(node.handle.name())?;
            if now.state == NodeState::Stopped {
                continue;
            }
            running += 1;
            if now.state != NodeState::Running || now.instance != node.handle.instance {
                return Err(StepError::new(format!(
                    "{now} is {}, or was restarted",
                    now.state
                )));
            }
            if !node.is_connected() {
                return Err(StepError::new(format!(
                    "the connection to {now} was closed"
                )));
            }
        }
        if running == self.nodes.len() && self.world.kv().is_ok() {
            self.world.run("Then no acknowledged write is lost").await?;
        }
        Ok(())
    }
}

impl ForeignNode {
    fn new(handle: NodeHandle, connects: bool) -> StepResult<Self> {
        let mut node = Self {
            handle,
            connection: None,
            proxy: None,
        };
        if connects {
            let place = node.endpoint().address().clone();
            let connection = TcpStream::connect((place.host(), place.port()))?;
            connection.set_nonblocking(true)?;
            node.connection = Some(connection);
        }
        Ok(node)
    }

    /// The endpoint for clients.
    fn endpoint(&self) -> &Endpoint {
        let endpoint = self.handle.endpoint("http");
        endpoint.expect("foreign nodes are nodes of applications with such an endpoint")
    }

    fn url(&self) -> String {
        match &self.proxy {
            Some(proxy) => proxy.url(),
            None => self
                .endpoint()
                .url()
                .expose()
                .as_str()
                .trim_end_matches('/')
                .to_owned(),
        }
    }

    /// Whether the connection from the start is still open. There is nothing to read on it, because no request was sent.
    fn is_connected(&self) -> bool {
        let read = self.connection.as_ref().map(|open| open.peek(&mut [0]));
        read.is_none_or(|read| read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock))
    }
}

fn grown_to(height: u64) -> String {
    format!(
        "Then all nodes have at least {height} blocks and converged to within 5 blocks in 60 seconds"
    )
}

/// Makes a block with `node` at intervals, until the cluster is released or the node has ended.
async fn mine(world: &TrellisWorld, node: &NodeName) -> StepResult {
    let (chain, cluster) = (world.chain()?, world.cluster()?);
    let deployment = Arc::clone(chain.deployment());
    let node = cluster.node(node)?;
    let owner = chain.open(funding_wallet(node.name())).await?.owner;
    let stop = cluster.tasks().token().clone();
    cluster.tasks().spawn("miner", async move {
        let mining = async {
            while deployment.mine(&node, 1, &owner).await.is_ok() {
                tokio::time::sleep(BLOCK_EVERY).await;
            }
        };
        tokio::select! {
            () = mining => {}
            () = stop.cancelled() => {}
        }
    });
    Ok(())
}

/// Starts a cluster of the scenario's application that belongs to another run. The nodes are called `THEIRS_1`, `THEIRS_2` and so on, also over several clusters; harness runs find their addresses in the variables `THEIRS_1_URL` and so on. They are not part of the scenario's own cluster.
#[given(expr = "{count} foreign node(s)")]
async fn start(world: &mut TrellisWorld, count: Count) -> StepResult {
    start_cluster(world, *count, false).await
}

/// Like the phrase without a token, but the nodes require one, which harness runs find in the variable `THEIRS_TOKEN`.
#[given(expr = "{count} foreign node(s) protected by a token")]
async fn start_closed(world: &mut TrellisWorld, count: Count) -> StepResult {
    start_cluster(world, *count, true).await
}

async fn start_cluster(world: &mut TrellisWorld, count: usize, wants_token: bool) -> StepResult {
    let present = world.extension_mut::<ForeignClusters>().nodes().count();
    let names: Vec<NodeName> = foreign_names(present, count).collect();
    let started = ForeignCluster::start(world, &names, wants_token);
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
///
/// # Errors
/// A file that cannot be written.
pub fn write_listing(file: &Path, nodes: &[ExternalNode]) -> StepResult {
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
        cluster.world.run(&grown_to(10)).await?;
        cluster.restart_with(&[("leads", "false")]).await?;
    }
    Ok(())
}

/// Waits until the foreign nodes have thirty blocks, and makes them serve blocks to their peers slowly.
#[given(expr = "the foreign nodes serve blocks slowly")]
async fn slow_down(world: &mut TrellisWorld) -> StepResult {
    for cluster in &mut ForeignClusters::all(world)?.clusters {
        cluster.world.run(&grown_to(30)).await?;
        // Faster than blocks are made, and slow enough to be watched.
        let slow = [("serve_blocks_max", "4"), ("serve_after_ms", "400")];
        cluster.restart_with(&slow).await?;
    }
    Ok(())
}

/// Makes a foreign node report a false height. Its variable contains the address of a falsifying proxy from now on.
#[when(expr = "{node} reports {int} blocks too many")]
async fn boast(world: &mut TrellisWorld, node: NodeRef, blocks: u64) -> StepResult {
    lie(world, &node, Falsification::HigherBy(blocks)).await
}

/// Makes a foreign node serve headers that do not match their ids, on chains where that can be checked. Its variable contains the address of a falsifying proxy from now on.
#[when(expr = "{node} serves forged headers")]
async fn forge(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    lie(world, &node, Falsification::ForgedHeaders).await
}

async fn lie(world: &mut TrellisWorld, node: &NodeRef, lie: Falsification) -> StepResult {
    let name = node.named()?;
    let clusters = &mut ForeignClusters::all(world)?.clusters;
    let node = clusters.iter_mut().find_map(|cluster| cluster.node(&name));
    let node = node.ok_or_else(|| StepError::new(format!("{name} is no foreign node")))?;
    node.proxy = Some(FalsifyingProxy::start(node.url(), lie).await?);
    Ok(())
}

/// Checks that each foreign node still has its process, its data and an open connection from the start. Killed nodes are ignored.
#[given(expr = "the foreign nodes were not affected")]
async fn never_noticed(world: &mut TrellisWorld) -> StepResult {
    for cluster in &mut ForeignClusters::all(world)?.clusters {
        cluster.check_unnoticed().await?;
    }
    Ok(())
}

/// Checks that neither the files of the harness run nor its output contain the token of the foreign nodes. Fails if there are no files.
#[then(expr = "no file of the harness run contains the token")]
fn no_token_left(world: &mut TrellisWorld) -> StepResult {
    let written = self_test::written(world)?;
    if written.len() < 2 {
        return Err(StepError::new("the harness left nothing to look at"));
    }
    self_test::check_absent(&written, secret().expose())
}

/// Adds every file below `folder` with its content.
pub(super) fn files_below(folder: &Path, found: &mut Vec<(String, Vec<u8>)>) -> StepResult {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_symlink() {
            continue;
        }
        if path.is_dir() {
            files_below(&path, found)?;
        } else {
            found.push((path.display().to_string(), fs::read(&path)?));
        }
    }
    Ok(())
}
