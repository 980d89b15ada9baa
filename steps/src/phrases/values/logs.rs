//! Logs: phrases about the output of managed nodes. Stopped nodes count, too.

use cucumber::then;
use regex::bytes::Regex;
use tokio::task::spawn_blocking;
use trellis_apps::{LogMarks, LogSearch, Quantifier, count_lines};
use trellis_bootstrap::log_file;
use trellis_clock::timeout;
use trellis_domain::{Evidence, NodeName, VerdictKind};
use trellis_sessions::{Needs, StepError, StepResult};

use super::{
    ValueState,
    effects::{
        awaitable, exact_takes_time, recalls, takes_time, text_and_nodes, visible, visible_for,
    },
};
use crate::{
    phrase::{
        Amount, Effect, EffectClaim, NodeRef, NodesRef, OwnEffect, StepArguments, Topic, Within,
        declare, unescape,
    },
    phrases::lifecycle::log_text,
    world::{Marks, TrellisWorld, Verdict, names},
};

declare! {
    Topic::Values.phrase();
    "{nodes} log(s) {string} within {duration}" => effects(|step| {
        if step.get::<NodesRef>(0)?.quantifier() == Ok(Quantifier::No) {
            return Err("`no node logs .. within` would pass at once; write `for 10 seconds, no node logs ..`".to_owned());
        }
        awaitable(step, 0)?;
        exact_takes_time(step, 0, 2)?;
        searches(step)
    }).also(|step| {
        let is_zero = step.get::<NodesRef>(0)?.is_zero();
        Ok(OwnEffect::Claims(if is_zero { EffectClaim::LogsNowhere } else { EffectClaim::Logs }))
    }),
    "{nodes} has/have logged {string}" => effects(searches),
    "{node} has logged {amount} line(s) matching {string}" => effects(|step| {
        let text = log_text(step, 2)?;
        visible(&text)?;
        pattern(&names::sampled(&text))?;
        if step.get::<Amount>(1)? == Amount::AtLeast(0) {
            return Err("every log has 0 or more lines; expect at least 1".to_owned());
        }
        Ok(recalls(&text).chain([Effect::Mentions(step.get(0)?)]).collect())
    }),
    "for {duration}, no node logs {string}" => effects(|step| {
        let text = log_text(step, 1)?;
        takes_time(step, 0)?;
        visible(&text)?;
        Ok(recalls(&text).collect())
    }).also(|_| Ok(OwnEffect::Claims(EffectClaim::NeverLogs))),
}

/// `{nodes}` at 0 and a text at 1.
fn searches(step: &StepArguments) -> Result<Vec<Effect>, String> {
    visible_for(step, 0, &log_text(step, 1)?)?;
    text_and_nodes(step, 1, 0)
}

/// Those of the kind of `nodes`, if it has one.
fn logging_among(world: &TrellisWorld, nodes: &NodesRef) -> StepResult<Vec<NodeName>> {
    let of_kind = nodes.kind().map(|kind| world.nodes_of_kind(&kind));
    of_kind.unwrap_or_else(|| Ok(world.logging_nodes()))
}

/// Where the logs ended when the window of the current step began, and the words for that in a message.
fn window(world: &TrellisWorld) -> Option<(LogMarks, String)> {
    let first = Marks::of_window(world).next()?;
    Some((
        first.logs.clone(),
        format!("since the step `{}`, ", first.step),
    ))
}

fn log_search(
    world: &mut TrellisWorld,
    text: &str,
    nodes: Quantifier,
    since: LogMarks,
) -> StepResult<LogSearch> {
    world.cluster()?;
    if world.logging_nodes().is_empty() {
        let text = "logs are only available for managed nodes, and the scenario has none";
        return Err(StepError::mistake(text));
    }
    let text = world.extension_mut::<ValueState>().fill(&unescape(text))?;
    Ok(LogSearch::new(text, nodes, world.nodes_folder(), since))
}

fn passed(world: &TrellisWorld, search: &LogSearch) -> Verdict {
    let evidence = search.evidence()?;
    match world.cluster().ok() {
        Some(cluster) if !matches!(search.nodes, Quantifier::Node(_)) => {
            world.passed(cluster.with_left_out(evidence))
        }
        _ => world.passed(evidence),
    }
}

fn failure(search: &LogSearch, nodes: &[NodeName], problem: &str) -> StepError {
    let kind = VerdictKind::of_unmet(search.is_decided(nodes));
    StepError::of(
        kind,
        format!(
            "{problem} {} to log {:?}; {}\n  the logs are in {}",
            search.nodes,
            search.text,
            search.shown(),
            search.logs.display()
        ),
    )
}

