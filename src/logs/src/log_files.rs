//! Follows the log files that a node writes by itself, on any backend.
//!
//! New lines of the files that its application names are appended to `node.log`, so that a node has one log.
//! If it does not say where a local node logs, `*.log` and `*.err` are copied to `logs/` beside it, and can only make a result unknown.

mod archive;
mod copier;
mod cursor;
mod kept;
mod selection;

use std::{io, path::PathBuf, sync::Arc, time::Duration};

use tokio::{
    sync::{Mutex, OwnedMutexGuard},
    task::spawn_blocking,
};
use trellis_clock::{Instant, sleep};
use trellis_macros::async_trait;

use self::copier::{Copier, Look};
pub use self::{
    archive::files_in_archive,
    cursor::FoundFile,
    kept::{
        LOST_FILE, UNFINISHED, copy_new_lines, named_logs, naming_advice, unnamed_logs,
        unread_reason,
    },
    selection::{Search, Selection},
};

/// The shortest interval between two reads of the named files.
const READ_EVERY: Duration = Duration::from_millis(50);
/// The interval is also this many times as long as the last read, which is slow in a container.
const IDLE_FACTOR: u32 = 4;

/// How a backend reaches the files of a node.
#[async_trait]
pub trait FileSource: Send + Sync {
    /// The regular files of `search` that `selection` accepts. A missing path has none.
    async fn find(&self, search: Search, selection: Arc<Selection>) -> io::Result<Vec<FoundFile>>;

    /// Whether the node has ended, for a backend that does not call [`LogFiles::finish`] then.
    fn has_ended(&self) -> bool {
        false
    }

    /// Whether the files outside the data folder are gone, as they are after the end of a pod.
    fn has_only_data(&self) -> bool {
        false
    }
}

/// The log files of one node. All methods are cancel-safe.
#[derive(Debug)]
pub struct LogFiles(Arc<Mutex<Copier>>);

type Locked = OwnedMutexGuard<Copier>;

impl LogFiles {
    /// For the node whose output goes to `log`.
    pub fn new(log: PathBuf, selection: Selection) -> Self {
        Self(Arc::new(Mutex::new(Copier::new(log, selection))))
    }

    /// Changes which files are read.
    pub async fn select(&self, selection: Selection) {
        self.lock().await.selection = Arc::new(selection);
    }

    /// Whether the application names any file.
    pub async fn has_names(&self) -> bool {
        self.lock().await.selection.has_names()
    }

    /// Stops reading until the next start.
    pub async fn close(&self) {
        self.lock().await.is_open = false;
    }

    /// Call before a start. What the files have now was copied before, or is from a snapshot or an earlier run.
    pub async fn skip_existing(&self, source: &dyn FileSource) {
        look(self.lock().await, source, Look::BeforeStart).await;
    }

    /// Call at a start. The files are read from now until the node has ended.
    pub async fn open(&self) {
        let mut copier = self.lock().await;
        copier.is_open = true;
        copier.starts += 1;
    }

    /// Copies the new lines of the named files until this start has ended. Returns at once if none is named.
    pub async fn follow(&self, source: &dyn FileSource) {
        let start = self.lock().await.starts;
        loop {
            let copier = self.lock().await;
            if !copier.is_open || copier.starts != start || !copier.selection.has_names() {
                return;
            }
            let began = Instant::now();
            look(copier, source, Look::Named).await;
            sleep(READ_EVERY.max(began.elapsed() * IDLE_FACTOR)).await;
        }
    }

    /// Copies all that the node has written so far, also an unfinished line.
    pub async fn read(&self, source: &dyn FileSource) {
        look(self.lock().await, source, Look::All).await;
    }

    /// The same after the end of the node, before a fault or a snapshot changes its files.
    pub async fn finish(&self, source: &dyn FileSource) {
        look(self.lock().await, source, Look::Last).await;
    }

    /// The name of each unnamed file, with the end of what the latest start wrote to it.
    pub async fn latest_unnamed(&self) -> Vec<(String, Vec<u8>)> {
        let copier = self.lock().await;
        let texts = spawn_blocking(move || copier.latest_unnamed());
        texts.await.unwrap_or_default()
    }

    /// Runs `work` while no file is being read.
    pub async fn between_reads<T>(&self, work: impl Future<Output = T>) -> T {
        let _copier = self.lock().await;
        work.await
    }

    async fn lock(&self) -> Locked {
        Arc::clone(&self.0).lock_owned().await
    }
}

async fn look(mut copier: Locked, source: &dyn FileSource, look: Look) {
    let mut look = match look {
        Look::BeforeStart => look,
        _ if !copier.is_open => return,
        _ if source.has_ended() => Look::Last,
        _ => look,
    };
    let mut rotated = Vec::new();
    loop {
        let found = find(source, &copier.selection, &rotated, look).await;
        // The search may have missed files that vanished with the node.
        if !matches!(look, Look::BeforeStart | Look::Last) && source.has_ended() {
            look = Look::Last;
            continue;
        }
        let has_only_data = look == Look::Last && source.has_only_data();
        let is_first = rotated.is_empty();
        let copied = spawn_blocking(move || {
            if is_first && let Ok(files) = &found {
                let rotated = copier.searches_for_rotated(files, look);
                if !rotated.is_empty() {
                    return Some((copier, rotated));
                }
            }
            let found = if has_only_data {
                copier.mark_lost_files().and(found)
            } else {
                found
            };
            copier.update(found, look);
            None
        });
        (copier, rotated) = match copied.await {
            Ok(Some(again)) => again,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            _ => return,
        };
    }
}

async fn find(
    source: &dyn FileSource,
    selection: &Arc<Selection>,
    rotated: &[Search],
    look: Look,
) -> io::Result<Vec<FoundFile>> {
    let mut found = Vec::new();
    let mut searches = [selection.searches(), rotated].concat();
    if look != Look::Named {
        searches.extend(selection.searches_for_numbered());
    }
    for search in searches {
        found.extend(source.find(search, Arc::clone(selection)).await?);
    }
    if rotated.is_empty() && selection.has_names() {
        found.retain(|it| selection.names(&it.path) || selection.is_numbered(&it.path));
    }
    found.sort_by(|a, b| a.path.cmp(&b.path));
    found.dedup_by(|a, b| a.path == b.path);
    found.sort_by_key(|file| file.modified);
    Ok(found)
}
