//! Finds feature files by path or glob, following symbolic links.

use std::{
    collections::HashMap,
    fs,
    path::{Path, PathBuf},
};

use globwalk::{GlobWalkerBuilder, WalkError};

use crate::check::{Selection, SelectionError, problem::Problem};

/// One feature file to be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FeatureFile {
    /// Its canonical path.
    pub(crate) file: PathBuf,
    /// Its path in messages and results, relative to the parent of the features folder.
    pub(crate) name: PathBuf,
    /// The selected lines; empty for all.
    pub(crate) lines: Vec<usize>,
}

/// The result of a search below a path.
#[derive(Default)]
struct Found {
    files: Vec<PathBuf>,
    unreadable: Vec<Problem>,
}

impl Found {
    fn why_empty(&self, line: Option<usize>) -> Option<&'static str> {
        if self.files.is_empty() && self.unreadable.is_empty() {
            return Some("it contains no feature file");
        }
        let line = line?;
        let mut texts = self.files.iter().flat_map(fs::read_to_string);
        texts
            .any(|text| text.lines().count() < line)
            .then_some("the file ends before that line")
    }
}

impl Selection {
    /// Whether the argument `text` is a path or glob rather than a name filter.
    pub(crate) fn is_input(text: &str, root: &Path) -> bool {
        let (path, _) = split_lines(text);
        is_feature(path) || path.contains('*') || resolve(path, root).is_some()
    }

    /// The feature files below `root`, or those of the inputs, sorted and without duplicates; and the unreadable paths.
    pub(crate) fn files(
        &self,
        root: &Path,
    ) -> Result<(Vec<FeatureFile>, Vec<Problem>), SelectionError> {
        let mut files: HashMap<PathBuf, FeatureFile> = HashMap::new();
        let mut unreadable = Vec::new();
        let everything = [root.to_string_lossy().into_owned()];
        let inputs = if self.inputs.is_empty() {
            &everything[..]
        } else {
            &self.inputs[..]
        };
        for input in inputs {
            let (path, lines) = split_lines(input);
            let found = find(path, root)?;
            if !self.inputs.is_empty()
                && let Some(reason) = found.why_empty(lines.iter().copied().max())
            {
                if self.allow_empty {
                    continue;
                }
                let input = input.clone();
                return Err(SelectionError::Empty { input, reason });
            }
            unreadable.extend(found.unreadable);
            for found in found.files {
                // A file that was removed meanwhile is reported when it is read.
                let file = found.canonicalize().unwrap_or_else(|_| found.clone());
                let name = shown(&file, &found, root);
                match files.get_mut(&file) {
                    // Selecting the whole file overrides selected lines.
                    Some(known) if known.lines.is_empty() || lines.is_empty() => {
                        known.lines.clear();
                    }
                    Some(known) => known.lines.extend(&lines),
                    None => {
                        let feature = FeatureFile {
                            file: file.clone(),
                            name,
                            lines: lines.clone(),
                        };
                        files.insert(file, feature);
                    }
                }
            }
        }
        let mut files: Vec<FeatureFile> = files.into_values().collect();
        files.sort_by(|a, b| a.name.cmp(&b.name));
        Ok((files, unreadable))
    }

    /// The texts of the selected files that can be read.
    pub(crate) fn texts(
        &self,
        root: &Path,
    ) -> Result<impl Iterator<Item = String> + use<>, SelectionError> {
        let (files, _) = self.files(root)?;
        Ok(files.into_iter().flat_map(|it| fs::read_to_string(it.file)))
    }
}

fn is_feature(path: &str) -> bool {
    let extension = path.rsplit_once('.').map(|(_, extension)| extension);
    extension.is_some_and(|extension| extension.eq_ignore_ascii_case("feature"))
}

/// `a.feature:12:30` as path and lines.
fn split_lines(input: &str) -> (&str, Vec<usize>) {
    let mut path = input;
    let mut lines = Vec::new();
    while let Some((rest, line)) = path.rsplit_once(':')
        && let Ok(line) = line.parse()
    {
        path = rest;
        lines.push(line);
    }
    if is_feature(path) {
        (path, lines)
    } else {
        (input, Vec::new())
    }
}

/// The base folders for a relative path: users run from the workspace, cargo from the package.
fn bases(root: &Path) -> Vec<PathBuf> {
    let here = std::env::current_dir().ok();
    let above = root.parent().map(Path::to_owned);
    let bases = [here, above, Some(root.to_owned())];
    bases.into_iter().flatten().collect()
}

fn resolve(path: &str, root: &Path) -> Option<PathBuf> {
    let mut paths = bases(root).into_iter().map(|base| base.join(path));
    paths.find(|path| path.exists())
}

fn find(path: &str, root: &Path) -> Result<Found, SelectionError> {
    if let Some((folder, pattern)) = split_glob(path) {
        let folders = bases(root).into_iter().map(|base| base.join(folder));
        for folder in folders.filter(|folder| folder.is_dir()) {
            let found = walk(&folder, &pattern)?;
            if !found.files.is_empty() {
                return Ok(found);
            }
        }
    }
    match resolve(path, root) {
        Some(found) if found.is_dir() => walk(&found, "*.[fF][eE][aA][tT][uU][rR][eE]"),
        Some(found) => Ok(Found {
            files: vec![found],
            unreadable: Vec::new(),
        }),
        None => Err(SelectionError::Missing {
            input: path.to_owned(),
            looked_in: bases(root),
        }),
    }
}

/// Splits a glob into its base folder and its pattern.
fn split_glob(path: &str) -> Option<(&str, String)> {
    let glob = path.find('*')?;
    Some(match path[..glob].rfind('/') {
        // With a slash before it, a pattern does not match in deeper folders.
        Some(slash) => (&path[..=slash], path[slash..].to_owned()),
        None => ("", path.to_owned()),
    })
}

/// The features below `folder` that match `pattern`, through links as well.
fn walk(folder: &Path, pattern: &str) -> Result<Found, SelectionError> {
    let walker = GlobWalkerBuilder::new(folder, pattern).follow_links(true);
    let walker = walker.build().map_err(|source| SelectionError::Glob {
        pattern: pattern.to_owned(),
        source,
    })?;
    let mut found = Found::default();
    for entry in walker {
        match entry {
            Ok(entry) if !is_feature(&entry.path().to_string_lossy()) => {}
            Ok(entry) => found.files.push(entry.into_path()),
            Err(error) => found.unreadable.extend(unreadable_path(&error)),
        }
    }
    found.files.sort();
    Ok(found)
}

/// The message for an unreadable path; `None` if no feature is missed.
fn unreadable_path(error: &WalkError) -> Option<Problem> {
    let path = error.path()?;
    let name = path.file_name()?.to_string_lossy();
    // A link loop hides no feature, and editors leave hidden dangling links.
    if error.loop_ancestor().is_some() || name.starts_with('.') {
        return None;
    }
    let reason = error
        .io_error()
        .map_or_else(|| error.to_string(), ToString::to_string);
    let message = format!("cannot read {}: {reason}", path.display());
    Some(Problem::unreadable(message))
}

/// The displayed path of a feature: its canonical path or its link, relative to the parent of `root`.
fn shown(file: &Path, found: &Path, root: &Path) -> PathBuf {
    let root = root.canonicalize().unwrap_or_else(|_| root.to_owned());
    let above = root.parent().map(Path::to_owned);
    let relative = above.and_then(|above| {
        let relative = file.strip_prefix(&above);
        let relative = relative.or_else(|_| found.strip_prefix(&above));
        relative.map(Path::to_owned).ok()
    });
    relative.unwrap_or_else(|| file.to_owned())
}