/// Waits until this many nodes have logged the text since [before the preceding `When` and its `And` steps](../explanation/effects.md). With `exactly`, it watches for the whole time, unless that is all nodes. For example `NODE_2 logs "became leader" within 10 seconds`.
#[then(expr = "{nodes} log(s) {string} within {duration}")]
async fn logs_within(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    text: String,
    within: Within,
) -> Verdict {
    logging_among(world, &nodes)?;
    let quantifier = nodes.resolve(world).await?;
    let (since, from) = window(world).unwrap_or_default();
    let mut search = log_search(world, &text, quantifier, since)?;
    let goal = format!("{} to log {:?}", search.nodes, search.text);
    let logging = || logging_among(world, &nodes).unwrap_or_default();
    if let Quantifier::Exactly(count) = search.nodes
        && count < logging().len()
    {
        // The number can only grow, so it is final only when the time is over.
        search.nodes = Quantifier::AtMost(count);
        let held = search.holds_for(*within, logging);
        world.interruptible(held).await?;
        search.nodes = Quantifier::Exactly(count);
        if world.interruptible(search.evaluate(&logging())).await? == Some(true) {
            return passed(world, &search);
        }
        return Err(failure(&search, &logging(), &format!("{from}expected")));
    }
    let found = timeout(world.time_left(*within)?, search.until_true(logging));
    let found = world
        .watched(Needs::Nothing, &goal, *within, String::new, found)
        .await?;
    let waited = format!("{from}waited {within} for");
    found.map_err(|_| failure(&search, &logging(), &waited))?;
    passed(world, &search)
}

/// Fails unless this many nodes have logged the text in this scenario. For example `no node has logged "data loss"`. Colour codes are ignored. A log that is unreadable or incomplete does not show that a text is absent.
#[then(expr = "{nodes} has/have logged {string}")]
async fn has_logged(world: &mut TrellisWorld, nodes: NodesRef, text: String) -> Verdict {
    let logging = logging_among(world, &nodes)?;
    let nodes = nodes.resolve(world).await?;
    let mut search = log_search(world, &text, nodes, LogMarks::default())?;
    if world.interruptible(search.evaluate(&logging)).await? == Some(true) {
        return passed(world, &search);
    }
    Err(failure(&search, &logging, "expected"))
}

/// Counts the lines that the node has logged in this scenario and that match the regular expression. For example `NODE_1 has logged 3 or less lines matching "term [0-9]+"`. Fails if its log is unreadable or incomplete.
#[then(expr = "{node} has logged {amount} line(s) matching {string}")]
async fn has_logged_lines(
    world: &mut TrellisWorld,
    node: NodeRef,
    amount: Amount,
    text: String,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let text = world
        .extension_mut::<ValueState>()
        .fill_pattern(&unescape(&text))?;
    let (log, pattern) = (
        log_file(&world.nodes_folder(), &name),
        pattern(&text).map_err(StepError::mistake)?,
    );
    let counted = world
        .interruptible(spawn_blocking(move || count_lines(&log, &pattern)))
        .await??;
    let unknown = |error| {
        StepError::from(error)
            .with_kind(VerdictKind::Inconclusive)
            .within(format!("cannot count in the log of {name}"))
    };
    let count = counted.map_err(unknown)?;
    if amount.holds(count.into()) {
        return world.passed(Evidence::of(name));
    }
    Err(StepError::violation(format!(
        "expected {amount} lines matching {text:?} in the log of {name}; it has {count}"
    )))
}

fn pattern(text: &str) -> Result<Regex, String> {
    Regex::new(text).map_err(|error| format!("the pattern is not valid: {error}"))
}

/// Reads the logs for this long, and fails when a node logs the text. Lines count from [before the preceding `When` and its `And` steps](../explanation/effects.md), unless a step has waited or asked the nodes since. For example `for 5 seconds, no node logs "election"`.
#[then(expr = "for {duration}, no node logs {string}")]
async fn never_logs(world: &mut TrellisWorld, duration: Within, text: String) -> Verdict {
    Marks::note_window(world);
    let (since, from) = window(world).unwrap_or_else(|| (world.log_marks(), String::new()));
    let mut search = log_search(world, &text, Quantifier::No, since)?;
    let logging = || world.logging_nodes();
    let held = search.holds_for(*duration, logging);
    if world.interruptible(held).await? {
        return passed(world, &search);
    }
    Err(failure(&search, &logging(), &format!("{from}expected")))
}
