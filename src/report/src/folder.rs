//! The run folder, with a folder for each attempt of a scenario.
//!
//! A new run removes the oldest runs, except running ones, those with the latest failure of a scenario, those of later versions, and folders without the marker file.

pub(crate) mod gitignore;
pub(crate) mod masking;

use std::{
    fmt::{self, Write as _},
    fs::{self, File, OpenOptions, TryLockError},
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
    time::SystemTime,
};

use readable::masked_own;
use thiserror::Error;

use crate::rerun::{folders_by_age, with_open_failures};

/// The file that marks a run folder. A running run holds a lock on it.
pub(crate) const MARKER: &str = ".trellis-run";
/// The link to the newest run.
const LATEST: &str = "latest";
/// The number of kept runs, including the new one.
const RUNS_MAX: usize = 10;
/// The file with the nodes that were missing in scenarios, one in each line.
const MISSING: &str = "missing.txt";
/// The maximum number of characters of a feature's or scenario's name in a path.
const SLUG_CHARS_MAX: usize = 60;

/// A failed operation on a run folder.
#[derive(Debug, Error)]
#[error("cannot {operation} the run folder {}", path.display())]
pub struct RunFolderError {
    /// The operation.
    pub operation: &'static str,
    /// The folder or file.
    pub path: PathBuf,
    /// The cause.
    #[source]
    pub source: io::Error,
}

/// The folder of a running run. Dropping it releases the lock; the folder stays.
#[derive(Debug)]
pub struct RunFolder {
    id: String,
    path: PathBuf,
    lock: File,
}

impl Drop for RunFolder {
    fn drop(&mut self) {
        // Closing is not enough: a child that another thread is starting has a copy of the descriptor.
        let _ = self.lock.unlock();
    }
}

impl RunFolder {
    /// Creates a folder in `root`, links `latest` to it, and removes the oldest runs beyond ten.
    ///
    /// # Errors
    /// A root that cannot be written. Old runs that cannot be removed are ignored.
    pub fn create(root: &Path) -> Result<Self, RunFolderError> {
        let fail = |operation, path: &Path| {
            let path = path.to_owned();
            move |source| RunFolderError {
                operation,
                path,
                source,
            }
        };
        fs::create_dir_all(root).map_err(fail("create", root))?;
        let root = root.canonicalize().map_err(fail("find", root))?;
        let latest = root.join(LATEST);
        if latest.symlink_metadata().is_ok_and(|it| !it.is_symlink()) {
            let problem = format!(
                "Trellis needs the name {} for its link to the newest run; move what is there, or choose another folder with --out",
                latest.display()
            );
            return Err(fail("create", &root)(io::Error::other(problem)));
        }
        let id = create_new(&root).map_err(fail("create a folder in", &root))?;
        let path = root.join(&id);
        let marker = path.join(MARKER);
        let lock = File::create_new(&marker).map_err(fail("mark", &marker))?;
        lock.lock().map_err(fail("lock", &marker))?;
        gitignore::hide_from_git(&path).map_err(fail("write a .gitignore for", &path))?;
        link_latest(&root, &id).map_err(fail("link to", &path))?;
        remove_oldest(&root);
        Ok(Self { id, path, lock })
    }

