//! `trellis test`: runs features on the applications of files and of the command.

use std::{ffi::OsString, process::ExitCode};

use clap::Args;
use trellis_harness::Harness;

use super::{OUT, StateArguments, Trellis};

/// The default folders of a project.
pub(super) const FEATURES: &str = "features";
pub(super) const APPS: &str = "apps";

/// Runs features on the applications in `apps`, or on a shipped one.
///
/// `trellis test --help` shows all options.
#[derive(Debug, Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Arguments {
    /// Feature files, folders, names of scenarios, and options
    #[arg(
        value_name = "FEATURES",
        trailing_var_arg = true,
        allow_hyphen_values = true
    )]
    pub(super) arguments: Vec<OsString>,
}

pub(crate) fn run(trellis: Trellis, state: &StateArguments, arguments: Arguments) -> ExitCode {
    let mut all = vec![OsString::from("trellis")];
    // Options that were written before `test`.
    all.extend(state.to_arguments());
    all.extend(arguments.arguments);
    let harness = harness(trellis);
    #[cfg(feature = "kubernetes")]
    let harness = {
        let arguments = all[1..].to_vec();
        harness.launcher(move |run| {
            super::inside::run(&run, &arguments).unwrap_or_else(super::Failure::exit)
        })
    };
    harness.run_with(all)
}

/// The harness for the project in the working directory.
pub(super) fn harness(trellis: Trellis) -> Harness {
    let mut harness = crate::harness(FEATURES)
        .command("trellis test")
        .standalone()
        .app_files(APPS)
        .applications(trellis.registry)
        .fallback_apps(trellis.apps.into_iter().map(Into::into))
        .target_dir(OUT);
    for (name, make) in trellis.deployers {
        harness = harness.deployer(name, make);
    }
    harness
}
