//! What a power loss undoes, what it keeps, and when it refuses.

use std::{
    fs,
    os::unix::fs::{FileExt as _, PermissionsExt as _, symlink},
    time::Instant,
};

use rustix::process::geteuid;
use trellis_supervisor::{Loss, SupervisorError, Undone};

use crate::{
    child::{Action, Use},
    rig::{Node, Rig, append, fsync, open, wait_until},
    sys,
};

pub(crate) fn losses(undone: &Undone) -> Vec<(&str, u64)> {
    undone
        .files
        .iter()
        .map(|file| (file.path.to_str().unwrap(), file.bytes))
        .collect()
}

#[test]
fn only_unsynced_writes_in_the_data_folder_are_undone() {
    let (rig, began) = (Rig::new(), Instant::now());
    let mut node = rig.start();
    node.run(&append("log", "kept"));
    node.run(&fsync("log"));
    node.run(&append("log", " lost"));
    node.run(&append("../data.log", "outside"));
    node.run(&Action::Rename("log".into(), "renamed".into()));

    let undone = rig.cut_power_as(node, Loss::KeptNames).unwrap();

    assert_eq!((losses(&undone), undone.writes), (vec![("renamed", 5)], 2));
    assert!(undone.oldest.unwrap() < began.elapsed());
    assert_eq!(
        [rig.text("renamed"), rig.text("../data.log")],
        ["kept", "outside"]
    );
}

#[test]
fn syncs_of_many_other_files_do_not_save_a_write() {
    let rig = Rig::new();
    let mut node = rig.start();
    for index in 0..20 {
        node.run(&append(&index.to_string(), "kept"));
        node.run(&fsync(&index.to_string()));
        node.run(&append("0", "x"));
    }

    assert_eq!(losses(&rig.cut_power(node).unwrap()), [("0", 20)]);
}

#[test]
fn a_file_is_followed_before_it_has_a_name_in_the_folder() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&Action::LinkUnnamed("linked".into(), "lost".into()));
    node.run(&append("../outside", "lost too"));
    node.run(&Action::Rename("../outside".into(), "moved".into()));
    node.run(&append("leaves", "kept"));
    node.run(&Action::Rename("leaves".into(), "../left".into()));

    let undone = rig.cut_power(node).unwrap();

    assert_eq!(losses(&undone), [("linked", 4), ("moved", 8)]);
}

#[test]
fn a_direct_write_is_durable_only_where_it_overwrites() {
    let rig = Rig::new();
    fs::write(rig.path("file"), [1; 4096]).unwrap();
    let script = "yes | dd of=file bs=4096 count=2 iflag=fullblock status=none oflag=direct conv=notrunc; echo $? >&0; read end";
    let mut node = rig.shell(script);
    if node.line().unwrap() != "0" {
        return eprintln!("skipped, since this file system has no O_DIRECT");
    }

    assert_eq!(losses(&rig.cut_power(node).unwrap()), [("file", 4096)]);
    assert!(rig.text("file").starts_with("y\n"));
}

#[test]
fn a_direct_write_needs_a_sync_unless_its_block_is_durable() {
    let direct =
        "yes | dd of=file bs=4096 count=2 iflag=fullblock status=none oflag=direct conv=notrunc";
    let zeros = "dd if=/dev/zero of=file bs=4096 count=1 status=none conv=notrunc";
    let buffered = direct.replace("oflag=direct", "");
    for (space, before, after, lost) in [
        ("truncate -s", "true", "true", 8192),
        ("fallocate -l", "cat file", "true", 8192),
        ("fallocate -l", direct, "true", 8192),
        ("fallocate -l", zeros, "true", 8192),
        ("fallocate -l", &format!("{zeros},fsync"), "true", 4096),
        (
            "fallocate -l",
            &format!("{zeros},fsync; {buffered}"),
            "true",
            4096,
        ),
        (
            "truncate -s",
            &format!("{zeros},fsync; {buffered}"),
            "true",
            4096,
        ),
        ("truncate -s", &format!("{zeros}; {buffered}"), "true", 8192),
        ("fallocate -l", "true", "sync file", 0),
    ] {
        let rig = Rig::new();
        let script = format!(
            "{space} 64K file; sync file; {before}; {direct} && {after}; echo $? >&0; read end"
        );
        let mut node = rig.shell(&script);
        if node.line().unwrap() != "0" {
            return eprintln!("skipped, since this file system has no O_DIRECT");
        }

        rig.cut_power(node).unwrap();

        assert_eq!(rig.text("file").find('\0'), Some(8192 - lost), "{script}");
    }
}

