//! Runs step functions, for the runner and for composite steps.

use std::{panic::AssertUnwindSafe, path::Path, sync::LazyLock, time::Duration};

use cucumber::{
    gherkin::{Step, StepType},
    step::{Collection, Context},
};
use futures::{FutureExt, future::LocalBoxFuture};
use trellis_gherkin::Pickle;

use crate::{
    StepError, StepResult, TrellisWorld,
    check::{collection_of, converted},
};

/// All step functions, unwrapped.
static STEPS: LazyLock<Collection<TrellisWorld>> = LazyLock::new(|| collection_of(|step| step));

/// Records the start of a step and runs it, unless an invariant was violated before.
pub(crate) fn run_step(world: &mut TrellisWorld, context: Context) -> LocalBoxFuture<'_, ()> {
    if let Some(violation) = world.journal.violation() {
        return async move { panic!("not run, since the scenario has failed: {violation}") }
            .boxed_local();
    }
    let step = &context.step;
    let text = format!("{} {}", step.keyword.trim(), step.value);
    world.journal.begin_step(text);
    world.steps_begun += 1;
    world.role_wait.send_replace(Duration::ZERO);
    if step.ty == StepType::When {
        world.mark_logs();
    }
    let found = STEPS.find(step).ok().flatten();
    let (function, ..) = found.expect("the runner found the step before");
    async move {
        function(world, context).await;
        if let Err(error) = world.confirm_restored().await {
            panic!("{error}");
        }
    }
    .boxed_local()
}

impl TrellisWorld {
    /// Runs `steps` one after the other, as in a feature, with their tables and doc strings.
    ///
    /// # Errors
    /// The first step that fails, or is undefined.
    pub async fn run(&mut self, steps: &str) -> StepResult {
        for step in parsed(steps)? {
            let found = STEPS.find(&step)?;
            let Some((function, .., context)) = found else {
                return Err(StepError::new(format!("undefined step: {:?}", step.value)));
            };
            self.role_wait.send_replace(Duration::ZERO);
            // Cucumber turns the error of a step into a panic.
            let run = AssertUnwindSafe(function(self, context)).catch_unwind();
            run.await.map_err(|panic| {
                let text = panic.downcast_ref::<String>().map(String::as_str);
                StepError::new(text.unwrap_or("it panicked")).within(&step.value)
            })?;
            Box::pin(self.confirm_restored()).await?;
        }
        Ok(())
    }
}

/// The steps in `text`. One without a keyword would be taken for a description, and never run.
fn parsed(text: &str) -> StepResult<Vec<Step>> {
    let feature = format!("Feature: composite\n  Scenario: composite\n{text}\n");
    let document = trellis_gherkin::parse(&feature)
        .map_err(|errors| StepError::new(errors.to_string()).within("composite step"))?;
    let pickles: Vec<Pickle<'_>> = document.pickles().collect();
    let feature = converted(Path::new("composite"), &pickles);
    let scenarios = feature.into_iter().flat_map(|feature| feature.scenarios);
    let mut complete = scenarios.filter(|it| it.description.is_none() && !it.steps.is_empty());
    let scenario = complete.next().ok_or_else(|| {
        StepError::new(format!(
            "each composite step needs a keyword such as `When`: {text:?}"
        ))
    })?;
    Ok(scenario.steps)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_without_a_keyword_are_refused() {
        let complete = "When I write 1 key\nThen no acknowledged write is lost";
        assert_eq!(parsed(complete).unwrap().len(), 2);
        for incomplete in ["", "I write 1 key", "I write 1 key\nThen no write is lost"] {
            let error = parsed(incomplete).unwrap_err().to_string();
            assert!(error.contains("needs a keyword"), "{error}");
        }
    }
}
