//! The command with the tools around Cucumber: Messages, the editor extension and GitHub Actions.

mod annotations;
mod editor;
mod messages;

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use test_support::{machine::has, trellis_command::Printed};

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The folder with the scripts of `.ci/cucumber` and their packages.
fn scripts() -> PathBuf {
    let installed = env::var_os("TRELLIS_TEST_CUCUMBER");
    installed.map_or_else(|| repository().join(".ci/cucumber"), PathBuf::from)
}

fn has_cucumber() -> bool {
    let packages = scripts().join("node_modules/@cucumber/query");
    let probe = ["test", "-d", packages.to_str().unwrap()];
    has(&["node", "--version"], "apt-get install npm")
        && has(&probe, "npm ci --prefix .ci/cucumber")
}

fn script(name: &str, arguments: [&Path; 2]) -> Printed {
    let mut node = Command::new("node");
    node.arg(scripts().join(name)).args(arguments);
    node.output().unwrap().into()
}