#[test]
fn a_mapping_is_followed_by_its_data_and_not_by_its_size() {
    for space in [Use::Resize(2 << 30), Use::Allocate(300 << 20), Use::Nothing] {
        let rig = Rig::new();
        let is_filled = matches!(space, Use::Nothing);
        fs::write(
            rig.path("map"),
            vec![0; usize::from(is_filled) * (40 << 20)],
        )
        .unwrap();
        let mut node = rig.start();
        node.run(&open("map", space));
        node.run(&open(
            "map",
            Use::Store {
                byte: 1,
                sync: false,
            },
        ));
        node.run(&open("map", Use::Pwrite(39 << 20, vec![2])));
        node.run(&fsync("map"));
        node.run(&open(
            "map",
            Use::Store {
                byte: 3,
                sync: false,
            },
        ));

        let undone = rig.cut_power(node).unwrap();

        assert_eq!(losses(&undone), [("map", 1)]);
        assert!(undone.incomplete.is_empty());
        let mut first = [0];
        fs::File::open(rig.path("map"))
            .unwrap()
            .read_exact_at(&mut first, 0)
            .unwrap();
        assert_eq!(first, [1]);
    }
}

#[test]
fn a_mapping_with_too_much_data_is_reported() {
    let rig = Rig::new();
    fs::write(rig.path("map"), vec![1; 33 << 20]).unwrap();
    let mut node = rig.start();
    node.run(&append("manifest", "1"));
    node.run(&open(
        "map",
        Use::Store {
            byte: 2,
            sync: false,
        },
    ));

    assert_eq!(rig.cut_power(node).unwrap().incomplete, ["map".to_owned()]);
}

#[test]
fn a_sync_through_a_hard_link_outside_the_folder_counts() {
    let rig = Rig::new();
    let (mut writer, mut syncer) = (rig.start(), rig.start());
    writer.run(&append("log", "kept"));
    fs::hard_link(rig.path("log"), rig.path("../outside")).unwrap();
    syncer.run(&fsync("../outside"));

    assert_eq!(losses(&rig.cut_power(writer).unwrap()), []);
    assert_eq!(rig.text("log"), "kept");
    assert_eq!(syncer.receive(), None, "the undo ends all processes");
}

#[test]
fn nothing_is_undone_after_a_call_that_cannot_be_inspected() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&append("log", "kept"));
    node.run(&Action::HideDescriptors);
    node.run(&fsync("log"));

    let result = rig.cut_power(node);

    assert_eq!(rig.text("log"), "kept");
    // Root with all its capabilities can still read the process.
    let is_refused = matches!(result, Err(SupervisorError::Unreadable { .. }));
    assert!(
        is_refused || geteuid().is_root() && result.is_ok(),
        "{result:?}"
    );
    let mut node = rig.start();
    node.run(&append("log", " lost"));
    assert_eq!(losses(&rig.cut_power(node).unwrap()), [("log", 5)]);
}

#[test]
fn only_a_sync_that_names_a_file_makes_it_durable() {
    let rig = Rig::new();
    fs::write(rig.path("../source"), "k").unwrap();
    let store = |sync| Use::Store { byte: b'K', sync };
    for (other, expected) in [
        (open("log", Use::Syncfs), "old new"),
        (open("log", store(true)), "Kld new"),
        (open("log", store(false)), "old"),
        (open("other", store(true)), "old"),
        (open("log", Use::CopyFrom("../source".into())), "old"),
        (open("log", Use::Allocate(9)), "old"),
        (Action::SyncFolder(".".into()), "old"),
    ] {
        fs::write(rig.path("log"), "old").unwrap();
        fs::write(rig.path("other"), "old").unwrap();
        let mut node = rig.start();
        node.run(&append("log", " new"));
        node.run(&other);
        rig.cut_power(node).unwrap();
        assert_eq!(rig.text("log"), expected, "{other:?}");
    }
}

#[test]
fn what_is_written_back_is_kept_and_its_mapping_is_still_followed() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&append("log", "kept"));
    let store = |byte| open("log", Use::Store { byte, sync: false });
    node.run(&store(b'K'));
    rig.supervisor.write_back().unwrap();
    node.run(&store(b'L'));

    rig.cut_power(node).unwrap();

    assert_eq!(rig.text("log"), "Kept");
}

#[test]
fn acknowledged_writes_survive_a_cut_at_any_moment() {
    for moment in 1..=20 {
        let rig = Rig::new();
        let mut node = rig.start();
        for _ in 0..3 {
            node.send(&Action::Background(
                Action::Acknowledge("log".into(), 10_000).into(),
            ));
        }
        for _ in 0..moment {
            node.receive().unwrap().unwrap();
        }
        rig.supervisor.freeze().unwrap();
        rig.supervisor.undo(Loss::All).unwrap();

        let acknowledged = moment + std::iter::from_fn(|| node.receive()).count();
        assert!(rig.text("log").len() >= acknowledged);
    }
}

