//! The folders of a cluster and its nodes, and the marker file that allows their removal.

use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use tracing::warn;
use trellis_bootstrap::log_file;
use trellis_domain::{NodeName, RunId};

use crate::files::{At as _, FileError, remove_contents, remove_folder};

/// The marker file; its content is the run id.
const MARKER: &str = ".trellis-run";

/// The folder with the folders of the nodes.
const NODES: &str = "nodes";

/// The temporary folder of a node.
const TMP: &str = "tmp";

/// A link to the short alias of the cluster's folder, used to find and remove the alias.
const ALIAS: &str = ".alias";

/// The folder of one cluster: `nodes/<name>/` and `copies/<number>/`. Logs are stored elsewhere, because they are kept longer.
///
/// The path of a UNIX socket has at most 107 bytes, which a run folder may exceed. So `nodes` has a short alias: a link in the temporary folder of the machine.
#[derive(Debug, Clone)]
pub(crate) struct ClusterFolder {
    pub(crate) root: PathBuf,
    logs: PathBuf,
    /// `None` if the link could not be created.
    alias: Option<PathBuf>,
}

impl ClusterFolder {
    /// Creates the folder, or uses an empty one, and writes the marker file. The logs of its nodes go to `logs`.
    pub(crate) fn create(root: PathBuf, logs: PathBuf, run: &RunId) -> Result<Self, FileError> {
        fs::create_dir_all(&root).at(&root)?;
        if fs::read_dir(&root).at(&root)?.next().is_some() {
            let occupied = io::Error::new(
                io::ErrorKind::DirectoryNotEmpty,
                "a cluster needs an empty folder",
            );
            return Err(occupied).at(&root);
        }
        mark(&root, run)?;
        let alias = make_alias(&root)
            .inspect_err(|error| {
                let folder = root.display();
                warn!(%error, %folder, "cannot create a short alias; TMPDIR may be too long for UNIX sockets");
            })
            .ok();
        Ok(Self { root, logs, alias })
    }

    pub(crate) fn node(&self, name: &NodeName) -> NodeFolder {
        let root = self.root.join(NODES).join(name.as_str());
        let alias = self.alias.as_ref().map(|alias| alias.join(name.as_str()));
        NodeFolder {
            alias: alias.unwrap_or_else(|| root.clone()),
            root,
            log: log_file(&self.logs, name),
        }
    }

    /// The folder for saved data, with a folder for each copy.
    pub(crate) fn copies(&self) -> PathBuf {
        self.root.join("copies")
    }
}

/// Writes the marker file, which allows [`remove_marked`] to remove the folder `root`.
pub(crate) fn mark(root: &Path, run: &RunId) -> Result<(), FileError> {
    let marker = root.join(MARKER);
    fs::write(&marker, run.as_str()).at(&marker)
}

/// Creates the alias. Its name is recorded in the folder first, so that it can always be found.
fn make_alias(root: &Path) -> io::Result<PathBuf> {
    /// Longer temporary folders leave too little room for the name of a socket.
    const PARENT_BYTES_MAX: usize = 32;
    let parent = std::env::temp_dir();
    let parent = if parent.as_os_str().len() <= PARENT_BYTES_MAX {
        std::path::absolute(parent)?
    } else {
        PathBuf::from("/tmp")
    };
    let alias = parent.join(format!("trellis-{:08x}", fastrand::u32(..)));
    symlink(&alias, root.join(ALIAS))?;
    symlink(root.join(NODES), &alias)?;
    Ok(alias)
}

/// Removes the alias if it points to this folder.
fn remove_alias(root: &Path) -> Result<(), FileError> {
    let Ok(alias) = fs::read_link(root.join(ALIAS)) else {
        return Ok(());
    };
    match fs::read_link(&alias) {
        Ok(target) if target == root.join(NODES) => fs::remove_file(&alias).at(&alias),
        _ => Ok(()),
    }
}

/// Gives up a folder that could not be used. Returns `false` if it has the marker of this run, because then another cluster uses it.
pub(crate) fn disown(root: &Path, run: &RunId) -> bool {
    let is_owned = fs::read_to_string(root.join(MARKER)).is_ok_and(|owner| owner == run.as_str());
    if !is_owned {
        // Removes only an empty folder.
        let _ = fs::remove_dir(root);
    }
    !is_owned
}

/// Removes the folder `root` of `run`. Returns whether it existed.
///
/// # Errors
/// A folder without the marker of this run; it is kept.
pub(crate) fn remove_marked(root: &Path, run: &RunId) -> Result<bool, FileError> {
    if !root.try_exists().at(root)? {
        return Ok(false);
    }
    match fs::read_to_string(root.join(MARKER)) {
        Ok(owner) if owner == run.as_str() => {
            remove_alias(root)?;
            // The marker is removed last, so that an interrupted removal can be continued.
            remove_contents(root, MARKER)?;
            remove_folder(root)?;
        }
        // The harness was killed before it wrote the marker, or after it removed it.
        _ if is_unmarked(root)? => remove_folder(root)?,
        _ => {
            let foreign = io::Error::other(format!(
                "it has no {MARKER} file of run {run}, so it is kept"
            ));
            return Err(foreign).at(root);
        }
    }
    Ok(true)
}

