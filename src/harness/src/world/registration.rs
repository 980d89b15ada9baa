//! Makes [`TrellisWorld`] a World of cucumber.
//!
//! Only a `Harness` can run it: the harness finds each step through `Definitions`, and `World::collection` has no shipped step.

use cucumber::{
    Step, World,
    codegen::{LazyRegex, StepConstructor, WorldInventory, anyhow, collect},
    step::Location,
};

use super::TrellisWorld;

/// Declares the types that the step attributes fill in.
macro_rules! step_types {
    ($($name:ident),*) => {$(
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
}
