//! The phrases of 9009a13 for foreign clusters. Each calls today's step.

use cucumber::{given, then, when};
use trellis_steps::{Count, Effect, NodeRef, StepResult, TrellisWorld, effects};

effects! {
    "{count} node(s) that somebody else runs" => |step| Ok(vec![Effect::Foreign(step.get(0)?)]),
    "{count} node(s) that somebody else runs, which want a token" => |step| {
        Ok(vec![Effect::Foreign(step.get(0)?)])
    },
    "the nodes that somebody else runs are external nodes of this scenario" => |_| {
        Ok(vec![Effect::BorrowsForeign(None)])
    },
    "the nodes that somebody else runs are attached through {string}" => |step| {
        Ok(vec![Effect::BorrowsForeign(Some(step.get(0)?))])
    },
    "somebody else has {node} say that it is {int} blocks higher than it is" => |step| {
        Ok(vec![Effect::MentionsAny(step.get(0)?)])
    },
    "somebody else has {node} forge its headers" => |step| Ok(vec![Effect::MentionsAny(step.get(0)?)]),
}

/// Use `{count} foreign node(s)`.
#[given(expr = "{count} node(s) that somebody else runs")]
async fn start(world: &mut TrellisWorld, count: Count) -> StepResult {
    super::start(world, count).await
}

/// Use `{count} foreign node(s) protected by a token`.
#[given(expr = "{count} node(s) that somebody else runs, which want a token")]
async fn start_with_token(world: &mut TrellisWorld, count: Count) -> StepResult {
    super::start_with_token(world, count).await
}

/// Use `the foreign nodes are external nodes of this scenario`.
#[given(expr = "the nodes that somebody else runs are external nodes of this scenario")]
fn list(world: &mut TrellisWorld) -> StepResult {
    super::list(world)
}

/// Use `the foreign nodes are attached through {string}`.
#[given(expr = "the nodes that somebody else runs are attached through {string}")]
fn attach(world: &mut TrellisWorld, provider: String) -> StepResult {
    super::attach(world, provider)
}

/// Use `a foreign faucet`.
#[given(expr = "a faucet that somebody else runs")]
async fn faucet(world: &mut TrellisWorld) -> StepResult {
    super::faucet(world).await
}

/// Use `the foreign nodes are split in two`.
#[given(expr = "the nodes that somebody else runs are split in two")]
async fn split(world: &mut TrellisWorld) -> StepResult {
    super::split(world).await
}

/// Use `the foreign nodes make no more blocks`.
#[given(expr = "the nodes that somebody else runs make no more blocks")]
async fn halt(world: &mut TrellisWorld) -> StepResult {
    super::halt(world).await
}

/// Use `the foreign nodes serve blocks slowly`.
#[given(expr = "the nodes that somebody else runs serve blocks slowly")]
async fn slow_down(world: &mut TrellisWorld) -> StepResult {
    super::slow_down(world).await
}

/// Use `{node} reports {int} blocks too many`.
#[when(expr = "somebody else has {node} say that it is {int} blocks higher than it is")]
async fn report_false_height(world: &mut TrellisWorld, node: NodeRef, blocks: u64) -> StepResult {
    super::report_false_height(world, node, blocks).await
}

/// Use `{node} serves forged headers`.
#[when(expr = "somebody else has {node} forge its headers")]
async fn forge(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    super::forge(world, node).await
}

/// Use `the foreign nodes were not affected`.
#[then(expr = "the nodes that somebody else runs never noticed")]
async fn not_affected(world: &mut TrellisWorld) -> StepResult {
    super::not_affected(world).await
}

/// Use `no file of the harness run contains the token`.
#[then(expr = "nothing that the harness left has the token in it")]
fn no_token_left(world: &mut TrellisWorld) -> StepResult {
    super::no_token_left(world)
}
