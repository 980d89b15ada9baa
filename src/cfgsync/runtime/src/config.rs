//! The configuration file of a server.
//!
//! It names predefined files. For files that depend on registrations, use [`serve_snapshot_cfgsync`](crate::serve_snapshot_cfgsync).

use std::{
    fs, io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    sync::Arc,
};

use cfgsync_core::{
    BearerToken, BundleConfigSource, CfgsyncServerState, DeploymentSource, NodeArtifactsBundle,
    NodeArtifactsBundleError, NodeConfigSource, UnprotectedError, Version, from_yaml,
};
use serde::Deserialize;
use thiserror::Error;

/// The files, the address and the token of a server.
///
/// As YAML:
///
/// ```yaml
/// port: 4400
/// bind: 0.0.0.0          # 127.0.0.1 by default
/// token_file: token.txt  # or `public: true`; loopback needs neither
/// source:
///   kind: bundle         # or registration
///   bundle_path: bundle.yaml
/// ```
///
/// Relative paths start at the folder of the file. An optional `version` must be 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CfgsyncServerConfig {
    /// The address to listen on; 127.0.0.1 by default.
    pub bind: IpAddr,
    /// The port; 0 lets the system choose one.
    pub port: u16,
    /// The file with the token, if clients must send one.
    pub token_file: Option<PathBuf>,
    /// Whether the files may be served beyond loopback without a token.
    pub public: bool,
    /// The files.
    pub source: CfgsyncServingMode,
}

/// The files of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CfgsyncServingMode {
    /// A bundle; no node waits for other nodes.
    Bundle {
        /// The bundle.
        bundle_path: PathBuf,
    },
    /// A bundle for registered nodes only.
    Registration {
        /// The files, in the form of a bundle.
        artifacts_path: PathBuf,
        /// Whether all nodes must register before any node gets its files.
        wait_for_all: bool,
    },
}

