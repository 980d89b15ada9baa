//! Slow and failing syncs.

use std::time::{Duration, Instant};

use trellis_supervisor::Syncs;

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
    rig.supervisor.undo().unwrap();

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
