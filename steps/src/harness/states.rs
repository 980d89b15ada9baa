//! A worker of a search: it records one step of its scenario, and repeats the last steps for each crash state that the search names.
//!
//! Cucumber runs each step once. So the checks happen within the first of those steps, which then only show how the last check has ended.
//! A state that fails is thereby an ordinary failure of the scenario.

pub(crate) mod protocol;

use std::{
    collections::HashMap,
    env, io,
    os::{fd::AsFd as _, unix::net},
    sync::Arc,
};

use cucumber::gherkin::Step;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
};
use trellis_apps::__private::renew_drivers;
use trellis_bootstrap::__private::{Moment, Recorded, Recording, State};
use trellis_clock::sleep;
use trellis_report::Fact;
use trellis_runtime::__private::{BLIND_SPOT, CrashStates, report_logs};
use trellis_sessions::{
    __private::{Past, fail_in_background},
    StepError, StepResult,
};

use self::protocol::{Answer, Offer, Order, Script, keeps_trials};
use super::transcript::run_expanded;
use crate::{
    phrases::values::{
        background::has_requests_in_flight, invariants::has_invariants, load::Senders,
    },
    world::{Extension, ScenarioRef, TrellisWorld},
};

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

/// What it takes to return to a moment of the recorded step.
struct Checker {
    states: CrashStates,
    past: Option<Past>,
    senders: Senders,
    /// By the numbers of their states.
    origins: HashMap<usize, (State, Arc<Origin>)>,
}

struct Origin {
    moment: Moment,
    /// The end of its history.
    cut_us: u64,
    /// The texts of the crashes that it was recovering from.
    earlier: Vec<String>,
}

/// An error, with the number of its step.
type Failure = (u64, StepError);

/// Makes the scenario a worker, if a search has asked for that.
pub(super) fn prepare(world: &mut TrellisWorld, scenario: ScenarioRef<'_>) {
    let script = env::var(Script::VARIABLE).ok();
    let Some(script) = script.and_then(|it| serde_json::from_str::<Script>(&it).ok()) else {
        return;
    };
    world.attempt.plan.loses_writes |= script.recording.losses.is_some();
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

/// Whether the failure of the scenario is that of a saved state, which its feature does not reproduce.
pub(super) fn has_failed_state(world: &TrellisWorld) -> bool {
    let worker = world.extension::<Slot>().and_then(|it| it.0.as_ref());
    worker.is_some_and(|it| it.has_failed_state)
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
        let has_other_work =
            has_invariants(world) || has_requests_in_flight(world) || world.chain().is_ok();
        match (Senders::of(world), &recorded.obstacle) {
            (_, Some(reason)) if recorded.moments.is_empty() => offer_nothing(world, reason),
            _ if recorded.moments.is_empty() => {}
            (Some(senders), _) if !has_other_work => {
                let checker = Checker {
                    past: world.kv().ok().map(Past::of),
                    origins: HashMap::new(),
                    states,
                    senders,
                };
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
            let (state, origin) = checker.origins[&order.state].clone();
            let restored = checker.restore(state, &origin).await;
            let Some(crashes) = restored.map_err(own)? else {
                answer = Answer::Refused;
                continue;
            };
            match self.check(world, &checker, order.records).await {
                Ok(Some(recorded)) => {
                    let recovery = Some((origin.cut_us, crashes));
                    answer = Answer::Passed(checker.offer(recorded, recovery));
                }
                failed => {
                    self.has_failed_state = true;
                    checker.states.keep(state, crashes.len()).await;
                    return failed.map(drop);
                }
            }
        }
    }

    /// Runs the steps of a check after its kill. Returns what its start has shown, or `None` if an incident fails it.
    async fn check(
        &self,
        world: &mut TrellisWorld,
        checker: &Checker,
        records: bool,
    ) -> Result<Option<Recorded>, Failure> {
        let start = self.script.check + 1;
        let recording = records.then_some(Recording {
            stalls: false,
            is_recovery: true,
            ..self.script.recording
        });
        world.attempt.steps.begun = self.script.check;
        let started = async {
            let work = run_expanded(world, &self.steps[1]);
            let (ran, recorded) = checker.states.during(recording, work).await?;
            ran?;
            checker.resume_work(world).map(|()| recorded)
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

impl Checker {
    /// Judges what the end of a scenario would, and kills the node. Returns whether there is no incident.
    async fn end_node(&self, world: &TrellisWorld) -> StepResult<bool> {
        let cluster = world.cluster()?;
        let journal = cluster.journal();
        world.interruptible(Senders::stop(world)).await?;
        if let Some(past) = &self.past
            && let Err(error) = past.stop_work().await
        {
            fail_in_background(journal, &error);
        }
        report_logs(cluster).await;
        if journal.failures().is_empty() && !cluster.is_ending(&self.states.node) {
            cluster.kill(&self.states.node).await?;
            report_logs(cluster).await;
            return Ok(journal.failures().is_empty());
        }
        Ok(false)
    }

    /// Returns the texts of its crashes, unless it cannot be restored at present.
    async fn restore(&self, state: State, origin: &Origin) -> StepResult<Option<Vec<String>>> {
        let restored = self.states.restore(&origin.moment, state, &origin.earlier);
        let crashes = restored.await?;
        renew_drivers(&self.states.cluster.node(&self.states.node)?);
        if let Some(past) = &self.past {
            past.rewind_to(origin.cut_us);
        }
        Ok(crashes)
    }

    fn resume_work(&self, world: &mut TrellisWorld) -> StepResult {
        self.past.as_ref().map_or(Ok(()), Past::resume_work)?;
        self.senders.start(world)
    }

    /// A `recovery` has the end of its history, since no client works during a start, and the texts of its crashes.
    fn offer(&mut self, recorded: Recorded, recovery: Option<(u64, Vec<String>)>) -> Offer {
        let node = &self.states.node;
        let obstacle = recorded.obstacle.iter();
        let notes =
            obstacle.map(|it| format!("note: a recording of {node} has ended early, because {it}"));
        let mut offer = Offer {
            notes: notes.collect(),
            calls: recorded.calls,
            moments: Vec::new(),
        };
        let timeline = self.states.cluster.timeline();
        for moment in recorded.moments {
            let own = || (timeline.time_us(moment.instant()), Vec::new());
            let (cut_us, earlier) = recovery.clone().unwrap_or_else(own);
            let ended = self.past.as_ref().map_or(0, |it| it.ended_by(cut_us));
            let origin = Arc::new(Origin {
                moment: moment.clone(),
                cut_us,
                earlier,
            });
            for state in &moment.states {
                self.origins
                    .insert(state.number, (*state, Arc::clone(&origin)));
            }
            offer.moments.push((moment, ended));
        }
        offer
    }
}

/// Tells the search why this run offers no states.
fn offer_nothing(world: &TrellisWorld, reason: &str) {
    let fact = Fact::new(BLIND_SPOT, None, keeps_trials(reason));
    world.attempt.journal.observe(|| vec![fact]);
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
