//! Steps for cfgsync without a cluster, with its server and client programs.

mod programs;

use std::{net::IpAddr, time::Duration};

use cucumber::{gherkin::Step, given, then, when};

use programs::{CfgsyncPrograms, Disk, Mode};
use trellis_harness::{
    effects,
    phrase::{Effect, StepArguments, Within, rows_of},
    world::TrellisWorld,
};
use trellis_sessions::{StepError, StepResult};

use super::child::needs_mounts;

/// The columns of a table of files.
const FILE_COLUMNS: [&str; 3] = ["path", "content", "mode"];
/// The deadline for fast operations of the programs.
const SOON: Duration = Duration::from_secs(10);
/// The default address of a node.
const LOOPBACK: &str = "127.0.0.1";

effects! {
    "cfgsync serves this bundle:" => needs_yaml,
    "cfgsync serves these files when all of their nodes have registered:" => needs_yaml,
    "node {string} has these files within {duration}:" => |step| rows_of(step, FILE_COLUMNS).map(|_| Vec::new()),
    "node {string} at {word} asks cfgsync for its files" => |step| step.get::<IpAddr>(1).map(|_| Vec::new()),
    "node {string} asks cfgsync for its files with a disk that has room for two files" => |_| Ok(needs_mounts()),
    "node {string} asks cfgsync for its files with a read-only disk" => |_| Ok(needs_mounts()),
    "cfgsync knows node {string} at {word}" => |step| step.get::<IpAddr>(1).map(|_| Vec::new()),
}

fn needs_yaml(step: &StepArguments) -> Result<Vec<Effect>, String> {
    match &step.docstring {
        Some(_) => Ok(Vec::new()),
        None => Err("the step needs a doc string with nodes and their files in YAML".to_owned()),
    }
}

fn programs(world: &TrellisWorld) -> StepResult<&CfgsyncPrograms> {
    let programs = world.extension();
    programs.ok_or_else(|| StepError::new("no cfgsync server was started in this scenario"))
}

/// Starts a cfgsync server on loopback that serves the bundle in the doc string to its nodes.
#[given(expr = "cfgsync serves this bundle:")]
async fn serves_bundle(world: &mut TrellisWorld, step: &Step) -> StepResult {
    serve(world, Mode::Bundle, step).await
}

/// Starts a cfgsync server on loopback that serves the files in the doc string to their nodes, after all of them have registered.
#[then(expr = "cfgsync serves these files when all of their nodes have registered:")]
async fn serves_registered(world: &mut TrellisWorld, step: &Step) -> StepResult {
    serve(world, Mode::Registration, step).await
}

async fn serve(world: &mut TrellisWorld, mode: Mode, step: &Step) -> StepResult {
    let Some(files) = &step.docstring else {
        return Err(StepError::new("the step needs a doc string with YAML"));
    };
    let mut programs = CfgsyncPrograms::new(world.folder().join("cfgsync"));
    programs.serve(mode, files, SOON).await?;
    world.add_extension(programs);
    Ok(())
}

/// Kills the cfgsync server with SIGKILL; it loses all registrations.
#[when(expr = "the cfgsync server is killed")]
async fn server_killed(world: &mut TrellisWorld) -> StepResult {
    programs(world)?.kill_server(SOON).await
}

/// Starts the cfgsync server again, with the same port and files.
#[when(expr = "the cfgsync server starts again")]
async fn server_starts_again(world: &mut TrellisWorld) -> StepResult {
    world
        .extension_mut::<CfgsyncPrograms>()
        .restart_server(SOON)
        .await
}

/// Starts the cfgsync client for a node in the background. It registers, waits up to 60 seconds for its files, and writes them to its own folder.
#[when(expr = "node {string} asks cfgsync for its files")]
async fn asks(world: &mut TrellisWorld, node: String) -> StepResult {
    let programs = world.extension_mut::<CfgsyncPrograms>();
    programs.start_client(&node, LOOPBACK, Disk::Normal).await
}

/// Like the phrase without an address, for a node with this address. A running client of the same node is ended first.
#[when(expr = "node {string} at {word} asks cfgsync for its files")]
async fn asks_at(world: &mut TrellisWorld, node: String, address: String) -> StepResult {
    let programs = world.extension_mut::<CfgsyncPrograms>();
    programs.start_client(&node, &address, Disk::Normal).await
}

/// Like the phrase without a disk, but the output folder is a file system with room for two files.
#[when(expr = "node {string} asks cfgsync for its files with a disk that has room for two files")]
async fn asks_small_disk(world: &mut TrellisWorld, node: String) -> StepResult {
    let programs = world.extension_mut::<CfgsyncPrograms>();
    programs.start_client(&node, LOOPBACK, Disk::Small).await
}

/// Like the phrase without a disk, but the output folder is on a read-only file system.
#[when(expr = "node {string} asks cfgsync for its files with a read-only disk")]
async fn asks_read_only(world: &mut TrellisWorld, node: String) -> StepResult {
    let programs = world.extension_mut::<CfgsyncPrograms>();
    programs.start_client(&node, LOOPBACK, Disk::ReadOnly).await
}

/// Waits until the client of the node reports this reason and continues to wait.
#[then(expr = "node {string} waits, because {string} within {duration}")]
async fn waits(
    world: &mut TrellisWorld,
    node: String,
    reason: String,
    within: Within,
) -> StepResult {
    let client = programs(world)?.client(&node)?;
    world.interruptible(client.waits(&reason, *within)).await?
}

/// Waits until the client of the node has succeeded, and checks that the node's folder contains exactly the files in the table, with the columns `path`, `content` and `mode`. Line breaks at the end of a content are ignored.
#[then(expr = "node {string} has these files within {duration}:")]
async fn has_files(
    world: &mut TrellisWorld,
    node: String,
    within: Within,
    step: &Step,
) -> StepResult {
    let rows = rows_of(step, FILE_COLUMNS).map_err(StepError::new)?;
    let client = programs(world)?.client(&node)?;
    world.interruptible(client.succeeds(*within)).await??;
    client.has_exactly(&rows)
}

/// Waits until the client of the node has failed with this reason, and checks that the node's folder is empty.
#[then(expr = "node {string} gets nothing within {duration}, because {string}")]
async fn gets_nothing(
    world: &mut TrellisWorld,
    node: String,
    within: Within,
    reason: String,
) -> StepResult {
    let client = programs(world)?.client(&node)?;
    world
        .interruptible(client.fails(&reason, *within))
        .await??;
    client.has_nothing()
}

/// Checks that the cfgsync server lists the node with this address.
#[given(expr = "cfgsync knows node {string} at {word}")]
async fn knows_at(world: &mut TrellisWorld, node: String, address: String) -> StepResult {
    let known = world
        .interruptible(programs(world)?.registrations())
        .await??;
    match known.get(&node) {
        Some(at) if *at == address => Ok(()),
        Some(at) => Err(StepError::new(format!(
            "cfgsync knows {node} at {at}, not at {address}"
        ))),
        None => Err(StepError::new(format!(
            "cfgsync does not know {node}; it knows {:?}",
            known.keys().collect::<Vec<_>>()
        ))),
    }
}
