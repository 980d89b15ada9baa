//! The optional key `version` of settings and manifests.

use serde_json::Value;

/// The newest version that this program reads, and that of a file without the key.
const VERSION: u64 = 1;

/// Checks the value of the key. Call it first: a newer file may have unknown keys.
pub(crate) fn check_version(version: Option<&Value>) -> Result<(), String> {
    let Some(version) = version else {
        return Ok(());
    };
    match version.as_u64() {
        Some(1..=VERSION) => Ok(()),
        Some(newer) if newer > VERSION => Err(format!(
            "the file has version {newer}, and this program reads up to version {VERSION}; upgrade projection"
        )),
        _ => Err(format!("invalid version {version}; expected {VERSION}")),
    }
}
