//! Runs the node program on this machine, with arguments from the application file.

use std::{
    io::{Read as _, Seek as _},
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use serde::de::DeserializeOwned;
use trellis_apps::AppFile;
use trellis_logs::node_log::without_escapes;
use trellis_sessions::{StepError, StepResult};

/// The time limit of a command.
const ENDS_WITHIN: Duration = Duration::from_secs(30);
/// How many of the last lines of its output an error shows.
const LINES_SHOWN: usize = 12;

/// `values.NAME` of `file`, or the default if it has none.
pub(super) fn setting<T: Default + DeserializeOwned>(file: &AppFile, name: &str) -> StepResult<T> {
    let value = file.value(name).map(serde_json::from_value).transpose();
    let value = value.map_err(|error| StepError::from(error).within(format!("values.{name}")));
    Ok(value?.unwrap_or_default())
}

/// Runs the program of `file` in `folder`, and returns what it printed.
pub(super) fn run(file: &AppFile, args: &[String], folder: &Path) -> StepResult<String> {
    let program = file.program.as_ref().ok_or_else(|| {
        StepError::mistake("the application has no `program`; set it, also beside an `image`")
    })?;
    // The command runs in another folder.
    let program = match program.components().count() {
        1 => program.clone(),
        _ => std::path::absolute(program)?,
    };
    let mut output = tempfile::tempfile()?;
    let mut child = Command::new(&program)
        .args(args)
        .envs(file.literal_env())
        .current_dir(folder)
        .stdin(Stdio::null())
        .stdout(output.try_clone()?)
        .stderr(output.try_clone()?)
        .spawn()
        .map_err(|error| StepError::from(error).within(program.display()))?;
    let begun = Instant::now();
    while child.try_wait()?.is_none() {
        if begun.elapsed() > ENDS_WITHIN {
            child.kill()?;
            child.wait()?;
            return Err(StepError::environment(format!(
                "no end within {ENDS_WITHIN:?}"
            )));
        }
        thread::sleep(Duration::from_millis(2));
    }
    let status = child.wait()?;
    let mut bytes = Vec::new();
    output.rewind()?;
    output.take(1 << 20).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&without_escapes(&bytes)).into_owned();
    if status.success() {
        return Ok(text);
    }
    let lines: Vec<&str> = text.lines().filter(|it| !it.trim().is_empty()).collect();
    let last = match &lines[lines.len().saturating_sub(LINES_SHOWN)..] {
        [] => "no output".to_owned(),
        last => last.join("\n"),
    };
    Err(StepError::mistake(format!("{status}: {last}")))
}
