//! Trials: each is one call of `trellis test`, in a process and a folder of its own.

mod workers;

use std::{
    cell::{Cell, RefCell},
    collections::HashSet,
    fmt,
    fs::{self, File},
    io,
    num::NonZeroUsize,
    path::{Path, PathBuf},
    process::ExitStatus,
    thread,
    time::{Duration, Instant, SystemTime},
};

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use tokio_util::sync::CancellationToken;
use trellis_os::{children, reap};
use trellis_sessions::{TRIAL_COPY, TRIAL_FILE, Trial};

use self::workers::Workers;
pub(crate) use self::workers::{Job, Passed, Reply};
use crate::{
    Arguments, SearchError, Surroundings,
    call::{Call, Options},
    error::cannot_write,
    scenario::Template,
    subject::System,
    verdict::{Record, Verdict},
};

/// The file with what a run has printed.
const OUTPUT: &str = "output.txt";

/// What all trials of one call have in common.
pub(crate) struct Trials {
    pub(crate) template: Template,
    pub(crate) system: System,
    pub(crate) arguments: Arguments,
    pub(crate) jobs: usize,
    pub(crate) interrupt: CancellationToken,
    progress: fn(&str),
    /// Those that were printed.
    notes: RefCell<HashSet<String>>,
    options: Options,
    /// Has the table, and a folder for each run.
    pub(crate) folder: PathBuf,
    /// Keeps the names of those apart from the ones of earlier calls.
    prefix: String,
    /// The folder with the run ledgers, if the command line names it.
    state: Option<PathBuf>,
    count: Cell<usize>,
    /// The trials that have not been waited for.
    running: RefCell<Vec<Pid>>,
    workers: RefCell<Workers>,
    /// Whether a run has passed after a likely loss. All later ones then wait as usual.
    pub(crate) has_late_writes: Cell<bool>,
}

/// A run that has ended. Dropping it removes its folder, unless that is kept.
pub(crate) struct Run {
    pub(crate) seed: u64,
    pub(crate) record: Record,
    pub(crate) took: Duration,
    /// Whether it has stopped waiting for writes that looked lost.
    pub(crate) was_hasty: bool,
    folder: PathBuf,
    removal: Temporary,
}

/// A call of `trellis test` that has not been waited for.
struct Running {
    child: Child,
    seed: u64,
    began: Instant,
    may_hurry: bool,
    folder: PathBuf,
    removal: Temporary,
    /// Its feature, if that exists only for this call.
    feature: Option<Temporary>,
}

/// A file or a folder that is removed when this is dropped.
struct Temporary(Option<PathBuf>);

impl Trials {
    /// Checks the scenario by a dry run.
    pub(crate) async fn new(
        template: Template,
        folder: PathBuf,
        arguments: &Arguments,
        surroundings: &Surroundings,
    ) -> Result<Self, SearchError> {
        let mut trials = Self {
            template,
            system: System::default(),
            arguments: arguments.clone(),
            options: Options::resolve(surroundings, arguments)?,
            jobs: job_count(arguments.jobs),
            folder,
            prefix: if arguments.resume.is_empty() {
                String::new()
            } else {
                format!("{}-", unique_name())
            },
            interrupt: surroundings.interrupt.clone(),
            progress: surroundings.progress,
            state: surroundings.state.clone(),
            notes: RefCell::default(),
            count: Cell::new(0),
            running: RefCell::default(),
            workers: RefCell::default(),
            has_late_writes: Cell::new(false),
        };
        // Found now, and not after the search.
        trials.write_feature("")?;
        trials.system = System::of(&trials.check().await?)?;
        Ok(trials)
    }

    /// Prints a line of progress.
    pub(crate) fn say(&self, text: impl fmt::Display) {
        (self.progress)(&text.to_string());
    }

    /// Prints a `note` that many runs may have.
    pub(crate) fn say_once(&self, note: &str) {
        if self.notes.borrow_mut().insert(note.to_owned()) {
            self.say(readable::line(note));
        }
    }