/// Why a configuration is not valid.
#[derive(Debug, Error)]
pub enum ServerConfigError {
    /// A file cannot be read.
    #[error("cannot read {}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The text is not a configuration, or has a newer version.
    #[error("{}{}: {problem}", path.display(), suffix(*position))]
    Malformed {
        /// The file.
        path: PathBuf,
        /// Line and column, both from 1.
        position: Option<(u64, u64)>,
        /// The problem.
        problem: String,
    },
    /// The bundle is not valid.
    #[error("cannot load the files to serve")]
    Bundle(#[from] NodeArtifactsBundleError),
    /// Other machines could read the files without a token.
    #[error("{0}; add `token_file` to the configuration, or `public: true` if no file is secret")]
    Unprotected(UnprotectedError),
    /// The token file is empty.
    #[error("the token file {} is empty; write the token into it", path.display())]
    EmptyToken {
        /// The file.
        path: PathBuf,
    },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ReadConfig {
    #[serde(default, rename = "version")]
    _version: Version,
    port: u16,
    bind: Option<IpAddr>,
    token_file: Option<PathBuf>,
    #[serde(default)]
    public: bool,
    source: ReadSource,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ReadSource {
    kind: Kind,
    bundle_path: Option<PathBuf>,
    artifacts_path: Option<PathBuf>,
    wait_for_all: Option<bool>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Bundle,
    Registration,
}

impl CfgsyncServerConfig {
    /// Reads a configuration from a YAML file.
    ///
    /// # Errors
    /// The file cannot be read or is not a valid configuration.
    pub fn from_file(path: impl AsRef<Path>) -> Result<Self, ServerConfigError> {
        let path = path.as_ref();
        let text = read(path)?;
        let malformed = |position, problem| ServerConfigError::Malformed {
            path: path.to_owned(),
            position,
            problem,
        };
        let options = || serde_saphyr::options! { with_snippet: false };
        let config: ReadConfig = from_yaml(&text, options).map_err(|error| {
            let place = error.location().map(|place| (place.line(), place.column()));
            malformed(place, error.to_string())
        })?;
        let folder = path.parent().unwrap_or(Path::new(""));
        let source = mode(config.source, folder).map_err(|problem| malformed(None, problem))?;
        Ok(Self {
            bind: config.bind.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST)),
            port: config.port,
            token_file: config.token_file.map(|file| folder.join(file)),
            public: config.public,
            source,
        })
    }

    /// The address and port to listen on.
    pub fn address(&self) -> SocketAddr {
        SocketAddr::new(self.bind, self.port)
    }

    /// Reads the token, if there is a token file.
    ///
    /// # Errors
    /// The file cannot be read or is empty.
    pub fn token(&self) -> Result<Option<BearerToken>, ServerConfigError> {
        let Some(path) = &self.token_file else {
            return Ok(None);
        };
        match read(path)?.trim() {
            "" => Err(ServerConfigError::EmptyToken { path: path.clone() }),
            token => Ok(Some(BearerToken::new(token))),
        }
    }

    /// The files with the access to them that this configuration describes.
    pub(crate) fn state(&self) -> Result<CfgsyncServerState, ServerConfigError> {
        let mut state = CfgsyncServerState::new(self.open()?);
        if let Some(token) = self.token()? {
            state = state.with_bearer_token(token);
        }
        if self.public {
            state = state.with_public_files();
        }
        Ok(state)
    }

    /// Reads the files to serve.
    ///
    /// # Errors
    /// The bundle cannot be read or is not valid.
    pub fn open(&self) -> Result<Arc<dyn NodeConfigSource>, ServerConfigError> {
        match &self.source {
            CfgsyncServingMode::Bundle { bundle_path } => {
                let bundle = NodeArtifactsBundle::from_file(bundle_path)?;
                Ok(Arc::new(BundleConfigSource::new(&bundle)))
            }
            CfgsyncServingMode::Registration {
                artifacts_path,
                wait_for_all,
            } => {
                let mut bundle = NodeArtifactsBundle::from_file(artifacts_path)?;
                if *wait_for_all {
                    bundle = bundle.wait_for_all();
                }
                Ok(Arc::new(DeploymentSource::from(bundle)))
            }
        }
    }
}

/// What follows the path of a file in a message.
fn suffix(position: Option<(u64, u64)>) -> String {
    position.map_or_default(|(line, column)| format!(":{line}:{column}"))
}

fn read(path: &Path) -> Result<String, ServerConfigError> {
    fs::read_to_string(path).map_err(|source| ServerConfigError::Unreadable {
        path: path.to_owned(),
        source,
    })
}

/// The serving mode; an error if `source` has keys of another kind.
fn mode(source: ReadSource, folder: &Path) -> Result<CfgsyncServingMode, String> {
    let needs = |kind: &str, field: &str| format!("a source of kind {kind} needs {field}");
    let has_not = |kind: &str, field: &str| format!("a source of kind {kind} has no {field}");
    match source.kind {
        Kind::Bundle if source.artifacts_path.is_some() => Err(has_not("bundle", "artifacts_path")),
        Kind::Bundle if source.wait_for_all.is_some() => Err(has_not("bundle", "wait_for_all")),
        Kind::Bundle => match source.bundle_path {
            Some(path) => Ok(CfgsyncServingMode::Bundle {
                bundle_path: folder.join(path),
            }),
            None => Err(needs("bundle", "bundle_path")),
        },
        Kind::Registration if source.bundle_path.is_some() => {
            Err(has_not("registration", "bundle_path"))
        }
        Kind::Registration => match source.artifacts_path {
            Some(path) => Ok(CfgsyncServingMode::Registration {
                artifacts_path: folder.join(path),
                wait_for_all: source.wait_for_all.unwrap_or(false),
            }),
            None => Err(needs("registration", "artifacts_path")),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str) -> Result<CfgsyncServerConfig, String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("server.yaml");
        fs::write(&path, text).unwrap();
        CfgsyncServerConfig::from_file(&path).map_err(|error| {
            let text = error.to_string();
            text.replace(&folder.path().display().to_string(), "")
        })
    }

    #[test]
    fn the_default_address_is_loopback() {
        let text = "port: 4400\nsource: {kind: bundle, bundle_path: b.yaml}";
        assert_eq!(check(text).unwrap().address().to_string(), "127.0.0.1:4400");
        let open = format!("bind: '::'\n{text}");
        assert_eq!(check(&open).unwrap().address().to_string(), "[::]:4400");
    }

    #[test]
    fn numbers_may_be_in_quotes() {
        let text = "version: '1'\nport: \"4400\"\nsource: {kind: bundle, bundle_path: b.yaml}";
        assert_eq!(check(text).unwrap().address().port(), 4400);
    }

    #[test]
    fn paths_begin_at_the_folder_of_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("server.yaml");
        let text = "port: 1\nsource: {kind: registration, artifacts_path: a/files.yaml}";
        fs::write(&path, text).unwrap();
        let config = CfgsyncServerConfig::from_file(&path).unwrap();
        let CfgsyncServingMode::Registration { artifacts_path, .. } = config.source else {
            panic!("{config:?}");
        };
        assert_eq!(artifacts_path, folder.path().join("a/files.yaml"));
    }

    #[test]
    fn errors_have_their_line() {
        let unknown = check("port: 1\nsuorce: {}\n").unwrap_err();
        assert!(unknown.starts_with("/server.yaml:2:1"), "{unknown}");
        assert!(unknown.contains("suorce"), "{unknown}");
        let port = check("port: many\nsource: {kind: bundle, bundle_path: b}").unwrap_err();
        assert!(port.starts_with("/server.yaml:1:7"), "{port}");
    }

    #[test]
    fn a_kind_has_its_own_path_and_no_other() {
        let missing = check("port: 1\nsource: {kind: bundle}").unwrap_err();
        assert!(missing.contains("needs bundle_path"), "{missing}");
        let other = check("port: 1\nsource: {kind: registration, bundle_path: b}").unwrap_err();
        assert!(other.contains("has no bundle_path"), "{other}");
    }
}
