//! Logs: These steps search the output of managed nodes, and the log files that the application file names.
//! They include nodes that are stopped.

use std::{fmt::Write as _, future::pending, io, path::Path};

use regex::bytes::Regex;
use tokio::task::spawn_blocking;
use trellis_bootstrap::log_file;
use trellis_clock::timeout;
use trellis_domain::{Evidence, NodeName, NodeState, VerdictKind};
use trellis_harness::{
    phrase::{
        Amount, Declaration, Denies, Effect, EffectClaim, NodeRef, NodesRef, SearchedText, Topic,
        Within, require,
    },
    world::{Marks, TrellisWorld, Verdict},
};
use trellis_logs::{named_logs, naming_advice, unnamed_logs, unread_reason};
use trellis_macros::phrase;
use trellis_sessions::{Needs, StepError, StepResult};
use trellis_watch::{LogMarks, LogSearch, Quantifier, matching_lines};

use super::effects::{check_wait, takes_time};
use crate::phrases::lifecycle::check_log_text;

/// The most nodes whose line a failure quotes.
const QUOTED_MAX: usize = 5;

const PHRASE: Declaration = Topic::Values.phrase();

fn claims_line(nodes: &NodesRef, within: Within) -> Result<Effect, String> {
    if nodes.quantifier() == Ok(Quantifier::No) {
        return Err(
            "`no node logs .. within` would pass at once; write `for 10 seconds, no node logs ..`"
                .to_owned(),
        );
    }
    check_wait(nodes, within)?;
    Ok(Effect::Claims(if nodes.is_zero() {
        EffectClaim::LogsNowhere
    } else {
        EffectClaim::Logs
    }))
}

/// Those of the kind of `nodes`, if it has one.
fn logging_among(world: &TrellisWorld, nodes: &NodesRef) -> StepResult<Vec<NodeName>> {
    let of_kind = nodes.kind().map(|kind| world.nodes_of_kind(&kind));
    of_kind.unwrap_or_else(|| Ok(world.logging_nodes()))
}

/// Where the logs ended when the window of the current step began, and the words for that in a message.
fn window(world: &TrellisWorld) -> Option<(LogMarks, String)> {
    let first = Marks::of_window(world).next()?;
    let from = format!("since the step `{}`, ", first.step);
    Some((first.logs.clone(), from))
}

fn log_search(
    world: &mut TrellisWorld,
    text: &SearchedText,
    nodes: Quantifier,
    since: LogMarks,
) -> StepResult<LogSearch> {
    world.cluster()?;
    if world.logging_nodes().is_empty() {
        let text = "logs are only available for managed nodes, and the scenario has none";
        return Err(StepError::mistake(text));
    }
    let text = world.value_state().fill(text)?;
    Ok(LogSearch::new(text, nodes, world.nodes_folder(), since))
}

/// Whether the claim holds for all that `nodes` have logged by now.
async fn holds(
    world: &TrellisWorld,
    search: &mut LogSearch,
    nodes: &[NodeName],
) -> StepResult<bool> {
    world.read_log_files().await?;
    Ok(world.interruptible(search.evaluate(nodes)).await? == Some(true))
}

/// Waits until one of `nodes` has ended by itself without having logged `text`.
async fn ended_without(
    world: &TrellisWorld,
    mut nodes: Vec<NodeName>,
    text: String,
    since: LogMarks,
) -> StepResult<NodeName> {
    let cluster = world.cluster()?;
    let mut changes = cluster.inventory().watch();
    let has_ended = |name: &NodeName| {
        cluster
            .node(name)
            .is_ok_and(|node| matches!(node.state, NodeState::Exited(_)))
    };
    while !nodes.is_empty() {
        if let Some(index) = nodes.iter().position(has_ended) {
            let node = nodes.remove(index);
            let folder = world.nodes_folder();
            let mut search = LogSearch::new(text.clone(), Quantifier::Every, folder, since.clone());
            if !holds(world, &mut search, std::slice::from_ref(&node)).await? {
                return Ok(node);
            }
        } else if changes.changed().await.is_err() {
            break;
        }
    }
    pending().await
}