    /// The output of a dry run of the scenario.
    async fn check(&self) -> Result<String, SearchError> {
        let selected = self.template.selected();
        let mut command = self.command(&self.call(&selected, 0), Trial::Searching)?;
        let output = command.arg("--dry-run").output().await?;
        Ok(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }

    /// Runs the scenario as it is, with `seed`.
    pub(crate) async fn run_seed(
        &self,
        seed: u64,
        stop: &CancellationToken,
    ) -> Result<Run, SearchError> {
        let selected = self.template.selected();
        self.run(&self.call(&selected, seed), Trial::Searching, stop)
            .await
    }

    /// Runs a `feature` that [`Template::with`] has made of it.
    pub(crate) async fn run_feature(
        &self,
        feature: &str,
        seed: u64,
        phase: Trial,
        stop: &CancellationToken,
    ) -> Result<Run, SearchError> {
        let running = self.start_feature(feature, seed, phase, |_| {})?;
        self.finish(running, stop).await
    }

    pub(crate) fn call<'a>(&'a self, feature: &'a Path, seed: u64) -> Call<'a> {
        let options = &self.options;
        Call {
            options,
            feature,
            seed,
        }
    }

    /// Beside the original, because steps may name files relative to their feature. Its extension keeps it out of other runs.
    fn write_feature(&self, text: &str) -> Result<Temporary, SearchError> {
        let name = format!(
            "{TRIAL_FILE}{}-{}.trial",
            std::process::id(),
            self.next_number()
        );
        let path = self.template.path.with_file_name(name);
        let file = Temporary(Some(path.clone()));
        fs::write(&path, text).map_err(cannot_write(&path))?;
        Ok(file)
    }

    pub(crate) async fn run(
        &self,
        call: &Call<'_>,
        phase: Trial,
        stop: &CancellationToken,
    ) -> Result<Run, SearchError> {
        self.finish(self.start(call, phase, |_| {})?, stop).await
    }

    fn start_feature(
        &self,
        feature: &str,
        seed: u64,
        phase: Trial,
        adjust: impl FnOnce(&mut Command),
    ) -> Result<Running, SearchError> {
        let file = self.write_feature(feature)?;
        let path = file.0.as_deref().expect("it is not kept");
        let mut running = self.start(&self.call(path, seed), phase, adjust)?;
        running.feature = Some(file);
        Ok(running)
    }

    fn start(
        &self,
        call: &Call<'_>,
        phase: Trial,
        adjust: impl FnOnce(&mut Command),
    ) -> Result<Running, SearchError> {
        let folder = self
            .folder
            .join(format!("{}{}", self.prefix, self.next_number()));
        let is_kept = self.options.keep_all_runs();
        let removal = Temporary((!is_kept).then(|| folder.clone()));
        let log = folder.join(OUTPUT);
        let output = fs::create_dir(&folder).and_then(|()| File::create(&log));
        let output = output.map_err(cannot_write(&log))?;
        let began = Instant::now();
        let mut command = self.command(call, phase)?;
        command
            .args(["--missing", "fail", "--out"])
            .arg(&folder)
            .stdout(output.try_clone()?)
            .stderr(output);
        adjust(&mut command);
        let child = command.spawn().map_err(cannot_run)?;
        self.running.borrow_mut().extend(pid_of(&child));
        Ok(Running {
            child,
            seed: call.seed,
            began,
            may_hurry: phase != Trial::Patient && !self.has_late_writes.get(),
            folder,
            removal,
            feature: None,
        })
    }

    /// Waits for the end of `child`, which the `stop` hastens.
    async fn wait(&self, child: &mut Child, stop: &CancellationToken) -> io::Result<ExitStatus> {
        let pid = pid_of(child).expect("it was not waited for");
        let status = if let Some(status) = stop.run_until_cancelled(child.wait()).await {
            status?
        } else {
            // It may have ended meanwhile.
            let _ = kill_process(pid, Signal::TERM);
            child.wait().await?
        };
        self.reap_after(pid);
        Ok(status)
    }

    async fn finish(
        &self,
        mut running: Running,
        stop: &CancellationToken,
    ) -> Result<Run, SearchError> {
        let status = self.wait(&mut running.child, stop).await?;
        let path = running.folder;
        let log = path.join(OUTPUT);
        let record = match status.code() {
            _ if stop.is_cancelled() => Some(Record::default()),
            Some(code @ (0 | 1)) if path.join("latest").exists() => {
                Record::read(&path.join("latest"), &self.template)?
                    .filter(|it| (it.verdict == Verdict::Passed) == (code == 0))
            }
            _ => None,
        };
        let mut record = record.ok_or_else(|| {
            let printed = fs::read_to_string(&log).unwrap_or_default();
            let text = format!("`trellis test` gave no verdict on one scenario ({status}):");
            let printed = match printed.trim_end() {
                "" => format!("{} is empty, so the disk may be full", log.display()),
                printed => printed.to_owned(),
            };
            SearchError::new(format!("{text}\n{printed}"))
        })?;
        if record.has_likely_loss && record.verdict == Verdict::Passed {
            self.has_late_writes.set(true);
        }
        if let Some(Temporary(Some(feature))) = &running.feature {
            let report = &mut record.report_without_command;
            *report = report.replace(&*feature.to_string_lossy(), TRIAL_COPY);
        }
        Ok(Run {
            seed: running.seed,
            was_hasty: running.may_hurry && record.has_likely_loss,
            record,
            took: running.began.elapsed(),
            folder: path,
            removal: running.removal,
        })
    }

    fn command(&self, call: &Call<'_>, phase: Trial) -> Result<Command, SearchError> {
        let is_patient = self.has_late_writes.get();
        let trial = if is_patient { Trial::Patient } else { phase };
        call.command(self.state.as_deref(), trial)
    }

    /// As the first process of a container, the search inherits the helper processes that end with each trial.
    fn reap_after(&self, trial: Pid) {
        let mut running = self.running.borrow_mut();
        running.retain(|it| *it != trial);
        for orphan in children().filter(|it| !running.contains(it)) {
            reap(orphan);
        }
    }

    fn next_number(&self) -> usize {
        self.count.replace(self.count.get() + 1)
    }
}

fn pid_of(child: &Child) -> Option<Pid> {
    child.id().and_then(|id| Pid::from_raw(id.cast_signed()))
}

fn cannot_run(error: io::Error) -> SearchError {
    SearchError::new(format!(
        "cannot start the next trial: {error}; if `trellis` was replaced meanwhile, continue with --resume"
    ))
}

/// The `given` number, or one for each core.
pub(crate) fn job_count(given: Option<NonZeroUsize>) -> usize {
    let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    given.map_or(cores.min(8), NonZeroUsize::get)
}

/// The time and the process, which keep the folders of different searches apart.
pub(crate) fn unique_name() -> String {
    let now = humantime::format_rfc3339_seconds(SystemTime::now());
    let now = now.to_string().replace([':', '-'], "");
    format!("{now}-{}", std::process::id())
}

impl Run {
    /// Keeps its run folder, and returns that.
    pub(crate) fn keep(&mut self) -> PathBuf {
        self.removal.0 = None;
        self.folder.join("latest")
    }

    /// The `report.md` of its failure.
    pub(crate) fn report(&self) -> Option<PathBuf> {
        report_below(&self.folder.join("latest"))
    }
}

fn report_below(folder: &Path) -> Option<PathBuf> {
    let own = Some(folder.join("report.md")).filter(|it| it.is_file());
    let entries = fs::read_dir(folder).ok()?.flatten();
    let mut folders = entries.filter(|it| it.file_type().is_ok_and(|it| it.is_dir()));
    own.or_else(|| folders.find_map(|it| report_below(&it.path())))
}

impl Drop for Temporary {
    fn drop(&mut self) {
        // A leftover does no harm.
        if let Some(path) = &self.0 {
            let _ = fs::remove_file(path).or_else(|_| fs::remove_dir_all(path));
        }
    }
}
