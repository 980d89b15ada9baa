//! The paths of the programs that the steps of this crate run.

use std::{env, path::PathBuf, sync::OnceLock};

use tokio::process::Command;
use trellis_sessions::{StepError, StepResult};

/// The programs for features about Trellis itself.
#[derive(Debug)]
pub struct Programs {
    /// The cfgsync server.
    pub cfgsync_server: PathBuf,
    /// The cfgsync client.
    pub cfgsync_client: PathBuf,
}

const TRELLIS: &str = "trellis";

static PROGRAMS: OnceLock<Programs> = OnceLock::new();

impl Programs {
    /// Sets the programs of this process. Later calls have no effect.
    pub fn install(self) {
        let _ = PROGRAMS.set(self);
    }

    /// Whether this process must act as the `trellis` command. The suite contains the command, which saves linking a second large program.
    pub fn is_trellis() -> bool {
        env::args_os().next().is_some_and(|name| name == TRELLIS)
    }

    /// A call of this program as the `trellis` command.
    pub(crate) fn trellis() -> StepResult<Command> {
        let mut command = Command::new(env::current_exe()?);
        command.arg0(TRELLIS);
        Ok(command)
    }

    pub(crate) fn get() -> StepResult<&'static Self> {
        let programs = PROGRAMS.get();
        programs.ok_or_else(|| StepError::new("the composition root installed no `Programs`"))
    }
}
