//! Random faults: the phrase that injects the faults of a seed, which [`trellis explore`](../how-to/find-bugs.md#search-and-shrink) varies and shrinks.

use std::str::FromStr;

use cucumber::{Parameter, when};
use trellis_scenario::{FaultKind, Schedule};
use trellis_sessions::{StepError, StepResult};

use crate::{
    phrase::{Effect, OwnEffect, Topic, Within, declare, parameter},
    world::TrellisWorld,
};

parameter!(FaultKinds);

/// Some of the [kinds of random faults](../how-to/find-bugs.md#random-faults): `kills`, `kills, partitions and member changes`.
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

declare! {
    Topic::Faults.phrase();
    "I inject random {faults} for {duration}" => effects(|step| {
        let FaultKinds(kinds) = step.get(0)?;
        Schedule::check(&kinds, *step.get::<Within>(1)?)?;
        let mut operations: Vec<_> = kinds.iter().flat_map(|it| it.operations()).collect();
        // The nodes run again afterwards.
        operations.sort_by_key(|it| **it == trellis_domain::Operation::Start);
        Ok(operations.into_iter().copied().map(Effect::DoesToAll).collect())
    }).also(|step| Ok(OwnEffect::InjectsRandom(step.get::<FaultKinds>(0)?.0))),
}

/// Expands the seed of the run into [a schedule](../how-to/find-bugs.md#random-faults) with each of these kinds, writes it as steps to the folder of the scenario, and injects it into the managed nodes. The time does not count waits for a leader, or for nodes to be ready again. The cluster must be healthy before, and is healed after. `--seed` repeats the schedule.
#[when(expr = "I inject random {faults} for {duration}")]
async fn inject(world: &mut TrellisWorld, kinds: FaultKinds, duration: Within) -> StepResult {
    let source = world.attempt.steps.random;
    world.attempt.steps.random += 1;
    let context = world.observations()?.context(world.seed());
    let schedule = Schedule::draw(&context, source, &kinds.0, *duration)?;
    let path = world
        .attempt
        .folder
        .join(format!("faults-{}.txt", source + 1));
    let written = tokio::fs::write(&path, schedule.to_string()).await;
    written.map_err(|it| StepError::from(it).within(format!("cannot write {}", path.display())))?;
    let (faults, seed) = (schedule.faults(), world.seed());
    world.report(&format!("{faults} random faults from the seed {seed}"));
    world.interruptible(schedule.inject(&context)).await??;
    Ok(())
}
