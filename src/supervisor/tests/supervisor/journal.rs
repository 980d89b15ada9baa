//! The changes of names and sizes that a power loss takes back.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::PermissionsExt as _,
    time::{Duration, UNIX_EPOCH},
};

use fastrand::Rng;
use trellis_supervisor::{Loss, SupervisorError};

use crate::{
    child::{Action, Use},
    rig::{Node, Rig, append, fsync, open, tree},
};

/// Replaces the file `state`, without a sync after the rename.
fn replace_state(rig: &Rig) -> Node {
    fs::write(rig.path("state"), "old").unwrap();
    let mut node = rig.start();
    node.run(&append("fresh", "new"));
    node.run(&fsync("fresh"));
    node.run(&Action::Rename("fresh".into(), "state".into()));
    node
}

/// Many of them fail, which must change nothing.
pub(crate) fn unsynced_action(random: &mut Rng) -> Action {
    let names = ["a", "b", "c", "d", "e", "d/a", "d/b", "e/a"];
    let [name, other] = [(); 2].map(|()| random.choice(names).unwrap().to_owned());
    match random.u8(..10) {
        0 => open(&name, Use::Pwrite(random.u64(..9_000), vec![7; 5_000])),
        1 => open(&name, Use::Resize(random.u64(..9_000))),
        2 => Action::Open(name, libc::O_TRUNC, Use::Write(0, "new".into())),
        3 | 4 => Action::Rename(name, other),
        5 => Action::Link(name, other),
        6 | 7 => Action::Unlink(name),
        8 => Action::MakeFolder(name),
        _ => Action::RemoveFolder(name),
    }
}

#[test]
fn without_any_sync_everything_is_as_before() {
    for seed in 0..60 {
        let (rig, mut random) = (Rig::new(), Rng::with_seed(seed));
        fs::create_dir(rig.path("d")).unwrap();
        for name in ["a", "b", "d/a"] {
            fs::write(rig.path(name), name.repeat(3_000)).unwrap();
        }
        let before = tree(&rig.path(""));
        if seed % 2 == 0 {
            rig.supervisor.make_strict().unwrap();
        }
        let mut node = rig.start();
        node.run(&append("a", "x"));
        for _ in 0..25 {
            let _ = node.attempt(&unsynced_action(&mut random));
        }

        rig.cut_power(node).unwrap();

        assert!(tree(&rig.path("")) == before, "seed {seed}");
    }
}

#[test]
fn a_rename_needs_a_later_sync_of_any_file_or_folder() {
    let synchronous = Action::Open("log".into(), libc::O_DSYNC, Use::Write(0, "x".into()));
    for (later, expected) in [
        (append("log", "x"), "old"),
        (fsync("log"), "new"),
        (synchronous, "new"),
        (Action::SyncFolder(".".into()), "new"),
        (open("log", Use::Syncfs), "new"),
    ] {
        let rig = Rig::new();
        let mut node = replace_state(&rig);
        node.run(&later);

        let undone = rig.cut_power(node).unwrap();

        assert_eq!(rig.text("state"), expected, "{later:?}");
        assert_eq!(undone.names.contains(&"state".into()), expected == "old");
        assert_eq!(rig.path("fresh").exists(), expected == "old");
    }
}

#[test]
fn a_truncation_is_kept_only_with_the_rename_before_it() {
    for (loss, expected) in [
        (Loss::All, ["old", "entry"]),
        (Loss::KeptNames, ["new", ""]),
    ] {
        let rig = Rig::new();
        fs::write(rig.path("log"), "entry").unwrap();
        let mut node = replace_state(&rig);
        node.run(&open("log", Use::Resize(0)));

        rig.cut_power_as(node, loss).unwrap();

        assert_eq!([rig.text("state"), rig.text("log")], expected);
    }
}

#[test]
fn a_name_stays_unsynced_across_a_kill_unless_another_program_changes_it() {
    for (is_changed, expected) in [(false, "old"), (true, "repaired")] {
        let rig = Rig::new();
        drop(replace_state(&rig));
        // The supervisor has seen the end when it answers.
        rig.supervisor.take_calls().unwrap();
        if is_changed {
            fs::write(rig.path("state"), "repaired").unwrap();
        }

        rig.cut_power(rig.start()).unwrap();

        assert_eq!(rig.text("state"), expected);
    }
}

#[test]
fn a_deleted_file_returns_with_its_time_into_a_folder_with_its_own() {
    let rig = Rig::new();
    let time = UNIX_EPOCH + Duration::from_secs(1000);
    fs::create_dir(rig.path("d")).unwrap();
    fs::write(rig.path("d/a"), "a").unwrap();
    for name in ["d/a", "d"] {
        File::open(rig.path(name))
            .unwrap()
            .set_modified(time)
            .unwrap();
    }
    let mut node = rig.start();
    node.run(&append("log", "x"));
    node.run(&Action::Unlink("d/a".into()));
    fs::set_permissions(rig.path("d"), Permissions::from_mode(0o500)).unwrap();

    rig.cut_power(node).unwrap();

    for name in ["d/a", "d"] {
        assert_eq!(rig.path(name).metadata().unwrap().modified().unwrap(), time);
    }
    fs::set_permissions(rig.path("d"), Permissions::from_mode(0o700)).unwrap();
}

#[test]
fn nothing_outside_the_folder_is_changed_back() {
    let rig = Rig::new();
    fs::write(rig.path("../target"), "old").unwrap();
    let mut node = rig.start();
    node.run(&append("export", "new"));
    node.run(&Action::Rename("export".into(), "../target".into()));
    node.run(&append("../source", "x"));
    node.run(&Action::Rename("../source".into(), "import".into()));

    rig.cut_power(node).unwrap();

    assert_eq!(rig.text("../target"), "new");
    assert!(!rig.path("import").exists() && !rig.path("../source").exists());
}

#[test]
fn the_home_has_power_losses_and_crash_points_except_in_its_temporary_folder() {
    let rig = Rig::with_home();
    let mut node = rig.start();
    node.run(&append("../keys", "kept"));
    node.run(&fsync("../keys"));
    node.run(&append("../keys", " lost"));
    node.run(&Action::Rename("../keys".into(), "../moved".into()));
    std::fs::create_dir(rig.path("../tmp")).unwrap();
    node.run(&append("../tmp/scratch", "x"));

    rig.cut_power(node).unwrap();

    assert_eq!(rig.text("../keys"), "kept");
    let calls = rig.supervisor.take_calls().unwrap();
    let patterns: Vec<_> = calls.iter().map(|it| &it.pattern).collect();
    assert_eq!(patterns, ["../keys"; 4]);
}

#[test]
fn a_log_in_the_home_does_not_stand_for_data_elsewhere() {
    let (rig, elsewhere) = (Rig::with_home(), tempfile::tempdir().unwrap());
    let mut node = rig.start();
    node.run(&append("../server.log", "started"));
    node.run(&append(
        elsewhere.path().join("keys").to_str().unwrap(),
        "x",
    ));

    let refusal = SupervisorError::NoWrites { data: rig.path("") };
    assert_eq!(rig.cut_power(node), Err(refusal));
}