#[test]
fn nothing_starts_or_writes_between_the_cut_and_the_undo() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&append("log", "lost"));
    rig.supervisor.freeze().unwrap();
    node.send(&fsync("log"));

    let refusal = rig.spawn(Node::command(rig.root.path())).err().unwrap();
    assert_eq!(refusal.raw_os_error(), Some(libc::EBUSY));
    wait_until("it opens the file", || node.is_in_call(libc::SYS_openat));
    assert_eq!(
        losses(&rig.supervisor.undo(Loss::All).unwrap()),
        [("log", 4)]
    );
    assert_eq!(node.receive(), None);
}

#[test]
fn a_truncation_by_openat2_is_undone() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&append("log", "kept"));
    node.run(&fsync("log"));
    node.run(&Action::Openat2("log".to_owned()));
    assert_eq!(rig.text("log"), "");

    rig.cut_power(node).unwrap();

    assert_eq!(rig.text("log"), "kept");
}

#[test]
fn forgotten_writes_are_kept() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&append("log", "kept"));
    rig.supervisor.forget().unwrap();
    node.run(&append("log", " lost"));

    rig.cut_power(node).unwrap();

    assert_eq!(rig.text("log"), "kept");
}

#[test]
fn a_node_without_write_calls_is_refused() {
    let rig = Rig::new();
    let result = rig.cut_power(rig.start());
    assert_eq!(
        result,
        Err(SupervisorError::NoWrites { data: rig.path("") })
    );

    fs::write(rig.path("map"), vec![1; 33 << 20]).unwrap();
    let mut node = rig.start();
    node.run(&open(
        "map",
        Use::Store {
            byte: b'O',
            sync: false,
        },
    ));
    let result = rig.cut_power(node);
    assert_eq!(
        result,
        Err(SupervisorError::OnlyMapped {
            example: "map".into()
        })
    );
    assert!(rig.text("map").starts_with('O'));
}

#[test]
fn a_read_only_file_is_restored() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&append("segment", "lost"));
    node.run(&open("segment", Use::MakeReadOnly));

    rig.cut_power_as(node, Loss::KeptNames).unwrap();

    let metadata = fs::metadata(rig.path("segment")).unwrap();
    assert_eq!(
        (metadata.len(), metadata.permissions().mode() & 0o777),
        (0, 0o400)
    );
}

#[test]
fn writes_of_descendants_are_undone() {
    let rig = Rig::new();
    let mut node = rig.shell("sh -c 'echo lost >> log' & wait; echo done >&0; read end");
    node.line().unwrap();

    assert_eq!(losses(&rig.cut_power(node).unwrap()), [("log", 5)]);
}

#[test]
fn the_folder_may_appear_later_behind_a_link_into_a_private_tmpfs() {
    let root = tempfile::tempdir().unwrap();
    let mount = root.path().join("mount");
    fs::create_dir(&mount).unwrap();
    symlink(mount.join("later"), root.path().join("data")).unwrap();
    let rig = Rig::in_folder(root);
    let command = || {
        let mut command = Node::command(rig.root.path());
        sys::mount_privately(&mut command, &mount);
        command
    };
    if let Err(error) = Node::spawn(command()) {
        return eprintln!("skipped, since this machine refuses user namespaces: {error}");
    }
    let mut node = rig.spawn(command()).unwrap();
    node.run(&append("mount/early", "outside"));
    node.run(&Action::MakeFolder("mount/later".into()));
    node.run(&append("data/replaced", "old"));
    node.run(&append("data/new", "kept"));
    node.run(&fsync("data/new"));
    node.run(&Action::Rename("data/new".into(), "data/replaced".into()));
    node.run(&Action::ChangeFolder(rig.path("")));
    // The disk has room for only one of these at a time.
    for _ in 0..2 {
        node.run(&append("large", &"x".repeat(600_000)));
        node.run(&Action::Unlink("large".into()));
    }
    node.run(&append("replaced", " lost"));
    assert_eq!(rig.supervisor.clock().unwrap().unpatched, [""; 0]);
    let inside = format!("/proc/{}/cwd/replaced", node.process.id());
    let file = fs::File::open(inside).unwrap();

    assert_eq!(losses(&rig.cut_power(node).unwrap()), [("replaced", 5)]);
    assert_eq!(std::io::read_to_string(file).unwrap(), "kept");
}

#[test]
fn a_store_after_mprotect_is_lost_and_no_refused_sync_keeps_it() {
    let rig = Rig::new();
    let mut node = rig.start();
    for action in [
        append("map", "old"),
        fsync("map"),
        open("map", Use::StoreInVain(b'x')),
    ] {
        node.run(&action);
    }

    rig.cut_power(node).unwrap();

    assert_eq!(rig.text("map"), "old");
}
