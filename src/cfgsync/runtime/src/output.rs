//! Writes files to their targets, all or none.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use cfgsync_artifacts::{ArtifactFile, ArtifactSet};
use tempfile::TempPath;
use thiserror::Error;

use crate::{OutputError, PathProblem};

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

    /// Writes all files, or none, and returns their paths. Blocks the thread.
    ///
    /// Each file is written to a temporary file next to its target. When all are complete, they are renamed.
    /// A process that is killed between two renames leaves old and new files, each of them complete.
    ///
    /// # Errors
    /// A path that leaves the folder, a target that is not a regular file, or an error of the file system.
    pub fn write(&self, files: &[ArtifactFile]) -> Result<Vec<PathBuf>, WriteError> {
        let mut written = self.write_in_order(files)?;
        written.sort_unstable();
        Ok(written)
    }

    /// The target of each file, in the order of `files`. Changes nothing on the disk.
    ///
    /// # Errors
    /// A file that [`write`](Self::write) would refuse now.
    pub fn resolve<'a>(
        &self,
        files: &'a ArtifactSet,
    ) -> Result<Vec<(PathBuf, &'a ArtifactFile)>, OutputError> {
        let targets = self.targets(files.iter().as_slice())?;
        let paths: BTreeMap<&Path, &str> = targets
            .iter()
            .map(|(target, file)| (&**target, &*file.path))
            .collect();
        for (target, file) in &targets {
            if let Some(other) = target
                .ancestors()
                .skip(1)
                .find_map(|folder| paths.get(folder))
            {
                let (path, other) = (file.path.clone(), (*other).to_owned());
                return Err(OutputError::Inside { path, other });
            }
            check_replaceable(file, target)?;
        }
        Ok(targets)
    }

    fn write_in_order(&self, files: &[ArtifactFile]) -> Result<Vec<PathBuf>, WriteError> {
        let targets = self.targets(files).map_err(|error| self.refused(error))?;
        let staged: Vec<TempPath> = targets
            .iter()
            .map(|(target, file)| stage(file, target).map_err(failed(file, target)))
            .collect::<Result<_, _>>()?;
        // After staging, which creates the folders of other files.
        for (target, file) in &targets {
            check_replaceable(file, target).map_err(|error| self.refused(error))?;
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
    ) -> Result<Vec<(PathBuf, &'a ArtifactFile)>, OutputError> {
        let mut seen = BTreeMap::new();
        let mut targets = Vec::new();
        for file in files {
            let target = self.target(file)?;
            if let Some(other) = seen.insert(target.clone(), &file.path) {
                let (path, other) = (file.path.clone(), other.clone());
                return Err(OutputError::Same {
                    path,
                    other,
                    target,
                });
            }
            targets.push((target, file));
        }
        Ok(targets)
    }

    fn target(&self, file: &ArtifactFile) -> Result<PathBuf, OutputError> {
        let path = file.path.clone();
        if let Some(target) = self.routes.get(&path).cloned() {
            if target.file_name().is_some() {
                return Ok(target);
            }
            let problem = if target.as_os_str().is_empty() {
                PathProblem::Empty
            } else {
                PathProblem::Folder
            };
            return Err(OutputError::Route {
                path,
                target,
                problem,
            });
        }
        let Some(folder) = &self.folder else {
            return Err(OutputError::Unrouted { path });
        };
        let Some(relative) = file.relative_path().filter(|_| !path.contains('\0')) else {
            let problem = PathProblem::of(&path);
            return Err(OutputError::Path { path, problem });
        };
        let target = folder.join(relative);
        let mut below = target.ancestors().take_while(|path| *path != folder);
        if let Some(link) = below.find(|path| path.is_symlink()) {
            let link = link.to_owned();
            return Err(OutputError::Link { path, link });
        }
        Ok(target)
    }

    fn refused(&self, error: OutputError) -> WriteError {
        let folder = || self.folder.clone().unwrap_or_default();
        let (path, target, reason) = match error {
            OutputError::Unreadable { path, at, source } => {
                return WriteError {
                    path,
                    target: at,
                    source,
                };
            }
            OutputError::Path {
                path,
                problem: PathProblem::Nul,
            } => (path, folder(), "the path has a NUL byte"),
            OutputError::Path { path, .. } => (path, folder(), "the path leaves the folder"),
            OutputError::Unrouted { path } => {
                let reason = "it has no route, and there is no folder for other files";
                (path.clone(), path.into(), reason)
            }
            OutputError::Link { path, link } => (path, link, "files are not written through links"),
            OutputError::Same { path, target, .. }
            | OutputError::TwoRoutes { path, target, .. } => {
                (path, target, "another file has the same target")
            }
            OutputError::NotAFolder { path, file } => (path, file, "this is not a folder"),
            OutputError::Inside { path, other } => (path, other.into(), "this is not a folder"),
            OutputError::Occupied { path, target, .. }
            | OutputError::Route { path, target, .. } => {
                (path, target, "the target is not a regular file")
            }
        };
        let source = io::Error::new(ErrorKind::InvalidInput, reason);
        WriteError {
            path,
            target,
            source,
        }
    }
}

/// As [`ArtifactOutputMap::write`], for a set. The paths are in the order of `files`.
///
/// # Errors
/// As for [`ArtifactOutputMap::write`].
pub fn write_artifacts(
    files: &ArtifactSet,
    outputs: &ArtifactOutputMap,
) -> Result<Vec<PathBuf>, WriteError> {
    outputs.write_in_order(files.iter().as_slice())
}

/// Checks that `target` is a regular file or does not exist.
fn check_replaceable(file: &ArtifactFile, target: &Path) -> Result<(), OutputError> {
    let (path, target) = (file.path.clone(), target.to_owned());
    match fs::symlink_metadata(&target) {
        Ok(found) if found.is_file() => Ok(()),
        Ok(found) if found.is_symlink() => Err(OutputError::Link { path, link: target }),
        Ok(found) => {
            let kind = if found.is_dir() {
                "a folder"
            } else {
                "a special file"
            };
            Err(OutputError::Occupied { path, target, kind })
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(source) => Err(match target.ancestors().find(|above| above.is_file()) {
            Some(file) => OutputError::NotAFolder {
                path,
                file: file.to_owned(),
            },
            None => OutputError::Unreadable {
                path,
                at: target,
                source,
            },
        }),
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

fn failed(file: &ArtifactFile, target: &Path) -> impl FnOnce(io::Error) -> WriteError {
    move |source| WriteError {
        path: file.path.clone(),
        target: target.to_owned(),
        source,
    }
}
