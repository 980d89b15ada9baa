//! Runs step functions, for the runner and for composite steps.

use std::{panic::AssertUnwindSafe, path::Path, time::Duration};

use cucumber::gherkin::{Step, StepType};
use futures::FutureExt;
use trellis_gherkin::Pickle;
use trellis_report::ClusterEvent;
use trellis_runtime::Journal;
use trellis_sessions::{StepError, StepResult};

use super::{
    TrellisWorld,
    definitions::{Definition, Definitions, Found},
};
use crate::phrase::converted;

/// Records the start of a step and runs it, unless an invariant was violated before. Like a step function, it panics to fail.
pub(crate) async fn run_step(world: &mut TrellisWorld, step: Step) {
    if let Some(violation) = world.attempt.journal.violation() {
        panic!("not run, since the scenario has failed: {violation}");
    }
    let text = format!("{} {}", step.keyword.trim(), step.value);
    world.attempt.journal.begin_step(text);
    world.attempt.steps.begun += 1;
    let _running = RunningStep::begin(world);
    world.attempt.steps.role_wait.send_replace(Duration::ZERO);
    if step.ty == StepType::When {
        world.attempt.steps.last_action = world.log_marks();
    }
    let definition = definition_of(&step).expect("the check found the step before");
    (definition.function)(world, definition.context(step)).await;
    if let Err(error) = world.confirm_restored().await {
        panic!("{error}");
    }
}

fn definition_of(step: &Step) -> StepResult<&'static Definition> {
    let problem = match Definitions::get().find(&step.value) {
        Found::One(definition, _) => return Ok(definition),
        Found::Undefined(_) => "undefined",
        Found::Ambiguous(_) => "ambiguous",
    };
    Err(StepError::new(format!("{problem} step: {:?}", step.value)))
}

/// Records when a step begins, and when it ends in any way.
struct RunningStep(Journal, u64);

impl RunningStep {
    fn begin(world: &TrellisWorld) -> Self {
        let number = world.attempt.steps.begun;
        world
            .attempt
            .journal
            .attach(ClusterEvent::step_began(number));
        Self(world.attempt.journal.clone(), number)
    }
}

impl Drop for RunningStep {
    fn drop(&mut self) {
        self.0.attach(ClusterEvent::step_ended(self.1));
    }
}

impl TrellisWorld {
    /// Runs `steps` one after the other, as in a feature, with their tables and doc strings.
    ///
    /// # Errors
    /// The first step that fails, or is undefined.
    pub async fn run(&mut self, steps: &str) -> StepResult {
        for step in parsed(steps)? {
            let definition = definition_of(&step)?;
            // The check before the run has not seen this step.
            let needs = definition.declaration.map_or(&[][..], |it| it.kv_features);
            if let Some(message) = self.app().ok().and_then(|app| app.lacking_kv(needs)) {
                return Err(StepError::new(message).within(&step.value));
            }
            let (function, context) = (definition.function, definition.context(step.clone()));
            self.attempt.steps.role_wait.send_replace(Duration::ZERO);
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
