//! Runs commands on copies of the user's folder, in a private view of the file system.
//!
//! The copy is mounted over the folder, so every path to the folder leads to the copy. Changes to
//! any other file vanish when the command ends.

use std::{
    env,
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
    time::Duration,
};

use rustix::io::Errno;
use trellis_bootstrap::{Supervisor, check_supervisor, is_disk_full};
use trellis_local::Workspace;
use trellis_os::{ALLOW_NAMESPACES, PrivateView, ViewOptions};
use walkdir::WalkDir;

use crate::{SearchError, error::cannot_write, trial::unique_name};

/// The size of the largest folder, without the holes of its files.
const BYTES_MAX: u64 = 256 << 20;
/// Each saved moment looks at all files.
const FILES_MAX: usize = 20_000;
/// So much of the end of an output is shown.
const OUTPUT_BYTES_MAX: u64 = 2_000;
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// The folder of the user, and a private one for its copies.
pub(super) struct Sandbox {
    /// Without symbolic links.
    pub(super) folder: PathBuf,
    workspace: Workspace,
    view: PrivateView,
}

/// The place in which one command at a time runs.
pub(super) struct Slot {
    /// The parent of the other two.
    root: PathBuf,
    pub(super) copy: PathBuf,
    /// The `TMPDIR` of the program.
    pub(super) temporary: PathBuf,
}

/// Where and how a command runs.
pub(super) struct Setting<'a> {
    pub(super) slot: &'a Slot,
    pub(super) role: Role<'a>,
    pub(super) timeout: Duration,
}

pub(super) enum Role<'a> {
    Program {
        supervisor: &'a Supervisor,
        input: Stdio,
    },
    Check {
        /// Whether the machine seems to have been started again. Some stores trust unsynced data
        /// only within one boot.
        has_rebooted: bool,
        has_own_network: bool,
    },
}

/// How a command has ended.
pub(super) struct Ended {
    /// `None` if its time was over.
    status: Option<ExitStatus>,
    timeout: Duration,
    /// The end of what it has printed.
    pub(super) output: String,
}

impl Sandbox {
    /// `state` is the folder with the run ledgers.
    pub(super) async fn new(given: &Path, state: &Path) -> Result<Self, SearchError> {
        check_supervisor().map_err(|error| SearchError::new(error.to_string()))?;
        let refused = |problem: &str| {
            let folder = given.display();
            SearchError::new(format!(
                "cannot copy the folder {folder}: {problem}; name the folder with the program's files by --in"
            ))
        };
        let folder = given.canonicalize();
        let folder = folder.map_err(|error| refused(&error.to_string()))?;
        let temporary = env::temp_dir();
        let real_temporary = temporary.canonicalize().map_err(cannot_write(&temporary))?;
        if real_temporary.starts_with(&folder) {
            return Err(refused(
                "Trellis keeps its copies in TMPDIR, which is inside it",
            ));
        }
        check_size(&folder).map_err(|problem| refused(&problem))?;

        let run = format!("crash-test-{}-{:04x}", unique_name(), fastrand::u16(..));
        let run = run
            .parse()
            .expect("it has only letters, digits and hyphens");
        let workspace = Workspace::create(state, run).map_err(|error| {
            let cause = readable::in_one_line(&error);
            let folder = temporary.display();
            SearchError::new(format!("cannot prepare the copies in {folder}: {cause}"))
        })?;
        let boot_id = format!("{}\n", uuid::Uuid::new_v4());
        fs::write(workspace.path().join("boot_id"), boot_id)?;
        let memory = workspace.path().join("overlays");
        fs::create_dir(&memory)?;
        let view = PrivateView::new(usual_places(&folder), &memory)?;
        let sandbox = Self {
            folder,
            workspace,
            view,
        };
        sandbox.try_mounts().await?;
        Ok(sandbox)
    }

    /// The private folder with all copies.
    pub(super) fn work(&self) -> &Path {
        self.workspace.path()
    }

    pub(super) fn slot(&self, name: &str) -> Result<Slot, SearchError> {
        let root = self.work().join(name);
        let copy = root.join("copy");
        fs::create_dir_all(&copy).map_err(cannot_write(&copy))?;
        Ok(Slot {
            temporary: root.join("tmp"),
            copy,
            root,
        })
    }

