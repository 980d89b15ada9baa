//! Prints the progress of a check: as text when something has changed, or as a line of JSON for each report.

use std::{
    mem::{Discriminant, discriminant},
    time::Duration,
};

use serde_json::{Value, json};
use trellis_chain::sync::{LocalState, PeerState, SyncProgress, Verdict};

use super::{
    super::console::{print_json_line, print_progress},
    report,
};

/// The time between two lines that differ only in their numbers.
const NUMBERS_EVERY: Duration = Duration::from_secs(3);

/// The verdict and the states of the nodes, without their numbers.
type Kinds = (Discriminant<Verdict>, Vec<Discriminant<LocalState>>);

pub(super) struct Progress {
    json: bool,
    reports: u64,
    /// The time of the last line, and what it showed.
    printed: Option<(Duration, Kinds, Vec<Option<u64>>)>,
    /// The last problem that was printed for each node, by name.
    problems: Vec<Option<Problem>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Problem {
    Unreachable,
    Lying,
    Elsewhere,
    Stalled,
}

impl Progress {
    pub(super) fn new(json: bool) -> Self {
        Self {
            json,
            reports: 0,
            printed: None,
            problems: Vec::new(),
        }
    }

    pub(super) fn print(&mut self, progress: &SyncProgress) {
        self.reports += 1;
        if self.json {
            let mut line = report::to_json(progress);
            line["look"] = json!(self.reports);
            print_json_line(line);
            return;
        }
        let lines = self.changed_problems(progress).into_iter();
        for line in lines.chain(self.changed_state(progress)) {
            print_progress(readable::line(&line));
        }
    }

    pub(super) fn print_last(&self, mut line: Value, code: u8) {
        if self.json {
            line["done"] = json!(true);
            line["looks"] = json!(self.reports);
            line["exit_code"] = json!(code);
            print_json_line(line);
        }
    }

    /// A line for each node whose problem has begun or ended.
    fn changed_problems(&mut self, progress: &SyncProgress) -> Vec<String> {
        let locals = progress.verdict.locals.iter().map(|local| {
            let is_silent = matches!(local.state, LocalState::Unreachable { .. });
            let text = format!("{} is {}", local.name, local.state);
            (is_silent.then_some(Problem::Unreachable), text)
        });
        let peers = progress.verdict.peers.iter().map(|peer| {
            let problem = match peer.state {
                PeerState::Unreachable { .. } => Some(Problem::Unreachable),
                PeerState::Lying { .. } => Some(Problem::Lying),
                PeerState::Elsewhere => Some(Problem::Elsewhere),
                PeerState::Stalled { .. } => Some(Problem::Stalled),
                _ => None,
            };
            (problem, format!("{} {}", peer.name, peer.state))
        });
        let nodes: Vec<(Option<Problem>, String)> = locals.chain(peers).collect();
        self.problems.resize(nodes.len(), None);
        let nodes = nodes.into_iter().zip(&mut self.problems);
        let changed = nodes.filter_map(|((problem, text), printed)| {
            let has_changed = std::mem::replace(printed, problem) != problem;
            has_changed.then(|| format!("{:.0?}: {text}", progress.elapsed))
        });
        changed.collect()
    }

    /// The line with the target and the nodes: at once for a new state, and now and then for new heights.
    fn changed_state(&mut self, progress: &SyncProgress) -> Option<String> {
        let (verdict, now) = (&progress.verdict, progress.elapsed);
        let states = verdict.locals.iter().map(|it| discriminant(&it.state));
        let kinds = (discriminant(&verdict.verdict), states.collect());
        let heights = verdict.locals.iter().flat_map(|local| match local.state {
            LocalState::Forked { common, .. } => [local.height, Some(common.height)],
            _ => [local.height, None],
        });
        let heights = heights
            .chain([verdict.target.map(|it| it.height)])
            .collect();
        if let Some((at, old_kinds, old_heights)) = &self.printed
            && *old_kinds == kinds
            && (*old_heights == heights || now < *at + NUMBERS_EVERY)
        {
            return None;
        }
        self.printed = Some((now, kinds, heights));
        Some(progress.to_string())
    }
}
