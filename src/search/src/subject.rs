//! Finds out which scenario and application a search is about, so that it continues no table of others.

use std::{fs, path::PathBuf};

use serde::Deserialize;
use sha2::{Digest as _, Sha256};

use crate::{
    SearchError,
    scenario::Template,
    table::{Fingerprint, Subject},
};

/// The line of JSON with which the dry run of a trial names its application.
#[derive(Deserialize)]
struct Chosen {
    application: String,
    files: Vec<PathBuf>,
}

impl Subject {
    /// `checked` is the output of a dry run.
    pub(crate) fn of(
        template: &Template,
        checked: &str,
        has_crash_points: bool,
    ) -> Result<Self, SearchError> {
        let chosen = checked
            .lines()
            .find_map(|line| serde_json::from_str::<Chosen>(line).ok());
        let chosen = chosen.ok_or_else(|| {
            SearchError::new(format!(
                "`trellis test` would not run the scenario:\n{}",
                checked.trim_end()
            ))
        })?;
        let files: Vec<Vec<u8>> = chosen
            .files
            .iter()
            .map(fs::read)
            .collect::<Result<_, _>>()?;
        Ok(Self {
            has_crash_points,
            scenario: fingerprint(template.name.clone(), template.steps().as_bytes()),
            application: fingerprint(chosen.application, &files.concat()),
        })
    }
}

fn fingerprint(name: String, content: &[u8]) -> Fingerprint {
    let sha256 = format!("{:x}", Sha256::digest(content));
    Fingerprint { name, sha256 }
}

/// A hash that is the same on each machine and in each release.
pub(crate) fn stable_hash(text: &str) -> u64 {
    let digest = Sha256::digest(text);
    u64::from_be_bytes(*digest.first_chunk().expect("it has 32 bytes"))
}
