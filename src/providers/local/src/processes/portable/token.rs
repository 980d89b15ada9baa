//! A file that the processes of a node inherit, open and locked. It finds a daemon that has no other sign of its node.

use std::{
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

use rustix::{
    fs::{FlockOperation, Mode, OFlags, flock, open},
    process::Pid,
};

pub(super) struct Token(PathBuf);

impl Token {
    /// Makes the process of `command` open it in its working directory, so that no other child of the harness has it.
    pub(super) fn give(command: &mut Command) -> io::Result<Self> {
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
        Ok(Self(path))
    }

    /// The processes that still have it; none without `lsof`.
    pub(super) fn holders(&self) -> Vec<Pid> {
        // `lsof` is slow, so the lock is tried first.
        let is_held = |file: File| file.try_lock().is_err() || file.unlock().is_err();
        if !File::open(&self.0).is_ok_and(is_held) {
            return Vec::new();
        }
        let output = Command::new("lsof")
            .env("PATH", "/usr/sbin:/usr/bin")
            .args(["-n", "-P", "-Fpa"])
            .arg(&self.0)
            .output();
        let output = output.map(|it| it.stdout).unwrap_or_default();
        // Each process has a line `pID`, and `aw` if it writes. Any program may read the file.
        let text = String::from_utf8_lossy(&output);
        let writers = text.split('p').filter(|it| it.contains("\naw\n"));
        writers
            .filter_map(|it| Pid::from_raw(it.lines().next()?.parse().ok()?))
            .collect()
    }
}
