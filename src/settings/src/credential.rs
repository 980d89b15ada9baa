//! Credentials: a file names the variable or the file that contains the secret, never the secret itself.
//!
//! A secret is read when its node is used, so that users with different secrets can share one file.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use schemars::JsonSchema;
use serde::Deserialize;
use thiserror::Error;
use trellis_domain::{Credential, Secret};

/// Looks up an environment variable. Outside of tests it is [`process_variable`].
pub type Variables = fn(&str) -> Option<String>;

/// An environment variable of this process.
pub fn process_variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// The location of the credential for a node or a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "snake_case")]
pub enum CredentialSource {
    /// HTTP basic authentication.
    Basic {
        /// The user.
        user: String,
        /// The variable with the password.
        password_env: Option<String>,
        /// The file with the password.
        password_file: Option<PathBuf>,
    },
    /// A bearer token.
    Bearer {
        /// The variable with the token.
        token_env: Option<String>,
        /// The file with the token.
        token_file: Option<PathBuf>,
    },
}

/// Why a credential cannot be read. It shows no secrets.
#[derive(Debug, Error)]
pub enum CredentialError {
    /// Neither a variable nor a file, or both.
    #[error("set {kind}_env = \"VARIABLE\" or {kind}_file = \"path\" for the {kind}")]
    NoSource {
        /// `password` or `token`.
        kind: &'static str,
    },
    /// The variable is not set, or empty.
    #[error("the variable {variable} with the {kind} is not set")]
    NotSet {
        /// `password` or `token`.
        kind: &'static str,
        /// The name of the variable.
        variable: String,
    },
    /// The file cannot be read, or is empty.
    #[error("cannot read the {kind} in {}", file.display())]
    Unreadable {
        /// `password` or `token`.
        kind: &'static str,
        /// The file.
        file: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

impl CredentialSource {
    /// Reads the credential. Relative paths begin at `folder`.
    ///
    /// # Errors
    /// The variable or the file is missing or empty.
    pub fn read(&self, folder: &Path, variables: Variables) -> Result<Credential, CredentialError> {
        let read = |kind, variable: &Option<String>, file: &Option<PathBuf>| match (variable, file)
        {
            (Some(name), None) if is_variable_name(name) => {
                let value = variables(name).filter(|value| !value.is_empty());
                value
                    .map(Secret::from)
                    .ok_or_else(|| CredentialError::NotSet {
                        kind,
                        variable: name.clone(),
                    })
            }
            (None, Some(file)) => {
                let file = folder.join(file);
                read_secret(&file).map_err(|source| CredentialError::Unreadable {
                    kind,
                    file,
                    source,
                })
            }
            _ => Err(CredentialError::NoSource { kind }),
        };
        Ok(match self {
            Self::Basic {
                user,
                password_env,
                password_file,
            } => Credential::Basic {
                user: user.clone(),
                password: read("password", password_env, password_file)?.concealed(),
            },
            Self::Bearer {
                token_env,
                token_file,
            } => Credential::Bearer(read("token", token_env, token_file)?.concealed()),
        })
    }
}

/// The content of a file without line breaks at its end.
fn read_secret(file: &Path) -> io::Result<Secret> {
    let text = fs::read_to_string(file)?;
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(io::Error::other("the file is empty")),
        secret => Ok(secret.to_owned().into()),
    }
}

/// Whether `text` can name a variable. Errors show variable names, so a secret that was entered by mistake must not pass for one.
pub(crate) fn is_variable_name(text: &str) -> bool {
    let mut characters = text.chars();
    !text.is_empty() && characters.all(|c| c.is_ascii_alphanumeric() || c == '_')
}
