//! Which files of a node are logs.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use globset::{GlobBuilder, GlobMatcher};

use super::{FoundFile, kept::Matched};

/// The files that an application names. All paths are those that the node sees.
#[derive(Debug, Default)]
pub struct Selection {
    /// The base of relative names.
    home: PathBuf,
    /// The folder that outlives each start of the node.
    data: Option<PathBuf>,
    named: Vec<Search>,
    ignored: Vec<Search>,
    unnamed: Vec<Search>,
}

/// The files whose paths match a pattern.
#[derive(Debug, Clone)]
pub struct Search {
    pattern: PathBuf,
    matcher: GlobMatcher,
}

impl Selection {
    /// `patterns` are as for `logs` in an application file: paths with `*`, and with `!` before those to ignore.
    pub fn new(home: PathBuf, data: Option<PathBuf>, patterns: &[String]) -> Self {
        let mut selection = Self {
            home,
            data,
            ..Self::default()
        };
        for pattern in patterns {
            let (list, path) = match pattern.strip_prefix('!') {
                Some(path) => (&mut selection.ignored, path),
                None => (&mut selection.named, pattern.as_str()),
            };
            list.push(Search::new(&selection.home.join(path)));
        }
        selection
    }

    /// For a local node whose application does not say where it logs.
    pub fn unnamed(home: PathBuf) -> Self {
        let unnamed = ["**/*.log", "**/*.err"].map(|it| Search::new(&home.join(it)));
        Self {
            unnamed: unnamed.into(),
            home,
            ..Self::default()
        }
    }

    /// Whether the application says that the file at `path` is data.
    pub fn ignores(&self, path: &Path) -> bool {
        self.ignored.iter().any(|it| it.matches(path))
    }

    /// Whether `file`, which a search has found, may be read. Blocks.
    ///
    /// The write-ahead logs of many stores end in `.log` too, but are not text.
    pub fn accepts(&self, file: &FoundFile) -> bool {
        !self.ignores(&file.path) && (self.names(&file.path) || file.is_text())
    }

    /// Whether the link at `path` is named, and leads to a file that is neither named nor the output of the node.
    pub fn misses_target(&self, path: &Path, target: &Path) -> bool {
        let target = path.with_file_name(target);
        let is_output = target.starts_with("/dev") || target.starts_with("/proc");
        self.names(path) && !self.ignores(path) && !is_output && !self.names(&target)
    }

    pub(super) fn is_in_data(&self, path: &Path) -> bool {
        self.data
            .as_ref()
            .is_some_and(|data| path.starts_with(data))
    }

    pub(super) fn has_names_outside_data(&self) -> bool {
        self.named.iter().any(|it| !self.is_in_data(&it.pattern))
    }

    /// Whether the application names any file.
    pub fn has_names(&self) -> bool {
        !self.named.is_empty()
    }

    /// Whether the application names the file at `path`.
    pub fn names(&self, path: &Path) -> bool {
        self.named.iter().any(|it| it.matches(path))
    }

    /// Each named pattern, and whether it matches one of `paths`.
    pub(super) fn matched_by(&self, paths: &BTreeSet<PathBuf>) -> Matched {
        let entries = self.named.iter().map(|search| {
            let entry = self.relative(&search.pattern).display().to_string();
            (entry, paths.iter().any(|path| search.matches(path)))
        });
        entries.collect()
    }

    pub(super) fn relative<'a>(&self, path: &'a Path) -> &'a Path {
        path.strip_prefix(&self.home).unwrap_or(path)
    }

    pub(super) fn searches(&self) -> &[Search] {
        if self.has_names() {
            &self.named
        } else {
            &self.unnamed
        }
    }

    /// The searches for the numbered files of the data folder. Several rotations between two looks leave files that were never read.
    pub(super) fn searches_for_numbered(&self) -> impl Iterator<Item = Search> {
        let named = self
            .named
            .iter()
            .filter(|it| self.is_in_data(&it.pattern) && !it.name().ends_with('*'));
        named.map(|it| Search::new(&it.pattern.with_file_name(it.name() + "*")))
    }

    /// Whether `path` is that of a named file in the data folder with a number or a date appended, as in `server.log.2`.
    pub(super) fn is_numbered(&self, path: &Path) -> bool {
        let name = file_name(path);
        let original = name.trim_end_matches(|it: char| it.is_ascii_digit() || ".-_".contains(it));
        self.is_in_data(path) && self.names(&path.with_file_name(original))
    }

    /// Where a rotation may have put the file at `path`, such as `server.log.1` or `old/server-07.log`.
    pub(super) fn search_for_rotated(&self, path: &Path) -> Search {
        let data = self.data.clone().filter(|_| self.is_in_data(path));
        let folder = data.unwrap_or_else(|| path.with_file_name(""));
        Search::new(&folder.join(format!("**/*{}*", stem(path))))
    }
}

impl Search {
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
        Self {
            pattern: path,
            matcher,
        }
    }

    /// Whether it wants the file at `path`.
    pub fn matches(&self, path: &Path) -> bool {
        self.matcher.is_match(path)
    }

    /// The only file that it wants, or the folder below which all of them are.
    pub fn root(&self) -> PathBuf {
        let parts = self.pattern.iter();
        parts
            .take_while(|part| !part.to_string_lossy().contains('*'))
            .collect()
    }

    /// The pattern for the names of the files.
    pub fn name(&self) -> String {
        file_name(&self.pattern)
    }
}

/// Whether the name of `path` is that of `original` with a suffix, before or after its extension.
pub(super) fn is_rotated_name(path: &Path, original: &Path) -> bool {
    let name = file_name(path);
    let suffix = name.strip_prefix(&stem(original));
    name.len() > file_name(original).len()
        && suffix.is_some_and(|it| it.starts_with(['.', '-', '_']))
}

fn stem(path: &Path) -> String {
    file_name(&path.with_extension(""))
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().display().to_string()
}
