//! Plays one scenario on the runtime of the caller, so that a simulation can pause its time.
//!
//! It has the check, the hooks and the dispatcher of a run. It leaves out what belongs to the whole process: cucumber's runner, signals, the log and the output.

use std::{ffi::OsString, panic::AssertUnwindSafe, sync::Arc};

use cucumber::{
    event::{self, ScenarioFinished},
    step,
};
use futures::FutureExt as _;
use readable::panic_text;
use trellis_domain::VerdictKind;
use trellis_runtime::Journal;
use trellis_sessions::{StepError, StepResult};
use trellis_settings::Settings;

use super::{
    Harness, attempt::AttemptKey, board::Board, hooks::Context, options::HarnessOptions,
    screen::Screen, transcript::run_and_show,
};
use crate::{
    check::Selection,
    world::{ScenarioRef, TrellisWorld},
};

/// The kind and the message of a failed scenario.
type Failure = (Option<VerdictKind>, String);

impl Harness {
    /// Checks and runs its only scenario, and returns its events and its failure.
    ///
    /// `on_step` gets the number of each step that begins, from 1, and `None` when the steps are over.
    ///
    /// # Errors
    /// Invalid `arguments`, or the problems that the check has found.
    #[doc(hidden)]
    pub async fn play(
        mut self,
        arguments: Vec<OsString>,
        on_step: &dyn Fn(Option<usize>),
    ) -> StepResult<(Journal, Option<Failure>)> {
        let options = HarnessOptions::parse_as(self.command, arguments)?;
        self.load_apps(&options)?;
        let setup = self.set_up(&options, Settings::empty(|_| None))?;
        let checked = self.check(&setup, &Selection::default())?;
        if !checked.problems.is_empty() {
            let problems: Vec<_> = checked.problems.iter().map(|it| it.render(false)).collect();
            return Err(StepError::mistake(problems.join("\n")));
        }
        let scenarios: Vec<_> = checked.features.iter().flat_map(ScenarioRef::all).collect();
        let [scenario] = scenarios[..] else {
            return Err(StepError::mistake("there must be exactly one scenario"));
        };
        let suite = Arc::new(self.open_suite(setup, checked.plans).await?);
        let mut world = TrellisWorld::of(Arc::clone(&suite));
        // The folder of a passed scenario is kept too, so that the caller can judge its history.
        let context = Context::new(suite, true, String::new(), Board::new(Screen::silent()));
        let failure = run(Arc::new(context), scenario, &mut world, on_step).await;
        Ok((world.journal().clone(), failure))
    }
}

/// Calls the hooks and the steps as cucumber does. Each of them fails by a panic.
async fn run(
    context: Arc<Context>,
    scenario: ScenarioRef<'_>,
    world: &mut TrellisWorld,
    on_step: &dyn Fn(Option<usize>),
) -> Option<Failure> {
    Arc::clone(&context).before(scenario, world).await;
    let steps = async {
        for ((_, step), number) in scenario.steps().zip(1..) {
            on_step(Some(number));
            let step = step.clone();
            let matches = Vec::new();
            run_and_show(world, step::Context { step, matches }).await;
        }
    };
    let of_step = panic_of(steps).await;
    on_step(None);
    let finished = match of_step.clone() {
        Some(panic) => ScenarioFinished::StepFailed(None, None, event::StepError::Panic(panic)),
        None => ScenarioFinished::StepPassed,
    };
    let after = Arc::clone(&context).after(scenario, &finished, Some(world));
    let of_hook = panic_of(Box::pin(after)).await;
    let panics = of_step.iter().chain(&of_hook);
    let errors = panics.map(|info| panic_text(&**info).to_owned());
    let error = errors.reduce(|first, second| format!("{first}\n{second}"))?;
    let key = AttemptKey {
        scenario: scenario.key(),
        attempt: 1,
    };
    let (report, evidence) = context.report(&key, scenario.full_name(), None, error);
    Some((evidence.kind, report.error))
}

async fn panic_of(work: impl Future<Output = ()>) -> Option<event::Info> {
    let ended = AssertUnwindSafe(work).catch_unwind().await;
    ended.err().map(Into::into)
}
