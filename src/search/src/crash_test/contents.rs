//! The rule for a test without a check, which reports only what is certain.
//!
//! - A file is *damaged* if it had content, is now missing, empty or all zeros, and no other file has
//!   its old content or has received its new content.
//! - A save is *lost* if the program has succeeded, and none of its results is there.
//! - Any other content that is neither old nor new is *doubtful*. The program may be able to repair
//!   it, and only a check can tell.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fmt,
    ops::Range,
    path::{Path, PathBuf},
};

use trellis_bootstrap::FileContent;

/// The files in which a state may differ from the original folder. `None` is a missing file.
pub(super) type Changes = BTreeMap<PathBuf, Option<FileContent>>;

/// The files before and after the program.
#[derive(Default)]
pub(super) struct Files {
    old: Changes,
    /// Only the files whose content the program has changed.
    new: Changes,
    /// The original files, by their content.
    holders: HashMap<FileContent, Vec<PathBuf>>,
}

/// For each file that the program deletes, the results that it had just finished by then.
///
/// For `gzip a`, the file `a.gz` takes over the content of `a`. A file that is deleted before any
/// result is complete may be a stale lock, whose content nobody needs.
#[derive(Default)]
pub(super) struct Successors {
    /// The results in the order in which they became complete.
    finished: Vec<PathBuf>,
    ranges: BTreeMap<PathBuf, Range<usize>>,
    latest: Range<usize>,
}

pub(super) enum Judgement {
    Intact,
    Damaged(Vec<Damage>),
    Doubtful(Damage),
}

