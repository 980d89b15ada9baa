//! Runs the program under a supervisor: once to save its states, and once more for each call that is to fail.

use std::{
    io::{self, IsTerminal as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::{Duration, Instant},
};

use readable::{abridged, counted};
use rustix::io::Errno;
use tokio::{process::Command, task::spawn_blocking};
use trellis_bootstrap::{
    Aftermath, CrashPoint, FileCall, Loss, PointAction, Recorded, Recording, Scope, State, States,
    Supervisor, SupervisorError,
};

use super::{
    CrashTest, Fault,
    report::Subject,
    sandbox::{Ended, Sandbox, Setting, describe_disk},
};
use crate::SearchError;

/// The program after its first run.
pub(super) struct Program<'a> {
    pub(super) test: &'a CrashTest,
    pub(super) sandbox: &'a Sandbox,
    /// The name of its file.
    pub(super) name: String,
    /// It has all states.
    supervisor: Arc<Supervisor>,
    /// The state before the run.
    pub(super) original: usize,
    /// The copy as the run has left it.
    pub(super) result: PathBuf,
    pub(super) recorded: Recorded,
    /// The states after the run, beginning with that of a kill.
    pub(super) end: Vec<State>,
    /// The files that it has written outside the copy, and left there.
    pub(super) outside: Vec<PathBuf>,
    took: Duration,
}

impl<'a> Program<'a> {
    pub(super) async fn record(
        test: &'a CrashTest,
        sandbox: &'a Sandbox,
        seed: u64,
    ) -> Result<Self, SearchError> {
        let result = sandbox.place_for("program")?;
        let file = Path::new(&test.command[0]).file_name();
        let mut program = Self {
            name: file.unwrap_or_default().to_string_lossy().into_owned(),
            supervisor: supervisor_of(sandbox, &result)?,
            original: 0,
            recorded: Recorded::default(),
            end: Vec::new(),
            outside: Vec::new(),
            took: Duration::ZERO,
            test,
            sandbox,
            result,
        };
        program.original = program.save(&sandbox.folder).await?;
        program.place(program.original, &program.result).await?;
        let recording = Recording {
            seed,
            has_losses: test.faults.contains(&Fault::PowerLosses),
            ..Recording::default()
        };
        ask(&program.supervisor, move |it| States(it).record(recording)).await?;

        // A process outside the foreground that reads a terminal would be stopped.
        let has_input = !io::stdin().is_terminal();
        let input = if has_input {
            Stdio::inherit()
        } else {
            Stdio::null()
        };
        let began = Instant::now();
        let ended = program.run(&program.supervisor, &program.result, input, test.limit);
        let ended = ended.await?;
        program.took = began.elapsed();
        if ended.is_success() {
            program.end = ask(&program.supervisor, |it| States(it).save_end()).await?;
        }
        program.recorded = ask(&program.supervisor, |it| States(it).finish()).await?;
        program.require_real_renames()?;
        if !ended.is_success() {
            return Err(SearchError::new(format!(
                "{} {} without any crash, in a copy of {}{}{}",
                program.name,
                ended.describe(),
                sandbox.folder.display(),
                ended.quoted(),
                describe_disk()
            )));
        }
        let outside = program.recorded.outside.iter().filter(|it| it.exists());
        program.outside = outside.cloned().collect();
        program.require_calls()?;
        Ok(program)
    }

    /// Such as `12 file calls`.
    pub(super) fn describe_calls(&self) -> String {
        let total = self.recorded.total_calls.try_into().unwrap_or(usize::MAX);
        counted(total, "file call")
    }

    /// Gives the folder `copy` a state.
    pub(super) async fn place(&self, state: usize, copy: &Path) -> Result<Aftermath, SearchError> {
        let copy = copy.to_owned();
        ask(&self.supervisor, move |it| States(it).place(state, copy)).await
    }

