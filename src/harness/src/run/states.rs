//! A worker of a search: it records one step of its scenario, and repeats the last steps for each crash state that the search names.
//!
//! Cucumber runs each step once. So the checks happen within the first of those steps, which then only show how the last check has ended.
//! A state that fails is thereby an ordinary failure of the scenario.

mod checker;
pub(crate) mod protocol;

use std::{
    env, io,
    ops::ControlFlow,
    os::{fd::AsFd as _, unix::net},
};

use cucumber::gherkin::Step;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
};
use trellis_bootstrap::{Recorded, Recording};
use trellis_clock::sleep;
use trellis_domain::VerdictKind;
use trellis_runtime::{BLIND_SPOT, CrashStates};
use trellis_sessions::{StepError, StepResult};

use self::{
    checker::Checker,
    protocol::{Answer, Order, Script, keeps_trials},
};
use super::transcript::run_expanded;
use crate::world::{Extension, ScenarioRef, Senders, TrellisWorld};

/// How often a state that has failed is checked again after the control, so that the report ends with its failure.
const REPEATS_MAX: usize = 3;

/// It is out of the World while it runs a step.
#[derive(Default)]
struct Slot(Option<Box<Worker>>);

impl Extension for Slot {}

struct Worker {
    script: Script,
    /// The steps of a check.
    steps: Vec<Step>,
    /// The number of the step that cucumber runs.
    number: u64,
    checker: Option<(Checker, Recorded)>,
    /// The step that has failed in the last check, with its error.
    failure: Option<Failure>,
    /// Whether the scenario has failed on a saved state.
    has_failed_state: bool,
}

/// An error, with the number of its step.
type Failure = (u64, StepError);

/// How the check of a state has ended.
enum Checked {
    /// With what its start has shown, and the texts of its crashes.
    Passed(Recorded, Vec<String>),
    /// It cannot be restored at present.
    Refused,
    /// Without an error, an incident has failed it.
    Failed(Option<Failure>),
}

/// Makes the scenario a worker, if a search has asked for that.
pub(super) fn prepare(world: &mut TrellisWorld, scenario: ScenarioRef<'_>) {
    let script = env::var(Script::VARIABLE).ok();
    let Some(script) = script.and_then(|it| serde_json::from_str::<Script>(&it).ok()) else {
        return;
    };
    world.attempt.plan.loses_writes |= script.recording.has_losses;
    let steps = scenario.steps().zip(1..);
    let steps = steps.filter(|(_, number)| *number >= script.check);
    world.add_extension(Slot(Some(Box::new(Worker {
        steps: steps.map(|((_, step), _)| step.clone()).collect(),
        script,
        number: 0,
        checker: None,
        failure: None,
        has_failed_state: false,
    }))));
}

/// The script of its worker, if the failure of the scenario is that of a saved state, which its feature does not reproduce.
pub(super) fn script_of_failed_state(world: &TrellisWorld) -> Option<&Script> {
    let worker = world.extension::<Slot>()?.0.as_ref()?;
    worker.has_failed_state.then_some(&worker.script)
}

/// Runs a step of the feature. Outside a worker, that is all.
pub(super) async fn run_step(world: &mut TrellisWorld, step: &Step) -> StepResult {
    if world.extension::<Slot>().is_none() {
        return run_expanded(world, step).await;
    }
    let worker = world.extension_mut::<Slot>().0.take();
    let mut worker = worker.expect("steps run one after the other");
    let ran = Box::pin(worker.run_step(world, step)).await;
    world.add_extension(Slot(Some(worker)));
    ran
}

impl Worker {
    async fn run_step(&mut self, world: &mut TrellisWorld, step: &Step) -> StepResult {
        self.number += 1;
        if self.number == self.script.recorded {
            return self.record(world, step).await;
        }
        if self.number < self.script.check {
            return run_expanded(world, step).await;
        }
        if let Some((checker, recorded)) = self.checker.take() {
            self.failure = self.serve(world, checker, recorded).await.err();
        }
        match self.failure.take_if(|(number, _)| *number == self.number) {
            Some((_, error)) => Err(error),
            None => Ok(()),
        }
    }

    async fn record(&mut self, world: &mut TrellisWorld, step: &Step) -> StepResult {
        let states = match CrashStates::of(world.cluster()?).await {
            Ok(states) => states,
            Err(reason) => {
                offer_nothing(world, reason);
                return run_expanded(world, step).await;
            }
        };
        Senders::allow_missed_rate(world);
        let recording = self.script.recording;
        let work = async {
            run_expanded(world, step).await?;
            if recording.stalls {
                // Otherwise the node would get less far than in a trial.
                let held = states.ask(|it| it.held_for()).await?;
                world.interruptible(sleep(held)).await?;
            }
            StepResult::Ok(())
        };
        let (ran, recorded) = states.during(Some(recording), work).await?;
        ran?;
        match &recorded.obstacle {
            Some(reason) if recorded.moments.is_empty() => offer_nothing(world, reason),
            _ if states.cluster.tasks().can_rewind() => {
                let checker = Checker::new(world, states, &recorded.moments);
                self.checker = Some((checker, recorded));
            }
            _ => offer_nothing(
                world,
                "the scenario has background work that cannot return to an earlier time",
            ),
        }
        Ok(())
    }

