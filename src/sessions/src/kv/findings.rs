//! Turns what a checker has found into a [`Finding`], and into the error that shows it.

use std::fmt::Write as _;

use trellis_apps::{doubt_of_write, unknown_since};
use trellis_clock::Instant;
use trellis_consistency::{Action, Found, Losses, Operation, Outcome};
use trellis_domain::NodeHandle;
use trellis_report::Finding;

use super::{KvSession, recorder::record_of};
use crate::StepError;

/// The most lost writes whose times a finding has.
const MARKED_MAX: usize = 200;

impl KvSession {
    /// The failure for too few successes `since` a time. It is no violation if a response was unknown meanwhile, since that may have been one.
    #[doc(hidden)]
    pub fn too_few_successes(&self, since: Instant, text: String) -> StepError {
        let nodes = self.cluster().inventory().snapshot();
        let unknown = nodes.nodes().find_map(|node| unknown_since(node, since));
        lack_of_success(text, unknown.as_deref())
    }

    /// The error of a step that has just read the wrong `value` for `key`.
    #[doc(hidden)]
    pub fn wrong_read(
        &self,
        node: &NodeHandle,
        key: &str,
        value: Option<&str>,
        headline: &str,
    ) -> StepError {
        let is_write = |it: &Operation| it.key == key && it.is_ok() && !it.action.is_read();
        let Some(write) = self.store.history().operations().filter(is_write).last() else {
            return StepError::violation(headline);
        };
        let now_us = self.store.recorder.now_us();
        let value = value.map(Into::into);
        let read = Operation::new(node.name().as_str(), key, Action::Read { value }, now_us);
        let operations = [write, read.ended(Outcome::Ok, now_us)];
        let details = format!("\n  {}\n  {}", operations[0], operations[1]);
        self.error(self.finding(headline, &operations), &operations, &details)
    }

    /// Records what was `found`, and returns its error. Any further `losses` are only counted.
    pub(super) fn failure(&self, found: &[Found], losses: Option<&Losses>) -> StepError {
        let (first, others) = found.split_first().expect("a failure has a finding");
        self.store.recorder.record(first.first());
        let mut text = format!("{first:#}");
        for other in others {
            self.store.recorder.record(other.first());
            let _ = write!(text, "\n{other}");
        }
        let (headline, details) = text.split_once('\n').unwrap_or((&text, ""));
        let operations = &first.first().operations;
        let mut finding = self.finding(headline.trim_end_matches(':'), operations);
        let counted = losses.map(|it| {
            format!(
                "\n{} of {} acknowledged writes are not on {}",
                it.lost, it.acknowledged, it.node
            )
        });
        let losses = match first {
            Found::Losses(own) => Some(own),
            _ => losses,
        };
        if let Some(losses) = losses {
            finding.lost = losses.lost;
            finding.acknowledged = losses.acknowledged;
            finding.lost_us = losses
                .written_us
                .iter()
                .step_by(losses.lost.div_ceil(MARKED_MAX))
                .copied()
                .collect();
        }
        self.error(
            finding,
            operations,
            &format!("{}\n{details}", counted.unwrap_or_default()),
        )
    }

    fn finding(&self, headline: &str, operations: &[Operation]) -> Finding {
        let begin_us = operations.iter().map(|it| it.begin_us).min().unwrap_or(0);
        let end_us = operations
            .iter()
            .map(|it| it.end_us.unwrap_or(it.begin_us))
            .max()
            .unwrap_or(0);
        let mut finding = self.cluster().timeline().finding(begin_us, end_us);
        finding.headline = readable::line(headline);
        // Any node may be the one that finds a queue empty.
        let answers = operations
            .iter()
            .filter(|it| it.action != Action::Dequeue { value: None });
        finding.nodes.extend(
            answers
                .max_by_key(|it| it.begin_us)
                .map(|it| it.answerer().to_owned()),
        );
        finding.operations = operations.iter().map(record_of).collect();
        finding.leaders = self.store.recorder.leaders(begin_us, end_us);
        finding
    }

    fn error(&self, finding: Finding, operations: &[Operation], details: &str) -> StepError {
        let head = format!("{}\n{}", finding.headline, finding.circumstances());
        self.cluster().journal().found(finding);
        let doubt = operations
            .iter()
            .filter(|it| matches!(it.action, Action::Write { .. } | Action::Enqueue { .. }))
            .find_map(|write| {
                let node = self.cluster().node(&write.node.parse().ok()?).ok()?;
                let value = write.action.value()?;
                let quoting = self.port().quoting_doubt(&node, &write.key, value);
                quoting.or_else(|| doubt_of_write(&node, &write.key, value))
            });
        match doubt {
            Some(doubt) => StepError::inconclusive(format!("{head}\n{doubt}{details}")),
            None => StepError::violation(head + details),
        }
    }
}

/// A violation, unless the response that is `unknown` may have been the success.
pub fn lack_of_success(text: String, unknown: Option<&str>) -> StepError {
    match unknown {
        Some(unknown) if text.contains(unknown) => StepError::inconclusive(text),
        Some(unknown) => StepError::inconclusive(format!("{text}\n  {unknown}")),
        None => StepError::violation(text),
    }
}
