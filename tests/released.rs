//! Today's code accepts what was written for earlier releases.

#[path = "released/applications.rs"]
mod applications;
#[path = "released/faults.rs"]
mod faults;
#[path = "released/files.rs"]
mod files;
#[path = "released/legacy.rs"]
mod legacy;
#[path = "released/stored.rs"]
mod stored;
#[path = "released/suites.rs"]
mod suites;
#[path = "released/trials.rs"]
mod trials;
#[path = "released/versions.rs"]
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

const V0_0_2: &str = "e283cb3";
const V0_1_0: &str = "ba129d29";
const V0_1_1: &str = "5e2428ff";
const V0_1_2: &str = "26d14e17";
const V0_1_3: &str = "51fc7a37";
/// The releases whose folders have `commands` and `runs`.
const RELEASES: [&str; 5] = [V0_0_2, V0_1_0, V0_1_1, V0_1_2, V0_1_3];

fn sample_of(release: &str, path: &str) -> PathBuf {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("released");
    samples.join(release).join(path)
}

/// A sample of e283cb3.
fn sample(path: &str) -> PathBuf {
    sample_of(V0_0_2, path)
}

/// A sample of 9009a13.
fn earlier(path: &str) -> PathBuf {
    sample_of("9009a13", path)
}

/// The command in a copy of a sample folder of 9009a13.
fn earlier_in(folder: &str) -> TrellisCommand {
    let trellis = TrellisCommand::new(TRELLIS);
    copy(&earlier(folder), &trellis.path(""));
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

/// The command in a copy of a sample folder of e283cb3.
fn trellis_in(folder: &str) -> TrellisCommand {
    trellis_of(V0_0_2, folder)
}

/// The command in a copy of a sample folder, with the node programs that the samples name.
fn trellis_of(release: &str, folder: &str) -> TrellisCommand {
    let trellis = TrellisCommand::new(TRELLIS);
    copy(&sample_of(release, folder), &trellis.path(""));
    fs::create_dir(trellis.path("bin")).unwrap();
    symlink(KV_NODE, trellis.path("bin/openraft-kv-node")).unwrap();
    symlink(SCRIPT_NODE, trellis.path("bin/script-node")).unwrap();
    trellis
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