fn passed(world: &TrellisWorld, search: &LogSearch) -> Verdict {
    let evidence = with_logs(world, search.evidence()?);
    match world.cluster().ok() {
        Some(cluster) if !matches!(search.nodes, Quantifier::Node(_)) => {
            world.passed(cluster.with_left_out(evidence))
        }
        _ => world.passed(evidence),
    }
}

/// Adds what the logs of its nodes consist of, since an absence says nothing about other files.
fn with_logs(world: &TrellisWorld, evidence: Evidence) -> Evidence {
    let nodes = evidence.sources().filter_map(|it| it.parse().ok());
    let files: Vec<_> = nodes
        .flat_map(|node| named_logs(&log_file(&world.nodes_folder(), &node)))
        .collect();
    evidence
        .having_read(files)
        .having_read(["the output".to_owned()])
}

fn failure(search: &LogSearch, nodes: &[NodeName], problem: &str) -> StepError {
    let kind = VerdictKind::of_unmet(search.is_decided(nodes));
    let mut quoted = String::new();
    for (node, line) in search.lines().take(QUOTED_MAX) {
        let _ = write!(quoted, "\n  {node} | {line}");
    }
    StepError::of(
        kind,
        format!(
            "{problem} {} to log {:?}; {}{quoted}\n  the logs are in {}",
            search.nodes,
            search.text,
            search.shown(),
            search.logs.display()
        ),
    )
}

/// Waits until the given nodes have logged the text.
/// Lines count from [before the preceding `When` and its `And` steps](../explanation/effects.md).
/// If you repeat the assertion after a new action, it needs a new line.
/// With `exactly`, Trellis watches for the whole time, unless the number covers all nodes.
///
/// ```gherkin
/// When I restart NODE_2
/// Then NODE_2 logs "listening" within 10 seconds
/// ```
#[phrase(effect = claims_line(&nodes, within)?, check = check_log_text(text.as_str()))]
#[then(expr = "{nodes} log(s) {string} within {duration}")]
async fn logs_within(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    text: SearchedText,
    within: Within,
) -> Verdict {
    logging_among(world, &nodes)?;
    let quantifier = nodes.resolve(world).await?;
    let (since, from) = window(world).unwrap_or_default();
    let mut search = log_search(world, &text, quantifier, since.clone())?;
    let goal = format!("{} to log {:?}", search.nodes, search.text);
    let logging = || logging_among(world, &nodes).unwrap_or_default();
    if let Quantifier::Exactly(count) = search.nodes
        && count < logging().len()
    {
        // The number can only grow, so it is final only when the time is over.
        let watched = search.watch_count(count, *within, logging);
        world.interruptible(watched).await?;
        if holds(world, &mut search, &logging()).await? {
            return passed(world, &search);
        }
        return Err(failure(&search, &logging(), &format!("{from}expected")));
    }
    let needed = match &search.nodes {
        Quantifier::Node(name) => vec![name.clone()],
        Quantifier::Every => logging(),
        _ => Vec::new(),
    };
    let ended = ended_without(world, needed, search.text.clone(), since);
    let found = timeout(world.time_left(*within)?, search.until_true(logging));
    let found = world.watched(Needs::Nothing, &goal, *within, String::new, found);
    let problem = tokio::select! {
        biased;
        found = found => found?.is_err().then(|| format!("{from}waited {within} for")),
        node = ended => Some(format!("{} has ended; {from}expected", node?)),
    };
    // The last read of the log files may have been well before the deadline.
    if let Some(problem) = problem
        && !holds(world, &mut search, &logging()).await?
    {
        return Err(failure(&search, &logging(), &problem));
    }
    passed(world, &search)
}

/// Asserts that the given nodes have logged the text at some time in this scenario.
/// Colour codes are ignored.
/// If a log is unreadable or incomplete, Trellis cannot confirm that the text is absent from it.
///
/// ```gherkin
/// Then no node has logged "data loss"
/// ```
#[phrase(check = check_log_text(text.as_str()))]
#[then(expr = "{nodes} has/have logged {string}")]
async fn has_logged(world: &mut TrellisWorld, nodes: NodesRef, text: SearchedText) -> Verdict {
    let logging = logging_among(world, &nodes)?;
    let nodes = nodes.resolve(world).await?;
    let mut search = log_search(world, &text, nodes, LogMarks::default())?;
    if holds(world, &mut search, &logging).await? {
        return passed(world, &search);
    }
    Err(failure(&search, &logging, "expected"))
}

