//! Which files of a node are logs.

use std::path::{Path, PathBuf};

use globset::{GlobBuilder, GlobMatcher};

use super::FoundFile;

/// The files that an application names, and where others are looked for. All paths are those that the node sees.
#[derive(Debug, Default)]
pub struct Selection {
    /// The base of relative names.
    home: PathBuf,
    pub(super) searched: Option<PathBuf>,
    named: Vec<Pattern>,
    ignored: Vec<Pattern>,
}

/// A place in which a backend looks for files.
#[derive(Debug, Clone)]
pub struct Search {
    /// A file, or a folder with all below it.
    pub path: PathBuf,
    /// Patterns with `*` for the names of the files. Others can be left out. Without any, each file that may be a log is wanted.
    pub names: Vec<String>,
}

#[derive(Debug)]
struct Pattern {
    path: PathBuf,
    matcher: GlobMatcher,
}

impl Selection {
    /// `patterns` are as for [`NodeControl::set_log_files`](crate::NodeControl::set_log_files).
    pub fn new(home: PathBuf, searched: Option<PathBuf>, patterns: &[String]) -> Self {
        let mut named = Vec::new();
        let mut ignored = Vec::new();
        for pattern in patterns {
            match pattern.strip_prefix('!') {
                Some(path) => ignored.push(Pattern::new(&home.join(path))),
                None => named.push(Pattern::new(&home.join(pattern))),
            }
        }
        Self {
            home,
            searched,
            named,
            ignored,
        }
    }

    /// Whether the application says that the file at `path` is data.
    pub fn ignores(&self, path: &Path) -> bool {
        self.ignored.iter().any(|it| it.matches(path))
    }

    /// Whether `file` is named, or may be a log by its name or its first line. Blocks.
    ///
    /// The write-ahead logs of many stores have such names too, but are not text.
    pub fn accepts(&self, file: &FoundFile) -> bool {
        let path = &file.path;
        let may_be_log = || {
            let is_called_so = has_name_of_log(path);
            is_called_so && file.is_compressed()
                || (is_called_so || file.is_dated()) && file.is_text()
        };
        !self.ignores(path) && (self.names(path) || may_be_log())
    }

    /// Whether the link at `path` is named, and leads to a file that is neither named nor the output of the node.
    pub fn misses_target(&self, path: &Path, target: &Path) -> bool {
        let target = path.with_file_name(target);
        let is_output = target.starts_with("/dev") || target.starts_with("/proc");
        self.names(path) && !self.ignores(path) && !is_output && !self.names(&target)
    }

    /// Whether a pattern such as `!data/**` ignores all files below `folder`.
    pub(super) fn ignores_folder(&self, folder: &Path) -> bool {
        let is_ignored = |above: &Path| self.ignored.iter().any(|it| it.path == above.join("**"));
        folder.ancestors().any(is_ignored)
    }

    /// Whether the application says that it has no log files.
    pub(super) fn ignores_all(&self) -> bool {
        self.ignores_folder(Path::new("/"))
    }

    pub(super) fn is_in_data(&self, path: &Path) -> bool {
        self.searched
            .as_ref()
            .is_some_and(|data| path.starts_with(data))
    }

    pub(super) fn has_names_outside_data(&self) -> bool {
        self.named.iter().any(|it| !self.is_in_data(&it.path))
    }

    pub(super) fn has_names(&self) -> bool {
        !self.named.is_empty()
    }

    /// Whether the application names the file at `path`.
    pub fn names(&self, path: &Path) -> bool {
        self.named.iter().any(|it| it.matches(path))
    }

    /// The first pattern that matches none of `paths`.
    pub(super) fn unmatched<'a>(
        &self,
        paths: impl Iterator<Item = &'a PathBuf> + Clone,
    ) -> Option<&Path> {
        let is_matched = |pattern: &Pattern| paths.clone().any(|path| pattern.matches(path));
        let pattern = self.named.iter().find(|it| !is_matched(it))?;
        Some(self.relative(&pattern.path))
    }

    pub(super) fn relative<'a>(&self, path: &'a Path) -> &'a Path {
        path.strip_prefix(&self.home).unwrap_or(path)
    }

    pub(super) fn searches(&self, with_unnamed: bool) -> Vec<Search> {
        let searched = self.searched.clone().filter(|_| with_unnamed);
        let unnamed = searched.map(Search::for_unnamed);
        self.named
            .iter()
            .map(Pattern::search)
            .chain(unnamed)
            .collect()
    }
}

impl Search {
    pub(super) fn for_unnamed(path: PathBuf) -> Self {
        Self {
            path,
            names: Vec::new(),
        }
    }
}

impl Pattern {
    /// Only `*` is special, because the folder of a project may have any other character.
    fn new(path: &Path) -> Self {
        let path: PathBuf = path.components().collect();
        let text = path.to_string_lossy();
        let parts: Vec<String> = text.split('*').map(globset::escape).collect();
        let glob = GlobBuilder::new(&parts.join("*"))
            .literal_separator(true)
            .backslash_escape(false)
            .build();
        let matcher = glob
            .expect("all but the stars is escaped")
            .compile_matcher();
        Self { path, matcher }
    }

    fn matches(&self, path: &Path) -> bool {
        self.matcher.is_match(path)
    }

    fn search(&self) -> Search {
        let fixed = self
            .path
            .iter()
            .take_while(|part| !part.to_string_lossy().contains('*'));
        Search {
            path: fixed.collect(),
            names: vec![file_name(&self.path)],
        }
    }
}

fn has_name_of_log(path: &Path) -> bool {
    let name = file_name(path).to_lowercase();
    let folder = path.parent().map(file_name).unwrap_or_default();
    name.split(|it: char| !it.is_ascii_alphabetic())
        .any(|word| word == "log")
        || [".err", ".out", ".txt"].iter().any(|it| name.ends_with(it))
        || ["log", "logs"].contains(&&*folder)
}

fn file_name(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}