    /// Checks states until one fails, or the search has no further one.
    async fn serve(
        &mut self,
        world: &mut TrellisWorld,
        mut checker: Checker,
        recorded: Recorded,
    ) -> Result<(), Failure> {
        let own = |error: StepError| (self.script.check, error);
        if checker.senders.are_judged(world) {
            offer_nothing(world, "a step judges the load of the whole scenario");
            return Ok(());
        }
        if !checker.end_node(world).await.map_err(own)? {
            return Ok(());
        }
        let mut socket = socket().map_err(|it| own(it.into()))?;
        let mut offer = checker.offer(recorded, None);
        offer.notes.extend(checker.states.blind_spots().await);
        let mut answer = Answer::Passed(offer);
        loop {
            let order = world.interruptible(exchange(&mut socket, &answer)).await;
            let Some(order) = order.map_err(own)? else {
                return Ok(());
            };
            answer = match self.check(world, &checker, order).await {
                Checked::Passed(recorded, crashes) => {
                    checker.control = order.state;
                    Answer::Passed(checker.offer(recorded, Some((order.state, crashes))))
                }
                Checked::Refused => Answer::Refused,
                Checked::Failed(failure) => {
                    match self.verify(world, &checker, order, failure).await {
                        ControlFlow::Continue(answer) => answer,
                        ControlFlow::Break(failure) => {
                            self.has_failed_state = true;
                            checker.keep(order.state).await;
                            return failure.map_or(Ok(()), Err);
                        }
                    }
                }
            };
        }
    }

    /// Makes sure that the state of `order` is the cause of its `failure`. Breaks with the failure that the scenario is to have.
    ///
    /// Unlike a trial, a check may come long after the scenario began, when a lease or a token has expired. Then the control fails too.
    async fn verify(
        &self,
        world: &mut TrellisWorld,
        checker: &Checker,
        order: Order,
        failure: Option<Failure>,
    ) -> ControlFlow<Option<Failure>, Answer> {
        let mut incidents = world.attempt.journal.failures();
        incidents.retain(|(kind, _)| *kind == VerdictKind::Violation);
        // An incident has the cause of a failed step, such as the log of a node that could not start.
        let cause = match &failure {
            _ if !incidents.is_empty() => String::new(),
            Some((_, error)) if error.kind() == Some(VerdictKind::Violation) => {
                format!("{error}\n")
            }
            _ => return ControlFlow::Break(failure),
        };
        let plain = |state| Order {
            state,
            records: false,
        };
        if checker.forget_failure(world).await.is_err() {
            return ControlFlow::Continue(Answer::Spoilt);
        }
        let control = self.check(world, checker, plain(checker.control)).await;
        if !matches!(control, Checked::Passed(..)) {
            return ControlFlow::Continue(Answer::Spoilt);
        }
        for _ in 0..REPEATS_MAX {
            if let Checked::Failed(failure) = self.check(world, checker, plain(order.state)).await {
                return ControlFlow::Break(failure);
            }
        }
        // A search tells failures apart by their first incident.
        for (_, incident) in incidents {
            checker.states.recall(incident);
        }
        let text = format!(
            "{cause}this state has passed {REPEATS_MAX} further checks, so the last events and the history are of one that passed"
        );
        world.attempt.journal.failed(VerdictKind::Violation, text);
        ControlFlow::Break(None)
    }

    async fn check(&self, world: &mut TrellisWorld, checker: &Checker, order: Order) -> Checked {
        let crashes = match checker.restore(order.state).await {
            Ok(Some(crashes)) => crashes,
            Ok(None) => return Checked::Refused,
            Err(error) => return Checked::Failed(Some((self.script.check, error))),
        };
        match self.run_check(world, checker, order.records).await {
            Ok(Some(recorded)) => Checked::Passed(recorded, crashes),
            failed => Checked::Failed(failed.err()),
        }
    }

    /// Runs the steps of a check after its kill. Returns what its start has shown, or `None` after an incident.
    async fn run_check(
        &self,
        world: &mut TrellisWorld,
        checker: &Checker,
        records: bool,
    ) -> Result<Option<Recorded>, Failure> {
        let start = self.script.check + 1;
        let has_recovery = self.script.has_recovery;
        let recording = (records && has_recovery).then_some(Recording {
            stalls: false,
            is_recovery: true,
            ..self.script.recording
        });
        world.attempt.steps.begun = self.script.check;
        let started = async {
            let work = run_expanded(world, &self.steps[1]);
            let (ran, recorded) = checker.states.during(recording, work).await?;
            ran?;
            checker.resume_work(world).await?;
            StepResult::Ok(if has_recovery {
                recorded
            } else {
                Recorded::default()
            })
        };
        let recorded = started.await.map_err(|error| (start, error))?;
        let mut number = start;
        for step in &self.steps[2..] {
            number += 1;
            let ran = run_expanded(world, step).await;
            ran.map_err(|error| (number, error))?;
        }
        let has_passed = checker.end_node(world).await;
        Ok(has_passed.map_err(|it| (number, it))?.then_some(recorded))
    }
}

/// Tells the search why this run offers no states.
fn offer_nothing(world: &TrellisWorld, reason: &str) {
    world.observe(BLIND_SPOT, keeps_trials(reason));
}

fn socket() -> io::Result<BufReader<UnixStream>> {
    let socket = net::UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    socket.set_nonblocking(true)?;
    UnixStream::from_std(socket).map(BufReader::new)
}

/// The next order; `None` if the search has ended.
async fn exchange(socket: &mut BufReader<UnixStream>, answer: &Answer) -> Option<Order> {
    let mut line = serde_json::to_string(answer).ok()? + "\n";
    socket.write_all(line.as_bytes()).await.ok()?;
    line.clear();
    socket.read_line(&mut line).await.ok()?;
    serde_json::from_str(&line).ok()
}
