//! Pauses and other signals reach a traced node as they reach any process.

use std::{
    fs::File,
    io,
    mem::MaybeUninit,
    os::unix::process::ExitStatusExt as _,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use rustix::{
    event::epoll,
    fs::fdatasync,
    io::{Errno, write},
    process::Signal,
    thread::gettid,
};
use trellis_supervisor::Syncs;

use crate::{
    child::{Action, Use},
    rig::{Node, Rig, append, open, wait_until},
    syncs::hold_sync,
    sys,
};

const POLL_TIMEOUT: Duration = Duration::from_millis(100);
const WRITES: usize = 20;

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

#[test]
fn a_handled_signal_interrupts_a_write_to_a_full_pipe_but_none_to_a_file() {
    let slow = Syncs::Slow(Duration::from_millis(2));
    for (flags, syncs) in [(0, Syncs::Normal), (libc::O_DSYNC, slow)] {
        let rig = Rig::new();
        let mut node = rig.start();
        rig.supervisor.set_syncs(syncs).unwrap();

        node.run(&Action::WriteAmidSignals(flags));

        rig.cut_power(node).unwrap();
        assert_eq!(rig.text("log").len(), WRITES);
    }
}

/// Runs in the node, as do the functions below.
pub(crate) fn write_amid_signals(file: &File) -> io::Result<()> {
    sys::handle_without_restart(libc::SIGCHLD);
    let (_reader, pipe) = io::pipe()?;
    amid_signals(|| {
        for _ in 0..WRITES {
            // Most signals meet one of these.
            (0..20).try_for_each(|_| write(file, b"").map(drop))?;
            write(file, b"x")?;
            fdatasync(file)?;
        }
        let filled = (0..1000).try_for_each(|_| write(&pipe, &[0; 4096]).map(drop));
        assert_eq!(filled, Err(Errno::INTR));
        Ok(())
    })
}

pub(crate) fn poll_amid_signals() -> io::Result<Vec<i64>> {
    let poller = epoll::create(epoll::CreateFlags::empty())?;
    let (began, timeout) = (Instant::now(), POLL_TIMEOUT.try_into().unwrap());
    amid_signals(|| epoll::wait(&poller, &mut [MaybeUninit::uninit()], Some(&timeout)).map(drop))?;
    assert!(began.elapsed() >= POLL_TIMEOUT);
    Ok(Vec::new())
}

fn amid_signals<T>(work: impl FnOnce() -> T) -> T {
    let (worker, is_done) = (gettid(), AtomicBool::new(false));
    thread::scope(|scope| {
        scope.spawn(|| {
            wait_until("the work ends", || {
                sys::send_child_signal(worker);
                is_done.load(Ordering::SeqCst)
            });
        });
        let result = work();
        is_done.store(true, Ordering::SeqCst);
        result
    })
}
