//! Measures which parts of paths are random, by comparing runs folder by folder.
//!
//! A name that two runs have is fixed. Names that only one run each has, and that are equally long, are one random name.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use trellis_bootstrap::{CallCount, FilePattern};

/// The names in a folder, as all runs together have shown them.
#[derive(Debug, Default)]
pub(super) struct Folder {
    /// By the name with `*` for each number.
    named: BTreeMap<String, Named>,
    random: Vec<Random>,
}

#[derive(Debug)]
struct Named {
    /// Whether only one run has had it, so that it may yet turn out to be random.
    is_lone: bool,
    content: Folder,
}

#[derive(Debug)]
struct Random {
    glob: String,
    matcher: FilePattern,
    length: usize,
    content: Folder,
}

/// The glob that finds the file of a call in any run.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Glob {
    pub(super) text: String,
    /// Whether two runs have had each of its parts.
    pub(super) is_confirmed: bool,
}

/// The part of a path below some folder, in one run.
#[derive(Clone, Copy)]
struct Seen<'a> {
    run: usize,
    /// With `*` for each number.
    pattern: &'a str,
    /// As it really was.
    example: &'a str,
}

/// The paths that begin with one name.
type Group<'a> = Vec<Seen<'a>>;

impl Folder {
    /// The data folder, from the calls of some runs.
    pub(super) fn of(runs: &[Vec<CallCount>]) -> Self {
        let calls = runs
            .iter()
            .enumerate()
            .flat_map(|(run, calls)| calls.iter().map(move |call| Seen::of(run, call)));
        Self::with(calls)
    }

    /// `None` if no run has had such a path.
    pub(super) fn glob_of(&self, call: &CallCount) -> Option<Glob> {
        let mut folder = self;
        let mut parts = Vec::new();
        let mut is_confirmed = true;
        let mut rest = Some(Seen::of(0, call));
        while let Some(seen) = rest {
            let name = seen.first();
            if let Some(named) = folder.named.get(name.pattern) {
                parts.push(name.pattern);
                is_confirmed &= !named.is_lone;
                folder = &named.content;
            } else {
                let random = folder
                    .random
                    .iter()
                    .find(|random| random.matches(name.example))?;
                parts.push(&random.glob);
                folder = &random.content;
            }
            rest = seen.below();
        }
        Some(Glob {
            text: parts.join("/"),
            is_confirmed,
        })
    }

    fn with<'a>(paths: impl Iterator<Item = Seen<'a>>) -> Self {
        let mut by_name = BTreeMap::<&str, Group<'a>>::new();
        for seen in paths {
            by_name.entry(seen.first().pattern).or_default().push(seen);
        }
        let (fixed, mut lone): (Vec<Group<'a>>, Vec<Group<'a>>) = by_name
            .into_values()
            .partition(|group| has_several_runs(group));
        let mut folder = Self::default();
        // Names with the same first or last word are joined first, so that `*.tmp` stays apart from `*.sst`.
        for (by_first, by_last) in [(true, true), (false, true), (true, false), (false, false)] {
            let mut alike = BTreeMap::<_, Vec<Group<'a>>>::new();
            for group in lone.drain(..) {
                let name = group[0].first();
                let first = words(name.pattern).next().filter(|_| by_first);
                let last = words(name.pattern).last().filter(|_| by_last);
                alike
                    .entry((name.example.len(), first, last))
                    .or_default()
                    .push(group);
            }
            for groups in alike.into_values() {
                let all = groups.concat();
                if has_several_runs(&all) {
                    folder.random.push(Random::of(&all));
                } else {
                    lone.extend(groups);
                }
            }
        }
        for group in fixed.iter().chain(&lone) {
            let named = Named {
                is_lone: !has_several_runs(group),
                content: Self::below(group),
            };
            folder
                .named
                .insert(group[0].first().pattern.to_owned(), named);
        }
        folder
    }

    fn below(group: &[Seen<'_>]) -> Self {
        let paths: Group<'_> = group.iter().filter_map(|seen| seen.below()).collect();
        Self::with(paths.into_iter())
    }
}

impl Random {
    fn of(group: &[Seen<'_>]) -> Self {
        let names: BTreeSet<&str> = group.iter().map(|seen| seen.first().pattern).collect();
        let length = group[0].first().example.len();
        // A bare `*` would match every other file too.
        let is_specific = |glob: &String| {
            let literal = glob.replace('*', "");
            literal.len() > 1
        };
        let glob = common_words(&names)
            .filter(is_specific)
            .unwrap_or_else(|| "?".repeat(length));
        Self {
            matcher: glob.parse().expect("it consists of parts of globs"),
            glob,
            length,
            content: Folder::below(group),
        }
    }

    fn matches(&self, name: &str) -> bool {
        name.len() == self.length && self.matcher.matches(Path::new(name))
    }
}

impl<'a> Seen<'a> {
    fn of(run: usize, call: &'a CallCount) -> Self {
        Self {
            run,
            pattern: &call.pattern,
            example: call.example.to_str().unwrap_or(&call.pattern),
        }
    }

