//! The strict rules, under which a name needs a sync of its own folder.

use std::fs;

use crate::{
    child::Action,
    rig::{Rig, append, fsync},
};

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
