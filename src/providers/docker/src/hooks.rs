//! The `post_start` and `pre_stop` commands of a Compose service. Compose runs them only in its own starts and stops; the engine does not know them.

use std::{collections::BTreeMap, time::Duration};

use bollard::{
    Docker,
    errors::Error,
    exec::{CreateExecOptions, StartExecResults},
};
use futures::TryStreamExt as _;
use serde::Deserialize;
use tokio::time::timeout;
use trellis_bootstrap::DynError;

use crate::{
    container::stop_grace,
    engine::{KILLED, explain},
};

/// The time limit of one hook, beyond the grace period of its service.
const HOOK_WITHIN: Duration = Duration::from_mins(1);

/// The hooks of a service, as `docker compose config` prints them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(crate) struct Hooks {
    pub(crate) post_start: Vec<Hook>,
    pub(crate) pre_stop: Vec<Hook>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(crate) struct Hook {
    command: Vec<String>,
    user: Option<String>,
    privileged: bool,
    working_dir: Option<String>,
    environment: BTreeMap<String, Option<String>>,
}

/// Runs `hooks` in `container`, one after the other. `kind` names them in errors.
///
/// # Errors
/// The first hook that fails or does not end.
pub(crate) async fn run(
    docker: &Docker,
    container: &str,
    kind: &str,
    hooks: &[Hook],
) -> Result<(), DynError> {
    for hook in hooks {
        let seen = docker.inspect_container(container, None).await;
        let within = HOOK_WITHIN + seen.ok().as_ref().and_then(stop_grace).unwrap_or_default();
        let problem = match timeout(within, hook.run(docker, container)).await {
            Ok(Ok((Some(0), _))) => continue,
            Ok(Ok((None, _))) => "has no exit code".to_owned(),
            Ok(Ok((Some(code), output))) => {
                if code == KILLED {
                    // The engine reports the end of a hook before that of its container.
                    let mut end = docker.wait_container(container, None);
                    drop(timeout(HOOK_WITHIN, end.try_next()).await);
                }
                format!("ended with exit code {code}: {}", output.trim())
            }
            Ok(Err(error)) => format!("did not run: {}", explain(&error)),
            Err(_) => format!(
                "did not end within {within:?}; a longer `stop_grace_period` gives it more time"
            ),
        };
        let command = hook.command.join(" ");
        return Err(format!("its {kind} hook `{command}` {problem}").into());
    }
    Ok(())
}

impl Hook {
    /// Returns its exit code and the last part of its output.
    async fn run(&self, docker: &Docker, container: &str) -> Result<(Option<i64>, String), Error> {
        // Compose prints a dollar sign twice.
        let text = |text: &String| text.replace("$$", "$");
        let variables = self.environment.iter();
        let variables =
            variables.filter_map(|(name, value)| Some(format!("{name}={}", text(value.as_ref()?))));
        let options = CreateExecOptions {
            cmd: Some(self.command.iter().map(text).collect()),
            env: Some(variables.collect()),
            user: self.user.as_ref().map(text),
            working_dir: self.working_dir.as_ref().map(text),
            privileged: Some(self.privileged),
            attach_stdout: Some(true),
            attach_stderr: Some(true),
            ..CreateExecOptions::default()
        };
        let exec = docker.create_exec(container, options).await?.id;
        let mut last = String::new();
        if let StartExecResults::Attached { mut output, .. } =
            docker.start_exec(&exec, None).await?
        {
            while let Some(part) = output.try_next().await? {
                last = part.to_string();
            }
        }
        let code = docker.inspect_exec(&exec).await?.exit_code;
        Ok((code, last))
    }
}
