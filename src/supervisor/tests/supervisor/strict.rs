//! The strict rules, under which sizes and names need a sync.

use std::{collections::BTreeMap, fs, path::Path};

use fastrand::Rng;

use crate::{
    child::{Action, Use},
    rig::{Rig, append, fsync, open},
};

/// The content of each file below `folder`; none for a folder.
fn tree(folder: &Path) -> BTreeMap<String, Option<Vec<u8>>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let path = entry.path();
        if path.is_dir() {
            all.extend(tree(&path));
        }
        all.insert(path.display().to_string(), fs::read(path).ok());
    }
    all
}

#[test]
fn without_any_sync_everything_is_as_before() {
    for seed in 0..30 {
        let (rig, mut random) = (Rig::new(), Rng::with_seed(seed));
        fs::create_dir(rig.path("d")).unwrap();
        for name in ["a", "b", "d/a"] {
            fs::write(rig.path(name), name.repeat(3_000)).unwrap();
        }
        let before = tree(&rig.path(""));
        rig.supervisor.make_strict().unwrap();
        let mut node = rig.start();
        node.run(&append("a", "x"));
        for _ in 0..25 {
            let names = ["a", "b", "c", "d", "e", "d/a", "d/b", "e/a"];
            let [name, other] = [(); 2].map(|()| random.choice(names).unwrap().to_owned());
            // Many of them fail, which must change nothing.
            let _ = node.attempt(&match random.u8(..10) {
                0 => open(&name, Use::Pwrite(random.u64(..9_000), vec![7; 5_000])),
                1 => open(&name, Use::Resize(random.u64(..9_000))),
                2 => Action::Open(name, libc::O_TRUNC, Use::Write(0, "new".into())),
                3 | 4 => Action::Rename(name, other),
                5 => Action::Link(name, other),
                6 | 7 => Action::Unlink(name),
                8 => Action::MakeFolder(name),
                _ => Action::RemoveFolder(name),
            });
        }

        rig.cut_power(node).unwrap();

        assert!(tree(&rig.path("")) == before, "seed {seed}");
    }
}

#[test]
fn a_replacement_needs_a_sync_of_the_file_and_of_its_folder() {
    for (synced, expected) in [(None, "old"), (Some("d"), "old"), (Some("."), "new")] {
        let rig = Rig::new();
        fs::create_dir(rig.path("d")).unwrap();
        fs::write(rig.path("state"), "old").unwrap();
        rig.supervisor.make_strict().unwrap();
        let mut node = rig.start();
        node.run(&append("fresh", "new"));
        node.run(&fsync("fresh"));
        node.run(&Action::Rename("fresh".into(), "state".into()));
        if let Some(folder) = synced {
            node.run(&Action::SyncFolder(folder.into()));
        }

        let undone = rig.cut_power(node).unwrap();

        assert_eq!(rig.text("state"), expected, "{synced:?}");
        assert_eq!(undone.names.is_empty(), expected == "new");
        assert!(!rig.path("fresh").exists());
    }
}