    /// Whether the run in `folder` is still running.
    pub fn is_live(folder: &Path) -> bool {
        let marker = File::open(folder.join(MARKER));
        marker.is_ok_and(|marker| matches!(marker.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }

    /// The name of the run, unique on this machine.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The absolute path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Records that the scenario `title` runs without `nodes`. Each of them contains the reason.
    ///
    /// # Errors
    /// A folder that cannot be written.
    pub fn note_missing<N: fmt::Display>(
        &self,
        title: &str,
        nodes: &[N],
    ) -> Result<(), RunFolderError> {
        let path = self.path.join(MISSING);
        let line = |node: &N| format!("{title}: {node}\n");
        let lines = nodes.iter().map(line).collect::<Vec<_>>().concat();
        // One write, so that concurrent scenarios do not mix their lines.
        let mut options = OpenOptions::new();
        let file = options.append(true).create(true).open(&path);
        let written = file.and_then(|mut file| file.write_all(masked_own(&lines).as_bytes()));
        written.map_err(|source| RunFolderError {
            operation: "record missing nodes in",
            path,
            source,
        })
    }

    /// The path for one attempt of a scenario. `attempt` counts from 1. The folder is not created.
    pub fn attempt(&self, feature: &Path, line: usize, name: &str, attempt: usize) -> PathBuf {
        // Feature paths differ at the end, scenario names at the beginning.
        let feature = slug(&feature.with_extension("").to_string_lossy());
        let feature = &feature[feature.len().saturating_sub(SLUG_CHARS_MAX)..];
        let name: String = slug(name).into_iter().take(SLUG_CHARS_MAX).collect();
        let mut scenario = format!("{line}-{name}");
        if attempt > 1 {
            write!(scenario, "-try-{attempt}").expect("a String takes any text");
        }
        let scenarios = self.path.join("scenarios");
        scenarios
            .join(feature.iter().collect::<String>())
            .join(scenario)
    }
}

/// Creates a folder and returns its name. A process can begin several runs at the same time.
fn create_new(root: &Path) -> io::Result<String> {
    // The id also names a ledger, so the runs of one process need different ones in any root.
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let time = timestamp(SystemTime::now());
    let first = format!("run-{time}-{}", std::process::id());
    loop {
        let id = match COUNT.fetch_add(1, Ordering::Relaxed) + 1 {
            1 => first.clone(),
            number => format!("{first}-{number}"),
        };
        match fs::create_dir(root.join(&id)) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            created => return created.map(|()| id),
        }
    }
}

/// Replaces the link atomically.
fn link_latest(root: &Path, id: &str) -> io::Result<()> {
    let fresh = root.join(format!(".{LATEST}-{id}"));
    match fs::remove_file(&fresh) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    std::os::unix::fs::symlink(id, &fresh)?;
    fs::rename(&fresh, root.join(LATEST))
}

fn remove_oldest(root: &Path) {
    let mut runs = folders_by_age(root);
    // The names begin with the time, and a copy of the folder keeps them.
    runs.sort();
    runs.retain(|path| !crate::version::is_newer(path));
    runs.truncate(runs.len().saturating_sub(RUNS_MAX));
    let needed = with_open_failures(root, &runs);
    for run in runs.iter().filter(|it| !needed.contains(*it)) {
        let marker = run.join(MARKER);
        let Ok(lock) = File::open(&marker) else {
            continue;
        };
        // A running run is kept. The next run retries a failed removal.
        if lock.try_lock().is_ok() && remove_contents(run).is_ok() {
            let _ = fs::remove_dir_all(run);
        }
    }
}

/// Keeps the marker, so that the next run can finish a partial removal.
fn remove_contents(run: &Path) -> io::Result<()> {
    for entry in fs::read_dir(run)? {
        let entry = entry?;
        if entry.file_name() == MARKER {
            continue;
        }
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// `20260131-235959`, UTC.
fn timestamp(now: SystemTime) -> String {
    let text = humantime::format_rfc3339_seconds(now).to_string();
    text.trim_end_matches('Z')
        .replace('T', "-")
        .replace(':', "")
        .replacen('-', "", 2)
}

/// `text` in lower case, with dashes instead of other characters than letters and digits.
fn slug(text: &str) -> Vec<char> {
    let text = text.to_lowercase();
    let words = text.split(|c: char| !c.is_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    words.join("-").chars().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn old_run(root: &Path, number: usize) -> PathBuf {
        let path = root.join(format!("run-20200101-0000{number:02}-1"));
        fs::create_dir_all(path.join("scenarios")).unwrap();
        fs::write(path.join(MARKER), "").unwrap();
        path
    }

    #[test]
    fn the_newest_ten_runs_are_kept() {
        let root = tempfile::tempdir().unwrap();
        let old: Vec<PathBuf> = (0..12).map(|number| old_run(root.path(), number)).collect();
        let run = RunFolder::create(root.path()).unwrap();
        let left: Vec<bool> = old.iter().map(|path| path.exists()).collect();
        assert_eq!(left.iter().filter(|left| **left).count(), RUNS_MAX - 1);
        assert!(!old[0].exists() && old[11].exists() && run.path().exists());
    }

    #[test]
    fn runs_that_begin_at_the_same_time_have_different_folders() {
        let root = tempfile::tempdir().unwrap();
        let runs = [(); 3].map(|()| RunFolder::create(root.path()).unwrap());
        assert!(runs[0].id() != runs[1].id() && runs[1].id() != runs[2].id());
        assert!(runs.iter().all(|run| run.path().is_dir()));
    }

    #[test]
    fn runs_in_different_roots_have_different_ids() {
        let roots = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let runs = roots
            .each_ref()
            .map(|it| RunFolder::create(it.path()).unwrap());
        assert!(runs[0].id() != runs[1].id() && runs[1].id() != runs[2].id());
    }

    #[test]
    fn running_runs_and_foreign_folders_are_kept() {
        let root = tempfile::tempdir().unwrap();
        let live = old_run(root.path(), 0);
        let lock = File::open(live.join(MARKER)).unwrap();
        lock.lock().unwrap();
        let foreign = root.path().join("run-20190101-000000-1");
        fs::create_dir(&foreign).unwrap();
        for number in 1..12 {
            old_run(root.path(), number);
        }
        RunFolder::create(root.path()).unwrap();
        assert!(live.exists() && foreign.exists());
    }

    #[test]
    fn a_run_is_live_until_its_folder_is_dropped() {
        let root = tempfile::tempdir().unwrap();
        let run = RunFolder::create(root.path()).unwrap();
        let path = run.path().to_owned();
        assert!(RunFolder::is_live(&path));
        let _in_a_child = run.lock.try_clone().unwrap();
        drop(run);
        assert!(!RunFolder::is_live(&path));
    }

    #[test]
    fn latest_links_to_the_newest_run() {
        let root = tempfile::tempdir().unwrap();
        old_run(root.path(), 0);
        std::os::unix::fs::symlink("run-20200101-000000-1", root.path().join(LATEST)).unwrap();
        let run = RunFolder::create(root.path()).unwrap();
        assert_eq!(root.path().join(LATEST).canonicalize().unwrap(), run.path());
    }

    #[test]
    fn missing_nodes_of_all_scenarios_are_in_one_file() {
        let root = tempfile::tempdir().unwrap();
        let run = RunFolder::create(root.path()).unwrap();
        run.note_missing("Lab: writes", &["GAMMA (stopped)", "DELTA (stopped)"])
            .unwrap();
        run.note_missing("Lab: reads", &["GAMMA (stopped)"])
            .unwrap();
        assert_eq!(
            fs::read_to_string(run.path().join(MISSING)).unwrap(),
            "Lab: writes: GAMMA (stopped)\nLab: writes: DELTA (stopped)\nLab: reads: GAMMA (stopped)\n"
        );
    }

    #[test]
    fn each_attempt_has_a_readable_folder() {
        let root = tempfile::tempdir().unwrap();
        let run = RunFolder::create(root.path()).unwrap();
        let feature = Path::new("features/lifecycle/fail_over.feature");
        let at = |attempt| {
            let path = run.attempt(feature, 12, "The leader's <host> dies!", attempt);
            path.strip_prefix(run.path()).unwrap().to_owned()
        };
        assert_eq!(
            at(1),
            Path::new("scenarios/features-lifecycle-fail-over/12-the-leader-s-host-dies")
        );
        assert!(at(2).to_string_lossy().ends_with("-dies-try-2"));
        let long = Path::new("/very").join("x".repeat(80)).join("end.feature");
        assert!(
            run.attempt(&long, 1, "n", 1)
                .parent()
                .unwrap()
                .ends_with(format!("{}-end", "x".repeat(56)))
        );
    }

    #[test]
    fn timestamps_sort_by_time() {
        let moment = SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(86_399);
        assert_eq!(timestamp(moment), "19700101-235959");
    }
}
