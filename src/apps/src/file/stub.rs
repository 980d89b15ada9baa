//! The file of the application `stub`, which `needs` and `extends` can name without a file of its own.

use std::path::Path;

use reqwest::header::HeaderMap;
use trellis_settings::{TomlError, read_text};
use url::form_urlencoded;

use super::AppFile;

/// The name of the application, and of its binding.
pub(super) const STUB: &str = "stub";

/// The header in which a stub reports the headers of a request that it has received, encoded like a form.
pub const RECEIVED_HEADERS: &str = "trellis-received";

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

/// Replaces the `headers` of a stub's report with those that it reports, so that steps read and mask them like any others.
pub(crate) fn unpack_headers(headers: &mut HeaderMap) {
    if let Some(packed) = headers.remove(RECEIVED_HEADERS) {
        *headers = form_urlencoded::parse(packed.as_bytes())
            .filter_map(|(name, value)| {
                Some((name.parse().ok()?, value.as_bytes().try_into().ok()?))
            })
            .collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_received_header_may_have_any_letters() {
        let mut headers = HeaderMap::new();
        headers.insert(RECEIVED_HEADERS, "x-name=Zo%C3%AB".parse().unwrap());
        unpack_headers(&mut headers);
        assert_eq!(headers["x-name"].as_bytes(), "Zoë".as_bytes());
    }
}
