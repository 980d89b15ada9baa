//! How processes come under a supervisor, and that none outlives it.

use std::{
    fs, mem,
    os::{fd::OwnedFd, unix::process::ExitStatusExt as _},
    process::Command,
    thread,
};

use rustix::{
    event::{PollFd, PollFlags, poll},
    process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal},
};
use trellis_supervisor::{Loss, Scope, Supervisor, SupervisorError};

use crate::{
    child::Action,
    rig::{Node, PATIENCE, Rig, append, wait_until},
};

#[test]
fn this_machine_can_trace_nodes() {
    assert_eq!(trellis_supervisor::check(), Ok(()));
}

#[test]
fn several_processes_can_start_at_once() {
    let rig = Rig::new();
    thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| rig.start().run(&append("log", "x")));
        }
    });
    assert_eq!(rig.supervisor.undo(Loss::All).unwrap().writes, 8);
}

#[test]
fn a_fault_outside_the_scope_is_refused() {
    let supervisor = Supervisor::start(Scope::default()).unwrap();
    assert!(
        supervisor
            .freeze()
            .unwrap_err()
            .to_string()
            .contains("without a data folder")
    );
    assert!(
        supervisor
            .set_clock(1)
            .unwrap_err()
            .to_string()
            .contains("without a clock")
    );
}

#[test]
fn the_end_of_a_supervisor_ends_its_node_and_refuses_new_ones() {
    let rig = Rig::new();
    let mut node = rig.start();

    pidfd_send_signal(handle(tracer_of(node.process.id())), Signal::KILL).unwrap();

    assert_eq!(node.receive(), None);
    assert_eq!(node.process.wait().unwrap().signal(), Some(libc::SIGKILL));
    std::assert_matches!(rig.supervisor.freeze(), Err(SupervisorError::Failed { .. }));
    let refusal = rig.spawn(Node::command(rig.root.path())).err().unwrap();
    assert_eq!(refusal.raw_os_error(), Some(libc::EPIPE));
}

#[test]
fn a_killed_harness_leaves_no_process() {
    let folder = tempfile::tempdir().unwrap();
    for _ in 0..20 {
        let mut harness = Node::spawn(Node::command(folder.path())).unwrap();
        let processes: Vec<_> = harness
            .run(&Action::BecomeHarness)
            .into_iter()
            .map(handle)
            .collect();

        drop(harness);

        let left: Vec<_> = processes.iter().filter(|process| !ends(process)).collect();
        for process in &left {
            pidfd_send_signal(process, Signal::KILL).unwrap();
        }
        assert_eq!(left.len(), 0);
    }
}

/// Runs in a copy of this program. Returns the ids of a supervisor, a process held by a power cut, and a paused one.
pub(crate) fn become_harness() -> Vec<i64> {
    let supervisor = Supervisor::start(Scope::new(Some(".".into()), true)).unwrap();
    let start = |script| {
        let mut command = Command::new("sh");
        supervisor.prepare(command.args(["-c", script]));
        command.spawn().unwrap().id()
    };
    let paused = start("trap '' HUP; kill -STOP $$; kill -STOP $$");
    wait_until("it is paused", || supervisor.is_paused(paused).unwrap());
    let held = start("trap '' HUP; while :; do echo > /dev/null; done");
    supervisor.freeze().unwrap();
    mem::forget(supervisor);
    vec![tracer_of(held), held.into(), paused.into()]
}

fn tracer_of(process: u32) -> i64 {
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let tracer = status
        .lines()
        .find_map(|line| line.strip_prefix("TracerPid:"));
    tracer.unwrap().trim().parse().unwrap()
}

fn handle(process: i64) -> OwnedFd {
    let process = Pid::from_raw(process.try_into().unwrap()).unwrap();
    pidfd_open(process, PidfdFlags::empty()).unwrap()
}

fn ends(process: &OwnedFd) -> bool {
    let timeout = PATIENCE.try_into().unwrap();
    poll(&mut [PollFd::new(process, PollFlags::IN)], Some(&timeout)).unwrap() == 1
}
