//! Runs the checked scenarios with cucumber, passes its events to the tracker, and renews the status.

use std::{sync::Arc, time::Instant};

use cucumber::{Runner, gherkin::Feature, runner, step::Collection};
use futures::{FutureExt as _, StreamExt as _, stream};
use readable::panic_text;
use regex::Regex;
use tokio::time::timeout_at;
use trellis_sessions::{StepError, StepResult};

use super::{
    board::STATUS_EVERY,
    hooks::Context,
    options::HarnessOptions,
    pause::Pauser,
    recording::Recording,
    screen::Screen,
    tracker::{Outcome, Tracker},
    transcript::run_and_show,
};
use crate::{
    check::load::retry,
    world::{ScenarioRef, TrellisWorld},
};

type Events = <runner::Basic<TrellisWorld> as Runner<TrellisWorld>>::EventStream;

/// Runs `features`, and prints and saves everything but the last lines.
///
/// The second value is an error if the harness panicked, or if events or reports could not be saved. The outcome is valid in any case.
pub(crate) async fn run(
    context: &Arc<Context>,
    recording: Recording,
    features: Vec<Feature>,
    options: &HarnessOptions,
    screen: &Screen,
) -> (Outcome, StepResult) {
    let mut tracker = Tracker::new(Arc::clone(context), recording);
    let listen = async {
        for _ in 0..context.repeat.unwrap_or(1) {
            listen(context, events(context, &features, options), &mut tracker).await;
            let has_failed = tracker.recording().totals().failed > 0;
            let fails_fast = options.run.fail_fast.unwrap_or_default();
            if context.suite.cancel.is_cancelled() || (has_failed && fails_fast) {
                break;
            }
        }
    };
    // Cucumber removes the panic hook during the run, so a panic in the harness would be silent.
    let listened = std::panic::AssertUnwindSafe(listen).catch_unwind().await;
    context.board.close();
    let outcome = tracker.finish();
    for (_, report) in &outcome.failed {
        screen.line(format_args!("\n{report}"));
    }
    if !outcome.failed.is_empty() {
        screen.line("");
    }
    let interrupted = context.suite.cancel.is_cancelled();
    let recorded = tracker.recording().end(interrupted);
    let ended = listened.map_err(|panic| {
        let text = panic_text(&*panic);
        StepError::environment(format!("the harness itself failed: {text}"))
    });
    (outcome, ended.and(recorded))
}

/// Follows a run to its end. The reports are saved after each scenario, or a moment later where scenarios end faster than reports can be saved.
async fn listen(context: &Context, mut events: Events, tracker: &mut Tracker) {
    let mut status_due = Instant::now() + STATUS_EVERY;
    loop {
        let now = Instant::now();
        if tracker.recording().due().is_some_and(|due| due <= now) {
            tracker.recording().save();
        }
        if status_due <= now {
            let totals = tracker.recording().totals();
            // The status would overwrite what the user types or selects.
            if !context.pauser.as_ref().is_some_and(Pauser::is_waiting) {
                context.board.refresh(&totals, context.repeat, now);
            }
            status_due = now + STATUS_EVERY;
        }
        let due = tracker.recording().due();
        let due = due.map_or(status_due, |due| due.min(status_due));
        match timeout_at(due.into(), events.next()).await {
            Ok(Some(Ok(event))) => tracker.handle(&event),
            Ok(None) => return,
            // Something is due, or a feature could not be parsed, which the check has excluded.
            Err(_) | Ok(Some(Err(_))) => {}
        }
    }
}

fn events(context: &Arc<Context>, features: &[Feature], options: &HarnessOptions) -> Events {
    let cli = runner::basic::Cli {
        concurrency: Some(options.concurrency()),
        fail_fast: options.run.fail_fast.unwrap_or_default() && context.gives_up.is_none(),
        retry: options.run.retry,
        // Alone it would cause retries.
        retry_after: options.run.retry.and(options.run.retry_after),
        retry_tag_filter: options.retried_tags(),
    };
    let (before, after) = (Arc::clone(context), Arc::clone(context));
    // Cucumber hands every step to one function, which finds its definition as the check does.
    let any = Regex::new("").expect("the expression is valid");
    let steps = Collection::new()
        .given(None, any.clone(), run_and_show)
        .when(None, any.clone(), run_and_show)
        .then(None, any, run_and_show);
    let runner = runner::Basic::<TrellisWorld>::default().steps(steps);
    let runner = if context.repeat.is_some() {
        // A retry, also that of the settings or of a tag, would hide the failures that are counted.
        runner.retry_options(|_, _, _, _| None)
    } else {
        runner.retry_options(retry::options)
    };
    let features: Vec<_> = features.iter().cloned().map(Ok).collect();
    runner
        .before(move |feature, rule, scenario, world| {
            let target = ScenarioRef::new(feature, rule, scenario);
            Arc::clone(&before).before(target, world).boxed_local()
        })
        .after(move |feature, rule, scenario, finished, world| {
            let target = ScenarioRef::new(feature, rule, scenario);
            Arc::clone(&after)
                .after(target, finished, world)
                .boxed_local()
        })
        .run(stream::iter(features), cli)
}
