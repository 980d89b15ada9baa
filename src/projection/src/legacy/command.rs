//! Command lines of release 9009a13. They are tried only if the current parser refuses a line, so they change no current command and no `--help`.
//!
//! Such a line finds the node by `--node` or `--url`, or else by `http_listen` in the settings, and takes its token from the settings.
//!
//! | Earlier form | Note |
//! | --- | --- |
//! | `--settings FILE` | Works with any command |
//! | `settings` | Lists the current settings |
//! | `shards` | Lists the 64 shards, each with one node that has it |
//! | `quarantine list`, `show`, `drop` | `drop` also applies the events that waited; an event that only waits cannot be dropped |
//! | `quarantine retry` | Applies nothing; exits with 1 while the view has events in quarantine |
//! | `rebuild`, `cutover TYPE`, `rollback`, `retire`, with `--json` and `--detach` | No progress bar |
//! | `verify --json`, `--scratch` | Exits with 2 if views differ; `--scratch` is ignored with a warning |
//! | `query --id`, `--cursor`, `--explain`, `--json`, `--token-file`, `--tenant` | `--tenant` uses that tenant's token in `query_tokens` |
//! | `healthcheck --within`, `--patience` | Without `--patience`, an unreachable node is not retried |
//! | `accept-program`, `--shard`, `rebuild --in-place`, `--tenant`, `--view` | Refused with advice; use `projection rebuild TYPE` |

mod generations;
mod inspect;
mod quarantine;
mod query;
mod remote;

use std::{path::PathBuf, time::Duration};

use clap::{Parser, Subcommand, error::ErrorKind};

use self::remote::{Connection, Remote};
use super::NO_SHARDS;
use crate::{
    command::{Outcome, SettingsArguments},
    decisions::Decision,
    types::ViewType,
};

/// Commands of an earlier release, which are deprecated; see `projection --help`.
#[derive(Parser)]
#[command(name = "projection")]
pub(crate) struct Arguments {
    #[arg(long, global = true, env = "PROJECTION_SETTINGS")]
    settings: Option<PathBuf>,
    #[arg(long, global = true)]
    shard: Option<u32>,
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Run,
    Check,
    Settings,
    Shards {
        #[arg(long)]
        json: bool,
    },
    Status {
        #[arg(long)]
        json: bool,
    },
    Healthcheck {
        #[arg(long)]
        ready: bool,
        /// In seconds.
        #[arg(long, default_value_t = 3)]
        within: u64,
    },
    #[command(subcommand)]
    Quarantine(quarantine::Action),
    Query(query::Query),
    #[command(flatten)]
    Generations(generations::Command),
    AcceptGap {
        projection: ViewType,
    },
    AcceptProgram {
        projection: ViewType,
    },
}

impl Arguments {
    /// Parses a command line that the current parser has `refused`, or exits with the more useful error.
    pub(crate) fn parse_or_exit(refused: &clap::Error) -> Self {
        if !refused.use_stderr() {
            refused.exit();
        }
        let is_unknown = |error: &clap::Error| error.kind() == ErrorKind::InvalidSubcommand;
        match Self::try_parse() {
            Ok(arguments) => arguments,
            Err(error) if is_unknown(refused) && !is_unknown(&error) => error.exit(),
            Err(error) if error.kind() == ErrorKind::DisplayHelp => error.exit(),
            // Only the earlier parser knows the flag whose value is wrong.
            Err(error)
                if error.kind() == ErrorKind::ValueValidation
                    && refused.kind() == ErrorKind::UnknownArgument =>
            {
                error.exit()
            }
            Err(_) => refused.exit(),
        }
    }

    pub(crate) async fn run(self) -> Outcome {
        if self.shard.is_some() {
            return Err(format!("cannot use --shard: {NO_SHARDS}").into());
        }
        let configured = SettingsArguments {
            settings: self.settings,
        };
        let remote = || Remote::find(&self.connection, &configured);
        match self.command {
            Command::Run => configured.run().await,
            Command::Check => configured.check(),
            Command::Settings => inspect::settings(),
            Command::Shards { json } => inspect::shards(&remote()?, json).await,
            Command::Status { json } => inspect::status(&remote()?, json).await,
            Command::Healthcheck { ready, within } => {
                inspect::healthcheck(&remote()?, ready, Duration::from_secs(within)).await
            }
            Command::Quarantine(action) => action.run(&remote()?).await,
            Command::Query(query) => query.run(remote()?).await,
            Command::Generations(command) => command.run(remote).await,
            Command::AcceptGap { projection } => {
                let decision = Decision::AcceptGap { projection };
                remote()?.target.decide(decision).await
            }
            Command::AcceptProgram { projection } => Err(format!(
                "accept-program was removed, because a generation never mixes two programs; put the new program of {projection} into the manifest and restart the node, which builds a new generation. If the stream lacks its first events, run projection rebuild {projection} --from SEQUENCE"
            )
            .into()),
        }
    }
}
