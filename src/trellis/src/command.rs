//! The `trellis` command: manages clusters, shows the history of runs, removes leftovers of killed runs, and checks whether nodes follow a public chain.
//!
//! A test crate can have its own binary, which registers applications written in Rust and calls [`Trellis::main`].

mod check_history;
mod clean;
mod cluster;
mod console;
mod exit;
mod explore;
mod help;
mod history;
mod init;
#[cfg(feature = "kubernetes")]
mod inside;
mod network;
mod node;
mod run;
mod schema;
mod signals;
mod steps;
mod sync_check;
mod test;
mod up;

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    process::ExitCode,
    sync::Arc,
};

use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use readable::joined;
use trellis_bootstrap::{Deployer, raise_open_files};
use trellis_domain::ClusterName;
use trellis_sessions::{AppRegistry, AppSource, ScenarioApp};
use trellis_settings::{RunSettings, Settings, ignore_empty_variables};
use trellis_up::{ClientError, ClusterClient};

use exit::Failure;

use crate::backends::{DEPLOYERS, MakeDeployer};

/// The default folder for the folders of runs.
pub(crate) const OUT: &str = "target/trellis";

/// Tests clusters of real nodes with Gherkin features.
///
/// Exit code: 0 done, 1 failed, 2 invalid arguments or file, 3 no such cluster is up or there is no such run, 130 interrupted.
#[derive(Debug, Parser)]
#[command(
    name = "trellis",
    version,
    arg_required_else_help = true,
    disable_help_subcommand = true,
    verbatim_doc_comment,
    after_help = "`trellis help COMMAND` explains a command and its options."
)]
struct Arguments {
    #[command(flatten)]
    state: StateArguments,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Init(init::Arguments),
    Steps(steps::Arguments),
    Test(test::Arguments),
    Explore(trellis_search::Arguments),
    CrashTest(trellis_search::CrashTest),
    Run(run::Arguments),
    CheckHistory(check_history::Arguments),
    History(history::Arguments),
    Up(up::Arguments),
    Clean(clean::Arguments),
    Status(cluster::StatusArguments),
    Logs(node::LogsArguments),
    /// Starts a stopped node with its data, and waits until it is ready.
    Start(node::NodeArguments),
    Stop(node::StopArguments),
    Restart(node::RestartArguments),
    Network(network::Arguments),
    /// Ends a cluster, and removes its nodes and their files.
    ///
    /// Borrowed nodes are not affected.
    /// If the supervisor of the cluster was killed, this removes its leftovers.
    Down(ClusterArguments),
    SyncCheck(sync_check::Arguments),
    Schema(schema::Arguments),
    Completions(help::CompletionsArguments),
    Help(help::Arguments),
}

#[derive(Debug, Args)]
struct StateArguments {
    /// Folder with the run ledgers [default: as in trellis.toml, else in the user's state folder]
    #[arg(long, env = "TRELLIS_STATE", value_name = "DIR", global = true)]
    state: Option<PathBuf>,
    /// Settings file [default: the nearest trellis.toml in this folder and those above it]
    #[arg(long, env = "TRELLIS_CONFIG", value_name = "FILE", global = true)]
    config: Option<PathBuf>,
}

impl StateArguments {
    /// The settings of the environment and the file.
    fn settings(&self) -> Result<RunSettings, Failure> {
        let settings = Settings::load(self.config.as_deref(), Path::new("."))?;
        let mut settings = RunSettings::from_environment()?.or(settings.run);
        settings.state = self.state.clone().or(settings.state);
        Ok(settings)
    }

    /// These options, for another call of the command.
    fn to_arguments(&self) -> Vec<OsString> {
        let paths = [("--state", &self.state), ("--config", &self.config)];
        let given = paths
            .into_iter()
            .filter_map(|(option, path)| Some((option, path.as_ref()?)));
        given
            .flat_map(|(option, path)| [option.into(), path.into()])
            .collect()
    }

    /// The state folder. With `--state` no settings are read, so that `trellis clean` works despite an invalid file.
    fn folder(&self) -> Result<PathBuf, Failure> {
        match &self.state {
            Some(folder) => Ok(folder.clone()),
            None => Ok(self.settings()?.state_folder()),
        }
    }
}

#[derive(Debug, Args)]
struct ClusterArguments {
    /// Name of the cluster; needed if several are up, or if it is that of another project
    #[arg(short, long, value_name = "NAME", global = true)]
    cluster: Option<ClusterName>,
}

impl ClusterArguments {
    fn client(&self, state: &Path) -> Result<ClusterClient, ClientError> {
        ClusterClient::find(state, self.cluster.as_ref(), "trellis")
    }
}

/// The command, with the applications of a composition root.
#[must_use]
#[derive(Default)]
pub struct Trellis {
    apps: Vec<ScenarioApp>,
    registry: AppRegistry,
    deployers: Vec<(&'static str, MakeDeployer)>,
}

impl Trellis {
    /// A command with the shipped applications and backends.
    pub fn new() -> Self {
        Self::default()
    }

