//! Keeps `junit.xml` and `cucumber.json` up to date during the run. Files are replaced atomically, so they are always complete.

use std::{
    io,
    path::{Path, PathBuf},
    time::Instant,
};

use thiserror::Error;

use crate::{RecordedEvent, Totals, cucumber_json, junit, results::RunResults};

/// Saving takes at most 1/20 of the time of the run.
const SHARE: u32 = 20;

/// A report that could not be written.
#[derive(Debug, Error)]
#[error("cannot write {}", path.display())]
pub struct ReportError {
    /// The report.
    pub path: PathBuf,
    /// The reason.
    #[source]
    pub source: io::Error,
}

/// The reports of a run, made from its events.
#[derive(Debug)]
pub struct Reports {
    folder: PathBuf,
    results: RunResults,
    changed: bool,
    /// The earliest time for the next save.
    next_save: Instant,
}

impl Reports {
    /// Reports in `folder`.
    pub fn new(folder: impl Into<PathBuf>) -> Self {
        Self {
            folder: folder.into(),
            results: RunResults::default(),
            changed: false,
            next_save: Instant::now(),
        }
    }

    /// Applies the next event of the run.
    pub fn apply(&mut self, event: RecordedEvent) {
        self.changed |= self.results.apply(event);
    }

    /// The number of scenarios by status.
    pub fn totals(&self) -> Totals {
        self.results.totals()
    }

    /// When [`Self::save`] is due; none if nothing has changed.
    pub fn due(&self) -> Option<Instant> {
        self.changed.then_some(self.next_save)
    }

    /// Writes both files.
    ///
    /// # Errors
    /// The first file that cannot be written; its old version is kept.
    pub fn save(&mut self) -> Result<(), ReportError> {
        let began = Instant::now();
        self.changed = false;
        let reports = [
            ("junit.xml", junit::document(&self.results)),
            ("cucumber.json", cucumber_json::document(&self.results)),
        ];
        let mut reports = reports.iter();
        let saved = reports.try_for_each(|(name, text)| replace(&self.folder.join(name), text));
        self.next_save = Instant::now() + began.elapsed() * (SHARE - 1);
        saved
    }
}

/// Replaces a file atomically, so that readers always find a complete one.
pub(crate) fn replace(path: &Path, text: &str) -> Result<(), ReportError> {
    trellis_os::replace_file(path, text).map_err(|source| ReportError {
        path: path.to_owned(),
        source,
    })
}

#[cfg(test)]
mod tests;
