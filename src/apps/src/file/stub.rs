//! The file of the application `stub`, which `needs` and `extends` can name without a file of its own.

use std::path::Path;

use trellis_settings::{TomlError, read_text};

use super::AppFile;

/// The name of the application, and of its binding.
pub(super) const STUB: &str = "stub";

/// The text of an application file, or of the stub for the bare path `stub`.
pub(super) fn text_of(file: &Path) -> Result<String, TomlError> {
    if file == Path::new(STUB) {
        return Ok(include_str!("stub.toml").to_owned());
    }
    read_text(file)
}

impl AppFile {
    /// Whether its nodes are stubs.
    #[doc(hidden)]
    pub fn is_stub(&self) -> bool {
        self.binding().is_some_and(|it| it.name() == STUB)
    }
}