#[derive(Clone)]
pub(super) struct Damage {
    /// The file that shows the damage.
    pub(super) file: PathBuf,
    /// Whether that file has its old content, instead of none or some other.
    pub(super) is_old: bool,
    text: String,
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Files {
    pub(super) fn new(old: Changes, mut new: Changes) -> Self {
        new.retain(|path, content| old.get(path).copied().flatten() != *content);
        let mut holders: HashMap<FileContent, Vec<PathBuf>> = HashMap::new();
        for (path, content) in &old {
            if let Some(content) = content {
                holders.entry(*content).or_default().push(path.clone());
            }
        }
        Self { old, new, holders }
    }

    /// The files to which the program has given new content.
    pub(super) fn results(&self) -> impl Iterator<Item = &Path> {
        let changed = self.new.iter().filter(|(_, new)| has_content(**new));
        changed.map(|(path, _)| &**path)
    }

    /// The files that had content, and that the program has rewritten or deleted.
    pub(super) fn at_stake(&self) -> impl Iterator<Item = &Path> {
        let changed = self.new.keys().map(PathBuf::as_path);
        changed.filter(|path| has_content(self.old(path)))
    }

    /// The files whose content the program has removed on purpose.
    pub(super) fn deleted(&self) -> impl Iterator<Item = &Path> {
        self.at_stake().filter(|path| !has_content(self.last(path)))
    }

    /// The original files that the program leaves as they are.
    pub(super) fn unchanged(&self) -> impl Iterator<Item = &Path> {
        let paths = self.old.keys().filter(|it| !self.new.contains_key(*it));
        paths.map(PathBuf::as_path)
    }

    /// Whether the program has left all files with the content that they had.
    pub(super) fn are_unchanged(&self) -> bool {
        self.new.is_empty()
    }

    pub(super) fn has_existed(&self, path: &Path) -> bool {
        self.old(path).is_some()
    }

    /// Whether `path` exists before or after the program, and so has the same name in every run.
    pub(super) fn is_permanent(&self, path: &Path) -> bool {
        self.old(path).or(self.last(path)).is_some()
    }

    /// The files whose content differs from the original one, in `state` or after the program.
    pub(super) fn touched<'a>(&'a self, state: &'a Changes) -> impl Iterator<Item = &'a Path> {
        let others = state
            .iter()
            .filter(|(path, content)| !self.new.contains_key(*path) && self.old(path) != **content);
        let others = others.map(|(path, _)| path);
        self.new.keys().chain(others).map(PathBuf::as_path)
    }

    /// The files that are not as they should be in `state`, whether or not that matters.
    pub(super) fn irregular(&self, state: &Changes, has_succeeded: bool) -> Vec<Damage> {
        let is_irregular = |path: &&Path| {
            let content = self.content(state, path);
            self.is_permanent(path)
                && content != self.last(path)
                && (has_succeeded || content != self.old(path))
        };
        let paths = self.touched(state).filter(is_irregular);
        paths.map(|path| self.damage(state, path)).collect()
    }

    pub(super) fn judge(
        &self,
        state: &Changes,
        successors: &Successors,
        has_succeeded: bool,
    ) -> Judgement {
        let changed: HashSet<FileContent> = state.values().flatten().copied().collect();
        // A file that the program does not touch can be a backup of the old content. If it has the
        // new content, it is only the source, as in `cp source target`.
        let has_old_copy = |path: &Path| {
            self.old(path).is_some_and(|old| {
                let mut holders = self.holders.get(&old).into_iter().flatten();
                !old.is_blank
                    && (changed.contains(&old) || holders.any(|it| !state.contains_key(it)))
            })
        };
        // A backup is being made of a file that the program is about to change.
        let is_backup = |new: &FileContent| {
            let mut holders = self.holders.get(new).into_iter().flatten();
            holders.any(|it| self.new.contains_key(it) && !state.contains_key(it))
        };
        let is_gone = |path: &Path| {
            !has_content(self.content(state, path))
                && !has_old_copy(path)
                && !self
                    .last(path)
                    .is_some_and(|new| changed.contains(&new) || is_backup(&new))
        };
        let is_complete = |path: &Path| self.content(state, path) == self.last(path);
        let unfinished: Vec<&Path> = self.results().filter(|it| !is_complete(it)).collect();

        let mut damaged = Vec::new();
        let mut doubtful = Vec::new();
        for path in self.touched(state) {
            let content = self.content(state, path);
            if !has_content(self.old(path)) || content == self.old(path) {
                continue;
            }
            if has_content(self.last(path)) {
                if is_gone(path) && !self.is_in_cache(path) {
                    damaged.push(self.damage(state, path));
                } else if !is_complete(path) {
                    doubtful.push(self.damage(state, path));
                }
            } else if !has_old_copy(path) {
                let own = successors.of(path);
                let mut needed = own.iter().map(PathBuf::as_path);
                let missing = match own {
                    [] => unfinished.first().copied(),
                    _ => needed.find(|it| !is_complete(it)),
                };
                let Some(result) = missing else { continue };
                let mut damage = self.damage(state, result);
                let fate = content.map_or("gone", |_| "overwritten");
                damage.text = format!("{} is {fate}, and {damage}", path.display());
                let is_lost = !own.is_empty() && own.iter().all(|it| is_gone(it));
                if is_lost && !has_content(content) && !self.is_in_cache(path) {
                    damaged.push(damage);
                } else {
                    doubtful.push(damage);
                }
            }
        }

        if has_succeeded && damaged.is_empty() {
            let lost: Vec<Damage> = unfinished.iter().map(|it| self.damage(state, it)).collect();
            let is_undone = |it: &Damage| it.is_old || !has_content(self.content(state, &it.file));
            // A cache or a log may be lost beside the real result, so only the loss of all is certain.
            if lost.len() == self.results().count() && lost.iter().all(is_undone) {
                damaged = lost;
            } else {
                doubtful.extend(lost);
            }
        }
        if !damaged.is_empty() {
            return Judgement::Damaged(damaged);
        }
        let doubt = doubtful.into_iter().next();
        doubt.map_or(Judgement::Intact, Judgement::Doubtful)
    }

    /// Whether a folder above `path` is declared to be a cache, by its name or by the standard tag.
    fn is_in_cache(&self, path: &Path) -> bool {
        let mut folders = path.ancestors().skip(1).filter(|it| !it.is_empty());
        folders.any(|it| it.ends_with(".cache") || self.is_permanent(&it.join("CACHEDIR.TAG")))
    }

    fn old(&self, path: &Path) -> Option<FileContent> {
        self.old.get(path).copied().flatten()
    }

    /// The content after the program.
    fn last(&self, path: &Path) -> Option<FileContent> {
        self.content(&self.new, path)
    }

    fn content(&self, state: &Changes, path: &Path) -> Option<FileContent> {
        state.get(path).copied().unwrap_or_else(|| self.old(path))
    }

    fn damage(&self, state: &Changes, path: &Path) -> Damage {
        let content = self.content(state, path);
        let is_old = has_content(content) && content == self.old(path);
        let condition = match content {
            None => "is missing",
            Some(_) if is_old => "has its old content",
            Some(content) if content.size == 0 => "is empty",
            Some(content) if content.is_blank => "contains only zeros",
            Some(_) => "has neither its old nor its new content",
        };
        Damage {
            file: path.to_owned(),
            is_old,
            text: format!("{} {condition}", path.display()),
        }
    }
}

impl Successors {
    /// Takes the next state of the run without a crash. Returns whether later states can add more.
    pub(super) fn follow(&mut self, files: &Files, state: &Changes) -> bool {
        let is_new = |path: &&Path| files.content(state, path) != files.old(path);
        let open = files.deleted().filter(|it| !self.ranges.contains_key(*it));
        let (gone, left): (Vec<&Path>, Vec<&Path>) = open.partition(is_new);
        if !gone.is_empty() {
            let known: HashSet<PathBuf> = self.finished.iter().cloned().collect();
            let finished = files.results().filter(|path| {
                files.content(state, path) == files.last(path) && !known.contains(*path)
            });
            self.finished.extend(finished.map(Path::to_owned));
            if self.finished.len() > self.latest.end {
                self.latest = self.latest.end..self.finished.len();
            }
            let ranges = gone
                .iter()
                .map(|it| (it.to_path_buf(), self.latest.clone()));
            self.ranges.extend(ranges);
        }
        !left.is_empty()
    }

