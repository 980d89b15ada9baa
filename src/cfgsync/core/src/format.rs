//! The version of bundles and server configuration files.

use serde::{Deserialize, de::DeserializeOwned};
use serde_saphyr::{Error, Options, from_str_with_options};

/// The supported version.
const VERSION: u64 = 1;

/// The key `version` of a file. Reading fails for an unsupported version.
#[derive(Debug, Default, Deserialize)]
#[serde(try_from = "u64")]
pub struct Version;

impl TryFrom<u64> for Version {
    type Error = String;

    fn try_from(version: u64) -> Result<Self, String> {
        match version {
            VERSION => Ok(Self),
            0 => Err(format!("version 0 does not exist; expected {VERSION}")),
            _ => Err(format!(
                "the file has version {version}, but this cfgsync reads version {VERSION}; upgrade cfgsync"
            )),
        }
    }
}

/// Reads a file that has a [`Version`].
///
/// # Errors
/// The text is not a `T`. An unsupported version is reported first, because it explains unknown keys.
pub fn from_yaml<T: DeserializeOwned>(text: &str, options: fn() -> Options) -> Result<T, Error> {
    #[derive(Deserialize)]
    struct Header<V> {
        #[serde(rename = "version")]
        _version: V,
    }

    // Templates such as those of Helm put numbers in quotes.
    let options = || {
        let mut options = options();
        options.coerce_quoted_scalars = true;
        options
    };
    from_str_with_options(text, options()).map_err(|error| {
        if from_str_with_options::<Header<u64>>(text, options()).is_err() {
            return error;
        }
        let header = from_str_with_options::<Header<Version>>(text, options());
        header.err().unwrap_or(error)
    })
}