    /// Runs it again in `copy`, and lets the `nth` of its calls of one kind fail. `None` if it makes fewer this time, or does not end.
    pub(super) async fn disturb(
        &self,
        call: FileCall,
        nth: u32,
        copy: &Path,
    ) -> Result<Option<Subject>, SearchError> {
        self.place(self.original, copy).await?;
        let supervisor = supervisor_of(self.sandbox, copy)?;
        let is_sync = call == FileCall::Syncs;
        let point = CrashPoint {
            nth,
            action: if is_sync {
                PointAction::FailSyncs
            } else {
                PointAction::FailWrite
            },
            ..CrashPoint::new(call, "*".to_owned())
        };
        ask(&supervisor, |it| it.arm(point)).await?;
        let ended = self.run(&supervisor, copy, Stdio::null(), patience_after(self.took));
        let ended = ended.await?;
        let fired = ask(&supervisor, Supervisor::fired).await?;
        let Some(path) = fired.filter(|_| !ended.has_timed_out()) else {
            return Ok(None);
        };
        let aftermath = ask(&supervisor, move |it| {
            // What a failed sync has dropped stays readable until the power is lost.
            let undone = match is_sync.then(|| it.undo(Loss::All)) {
                None | Some(Err(SupervisorError::NoWrites { .. })) => None,
                Some(undone) => Some(undone?),
            };
            it.past_calls().map(|calls| Aftermath { calls, undone })
        });
        let aftermath = aftermath.await?;
        drop(supervisor);
        let path = path.display();
        let mut cause = match call {
            FileCall::Syncs => format!("a failed sync of {path}, and a power loss"),
            _ => format!("a write to {path} that finds the disk full"),
        };
        if ended.is_success() {
            cause += ", although it has reported success";
        }
        Ok(Some(Subject {
            state: self.save(copy).await?,
            cause,
            has_succeeded: ended.is_success(),
            aftermath: Some(aftermath),
        }))
    }

    async fn save(&self, folder: &Path) -> Result<usize, SearchError> {
        let folder = folder.to_owned();
        ask(&self.supervisor, |it| States(it).save_folder(folder)).await
    }

    async fn run(
        &self,
        supervisor: &Supervisor,
        copy: &Path,
        input: Stdio,
        within: Duration,
    ) -> Result<Ended, SearchError> {
        let words = &self.test.command;
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        let setting = Setting {
            copy,
            supervisor: Some(supervisor),
            has_rebooted: false,
            input,
            within,
        };
        self.sandbox.run(command, setting).await.map_err(|error| {
            SearchError::new(format!(
                "cannot run {} in a copy of {}: {error}; a relative path counts from that folder",
                words[0].display(),
                self.sandbox.folder.display()
            ))
        })
    }

    /// A rename into the mounted copy fails as between two disks, so the program does not run as usual.
    fn require_real_renames(&self) -> Result<(), SearchError> {
        let disk = |it: &Path| {
            it.ancestors()
                .find_map(|it| Some(it.metadata().ok()?.dev()))
        };
        let folder = &self.sandbox.folder;
        match &self.recorded.outer_source {
            Some(source) if disk(source) == disk(folder) => Err(SearchError::new(format!(
                "{} renames a file from {} into {}, which it cannot do in a copy; set TMPDIR to a folder inside, or name a folder with both by --in",
                self.name,
                source.display(),
                folder.display()
            ))),
            _ => Ok(()),
        }
    }

    fn require_calls(&self) -> Result<(), SearchError> {
        if self.recorded.total_calls > 0 {
            return Ok(());
        }
        let paths = self.outside.iter().map(|it| it.display());
        let advice = match abridged(paths, ", ", 5).as_str() {
            "" => "give it something to do".to_owned(),
            paths => format!("it has written {paths}, so name that folder with --in"),
        };
        Err(SearchError::new(format!(
            "there is nothing to test: {} has changed no file in {}; {advice}",
            self.name,
            self.sandbox.folder.display()
        )))
    }
}

/// How long a command may take that has taken the time `usual` without a fault.
pub(super) fn patience_after(usual: Duration) -> Duration {
    usual * 10 + Duration::from_secs(30)
}

fn supervisor_of(sandbox: &Sandbox, copy: &Path) -> Result<Arc<Supervisor>, SearchError> {
    let scope = Scope {
        copy: Some(copy.to_owned()),
        ..Scope::new(Some(sandbox.folder.clone()), false)
    };
    let started = Supervisor::start(scope).map(Arc::new);
    started.map_err(|error| SearchError::new(error.to_string()))
}

async fn ask<T: Send + 'static>(
    supervisor: &Arc<Supervisor>,
    request: impl FnOnce(&Supervisor) -> Result<T, SupervisorError> + Send + 'static,
) -> Result<T, SearchError> {
    let supervisor = Arc::clone(supervisor);
    let answer = spawn_blocking(move || request(&supervisor)).await;
    let answer = answer.map_err(io::Error::other)?;
    answer.map_err(|error| {
        // The cause is text, because it comes from the process of the supervisor.
        let mut text = error.to_string();
        if text.contains(&io::Error::from(Errno::NOSPC).to_string()) {
            text += &describe_disk();
        }
        SearchError::new(text)
    })
}
