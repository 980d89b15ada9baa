//! The command: runs a node, or sends requests to a running node.

mod client;
mod run;

use std::{
    collections::BTreeMap,
    env,
    error::Error,
    io::{self, Write as _},
    path::PathBuf,
    process::ExitCode,
};

use clap::{Parser, Subcommand};
use readable::in_one_line;
use tracing_subscriber::EnvFilter;

use self::client::{Request, Target};
use crate::{
    manifest::ProjectionManifest,
    settings::{LogFormat, Settings},
};

/// Folds events of a JetStream stream into durable views.
#[derive(Parser)]
#[command(name = "projection", version)]
struct Arguments {
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run a node until it receives SIGTERM or SIGINT.
    Run(SettingsArguments),
    /// Check settings and manifest, and start nothing.
    Check(SettingsArguments),
    #[command(flatten)]
    Request(Request),
}

#[derive(clap::Args)]
struct SettingsArguments {
    /// The settings, as .yaml, .toml or .json. `PROJECTION_...` variables override them.
    #[arg(long, env = "PROJECTION_SETTINGS")]
    settings: Option<PathBuf>,
}

/// The result of a command.
type Outcome = Result<ExitCode, Box<dyn Error>>;

/// Runs the command line of the process.
pub async fn main() -> ExitCode {
    let Arguments { target, command } = Arguments::parse();
    let outcome = match command {
        Command::Run(configured) => configured.run().await,
        Command::Check(configured) => configured.check(),
        Command::Request(request) => request.run(&target).await,
    };
    outcome.unwrap_or_else(|error| {
        // The output may be closed.
        let _ = writeln!(io::stderr(), "projection: {}", in_one_line(&*error));
        ExitCode::FAILURE
    })
}

impl SettingsArguments {
    fn load(&self) -> Result<(Settings, ProjectionManifest), Box<dyn Error>> {
        let variables: BTreeMap<String, String> = env::vars().collect();
        let settings = Settings::load(self.settings.as_deref(), &variables)?;
        let manifest = ProjectionManifest::load(&settings.manifest)?;
        Ok((settings, manifest))
    }

    async fn run(self) -> Outcome {
        let (settings, manifest) = self.load()?;
        log(settings.log_format);
        run::run(&settings, manifest).await
    }

    fn check(self) -> Outcome {
        let (_, manifest) = self.load()?;
        let projections = manifest.projections().iter();
        let names: Vec<_> = projections.map(|of| of.table.view_type.as_str()).collect();
        let names = names.join(", ");
        writeln!(io::stdout(), "settings and manifest are valid: {names}")?;
        Ok(ExitCode::SUCCESS)
    }
}

/// Writes the log to standard error. `RUST_LOG` sets its level.
fn log(format: LogFormat) {
    let filter = EnvFilter::try_from_default_env();
    let filter = filter.unwrap_or_else(|_| EnvFilter::new("info,async_nats=warn"));
    let log = tracing_subscriber::fmt()
        // It would panic where standard error is closed.
        .log_internal_errors(false)
        .with_env_filter(filter)
        .with_writer(io::stderr);
    match format {
        LogFormat::Text => log.init(),
        LogFormat::Json => log.json().flatten_event(true).with_span_list(false).init(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_arguments_are_consistent() {
        <Arguments as clap::CommandFactory>::command().debug_assert();
    }
}
