//! The files from which a node has started, so that a later build is noticed.

use std::{
    collections::BTreeMap,
    env,
    path::{Path, PathBuf},
    time::SystemTime,
};

/// The file of `program`: its path, or the first with that name on the search path.
pub fn find_program(program: &Path) -> Option<PathBuf> {
    if program.components().count() > 1 {
        return program.is_file().then(|| program.to_owned());
    }
    let folders = env::var_os("PATH")?;
    let mut candidates = env::split_paths(&folders).map(|it| it.join(program));
    candidates.find(|it| it.is_file())
}

/// Files with their sizes and times.
#[derive(Debug)]
pub(crate) struct ProgramFiles(BTreeMap<PathBuf, Option<(u64, SystemTime)>>);

impl ProgramFiles {
    pub(crate) fn of(files: impl IntoIterator<Item = PathBuf>) -> Self {
        Self(
            files
                .into_iter()
                .map(|it| (it.clone(), state_of(&it)))
                .collect(),
        )
    }

    /// Takes the files as they are now.
    pub(crate) fn renew(&mut self) {
        for (file, state) in &mut self.0 {
            *state = state_of(file);
        }
    }

    /// Leaves out those that have changed.
    pub(crate) fn forget_changed(&mut self) {
        self.0.retain(|file, state| state_of(file) == *state);
    }

    /// The first that is no longer as it was.
    pub(crate) fn changed(&self) -> Option<PathBuf> {
        let changed = self
            .0
            .iter()
            .find(|(file, state)| state_of(file) != **state);
        changed.map(|(file, _)| file.clone())
    }
}

fn state_of(file: &Path) -> Option<(u64, SystemTime)> {
    let metadata = file.metadata().ok()?;
    Some((metadata.len(), metadata.modified().ok()?))
}
