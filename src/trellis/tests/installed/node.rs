//! The npm packages and scripts of `.ci/node`.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use test_support::machine::has;

pub(crate) fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The folder in which they are installed.
pub(crate) fn folder() -> PathBuf {
    let installed = env::var_os("TRELLIS_TEST_NODE");
    installed.map_or_else(|| repository().join(".ci/node"), PathBuf::from)
}

pub(crate) fn is_installed() -> bool {
    let packages = folder().join("node_modules/@cucumber/query");
    let probe = ["test", "-d", packages.to_str().unwrap()];
    has(&["node", "--version"], "install Node.js 26") && has(&probe, "npm ci --prefix .ci/node")
}

/// Runs the script `file`, which can import the packages.
pub(crate) fn command(file: &Path) -> Command {
    let mut node = Command::new("node");
    node.arg(file)
        .env("NODE_PATH", folder().join("node_modules"));
    node
}
