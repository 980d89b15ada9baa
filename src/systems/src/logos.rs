//! Logos nodes, and nodes with the same interface.

mod application;
mod blend;
mod check;
mod costs;
mod driver;
mod eras;
mod generated;
pub(crate) mod genesis;
mod keys;
mod mantle;
mod multiaddress;
mod pace;
mod port;
mod poseidon;
mod prices;
mod program;
mod release;
pub mod rpc;
mod time_server;
mod wallets;

use std::{
    env,
    path::{Path, PathBuf},
};

use trellis_apps::{AppFile, FileApp};
use trellis_sessions::{Program, ScenarioApp};
use trellis_settings::{TomlError, read_text};

use crate::node_program;

pub use application::{LogosApp, LogosError};
pub use port::LogosPort;

/// The variable with the path of the file for the application `logos`.
pub const VARIABLE: &str = "TRELLIS_LOGOS_NODE";

pub(crate) const FILE: &str = include_str!("../apps/logos.toml");
/// Stands in for the deployment file of a release.
const REHEARSAL_DEPLOYMENT: &str = include_str!("logos/rehearsal.yaml");
pub(crate) const REHEARSAL: &str = "logos-rehearsal";

/// The application `logos-rehearsal`: the file for real nodes, with the devchain node at `program` in their place.
///
/// # Panics
/// Never: the shipped file is valid.
pub fn rehearsal(program: impl Into<PathBuf>) -> LogosApp {
    let run_as = format!(
        "env = {{ {} = \"devchain\" }}\nports =",
        node_program::RUN_AS
    );
    let deployment = format!("'''\n{REHEARSAL_DEPLOYMENT}'''");
    let text = FILE
        .replace("ports =", &run_as)
        .replace("\"3000/udp\"", "3000")
        .replace("\"logos-deployment.yaml\"", &deployment);
    let mut file = AppFile::parse(REHEARSAL.as_ref(), &text).expect("the shipped file is valid");
    file.program = Some(program.into());
    file.install = Some(node_program::INSTALL.to_owned());
    LogosApp::new(file)
}

pub(crate) fn shipped_rehearsal() -> ScenarioApp {
    rehearsal(node_program::program()).file_app().clone().into()
}

pub(crate) fn bind(app: ScenarioApp, file: &FileApp) -> ScenarioApp {
    let logos = LogosApp::of(file.clone());
    app.run_by(logos.clone()).with_chain(LogosPort::new(logos))
}

/// The application `logos`. Without a file in [`VARIABLE`], only running nodes can be used.
pub(crate) fn from_environment() -> Result<ScenarioApp, TomlError> {
    let name = "logos".parse().expect("it is a valid name");
    let Some(path) = env::var_os(VARIABLE).filter(|path| !path.is_empty()) else {
        let file = FileApp::without_file(name);
        let install = format!(
            "describe it with `trellis init logos`, or set {VARIABLE} to its application file"
        );
        return Ok(bind(file.clone().into(), &file).needs(Program::named("a Logos node", install)));
    };
    let logos = load(path.as_ref())?;
    let app = ScenarioApp::from(logos.file_app().clone());
    Ok(app.run_by(logos.clone()).with_chain(LogosPort::new(logos)))
}

/// The application `logos` of a file that [`VARIABLE`] names.
fn load(path: &Path) -> Result<LogosApp, TomlError> {
    let mut file = AppFile::parse(path, &read_text(path)?)?;
    file.name = "logos".parse().expect("it is a valid name");
    file.install
        .get_or_insert_with(|| format!("see the file in {VARIABLE}"));
    Ok(LogosApp::new(file))
}