    fn of(&self, deleted: &Path) -> &[PathBuf] {
        let range = self.ranges.get(deleted).cloned().unwrap_or_default();
        &self.finished[range]
    }
}

fn has_content(content: Option<FileContent>) -> bool {
    content.is_some_and(|it| !it.is_blank)
}

#[cfg(test)]
mod tests {
    use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

    use super::*;

    /// Each file is its name, and its old, new and present content. `-` is no file, and `_` a zero.
    ///
    /// The program deletes its files at the end, unless it `deletes_first`.
    fn verdict(rows: &[&str], has_succeeded: bool, deletes_first: bool) -> String {
        let column = |index: usize| -> Changes {
            let file = |row: &&str| {
                let cells: Vec<&str> = row.split(' ').collect();
                let text = cells[index];
                let content = FileContent {
                    digest: BuildHasherDefault::<DefaultHasher>::new().hash_one(text),
                    size: text.len() as u64,
                    is_blank: text.bytes().all(|it| it == b'_'),
                };
                (cells[0].into(), (text != "-").then_some(content))
            };
            rows.iter().map(file).collect()
        };
        let files = Files::new(column(1), column(2));
        let mut at_deletion = column(2);
        at_deletion.retain(|_, content| !deletes_first || content.is_none());
        let mut successors = Successors::default();
        successors.follow(&files, &at_deletion);
        let mut state = column(3);
        state.retain(|path, content| files.old(path) != *content);
        match files.judge(&state, &successors, has_succeeded) {
            Judgement::Intact => "intact".to_owned(),
            Judgement::Doubtful(_) => "doubtful".to_owned(),
            Judgement::Damaged(all) => readable::joined(all, "; "),
        }
    }

    #[test]
    fn only_content_that_is_nowhere_is_damage() {
        for (files, expected) in [
            (&["a old newer old"][..], "intact"),
            (&["a old newer newer"], "intact"),
            (&["a old newer "], "a is empty"),
            (&["a same same "], "a is empty"),
            (&["a old newer -"], "a is missing"),
            (&["a old newer _____"], "a contains only zeros"),
            (&["a 1 2 ", "b 3 4 "], "a is empty; b is empty"),
            (&["a old newer newe"], "doubtful"),
            (&["log one onetwo onet"], "doubtful"),
            (&["b - copy co"], "intact"),
            (&["a old new -", "a.bak - old old"], "doubtful"),
            (&["a old new -", "a.tmp - - new"], "doubtful"),
            (&["a old new ", "backup old old old"], "doubtful"),
            (&["a text - -", "a.gz - zip zip"], "intact"),
            (
                &["a text - -", "a.gz - zip "],
                "a is gone, and a.gz is empty",
            ),
            (&["a text - -", "a.gz - zip zi"], "doubtful"),
            (&["a text - -", "a.gz - zip -", "a.tmp - - zip"], "doubtful"),
            (&["a text - -", "b - text text"], "intact"),
            (&["a text - -"], "intact"),
            (&["a old new ", "source new new new"], "a is empty"),
            (&["a old new old", "a.bak older old "], "doubtful"),
            (&["c/a old new ", "c/CACHEDIR.TAG tag tag tag"], "doubtful"),
        ] {
            assert_eq!(verdict(files, false, false), expected, "{files:?}");
        }
    }

    #[test]
    fn a_file_that_is_deleted_before_any_result_is_no_certain_loss() {
        assert_eq!(
            verdict(&["lock 7 - -", "b - new "], false, true),
            "doubtful"
        );
        assert_eq!(
            verdict(&["lock 7 - -", "b - new new"], false, true),
            "intact"
        );
    }

    #[test]
    fn a_success_must_last() {
        for (files, expected) in [
            (&["a old new old"][..], "a has its old content"),
            (&["a old new old", "a.tmp - - new"], "a has its old content"),
            (&["b - copy -"], "b is missing"),
            (&["a old new new", "cache - data -"], "doubtful"),
            (&["a text - text", "a.gz - zip zip"], "intact"),
            (&["a text - text"], "intact"),
        ] {
            assert_eq!(verdict(files, true, false), expected, "{files:?}");
        }
    }
}
