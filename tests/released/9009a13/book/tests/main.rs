//! Runs the examples of 9009a13 and its feature files, and the entry points that they do not reach.
#![allow(deprecated)]

mod entry_points;
mod logos;
mod programs;

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use tempfile::TempDir;
use tests::trellis_command::TrellisCommand;

fn sample(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

/// The program of this crate under each of its names.
struct Programs(TempDir);

impl Programs {
    fn new() -> Self {
        // Hard links, because the program resolves symbolic ones.
        let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        for name in [
            "suite",
            "trellis-command",
            "openraft-kv-node",
            "devchain-node",
            "projection-node",
            "cfgsync-server-command",
            "cfgsync-client-command",
        ] {
            fs::hard_link(env!("CARGO_BIN_EXE_book-9009a13"), folder.path().join(name)).unwrap();
        }
        symlink("devchain-node", folder.path().join("devchain")).unwrap();
        Self(folder)
    }

    fn command(&self, name: &str) -> TrellisCommand {
        TrellisCommand::new(self.0.path().join(name))
    }
}
