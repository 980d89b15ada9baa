//! Pauses and other signals reach a traced node as they reach any process.

use std::{
    io,
    mem::MaybeUninit,
    os::unix::process::ExitStatusExt as _,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use rustix::{event::epoll, process::Signal, thread::gettid};
use trellis_supervisor::Syncs;

use crate::{
    child::{Action, Use},
    rig::{Node, Rig, append, open, wait_until},
    syncs::hold_sync,
    sys,
};

const POLL_TIMEOUT: Duration = Duration::from_millis(100);

fn pause(rig: &Rig, node: &Node) {
    node.signal(Signal::STOP);
    wait_until("it is paused", || {
        rig.supervisor.is_paused(node.process.id()).unwrap()
    });
}

fn resume(rig: &Rig, node: &Node) {
    node.signal(Signal::CONT);
    wait_until("it is resumed", || {
        rig.supervisor.is_resumed(node.process.id()).unwrap()
    });
}

#[test]
fn a_paused_node_does_nothing_until_it_is_resumed() {
    let rig = Rig::new();
    let (mut node, mut other) = (rig.start(), rig.start());
    node.run(&open("first", Use::Nothing));
    assert_eq!(rig.supervisor.is_paused(node.process.id()), Ok(false));

    for round in 0..10 {
        pause(&rig, &node);
        node.send(&append("log", "b"));
        other.run(&append("log", "a"));
        assert_eq!(rig.supervisor.is_resumed(node.process.id()), Ok(false));
        resume(&rig, &node);
        node.receive().unwrap().unwrap();
        assert_eq!(rig.text("log"), "ab".repeat(round + 1));
    }
}

#[test]
fn a_node_can_be_paused_while_a_sync_waits() {
    let rig = Rig::new();
    let mut node = rig.start();
    hold_sync(&rig, &mut node);

    pause(&rig, &node);
    rig.supervisor.set_syncs(Syncs::Normal).unwrap();
    resume(&rig, &node);

    assert_eq!(node.receive(), Some(Ok(vec![])));
}

#[test]
fn handlers_run_and_the_parent_gets_the_exit_status() {
    let rig = Rig::new();
    let mut handling = rig.shell("trap 'exit 7' USR1; kill -USR1 $$; exit 1");
    let mut plain = rig.shell("kill -TERM $$; exit 1");

    assert_eq!(handling.process.wait().unwrap().code(), Some(7));
    assert_eq!(plain.process.wait().unwrap().signal(), Some(libc::SIGTERM));
}

#[test]
fn ignored_signals_neither_interrupt_epoll_nor_keep_it_from_timing_out() {
    let rig = Rig::new();
    assert_eq!(rig.start().attempt(&Action::PollAmidSignals), Ok(vec![]));
}

/// Runs in the node.
pub(crate) fn poll_amid_signals() -> io::Result<Vec<i64>> {
    let (waiter, is_done) = (gettid(), AtomicBool::new(false));
    let poller = epoll::create(epoll::CreateFlags::empty())?;
    thread::scope(|scope| {
        scope.spawn(|| {
            wait_until("the poll ends", || {
                sys::send_child_signal(waiter);
                is_done.load(Ordering::SeqCst)
            });
        });
        let (began, timeout) = (Instant::now(), POLL_TIMEOUT.try_into().unwrap());
        let result = epoll::wait(&poller, &mut [MaybeUninit::uninit()], Some(&timeout)).map(drop);
        is_done.store(true, Ordering::SeqCst);
        result?;
        assert!(began.elapsed() >= POLL_TIMEOUT);
        Ok(Vec::new())
    })
}
