//! Checks the format versions of a run folder and of its events.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader},
    path::Path,
};

use serde_json::Value;

use crate::{EVENTS_VERSION, event_log::FILE, folder::MARKER};

/// The layout of a run folder. Its marker file is empty in version 1; later ones write their number into it.
const FOLDER_VERSION: u64 = 1;

/// The version of events whose `run_started` has none.
pub(crate) fn unmarked() -> u32 {
    1
}

/// Refuses a run folder whose marker file has a later version. A copy without that file is accepted.
pub(crate) fn check_folder(folder: &Path) -> io::Result<()> {
    let marker = fs::read_to_string(folder.join(MARKER)).unwrap_or_default();
    let marker = marker.lines().next().unwrap_or_default().trim();
    if marker.is_empty() || marker.parse().is_ok_and(|it: u64| it <= FOLDER_VERSION) {
        return Ok(());
    }
    let subject = format!("the run folder ({MARKER})");
    Err(newer(&subject, &readable::line(marker), FOLDER_VERSION))
}

/// Refuses the first line of an event log if it has a later version, whatever its other fields are.
pub(crate) fn check_first_event(line: &[u8]) -> io::Result<()> {
    let event: Value = serde_json::from_slice(line).unwrap_or_default();
    let known = u64::from(EVENTS_VERSION);
    match event["version"].as_u64() {
        Some(found) if found > known => Err(newer("the event log", &found.to_string(), known)),
        _ => Ok(()),
    }
}

/// Whether a later release wrote the run folder or its events.
pub(crate) fn is_newer(folder: &Path) -> bool {
    let mut line = Vec::new();
    if let Ok(events) = File::open(folder.join(FILE)) {
        // An unreadable log has no version.
        let _ = BufReader::new(events).read_until(b'\n', &mut line);
    }
    check_folder(folder).is_err() || check_first_event(&line).is_err()
}

fn newer(subject: &str, found: &str, known: u64) -> io::Error {
    let text = format!(
        "{subject} has format version {found}, but this program reads up to version {known}; upgrade Trellis"
    );
    io::Error::new(io::ErrorKind::Unsupported, text)
}
