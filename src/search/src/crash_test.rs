//! `trellis crash-test`: checks each state that a crash of one command could leave in a folder.
//!
//! 1. The `program` runs once in the `sandbox`, while the supervisor saves its states.
//!    If the sandbox has changed what the program does, `fidelity` ends the test.
//! 2. The states become `cases`. The `judge` decides on each, with the user's check or by the
//!    `contents` of the files. No node has to start, so a state costs only its check.
//! 3. `checking` runs that loop, and its tally gives the `verdict`.
//! 4. The `results` folder gets a `report` for each finding, with a `script` and `attachments`.

mod attachments;
mod cases;
mod checking;
mod contents;
mod fidelity;
mod input;
mod judge;
mod options;
mod program;
mod progress;
mod report;
mod results;
mod sandbox;
mod script;
mod verdict;

use std::time::Instant;

use readable::counted;

pub use self::options::{CrashFault, CrashTest};
use self::{
    checking::Checking,
    judge::Judge,
    program::Program,
    progress::{Progress, Stage},
    results::Results,
    sandbox::Sandbox,
    verdict::Verdict,
};
use crate::{Ending, SearchError, Surroundings, trial::job_count};

/// Runs the test to its end.
///
/// # Errors
/// There is no verdict, as for a program or a check that fails without a crash.
pub async fn crash_test(
    test: &CrashTest,
    surroundings: Surroundings,
) -> Result<Ending, SearchError> {
    let began = Instant::now();
    let test = &CrashTest {
        seed: test.seed.or_else(|| Some(fastrand::u32(..).into())),
        ..test.clone()
    };
    let sandbox = Sandbox::new(&test.folder, &surroundings.state_folder).await?;
    let results = Results::new(test, &sandbox.folder, &surroundings.out)?;
    let progress = Progress::new(surroundings.progress);
    let work = Box::pin(progress.show_during(run(test, &sandbox, &results, &progress)));
    let Some(verdict) = surroundings.interrupt.run_until_cancelled(work).await else {
        return Ok(Ending::Clean(format!("interrupted {}", progress.reached())));
    };
    let verdict = verdict.unwrap_or_else(|error| Verdict::Unknown(error.to_string()));
    match results.write_junit(&verdict, began.elapsed()) {
        Ok(file) => progress.say(&format!("results for CI: {}", file.display())),
        // The exit code still tells the verdict.
        Err(error) => progress.say(&error.to_string()),
    }
    verdict.into_ending()
}

async fn run(
    test: &CrashTest,
    sandbox: &Sandbox,
    results: &Results<'_>,
    progress: &Progress,
) -> Result<Verdict, SearchError> {
    let program = Program::record(test, sandbox).await?;
    for note in fidelity::notes(&program) {
        progress.say(&note);
    }
    progress.enter(Stage::TryingCheck);
    let judge = Judge::new(&program, job_count(test.jobs)).await?;
    let cases = cases::in_order(&program.recorded, &program.end, &test.faults);
    progress.say(&format!(
        "{} has made {}; checking {} with the seed {}",
        program.name,
        program.describe_calls(),
        counted(cases.len(), "state"),
        test.seed.unwrap_or_default()
    ));
    let checking = Checking::new(&program, &judge, &cases, progress);
    let tally = checking.run().await?;
    Ok(Verdict::new(&program, &judge, tally, results).await)
}
