//! Random faults: These steps inject faults that the seed of the run chooses.
//! [`trellis explore`](../how-to/find-bugs.md#search-and-shrink) tries many seeds, and shrinks a failure to a few steps.

use std::str::FromStr;

use cucumber::Parameter;
use trellis_domain::NodeName;
use trellis_harness::{
    parameter,
    phrase::{Declaration, Effect, NodeRef, RandomFaults, Topic, Within},
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_scenario::{FaultKind, Schedule, Scope};
use trellis_sessions::{StepError, StepResult};

parameter!(FaultKinds, NodeNames);

/// One or more [kinds of random faults](../how-to/find-bugs.md#random-faults), such as `kills` or `kills, partitions and member changes`.
#[derive(Debug, Clone, Parameter)]
#[param(
    name = "faults",
    regex = "[a-z]+(?: [a-z]+)?(?:(?:, and |, | and )[a-z]+(?: [a-z]+)?)*"
)]
pub(crate) struct FaultKinds(Vec<FaultKind>);

impl FromStr for FaultKinds {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let names = text.split(',').flat_map(|part| part.split(" and "));
        let names = names.map(str::trim).filter(|name| !name.is_empty());
        names.map(str::parse).collect::<Result<_, _>>().map(Self)
    }
}

/// One or more nodes by name, such as `DB` or `DB, CACHE and NODE_2`.
#[derive(Debug, Clone, Parameter)]
#[param(
    name = "node_names",
    regex = "(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*)(?:(?:, | and )(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*))*"
)]
pub(crate) struct NodeNames(Vec<NodeName>);

impl FromStr for NodeNames {
    type Err = trellis_domain::NameError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let names = text.split(", ").flat_map(|part| part.split(" and "));
        names
            .map(|name| name.trim_matches('"').parse())
            .collect::<Result<_, _>>()
            .map(Self)
    }
}

const PHRASE: Declaration = Topic::Faults.phrase();

fn injects(
    FaultKinds(kinds): FaultKinds,
    duration: Within,
    scope: &Scope,
) -> Result<Vec<Effect>, String> {
    Schedule::check(&kinds, *duration)?;
    scope.check(&kinds)?;
    let operations = scope.operations(&kinds).into_iter();
    let effects = operations.map(|(operation, node)| match node {
        Some(name) => Effect::Does(operation, NodeRef::Named(name.clone())),
        None => Effect::DoesToAll(operation),
    });
    let mut effects: Vec<Effect> = effects.collect();
    let faults = RandomFaults {
        kinds,
        duration: *duration,
        has_scope: !matches!(scope, Scope::Members | Scope::Minority),
        is_in_dependency: false,
        spares_majority: *scope == Scope::Minority,
    };
    effects.push(Effect::InjectsRandom(faults));
    Ok(effects)
}

/// Injects [a random schedule](../how-to/find-bugs.md#random-faults) with each of these kinds of faults into the managed nodes.
/// The cluster must be healthy before the step, and is healed after it.
/// Time spent waiting for a leader, or for nodes to be ready again, does not count towards the duration.
/// The last round of faults is always completed, so the step can take several seconds longer.
/// Trellis writes the schedule as steps to the folder of the scenario, and `--seed` repeats it.
///
/// ```gherkin
/// When I keep writing
/// And I inject random kills and partitions for 30 seconds
/// Then no acknowledged write is lost
/// ```
#[phrase(ends_windows, effect = injects(kinds, duration, &Scope::Members)?)]
#[when(expr = "I inject random {faults} for {duration}")]
async fn inject(world: &mut TrellisWorld, kinds: FaultKinds, duration: Within) -> StepResult {
    inject_in(world, Scope::Members, kinds, duration).await
}

/// Injects random faults, but always leaves a majority of the nodes without a fault.
/// With three or four nodes, that means one fault at a time.
/// A node that has refused to start with damaged files counts as faulty.
///
/// ```gherkin
/// When I inject random kills for 30 seconds, sparing a majority
/// ```
#[phrase(ends_windows, effect = injects(kinds, duration, &Scope::Minority)?)]
#[when(expr = "I inject random {faults} for {duration}(,) sparing a majority")]
async fn inject_sparing(
    world: &mut TrellisWorld,
    kinds: FaultKinds,
    duration: Within,
) -> StepResult {
    inject_in(world, Scope::Minority, kinds, duration).await
}

/// Injects random faults into the managed nodes, and also into these [dependencies](../how-to/dependencies.md#random-faults).
/// The name of a cluster stands for all its nodes.
///
/// ```gherkin
/// When I inject random kills and cuts for 30 seconds, including DB
/// ```
#[phrase(ends_windows, effect = injects(kinds, duration, &Scope::Including(nodes.0))?)]
#[when(expr = "I inject random {faults} for {duration}(,) including {node_names}")]
async fn inject_including(
    world: &mut TrellisWorld,
    kinds: FaultKinds,
    duration: Within,
    nodes: NodeNames,
) -> StepResult {
    inject_in(world, Scope::Including(nodes.0), kinds, duration).await
}

/// Injects random faults only into these nodes or dependencies.
///
/// ```gherkin
/// When I inject random power losses for 30 seconds, only on DB
/// ```
#[phrase(ends_windows, effect = injects(kinds, duration, &Scope::Only(nodes.0))?)]
#[when(expr = "I inject random {faults} for {duration}(,) only on {node_names}")]
async fn inject_only(
    world: &mut TrellisWorld,
    kinds: FaultKinds,
    duration: Within,
    nodes: NodeNames,
) -> StepResult {
    inject_in(world, Scope::Only(nodes.0), kinds, duration).await
}

async fn inject_in(
    world: &mut TrellisWorld,
    scope: Scope,
    kinds: FaultKinds,
    duration: Within,
) -> StepResult {
    let source = world.attempt.steps.random;
    world.attempt.steps.random += 1;
    let context = world.observations()?.context(world.seed());
    let schedule = scope.draw(&context, source, &kinds.0, *duration)?;
    let path = world.folder().join(format!("faults-{}.txt", source + 1));
    let written = tokio::fs::write(&path, schedule.to_string()).await;
    written.map_err(|it| StepError::from(it).within(format!("cannot write {}", path.display())))?;
    let (faults, seed) = (schedule.faults(), world.seed());
    world.report(&format!("{faults} random faults from the seed {seed}"));
    world.interruptible(schedule.inject(&context)).await??;
    Ok(())
}
