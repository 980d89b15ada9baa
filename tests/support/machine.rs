//! Programs and services that tests need. A test is skipped without them, and fails in CI.

use std::{env, ffi::OsString, process::Command};

use trellis_network::{LocalNetwork, Namespaces};

use crate::skip::skip;

/// Whether the calling test is to run: one that `.ci/owners` gives to a part of `.ci/full` needs `TRELLIS_TEST_FULL`.
pub fn is_selected() -> bool {
    crate::skip::is_selected()
}

/// Whether the command line `probe` succeeds, and the calling test [is selected](is_selected).
///
/// # Panics
/// It fails in CI.
pub fn has(probe: &[&str], install: &str) -> bool {
    let output = Command::new(probe[0]).args(&probe[1..]).output();
    let succeeds = output.is_ok_and(|output| output.status.success());
    if !succeeds {
        skip(&format!("`{}` fails; try: {install}", probe.join(" ")));
    }
    succeeds && is_selected()
}

/// The arguments of this program for a harness. Outside CI, it skips scenarios whose program is missing.
pub fn harness_arguments() -> Vec<OsString> {
    let mut arguments: Vec<OsString> = env::args_os().collect();
    if env::var_os("CI").is_none() {
        arguments.insert(1, "--missing=skip".into());
    }
    arguments
}

/// Whether the search path has the program `name`.
pub(crate) fn is_on_path(name: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|folder| folder.join(name).is_file())
}

/// Whether a Docker engine runs.
pub fn has_docker() -> bool {
    has(&["docker", "info"], "apt-get install docker.io")
}

/// Whether etcd is installed.
pub fn has_etcd() -> bool {
    has(&["etcd", "--version"], "apt-get install etcd-server")
}

/// Whether nodes can have the namespaces of network and disk faults.
///
/// # Panics
/// They cannot, in CI.
pub fn has_namespaces() -> bool {
    let node = "TRIAL".parse().expect("it is a node name");
    let created = Namespaces::create().and_then(|it| LocalNetwork::create(&it)?.add(&node));
    if let Err(error) = &created {
        skip(&format!("{error}; try: {}", Namespaces::REMEDY));
    }
    created.is_ok()
}

/// Lists a test of a program with its own `main` as skipped, by the argument that selects it.
pub fn list_as_skipped(test: &str) {
    crate::skip::list_as_skipped(test);
}