/// Whether the folder is empty, except for an empty marker.
fn is_unmarked(root: &Path) -> Result<bool, FileError> {
    for entry in fs::read_dir(root).at(root)? {
        let entry = entry.at(root)?;
        let is_empty_mark =
            entry.file_name() == MARKER && entry.metadata().at(&entry.path())?.len() == 0;
        if !is_empty_mark {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The folder of one node: its working directory and home.
#[derive(Debug, Clone)]
pub(crate) struct NodeFolder {
    pub(crate) root: PathBuf,
    log: PathBuf,
    /// The same folder as a short path.
    alias: PathBuf,
}

impl NodeFolder {
    pub(crate) fn create(&self) -> Result<(), FileError> {
        for folder in [Some(&*self.root), self.log.parent()].into_iter().flatten() {
            fs::create_dir_all(folder).at(folder)?;
        }
        for folder in [self.config(), self.data(), self.root.join(TMP)] {
            match fs::create_dir(&folder) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                other => other.at(&folder)?,
            }
        }
        // Some databases refuse a data folder that others can read.
        let data = self.data();
        fs::set_permissions(&data, std::os::unix::fs::PermissionsExt::from_mode(0o700)).at(&data)
    }

    pub(crate) fn config(&self) -> PathBuf {
        self.root.join("config")
    }

    pub(crate) fn data(&self) -> PathBuf {
        self.root.join("data")
    }

    /// The temporary folder, as a path that is short enough for UNIX sockets.
    pub(crate) fn tmp(&self) -> PathBuf {
        self.alias.join(TMP)
    }

    /// The output of all starts, in the order of writing.
    pub(crate) fn log_file(&self) -> &Path {
        &self.log
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn only_folders_with_the_marker_of_the_run_are_removed() {
        let home = tempfile::tempdir().unwrap();
        let (own, other): (RunId, RunId) = ("run-1".parse().unwrap(), "run-2".parse().unwrap());
        let root = home.path().join("cluster");
        ClusterFolder::create(root.clone(), home.path().join("logs"), &own).unwrap();
        let refused = remove_marked(&root, &other).unwrap_err();
        assert!(readable::in_one_line(&refused).contains("no .trellis-run file of run run-2"));
        assert!(root.exists());
        assert!(remove_marked(&root, &own).unwrap());
        assert!(!remove_marked(&root, &own).unwrap());
    }

    #[test]
    fn a_folder_with_files_is_not_used() {
        let home = tempfile::tempdir().unwrap();
        fs::write(home.path().join("thesis"), "").unwrap();
        let run = "run-1".parse().unwrap();
        ClusterFolder::create(home.path().to_owned(), PathBuf::new(), &run).unwrap_err();
        remove_marked(home.path(), &run).unwrap_err();
        assert!(home.path().join("thesis").exists());
    }

    #[test]
    fn an_unmarked_folder_is_removed_if_it_is_empty() {
        let home = tempfile::tempdir().unwrap();
        let root = home.path().join("cluster");
        let run = "run-1".parse().unwrap();
        fs::create_dir(&root).unwrap();
        assert!(remove_marked(&root, &run).unwrap());
        fs::create_dir(&root).unwrap();
        fs::write(root.join(MARKER), "").unwrap();
        assert!(remove_marked(&root, &run).unwrap());
        assert!(!root.exists());
    }

    #[test]
    fn the_short_alias_is_removed_with_the_folder() {
        let home = tempfile::tempdir().unwrap();
        let root = home.path().join("long".repeat(30)).join("cluster");
        let run = "run-1".parse().unwrap();
        let cluster = ClusterFolder::create(root.clone(), home.path().join("logs"), &run).unwrap();
        let node = cluster.node(&"NODE_1".parse().unwrap());
        node.create().unwrap();
        let _socket = UnixListener::bind(node.tmp().join("x".repeat(40))).unwrap();
        assert!(node.root.join(TMP).join("x".repeat(40)).exists());
        let alias = cluster.alias.clone().unwrap();
        remove_marked(&root, &run).unwrap();
        assert!(fs::symlink_metadata(&alias).is_err());

        // An alias that points elsewhere is kept.
        let cluster = ClusterFolder::create(root.clone(), home.path().join("logs"), &run).unwrap();
        let alias = cluster.alias.clone().unwrap();
        fs::remove_file(&alias).unwrap();
        symlink(home.path(), &alias).unwrap();
        remove_marked(&root, &run).unwrap();
        fs::remove_file(&alias).unwrap();
    }

    #[test]
    fn an_interrupted_removal_can_be_continued() {
        let home = tempfile::tempdir().unwrap();
        let root = home.path().join("cluster");
        let run = "run-1".parse().unwrap();
        let cluster = ClusterFolder::create(root.clone(), home.path().join("logs"), &run).unwrap();
        let node = cluster.node(&"NODE_1".parse().unwrap());
        node.create().unwrap();
        remove_contents(&root, MARKER).unwrap();
        let left = fs::read_dir(&root)
            .unwrap()
            .map(|left| left.unwrap().file_name());
        assert_eq!(left.collect::<Vec<_>>(), [MARKER]);
        assert!(remove_marked(&root, &run).unwrap());
        assert!(!root.exists());
    }
}
