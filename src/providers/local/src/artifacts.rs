//! Writes the artifacts of a node, all or none.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
};

use trellis_bootstrap::{ArtifactFile, DynError, ProviderError};
use trellis_domain::NodeName;

use crate::{
    files::{At as _, FileError, replace_folder},
    programs,
};

/// Replaces the folder `config` with one that contains exactly these files.
pub(crate) fn write(
    node: &NodeName,
    config: &Path,
    artifacts: &[ArtifactFile],
) -> Result<(), DynError> {
    let paths = paths(node, artifacts)?;
    replace_folder(config, |fresh| {
        fs::create_dir(fresh).at(fresh)?;
        for (artifact, path) in artifacts.iter().zip(paths) {
            write_one(&fresh.join(path), artifact)?;
        }
        Ok(())
    })?;
    Ok(())
}

/// Adds these files to `folder`. They replace files and links of the same path.
pub(crate) fn add(
    node: &NodeName,
    folder: &Path,
    artifacts: &[ArtifactFile],
) -> Result<(), DynError> {
    for (artifact, path) in artifacts.iter().zip(paths(node, artifacts)?) {
        let path = folder.join(path);
        if path.symlink_metadata().is_ok() {
            fs::remove_file(&path).at(&path)?;
        }
        write_one(&path, artifact)?;
    }
    Ok(())
}

fn paths(node: &NodeName, artifacts: &[ArtifactFile]) -> Result<Vec<PathBuf>, ProviderError> {
    let path = |artifact: &ArtifactFile| {
        let path = artifact.relative_path();
        path.ok_or_else(|| ProviderError::PathEscape {
            node: node.clone(),
            path: artifact.path.clone(),
        })
    };
    artifacts.iter().map(path).collect()
}

fn write_one(path: &Path, artifact: &ArtifactFile) -> Result<(), FileError> {
    if let Some(parent) = path.parent() {
        fs::create_dir_all(parent).at(parent)?;
    }
    // Both fail for a duplicate path.
    if programs::is_executable(artifact.mode.bits()) {
        return programs::create(path, artifact).at(path);
    }
    let mut file = File::create_new(path).at(path)?;
    artifact.write_to(&mut file).at(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use trellis_bootstrap::FileMode;

    use super::*;

    fn check(artifacts: &[ArtifactFile]) -> Result<tempfile::TempDir, (tempfile::TempDir, String)> {
        let home = tempfile::tempdir().unwrap();
        let config = home.path().join("config");
        fs::create_dir(&config).unwrap();
        fs::write(config.join("old"), "").unwrap();
        match write(&"N".parse().unwrap(), &config, artifacts) {
            Ok(()) => Ok(home),
            Err(error) => Err((home, readable::in_one_line(&*error))),
        }
    }

    #[test]
    fn new_artifacts_replace_earlier_ones_and_have_their_modes() {
        let script = ArtifactFile::new("bin/run.sh", "true").with_mode(FileMode::PROGRAM);
        let home = check(&[ArtifactFile::new("./node.yaml", "a: 1"), script]).unwrap();
        let config = home.path().join("config");
        let mode = |path: &str| {
            let metadata = fs::metadata(config.join(path)).unwrap();
            metadata.permissions().mode() & 0o777
        };
        assert_eq!((mode("node.yaml"), mode("bin/run.sh")), (0o644, 0o755));
        assert!(!config.join("old").exists());
    }

    #[test]
    fn a_path_outside_of_the_folder_is_rejected_and_nothing_is_written() {
        for bad in ["", ".", "/etc/passwd", "../x", "a/../../x", "a/.."] {
            let (home, error) =
                check(&[ArtifactFile::new("ok", ""), ArtifactFile::new(bad, "")]).expect_err(bad);
            assert!(error.contains("leaves its configuration folder"), "{error}");
            let config = home.path().join("config");
            assert!(config.join("old").exists() && !config.join("ok").exists());
            assert_eq!(fs::read_dir(home.path()).unwrap().count(), 1);
        }
    }

    #[test]
    fn links_in_the_folder_are_not_followed() {
        let (home, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let config = home.path().join("config");
        fs::create_dir(&config).unwrap();
        std::os::unix::fs::symlink(outside.path(), config.join("sub")).unwrap();
        write(
            &"N".parse().unwrap(),
            &config,
            &[ArtifactFile::new("sub/x", "")],
        )
        .unwrap();
        assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 0);
        assert!(config.join("sub/x").is_file());
    }

    #[test]
    fn a_duplicate_path_is_an_error() {
        let (home, error) =
            check(&[ArtifactFile::new("a", "1"), ArtifactFile::new("a", "2")]).unwrap_err();
        assert!(error.contains("/a: File exists"), "{error}");
        assert!(home.path().join("config/old").exists());
    }
}
