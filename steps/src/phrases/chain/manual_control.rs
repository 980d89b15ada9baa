//! Manual control: These steps let you control a running scenario by appending commands to a file.

mod command;

use std::{env, path::PathBuf, time::Duration};

use trellis_chain::Wallet;
use trellis_clock::{Instant, timeout};
use trellis_harness::{
    phrase::{Declaration, Effect, SnapshotEffect, Topic, Within},
    world::{Extension, TrellisWorld},
};
use trellis_macros::phrase;
use trellis_scenario::CommandFile;
use trellis_sessions::{Program, StepError, StepResult, fail_with_all};

use self::command::Command;
use super::{
    wallets::{await_wallet, log_wallets},
    workloads::perform,
};

/// The variable with the path of the file.
const VARIABLE: &str = "CUCUMBER_MANUAL_COMMAND_FILE";

const PHRASE: Declaration = Topic::Chains.phrase();

/// The command file of earlier steps, whose commands must not run again.
#[derive(Default)]
struct Continued(Option<CommandFile>);

impl Extension for Continued {}

fn path() -> Option<PathBuf> {
    env::var_os(VARIABLE)
        .filter(|path| !path.is_empty())
        .map(PathBuf::from)
}

fn needs_file() -> Vec<Effect> {
    let lacks = || Effect::Lacks(Program::named("a command file", format!("set {VARIABLE}")));
    path().is_none().then(lacks).into_iter().collect()
}

/// Runs the [commands](../how-to/chains.md#control-a-scenario-by-hand) in the file that `CUCUMBER_MANUAL_COMMAND_FILE` names, until the command `STOP` or the end of the time.
/// If a command fails, Trellis reports it and continues, and the step fails at its end.
/// The step also fails if a line has not run by then, such as an invalid line that you did not correct.
/// A later step of this kind continues after the commands that have run.
///
/// ```gherkin
/// When I perform manual control of transactions for all wallets for 10 minutes
/// ```
#[phrase(ends_windows, effect = needs_file(), effect = SnapshotEffect::Unknown)]
#[when(expr = "I perform manual control of transactions for all wallets for {duration}")]
async fn control_for(world: &mut TrellisWorld, duration: Within) -> StepResult {
    control(world, *duration).await
}

/// Runs the commands in the file that `CUCUMBER_MANUAL_COMMAND_FILE` names until the command `STOP`, without a timeout.
///
/// ```gherkin
/// When I perform manual control of transactions for all wallets no time-out
/// ```
#[phrase(effect = needs_file(), effect = SnapshotEffect::Unknown)]
#[when(expr = "I perform manual control of transactions for all wallets no time-out")]
async fn control_until_stopped(world: &mut TrellisWorld) -> StepResult {
    control(world, Duration::MAX).await
}

async fn control(world: &mut TrellisWorld, duration: Duration) -> StepResult {
    let path = path().ok_or_else(|| StepError::mistake(format!("set {VARIABLE}")))?;
    let earlier = world.extension_mut::<Continued>().0.take();
    let mut file = earlier.unwrap_or_else(|| CommandFile::new(path.clone()));
    let path = path.display();
    world.report(&format!("waiting for commands in {path}"));
    let (begun, mut failures, mut stopped_at) = (Instant::now(), Vec::new(), usize::MAX);
    while let Some(left) = duration.checked_sub(begun.elapsed())
        && let Ok(next) = world.interruptible(timeout(left, file.next())).await?
    {
        let (number, line) = match next {
            Ok(next) => next,
            Err(error) => {
                failures.push(StepError::mistake(format!(
                    "cannot continue with {path}: {error}"
                )));
                break;
            }
        };
        let command_line = format!("{path}:{number}: {line}");
        let result = match line.parse() {
            Ok(Command::Stop) => {
                stopped_at = number;
                break;
            }
            Ok(command) => run(world, command).await.map(|()| "done".to_owned()),
            Err(problem) => {
                file.reject(&line);
                Ok(format!("invalid: {problem}; correct or remove this line"))
            }
        };
        let text = result.unwrap_or_else(|error| {
            failures.push(error.clone().within(&command_line));
            format!("failed: {error}")
        });
        world.report(&format!("{command_line}: {text}"));
    }
    let remaining = file.remaining().await;
    let remaining =
        remaining.map_err(|error| StepError::from(error).within(format!("cannot read {path}")))?;
    for (number, line) in remaining.iter().filter(|(number, _)| *number < stopped_at) {
        let why = match line.parse() {
            Ok(Command::Stop) => break,
            Ok(_) => "the step ended before it".to_owned(),
            Err(problem) => problem,
        };
        failures.push(StepError::mistake(format!(
            "{path}:{number}: {line}: not run: {why}"
        )));
    }
    world.extension_mut::<Continued>().0 = Some(file);
    fail_with_all(&failures)
}

async fn run(world: &mut TrellisWorld, command: Command) -> StepResult {
    match command {
        Command::Stop => Ok(()),
        Command::Step(text) => world.run(&format!("When {text}")).await,
        Command::Balance(wallets) => log_wallets(world, &wallets.open(world).await?).await,
        Command::ClearEncumbrances(wallets) => {
            for wallet in wallets.open(world).await? {
                world.chain()?.clear_encumbrances(&wallet).await?;
            }
            Ok(())
        }
        Command::Verify {
            wallet,
            state,
            outputs,
            value,
            within,
        } => {
            let goal = format!("{outputs} {state} outputs and {value} LGO");
            let holds = |wallet: &Wallet| {
                state
                    .of(wallet)
                    .is_some_and(|(count, sum)| outputs.holds(count) && value.holds(sum))
            };
            await_wallet(world, &wallet, &goal, within, &holds)
                .await
                .map(drop)
        }
        Command::Continuous(wallets, cycle, cycles) => {
            perform(world, wallets, cycle, cycles, None).await
        }
    }
}
