//! devchain: a small chain with the interface of Logos nodes, and with wallets whose keys are known.

pub(crate) mod faucet;
pub(crate) mod wallets;

use std::path::PathBuf;

use trellis_apps::{AppFile, FileApp};
use trellis_sessions::ScenarioApp;

use crate::{
    logos::{LogosApp, LogosPort},
    node_program,
};

pub(crate) const FILE: &str = include_str!("../apps/devchain.toml");

/// devchain as the application `name`, run by the node program at `program`.
///
/// # Panics
/// `name` is not a valid application name.
pub fn application(name: &str, program: impl Into<PathBuf>) -> LogosApp {
    let mut file =
        AppFile::parse(name.as_ref(), FILE).expect("the name and the shipped file are valid");
    file.program = Some(program.into());
    LogosApp::new(file)
}

pub(crate) fn bind(mut app: ScenarioApp, file: &FileApp) -> ScenarioApp {
    let mut file = AppFile::clone(file.file());
    if file.program == Some(node_program::COMMAND.into()) && file.image.is_none() {
        file.program = Some(node_program::program());
    }
    let devchain = LogosApp::of(app.file.insert(FileApp::new(file)).clone());
    app.run_by(devchain.clone())
        .with_chain(LogosPort::devchain(devchain))
}
