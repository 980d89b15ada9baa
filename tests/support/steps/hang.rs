//! Steps that make nodes hang. Unlike after `I pause`, the harness still lists them as running.

use std::{fs, time::Duration};

use cucumber::when;
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{Instant, sleep};
use trellis_domain::NodeHandle;
use trellis_harness::{phrase::NodeRef, world::TrellisWorld};
use trellis_sessions::{StepError, StepResult};

/// The deadline for all threads of a process to stop.
const FROZEN_WITHIN: Duration = Duration::from_secs(10);
const POLL_EVERY: Duration = Duration::from_millis(5);

/// Freezes the process of a node without the harness, and waits until it is frozen.
#[when(expr = "{node} hangs")]
async fn hangs(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    freeze(&[world.cluster()?.node(&name)?]).await
}

/// The same for all running nodes, which must be managed.
#[when(expr = "all nodes hang")]
async fn all_hang(world: &mut TrellisWorld) -> StepResult {
    let running = world.cluster()?.running();
    if running.is_empty() {
        return Err(StepError::new("no node is running"));
    }
    freeze(&running).await
}

async fn freeze(nodes: &[NodeHandle]) -> StepResult {
    let pid = |node: &NodeHandle| pid_of(node.instance.as_deref().unwrap_or_default());
    let pids: Vec<Pid> = nodes.iter().map(pid).collect::<StepResult<_>>()?;
    // All at once, so that no node reacts to the silence of another one.
    for pid in &pids {
        kill_process(*pid, Signal::STOP)?;
    }
    let deadline = Instant::now() + FROZEN_WITHIN;
    for (node, pid) in nodes.iter().zip(pids) {
        while !is_frozen(pid)? {
            if Instant::now() >= deadline {
                let text = format!("{node} is not frozen {FROZEN_WITHIN:?} after SIGSTOP");
                return Err(StepError::new(text));
            }
            sleep(POLL_EVERY).await;
        }
    }
    Ok(())
}

/// Whether all threads are stopped; each handles the signal by itself.
fn is_frozen(pid: Pid) -> StepResult<bool> {
    let threads = fs::read_dir(format!("/proc/{}/task", pid.as_raw_nonzero()))?;
    Ok(threads.flatten().all(|thread| {
        let status = fs::read_to_string(thread.path().join("status"));
        status.is_ok_and(|status| status.contains("\nState:\tT"))
    }))
}

/// The process of an instance such as `pid 4711`.
pub(super) fn pid_of(instance: &str) -> StepResult<Pid> {
    let pid = instance.strip_prefix("pid ");
    let pid = pid.and_then(|pid| Pid::from_raw(pid.parse().ok()?));
    pid.ok_or_else(|| {
        StepError::new(format!(
            "{instance:?} is not a process on this machine, so it cannot get a signal from outside"
        ))
    })
}
