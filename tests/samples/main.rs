//! Runs the command on the samples in `tests/files`, `tests/suites` and `tests/stored`.

mod files;
mod stored;
mod suites;
mod versions;

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use test_support::trellis_command::TrellisCommand;

const TRELLIS: &str = env!("CARGO_BIN_EXE_trellis-command");
const KV_NODE: &str = env!("CARGO_BIN_EXE_openraft-kv-node");
const SCRIPT_NODE: &str = env!("CARGO_BIN_EXE_script-node");

/// A path below `tests`.
fn sample(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// The command in a copy of a folder below `tests`, with the node programs that the samples name.
fn trellis_in(folder: &str) -> TrellisCommand {
    let trellis = TrellisCommand::new(TRELLIS);
    copy(&sample(folder), &trellis.path(""));
    fs::create_dir(trellis.path("bin")).unwrap();
    symlink(KV_NODE, trellis.path("bin/openraft-kv-node")).unwrap();
    symlink(SCRIPT_NODE, trellis.path("bin/script-node")).unwrap();
    trellis
}

fn parse(text: &str) -> serde_json::Value {
    serde_json::from_str(text).unwrap()
}

/// All files below `path`, with their bytes.
fn contents(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    match fs::read_dir(path) {
        Ok(entries) => entries
            .flat_map(|it| contents(&it.unwrap().path()))
            .collect(),
        Err(_) => [(path.to_owned(), fs::read(path).unwrap())].into(),
    }
}

fn read(file: &Path) -> String {
    fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// Copies no permissions, because the checkout may be read-only.
fn copy(from: &Path, to: &Path) {
    if from.is_dir() {
        fs::create_dir_all(to).unwrap();
        for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
            copy(&entry.path(), &to.join(entry.file_name()));
        }
    } else {
        fs::write(to, fs::read(from).unwrap()).unwrap();
    }
}
