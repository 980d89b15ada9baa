//! Runs commands on copies of the user's folder. Each copy is mounted over that folder for its command, so no path leads to the original.

use std::{
    env,
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    time::Duration,
};

use rustix::io::Errno;
use tokio::{process::Command, time::timeout};
use trellis_bootstrap::{Supervisor, check_supervisor, is_disk_full};
use trellis_os::{ALLOW_NAMESPACES, Tether};
use walkdir::WalkDir;

use crate::{SearchError, error::cannot_write};

/// The size of the largest folder, without the holes of its files.
const BYTES_MAX: u64 = 256 << 20;
/// Each saved moment looks at all files.
const FILES_MAX: usize = 20_000;
/// So much of the end of an output is shown.
const OUTPUT_BYTES_MAX: u64 = 2_000;
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// The folder of the user, and a temporary one for its copies.
pub(super) struct Sandbox {
    /// Without symbolic links.
    pub(super) folder: PathBuf,
    work: PathBuf,
}

/// Where and how a command runs.
pub(super) struct Setting<'a> {
    pub(super) copy: &'a Path,
    pub(super) supervisor: Option<&'a Supervisor>,
    /// Whether the machine seems to have been started again. Some stores trust unsynced data only within one boot.
    pub(super) has_rebooted: bool,
    pub(super) input: Stdio,
    pub(super) within: Duration,
}

/// How a command has ended.
pub(super) struct Ended {
    /// `None` if its time was over.
    status: Option<ExitStatus>,
    within: Duration,
    /// The end of what it has printed.
    pub(super) output: String,
}

impl Sandbox {
    pub(super) async fn new(given: &Path) -> Result<Self, SearchError> {
        check_supervisor().map_err(|error| SearchError::new(error.to_string()))?;
        let refused = |problem: &str| {
            let folder = given.display();
            SearchError::new(format!(
                "cannot copy the folder {folder}: {problem}; name the folder with the program's files by --in"
            ))
        };
        let folder = given.canonicalize();
        let folder = folder.map_err(|error| refused(&error.to_string()))?;
        if env::temp_dir().canonicalize()?.starts_with(&folder) {
            return Err(refused("the temporary folder is in it"));
        }
        check_size(&folder).map_err(|problem| refused(&problem))?;
        let work = tempfile::TempDir::with_prefix("trellis-copies-");
        let work = work.map_err(cannot_write(&env::temp_dir()))?.keep();
        let sandbox = Self { folder, work };
        let boot_id = format!("{}\n", uuid::Uuid::new_v4());
        fs::write(sandbox.work.join("boot_id"), boot_id)?;
        sandbox.try_mounts().await?;
        Ok(sandbox)
    }

    /// A new folder for a copy.
    pub(super) fn place_for(&self, name: &str) -> Result<PathBuf, SearchError> {
        let copy = self.work.join(name);
        fs::create_dir_all(&copy).map_err(cannot_write(&copy))?;
        Ok(copy.canonicalize()?)
    }

    /// Runs `command` to its end, and then kills the rest of its process group.
    pub(super) async fn run(
        &self,
        mut command: Command,
        setting: Setting<'_>,
    ) -> io::Result<Ended> {
        let mut output = tempfile::tempfile_in(&self.work)?;
        command.stdin(setting.input).env("PWD", &self.folder);
        command
            .stdout(output.try_clone()?)
            .stderr(output.try_clone()?);
        let boot_id = self.work.join("boot_id");
        let mut mounts = vec![[setting.copy, &self.folder]];
        mounts.extend(setting.has_rebooted.then(|| [&boot_id, Path::new(BOOT_ID)]));
        trellis_os::substitute(command.as_std_mut(), &mounts, &self.folder)?;
        if let Some(supervisor) = setting.supervisor {
            supervisor.prepare(command.as_std_mut());
        }
        let (mut child, tether) = Tether::spawn(&mut command)?;
        let status = timeout(setting.within, child.wait()).await.ok();
        drop(tether);
        Ok(Ended {
            status: status.transpose()?,
            within: setting.within,
            output: end_of(&mut output)?,
        })
    }

    async fn try_mounts(&self) -> Result<(), SearchError> {
        let mut nothing = Command::new("sh");
        nothing.args(["-c", ":"]);
        let setting = Setting {
            copy: &self.place_for("program")?,
            supervisor: None,
            has_rebooted: true,
            input: Stdio::null(),
            within: Duration::from_mins(1),
        };
        self.run(nothing, setting).await.map(drop).map_err(|error| {
            let problem = match Errno::from_io_error(&error) {
                Some(Errno::MFILE | Errno::NFILE) => readable::in_one_line(&error),
                _ => format!("{error}; {ALLOW_NAMESPACES}"),
            };
            SearchError::new(format!(
                "cannot mount a copy in place of the folder: {problem}"
            ))
        })
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        // A leftover only takes space.
        let _ = trellis_os::remove_all(&self.work);
    }
}

impl Ended {
    pub(super) fn is_success(&self) -> bool {
        self.status.is_some_and(|it| it.success())
    }

    pub(super) fn has_timed_out(&self) -> bool {
        self.status.is_none()
    }

    /// Continues a sentence about its command.
    pub(super) fn describe(&self) -> String {
        match self.status {
            Some(status) => format!("fails ({status})"),
            None => format!("does not end within {:?}", readable::rounded(self.within)),
        }
    }

    /// Its output as lines that follow a message.
    pub(super) fn quoted(&self) -> String {
        let lines = self.output.lines().map(|line| format!("\n  | {line}"));
        lines.collect()
    }
}

/// A line about the disk with the copies, for a failure that no fault has caused.
///
/// A command that fills the disk often removes its files before it exits, and its error message
/// may not have fit on that disk. So the line shows the free space even if some is left.
pub(super) fn describe_disk() -> String {
    let folder = env::temp_dir();
    let state = match rustix::fs::statvfs(&folder) {
        Ok(_) if is_disk_full(&folder) => {
            "is full; free some space, or set TMPDIR to a folder on a larger disk".to_owned()
        }
        Ok(disk) => {
            let mib = disk.f_bavail.saturating_mul(disk.f_frsize) >> 20;
            format!("has {mib} MiB free; TMPDIR chooses another folder")
        }
        Err(_) => return String::new(),
    };
    format!(
        "\nthe copies are in the temporary folder {}, whose disk {state}",
        folder.display()
    )
}

/// Stops at the first file beyond a limit.
fn check_size(folder: &Path) -> Result<(), String> {
    if !folder.is_dir() {
        return Err("it is no folder".to_owned());
    }
    let mut bytes = 0;
    for (index, entry) in WalkDir::new(folder).into_iter().enumerate() {
        let file = entry.and_then(|it| it.metadata());
        let file = file.map_err(|error| error.to_string())?;
        bytes += file.len().min(file.blocks() * 512);
        if index > FILES_MAX || bytes > BYTES_MAX {
            let mib = BYTES_MAX >> 20;
            return Err(format!("it has more than {mib} MiB or {FILES_MAX} files"));
        }
    }
    Ok(())
}

fn end_of(output: &mut File) -> io::Result<String> {
    let skipped = output.metadata()?.len().saturating_sub(OUTPUT_BYTES_MAX);
    output.seek(SeekFrom::Start(skipped))?;
    let mut bytes = Vec::new();
    output.take(OUTPUT_BYTES_MAX).read_to_end(&mut bytes)?;
    let mark = if skipped > 0 { ".. " } else { "" };
    Ok(format!(
        "{mark}{}",
        String::from_utf8_lossy(&bytes).trim_end()
    ))
}
