//! Shows the evidence of each assertion below its step, for `-v`.
//!
//! Cucumber holds back the lines of a scenario until earlier scenarios have ended, so the evidence waits here for its step.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use cucumber::{
    Event, Writer,
    event::{Cucumber, Feature, RetryableScenario, Rule, Scenario, Step},
    parser, step,
};
use futures::{FutureExt as _, future::LocalBoxFuture};
use trellis_report::ClusterEvent;

use super::screen::Screen;
use crate::{Extension, ScenarioRef, Suite, TrellisWorld, dispatch::run_step};

/// The full name of a scenario, its attempt, and the line of a step; no line for the end of the attempt.
type Place = (String, usize, Option<usize>);

/// The lines of evidence that are not printed yet.
#[derive(Default)]
pub(crate) struct PendingEvidence(Mutex<HashMap<Place, Vec<String>>>);

/// The time of the last journal entry that was looked at.
#[derive(Default)]
struct Collected(Option<Duration>);

impl Extension for Collected {}

/// Runs a step, and keeps its evidence.
pub(super) fn run_and_collect(
    world: &mut TrellisWorld,
    context: step::Context,
) -> LocalBoxFuture<'_, ()> {
    let line = context.step.position.line;
    async move {
        run_step(world, context).await;
        collect(world, Some(line));
    }
    .boxed_local()
}

/// Keeps the new evidence in the journal for the step at `line`, or for the end of the attempt.
pub(super) fn collect(world: &mut TrellisWorld, line: Option<usize>) {
    let suite = Arc::clone(&world.suite);
    let Some(pending) = &suite.pending_evidence else {
        return;
    };
    let (entries, step) = (world.journal.entries(), world.journal.step());
    let Collected(until) = world.extension_mut();
    let since = std::mem::replace(until, entries.iter().map(|entry| entry.at).max());
    let new = entries.into_iter().filter(|entry| Some(entry.at) > since);
    let lines = new.filter_map(|entry| match entry.event {
        ClusterEvent::Passed {
            assertion,
            evidence,
        } => Some(if assertion == step && line.is_some() {
            format!("evidence: {evidence}")
        } else {
            format!("evidence for `{assertion}`: {evidence}")
        }),
        _ => None,
    });
    let mut pending = pending.0.lock().unwrap_or_else(PoisonError::into_inner);
    pending.insert((world.title.clone(), world.attempt, line), lines.collect());
}

/// Prints the evidence after the lines of `writer`. It needs events in the order in which they are shown.
pub(super) struct WithEvidence<W> {
    pub(super) writer: W,
    pub(super) suite: Arc<Suite>,
    pub(super) screen: Screen,
}

impl<W: Writer<TrellisWorld>> Writer<TrellisWorld> for WithEvidence<W> {
    type Cli = W::Cli;

    async fn handle_event(
        &mut self,
        event: parser::Result<Event<Cucumber<TrellisWorld>>>,
        cli: &Self::Cli,
    ) {
        let pending = self.suite.pending_evidence.as_ref();
        let evidence = pending.and_then(|pending| {
            let (place, indent) = ended(event.as_ref().ok()?)?;
            let mut pending = pending.0.lock().unwrap_or_else(PoisonError::into_inner);
            Some((pending.remove(&place)?, indent))
        });
        self.writer.handle_event(event, cli).await;
        let (lines, indent) = evidence.unwrap_or_default();
        for line in lines {
            let line = readable::line(&line);
            self.screen.line(format_args!("{:indent$}{line}", ""));
        }
    }
}

/// The step or attempt that `event` ends, and the indentation of its evidence.
fn ended(event: &Cucumber<TrellisWorld>) -> Option<(Place, usize)> {
    let Cucumber::Feature(feature, event) = event else {
        return None;
    };
    let (rule, scenario, event) = match event {
        Feature::Scenario(scenario, event) => (None, scenario, event),
        Feature::Rule(rule, Rule::Scenario(scenario, event)) => (Some(&**rule), scenario, event),
        _ => return None,
    };
    let RetryableScenario { event, retries } = event;
    let (line, indent) = match event {
        Scenario::Step(step, Step::Passed(..)) | Scenario::Background(step, Step::Passed(..)) => {
            (Some(step.position.line), 8)
        }
        Scenario::Finished => (None, 6),
        _ => return None,
    };
    let name = ScenarioRef::new(feature, rule, scenario).full_name();
    let attempt = retries.map_or(1, |retries| retries.current + 1);
    let of_rule = if rule.is_some() { 2 } else { 0 };
    Some(((name, attempt, line), indent + of_rule))
}
