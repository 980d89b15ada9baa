//! Declared scenarios: In a *declared scenario*, the first steps only describe the nodes, the load and the expectations.
//! `run scenario` then runs all of it.

use std::{sync::Arc, time::Duration};

use trellis_domain::{Evidence, NodeName};
use trellis_harness::{
    phrase::{ChainEffect, Companion, Declaration, Effect, Position, Topic},
    world::{Declared, Draft, TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_report::ClusterEvent;
use trellis_sessions::{StepError, StepResult, chain::ChainFeature, fail_with_all};

/// The seed of declared scenarios.
const SEED: u64 = 1;

fn founds(nodes: usize) -> Result<Vec<Effect>, String> {
    match nodes {
        0 => Err("a topology has at least one node".to_owned()),
        nodes => Ok(vec![Effect::Founds(Draft::checked_names(nodes)?)]),
    }
}

const TOPOLOGY: Companion = Companion(&["topology has"]);
const RATE: Companion = Companion(&["transactions rate is"]);
const LIVENESS: Companion = Companion(&["expect consensus liveness"]);
const RUN: Companion = Companion(&["run scenario"]);
const VERDICT: Companion = Companion(&["scenario should succeed"]);

const PHRASE: Declaration = Topic::Chains.phrase();

/// Names the deployer of a declared scenario.
/// `--on` chooses the backend of a run, so the check refuses a scenario for another one, unless you pass `--missing skip`.
/// The names `compose` and `k8s` stand for Docker and Kubernetes.
///
/// ```gherkin
/// Given deployer is "local"
/// And topology has 3 validators
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(companions(&[(Position::Later, RUN)]), effect = Effect::RunsOn(name.to_lowercase()))]
#[given(expr = "deployer is {string}")]
fn deployer(world: &mut TrellisWorld, name: String) {
    let backend = world.suite.run.backend();
    world.note(format!("the deployer {name:?} is the backend {backend}"));
}

/// States that the command line chooses the deployer.
/// That is always so: `--on` chooses the backend of a run.
///
/// ```gherkin
/// Given we have a CLI deployer specified
/// And topology has 3 validators
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase]
#[given(expr = "we have a CLI deployer specified")]
fn cli_deployer(world: &mut TrellisWorld) {
    let backend = world.suite.run.backend();
    world.note(format!("the deployer is the backend {backend}"));
}

/// Declares a scenario with this many nodes, which all connect to the first node.
///
/// ```gherkin
/// Given topology has 3 validators
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(
    counts_as(&[TOPOLOGY]),
    companions(&[(Position::Later, RUN)]),
    effect = founds(nodes)?,
    effect = ChainEffect::DeclaresNodes(nodes)
)]
#[given(expr = "topology has {int} validators")]
fn validators(world: &mut TrellisWorld, nodes: usize) {
    let declared = world.extension_mut::<Declared>();
    (declared.nodes, declared.executors) = (nodes, 0);
}

/// Declares a scenario with validators and additional executor nodes.
/// The nodes get the kinds `validator` and `executor` if the application file defines them.
///
/// ```gherkin
/// Given topology has 2 validators and 1 executors
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(
    counts_as(&[TOPOLOGY]),
    companions(&[(Position::Later, RUN)]),
    effect = founds(validators.saturating_add(executors))?,
    effect = ChainEffect::DeclaresNodes(validators.saturating_add(executors))
)]
#[given(expr = "topology has {int} validators and {int} executors")]
fn validators_and_executors(world: &mut TrellisWorld, validators: usize, executors: usize) {
    let declared = world.extension_mut::<Declared>();
    (declared.nodes, declared.executors) = (validators + executors, executors);
}

/// Sets how long a declared scenario sends transactions.
///
/// ```gherkin
/// Given topology has 3 validators
/// And run duration is 30 seconds
/// And transactions rate is 2 per block
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(companions(&[(Position::Later, RUN)]))]
#[given(expr = "run duration is {int} seconds")]
fn run_duration(world: &mut TrellisWorld, seconds: u64) {
    world.extension_mut::<Declared>().run_for = Duration::from_secs(seconds);
}

/// Sets the number of wallets in a declared scenario, and their total funds in the genesis block.
/// Each wallet gets 10 outputs, or fewer if the genesis block cannot hold that many.
///
/// ```gherkin
/// Given topology has 3 validators
/// And run duration is 30 seconds
/// And wallets total funds is 1000000 split across 4 users
/// And transactions rate is 2 per block
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(
    companions(&[(Position::Later, RUN), (Position::Anywhere, RATE)]),
    effect = ChainEffect::DeclaresTransfers(Some(users))
)]
#[given(expr = "wallets total funds is {int} split across {int} users")]
fn total_funds(world: &mut TrellisWorld, funds: u64, users: u64) -> StepResult {
    let declared = world.extension_mut::<Declared>();
    let each = funds.checked_div(users);
    declared.funds = Some(each.ok_or_else(|| StepError::mistake("there are no users"))?);
    declared.users = Some(users);
    Ok(())
}

/// Makes a declared scenario send this many transactions after each block.
///
/// ```gherkin
/// Given topology has 3 validators
/// And run duration is 30 seconds
/// And transactions rate is 2 per block
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets]),
    counts_as(&[RATE]),
    companions(&[(Position::Later, RUN)]),
    effect = ChainEffect::DeclaresTransfers(None)
)]
#[given(expr = "transactions rate is {int} per block")]
fn rate(world: &mut TrellisWorld, per_block: u32) {
    world.extension_mut::<Declared>().per_block = per_block;
}

