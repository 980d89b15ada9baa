//! Decides whether the run in the sandbox stands for a real one.
//!
//! The states contain only the tested folder. If the program also changes data elsewhere, or if the
//! sandbox has made one of its calls fail, neither a pass nor a failure would mean anything.

use std::{
    collections::BTreeSet,
    env,
    path::{self, Path, PathBuf},
};

use readable::{abridged, joined};
use trellis_bootstrap::is_disk_full;

use super::{
    CrashTest,
    program::Program,
    sandbox::{Ended, describe_disk},
    script::quote,
};
use crate::SearchError;

/// The number of paths that a message names.
const PATHS_SHOWN: usize = 5;

/// The paths outside the folder whose changes do not matter, without symbolic links.
pub(super) fn ignored_paths(test: &CrashTest) -> Vec<PathBuf> {
    // The XDG specification reserves these two folders for data that may be deleted at any time.
    let variable = |name| env::var_os(name).filter(|it| !it.is_empty());
    let cache = variable("XDG_CACHE_HOME").map(PathBuf::from);
    let cache = cache.or_else(|| Some(env::home_dir()?.join(".cache")));
    let runtime = variable("XDG_RUNTIME_DIR").map(PathBuf::from);
    let disposable: Vec<PathBuf> = cache.into_iter().chain(runtime).collect();
    real_paths(&test.ignore)
        .chain(real_paths(&disposable))
        .collect()
}

/// The absolute `paths` without symbolic links. They need not exist yet.
pub(super) fn real_paths(paths: &[PathBuf]) -> impl Iterator<Item = PathBuf> {
    paths.iter().filter_map(|path| {
        let path = path::absolute(path).ok()?;
        path.ancestors().find_map(|existing| {
            let real = existing.canonicalize().ok()?;
            Some(
                real.join(path.strip_prefix(existing).ok()?)
                    .components()
                    .collect(),
            )
        })
    })
}

/// Fails unless the first run, which has `ended`, was a success that the states can stand for.
pub(super) fn require_usual_run(program: &Program<'_>, ended: &Ended) -> Result<(), SearchError> {
    let name = &program.name;
    let folder = &program.sandbox.folder;
    let outside = &program.recorded.outside;
    let shown = folder.display();
    let problem = if let Some(first) = outside.changed.first().or(outside.refused.first()) {
        let paths: BTreeSet<PathBuf> = &outside.changed | &outside.refused;
        format!(
            "{name} changes data outside {shown}, which the test would not cover: {}\n\
            Trellis has discarded those changes. To test that data, {}. If it does not matter, add {}",
            listed(&paths),
            how_to_include(first, folder),
            how_to_ignore(&paths, folder)
        )
    } else if let Some(crossing) = &outside.crossing {
        let call = if crossing.is_link {
            "makes a hard link"
        } else {
            "renames a file"
        };
        format!(
            "{name} {call} between {shown} and {}. That fails in a copy, so {name} does not run as usual; {}",
            crossing.outer.display(),
            how_to_include(&crossing.outer, folder)
        )
    } else if !ended.is_success() {
        format!(
            "{name} {} without any crash, in a copy of {shown}{}{}{}",
            ended.describe(),
            ended.quoted(),
            refused_calls(program).map_or_default(|it| format!("\n{it}")),
            describe_disk()
        )
    } else if is_disk_full(program.sandbox.work()) {
        format!("some writes of {name} may have failed{}", describe_disk())
    } else if program.recorded.total_calls == 0 && program.files.results().next().is_none() {
        let advice = match outside.created.first() {
            Some(first) => format!(
                "it has written {}, so {}",
                listed(&outside.created),
                how_to_include(first, folder)
            ),
            None => "give it something to do".to_owned(),
        };
        format!("there is nothing to test: {name} has changed no file in {shown}; {advice}")
    } else if !program.ignored.is_empty() && program.files.are_unchanged() {
        format!("there is nothing to test: --ignore leaves out every file that {name} has changed")
    } else {
        return Ok(());
    };
    Err(SearchError::new(problem))
}

/// The differences from a real run that do not prevent a verdict.
pub(super) fn notes(program: &Program<'_>) -> impl Iterator<Item = String> {
    new_files(program).into_iter().chain(refused_calls(program))
}

/// Names the files that the program has created outside the folder, if there are any.
pub(super) fn new_files(program: &Program<'_>) -> Option<String> {
    let created = &program.recorded.outside.created;
    (!created.is_empty()).then(|| {
        format!(
            "note: these new files are outside {}, so they are not tested: {}",
            program.sandbox.folder.display(),
            listed(created)
        )
    })
}

fn refused_calls(program: &Program<'_>) -> Option<String> {
    (!program.refused_calls.is_empty()).then(|| {
        format!(
            "note: the calls of {} have failed, because Trellis cannot follow them, so {} may have used other code than usual",
            joined(&program.refused_calls, " or "),
            program.name
        )
    })
}

/// Advice on how to make `path` a part of the test.
fn how_to_include(path: &Path, folder: &Path) -> String {
    let common = folder.ancestors().find(|it| path.starts_with(it));
    let is_usable = |it: &&Path| !env::temp_dir().starts_with(it);
    let widen = match common.filter(is_usable) {
        Some(common) => format!("use --in {}", quote(common)),
        None => "choose a folder for --in that contains both".to_owned(),
    };
    let is_at_home = env::home_dir().is_some_and(|home| path.starts_with(home));
    if is_at_home {
        format!("set HOME to a folder inside the tested one, or {widen}")
    } else {
        format!("let the program use a path in the tested folder instead, or {widen}")
    }
}

/// Names the folder of the `paths`, since the program may change other files in it next time.
fn how_to_ignore(paths: &BTreeSet<PathBuf>, tested: &Path) -> String {
    let is_too_wide = |it: &Path| {
        tested.starts_with(it) || env::home_dir().is_some_and(|home| home.starts_with(it))
    };
    let options = paths.iter().map(|path| {
        let parent = path.parent().filter(|it| !is_too_wide(it));
        format!("--ignore {}", quote(parent.unwrap_or(path)))
    });
    abridged(options.collect::<BTreeSet<_>>(), " ", PATHS_SHOWN)
}

fn listed(paths: &BTreeSet<PathBuf>) -> String {
    abridged(paths.iter().map(|it| it.display()), ", ", PATHS_SHOWN)
}
