//! Steps for clusters of `trellis up`. They use the state folder of the scenario's harness runs, so that those can attach to them.

use std::{collections::BTreeMap, process::Stdio, time::Duration};

use cucumber::given;
use tokio::process::Command;
use trellis_harness::{phrase::Count, world::TrellisWorld};
use trellis_sessions::{Needs, StepError, StepResult};

use super::{SelfTest, self_test_folder};
use crate::steps::{child::ChildProcess, programs::Programs};

/// The deadline for such a cluster to start, and to end.
const WITHIN: Duration = Duration::from_secs(40);

/// The running clusters, by name.
#[derive(Default)]
pub(crate) struct Supervisors(BTreeMap<String, ChildProcess>);

impl Supervisors {
    /// Ends the remaining clusters.
    pub(crate) async fn end(self) {
        for (_, cluster) in self.0 {
            cluster.end().await;
        }
    }
}

/// Runs `trellis up` for this many nodes of the first application of the command, and waits until they are ready. The following harness runs can attach to the cluster as `up:` and its name. It ends with the scenario.
#[given(expr = "trellis up keeps the cluster {string} of {count} node(s)")]
async fn keep(world: &mut TrellisWorld, name: String, count: Count) -> StepResult {
    let folder = self_test_folder(world);
    tokio::fs::create_dir_all(&folder).await?;
    let spec = folder.join(format!("{name}.toml"));
    tokio::fs::write(&spec, format!("nodes = {}\n", *count)).await?;
    let mut command = trellis(world)?;
    command.arg("up").arg(&spec);
    let up = ChildProcess::start("trellis up", &mut command)?;
    let is_up = format!("{name} is up\n");
    let printed = up.prints(&is_up, WITHIN);
    let goal = format!("{name} to be up");
    let awaited = world
        .watched(Needs::Nothing, &goal, WITHIN, || up.last_line(), printed)
        .await
        .and_then(|printed| printed);
    world
        .extension_mut::<SelfTest>()
        .up_clusters
        .0
        .insert(name, up);
    awaited
}

/// Runs `trellis down` for a cluster of `trellis up`, and checks that both succeed.
#[given(expr = "trellis down ends the cluster {string}")]
async fn down(world: &mut TrellisWorld, name: String) -> StepResult {
    run(world, &["down", "--cluster", &name]).await?;
    let Some(up) = world
        .extension_mut::<SelfTest>()
        .up_clusters
        .0
        .remove(&name)
    else {
        return Err(StepError::new(format!(
            "no step started the cluster {name:?}"
        )));
    };
    up.ended(WITHIN).await?;
    match up.exit_code() {
        Some(0) => Ok(()),
        code => Err(up.error_with_output(&format!("trellis up ended with {code:?}"))),
    }
}

/// Checks that `trellis status` of a cluster shows this text.
#[given(expr = "trellis status of {string} shows {string}")]
async fn status(world: &mut TrellisWorld, name: String, text: String) -> StepResult {
    let shown = run(world, &["status", "--cluster", &name]).await?;
    if shown.contains(&text) {
        return Ok(());
    }
    Err(StepError::new(format!(
        "trellis status does not show {text:?}; it shows:\n{shown}"
    )))
}

fn trellis(world: &TrellisWorld) -> StepResult<Command> {
    let mut command = Programs::trellis()?;
    command
        .env("TRELLIS_STATE", self_test_folder(world).join("state"))
        .env_remove("TRELLIS_CONFIG");
    Ok(command)
}

/// The output of a command, which must succeed.
async fn run(world: &TrellisWorld, arguments: &[&str]) -> StepResult<String> {
    let mut command = trellis(world)?;
    let output = command.args(arguments).stdin(Stdio::null()).output();
    let output = world.interruptible(output).await??;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(text);
    }
    Err(StepError::new(format!(
        "trellis {} failed ({}):\n{text}{}",
        arguments.join(" "),
        output.status,
        String::from_utf8_lossy(&output.stderr)
    )))
}