/// Makes a declared scenario send this many transactions after each block, between this many wallets.
///
/// ```gherkin
/// Given topology has 3 validators
/// And run duration is 30 seconds
/// And transactions rate is 2 per block using 4 users
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets]),
    counts_as(&[RATE]),
    companions(&[(Position::Later, RUN)]),
    effect = ChainEffect::DeclaresTransfers(Some(users))
)]
#[given(expr = "transactions rate is {int} per block using {int} users")]
fn rate_of_users(world: &mut TrellisWorld, per_block: u32, users: u64) {
    let declared = world.extension_mut::<Declared>();
    declared.per_block = per_block;
    declared.users = Some(users);
}

/// Makes a declared scenario fail if there is no new block for 30 seconds or 14 block times, whichever is longer.
/// It also fails if a node is more than 5 blocks behind at the end.
/// Both `run scenario` and `scenario should succeed` must follow.
///
/// ```gherkin
/// Given topology has 3 validators
/// And run duration is 30 seconds
/// And expect consensus liveness
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(counts_as(&[LIVENESS]), companions(&[(Position::Later, RUN), (Position::Later, VERDICT)]))]
#[given(expr = "expect consensus liveness")]
fn expect_liveness(world: &mut TrellisWorld) {
    world.extension_mut::<Declared>().expects_liveness = true;
}

/// Sets how many blocks a node may be behind at the end of a declared scenario.
///
/// ```gherkin
/// Given topology has 3 validators
/// And run duration is 30 seconds
/// And expect consensus liveness
/// And consensus liveness lag allowance is 2
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(companions(&[(Position::Later, RUN), (Position::Anywhere, LIVENESS)]))]
#[given(expr = "consensus liveness lag allowance is {int}")]
fn lag_allowance(world: &mut TrellisWorld, blocks: u64) {
    world.extension_mut::<Declared>().lag = Some(blocks);
}

/// Starts the nodes of the declared scenario, and runs it.
/// If anything fails, the step reports all failures together.
///
/// ```gherkin
/// Given topology has 3 validators
/// And run duration is 30 seconds
/// And expect consensus liveness
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(
    counts_as(&[RUN]),
    companions(&[(Position::Earlier, TOPOLOGY)]),
    effect = ChainEffect::RunsDeclared
)]
#[when(expr = "run scenario")]
async fn run_scenario(world: &mut TrellisWorld) -> StepResult {
    let declared = world.extension_mut::<Declared>().clone();
    let names: Vec<NodeName> = Draft::names(declared.nodes).collect();
    let Some(first) = names.first() else {
        return Err(StepError::mistake(
            "the scenario has no nodes; add the step `topology has 3 validators` first",
        ));
    };

    let options = world.draft()?.chain.clone();
    let plan = declared.planned(options, world.app()?.chain());
    if !plan.mistakes.is_empty() {
        return Err(StepError::mistake(plan.mistakes.join("\n")));
    }
    let file = world.app()?.file();
    let draft = world.draft()?;
    draft.chain = plan.chain;
    for (index, name) in names.iter().enumerate() {
        let is_executor = index + declared.executors >= names.len();
        let kind = if is_executor { "executor" } else { "validator" };
        let kind = file.kinds().find(|known| known.as_str() == kind);
        draft
            .kinds
            .extend(kind.map(|it| (name.clone(), it.clone())));
    }
    for name in &names[1..] {
        draft
            .connections
            .insert(name.clone(), [first.clone()].into());
    }
    world.boot(names).await?;
    let load = declared.load(world.chain().ok());
    let context = world.observations()?.context(SEED);
    let began = world.attempt.journal.entries().last().map(|entry| entry.at);
    let failures = world.interruptible(load.run(&Arc::new(context))).await?;
    let errors = failures.into_iter().map(|it| it.error.within(it.source));
    fail_with_all(&errors.collect::<Vec<_>>())?;
    let evidence = evidence_since(world, began).await?;
    world.extension_mut::<Declared>().evidence = Some(evidence);
    Ok(())
}

/// The evidence of the expectations that passed after `began`. Without any, the scenario only claims that its nodes still answer.
async fn evidence_since(world: &TrellisWorld, began: Option<Duration>) -> StepResult<Evidence> {
    let entries = world.attempt.journal.entries().into_iter();
    let entries = entries.filter(|entry| Some(entry.at) > began);
    let passed = entries.filter_map(|entry| match entry.event {
        ClusterEvent::Passed { evidence, .. } => Some(evidence),
        _ => None,
    });
    if let Some(evidence) = passed.reduce(Evidence::and) {
        return Ok(evidence);
    }
    let view = world.interruptible(world.chain()?.now()).await??;
    let nodes = view.nodes.values();
    let answered = nodes.filter(|node| node.observed && node.failing.is_none());
    let names: Vec<&str> = answered.map(|node| &*node.name).collect();
    let evidence = Evidence::new(&names, names.len() as u64, Duration::ZERO)?;
    Ok(world.cluster()?.with_left_out(evidence))
}

/// Asserts that the declared scenario has succeeded, and reports its evidence.
/// `run scenario` must come first.
///
/// ```gherkin
/// Given topology has 3 validators
/// And run duration is 30 seconds
/// And expect consensus liveness
/// When run scenario
/// Then scenario should succeed
/// ```
#[phrase(counts_as(&[VERDICT]), companions(&[(Position::Earlier, RUN)]))]
#[then(expr = "scenario should succeed")]
fn succeeded(world: &mut TrellisWorld) -> Verdict {
    let evidence = world.extension_mut::<Declared>().evidence.clone();
    world.passed(evidence.ok_or_else(|| {
        StepError::mistake("no scenario was run; add the step `run scenario` first")
    })?)
}
