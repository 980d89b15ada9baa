//! What a search has tried at each point.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
};

use serde::Serialize;
use trellis_bootstrap::FileCall;

use super::{
    names::{Names, Phase},
    queue::Shot,
};
use crate::{SearchError, error::cannot_write};

/// The number of points that are listed as not reached.
const LISTED_MAX: usize = 10;

/// By the index of a name, and whether the point is after its call.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    points: BTreeMap<(usize, bool), (Outcome, usize)>,
    pub(super) passed_trials: usize,
}

/// Of the trials of one point, the highest counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Outcome {
    #[default]
    NotTried,
    NotReached,
    Passed,
    Failed,
}

#[derive(Serialize)]
struct Point<'a> {
    node: &'a str,
    phase: Phase,
    side: &'static str,
    call: FileCall,
    path: &'a str,
    outcome: Outcome,
    trials: usize,
}

impl Coverage {
    pub(super) fn add(&mut self, shot: Shot, outcome: Outcome) {
        let (best, trials) = self.points.entry((shot.name, shot.is_after)).or_default();
        (*best, *trials) = (outcome.max(*best), *trials + 1);
        self.passed_trials += usize::from(outcome == Outcome::Passed);
    }

    /// Replaces its file in `folder`, and returns that.
    pub(super) fn write(&self, names: &Names, folder: &Path) -> Result<PathBuf, SearchError> {
        let path = folder.join("crash-points.json");
        let fresh = path.with_extension("new");
        let text = serde_json::to_string_pretty(&self.all(names))?;
        let written = fs::write(&fresh, text).and_then(|()| fs::rename(&fresh, &path));
        written.map_err(cannot_write(&path))?;
        Ok(path)
    }

    pub(super) fn table(&self, names: &Names) -> String {
        let (all, mut text) = (self.all(names), String::new());
        // Writing to a string cannot fail.
        for of_node in all.chunk_by(|one, other| one.node == other.node) {
            let node = of_node[0].node;
            let width = node.len().max("workload".len());
            let _ = writeln!(
                text,
                "{node:width$}  points  passed  failed  not reached  not tried"
            );
            for points in of_node.chunk_by(|one, other| one.phase == other.phase) {
                let count = |outcome| points.iter().filter(|it| it.outcome == outcome).count();
                let _ = writeln!(
                    text,
                    "{:width$}  {:6}  {:6}  {:6}  {:11}  {:9}",
                    format!("{:?}", points[0].phase).to_lowercase(),
                    points.len(),
                    count(Outcome::Passed),
                    count(Outcome::Failed),
                    count(Outcome::NotReached),
                    count(Outcome::NotTried)
                );
            }
            let missed = of_node
                .iter()
                .filter(|it| it.outcome == Outcome::NotReached);
            for it in missed.take(LISTED_MAX) {
                let _ = writeln!(
                    text,
                    "not reached: {} it {} {:?}",
                    it.side, it.call, it.path
                );
            }
        }
        text
    }

    fn all<'a>(&self, names: &'a Names) -> Vec<Point<'a>> {
        let mut all = Vec::new();
        for (index, name) in names.iter() {
            for (is_after, side) in [(false, "before"), (true, "after")] {
                let (outcome, trials) = self
                    .points
                    .get(&(index, is_after))
                    .copied()
                    .unwrap_or_default();
                all.push(Point {
                    node: &name.node,
                    phase: name.phase,
                    side,
                    call: name.call,
                    path: &name.pattern,
                    outcome,
                    trials,
                });
            }
        }
        all.sort_by_key(|it| (it.node, it.phase));
        all
    }
}
