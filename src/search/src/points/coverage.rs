//! What a search has tried at each point.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    ops::AddAssign,
    path::{Path, PathBuf},
};

use readable::{counted, joined};
use serde::Serialize;
use trellis_bootstrap::FileCall;

use super::{
    names::Name,
    plan::{Action, Actions},
    queue::Queue,
};
use crate::{
    SearchError,
    error::cannot_write,
    table::{Outcome, Phase, Row, Runs},
};

/// The number of points that are listed as not reached.
const LISTED_MAX: usize = 10;
/// A search that has missed more than this many points for each passed one says nothing.
const MISSED_PER_PASSED_MAX: usize = 3;

/// Sorted by node and phase.
pub(super) struct Coverage(Vec<Point>);

/// How many points have a result, and what is missing.
#[derive(Clone, Default)]
pub(crate) struct Covered {
    tried: usize,
    pub(crate) all: usize,
    states_left: usize,
    /// The kinds of faults that the random step names, each with whether a state or a trial has had it.
    faults: BTreeMap<&'static str, bool>,
}

#[derive(Serialize)]
struct Point {
    node: String,
    phase: Phase,
    side: &'static str,
    call: FileCall,
    path: String,
    outcome: State,
    trials: usize,
}

/// Of the trials of one point, the highest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum State {
    NotTried,
    NotReached,
    Passed,
    Failed,
}

impl Coverage {
    pub(super) fn of(queue: &Queue<'_>, rows: &[Row]) -> Self {
        let mut tried = BTreeMap::<(Name, bool), Vec<State>>::new();
        for row in rows {
            let state = match row.outcome {
                Outcome::Passed => State::Passed,
                Outcome::Failed { .. } => State::Failed,
                Outcome::NotReached => State::NotReached,
                Outcome::NoResult { .. } => State::NotTried,
            };
            let points = row.all_crashes().into_iter().map(|mut crashes| {
                // Only a crash that has happened is blamed.
                crashes
                    .second
                    .take_if(|_| state == State::Failed && row.faults < 2);
                crashes.point()
            });
            for point in points.collect::<BTreeSet<_>>() {
                tried.entry(point).or_default().push(state);
            }
        }
        let points = queue.points().map(|point| {
            let states = tried.remove(point).unwrap_or_default();
            let (name, is_after) = point.clone();
            Point {
                node: name.node,
                phase: name.phase,
                side: if is_after { "after" } else { "before" },
                call: name.call,
                path: name.path,
                outcome: states.iter().copied().max().unwrap_or(State::NotTried),
                trials: states.len(),
            }
        });
        Self(points.collect())
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// For the `rows` that it is of.
    pub(super) fn covered(&self, actions: Actions, rows: &[Row], states_left: usize) -> Covered {
        let crashes = rows
            .iter()
            .filter(|it| it.has_result())
            .flat_map(Row::all_crashes);
        let had: BTreeSet<Action> = crashes.map(|it| it.last().0.action).collect();
        let has = |is_of_kind: fn(Action) -> bool| had.iter().copied().any(is_of_kind);
        let is_power_loss = |it: Action| !it.is_kill() && !it.fails_disk();
        let faults = [
            (actions.kills, "a kill", has(Action::is_kill)),
            (actions.power_losses, "a power loss", has(is_power_loss)),
            (
                actions.failing_disks,
                "a failing disk",
                has(Action::fails_disk),
            ),
        ];
        let named = faults.into_iter().filter(|(is_named, ..)| *is_named);
        Covered {
            states_left,
            faults: named.map(|(_, fault, was_had)| (fault, was_had)).collect(),
            tried: with_state(&self.0, State::Passed) + with_state(&self.0, State::Failed),
            all: self.count(),
        }
    }

    /// Why the search has no verdict. A search that `will_continue` may leave points for later.
    pub(super) fn futility(&self, will_continue: bool) -> Option<String> {
        let passed = with_state(&self.0, State::Passed);
        if with_state(&self.0, State::NotReached) > MISSED_PER_PASSED_MAX * passed {
            return Some(
                "most points were not reached, so the calls or their paths differ between runs; let the clients repeat their work, or make the random step longer".to_owned(),
            );
        }
        let has_no_result = |it: &Point| it.trials > 0 && it.outcome == State::NotTried;
        if passed == 0 && self.0.iter().any(has_no_result) {
            return Some(
                "no point was covered, because trials had no result; their runs say why, for example that a failing disk had no sync to fail; --resume tries further points".to_owned(),
            );
        }
        let untried = self.0.iter().filter(|it| it.trials == 0).count();
        (untried > 0 && !will_continue).then(|| {
            format!(
                "the time was too short to try {untried} of {}; allow more with --for, or spread the search over several runs with --resume FOLDER",
                counted(self.count(), "point")
            )
        })
    }

    /// Replaces its file in `folder`, and returns that.
    pub(super) fn write(&self, folder: &Path) -> Result<PathBuf, SearchError> {
        let path = folder.join("crash-points.json");
        let text = serde_json::to_string_pretty(&self.0)?;
        trellis_os::replace_file(&path, &text).map_err(cannot_write(&path))?;
        Ok(path)
    }
}

impl Covered {
    /// These `runs`, with the states that are left.
    pub(crate) fn of_runs(&self, runs: Runs) -> Runs {
        Runs {
            states_left: self.states_left,
            ..runs
        }
    }
}

impl AddAssign for Covered {
    fn add_assign(&mut self, other: Self) {
        self.tried += other.tried;
        self.all += other.all;
        self.states_left += other.states_left;
        for (fault, was_had) in other.faults {
            *self.faults.entry(fault).or_default() |= was_had;
        }
    }
}

/// Such as `5 of 20 points (25 %)`.
impl fmt::Display for Covered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.tried, counted(self.all, "point"))?;
        // One state covers a point, so that share would claim too much.
        if self.states_left == 0 {
            write!(f, " ({} %)", 100 * self.tried / self.all.max(1))?;
        }
        let missing = self.faults.iter().filter(|(_, was_had)| !**was_had);
        match &*joined(missing.map(|(fault, _)| fault), " or ") {
            "" => Ok(()),
            faults => write!(f, ", but none with {faults}"),
        }
    }
}

