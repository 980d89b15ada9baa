//! The names of the file calls that the runs of a search have shown.

use std::{collections::BTreeSet, ops::Index, path::Path};

use serde::Serialize;
use trellis_bootstrap::{CallCount, FileCall, FilePattern};

/// Two names that differ in fewer characters are not taken for random.
const RANDOM_CHARS_MIN: usize = 4;

#[derive(Debug, Default)]
pub(super) struct Names(Vec<Name>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Phase {
    Workload,
    /// From a crash until the node is ready again.
    Recovery,
}

#[derive(Debug)]
pub(super) struct Name {
    pub(super) node: String,
    pub(super) phase: Phase,
    pub(super) call: FileCall,
    pub(super) pattern: String,
    /// The most in one run.
    pub(super) count: u64,
    example: String,
    kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    SeenOnce,
    /// Another run has had it too.
    Stable,
    /// It has `?` for the characters that differ between runs.
    Random,
    /// A random one has taken its place.
    Replaced,
}

impl Names {
    pub(super) fn iter(&self) -> impl Iterator<Item = (usize, &Name)> {
        let all = self.0.iter().enumerate();
        all.filter(|(_, it)| !it.is_replaced())
    }

    pub(super) fn len(&self) -> usize {
        self.iter().count()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the `calls` of one run. Returns the index of each, and whether it is new.
    pub(super) fn learn(
        &mut self,
        node: &str,
        phase: Phase,
        calls: &[CallCount],
    ) -> Vec<(usize, bool)> {
        let calls = &self.with_hex_numbers(calls);
        let earlier = self.0.len();
        let mut learnt = Vec::new();
        for seen in calls {
            let example = seen.example.to_string_lossy();
            let is_alike = |it: &Name| {
                (&*it.node, it.phase, it.call) == (node, phase, seen.call) && !it.is_replaced()
            };
            let is_same = |it: &Name| is_alike(it) && it.pattern == seen.pattern;
            let may_vary = |it: &Name| {
                let is_back = calls.iter().any(|other| other.pattern == it.pattern);
                is_alike(it) && it.kind != Kind::Stable && !is_back && it.varied(&example).is_some()
            };
            let known = &mut self.0[..earlier];
            let index = if let Some(index) = known.iter().position(is_same) {
                known[index].kind = Kind::Stable;
                index
            } else if let Some(index) = known.iter().position(may_vary) {
                self.widen(index, &example);
                index
            } else {
                self.0.push(Name {
                    node: node.to_owned(),
                    phase,
                    call: seen.call,
                    pattern: seen.pattern.clone(),
                    count: 0,
                    example: example.into_owned(),
                    kind: Kind::SeenOnce,
                });
                self.0.len() - 1
            };
            self.0[index].count = self.0[index].count.max(seen.count);
            learnt.push((index, index >= earlier));
        }
        learnt
    }

    /// The shortest end of `pattern` that matches no other name of this call.
    pub(super) fn shortened(&self, call: FileCall, pattern: &str) -> Option<String> {
        let ends = pattern.rmatch_indices('/').map(|(at, _)| &pattern[at..]);
        let mut shorter = ends.map(|end| format!("*{end}"));
        let is_unique = |text: &String| {
            let mut others = self.iter().map(|(_, it)| it);
            text.len() < pattern.len()
                && !others.any(|it| it.call == call && it.pattern != pattern && it.is_in(text))
        };
        shorter.find(is_unique)
    }

    /// Joins names such as `log.*f` and `log.a` to `log.*`, if that is a name too. Alone, `db` is no number.
    fn with_hex_numbers(&self, calls: &[CallCount]) -> Vec<CallCount> {
        let known = self
            .0
            .iter()
            .map(|it| &it.pattern)
            .chain(calls.iter().map(|it| &it.pattern));
        let known: BTreeSet<&String> = known.collect();
        let mut joined: Vec<CallCount> = Vec::new();
        for mut call in calls.iter().cloned() {
            let general = known.iter().filter(|it| has_numbers_for(it, &call.pattern));
            if let Some(general) = general.min_by_key(|it| it.len()) {
                call.pattern.clone_from(general);
            }
            match joined
                .iter_mut()
                .find(|it| (it.call, &it.pattern) == (call.call, &call.pattern))
            {
                Some(same) => same.count += call.count,
                None => joined.push(call),
            }
        }
        joined
    }

    /// Lets the name with this `index` match `path` too, and drops the others that it then matches.
    fn widen(&mut self, index: usize, path: &str) {
        let name = &mut self.0[index];
        let Some(varied) = name.varied(path) else {
            return;
        };
        let folder = name.pattern.rfind('/').map_or(0, |at| at + 1);
        name.pattern.replace_range(folder.., &varied);
        name.kind = Kind::Random;
        let key = (name.node.clone(), name.phase, name.call);
        let pattern = name.pattern.clone();
        for other in &mut self.0 {
            let is_alike = (&other.node, other.phase, other.call) == (&key.0, key.1, key.2);
            if is_alike && other.kind == Kind::SeenOnce && other.is_in(&pattern) {
                other.kind = Kind::Replaced;
            }
        }
    }
}

impl Index<usize> for Names {
    type Output = Name;

    fn index(&self, index: usize) -> &Name {
        &self.0[index]
    }
}

impl Name {
    pub(super) fn is_replaced(&self) -> bool {
        self.kind == Kind::Replaced
    }

    fn is_in(&self, pattern: &str) -> bool {
        let pattern = pattern.parse::<FilePattern>();
        pattern.is_ok_and(|it| it.matches(self.example.as_ref()))
    }

    /// Its file name with `?` wherever that of `path` differs, if they differ only within one word, as temporary names do.
    fn varied(&self, path: &str) -> Option<String> {
        let folder = self.pattern.rsplit_once('/').map(|it| it.0);
        let is_beside = match (folder, path.rsplit_once('/')) {
            (Some(folder), Some((other, _))) => folder
                .parse::<FilePattern>()
                .ok()?
                .matches(Path::new(other)),
            (folder, other) => folder.is_none() && other.is_none(),
        };
        let own = match self.kind {
            Kind::Random => &self.pattern,
            _ => &self.example,
        };
        let [own, other] = [own, path].map(|it| it.rsplit('/').next().unwrap_or_default());
        let is_plain = |it: u8| it.is_ascii_alphanumeric() || b"._-?".contains(&it);
        if !is_beside || own.len() != other.len() || !own.bytes().all(is_plain) {
            return None;
        }
        let differs = |(one, other): (u8, u8)| one != other;
        let first = own.bytes().zip(other.bytes()).position(differs)?;
        let last = own.bytes().zip(other.bytes()).rposition(differs)?;
        let word = other.get(first..=last)?;
        let is_word = word
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || it == b'_');
        (is_word && word.len() >= RANDOM_CHARS_MIN).then(|| {
            format!(
                "{}{}{}",
                &own[..first],
                "?".repeat(word.len()),
                &own[last + 1..]
            )
        })
    }
}

/// Whether `general` differs from `pattern` only by `*` in place of hexadecimal words.
fn has_numbers_for(general: &str, pattern: &str) -> bool {
    let is_in_word = |it: &u8| it.is_ascii_alphanumeric() || *it == b'*';
    let [general, own] = [general, pattern].map(|it| {
        it.as_bytes()
            .chunk_by(|one, next| is_in_word(one) && is_in_word(next))
    });
    let is_hex = |word: &[u8]| word.iter().all(|it| it.is_ascii_hexdigit() || *it == b'*');
    general.clone().count() == own.clone().count()
        && general
            .zip(own)
            .all(|(one, other)| one == other || one == b"*" && is_hex(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn learnt(runs: &[&[&str]]) -> Names {
        let mut names = Names::default();
        for paths in runs {
            let call = |it: &&str| CallCount::new(FileCall::Renames, (*it).into(), it.into(), 1);
            let calls: Vec<_> = paths.iter().map(call).collect();
            names.learn("A", Phase::Workload, &calls);
        }
        names
    }

    #[test]
    fn names_that_differ_between_runs_become_one() {
        let names = learnt(&[
            &["a/.tmpKqXzRw", "a/.tmpKmnopQ", "a/meta", "a/logs"],
            &["a/.tmpKvBnMe", "a/meta", "a/logs", "b/.tmpAAAAAA"],
            &["a/.tmpZZZZZZ", "a/data"],
        ]);
        let patterns: Vec<_> = names.iter().map(|(_, it)| &*it.pattern).collect();
        let expected = ["a/.tmp??????", "a/meta", "a/logs", "b/.tmpAAAAAA", "a/data"];
        assert_eq!(patterns, expected);
    }

    #[test]
    fn short_hexadecimal_numbers_become_one_name() {
        let names = learnt(&[
            &["db/log.*f", "db/log.*", "db/index.db"],
            &["db/log.a", "db/log.tmp"],
        ]);
        let patterns: Vec<_> = names
            .iter()
            .map(|(_, it)| (&*it.pattern, it.count))
            .collect();
        assert_eq!(
            patterns,
            [("db/log.*", 2), ("db/index.db", 1), ("db/log.tmp", 1)]
        );
    }

    #[test]
    fn a_shorter_pattern_matches_no_other_name() {
        let names = learnt(&[&["store/streams/jobs/msgs", "store/streams/rows/msgs"]]);
        let shortened = names.shortened(FileCall::Renames, "store/streams/jobs/msgs");
        assert_eq!(shortened.as_deref(), Some("*/jobs/msgs"));
        assert_eq!(names.shortened(FileCall::Renames, "*/jobs/msgs"), None);
    }
}