    /// Runs `command` to its end, and then ends every process that it has started.
    pub(super) async fn run(
        &self,
        mut command: Command,
        setting: Setting<'_>,
    ) -> io::Result<Ended> {
        let Setting {
            slot,
            role,
            timeout,
        } = setting;
        let mut output = tempfile::tempfile_in(self.work())?;
        command
            .env("PWD", &self.folder)
            .stdout(output.try_clone()?)
            .stderr(output.try_clone()?);
        let boot_id = self.work().join("boot_id");
        let mut writable = vec![(&*slot.copy, &*self.folder)];
        let mut supervised_by = None;
        let mut is_offline = false;
        match role {
            Role::Program { supervisor, input } => {
                // A file in an overlay could not be moved into the copy.
                trellis_os::remove_all(&slot.temporary)?;
                fs::create_dir(&slot.temporary)?;
                writable.push((&slot.root, &slot.root));
                command.env("TMPDIR", &slot.temporary).stdin(input);
                supervised_by = Some(supervisor);
            }
            Role::Check {
                has_rebooted,
                has_own_network,
            } => {
                writable.extend(has_rebooted.then(|| (&*boot_id, Path::new(BOOT_ID))));
                command.stdin(Stdio::null());
                is_offline = has_own_network;
            }
        }
        let options = ViewOptions {
            writable: &writable,
            directory: &self.folder,
            has_own_network: is_offline,
        };
        self.view.apply(&mut command, &options)?;
        if let Some(supervisor) = supervised_by {
            supervisor.prepare(&mut command);
        }
        Ok(Ended {
            status: self.workspace.run(command, timeout).await?,
            timeout,
            output: end_of(&mut output)?,
        })
    }

    async fn try_mounts(&self) -> Result<(), SearchError> {
        let mut nothing = Command::new("sh");
        nothing.args(["-c", ":"]);
        let setting = Setting {
            slot: &self.slot("program")?,
            role: Role::Check {
                has_rebooted: true,
                has_own_network: false,
            },
            timeout: Duration::from_mins(1),
        };
        self.run(nothing, setting).await.map(drop).map_err(|error| {
            let problem = match Errno::from_io_error(&error) {
                Some(Errno::MFILE | Errno::NFILE) => readable::in_one_line(&error),
                Some(Errno::NOSYS) => "that needs Linux 5.13 or later".to_owned(),
                _ => format!("{error}; {ALLOW_NAMESPACES}"),
            };
            SearchError::new(format!(
                "cannot mount a copy in place of the folder: {problem}"
            ))
        })
    }
}

/// The directories in which programs usually write, and which may lie below a read-only one.
fn usual_places(folder: &Path) -> Vec<PathBuf> {
    let mut places: Vec<PathBuf> = ["/var/tmp", "/dev/shm", "/run/lock"].map(Into::into).into();
    places.push(env::temp_dir());
    places.extend(env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from));
    places.extend(env::current_dir());
    places.extend(folder.parent().map(Path::to_owned));
    if let Some(home) = env::home_dir() {
        // The home folder itself cannot be covered if something is mounted in it.
        places.extend([".cache", ".config", ".local"].map(|it| home.join(it)));
        places.push(home);
    }
    places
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
            None => format!("does not end within {:?}", readable::rounded(self.timeout)),
        }
    }

    /// Its output as lines that follow a message.
    pub(super) fn quoted(&self) -> String {
        let lines = self.output.lines().map(|line| format!("\n  | {line}"));
        lines.collect()
    }
}

/// Adds a line about the disk with the copies to an error of the supervisor, if that disk was full.
pub(super) fn explain_full_disk(error: String) -> String {
    // The cause is text, because it comes from another process.
    if error.contains(&io::Error::from(Errno::NOSPC).to_string()) {
        error + &describe_disk()
    } else {
        error
    }
}

/// A line about the disk with the copies, for a failure that no fault has caused.
///
/// A command that fills the disk often removes its files before it exits, and its error message
/// may not have fit on that disk. So the line shows the free space unless there is plenty.
pub(super) fn describe_disk() -> String {
    let folder = env::temp_dir();
    let state = match rustix::fs::statvfs(&folder) {
        Ok(_) if is_disk_full(&folder) => {
            "is full; free some space, or set TMPDIR to a folder on a larger disk".to_owned()
        }
        Ok(disk) if disk.f_bavail.saturating_mul(disk.f_frsize) < 4 * BYTES_MAX => {
            let mib = disk.f_bavail.saturating_mul(disk.f_frsize) >> 20;
            format!("has {mib} MiB free; TMPDIR chooses another folder")
        }
        _ => return String::new(),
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
