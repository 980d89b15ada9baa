//! The run ledger: a record of all owned resources, written before they are created, so that `trellis clean` can remove the leftovers of a killed run.
//!
//! Each run has one file in the state folder, with one JSON entry in each line. The harness locks it until it ends, so an unlocked ledger belongs to a run that ended without cleaning up.
//! Lines are not synced to disk, because processes do not survive a power failure either.
//! Each backend finds and removes its own resources (see `trellis-local`). Borrowed resources are never in the ledger.

mod version;

use std::{
    fs::{File, OpenOptions, TryLockError},
    io::{self, BufRead, BufReader, Write},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use trellis_domain::RunId;

pub use version::newer_runs;

/// The suffix of a new ledger until it is locked.
const UNNAMED: &str = ".new";

/// A failed operation on a ledger.
#[derive(Debug, Error)]
#[error("cannot {action} the run ledger {}", path.display())]
pub struct LedgerError {
    /// The operation.
    pub action: &'static str,
    /// The file or folder.
    pub path: PathBuf,
    /// The cause.
    #[source]
    pub source: io::Error,
}

fn failed(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> LedgerError {
    move |source| LedgerError {
        action,
        path: path.to_owned(),
        source,
    }
}

/// An owned resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Resource {
    /// The backend that removes it, such as `local`.
    pub backend: String,
    /// Its kind, in the backend's terms, such as `processes` or `folder`.
    pub kind: String,
    /// Its id, such as a path or a label.
    pub id: String,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Entry {
    Owned(Resource),
    Removed(Resource),
}

/// The open ledger of a running run.
#[derive(Debug)]
pub struct RunLedger {
    run: RunId,
    path: PathBuf,
    file: Mutex<Locked>,
}

impl RunLedger {
    /// Creates the ledger of `run` in `state`, and locks it until it is dropped or the process ends.
    ///
    /// # Errors
    /// A folder that cannot be written, or a run id that is in use.
    pub fn open(state: &Path, run: RunId) -> Result<Self, LedgerError> {
        let folder = runs(state);
        std::fs::create_dir_all(&folder).map_err(failed("create the folder of", &folder))?;
        let path = folder.join(format!("{run}.jsonl"));
        let fail = |action| failed(action, &path);
        // Locked before it gets its name, so that `trellis clean` never finds it unlocked.
        let unnamed = folder.join(format!(".{run}{UNNAMED}"));
        let file = loop {
            let file = OpenOptions::new()
                .append(true)
                .create_new(true)
                .open(&unnamed)
                .map_err(fail("create"))?;
            file.lock().map_err(fail("lock"))?;
            // `trellis clean` may have removed the file before it was locked.
            if file.metadata().map_err(fail("lock"))?.nlink() > 0 {
                break file;
            }
        };
        let named = std::fs::hard_link(&unnamed, &path);
        std::fs::remove_file(&unnamed).map_err(fail("name"))?;
        named.map_err(fail("name"))?;
        Ok(Self {
            run,
            path,
            file: Mutex::new(Locked(file)),
        })
    }

    /// Creates the ledger of another run in the same state folder.
    ///
    /// # Errors
    /// See [`RunLedger::open`].
    pub fn open_sibling(&self, run: RunId) -> Result<Self, LedgerError> {
        let runs = self.path.parent().and_then(Path::parent);
        let state = runs.expect("a ledger is in a folder of the state folder");
        Self::open(state, run)
    }

    /// The id of the run, which labels all its resources.
    pub fn run(&self) -> &RunId {
        &self.run
    }

    /// Records a resource before it is created.
    ///
    /// # Errors
    /// The entry cannot be written; the resource must not be created.
    pub fn own(&self, resource: &Resource) -> Result<(), LedgerError> {
        self.append(&Entry::Owned(resource.clone()))
    }

    /// Records that a resource was removed.
    ///
    /// # Errors
    /// The entry cannot be written.
    pub fn removed(&self, resource: &Resource) -> Result<(), LedgerError> {
        self.append(&Entry::Removed(resource.clone()))
    }

    fn append(&self, entry: &Entry) -> Result<(), LedgerError> {
        let mut line = serde_json::to_vec(entry).expect("a resource is three strings");
        line.push(b'\n');
        let mut file = self.file.lock();
        file.0.write_all(&line).map_err(failed("write", &self.path))
    }

    /// Removes the ledger if no resources are left. Returns the remaining ones.
    ///
    /// # Errors
    /// A ledger that cannot be read or removed.
    pub fn close(&self) -> Result<Vec<Resource>, LedgerError> {
        let left = read(&self.path)?;
        if left.is_empty() {
            remove(&self.path)?;
        }
        Ok(left)
    }
}

/// The ledger of a run that ended without cleaning up.
#[derive(Debug)]
pub struct AbandonedRun {
    run: RunId,
    path: PathBuf,
    left: Vec<Resource>,
    /// Prevents concurrent cleanups.
    lock: Locked,
}

impl AbandonedRun {
    /// The id of the run.
    pub fn run(&self) -> &RunId {
        &self.run
    }

    /// The remaining resources, in the order of creation.
    pub fn left(&self) -> &[Resource] {
        &self.left
    }

    /// Removes the ledger, after all resources were removed.
    ///
    /// # Errors
    /// The ledger cannot be removed.
    pub fn forget(self) -> Result<(), LedgerError> {
        remove(&self.path)?;
        drop(self.lock);
        Ok(())
    }
}

/// The runs in a state folder.
#[derive(Debug, Default)]
pub struct KnownRuns {
    /// Running runs.
    pub live: Vec<RunId>,
    /// Runs that ended without cleaning up.
    pub abandoned: Vec<AbandonedRun>,
}

/// Reads all ledgers in `state`. A missing folder has no runs. Ended runs of later releases are left out: see [`newer_runs`].
///
/// # Errors
/// A folder or ledger that cannot be read.
pub fn known_runs(state: &Path) -> Result<KnownRuns, LedgerError> {
    let folder = runs(state);
    let fail = |source| failed("list", &folder)(source);
    let entries = match std::fs::read_dir(&folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(KnownRuns::default()),
        other => other.map_err(fail)?,
    };
    let mut known = KnownRuns::default();
    for entry in entries {
        let path = entry.map_err(fail)?.path();
        let name = path.file_name().and_then(|name| name.to_str());
        let name = name.unwrap_or_default();
        let Some(run) = name.strip_suffix(".jsonl").and_then(|run| run.parse().ok()) else {
            if name.ends_with(UNNAMED) {
                remove_unnamed(&path);
            }
            continue;
        };
        match try_lock(&path) {
            Ok(Some(_)) if version::check(&path).is_err() => {}
            Ok(Some(lock)) => {
                let left = read(&path)?;
                known.abandoned.push(AbandonedRun {
                    run,
                    path,
                    left,
                    lock,
                });
            }
            Ok(None) => known.live.push(run),
            // The run removed its ledger in the meantime.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(source) => return Err(failed("open", &path)(source)),
        }
    }
    known.live.sort();
    known.abandoned.sort_by(|a, b| a.run.cmp(&b.run));
    Ok(known)
}

/// Removes the file of a run that was killed before its ledger had a name. Such a run owns nothing.
fn remove_unnamed(path: &Path) {
    if let Ok(Some(_lock)) = try_lock(path)
        && version::check(path).is_ok()
    {
        // The next cleanup retries a failed removal.
        let _ = std::fs::remove_file(path);
    }
}

/// A locked ledger. Dropping it releases the lock at once.
#[derive(Debug)]
struct Locked(File);

impl Drop for Locked {
    fn drop(&mut self) {
        // Closing is not enough: a child that another thread is starting has a copy of the descriptor.
        let _ = self.0.unlock();
    }
}

fn try_lock(path: &Path) -> io::Result<Option<Locked>> {
    let file = File::open(path)?;
    match file.try_lock() {
        Ok(()) if file.metadata()?.nlink() == 0 => Err(io::ErrorKind::NotFound.into()),
        Ok(()) => Ok(Some(Locked(file))),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn runs(state: &Path) -> PathBuf {
    state.join("runs")
}

fn remove(path: &Path) -> Result<(), LedgerError> {
    std::fs::remove_file(path).map_err(failed("remove", path))
}

/// The resources that were not removed. An incomplete last line is ignored, because its resource was not created yet.
fn read(path: &Path) -> Result<Vec<Resource>, LedgerError> {
    let fail = |source| failed("read", path)(source);
    let mut left: Vec<Resource> = Vec::new();
    for line in BufReader::new(File::open(path).map_err(fail)?).lines() {
        let line = line.map_err(fail)?;
        match serde_json::from_str(&line) {
            Ok(Entry::Owned(resource)) if left.contains(&resource) => {}
            Ok(Entry::Owned(resource)) => left.push(resource),
            Ok(Entry::Removed(resource)) => left.retain(|other| *other != resource),
            Err(error) if error.is_eof() || version::is_known_marker(&line) => {}
            Err(error) => return Err(fail(error.into())),
        }
    }
    Ok(left)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    fn folder(id: &str) -> Resource {
        Resource {
            backend: "local".into(),
            kind: "folder".into(),
            id: id.into(),
        }
    }

    fn ledger(state: &Path) -> RunLedger {
        RunLedger::open(state, "run-1".parse().unwrap()).unwrap()
    }

    #[test]
    fn a_run_is_abandoned_after_its_ledger_is_dropped() {
        let state = tempfile::tempdir().unwrap();
        let ledger = ledger(state.path());
        ledger.own(&folder("a")).unwrap();
        ledger.own(&folder("b")).unwrap();
        ledger.removed(&folder("a")).unwrap();
        let known = known_runs(state.path()).unwrap();
        assert_eq!((known.live.len(), known.abandoned.len()), (1, 0));
        let _in_a_child = ledger.file.lock().0.try_clone().unwrap();
        drop(ledger);
        let mut known = known_runs(state.path()).unwrap();
        let abandoned = known.abandoned.pop().unwrap();
        assert_eq!(abandoned.left(), [folder("b")]);
        abandoned.forget().unwrap();
        assert!(known_runs(state.path()).unwrap().abandoned.is_empty());
    }

    #[test]
    fn an_unnamed_ledger_of_a_killed_run_is_removed() {
        let state = tempfile::tempdir().unwrap();
        let live = ledger(state.path());
        let unnamed = runs(state.path()).join(".run-2.new");
        std::fs::write(&unnamed, "").unwrap();
        let known = known_runs(state.path()).unwrap();
        assert_eq!((known.live.len(), known.abandoned.len()), (1, 0));
        assert!(!unnamed.exists() && live.path.exists());
    }

    #[test]
    fn a_run_id_cannot_be_reused() {
        let state = tempfile::tempdir().unwrap();
        let first = ledger(state.path());
        first.own(&folder("a")).unwrap();
        let again = RunLedger::open(state.path(), "run-1".parse().unwrap()).unwrap_err();
        assert!(
            again.to_string().starts_with("cannot name the run ledger"),
            "{again}"
        );
        assert_eq!(std::fs::read_dir(runs(state.path())).unwrap().count(), 1);
        assert_eq!(read(&first.path).unwrap(), [folder("a")]);
    }

    #[test]
    fn a_run_never_looks_abandoned_while_it_starts_or_ends() {
        let state = tempfile::tempdir().unwrap();
        let done = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let reader = scope.spawn(|| {
                while !done.load(Ordering::SeqCst) {
                    let known = known_runs(state.path()).unwrap();
                    assert!(known.abandoned.is_empty(), "{:?}", known.abandoned);
                }
            });
            for n in 0..5_000 {
                let run = format!("run-{n}").parse().unwrap();
                let ledger = RunLedger::open(state.path(), run).unwrap();
                assert!(ledger.close().unwrap().is_empty());
            }
            done.store(true, Ordering::SeqCst);
            reader.join().unwrap();
        });
    }

    #[test]
    fn a_ledger_without_resources_is_removed() {
        let state = tempfile::tempdir().unwrap();
        let ledger = ledger(state.path());
        ledger.own(&folder("a")).unwrap();
        ledger.removed(&folder("a")).unwrap();
        assert!(ledger.close().unwrap().is_empty());
        assert_eq!(std::fs::read_dir(runs(state.path())).unwrap().count(), 0);
    }

    #[test]
    fn a_ledger_with_resources_is_kept() {
        let state = tempfile::tempdir().unwrap();
        let ledger = ledger(state.path());
        ledger.own(&folder("a")).unwrap();
        assert_eq!(ledger.close().unwrap(), [folder("a")]);
        drop(ledger);
        assert_eq!(known_runs(state.path()).unwrap().abandoned.len(), 1);
    }

    #[test]
    fn an_incomplete_line_is_ignored() {
        let state = tempfile::tempdir().unwrap();
        let ledger = ledger(state.path());
        ledger.own(&folder("a")).unwrap();
        ledger
            .file
            .lock()
            .0
            .write_all(br#"{"owned":{"backend":"lo"#)
            .unwrap();
        let path = ledger.path.clone();
        drop(ledger);
        assert_eq!(read(&path).unwrap(), [folder("a")]);
    }

    #[test]
    fn a_missing_state_folder_has_no_runs() {
        let known = known_runs(Path::new("/nonexistent/trellis")).unwrap();
        assert!(known.live.is_empty() && known.abandoned.is_empty());
    }
}