/// Counts the lines in the node's log that match a regular expression, over the whole scenario.
/// The step fails if the log is unreadable or incomplete, unless it already has enough lines for `or more`.
///
/// ```gherkin
/// Then NODE_1 has logged 3 or less lines matching "term [0-9]+"
/// ```
#[phrase(
    check = check_log_text(text.as_str()),
    check = pattern(&text.sampled()),
    check = require(amount != Amount::AtLeast(0), "every log has 0 or more lines; expect at least 1"),
    effect = Denies(matches!(amount, Amount::AtMost(_) | Amount::Exactly(0)))
)]
#[then(expr = "{node} has logged {amount} line(s) matching {string}")]
async fn has_logged_lines(
    world: &mut TrellisWorld,
    node: NodeRef,
    amount: Amount,
    text: SearchedText,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let text = world.value_state().fill_pattern(&text)?;
    let log = log_file(&world.nodes_folder(), &name);
    let pattern = pattern(&text).map_err(StepError::mistake)?;
    world.read_log_files().await?;
    let node = name.clone();
    let checked = spawn_blocking(move || check_count(&node, &log, &pattern, amount));
    world.interruptible(checked).await???;
    world.passed(with_logs(world, Evidence::of(name)))
}

/// Blocks.
fn check_count(node: &NodeName, log: &Path, pattern: &Regex, amount: Amount) -> StepResult {
    let unknown = |error: io::Error| {
        StepError::from(error)
            .with_kind(VerdictKind::Inconclusive)
            .within(format!("cannot count in the log of {node}"))
    };
    let quoted = |line: Option<String>| line.map_or_default(|it| format!("\n  {node} | {it}"));
    let unread = unread_reason(log);
    let own = matching_lines(log, pattern).map_err(unknown)?;
    let is_met = amount.holds(own.count.into());
    if is_met && matches!(amount, Amount::AtLeast(_)) {
        return Ok(());
    }
    if let Some(reason) = unread {
        return Err(unknown(io::Error::other(reason)));
    }
    let seen = format!(
        "expected {amount} lines matching {:?} in the log of {node}; it has {}",
        pattern.as_str(),
        own.count
    );
    for (name, copy) in unnamed_logs(log) {
        // The numbers are not added, because many programs write each line both to their output and to a file.
        let other = matching_lines(&copy, pattern).map_err(unknown)?;
        if other.count > own.count && amount.holds(other.count.into()) != is_met {
            return Err(StepError::inconclusive(format!(
                "{seen}, but its file {name} has {}; {}{}",
                other.count,
                naming_advice(&name),
                quoted(other.first)
            )));
        }
    }
    if is_met {
        return Ok(());
    }
    Err(StepError::violation(seen + &quoted(own.first)))
}

fn pattern(text: &str) -> Result<Regex, String> {
    Regex::new(text).map_err(|error| format!("the pattern is not valid: {error}"))
}

/// Reads the logs for this long, and fails as soon as a node logs the text.
/// Lines count from [before the preceding `When` and its `And` steps](../explanation/effects.md).
/// The step does not look back across a fault, a wait, or an assertion that asks the nodes.
///
/// ```gherkin
/// When I restart a follower
/// Then for 5 seconds, no node logs "election"
/// ```
#[phrase(
    check = check_log_text(text.as_str()),
    check = takes_time(duration),
    effect = Denies(true),
    effect = Effect::Claims(EffectClaim::NeverLogs)
)]
#[then(expr = "for {duration}, no node logs {string}")]
async fn never_logs(world: &mut TrellisWorld, duration: Within, text: SearchedText) -> Verdict {
    Marks::note_window(world);
    if window(world).is_none() {
        world.read_log_files().await?;
    }
    let (since, from) = window(world).unwrap_or_else(|| (world.log_marks(), String::new()));
    let mut search = log_search(world, &text, Quantifier::No, since)?;
    let logging = || world.logging_nodes();
    let held = search.holds_for(*duration, logging);
    world.interruptible(held).await?;
    if holds(world, &mut search, &logging()).await? {
        return passed(world, &search);
    }
    Err(failure(&search, &logging(), &format!("{from}expected")))
}
