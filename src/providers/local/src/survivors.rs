//! Ends the processes with a label, and confirms their end.

use std::{
    collections::BTreeMap,
    io,
    time::{Duration, Instant},
};

use rustix::process::Signal;
use trellis_os::reap;

use crate::{
    label::Label,
    members::{find, signal_all},
    processes::{Member, describe, table},
};

/// The processes with a label, as text.
#[derive(Debug, Default)]
pub(crate) struct Sweep {
    pub(crate) ended: Vec<String>,
    /// Still running at the deadline.
    pub(crate) left: Vec<String>,
}

/// Kills all processes with `label`, including paused ones and those that start meanwhile, until none is found.
///
/// Spares this process and its ancestors. Blocks up to `within`.
pub(crate) fn end_all(label: &Label, within: Duration) -> Sweep {
    let mut seen = BTreeMap::new();
    // A table that cannot be read may still contain our processes.
    let left = kill_until(label, Instant::now() + within, &mut seen).unwrap_or_else(|error| {
        let error = readable::in_one_line(&error);
        vec![format!(
            "unknown processes: cannot read the process table ({error})"
        )]
    });
    let ended = seen.into_values().collect();
    Sweep { ended, left }
}

/// Enters the killed processes into `seen`, by their ids. Takes out and returns those that still run at the `deadline`.
fn kill_until(
    label: &Label,
    deadline: Instant,
    seen: &mut BTreeMap<i32, String>,
) -> io::Result<Vec<String>> {
    loop {
        let found = find(label)?;
        if found.is_empty() {
            return Ok(Vec::new());
        }
        for survivor in &found {
            seen.entry(survivor.pid.as_raw_pid())
                .or_insert_with(|| describe(survivor.pid));
        }
        // A process that survives is found again.
        signal_all(&found, Signal::KILL);
        if !wait_for_ends(&found, deadline) {
            let left = find(label)?;
            let left = seen.extract_if(.., |pid, _| {
                left.iter().any(|it| it.pid.as_raw_pid() == *pid)
            });
            return Ok(left.map(|(_, text)| text).collect());
        }
    }
}

/// Reaps the ended processes with `label`. Their leaders must have been reaped before. Blocks up to `within`.
pub(crate) fn reap_all(label: &Label, within: Duration) {
    let deadline = Instant::now() + within;
    for zombie in table().zombies(label) {
        // The supervisor sees the end of a traced process first.
        while !reap(zombie) && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(1));
        }
    }
}

/// Waits until all have ended; returns `false` at the deadline.
fn wait_for_ends(survivors: &[Member], deadline: Instant) -> bool {
    survivors.iter().all(|survivor| {
        let left = deadline.saturating_duration_since(Instant::now());
        // After an interrupted wait, the next search finds the rest.
        survivor.ends_within(left) || Instant::now() < deadline
    })
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command, Stdio};

    use super::*;
    use crate::forks;

    const WITHIN: Duration = Duration::from_secs(10);

    fn sleeper(run: &str) -> Child {
        forks::spawn(
            Command::new("sleep")
                .arg("600")
                .env("TRELLIS_RUN", run)
                .stdin(Stdio::null()),
        )
    }

    fn label(run: &str) -> Label {
        Label::run(run.parse().unwrap())
    }

    #[test]
    fn only_processes_with_the_label_are_ended() {
        let mut ours = [sleeper("sweep-1"), sleeper("sweep-1")];
        let mut other = sleeper("sweep-10");
        let stopped = rustix::process::Pid::from_child(&ours[1]);
        rustix::process::kill_process(stopped, Signal::STOP).unwrap();
        let sweep = end_all(&label("sweep-1"), WITHIN);
        assert_eq!((sweep.ended.len(), sweep.left.len()), (2, 0), "{sweep:?}");
        assert!(sweep.ended[0].ends_with("(sleep 600)"), "{sweep:?}");
        for child in &mut ours {
            assert!(child.try_wait().unwrap().is_some());
        }
        assert!(other.try_wait().unwrap().is_none());
        other.kill().unwrap();
        other.wait().unwrap();
    }

    #[test]
    fn a_sweep_without_matches_succeeds() {
        let sweep = end_all(&label("sweep-none"), WITHIN);
        assert!(sweep.ended.is_empty() && sweep.left.is_empty());
    }
}
