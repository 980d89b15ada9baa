//! Runs step functions, for the runner and for composite steps.

use std::{panic::AssertUnwindSafe, time::Duration};

use cucumber::gherkin::{Step, StepType};
use futures::FutureExt;
use trellis_domain::VerdictKind;
use trellis_report::ClusterEvent;
use trellis_runtime::Journal;
use trellis_sessions::{
    __private::{background_failure, error_of_panic},
    StepError, StepResult,
};

use super::{
    TrellisWorld,
    definitions::{Definition, Definitions, Found},
};
use crate::phrase::parsed_steps;

/// Records the start of a step of a feature, unless background work has failed before.
pub(crate) fn begin_step(world: &mut TrellisWorld, step: &Step) -> StepResult<RunningStep> {
    if let Some(failure) = background_failure(&world.attempt.journal) {
        return Err(failure.within("not run, since the scenario has failed"));
    }
    let text = format!("{} {}", step.keyword.trim(), step.value);
    world.attempt.journal.begin_step(text);
    world.attempt.steps.begun += 1;
    if step.ty == StepType::When {
        world.attempt.steps.last_action = world.log_marks();
    }
    Ok(RunningStep::begin(world))
}

fn definition_of(step: &Step) -> StepResult<&'static Definition> {
    let problem = match Definitions::get().find(&step.value) {
        Found::One(definition, _) => return Ok(definition),
        Found::Undefined(_) => "undefined",
        Found::Ambiguous(_) => "ambiguous",
    };
    Err(StepError::mistake(format!(
        "{problem} step: {:?}",
        step.value
    )))
}

/// Records when a step begins, and when it ends in any way.
pub(crate) struct RunningStep(Journal, u64);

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
        for step in parsed_steps(steps)? {
            let definition = definition_of(&step)?;
            // The check before the run has not seen this step.
            let needs = definition.declaration.map_or(&[][..], |it| it.kv_features);
            if let Some(message) = self.app().ok().and_then(|app| app.lacking_kv(needs)) {
                return Err(StepError::mistake(message).within(&step.value));
            }
            let ran = self.run_defined(&step).await;
            ran.map_err(|error| error.within(&step.value))?;
        }
        Ok(())
    }

    /// Calls the function of `step`.
    pub(crate) async fn run_defined(&mut self, step: &Step) -> StepResult {
        let definition = definition_of(step)?;
        self.attempt.steps.role_wait.send_replace(Duration::ZERO);
        // Cucumber turns the error of a step into a panic.
        let run = (definition.function)(self, definition.context(step.clone()));
        let ran = AssertUnwindSafe(run).catch_unwind().await;
        ran.map_err(|panic| match error_of_panic(&*panic) {
            // An error of the operating system or of another library, or a bug of Trellis.
            error if error.kind().is_none() && definition.is_shipped() => {
                error.with_kind(VerdictKind::Environment)
            }
            error => error,
        })?;
        Box::pin(self.confirm_restored()).await
    }
}
