//! Runs the program under a supervisor: once to save its states, and once more for each call that is to fail.

use std::{
    collections::BTreeSet,
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

use readable::counted;
use tokio::task::spawn_blocking;
use trellis_bootstrap::{
    Aftermath, CommandScope, CrashPoint, FileCall, Loss, PointAction, Recorded, Recording, Scope,
    State, States, Supervisor, SupervisorError,
};

use super::{
    CrashFault, CrashTest,
    cases::{Cause, Subject},
    contents::{Changes, Files},
    fidelity,
    input::Input,
    sandbox::{Ended, Role, Sandbox, Setting, Slot, explain_full_disk},
};
use crate::SearchError;

/// Saving the states of every call may take this part of `--for`. Later calls are sampled.
const SAVING_SHARE: u32 = 10;

/// The program after its first run.
pub(super) struct Program<'a> {
    pub(super) test: &'a CrashTest,
    pub(super) sandbox: &'a Sandbox,
    /// The name of its file.
    pub(super) name: String,
    /// It has all states.
    supervisor: Arc<Supervisor>,
    pub(super) input: Input,
    /// The paths of `--ignore` that are inside the folder, relative to it.
    pub(super) ignored: Vec<PathBuf>,
    /// The state before the run.
    pub(super) original: usize,
    pub(super) recorded: Recorded,
    /// The states after the run, beginning with that of a kill.
    pub(super) end: Vec<State>,
    /// The files before and after the run.
    pub(super) files: Files,
    /// The system calls that the supervisor cannot follow, and has therefore refused.
    pub(super) refused_calls: BTreeSet<String>,
    took: Duration,
}

impl<'a> Program<'a> {
    pub(super) async fn record(
        test: &'a CrashTest,
        sandbox: &'a Sandbox,
    ) -> Result<Self, SearchError> {
        let slot = sandbox.slot("program")?;
        let file = Path::new(&test.command[0]).file_name();
        let runs_again = test.faults.contains(&CrashFault::FailingDisks);
        let (input, first_input) = Input::new(sandbox.work(), runs_again)?;
        let mut program = Self {
            name: file.unwrap_or_default().to_string_lossy().into_owned(),
            supervisor: start_supervisor(test, sandbox, &slot)?,
            ignored: fidelity::real_paths(&test.ignore)
                .filter_map(|it| Some(it.strip_prefix(&sandbox.folder).ok()?.to_owned()))
                .collect(),
            original: 0,
            recorded: Recorded::default(),
            end: Vec::new(),
            files: Files::default(),
            refused_calls: BTreeSet::new(),
            took: Duration::ZERO,
            test,
            sandbox,
            input,
        };
        program.original = program.save(&sandbox.folder).await?;
        program.place(program.original, &slot.copy).await?;
        let has_fault = |fault| test.faults.contains(&fault);
        let recording = Recording {
            seed: test.seed.unwrap_or_default(),
            has_losses: has_fault(CrashFault::PowerLosses) || has_fault(CrashFault::LostSaves),
            complete_for: test.limit / SAVING_SHARE,
            ..Recording::default()
        };
        let supervisor = Arc::clone(&program.supervisor);
        ask(&supervisor, move |it| States(it).record(recording)).await?;

        let began = Instant::now();
        let ended = program.run(&supervisor, &slot, first_input, test.limit);
        let ended = ended.await?;
        program.took = began.elapsed();
        if ended.is_success() {
            program.end = ask(&supervisor, |it| States(it).save_end()).await?;
        }
        program.recorded = ask(&supervisor, |it| States(it).finish()).await?;
        program.refused_calls = ask(&supervisor, Supervisor::blind_spots).await?.refused;
        if let Some(last) = program.end.first() {
            let old = program.compare(None, program.original).await?;
            program.files = Files::new(old, program.changes(last.number).await?);
        }
        fidelity::require_usual_run(&program, &ended)?;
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

    /// The files of a state that may differ from the original ones.
    pub(super) async fn changes(&self, state: usize) -> Result<Changes, SearchError> {
        self.compare(Some(self.original), state).await
    }

    /// Runs it again in `slot`, and lets the `nth` of its calls of one kind fail. `None` if it makes fewer this time, or does not end.
    pub(super) async fn disturb(
        &self,
        call: FileCall,
        nth: u32,
        slot: &Slot,
    ) -> Result<Option<Subject>, SearchError> {
        self.place(self.original, &slot.copy).await?;
        let supervisor = start_supervisor(self.test, self.sandbox, slot)?;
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
        let ended = self.run(
            &supervisor,
            slot,
            self.input.again()?,
            patience_after(self.took),
        );
        let ended = ended.await?;
        let fired = ask(&supervisor, Supervisor::fired).await?;
        let Some(path) = fired else {
            return Ok(None);
        };
        if ended.has_timed_out() {
            return Ok(None);
        }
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
        Ok(Some(Subject {
            state: self.save(&slot.copy).await?,
            cause: Cause::FailedCall {
                call,
                path,
                aftermath: Box::new(aftermath),
            },
            has_succeeded: ended.is_success(),
        }))
    }

    async fn compare(&self, base: Option<usize>, state: usize) -> Result<Changes, SearchError> {
        let changes = ask(&self.supervisor, move |it| States(it).compare(base, state)).await?;
        let changes = changes
            .into_iter()
            .map(|it| (PathBuf::from(it.path), it.content));
        let is_ignored = |path: &Path| self.ignored.iter().any(|it| path.starts_with(it));
        Ok(changes.filter(|(path, _)| !is_ignored(path)).collect())
    }

    /// Saves `folder` as a state, and returns its number.
    pub(super) async fn save(&self, folder: &Path) -> Result<usize, SearchError> {
        let folder = folder.to_owned();
        ask(&self.supervisor, |it| States(it).save_folder(folder)).await
    }

    async fn run(
        &self,
        supervisor: &Supervisor,
        slot: &Slot,
        input: Stdio,
        timeout: Duration,
    ) -> Result<Ended, SearchError> {
        let words = &self.test.command;
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        let setting = Setting {
            slot,
            role: Role::Program { supervisor, input },
            timeout,
        };
        self.sandbox.run(command, setting).await.map_err(|error| {
            SearchError::new(format!(
                "cannot run {} in a copy of {}: {error}; a relative path counts from that folder",
                words[0].display(),
                self.sandbox.folder.display()
            ))
        })
    }
}

/// How long a command may take that has taken the time `usual` without a fault.
pub(super) fn patience_after(usual: Duration) -> Duration {
    usual * 10 + Duration::from_secs(30)
}

fn start_supervisor(
    test: &CrashTest,
    sandbox: &Sandbox,
    slot: &Slot,
) -> Result<Arc<Supervisor>, SearchError> {
    // Between two real disks a rename fails, and the program must then handle that here too.
    let is_one_disk = sandbox.work().metadata()?.dev() == sandbox.folder.metadata()?.dev();
    let mut ignored: Vec<PathBuf> = fidelity::ignored_paths(test);
    ignored.push(sandbox.work().to_owned());
    let scope = Scope {
        command: Some(CommandScope {
            copy: slot.copy.clone(),
            temporary: is_one_disk.then(|| slot.temporary.clone()),
            ignored,
        }),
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
    answer.map_err(|error| SearchError::new(explain_full_disk(error.to_string())))
}
