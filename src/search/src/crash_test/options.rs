//! The options of a crash test, on the command line and in Rust.

use std::{ffi::OsString, fmt, num::NonZeroUsize, path::PathBuf, time::Duration};

use clap::{Args, ValueEnum};
use readable::joined;

use super::script::quote;

const DEFAULT_FAULTS: [CrashFault; 3] = [
    CrashFault::Kills,
    CrashFault::PowerLosses,
    CrashFault::LostSaves,
];
const DEFAULT_LIMIT: Duration = Duration::from_mins(10);

/// Tests whether a command can lose data in a kill or a power loss.
///
/// It runs the program on a copy of a folder, and checks each state in which a crash could leave that copy.
/// The program and the check see the copy at the path of the folder. Neither can change a real file, inside the folder or outside it.
/// Without --check, a state fails if a file has lost all its content, or if a successful save is undone.
///
/// Exit code: 0 every state was checked and none has failed, 1 one has failed, 2 there is no verdict, 130 interrupted.
#[derive(Debug, Clone, Args)]
#[command(verbatim_doc_comment)]
#[must_use]
pub struct CrashTest {
    /// The folder with the files of the program
    #[arg(long = "in", value_name = "FOLDER", default_value = ".")]
    pub(super) folder: PathBuf,
    /// A shell command that fails if the files are damaged; TRELLIS_SUCCEEDED is 1 if the program had exited with 0 before the crash, and else 0
    #[arg(long, value_name = "COMMAND")]
    pub(super) check: Option<String>,
    /// The faults to try
    #[arg(long, value_name = "LIST", value_delimiter = ',', default_values_t = DEFAULT_FAULTS)]
    pub(super) faults: Vec<CrashFault>,
    /// A file or folder whose changes do not matter, such as a log, a history or a cache
    #[arg(long, value_name = "PATH")]
    pub(super) ignore: Vec<PathBuf>,
    /// Go on after a failure, and report the first one of each fault
    #[arg(long)]
    pub(super) keep_going: bool,
    /// How long the program may run, and how long states are checked
    #[arg(long = "for", value_name = "DURATION", default_value = "10m", value_parser = humantime::parse_duration)]
    pub(super) limit: Duration,
    /// Checks at the same time [default: one for each core, at most 8]
    #[arg(short, long, value_name = "N")]
    pub(super) jobs: Option<NonZeroUsize>,
    /// Chooses the torn and reordered writes [default: random]
    #[arg(long, value_name = "N")]
    pub(super) seed: Option<u64>,
    /// Folder for the reports [default: target/trellis, or the temporary folder if that is inside --in]
    #[arg(long, value_name = "DIR")]
    pub(super) out: Option<PathBuf>,
    /// The program and its arguments
    #[arg(last = true, required = true, value_name = "PROGRAM")]
    pub(super) command: Vec<OsString>,
}

/// A fault of a crash test. The faults are listed from the gravest to the mildest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, ValueEnum)]
#[non_exhaustive]
pub enum CrashFault {
    /// The program is killed
    Kills,
    /// The power fails, and unsynced writes are lost
    PowerLosses,
    /// A write finds the disk full, or a sync fails
    FailingDisks,
    /// The power fails after the program has succeeded, and its work must still be there
    LostSaves,
}

impl CrashTest {
    /// A test of `program`, with the defaults of `trellis crash-test`.
    pub fn new(program: impl Into<OsString>) -> Self {
        Self {
            folder: ".".into(),
            check: None,
            faults: DEFAULT_FAULTS.into(),
            ignore: Vec::new(),
            keep_going: false,
            limit: DEFAULT_LIMIT,
            jobs: None,
            seed: None,
            out: None,
            command: vec![program.into()],
        }
    }

    /// Adds arguments for the program.
    pub fn args(mut self, arguments: impl IntoIterator<Item: Into<OsString>>) -> Self {
        self.command.extend(arguments.into_iter().map(Into::into));
        self
    }

    /// Sets the folder with the files of the program, like `--in`.
    pub fn folder(mut self, folder: impl Into<PathBuf>) -> Self {
        self.folder = folder.into();
        self
    }

    /// Sets the shell command that fails if the files are damaged, like `--check`.
    pub fn check(mut self, command: impl Into<String>) -> Self {
        self.check = Some(command.into());
        self
    }

    /// Replaces the faults to try, like `--faults`.
    pub fn faults(mut self, faults: impl IntoIterator<Item = CrashFault>) -> Self {
        self.faults = faults.into_iter().collect();
        self
    }

    /// Names a file or folder whose changes do not matter, like `--ignore`.
    pub fn ignore(mut self, path: impl Into<PathBuf>) -> Self {
        self.ignore.push(path.into());
        self
    }

    /// Sets how long the program may run and how long states are checked, like `--for`.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.limit = timeout;
        self
    }

    /// Sets the seed that chooses the torn and reordered writes, like `--seed`.
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    /// Sets the folder for the reports, like `--out`.
    pub fn out(mut self, folder: impl Into<PathBuf>) -> Self {
        self.out = Some(folder.into());
        self
    }

    /// The program and its arguments, as a shell reads them.
    pub(super) fn program_line(&self) -> String {
        joined(self.command.iter().map(quote), " ")
    }

    /// The command that repeats this test.
    pub(super) fn command_line(&self) -> String {
        let mut words = vec![format!("trellis crash-test --in {}", quote(&self.folder))];
        words.extend(self.check.iter().map(|it| format!("--check {}", quote(it))));
        words.push(format!("--faults {}", joined(&self.faults, ",")));
        words.extend(
            self.ignore
                .iter()
                .map(|it| format!("--ignore {}", quote(it))),
        );
        words.extend(self.keep_going.then(|| "--keep-going".to_owned()));
        if self.limit != DEFAULT_LIMIT {
            let limit = humantime::format_duration(self.limit).to_string();
            words.push(format!("--for {}", quote(limit)));
        }
        words.extend(self.jobs.map(|it| format!("--jobs {it}")));
        words.extend(self.seed.map(|it| format!("--seed {it}")));
        format!("{} -- {}", words.join(" "), self.program_line())
    }
}

/// The name of the fault in `--faults`.
impl fmt::Display for CrashFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().expect("no fault is skipped");
        f.write_str(value.get_name())
    }
}
