//! A file that the processes of a node inherit, open and locked. It finds a daemon that has no other sign of its node.

use std::{
    collections::{BTreeMap, HashMap},
    ffi::CString,
    fs::File,
    io,
    os::{
        fd::IntoRawFd as _,
        unix::{ffi::OsStrExt as _, process::CommandExt as _},
    },
    path::{self, Path, PathBuf},
    process::Command,
};

use parking_lot::Mutex;
use rustix::{
    fs::{FlockOperation, Mode, OFlags, flock, open},
    process::Pid,
};

use crate::label::Label;

static PATHS: Mutex<BTreeMap<u64, PathBuf>> = Mutex::new(BTreeMap::new());

/// Makes the process of `command` open it in its working directory, so that no other child of the harness has it.
pub(super) fn give(command: &mut Command, mark: u64) -> io::Result<()> {
    let folder = command.get_current_dir().unwrap_or(Path::new("."));
    let path = path::absolute(folder.join(".trellis-token"))?;
    let name = CString::new(path.as_os_str().as_bytes())?;
    let take = move || {
        let file = open(
            &name,
            OFlags::WRONLY | OFlags::CREATE,
            Mode::RUSR | Mode::WUSR,
        )?;
        // Without locks, it always counts as held.
        let _ = flock(&file, FlockOperation::LockShared);
        let _ = file.into_raw_fd();
        Ok(())
    };
    #[expect(
        unsafe_code,
        reason = "the only way to run something between fork and exec"
    )]
    // SAFETY: the closure makes two system calls, and allocates nothing.
    unsafe {
        command.pre_exec(take);
    }
    PATHS.lock().insert(mark, path);
    Ok(())
}

/// The processes that have a token of `label`, with their marks; none without `lsof`.
pub(super) fn holders(label: &Label) -> HashMap<Pid, u64> {
    let mut paths = PATHS.lock().clone();
    paths.retain(|mark, _| label.has_mark(*mark));
    paths
        .into_iter()
        .flat_map(|(mark, path)| writers(&path).into_iter().map(move |pid| (pid, mark)))
        .collect()
}

fn writers(path: &Path) -> Vec<Pid> {
    // `lsof` is slow, so the lock is tried first.
    let is_held = |file: File| file.try_lock().is_err() || file.unlock().is_err();
    if !File::open(path).is_ok_and(is_held) {
        return Vec::new();
    }
    let output = Command::new("lsof")
        .env("PATH", "/usr/sbin:/usr/bin")
        .args(["-n", "-P", "-Fpa"])
        .arg(path)
        .output();
    let output = output.map_or_default(|it| it.stdout);
    // Each process has a line `pID`, and `aw` if it writes. Any program may read the file.
    let text = String::from_utf8_lossy(&output);
    let writers = text.split('p').filter(|it| it.contains("\naw\n"));
    writers
        .filter_map(|it| Pid::from_raw(it.lines().next()?.parse().ok()?))
        .collect()
}
