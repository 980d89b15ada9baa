//! Commands: phrases that run programs of this machine against nodes.
//!
//! There is no shell, and the path of a program begins at the folder of the application file, or else at the current one. `{{ node.NAME.address }}` stands for the address of the port `NAME`; all other variables of the application file can be used, too.

use std::time::Duration;

use cucumber::{then, when};
use trellis_apps::{Claim, Request};
use trellis_clock::Instant;
use trellis_sessions::{StepError, StepResult};

use super::{
    ValueState, await_claim,
    effects::{awaitable, runs},
    exchanges::keep_exchange,
    last_answer::keep_answer,
};
use crate::{
    phrase::{NodeRef, NodesRef, OwnEffect, Topic, Within, declare},
    world::{TrellisWorld, Verdict},
};

/// How long a command may take.
const DONE_WITHIN: Duration = Duration::from_secs(30);

declare! {
    Topic::Values.phrase();
    "I run {string} on {node}" => effects(runs).also(|_| Ok(OwnEffect::GetsAnswer)),
    "I run {string} on {node}, expecting exit code {int}" => effects(runs).also(|_| Ok(OwnEffect::GetsAnswer)),
    "{string} succeeds on {nodes} within {duration}" => effects(|step| {
        awaitable(step, 1)?;
        runs(step)
    }),
}

/// Runs a program of this machine against the node, and keeps its output for `the answer has`: JSON, or lines such as `role:master` as a table. Any exit code but 0 fails, and so does a command that takes 30 seconds. There is no shell: `|` and `&&` are plain arguments, so write `sh -c '..'` for them. For example `I run "redis-cli -p {{ node.client.port }} ping" on NODE_1`.
#[when(expr = "I run {string} on {node}")]
async fn run(world: &mut TrellisWorld, command: String, node: NodeRef) -> StepResult {
    run_command(world, &command, &node, 0).await
}

/// The same for a command that must end with this exit code.
#[when(expr = "I run {string} on {node}, expecting exit code {int}")]
async fn run_expecting(
    world: &mut TrellisWorld,
    command: String,
    node: NodeRef,
    code: i32,
) -> StepResult {
    run_command(world, &command, &node, code).await
}

async fn run_command(
    world: &mut TrellisWorld,
    command: &str,
    node: &NodeRef,
    code: i32,
) -> StepResult {
    let name = world.resolve(node).await?;
    let values = world.values()?;
    let (client, names) = (values.client(&name)?, values.names());
    let command = world.extension_mut::<ValueState>().template(command)?;
    let request = Request::command(&command);
    let command = client.rendered(&request, &names);
    let command = command.strip_prefix("run ").unwrap_or(&command);
    let sent = Instant::now();
    let answer = client.send(&request, &names, DONE_WITHIN);
    let answer = world.interruptible(answer).await?;
    keep_exchange(world, &client, &request, &names, sent, answer.as_ref().ok());
    let failed = |error| StepError::from(error).within(format!("{command:?} on {name}"));
    let answer = answer.map_err(failed)?;
    let is_expected = answer.status == code;
    // The next step may record a secret of the output, so the note does not have it.
    let ended = format!("{command:?} on {name} ended with exit code");
    let note = format!("{ended} {}", answer.status);
    world.journal().note(note);
    let shown = format!("{ended} {answer}\nexpected exit code {code}");
    keep_answer(world, name, answer);
    if is_expected {
        return Ok(());
    }
    Err(super::requests::unexpected(&client, &shown))
}

/// Repeats a command until its exit code is 0 on this many nodes; for one node, it runs against no other. A run may take the whole time. For example `"pg_isready -p {{ node.client.port }}" succeeds on every node within 10 seconds`.
#[then(expr = "{string} succeeds on {nodes} within {duration}")]
async fn succeeds(
    world: &mut TrellisWorld,
    command: String,
    nodes: NodesRef,
    within: Within,
) -> Verdict {
    let (kind, nodes) = (nodes.kind(), nodes.resolve(world).await?);
    let values = world.values()?;
    let command = world.extension_mut::<ValueState>().template(&command)?;
    let request = Request::command(&command);
    let claim = Claim::answers(nodes, request, values.names(), None, values.size());
    await_claim(world, &values, claim.among(kind), *within).await
}
