//! Makes [`TrellisWorld`] a World of cucumber.
//!
//! This replaces `#[derive(World)]`, whose `collection` would miss the expressions that the check compiles on demand.

use cucumber::{
    Step, World,
    codegen::{LazyRegex, StepConstructor, WorldInventory, anyhow, collect, inventory, step_regex},
    step::{Collection, Location},
};

use super::TrellisWorld;

/// Declares the types that the step attributes fill in.
macro_rules! step_types {
    ($($name:ident),*) => {$(
        #[doc(hidden)]
        pub struct $name {
            pub loc: Location,
            pub regex: LazyRegex,
            pub func: Step<TrellisWorld>,
        }

        impl StepConstructor<TrellisWorld> for $name {
            fn inner(&self) -> (Location, LazyRegex, Step<TrellisWorld>) {
                (self.loc, self.regex, self.func)
            }
        }

        collect!($name);
    )*};
}

step_types!(GivenStep, WhenStep, ThenStep);

impl WorldInventory for TrellisWorld {
    type Given = GivenStep;
    type When = WhenStep;
    type Then = ThenStep;
}

impl World for TrellisWorld {
    type Error = anyhow::Error;

    async fn new() -> anyhow::Result<Self> {
        Ok(Self::open()?)
    }

    fn collection() -> Collection<Self> {
        let mut all = Collection::new();
        for step in inventory::iter::<GivenStep> {
            all = all.given(Some(step.loc), step_regex(step.regex), step.func);
        }
        for step in inventory::iter::<WhenStep> {
            all = all.when(Some(step.loc), step_regex(step.regex), step.func);
        }
        for step in inventory::iter::<ThenStep> {
            all = all.then(Some(step.loc), step_regex(step.regex), step.func);
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use cucumber::gherkin::{Feature, GherkinEnv};

    use super::*;
    use crate::world::Definitions;

    #[test]
    fn the_collection_finds_a_step_after_a_check() {
        assert!(Definitions::get().all().count() > 0);
        let text = "Feature: a\n  Scenario: b\n    Given a cluster of 3 nodes\n";
        let feature = Feature::parse(text, GherkinEnv::default()).unwrap();
        let collection = TrellisWorld::collection();
        let found = collection.find(&feature.scenarios[0].steps[0]).unwrap();
        let (.., context) = found.expect("the step is defined");
        assert_eq!(context.matches[1].1, "3");
    }
}
