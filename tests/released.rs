//! Today's code accepts what was written for earlier releases; see `released/README.md`.

#[path = "released/command_lines.rs"]
mod command_lines;
#[path = "released/files.rs"]
mod files;
#[path = "released/legacy.rs"]
mod legacy;
#[path = "released/phrases.rs"]
mod phrases;
#[path = "released/stored.rs"]
mod stored;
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
const CFGSYNC_SERVER: &str = env!("CARGO_BIN_EXE_cfgsync-server-command");
const CFGSYNC_CLIENT: &str = env!("CARGO_BIN_EXE_cfgsync-client-command");
const KV_NODE: &str = env!("CARGO_BIN_EXE_openraft-kv-node");

#[test]
fn flags_and_variables_are_accepted() {
    command_lines::check(TRELLIS, &sample("commands/trellis.txt"));
    command_lines::check(CFGSYNC_SERVER, &sample("commands/cfgsync-server.txt"));
    command_lines::check(CFGSYNC_CLIENT, &sample("commands/cfgsync-client.txt"));
}

fn sample(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("released/e283cb3")
        .join(path)
}

/// A sample of 9009a13.
fn earlier(path: &str) -> PathBuf {
    sample("../9009a13").join(path)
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

/// The command in a copy of a sample folder, with the node program that the samples name.
fn trellis_in(folder: &str) -> TrellisCommand {
    let trellis = TrellisCommand::new(TRELLIS);
    copy(&sample(folder), &trellis.path(""));
    fs::create_dir(trellis.path("bin")).unwrap();
    symlink(KV_NODE, trellis.path("bin/openraft-kv-node")).unwrap();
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

/// It compiles only if the types have kept their auto traits.
const _: () = {
    use std::panic::{RefUnwindSafe, UnwindSafe};

    const fn is_unwind_safe<T: UnwindSafe + RefUnwindSafe>() {}
    is_unwind_safe::<trellis_chain::ChainObserver>();
    is_unwind_safe::<trellis_chain::ChainState>();
};
