//! `trellis schema`: the JSON Schemas of the files that users write.

use std::io::{self, Write as _};

use clap::{Args, ValueEnum};
use schemars::generate::SchemaSettings;
use trellis_apps::AppFile;
use trellis_scenario::ScenarioFile;
use trellis_settings::Settings;

use super::exit::Failure;

/// Prints the JSON Schema of a kind of file, for editors.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// The kind of file
    file: FileKind,
}

/// A kind of TOML file.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(super) enum FileKind {
    /// apps/NAME.toml
    Application,
    /// The file of `trellis run`
    Scenario,
    /// trellis.toml
    Settings,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    Ok(io::stdout().write_all(arguments.file.schema().as_bytes())?)
}

impl FileKind {
    /// Where `trellis init` writes its schema.
    pub(super) fn path(self) -> &'static str {
        match self {
            Self::Application => ".trellis/application.schema.json",
            Self::Scenario => ".trellis/scenario.schema.json",
            Self::Settings => ".trellis/settings.schema.json",
        }
    }

    pub(super) fn schema(self) -> String {
        // The newest draft that all TOML editors read.
        let generator = SchemaSettings::draft07().into_generator();
        let schema = match self {
            Self::Application => AppFile::schema(generator),
            Self::Scenario => generator.into_root_schema_for::<ScenarioFile>(),
            Self::Settings => generator.into_root_schema_for::<Settings>(),
        };
        format!("{:#}\n", schema.as_value())
    }
}
