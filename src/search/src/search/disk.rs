//! Notices a disk that fills during a search. A trial cannot report that, since it has no room for its report, and frees its files when it ends.

use std::{pin::pin, time::Duration};

use tokio::time::timeout;
use trellis_bootstrap::is_disk_full;

use crate::{SearchError, error::Extent, trial::Trials};

const CHECKED_EVERY: Duration = Duration::from_millis(50);

/// The disk with the folder of a search.
pub(super) struct Disk<'a> {
    trials: &'a Trials,
    was_full: bool,
}

impl<'a> Disk<'a> {
    pub(super) fn of(trials: &'a Trials) -> Self {
        Self {
            trials,
            was_full: false,
        }
    }

    /// Awaits `work`, and says so if the disk is full meanwhile.
    pub(super) async fn watch<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            let ended = timeout(CHECKED_EVERY, &mut work).await;
            if is_disk_full(&self.trials.folder) {
                self.was_full = true;
                self.trials.say_once(&format!("note: {}", self.problem()));
            }
            if let Ok(result) = ended {
                return result;
            }
        }
    }

    /// Adds the likely cause to the `error` that has ended the search.
    pub(super) fn explain(&self, error: SearchError) -> SearchError {
        if !self.was_full {
            return error;
        }
        SearchError::new(format!("{error}\n{}", self.problem())).affecting(Extent::Series)
    }

    fn problem(&self) -> String {
        format!(
            "the disk of {} has filled up during this search; free space on it, and continue with --resume",
            self.trials.folder.display()
        )
    }
}
