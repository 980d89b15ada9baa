//! Commands: phrases that run programs of this machine against nodes.
//!
//! There is no shell, and the path of a program begins at the folder of the application file, or else at the current one. `{{ node.NAME.address }}` stands for the address of the port `NAME`; all other variables of the application file can be used, too.

use std::time::Duration;

use cucumber::{gherkin::Step, then, when};
use trellis_apps::{__private::Response, Claim, Request};
use trellis_clock::Instant;
use trellis_sessions::{StepError, StepResult};

use super::{
    ValueState, await_claim,
    effects::{awaitable, input, of_answer, runs, visible_for},
    exchanges::keep_exchange,
    last_answer::keep_answer,
    waits::await_response,
};
use crate::{
    phrase::{
        ConditionText, Effect, NodeRef, NodesRef, OwnEffect, StepArguments, Topic, Within, declare,
    },
    world::{TrellisWorld, Verdict},
};

/// How long a command may take.
const DONE_WITHIN: Duration = Duration::from_secs(30);
/// The doc string of examples.
const INPUT: &str = "\"\"\"\nselect 1;\n\"\"\"";

declare! {
    Topic::Values.phrase();
    "I run {string} on {node}" => effects(runs).also(|_| Ok(OwnEffect::GetsAnswer)),
    "I run {string} on {node}, expecting exit code {int}" => effects(runs).also(|_| Ok(OwnEffect::GetsAnswer)),
    "I run {string} on {node}:" => effects(runs_with_input).also(|_| Ok(OwnEffect::GetsAnswer)).example(INPUT),
    "I run {string} on {node}, expecting exit code {int}:" => effects(runs_with_input).also(|_| Ok(OwnEffect::GetsAnswer)).example(INPUT),
    "{string} succeeds on {nodes} with {condition} within {duration}" => effects(awaits_output).also(|_| Ok(OwnEffect::GetsAnswer)),
    "{string} succeeds on {nodes} within {duration}" => effects(|step| {
        awaitable(step, 1)?;
        runs(step)
    }),
}

fn runs_with_input(step: &StepArguments) -> Result<Vec<Effect>, String> {
    Ok([runs(step)?, input(step)?].concat())
}

fn awaits_output(step: &StepArguments) -> Result<Vec<Effect>, String> {
    let condition: String = step.get(2)?;
    if condition.starts_with("status") {
        return Err(
            "a command that succeeds has the status 0; for a field of its output, write /status"
                .to_owned(),
        );
    }
    awaitable(step, 1)?;
    visible_for(step, 1, &condition)?;
    Ok([runs(step)?, of_answer(&[condition])?].concat())
}

/// Runs a program of this machine against the node, and keeps its output for `the answer has`: JSON, or lines such as `role:master` as a table. Any exit code but 0 fails, and so does a command that takes 30 seconds. There is no shell: `|` and `&&` are plain arguments, so write `sh -c '..'` for them. For example `I run "redis-cli -p {{ node.client.port }} ping" on NODE_1`.
#[when(expr = "I run {string} on {node}")]
async fn run(world: &mut TrellisWorld, command: String, node: NodeRef) -> StepResult {
    run_command(world, &command, &node, 0, None).await
}

/// The same for a command that must end with this exit code.
#[when(expr = "I run {string} on {node}, expecting exit code {int}")]
async fn run_expecting(
    world: &mut TrellisWorld,
    command: String,
    node: NodeRef,
    code: i32,
) -> StepResult {
    run_command(world, &command, &node, code, None).await
}

/// Runs a command with the lines below as its standard input, such as SQL.
#[when(expr = "I run {string} on {node}:")]
async fn run_input(
    world: &mut TrellisWorld,
    command: String,
    node: NodeRef,
    step: &Step,
) -> StepResult {
    run_command(world, &command, &node, 0, step.docstring.as_deref()).await
}

/// The same for a command that must end with this exit code.
#[when(expr = "I run {string} on {node}, expecting exit code {int}:")]
async fn run_input_expecting(
    world: &mut TrellisWorld,
    command: String,
    node: NodeRef,
    code: i32,
    step: &Step,
) -> StepResult {
    run_command(world, &command, &node, code, step.docstring.as_deref()).await
}

async fn run_command(
    world: &mut TrellisWorld,
    command: &str,
    node: &NodeRef,
    code: i32,
    input: Option<&str>,
) -> StepResult {
    let name = world.resolve(node).await?;
    let values = world.values()?;
    let (client, names) = (values.client(&name)?, values.names());
    let state = world.extension_mut::<ValueState>();
    let mut request = Request::command(&state.template(command)?);
    if let Some(lines) = input {
        // Some programs ignore a last line without its end.
        request = request.with_body(state.template(lines)? + "\n");
    }
    let command = client.rendered(&request, &names);
    let command = command.strip_prefix("run ").unwrap_or(&command);
    let sent = Instant::now();
    let response = world
        .interruptible(Response::fetch(&client, &request, &names, DONE_WITHIN))
        .await?;
    keep_exchange(
        world,
        &client,
        &request,
        &names,
        sent.elapsed(),
        response.as_ref().ok(),
    );
    let failed = |error| StepError::from(error).within(format!("{command:?} on {name}"));
    let response = keep_answer(world, response.map_err(failed)?).await;
    let answer = &response.answer;
    let is_expected = answer.status == code;
    // The next step may record a secret of the output, so the note does not have it.
    let ended = format!("{command:?} on {name} ended with exit code");
    let note = format!("{ended} {}", answer.status);
    world.journal().note(note);
    let shown = format!("expected exit code {code}, but {ended} {answer}");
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

/// The same until its output also meets the condition. That output is kept for `the answer has`. For example `"redis-cli -p {{ node.client.port }} llen jobs" succeeds on NODE_1 with / = 0 within 10 seconds`.
#[then(expr = "{string} succeeds on {nodes} with {condition} within {duration}")]
async fn output_meets(
    world: &mut TrellisWorld,
    command: String,
    nodes: NodesRef,
    condition: ConditionText,
    within: Within,
) -> Verdict {
    let command = world.extension_mut::<ValueState>().template(&command)?;
    let names = world.values()?.names();
    await_response(
        world,
        &nodes,
        Request::command(&command),
        names,
        &condition,
        *within,
    )
    .await
}
