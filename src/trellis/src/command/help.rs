//! `trellis help` and `trellis completions`: the definition of all commands, for people and for shells.

use clap::{Args, Command, CommandFactory as _, ValueHint};
use clap_complete::Shell;
use trellis_settings::suggest;
use trellis_steps::Harness;

use super::{
    console::{ignore_broken_pipe, print_unmasked},
    exit::Failure,
};

/// Explains a command.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// The command, such as `test` or `network isolate`
    command: Vec<String>,
}

/// Prints a script with which a shell completes commands and options.
///
/// For bash, add `source <(trellis completions bash)` to ~/.bashrc.
#[derive(Debug, Args)]
pub(crate) struct CompletionsArguments {
    /// The shell
    shell: Shell,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let mut definition = definition();
    definition.build();
    for name in &arguments.command {
        let found = definition.find_subcommand(name).ok_or_else(|| {
            let known = definition.get_subcommands().map(Command::get_name);
            Failure::usage(format!(
                "unknown command {name:?}; {}",
                suggest(name, known)
            ))
        })?;
        definition = found.clone();
    }
    ignore_broken_pipe(definition.print_long_help())
}

pub(crate) fn completions(arguments: &CompletionsArguments) -> Result<(), Failure> {
    let mut definition = definition().mut_subcommands(|command| with_hints(command.hide(false)));
    // The generator panics on a closed output.
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut definition, "trellis", &mut script);
    print_unmasked(String::from_utf8_lossy(&script).trim_end())
}

/// Keeps shells from offering files for values that are no paths.
fn with_hints(command: Command) -> Command {
    const NO_PATHS: [&str; 4] = ["NAME", "BACKEND", "N", "DURATION"];
    command
        .mut_subcommands(with_hints)
        .mut_args(|option| match option.get_value_names() {
            Some([name])
                if NO_PATHS.contains(&name.as_str()) && option.get_action().takes_values() =>
            {
                option.value_hint(ValueHint::Other)
            }
            _ => option,
        })
}

/// All commands, with the options that `test` passes on to the harness.
fn definition() -> Command {
    super::Arguments::command().mut_subcommands(|command| match command.get_name() {
        "test" => {
            let about = command.get_about().cloned().unwrap_or_default();
            Harness::options().name("test").about(about)
        }
        _ => command,
    })
}
