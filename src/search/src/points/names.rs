//! The names of the file calls that the runs of a search have shown.

use std::{collections::BTreeMap, fmt};

use readable::__private::abridged;
use trellis_bootstrap::{FileCall, FilePattern};

use super::{paths::Folder, plan::Crash};
use crate::table::{Calls, Phase};

/// The most names in a message.
const SHOWN_MAX: usize = 20;

#[derive(Debug, Default)]
pub(super) struct Names(BTreeMap<Name, Facts>);

/// The calls of one kind on the same files. Each has two points: before and after.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Name {
    pub(super) node: String,
    pub(super) phase: Phase,
    pub(super) call: FileCall,
    /// A glob.
    pub(super) path: String,
}

#[derive(Debug, Default)]
pub(super) struct Facts {
    /// The most calls in one run.
    pub(super) count: u64,
    /// One of the real paths.
    pub(super) example: String,
    /// Whether two runs have had its path.
    pub(super) is_confirmed: bool,
}

impl Name {
    pub(super) fn of(node: &str, phase: Phase, crash: &Crash) -> Self {
        Self {
            node: node.to_owned(),
            phase,
            call: crash.call,
            path: crash.path.clone(),
        }
    }
}

impl Names {
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Name, &Facts)> {
        self.0.iter()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn get(&self, name: &Name) -> Option<&Facts> {
        self.0.get(name)
    }

    /// The most calls with this name in one run.
    pub(super) fn count(&self, name: &Name) -> u64 {
        self.get(name).map_or(0, |facts| facts.count)
    }

    /// Adds one list of calls, whose paths are in `data`. Returns their names.
    pub(super) fn learn(&mut self, data: &Folder, list: &Calls) -> Vec<Name> {
        let mut counts = BTreeMap::<Name, u64>::new();
        for call in &list.counts {
            let Some(glob) = data.glob_of(call) else {
                continue;
            };
            let name = Name {
                node: list.node.clone(),
                phase: list.phase,
                call: call.call,
                path: glob.text,
            };
            self.0.entry(name.clone()).or_insert_with(|| Facts {
                example: call.example.to_string_lossy().into_owned(),
                is_confirmed: glob.is_confirmed,
                ..Facts::default()
            });
            *counts.entry(name).or_default() += call.count;
        }
        for (name, count) in &counts {
            let facts = self.0.get_mut(name).expect("it was just added");
            facts.count = facts.count.max(*count);
        }
        counts.into_keys().collect()
    }

    /// The shortest end of the glob `path` that matches no other name of this call.
    pub(super) fn shortened(&self, call: FileCall, path: &str) -> Option<String> {
        let ends = path.rmatch_indices('/').map(|(at, _)| &path[at..]);
        let is_unique = |text: &String| {
            let mut others = self
                .iter()
                .filter(|(name, _)| name.call == call && name.path != path);
            let matcher = text.parse::<FilePattern>();
            text.len() < path.len()
                && matcher.is_ok_and(|matcher| {
                    !others.any(|(_, facts)| matcher.matches(facts.example.as_ref()))
                })
        };
        ends.map(|end| format!("*{end}")).find(is_unique)
    }
}

impl fmt::Display for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown: Vec<_> = self
            .0
            .keys()
            .map(|name| format!("{} {}", name.call, name.path))
            .collect();
        shown.sort();
        shown.dedup();
        f.write_str(&abridged(shown, ", ", SHOWN_MAX))
    }
}

#[cfg(test)]
mod tests {
    use trellis_bootstrap::CallCount;

    use super::*;

    #[test]
    fn a_shorter_pattern_matches_no_other_name() {
        let paths = ["store/streams/jobs/msgs", "store/streams/rows/msgs"];
        let list = Calls {
            node: "A".to_owned(),
            phase: Phase::Workload,
            counts: paths
                .map(|path| CallCount::new(FileCall::Renames, path.into(), path.into(), 1))
                .into(),
        };
        let mut names = Names::default();
        names.learn(&Folder::of(std::slice::from_ref(&list.counts)), &list);

        let shortened = names.shortened(FileCall::Renames, paths[0]);
        assert_eq!(shortened.as_deref(), Some("*/jobs/msgs"));
        assert_eq!(names.shortened(FileCall::Renames, "*/jobs/msgs"), None);
    }
}
