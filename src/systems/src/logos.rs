//! Logos nodes, and nodes with the same interface.

mod application;
mod port;

use std::env;

use trellis_apps::{AppFile, FileApp};
use trellis_sessions::{Program, ScenarioApp};
use trellis_settings::TomlError;

pub use application::{LogosApp, LogosError};
pub use port::LogosPort;

/// The variable with the path of the file for the application `logos`.
pub const VARIABLE: &str = "TRELLIS_LOGOS_NODE";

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
    let mut file = AppFile::load(path.as_ref())?;
    file.name = name;
    file.install
        .get_or_insert_with(|| format!("see the file in {VARIABLE}"));
    let file = FileApp::new(file);
    Ok(bind(file.clone().into(), &file))
}
