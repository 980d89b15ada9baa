//! Crash points, and the names of file calls.

use std::path::PathBuf;

use trellis_supervisor::{CrashPoint, FileCall, PointAction, Scope, Supervisor, Syncs};

use crate::{
    child::{Action, Use},
    power_loss::losses,
    rig::{Node, Rig, append, fsync, open, wait_until},
};

fn arm(rig: &Rig, call: FileCall, pattern: &str, change: impl FnOnce(&mut CrashPoint)) {
    let mut point = CrashPoint::new(call, pattern.to_owned());
    change(&mut point);
    rig.supervisor.arm(point).unwrap();
}

/// Runs `action` on a thread of its own, until the point holds that.
fn reach(rig: &Rig, node: &mut Node, action: Action) -> PathBuf {
    node.send(&Action::Background(action.into()));
    let fired = || rig.supervisor.fired().unwrap();
    wait_until("the point fires", || fired().is_some());
    fired().unwrap()
}

#[test]
fn only_calls_that_change_something_in_the_folder_have_names() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&Action::MakeFolder("seg-12".into()));
    for name in ["seg-12/7.log", "seg-12/7.log", "seg-12/8.log", "../outside"] {
        node.run(&append(name, "x"));
    }
    node.run(&open("seg-12/7.log", Use::Resize(2)));
    node.run(&Action::Rename("seg-12".into(), "old".into()));
    node.run(&open("old/7.log", Use::Resize(1)));
    node.run(&Action::Unlink("old/8.log".into()));
    node.attempt(&Action::Unlink("none".into())).unwrap_err();
    node.run(&Action::SyncFolder(".".into()));

    let calls = rig.supervisor.take_calls().unwrap();

    let shown = calls.iter();
    let shown = shown.map(|it| format!("{} {} {}", it.call, it.pattern, it.count));
    let expected = [
        "renames seg-* 1",
        "deletes old/*.log 1",
        "creates seg-* 1",
        "creates seg-*/*.log 2",
        "resizes old/*.log 1",
        "syncs . 1",
        "writes seg-*/*.log 3",
    ];
    assert_eq!(shown.collect::<Vec<_>>(), expected);
    assert_eq!(rig.supervisor.take_calls(), Ok(vec![]));
}

#[test]
fn a_power_loss_before_a_sync_takes_its_write_and_one_after_it_does_not() {
    for (is_after, expected) in [(false, "1"), (true, "12")] {
        let rig = Rig::new();
        // It also holds for a later start.
        arm(&rig, FileCall::Syncs, "*.log", |it| {
            (it.is_after, it.nth) = (is_after, 2);
        });
        let mut node = rig.start();
        node.run(&append("a.log", "1"));
        node.run(&fsync("a.log"));
        node.run(&fsync("other"));
        node.run(&append("a.log", "2"));

        assert_eq!(reach(&rig, &mut node, fsync("a.log")), *"a.log");

        rig.cut_power(node).unwrap();
        assert_eq!(rig.text("a.log"), expected);
    }
}

#[test]
fn a_kill_comes_on_the_named_side_of_a_call_that_succeeds() {
    for is_after in [false, true] {
        let rig = Rig::new();
        let mut node = rig.start();
        node.run(&append("new", "x"));
        arm(&rig, FileCall::Renames, "new", |it| it.is_after = is_after);
        let rename = |to: &str| Action::Rename("new".into(), to.into());
        node.attempt(&rename("none/state")).unwrap_err();

        reach(&rig, &mut node, rename("state"));
        drop(node);
        rig.supervisor.disarm().unwrap();

        assert_eq!(rig.path("state").exists(), is_after);
        rig.start().run(&append("next", "x"));
    }
}

#[test]
fn a_synchronous_write_is_not_durable_at_its_point() {
    let rig = Rig::new();
    let mut node = rig.start();
    arm(&rig, FileCall::Writes, "log", |it| it.is_after = true);

    reach(
        &rig,
        &mut node,
        open("log", Use::DurableWrite(0, "lost".into())),
    );

    assert_eq!(losses(&rig.cut_power(node).unwrap()), [("log", 4)]);
}

#[test]
fn a_stall_holds_all_calls_in_the_folder_and_a_hold_only_one() {
    for action in [PointAction::Stall, PointAction::Hold] {
        let rig = Rig::new();
        let mut node = rig.start();
        node.run(&append("other", ""));
        arm(&rig, FileCall::Writes, "log", |it| it.action = action);
        reach(&rig, &mut node, append("log", "x"));
        node.run(&append("../outside", "x"));
        node.send(&append("other", "x"));
        if action == PointAction::Hold {
            assert_eq!(node.receive(), Some(Ok(vec![])));
        }
        let expected = if action == PointAction::Hold { "x" } else { "" };
        assert_eq!([rig.text("log"), rig.text("other")], ["", expected]);

        rig.supervisor.disarm().unwrap();

        wait_until("both go on", || {
            rig.text("log") + &rig.text("other") == "xx"
        });
    }
}

#[test]
fn a_disk_fails_from_its_point_on() {
    let rig = Rig::new();
    let mut node = rig.start();
    arm(&rig, FileCall::Syncs, "log", |it| {
        it.action = PointAction::FailSyncs;
    });
    node.run(&fsync("other"));

    for name in ["log", "other"] {
        assert_eq!(node.attempt(&fsync(name)), Err(libc::EIO));
    }
    assert_eq!(rig.supervisor.set_syncs(Syncs::Normal), Ok(2));
}

#[test]
fn a_node_that_keeps_its_power_has_points_and_cannot_lose_it() {
    let mut rig = Rig::new();
    let mut scope = Scope::new(Some(rig.path("")), false);
    scope.keeps_power = true;
    rig.supervisor = Supervisor::start(scope).unwrap();
    let mut node = rig.start();
    arm(&rig, FileCall::Writes, "log", |it| it.is_after = true);

    reach(&rig, &mut node, append("log", "x"));

    let error = rig.cut_power(node).unwrap_err().to_string();
    assert!(error.contains("keeps its power"), "{error}");
    assert_eq!(rig.text("log"), "x");
}
