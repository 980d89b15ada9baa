//! Turns the engine's list of what a container has changed into a few paths, because each of them costs a download.

use std::path::{Path, PathBuf};

use bollard::models::{ChangeType, FilesystemChange};

const ADDED: ChangeType = ChangeType::_1;
const DELETED: ChangeType = ChangeType::_2;

/// The changed files, with each new folder in place of its content. None of them contains one of the `mounts`.
pub(crate) fn written_paths(
    mut changes: Vec<FilesystemChange>,
    mounts: &[PathBuf],
) -> Vec<PathBuf> {
    changes.sort_by(|one, other| Path::new(&one.path).cmp(Path::new(&other.path)));
    let mut written: Vec<PathBuf> = Vec::new();
    for (index, change) in changes.iter().enumerate() {
        let path = Path::new(&change.path);
        // The engine also lists each folder above a change.
        let next = changes.get(index + 1);
        let is_parent = next.is_some_and(|it| Path::new(&it.path).starts_with(path));
        let is_written = change.kind == ADDED || change.kind != DELETED && !is_parent;
        let has_mount = mounts.iter().any(|mount| mount.starts_with(path));
        let is_covered = written.last().is_some_and(|last| path.starts_with(last));
        if is_written && !has_mount && !is_covered {
            written.push(path.to_owned());
        }
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_folder_stands_for_its_files_unless_it_has_a_mount() {
        let modified = ChangeType::_0;
        let changes = [
            ("/app/cache/a", ADDED),
            ("/app/cache-log", modified),
            ("/app/cache", ADDED),
            ("/app", modified),
            ("/etc", modified),
            ("/etc/motd", DELETED),
            ("/srv", ADDED),
            ("/srv/data", ADDED),
            ("/srv/messages", ADDED),
        ];
        let changes = changes.map(|(path, kind)| FilesystemChange {
            path: path.to_owned(),
            kind,
        });

        let written = written_paths(changes.into(), &["/srv/data".into()]);

        let expected = ["/app/cache", "/app/cache-log", "/srv/messages"];
        assert_eq!(written, expected.map(PathBuf::from));
    }
}
