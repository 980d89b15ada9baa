//! Runs the checked scenarios with cucumber, and passes its events to the tracker and the screen.

use std::{sync::Arc, time::Instant};

use cucumber::{
    Runner, Writer as _, WriterExt as _,
    gherkin::Feature,
    runner,
    writer::{Basic, Coloring, Verbosity, basic},
};
use futures::{FutureExt, StreamExt, stream};
use tokio::time::timeout_at;
use trellis_settings::ColorChoice;

use super::{
    evidence::{WithEvidence, run_and_collect},
    hooks::Context,
    options::HarnessOptions,
    recording::Recording,
    screen::Screen,
    tracker::{Outcome, Tracker, panic_text},
};
use crate::{
    ScenarioRef, StepError, StepResult, TrellisWorld,
    check::{TagFilter, collection_of},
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
    let events = events(context, features, options);
    let listen = listen(context, events, &mut tracker, options, screen);
    // Cucumber removes the panic hook during the run, so a panic in the harness would be silent.
    let listened = std::panic::AssertUnwindSafe(listen).catch_unwind().await;
    let outcome = tracker.finish();
    print_failures(&outcome, screen);
    let interrupted = context.suite.cancel.is_cancelled();
    let recorded = tracker.recording().end(interrupted);
    let ended = listened.map_err(|panic| {
        let text = panic_text(&panic.into());
        StepError::new(format!("the harness itself failed: {text}"))
    });
    (outcome, ended.and(recorded))
}

/// Follows a run to its end. The reports are saved after each scenario, or a moment later where scenarios end faster than reports can be saved.
async fn listen(
    context: &Context,
    mut events: Events,
    tracker: &mut Tracker,
    options: &HarnessOptions,
    screen: &Screen,
) {
    let color = match options.run.color.unwrap_or_default() {
        ColorChoice::Auto => Coloring::Auto,
        ColorChoice::Always => Coloring::Always,
        ColorChoice::Never => Coloring::Never,
    };
    // Cucumber shows doc strings from its third level on.
    let verbose = if options.verbose > 1 { 3 } else { 0 };
    let cli = basic::Cli { verbose, color };
    let writer = WithEvidence {
        writer: Basic::raw(screen.clone(), color, Verbosity::Default),
        suite: Arc::clone(&context.suite),
        screen: screen.clone(),
    };
    let mut writer = writer.normalized::<TrellisWorld>().fail_on_skipped();
    loop {
        let due = tracker.recording().due();
        if due.is_some_and(|due| due <= Instant::now()) {
            tracker.recording().save();
            continue;
        }
        let next = match due {
            Some(due) => timeout_at(due.into(), events.next()).await,
            None => Ok(events.next().await),
        };
        match next {
            Ok(Some(event)) => {
                if event.as_ref().is_ok_and(|event| !tracker.handle(event)) {
                    continue;
                }
                writer.handle_event(event, &cli).await;
            }
            Ok(None) => return,
            // The reports are due.
            Err(_) => {}
        }
    }
}

fn events(context: &Arc<Context>, features: Vec<Feature>, options: &HarnessOptions) -> Events {
    let cli = runner::basic::Cli {
        concurrency: Some(options.concurrency()),
        fail_fast: options.run.fail_fast.unwrap_or_default(),
        retry: options.run.retry,
        // Alone it would cause retries.
        retry_after: options.run.retry.and(options.run.retry_after),
        retry_tag_filter: options
            .retry_tag_filter
            .clone()
            .and_then(TagFilter::expression),
    };
    let (before, after) = (Arc::clone(context), Arc::clone(context));
    runner::Basic::<TrellisWorld>::default()
        .steps(collection_of(|_| run_and_collect))
        .before(move |feature, rule, scenario, world| {
            let target = ScenarioRef::new(feature, rule, scenario);
            Arc::clone(&before).before(target, world).boxed_local()
        })
        .after(move |feature, rule, scenario, finished, world| {
            let key = ScenarioRef::new(feature, rule, scenario).key();
            Arc::clone(&after).after(key, finished, world).boxed_local()
        })
        .run(stream::iter(features.into_iter().map(Ok)), cli)
}

fn print_failures(outcome: &Outcome, screen: &Screen) {
    for report in &outcome.failed {
        screen.line(format_args!("\n{report}"));
    }
    if !outcome.failed.is_empty() {
        screen.line("");
    }
}