    /// Registers an application, with its ports, for all subcommands. The first is the default.
    pub fn app(mut self, app: impl Into<ScenarioApp>) -> Self {
        self.apps.push(app.into());
        self
    }

    /// Adds the applications and bindings of a registry.
    pub fn applications(mut self, registry: AppRegistry) -> Self {
        self.registry.merge(registry);
        self
    }

    /// Adds a backend for `--on`. `name` must be its [`Deployer::name`], by which `trellis clean` finds it.
    pub fn backend(
        mut self,
        name: &'static str,
        make: fn(&RunSettings) -> Arc<dyn Deployer>,
    ) -> Self {
        self.deployers.push((name, make));
        self
    }

    /// Runs the command with the arguments of this process.
    pub fn main(self) -> ExitCode {
        trellis_systems::serve_as_node();
        trellis_search::end_with_search();
        raise_open_files();
        console::mask_panics();
        let matches = ignore_empty_variables(help::with_groups(Arguments::command())).get_matches();
        let arguments = Arguments::from_arg_matches(&matches);
        let Arguments { state, command } = arguments.unwrap_or_else(|error| error.exit());
        let done = match command {
            Command::Init(arguments) => init::run(self, &arguments),
            Command::Schema(arguments) => schema::run(&arguments),
            Command::Help(arguments) => help::run(&arguments),
            Command::Completions(arguments) => help::completions(&arguments),
            Command::Steps(arguments) => return test::run(self, &state, arguments.into()),
            Command::Test(arguments) => return test::run(self, &state, arguments),
            Command::Explore(arguments) => explore::run(&state, async |it| {
                trellis_search::explore(&arguments, it).await
            }),
            Command::CrashTest(test) => explore::run(&state, async |it| {
                trellis_search::crash_test(&test, it).await
            }),
            Command::CheckHistory(arguments) => check_history::run(&arguments),
            Command::Run(arguments) => run::run(&self, &state, &arguments),
            Command::Up(arguments) => up::run(&self, &state, &arguments),
            Command::Down(arguments) => cluster::down(&self, &state, &arguments),
            Command::Status(arguments) => cluster::status(&state, &arguments),
            Command::Logs(arguments) => node::logs(&state, &arguments),
            Command::Start(arguments) => node::start(&state, &arguments),
            Command::Stop(arguments) => node::stop(&state, &arguments),
            Command::Restart(arguments) => node::restart(&state, &arguments),
            Command::Network(arguments) => network::run(&state, arguments),
            Command::History(arguments) => history::run(&state, &arguments),
            Command::Clean(arguments) => clean::run(&self, &state, &arguments),
            Command::SyncCheck(arguments) => sync_check::run(&self, &state, &arguments),
        };
        done.map_or_else(Failure::exit, |()| ExitCode::SUCCESS)
    }

    /// All applications: those of this command, those of the project, and the shipped ones.
    fn registry(&self, settings: &RunSettings) -> AppRegistry {
        let mut registry = crate::applications();
        registry.merge(self.registry.clone());
        for app in &self.apps {
            registry.add(AppSource::Code, app.clone());
        }
        registry.add_folder(settings.apps.as_deref().unwrap_or(test::APPS.as_ref()));
        registry
    }

    fn backends(&self) -> impl Iterator<Item = (&'static str, MakeDeployer)> {
        DEPLOYERS.iter().chain(&self.deployers).copied()
    }

    /// The backend called `name`, else that of the settings, else the first one.
    fn find_backend(
        &self,
        name: Option<&str>,
        settings: &RunSettings,
    ) -> Result<Arc<dyn Deployer>, Failure> {
        let wanted = name.or(settings.on.as_deref());
        let mut backends = self.backends();
        let Some((_, make)) = backends.find(|(name, _)| wanted.is_none_or(|it| it == *name)) else {
            let wanted = wanted.unwrap_or_default();
            let known = joined(self.backends().map(|(name, _)| name), ", ");
            return Err(Failure::usage(format!(
                "there is no backend {wanted:?}; known: {known}"
            )));
        };
        Ok(make(settings))
    }
}

/// Fails with the installation command if nodes of `app` lack a program.
fn require_programs<'a>(
    app: &ScenarioApp,
    kinds: impl Iterator<Item = &'a trellis_domain::KindName>,
    deployer: &dyn Deployer,
) -> Result<(), Failure> {
    let (mut missing, mut of_kinds) = (app.missing(deployer), app.missing_of_kinds(deployer));
    missing.extend(kinds.filter_map(|kind| of_kinds.remove(kind)).flatten());
    let Some(program) = missing.pop_first() else {
        return Ok(());
    };
    let text = match (program.missing_message(), program.install()) {
        (missing, "") => missing,
        (missing, install) => format!("{missing}; to install it: {install}"),
    };
    Err(Failure::new(exit::FAILED, text))
}

/// Runs `work` on a new runtime.
fn block_on<T>(work: impl Future<Output = T>) -> Result<T, Failure> {
    Ok(tokio::runtime::Runtime::new()?.block_on(work))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_definition_of_the_arguments_is_consistent() {
        Arguments::command().debug_assert();
    }
}