/// A table for each node.
impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for of_node in self.0.chunk_by(|one, other| one.node == other.node) {
            let node = &of_node[0].node;
            let width = node.len().max("workload".len());
            writeln!(
                f,
                "{node:width$}  points  passed  failed  not reached  not tried"
            )?;
            for points in of_node.chunk_by(|one, other| one.phase == other.phase) {
                writeln!(
                    f,
                    "{:width$}  {:6}  {:6}  {:6}  {:11}  {:9}",
                    format!("{:?}", points[0].phase).to_lowercase(),
                    points.len(),
                    with_state(points, State::Passed),
                    with_state(points, State::Failed),
                    with_state(points, State::NotReached),
                    with_state(points, State::NotTried)
                )?;
            }
            let missed = of_node
                .iter()
                .filter(|point| point.outcome == State::NotReached);
            for point in missed.take(LISTED_MAX) {
                writeln!(
                    f,
                    "not reached: {} it {} {:?}",
                    point.side, point.call, point.path
                )?;
            }
        }
        Ok(())
    }
}

fn with_state(points: &[Point], state: State) -> usize {
    points.iter().filter(|point| point.outcome == state).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn point(outcome: State, trials: usize) -> Point {
        Point {
            node: "NODE_1".to_owned(),
            phase: Phase::Workload,
            side: "before",
            call: FileCall::Writes,
            path: "data".to_owned(),
            outcome,
            trials,
        }
    }

    #[test]
    fn more_time_is_no_advice_for_trials_without_a_result() {
        for (trials, advice) in [(0, "--for"), (2, "had no result")] {
            let coverage = Coverage(vec![point(State::NotTried, trials)]);
            let futility = coverage.futility(false).unwrap();
            assert!(futility.contains(advice), "{futility}");
        }
    }

    #[test]
    fn one_untried_point_prevents_a_verdict_unless_the_search_will_continue() {
        let mut coverage = Coverage((0..200).map(|_| point(State::Passed, 1)).collect());
        assert_eq!(coverage.futility(false), None);
        coverage.0.push(point(State::NotTried, 0));
        assert!(
            coverage
                .futility(false)
                .unwrap()
                .contains("1 of 201 points")
        );
        assert_eq!(coverage.futility(true), None);
    }
}
