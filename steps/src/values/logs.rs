//! Logs: phrases about the output of managed nodes. Stopped nodes count, too.

use cucumber::then;
use tokio::time::timeout;
use trellis_apps::{LogMarks, LogSearch, Quantifier};
use trellis_domain::NodeName;

use super::{
    ValueState,
    effects::{awaitable, recalls, text_and_nodes},
    parameters::NodesRef,
};
use crate::{
    Needs, StepError, StepResult, TrellisWorld, Verdict, Within, effects,
    lifecycle::{log_text, managed_nodes},
    parameters::unescape,
};

effects! {
    "{nodes} log(s) {string} within {duration}" => |step| {
        awaitable(step, 0)?;
        log_text(step, 1)?;
        text_and_nodes(step, 1, 0)
    },
    "{nodes} has/have logged {string}" => |step| log_text(step, 1).and_then(|_| text_and_nodes(step, 1, 0)),
    "for {duration}, no node logs {string}" => |step| Ok(recalls(&log_text(step, 1)?).collect()),
}

impl TrellisWorld {
    /// Records the end of each log, before a `When` step.
    pub(crate) fn mark_logs(&mut self) {
        let marks = self.log_marks();
        self.extension_mut::<ValueState>().last_action = marks;
    }

    fn log_marks(&self) -> LogMarks {
        LogMarks::now(&self.nodes_folder(), &self.logging_nodes())
    }

    /// The nodes whose logs are collected.
    fn logging_nodes(&self) -> Vec<NodeName> {
        let cluster = self.cluster.as_ref();
        cluster.map_or_else(Vec::new, |cluster| managed_nodes(cluster, |_| true))
    }

    /// Those of the kind of `nodes`, if it has one.
    fn logging_among(&self, nodes: &NodesRef) -> StepResult<Vec<NodeName>> {
        let of_kind = nodes.kind().map(|kind| self.nodes_of_kind(&kind));
        of_kind.unwrap_or_else(|| Ok(self.logging_nodes()))
    }

    fn log_search(
        &mut self,
        text: &str,
        nodes: Quantifier,
        since: LogMarks,
    ) -> StepResult<LogSearch> {
        self.cluster()?;
        if self.logging_nodes().is_empty() {
            let text = "logs are only available for managed nodes, and the scenario has none";
            return Err(StepError::new(text));
        }
        let text = self.extension_mut::<ValueState>().fill(&unescape(text))?;
        Ok(LogSearch::new(text, nodes, self.nodes_folder(), since))
    }
}

fn passed(world: &TrellisWorld, search: &LogSearch) -> Verdict {
    let evidence = search.evidence()?;
    match &world.cluster {
        Some(cluster) if !matches!(search.nodes, Quantifier::Node(_)) => {
            world.passed(cluster.with_left_out(evidence))
        }
        _ => world.passed(evidence),
    }
}

fn failure(search: &LogSearch, problem: &str) -> StepError {
    StepError::new(format!(
        "{problem} {} to log {:?}; {}\n  the logs are in {}",
        search.nodes,
        search.text,
        search.shown(),
        search.logs.display()
    ))
}

/// Waits until this many nodes have logged the text since the last `When` step began. For example `NODE_2 logs "became leader" within 10 seconds`.
#[then(expr = "{nodes} log(s) {string} within {duration}")]
async fn logs_within(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    text: String,
    within: Within,
) -> Verdict {
    world.logging_among(&nodes)?;
    let quantifier = nodes.resolve(world).await?;
    let since = world.extension_mut::<ValueState>().last_action.clone();
    let mut search = world.log_search(&text, quantifier, since)?;
    let goal = format!("{} to log {:?}", search.nodes, search.text);
    let logging = || world.logging_among(&nodes).unwrap_or_default();
    let found = timeout(world.time_left(*within)?, search.until_true(logging));
    let found = world
        .watched(Needs::Nothing, &goal, *within, String::new, found)
        .await?;
    let waited = format!("since the last `When` step, waited {within} for");
    found.map_err(|_| failure(&search, &waited))?;
    passed(world, &search)
}

/// Fails unless this many nodes have logged the text in this scenario. For example `no node has logged "data loss"`. Colour codes are ignored. A log that is unreadable or incomplete does not show that a text is absent.
#[then(expr = "{nodes} has/have logged {string}")]
async fn has_logged(world: &mut TrellisWorld, nodes: NodesRef, text: String) -> Verdict {
    let logging = world.logging_among(&nodes)?;
    let nodes = nodes.resolve(world).await?;
    let mut search = world.log_search(&text, nodes, LogMarks::default())?;
    if world.interruptible(search.evaluate(&logging)).await? == Some(true) {
        return passed(world, &search);
    }
    Err(failure(&search, "expected"))
}

/// Reads the logs for this long, and fails when a node logs the text. For example `for 5 seconds, no node logs "election"`.
#[then(expr = "for {duration}, no node logs {string}")]
async fn never_logs(world: &mut TrellisWorld, duration: Within, text: String) -> Verdict {
    let since = world.log_marks();
    let mut search = world.log_search(&text, Quantifier::No, since)?;
    let logging = || world.logging_nodes();
    let held = search.holds_for(*duration, logging);
    if world.interruptible(held).await? {
        return passed(world, &search);
    }
    Err(failure(&search, "expected"))
}
