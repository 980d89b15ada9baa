//! Why a command failed, and its exit code.

use std::{error::Error, io::Write as _, process::ExitCode};

use trellis_bootstrap::in_one_line;
use trellis_sessions::FindError;
use trellis_settings::{RunSettings, TomlError};
use trellis_up::{ClientError, SpecError};

pub(crate) const FAILED: u8 = 1;
pub(crate) const USAGE: u8 = 2;
/// There is no such cluster, or no such run.
pub(crate) const NOT_FOUND: u8 = 3;
/// There are no peers whose chain could be followed.
pub(crate) const NO_TARGET: u8 = 3;
/// A node is on another network than the peers.
pub(crate) const OTHER_NETWORK: u8 = 4;
/// The shell convention for Ctrl-C.
pub(crate) const INTERRUPTED: u8 = 130;

/// Why a command failed. `?` converts any error into it.
#[derive(Debug)]
pub(crate) struct Failure {
    code: u8,
    text: String,
}

impl Failure {
    pub(crate) fn new(code: u8, text: impl Into<String>) -> Self {
        Self {
            code,
            text: readable::text(&text.into()).into_owned(),
        }
    }

    /// An invalid option or file.
    pub(crate) fn usage(text: impl Into<String>) -> Self {
        Self::new(USAGE, text)
    }

    /// Gives the failure the exit code of an invalid option or file.
    pub(crate) fn into_usage(self) -> Self {
        Self {
            code: USAGE,
            ..self
        }
    }

    /// An invalid TOML file. Its colors are control sequences, which must not be escaped.
    fn toml(error: &TomlError, colored: bool) -> Self {
        let plain = error.render(false);
        // Control characters that come from the file must be escaped, so such an error has no colors.
        if !colored || readable::text(&plain) != plain {
            return Self::usage(plain.trim_end());
        }
        Self {
            code: USAGE,
            text: error.render(true).trim_end().to_owned(),
        }
    }

    /// Prints the reason and returns the exit code.
    pub(crate) fn exit(self) -> ExitCode {
        let _ = writeln!(std::io::stderr(), "{}", super::console::shown(&self.text));
        self.code.into()
    }
}

impl<E: Error + 'static> From<E> for Failure {
    fn from(error: E) -> Self {
        let error: &(dyn Error + 'static) = &error;
        let toml = match error.downcast_ref() {
            Some(SpecError::Toml(toml)) => Some(toml),
            _ if let Some(FindError::File(toml)) = error.downcast_ref() => Some(toml),
            _ => error.downcast_ref::<TomlError>(),
        };
        if let Some(toml) = toml {
            let settings = RunSettings::from_environment().unwrap_or_default();
            return Self::toml(toml, settings.is_colored());
        }
        let code = match error.downcast_ref() {
            Some(ClientError::NotUp { .. } | ClientError::Killed { .. }) => NOT_FOUND,
            Some(ClientError::Ambiguous { .. } | ClientError::OfOtherProjects { .. }) => USAGE,
            _ if error.is::<SpecError>()
                || error.is::<FindError>()
                || error.is::<clap::Error>() =>
            {
                USAGE
            }
            _ => FAILED,
        };
        Self::new(code, in_one_line(error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colors_of_a_toml_error_are_kept_and_controls_from_its_file_are_escaped() {
        let shown = |message| {
            let error = TomlError::at("a.toml".as_ref(), "a = 1", 0..1, message);
            Failure::toml(&error, true).text
        };
        assert!(shown("unknown key a").contains('\u{1b}'));
        assert!(!shown("unknown key \u{1b}[2J").contains('\u{1b}'));
    }
}
