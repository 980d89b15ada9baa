//! The `[tls]` table, and `tls` in templates.

use std::{fmt, path::Path};

use minijinja::Value;
use node_http::{PrivateTls, TlsConfig};
use trellis_bootstrap::DynError;

use crate::file::variables::table;

/// The folder with the certificates, among the files of a node.
pub(crate) const FOLDER: &str = "tls";
/// The members of `tls` in templates; each is also the name of a file.
pub(crate) const MEMBERS: [&str; 3] = ["ca", "cert", "key"];

/// Where the certificates of an application come from.
#[derive(Debug, Clone)]
pub(crate) enum TlsSource {
    Generated,
    Given {
        authority: String,
        server_name: Option<String>,
        node: Option<Identity>,
        client: Option<Identity>,
    },
}

/// A certificate with its private key, in PEM.
#[derive(Clone)]
pub(crate) struct Identity {
    pub(crate) cert: String,
    pub(crate) key: String,
}

impl Identity {
    /// Conceals `key`, since a node may log it.
    pub(crate) fn new(cert: String, key: String) -> Self {
        trellis_requests::conceal_keys(&key);
        Self { cert, key }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").finish_non_exhaustive()
    }
}

/// `tls` in templates, for the files in `folder`.
pub(crate) fn paths(folder: &Path) -> Value {
    let path = |name| folder.join(format!("{name}.pem")).display().to_string();
    table(MEMBERS.map(|name| (name, path(name).into())))
}

pub(crate) fn client_config(
    authority: &str,
    server_name: Option<&str>,
    client: Option<&Identity>,
) -> Result<TlsConfig, DynError> {
    let identity = client.map(|it| (it.cert.as_str(), it.key.as_str()));
    let mut tls = PrivateTls::new(authority, identity);
    tls.server_name = server_name;
    Ok(tls.config()?)
}
