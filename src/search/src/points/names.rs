//! The names of the file calls that the runs of a search have shown.

use std::{collections::BTreeMap, fmt};

use readable::abridged;
use trellis_bootstrap::{FileCall, FilePattern};

use super::{paths::Folder, plan::Crash};
use crate::table::{Calls, Phase};

/// The most names in a message.
const SHOWN_MAX: usize = 20;

#[derive(Debug, Default)]
pub(super) struct Names {
    all: BTreeMap<Name, Facts>,
    /// The kind of each node without a role.
    kinds: BTreeMap<String, String>,
}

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
        self.all.iter()
    }

    pub(super) fn has_data(&self) -> bool {
        self.all.keys().any(|name| is_in_data(&name.path))
    }

    pub(super) fn get(&self, name: &Name) -> Option<&Facts> {
        self.all.get(name)
    }

    /// The most calls with this name in one run.
    pub(super) fn count(&self, name: &Name) -> u64 {
        self.get(name).map_or(0, |facts| facts.count)
    }

    /// Adds one list of calls, whose paths are in `data`. Returns their names.
    pub(super) fn learn(&mut self, data: &Folder, list: &Calls) -> Vec<Name> {
        self.kinds
            .extend(list.kind.clone().map(|kind| (list.node.clone(), kind)));
        let mut counts = BTreeMap::<Name, u64>::new();
        for call in &list.counts {
            let Some(glob) = data.glob_of(call) else {
                continue;
            };
            let name = self.shared(Name {
                node: list.node.clone(),
                phase: list.phase,
                call: call.call,
                path: glob.text,
            });
            self.all.entry(name.clone()).or_insert_with(|| Facts {
                example: call.example.to_string_lossy().into_owned(),
                is_confirmed: glob.is_confirmed,
                ..Facts::default()
            });
            *counts.entry(name).or_default() += call.count;
        }
        for (name, count) in &counts {
            let facts = self.all.get_mut(name).expect("it was just added");
            facts.count = facts.count.max(*count);
        }
        counts.into_keys().collect()
    }

    /// Nodes of one kind share the names of the workload, each of which stays with the first that has shown it.
    fn shared(&self, name: Name) -> Name {
        let kind = self.kinds.get(&name.node);
        let alike = self.kinds.iter().filter(|(_, other)| Some(*other) == kind);
        let mut names = alike.map(|(node, _)| Name {
            node: node.clone(),
            ..name.clone()
        });
        let known = names.find(|it| it.phase == Phase::Workload && self.all.contains_key(it));
        known.unwrap_or(name)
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

/// Whether `pattern` is in the data folder. Calls beside it may be only those of a log, so they alone show nothing.
pub(super) fn is_in_data(pattern: &str) -> bool {
    !pattern.starts_with("../")
}

impl fmt::Display for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown: Vec<_> = self
            .all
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
            kind: None,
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
