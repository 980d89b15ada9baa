//! Saved copies of the data folders of stopped nodes.

use std::{
    fs::{self, File},
    io::{BufReader, BufWriter, Write as _},
    path::{Path, PathBuf},
    sync::atomic::{AtomicU32, Ordering},
};

use trellis_bootstrap::{DynError, backend::SavedCopies};
use trellis_domain::NodeName;

use crate::files::{
    At as _, FileError, copy_folder, remove_contents, remove_folder, replace_folder,
};

/// The data folder in an archive. As an entry of its own, it keeps its permissions.
const ROOT: &str = "data";

/// The copies of one cluster, in numbered folders.
#[derive(Debug)]
pub(crate) struct Copies {
    root: PathBuf,
    count: AtomicU32,
    saved: SavedCopies<PathBuf>,
}

impl Copies {
    pub(crate) fn new(root: PathBuf) -> Self {
        Self {
            root,
            count: AtomicU32::new(0),
            saved: SavedCopies::default(),
        }
    }

    /// Saves `data` of `node`. Replaces an earlier copy after the new one is complete.
    pub(crate) fn save(&self, node: &NodeName, label: &str, data: &Path) -> Result<(), DynError> {
        self.add(node, label, |to| copy_folder(data, to))
    }

    /// Appends the copy of `source` to `archive`.
    pub(crate) fn export(
        &self,
        label: &str,
        source: &NodeName,
        archive: File,
    ) -> Result<(), DynError> {
        let copy = self.saved.find(label, source)?;
        let mut archive = tar::Builder::new(BufWriter::new(archive));
        archive.follow_symlinks(false);
        archive.append_dir_all(ROOT, copy)?;
        Ok(archive.into_inner()?.flush()?)
    }

    /// Adds the content of `archive` as the copy of `source`. Entries cannot leave its folder.
    pub(crate) fn import(
        &self,
        label: &str,
        source: &NodeName,
        archive: File,
    ) -> Result<(), DynError> {
        let mut archive = tar::Archive::new(BufReader::new(archive));
        self.add(source, label, |to| {
            let unpacked = to.with_extension("unpacked");
            let moved = archive
                .unpack(&unpacked)
                .and_then(|()| fs::rename(unpacked.join(ROOT), to));
            moved.at(to).and(remove_folder(&unpacked))
        })
    }

    fn add(
        &self,
        node: &NodeName,
        label: &str,
        make: impl FnOnce(&Path) -> Result<(), FileError>,
    ) -> Result<(), DynError> {
        let number = self.count.fetch_add(1, Ordering::Relaxed);
        let copy = self.root.join(number.to_string());
        replace_folder(&copy, make)?;
        if let Some(replaced) = self.saved.insert(label, node, copy) {
            remove_folder(&replaced)?;
        }
        Ok(())
    }

    /// Replaces `data` with the copy of `source`.
    pub(crate) fn restore(
        &self,
        label: &str,
        source: &NodeName,
        data: &Path,
    ) -> Result<(), DynError> {
        let copy = self.saved.find(label, source)?;
        if data.starts_with("/proc") {
            // The root of a disk cannot be renamed.
            remove_contents(data, "")?;
            return Ok(copy_folder(&copy, data)?);
        }
        Ok(replace_folder(data, |to| copy_folder(&copy, to))?)
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::Seek as _,
        os::unix::fs::{PermissionsExt as _, symlink},
    };

    use super::*;

    #[test]
    fn data_is_restored_and_an_unknown_copy_lists_the_known_ones() {
        let home = tempfile::tempdir().unwrap();
        let data = home.path().join("data");
        let copies = Copies::new(home.path().join("copies"));
        let [one, two]: [NodeName; 2] = ["NODE_1", "NODE_2"].map(|name| name.parse().unwrap());
        fs::create_dir(&data).unwrap();
        let unknown = copies.restore("before", &one, &data).unwrap_err();
        assert_eq!(
            unknown.to_string(),
            "NODE_1 has no data saved as \"before\"; nothing was saved yet"
        );
        fs::write(data.join("log"), "1").unwrap();
        copies.save(&one, "before", &data).unwrap();
        fs::write(data.join("log"), "2").unwrap();
        fs::write(data.join("more"), "2").unwrap();
        copies.restore("before", &one, &data).unwrap();
        assert_eq!(fs::read_to_string(data.join("log")).unwrap(), "1");
        assert!(!data.join("more").exists());
        let unknown = copies
            .restore("after", &two, &data)
            .unwrap_err()
            .to_string();
        assert!(
            unknown.ends_with("saved copies: \"before\" of NODE_1"),
            "{unknown}"
        );
    }

    #[test]
    fn an_archive_brings_permissions_and_links_to_another_cluster() {
        let home = tempfile::tempdir().unwrap();
        let [data, restored, one, other] = ["a", "b", "c", "d"].map(|it| home.path().join(it));
        let (one, other, node) = (Copies::new(one), Copies::new(other), "N".parse().unwrap());
        fs::create_dir_all(data.join("empty")).unwrap();
        fs::write(data.join("key"), "secret").unwrap();
        symlink("key", data.join("link")).unwrap();
        let modes = [("key", 0o400), ("empty", 0o500), ("", 0o700)];
        for (path, mode) in modes {
            fs::set_permissions(data.join(path), fs::Permissions::from_mode(mode)).unwrap();
        }
        let mut archive = tempfile::tempfile().unwrap();
        one.save(&node, "s", &data).unwrap();
        one.export("s", &node, archive.try_clone().unwrap())
            .unwrap();
        archive.rewind().unwrap();
        other.import("s", &node, archive).unwrap();
        other.restore("s", &node, &restored).unwrap();
        assert!(restored.join("link").is_symlink());
        assert_eq!(fs::read(restored.join("link")).unwrap(), b"secret");
        for (path, mode) in modes {
            let found = fs::metadata(restored.join(path)).unwrap().permissions();
            assert_eq!(found.mode() & 0o777, mode, "{path}");
        }
    }

    #[test]
    fn a_label_is_not_used_as_a_path() {
        let (home, data) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let copies = Copies::new(home.path().join("copies"));
        let node = "N".parse().unwrap();
        for label in ["", "..", "..", "a/b", "a\0"] {
            copies.save(&node, label, data.path()).unwrap();
        }
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 1);
        assert_eq!(fs::read_dir(&copies.root).unwrap().count(), 4);
    }
}
