//! Writes files to their targets, all or none.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use cfgsync_artifacts::ArtifactFile;
use tempfile::TempPath;
use thiserror::Error;

/// Where files go: each to its route if it has one, and otherwise to its own path below a folder.
///
/// ```
/// use cfgsync_core::ArtifactFile;
/// use cfgsync_runtime::ArtifactOutputMap;
///
/// let folder = tempfile::tempdir()?;
/// let outputs = ArtifactOutputMap::default()
///     .under(folder.path().join("data"))
///     .route("/config.yaml", folder.path().join("node.yaml"));
/// outputs.write(&[
///     ArtifactFile::new("/config.yaml", "id: 1"),
///     ArtifactFile::new("keys/node.key", "secret"),
/// ])?;
/// assert!(folder.path().join("node.yaml").exists());
/// assert!(folder.path().join("data/keys/node.key").exists());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ArtifactOutputMap {
    folder: Option<PathBuf>,
    routes: BTreeMap<String, PathBuf>,
}

/// A file that cannot be written.
#[derive(Debug, Error)]
#[error("cannot write the file {path:?} to {}", target.display())]
pub struct WriteError {
    path: String,
    target: PathBuf,
    source: io::Error,
}

impl ArtifactOutputMap {
    /// A map without routes and without a folder.
    pub fn new() -> Self {
        Self::default()
    }

    /// Writes files without a route below `folder`.
    #[must_use]
    pub fn under(self, folder: impl Into<PathBuf>) -> Self {
        Self {
            folder: Some(folder.into()),
            ..self
        }
    }

    /// Writes the file with the path `from` to `to`, which may be outside of the folder.
    #[must_use]
    pub fn route(mut self, from: impl Into<String>, to: impl Into<PathBuf>) -> Self {
        self.routes.insert(from.into(), to.into());
        self
    }

    /// Writes all files, or none, and returns their paths in the order of `files`. Blocks the thread.
    ///
    /// Each file is written to a temporary file next to its target. When all are complete, they are renamed.
    /// A process that is killed between two renames leaves old and new files, each of them complete.
    ///
    /// # Errors
    /// A path that leaves the folder, a target that is not a regular file, or an error of the file system.
    pub fn write(&self, files: &[ArtifactFile]) -> Result<Vec<PathBuf>, WriteError> {
        let targets = self.targets(files)?;
        let staged: Vec<TempPath> = targets
            .iter()
            .map(|(target, file)| stage(file, target).map_err(failed(file, target)))
            .collect::<Result<_, _>>()?;
        // After staging, which creates the folders of other files.
        for (target, file) in &targets {
            check_replaceable(file, target)?;
        }
        for ((target, file), staged) in targets.iter().zip(staged) {
            staged
                .persist(target)
                .map_err(|error| failed(file, target)(error.error))?;
        }
        Ok(targets.into_iter().map(|(target, _)| target).collect())
    }

    fn targets<'a>(
        &self,
        files: &'a [ArtifactFile],
    ) -> Result<Vec<(PathBuf, &'a ArtifactFile)>, WriteError> {
        let mut seen = BTreeSet::new();
        let mut targets = Vec::new();
        for file in files {
            let target = self.target(file)?;
            if !seen.insert(target.clone()) {
                return Err(refused(file, &target, "another file has the same target"));
            }
            targets.push((target, file));
        }
        Ok(targets)
    }

    fn target(&self, file: &ArtifactFile) -> Result<PathBuf, WriteError> {
        if let Some(target) = self.routes.get(&file.path) {
            if target.file_name().is_none() {
                return Err(refused(file, target, NOT_A_FILE));
            }
            return Ok(target.clone());
        }
        let Some(folder) = &self.folder else {
            let reason = "it has no route, and there is no folder for other files";
            return Err(refused(file, Path::new(&file.path), reason));
        };
        if file.path.contains('\0') {
            return Err(refused(file, folder, "the path has a NUL byte"));
        }
        let Some(relative) = file.relative_path() else {
            return Err(refused(file, folder, "the path leaves the folder"));
        };
        let target = folder.join(relative);
        let mut below = target.ancestors().take_while(|path| *path != folder);
        if let Some(link) = below.find(|path| path.is_symlink()) {
            return Err(refused(file, link, THROUGH_LINK));
        }
        Ok(target)
    }
}

const NOT_A_FILE: &str = "the target is not a regular file";
const THROUGH_LINK: &str = "files are not written through links";

/// Checks that `target` is a regular file or does not exist.
fn check_replaceable(file: &ArtifactFile, target: &Path) -> Result<(), WriteError> {
    match fs::symlink_metadata(target) {
        Ok(found) if found.is_file() => Ok(()),
        Ok(found) if found.is_symlink() => Err(refused(file, target, THROUGH_LINK)),
        Ok(_) => Err(refused(file, target, NOT_A_FILE)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(failed(file, target)(error)),
    }
}

fn stage(file: &ArtifactFile, target: &Path) -> io::Result<TempPath> {
    let folder = match target.parent() {
        Some(folder) if folder != Path::new("") => folder,
        _ => Path::new("."),
    };
    fs::create_dir_all(folder)?;
    let mut temporary = tempfile::Builder::new()
        .prefix(".cfgsync-")
        .tempfile_in(folder)?;
    file.write_to(temporary.as_file_mut())?;
    Ok(temporary.into_temp_path())
}

fn refused(file: &ArtifactFile, target: &Path, reason: &str) -> WriteError {
    failed(file, target)(io::Error::new(ErrorKind::InvalidInput, reason))
}

fn failed(file: &ArtifactFile, target: &Path) -> impl FnOnce(io::Error) -> WriteError {
    move |source| WriteError {
        path: file.path.clone(),
        target: target.to_owned(),
        source,
    }
}