    /// Only its first name.
    fn first(self) -> Self {
        let first = |path: &'a str| path.split('/').next().unwrap_or_default();
        Self {
            pattern: first(self.pattern),
            example: first(self.example),
            ..self
        }
    }

    /// The rest after that name.
    fn below(self) -> Option<Self> {
        Some(Self {
            pattern: self.pattern.split_once('/')?.1,
            example: self.example.split_once('/')?.1,
            ..self
        })
    }
}

fn has_several_runs(group: &[Seen<'_>]) -> bool {
    group.iter().any(|seen| seen.run != group[0].run)
}

/// An underscore is none, because it occurs within random words.
fn is_separator(character: char) -> bool {
    !character.is_alphanumeric() && !"_*".contains(character)
}

fn words(name: &str) -> impl Iterator<Item = &str> {
    name.split(is_separator)
}

/// The words that all `names` have, with `*` for the others. `None` if their separators differ.
///
/// Whole words are compared, since two random words often share their first or last letter.
fn common_words(names: &BTreeSet<&str>) -> Option<String> {
    let first = names.first()?;
    let separators = |name: &str| name.matches(is_separator).collect::<String>();
    if names
        .iter()
        .any(|name| separators(name) != separators(first))
    {
        return None;
    }
    let mut following = first.matches(is_separator);
    let mut glob = String::new();
    for (index, word) in words(first).enumerate() {
        // A word with a number may be the same by chance.
        let is_fixed = !word.contains('*')
            && names
                .iter()
                .all(|name| words(name).nth(index) == Some(word));
        glob += if is_fixed { word } else { "*" };
        glob += following.next().unwrap_or_default();
    }
    Some(glob)
}

#[cfg(test)]
mod tests {
    use regex::Regex;
    use trellis_bootstrap::FileCall;

    use super::*;

    /// A call as a node's supervisor reports it.
    fn call(path: &str) -> CallCount {
        let numbers = Regex::new(r"(?:[0-9a-f]{8,}|[0-9]+)+").unwrap();
        CallCount::new(
            FileCall::Writes,
            numbers.replace_all(path, "*").into(),
            path.into(),
            1,
        )
    }

    fn folder(runs: &[&[&str]]) -> Folder {
        let calls = |paths: &&[&str]| paths.iter().map(|path| call(path)).collect();
        Folder::of(&runs.iter().map(calls).collect::<Vec<_>>())
    }

    #[test]
    fn a_name_that_differs_between_two_runs_is_found_in_a_third() {
        let folder = folder(&[
            &[
                "0b9a1c2d-4e1f-4a6b-8c7d-9e0f1a2b3c4d/keys",
                "a/.tmpKqXzRw",
                "a/meta",
                "hvKq.sst",
                "mnOp.tmp",
            ],
            &[
                "0f8e7d6c-ab5a-4a1c-b2d3-0123456789ad/keys",
                "a/.tmpKvBnMe",
                "a/meta",
                "hZZq.sst",
                "qrSt.tmp",
            ],
        ]);
        for (path, expected) in [
            (
                "ffffffff-1111-4fff-afff-222222222222/keys",
                "*-*-*-*-*/keys",
            ),
            ("a/.tmp7ZZZZZ", "a/??????????"),
            ("a/meta", "a/meta"),
            ("AAAA.sst", "*.sst"),
            ("AAAA.tmp", "*.tmp"),
        ] {
            let glob = folder.glob_of(&call(path)).unwrap();
            assert_eq!((&*glob.text, glob.is_confirmed), (expected, true));
        }
    }

    #[test]
    fn a_name_of_one_run_is_not_confirmed() {
        let folder = folder(&[&["log", "snapshot"], &["log"]]);
        assert!(!folder.glob_of(&call("snapshot")).unwrap().is_confirmed);
        assert_eq!(folder.glob_of(&call("log/other")), None);
    }

    #[test]
    fn random_names_of_any_two_runs_match_those_of_most_others() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut draw = || {
            let mut hex = |digits| (0..digits).map(|_| random.digit(16)).collect::<String>();
            let uuid = [8, 4, 4, 4, 12].map(&mut hex).join("-");
            let suffix: String = (0..6).map(|_| random.alphanumeric()).collect();
            format!("{uuid}/index.{suffix}")
        };
        let is_found = |_: &u32| {
            let [one, other, third] = [(); 3].map(|()| draw());
            let glob = folder(&[&[&one], &[&other]]).glob_of(&call(&third));
            glob.is_some_and(|glob| glob.text == "*-*-*-*-*/index.*")
        };
        assert!((0..100).filter(is_found).count() >= 98);
    }
}
