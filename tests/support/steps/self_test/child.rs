//! The harness as a child process.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Deref,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use regex::Regex;
use rustix::process::{Signal, kill_process};
use tokio::{
    process::Command,
    time::{Instant, sleep},
};
use trellis_bootstrap::known_runs;
use trellis_domain::Secret;
use trellis_sessions::{StepError, StepResult};

use crate::steps::hang::pid_of;
use crate::{
    steps::child::{ChildProcess, on_another_disk},
    trellis_command::is_alive,
};

/// The harness as a child process.
pub(crate) struct HarnessRun {
    process: ChildProcess,
    folder: PathBuf,
}

impl Deref for HarnessRun {
    type Target = ChildProcess;

    fn deref(&self) -> &ChildProcess {
        &self.process
    }
}

impl HarnessRun {
    /// Starts this program with `feature`. It writes all files to `folder`, and has the additional variables `variables`. With `disk_mib`, its run folder is on its own disk of that size.
    pub(crate) async fn start(
        folder: &Path,
        feature: &str,
        arguments: &[String],
        variables: &BTreeMap<String, Secret>,
        disk_mib: Option<usize>,
    ) -> StepResult<Self> {
        tokio::fs::create_dir_all(folder).await?;
        let file = folder.join("self.feature");
        tokio::fs::write(&file, feature).await?;
        let program = std::env::current_exe()?;
        let mut command = match disk_mib {
            Some(mib) => {
                let out = folder.join("out");
                tokio::fs::create_dir_all(&out).await?;
                on_another_disk(&out, &format!("size={mib}m"), &program)
            }
            None => Command::from(crate::signallable(program)),
        };
        command
            .arg("--input")
            .arg(&file)
            .arg("--out")
            .arg(folder.join("out"))
            .arg("--state")
            .arg(folder.join("state"))
            .args(arguments)
            // Its settings come only from the scenario.
            .env_remove("TRELLIS_CONFIG")
            .env_remove("GITHUB_ACTIONS")
            .envs(variables.iter().map(|(name, value)| (name, value.expose())));
        Ok(Self {
            process: ChildProcess::start("the harness", &mut command)?,
            folder: folder.to_owned(),
        })
    }

    /// Its run folder and state folder.
    pub(crate) fn folders(&self) -> [PathBuf; 2] {
        [self.folder.join("out"), self.folder.join("state")]
    }

    /// The process ids in its printed inventories.
    pub(crate) fn pids(&self) -> BTreeSet<u32> {
        let pid = Regex::new(r"\bpid (\d+)").expect("the expression is a constant");
        pid.captures_iter(&self.output())
            .filter_map(|found| found[1].parse().ok())
            .collect()
    }

    /// Runs `trellis clean` on its state folder.
    pub(crate) async fn clean(&self, mut command: Command) -> StepResult<String> {
        let cleaned = command
            .arg("clean")
            .arg("--state")
            .arg(self.folder.join("state"))
            .stdin(Stdio::null())
            .output()
            .await?;
        let text = String::from_utf8_lossy(&cleaned.stdout).into_owned();
        if cleaned.status.success() {
            return Ok(text);
        }
        let errors = String::from_utf8_lossy(&cleaned.stderr);
        Err(StepError::new(format!(
            "trellis clean failed ({}):\n{text}{errors}",
            cleaned.status
        )))
    }

    /// Its remaining resources: ledger entries and node folders.
    pub(crate) fn left(&self) -> StepResult<Vec<String>> {
        let known = known_runs(&self.folder.join("state"))?;
        let mut left: Vec<String> = known
            .live
            .iter()
            .map(|run| format!("live run {run}"))
            .collect();
        for run in &known.abandoned {
            left.push(format!("abandoned run {} with {:?}", run.run(), run.left()));
        }
        clusters(&self.folder.join("out"), &mut left)?;
        Ok(left)
    }

    /// Interrupts it, and kills it after a deadline.
    pub(crate) async fn end(self) {
        self.process.end().await;
    }
}

/// Kills the process of an instance such as `pid 4711` without the harness.
pub(super) fn kill_instance(instance: &str) -> StepResult {
    Ok(kill_process(pid_of(instance)?, Signal::KILL)?)
}

/// Node folders below a run folder.
fn clusters(folder: &Path, left: &mut Vec<String>) -> StepResult {
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let path = entry?.path();
        if path.is_symlink() || !path.is_dir() {
            continue;
        }
        if path.file_name().is_some_and(|name| name == "cluster") {
            if std::fs::read_dir(&path)?.next().is_some() {
                left.push(path.display().to_string());
            }
        } else {
            clusters(&path, left)?;
        }
    }
    Ok(())
}

/// Waits until none of these processes exists.
///
/// # Errors
/// The remaining processes.
pub(super) async fn wait_for_exit(pids: &BTreeSet<u32>, within: Duration) -> Result<(), Vec<u32>> {
    let deadline = Instant::now() + within;
    let mut left: Vec<u32> = pids.iter().copied().collect();
    loop {
        left.retain(|pid| is_alive(&pid.to_string()));
        if left.is_empty() {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(left);
        }
        sleep(Duration::from_millis(10)).await;
    }
}

/// Adds every file below `folder` with its content.
pub(super) fn files_below(folder: &Path, found: &mut Vec<(String, Vec<u8>)>) -> StepResult {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_symlink() {
            continue;
        }
        if path.is_dir() {
            files_below(&path, found)?;
        } else {
            found.push((path.display().to_string(), std::fs::read(&path)?));
        }
    }
    Ok(())
}
