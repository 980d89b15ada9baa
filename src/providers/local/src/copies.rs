//! Saved copies of the data folders of stopped nodes.

use std::{
    path::{Path, PathBuf},
    sync::atomic::{AtomicU32, Ordering},
};

use trellis_bootstrap::{DynError, backend::SavedCopies};
use trellis_domain::NodeName;

use crate::files::{copy_folder, remove_contents, remove_folder, replace_folder};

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
        let number = self.count.fetch_add(1, Ordering::Relaxed);
        let copy = self.root.join(number.to_string());
        replace_folder(&copy, |to| copy_folder(data, to))?;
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
    use std::fs;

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
