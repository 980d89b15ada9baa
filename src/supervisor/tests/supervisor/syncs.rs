//! Slow and failing syncs.

use std::time::{Duration, Instant};

use trellis_supervisor::{Loss, Syncs};

use crate::{
    child::{Action, Use},
    rig::{Node, Rig, append, fsync, open, wait_until},
};

/// Returns once a thread of the node waits in a sync of `log`, which will not end by itself.
pub(crate) fn hold_sync(rig: &Rig, node: &mut Node) {
    rig.supervisor
        .set_syncs(Syncs::Slow(Duration::MAX))
        .unwrap();
    node.send(&Action::Background(fsync("log").into()));
    wait_until("the sync waits", || {
        rig.supervisor.disturbed_syncs() == Ok(1)
    });
}

#[test]
fn a_slow_sync_takes_its_delay_and_then_counts() {
    let (rig, delay) = (Rig::new(), Duration::from_millis(100));
    rig.supervisor.set_syncs(Syncs::Slow(delay)).unwrap();
    let mut node = rig.start();
    node.run(&append("log", "kept"));

    let began = Instant::now();
    node.run(&fsync("log"));

    assert!(began.elapsed() >= delay);
    assert_eq!(rig.supervisor.set_syncs(Syncs::Normal), Ok(1));
    rig.cut_power(node).unwrap();
    assert_eq!(rig.text("log"), "kept");
}

#[test]
fn a_waiting_sync_blocks_no_other_thread_and_follows_the_next_setting() {
    let rig = Rig::new();
    let mut node = rig.start();
    for (setting, answer) in [
        (Syncs::Normal, Ok(vec![])),
        (Syncs::Failing, Err(libc::EIO)),
    ] {
        hold_sync(&rig, &mut node);
        node.run(&append("log", "text"));
        node.run(&fsync("../outside"));

        assert_eq!(rig.supervisor.set_syncs(setting), Ok(1));
        assert_eq!(node.receive(), Some(answer));
    }
}

#[test]
fn a_sync_that_waits_at_the_cut_makes_nothing_durable() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&append("log", "lost"));
    hold_sync(&rig, &mut node);

    rig.supervisor.freeze().unwrap();
    rig.supervisor.set_syncs(Syncs::Normal).unwrap();
    rig.supervisor.undo(Loss::KeptNames).unwrap();

    assert_eq!((node.receive(), rig.text("log")), (None, String::new()));
}

#[test]
fn failing_syncs_last_across_a_restart_and_make_nothing_durable() {
    let rig = Rig::new();
    rig.start().run(&append("log", "lost"));
    rig.supervisor.set_syncs(Syncs::Failing).unwrap();
    let mut node = rig.start();

    for usage in [
        Use::Fsync,
        Use::Fdatasync,
        Use::Syncfs,
        Use::Store {
            byte: b'L',
            sync: true,
        },
    ] {
        assert_eq!(node.attempt(&open("log", usage)), Err(libc::EIO));
    }
    node.run(&fsync("../outside"));

    assert_eq!(rig.supervisor.disturbed_syncs(), Ok(4));
    rig.cut_power(node).unwrap();
    assert_eq!(rig.text("log"), "");
}

#[test]
fn a_delayed_sync_does_not_cover_what_is_written_while_it_waits() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&append("log", "kept"));
    hold_sync(&rig, &mut node);
    node.run(&append("log", " lost"));
    rig.supervisor.set_syncs(Syncs::Normal).unwrap();
    assert_eq!(node.receive(), Some(Ok(vec![])));

    rig.cut_power(node).unwrap();

    assert_eq!(rig.text("log"), "kept");
}

#[test]
fn a_failed_sync_drops_its_pages_until_they_are_written_again() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&append("log", &"a".repeat(5_000)));
    rig.supervisor.set_syncs(Syncs::Failing).unwrap();
    assert_eq!(node.attempt(&fsync("log")), Err(libc::EIO));
    assert!(rig.supervisor.write_back().is_err());
    rig.supervisor.set_syncs(Syncs::Normal).unwrap();
    node.run(&fsync("log"));
    node.run(&append("log", "b"));
    node.run(&fsync("log"));
    rig.supervisor.write_back().unwrap();

    rig.cut_power(node).unwrap();

    let expected = "\0".repeat(4_096) + &"a".repeat(904) + "b";
    assert_eq!(rig.text("log"), expected);
}

#[test]
fn a_synchronous_write_is_delayed_and_failed_like_a_sync() {
    let (rig, delay) = (Rig::new(), Duration::from_millis(100));
    let write = |text: &str| {
        let flags = libc::O_DSYNC | libc::O_APPEND;
        Action::Open("log".into(), flags, Use::Write(0, text.into()))
    };
    let mut node = rig.start();
    rig.supervisor.set_syncs(Syncs::Slow(delay)).unwrap();
    let began = Instant::now();
    node.run(&write("kept"));
    assert!(began.elapsed() >= delay);
    assert_eq!(rig.supervisor.set_syncs(Syncs::Failing), Ok(1));
    assert_eq!(node.attempt(&write(" refused")), Err(libc::EIO));

    rig.cut_power(node).unwrap();

    assert_eq!(rig.text("log"), "kept");
}
