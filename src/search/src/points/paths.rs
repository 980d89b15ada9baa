//! Measures which parts of paths are random, by comparing runs folder by folder.
//!
//! A name that two runs have is fixed. Names that only one run each has, and that resemble each other, are one random name.
//! So are many names of one shape, even if each run has them: they follow from the data, as hashes do.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use trellis_bootstrap::{CallCount, FilePattern};

/// A folder with more kinds of random names has names of any form.
const CLUSTERS_MAX: usize = 6;
/// So many names of one shape in a folder were not chosen by a programmer.
const SIBLINGS_MIN: usize = 8;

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
                    .find(|random| random.matcher.matches(Path::new(name.example)))?;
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
        let shape = |group: &[Seen<'_>]| {
            let name = group[0].first().example;
            (name.len(), separators(name), group[0].below().is_some())
        };
        let mut siblings = BTreeMap::<_, usize>::new();
        for group in by_name.values() {
            *siblings.entry(shape(group)).or_default() += 1;
        }
        let (mut fixed, mut lone): (Vec<Group<'a>>, Vec<Group<'a>>) = by_name
            .into_values()
            .partition(|group| has_several_runs(group) && siblings[&shape(group)] < SIBLINGS_MIN);
        let mut clusters = take_clusters(&mut lone);
        // Among many random names, some have the same letters around their numbers by chance.
        fixed.retain(|group| {
            let cluster = clusters
                .iter_mut()
                .find(|cluster| is_variant(group, cluster));
            cluster.map(|cluster| cluster.extend(group)).is_none()
        });
        let mut folder = Self {
            named: BTreeMap::new(),
            random: clusters.iter().map(|cluster| Random::of(cluster)).collect(),
        };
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
    fn of(cluster: &[Seen<'_>]) -> Self {
        let glob = glob_of(cluster);
        Self {
            matcher: glob.parse().expect("it consists of parts of globs"),
            glob,
            content: Folder::below(cluster),
        }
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

/// Takes the names out of `lone` that resemble those of another run, and joins them.
fn take_clusters<'a>(lone: &mut Vec<Group<'a>>) -> Vec<Group<'a>> {
    // The most specific likeness comes first, so that `*.tmp` stays apart from `*.sst`.
    let likenesses: [fn(Seen<'_>) -> Option<String>; 4] = [
        |seen| fixed_word(words(seen.first().pattern).skip(1).last()),
        |seen| {
            fixed_word(
                seen.first()
                    .pattern
                    .split_once(is_separator)
                    .map(|(first, _)| first),
            )
        },
        |seen| Some(seen.below()?.pattern.to_owned()),
        |seen| Some(seen.first().example.len().to_string()),
    ];
    let mut clusters = Vec::new();
    for likeness in likenesses {
        let mut alike = BTreeMap::<Option<String>, Vec<Group<'a>>>::new();
        for group in lone.drain(..) {
            let key = group.iter().filter_map(|seen| likeness(*seen)).min();
            alike.entry(key).or_default().push(group);
        }
        for (key, groups) in alike {
            let all = groups.concat();
            if key.is_some() && has_several_runs(&all) {
                clusters.push(all);
            } else {
                lone.extend(groups);
            }
        }
    }
    if clusters.len() > CLUSTERS_MAX {
        clusters.append(lone);
        return vec![clusters.concat()];
    }
    // A path is looked up only below the first glob that matches it.
    let mut distinct: Vec<Group<'a>> = Vec::new();
    for cluster in clusters {
        match distinct
            .iter_mut()
            .find(|it| glob_of(it) == glob_of(&cluster))
        {
            Some(same) => same.extend(cluster),
            None => distinct.push(cluster),
        }
    }
    distinct
}

/// Whether the name of `group` differs in each run, and fits among those of `cluster`.
fn is_variant(group: &[Seen<'_>], cluster: &[Seen<'_>]) -> bool {
    let name = group[0].first().example;
    let shape = |name: &str| (name.len(), separators(name));
    group
        .iter()
        .all(|seen| seen.run == group[0].run || seen.first().example != name)
        && shape(name) == shape(cluster[0].first().example)
        && glob_of(cluster)
            .parse::<FilePattern>()
            .is_ok_and(|glob| glob.matches(Path::new(name)))
}

fn glob_of(cluster: &[Seen<'_>]) -> String {
    let names: BTreeSet<&str> = cluster.iter().map(|seen| seen.first().pattern).collect();
    let lengths: BTreeSet<usize> = cluster
        .iter()
        .map(|seen| seen.first().example.len())
        .collect();
    let is_folder = cluster.iter().any(|seen| seen.below().is_some());
    let specific = common_words(&names).filter(|glob| glob.replace('*', "").len() > 1);
    specific.unwrap_or_else(|| match lengths.first() {
        // A bare `*` would match every other file too.
        Some(length) if lengths.len() == 1 && !is_folder => "?".repeat(*length),
        _ => "*".to_owned(),
    })
}

/// A word with a number may be the same by chance.
fn fixed_word(word: Option<&str>) -> Option<String> {
    word.filter(|word| !word.is_empty() && !word.contains('*'))
        .map(str::to_owned)
}

fn separators(name: &str) -> String {
    name.matches(is_separator).collect()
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
    if names
        .iter()
        .any(|name| separators(name) != separators(first))
    {
        return None;
    }
    let mut following = first.matches(is_separator);
    let mut glob = String::new();
    for (index, word) in words(first).enumerate() {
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
    fn random_names_may_differ_in_length_or_agree_in_their_letters() {
        let folder = folder(&[
            &["wren/keys", "b/x.new", "c/1a2-b3", "c/c4d-5e"],
            &["sparrow/keys", "b/longer.new", "c/7a8-b9", "c/ff6-6a"],
        ]);
        for (path, expected) in [
            ("owl/keys", "*/keys"),
            ("b/yz.new", "b/*.new"),
            ("c/5a5-b5", "c/??????"),
        ] {
            assert_eq!(folder.glob_of(&call(path)).unwrap().text, expected);
        }
    }

    #[test]
    fn hashes_that_each_run_has_are_one_name() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut hex = |digits| (0..digits).map(|_| random.digit(16)).collect::<String>();
        let mut paths = vec!["objects/info/packs".to_owned()];
        for _ in 0..30 {
            paths.push(format!("objects/{}/{}", hex(2), hex(38)));
            paths.push(format!("blocks/{}/{}/{}.zst", hex(2), hex(2), hex(60)));
        }
        let run: Vec<&str> = paths.iter().map(String::as_str).collect();
        let folder = folder(&[&run, &run]);
        let globs = run
            .iter()
            .map(|path| folder.glob_of(&call(path)).unwrap().text);
        assert_eq!(
            Vec::from_iter(globs.collect::<BTreeSet<_>>()),
            ["blocks/*/*/*.zst", "objects/*/*", "objects/info/packs"]
        );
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
