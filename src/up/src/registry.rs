//! Lists running clusters from the run ledgers. A supervisor locks the ledger of its run until it ends.
//!
//! The run of a cluster is called `up-<cluster>-<milliseconds>-<pid>`. Its folder `<state>/clusters/<run>` has the control socket, the logs and the files of the nodes.

mod version;

use std::{
    ffi::OsStr,
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    process,
    time::SystemTime,
};

use trellis_bootstrap::{AbandonedRun, LedgerError, known_runs, newer_runs};
use trellis_domain::{ClusterName, NameError, RunId};
use trellis_os::SocketPath;
use trellis_settings::project_folder;

pub use version::check_cluster_version;
pub(crate) use version::check_ledgers;

/// The file with the path of the project that has started a cluster.
const PROJECT: &str = "project";

/// The clusters of a state folder.
#[derive(Debug, Default)]
pub struct KnownClusters {
    /// Clusters with a running supervisor, and their runs.
    pub up: Vec<(ClusterName, RunId)>,
    /// Clusters whose supervisor was killed, with the leftovers.
    pub killed: Vec<(ClusterName, AbandonedRun)>,
}

/// Lists the clusters of the state folder `state`.
///
/// # Errors
/// Run ledgers that cannot be read.
pub fn known_clusters(state: &Path) -> Result<KnownClusters, LedgerError> {
    let runs = known_runs(state)?;
    let live = runs.live.into_iter();
    let abandoned = runs.abandoned.into_iter();
    Ok(KnownClusters {
        up: live
            .filter_map(|run| Some((cluster_of(&run)?, run)))
            .collect(),
        killed: abandoned
            .filter_map(|run| Some((cluster_of(run.run())?, run)))
            .collect(),
    })
}

/// The cluster that `run` keeps; none for a run of features.
fn cluster_of(run: &RunId) -> Option<ClusterName> {
    let mut parts = run.as_str().strip_prefix("up-")?.rsplitn(3, '-');
    parts.nth(2)?.parse().ok()
}

/// Whether `name` has the form that [`new_run`] gives it.
fn is_run_name(name: &OsStr) -> bool {
    let rest = name.to_str().and_then(|name| name.strip_prefix("up-"));
    let parts: Vec<&str> = rest.unwrap_or_default().rsplitn(3, '-').collect();
    matches!(parts[..], [pid, millis, _] if pid.parse::<u32>().is_ok() && millis.parse::<u128>().is_ok())
}

/// A new run for the cluster `name`.
pub(crate) fn new_run(name: &ClusterName) -> Result<RunId, NameError> {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let millis = now.unwrap_or_default().as_millis();
    format!("up-{name}-{millis}-{}", process::id()).parse()
}

pub(crate) fn run_folder(state: &Path, run: &RunId) -> PathBuf {
    state.join("clusters").join(run.as_str())
}

/// Creates the folder of a run. Only the user may enter it, and so open the control socket.
pub(crate) fn create_run_folder(folder: &Path) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(folder)?;
    let project = project_folder()?;
    fs::write(folder.join(PROJECT), project.as_os_str().as_encoded_bytes())
}

/// Whether `run` was started in the project of this process.
pub(crate) fn is_of_this_project(state: &Path, run: &RunId) -> bool {
    let recorded = fs::read(run_folder(state, run).join(PROJECT));
    recorded.is_ok_and(|recorded| {
        project_folder().is_ok_and(|own| own.as_os_str().as_encoded_bytes() == recorded)
    })
}

pub(crate) fn control_socket(folder: &Path) -> io::Result<SocketPath> {
    SocketPath::new(folder, "control.sock")
}

/// Removes the folders of runs without a ledger: logs of failed starts, and files of killed supervisors after a cleanup.
/// Other files and folders are kept, and so are those of later releases.
///
/// # Errors
/// A folder that cannot be read or removed.
pub fn remove_leftovers(state: &Path) -> io::Result<()> {
    let folders = match fs::read_dir(state.join("clusters")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        folders => folders?.collect::<io::Result<Vec<_>>>()?,
    };
    // Read after the folders, because a ledger is created before its folder.
    let runs = known_runs(state).map_err(io::Error::other)?;
    let newer = newer_runs(state);
    for folder in folders {
        let name = folder.file_name();
        let mut ledgers = (runs.live.iter())
            .chain(newer.iter().map(|(run, _)| run))
            .chain(runs.abandoned.iter().map(AbandonedRun::run));
        if !ledgers.any(|run| *run.as_str() == *name) {
            match remove_if_run_folder(&folder) {
                // Its supervisor removed it.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                removed => removed?,
            }
        }
    }
    Ok(())
}

fn remove_if_run_folder(entry: &fs::DirEntry) -> io::Result<()> {
    if is_run_name(&entry.file_name())
        && entry.file_type()?.is_dir()
        && version::check_folder(&entry.path()).is_ok()
        && !is_cluster_folder(&entry.path())?
    {
        fs::remove_dir_all(entry.path())?;
    }
    Ok(())
}

/// Whether `folder` has the layout of 0.0.1, which is named after its cluster and may contain node data.
///
/// Such a folder has the lock of a supervisor, the logs of a failed start, or a run with its nodes.
/// The name of the folder does not decide this, because a cluster can be called `up-demo-1-2`.
fn is_cluster_folder(folder: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        if name == "lock" || name == "kept" || is_run_name(&name) {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use trellis_bootstrap::RunLedger;

    use super::*;

    #[test]
    fn the_name_of_a_run_contains_its_cluster() {
        let name: ClusterName = "demo-2".parse().unwrap();
        assert_eq!(cluster_of(&new_run(&name).unwrap()), Some(name));
        assert_eq!(cluster_of(&"20260101-120000-1".parse().unwrap()), None);
    }

    #[test]
    fn only_folders_of_runs_without_a_ledger_are_removed() {
        let state = tempfile::tempdir().unwrap();
        let [live, killed, ended] = ["up-a-1-1", "up-b-1-1", "up-c-1-1"].map(|run| {
            let run: RunId = run.parse().unwrap();
            let folder = run_folder(state.path(), &run);
            create_run_folder(&folder).unwrap();
            (run, folder)
        });
        let _live = RunLedger::open(state.path(), live.0).unwrap();
        drop(RunLedger::open(state.path(), killed.0).unwrap());
        remove_leftovers(state.path()).unwrap();
        assert!(live.1.exists() && killed.1.exists() && !ended.1.exists());
        let known = known_clusters(state.path()).unwrap();
        assert_eq!((known.up.len(), known.killed.len()), (1, 1));
    }
}
