//! Commands: These steps run a program on your machine, such as a command-line client, against a node.
//!
//! A relative path to the program is looked up beside the application file, and then in the current folder.
//! A command can use all variables of the application file, such as `{{ node.NAME.address }}` for the address of the port `NAME`.

use std::time::Duration;

use cucumber::gherkin::Step;
use trellis_harness::{
    phrase::{CommandText, ConditionText, Declaration, Effect, NodeRef, NodesRef, Topic, Within},
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_requests::Request;
use trellis_sessions::StepResult;
use trellis_watch::Claim;

use super::{
    effects::{check_of_answer, input},
    exchanges::fetch,
    last_answer::{keep_answer, require_reading_of_status},
    waits::{await_response, await_status, skips_answer},
};

/// How long a command may take.
const DONE_WITHIN: Duration = Duration::from_secs(30);

const PHRASE: Declaration = Topic::Values.phrase();

fn check_of_output(condition: &ConditionText) -> Result<(), String> {
    if condition.as_str().starts_with("status") {
        return Err(
            "a command that succeeds has the status 0; for a field of its output, write /status"
                .to_owned(),
        );
    }
    check_of_answer(condition)
}

/// Runs a command on your machine against the node, and keeps its output for `the answer has`.
/// The output is read as JSON, or else as text, in which `/role` reads a line such as `role:master`.
/// An exit code other than 0 fails the scenario, unless a step such as `the answer has status = 1` asserts it.
/// The step also fails if the command takes more than 30 seconds, or more than a longer `answer_within` of the application file.
/// The command does not run in a shell, so write `sh -c '..'` if you need `|` or `&&`.
///
/// ```gherkin
/// When I run "redis-cli -p {{ node.client.port }} ping" on NODE_1
/// Then the answer is "PONG"
/// ```
#[phrase(effect = Effect::GetsAnswer)]
#[when(expr = "I run {string} on {node}")]
async fn run(world: &mut TrellisWorld, command: CommandText, node: NodeRef) -> StepResult {
    run_command(world, &command, &node, None, None).await
}

/// Runs a command against the node, and asserts that it ends with this exit code.
///
/// ```gherkin
/// When I run "test -e {{ node.data }}/lock" on NODE_1, expecting exit code 1
/// ```
#[phrase(effect = Effect::GetsAnswer)]
#[when(expr = "I run {string} on {node}, expecting exit code {int}")]
async fn run_expecting(
    world: &mut TrellisWorld,
    command: CommandText,
    node: NodeRef,
    code: i32,
) -> StepResult {
    run_command(world, &command, &node, Some(code), None).await
}

/// Runs a command against the node, with the doc string as its standard input.
/// Use it for SQL, or for a series of client commands.
///
/// ```gherkin
/// When I run "redis-cli -p {{ node.client.port }}" on NODE_1:
///   """
///   set colour blue
///   """
/// ```
#[phrase(effect = input(step)?, effect = Effect::GetsAnswer)]
#[when(expr = "I run {string} on {node}:")]
async fn run_input(
    world: &mut TrellisWorld,
    command: CommandText,
    node: NodeRef,
    step: &Step,
) -> StepResult {
    run_command(world, &command, &node, None, step.docstring.as_deref()).await
}

/// Runs a command with the doc string as its standard input, and asserts that it ends with this exit code.
///
/// ```gherkin
/// When I run "psql -v ON_ERROR_STOP=1 postgres://postgres@{{ node.client.address }}" on NODE_1, expecting exit code 3:
///   """
///   select * from missing;
///   """
/// ```
#[phrase(effect = input(step)?, effect = Effect::GetsAnswer)]
#[when(expr = "I run {string} on {node}, expecting exit code {int}:")]
async fn run_input_expecting(
    world: &mut TrellisWorld,
    command: CommandText,
    node: NodeRef,
    code: i32,
    step: &Step,
) -> StepResult {
    run_command(
        world,
        &command,
        &node,
        Some(code),
        step.docstring.as_deref(),
    )
    .await
}

async fn run_command(
    world: &mut TrellisWorld,
    command: &CommandText,
    node: &NodeRef,
    expected: Option<i32>,
    input: Option<&str>,
) -> StepResult {
    let code = expected.unwrap_or(0);
    let name = world.resolve(node).await?;
    let values = world.values()?;
    let (client, names) = (values.client(&name)?, values.names());
    let state = world.value_state();
    let mut request = Request::command(&state.template(command)?);
    if let Some(lines) = input {
        // Some programs ignore a last line without its end.
        request = request.with_body(state.template(&lines.into())? + "\n");
    }
    let within = DONE_WITHIN.max(values.file().stated_answer_within().unwrap_or_default());
    let response = fetch(world, &client, &request, &names, within).await?;
    let response = keep_answer(world, response).await;
    let command = &response.sent.label;
    let command = command.trim_prefix("run ");
    let answer = &response.answer;
    let is_expected = answer.status == code;
    // The next step may record a secret of the output, so the note does not have it.
    let ended = format!("{command:?} on {name} ended with exit code");
    let note = format!("{ended} {}", answer.status);
    world.note(note);
    let shown = format!("expected exit code {code}, but {ended} {answer}");
    if is_expected {
        return Ok(());
    }
    let failure = super::requests::unexpected(&response, &shown);
    if expected.is_none() {
        return require_reading_of_status(world, failure);
    }
    Err(failure)
}

/// Repeats a command until it ends with exit code 0 on the given nodes.
/// If the step names a single node, the command runs against that node only.
/// One run of the command may take up the whole timeout.
///
/// ```gherkin
/// Then "redis-cli -p {{ node.client.port }} ping" succeeds on every node within 10 seconds
/// ```
#[phrase(check = nodes.check_awaitable(), effect = skips_answer(&nodes))]
#[then(expr = "{string} succeeds on {nodes} within {duration}")]
async fn succeeds(
    world: &mut TrellisWorld,
    command: CommandText,
    nodes: NodesRef,
    within: Within,
) -> Verdict {
    let (kind, nodes) = (nodes.kind(), nodes.resolve(world).await?);
    let values = world.values()?;
    let command = world.value_state().template(&command)?;
    let request = Request::command(&command);
    let claim = Claim::answers(nodes, request, values.names(), None, values.size());
    await_status(world, &values, claim.among(kind), *within).await
}

/// Repeats a command until it ends with exit code 0 and its output meets the condition.
/// If the step names a single node, the output is kept for `the answer has`.
///
/// ```gherkin
/// Then "redis-cli -p {{ node.client.port }} llen jobs" succeeds on NODE_1 with / = 0 within 10 seconds
/// ```
#[phrase(
    check = check_of_output(&condition),
    check = nodes.check_awaitable(),
    effect = Effect::GetsAnswer
)]
#[then(expr = "{string} succeeds on {nodes} with {condition} within {duration}")]
async fn output_meets(
    world: &mut TrellisWorld,
    command: CommandText,
    nodes: NodesRef,
    condition: ConditionText,
    within: Within,
) -> Verdict {
    let command = world.value_state().template(&command)?;
    let request = Request::command(&command);
    let names = world.values()?.names();
    await_response(world, &nodes, request, names, &condition, *within).await
}
