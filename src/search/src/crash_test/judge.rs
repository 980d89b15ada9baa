//! Decides whether one state is sound, with the user's check or by the contents of its files.
//!
//! A check is trusted only after it has passed on intact files and has failed on damaged ones.

use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use readable::abridged;
use trellis_bootstrap::{FileCall, SUCCEEDED};

use super::{
    CrashFault,
    cases::Subject,
    contents::{Damage, Judgement, Successors},
    fidelity,
    program::{Program, patience_after},
    sandbox::{Ended, Role, Setting, Slot},
};
use crate::SearchError;

pub(super) struct Judge<'a> {
    program: &'a Program<'a>,
    method: Method<'a>,
    /// The number of states that can be judged at the same time.
    pub(super) jobs: usize,
    /// Why a pass would prove nothing.
    pub(super) weakness: Option<String>,
    /// Whether the check accepts the old files after a success, although lost saves are a fault.
    pub(super) misses_lost_saves: bool,
}

enum Method<'a> {
    Check(Check<'a>),
    Contents(Successors),
}

#[derive(Clone, Copy)]
struct Check<'a> {
    program: &'a Program<'a>,
    command: &'a str,
    timeout: Duration,
    has_own_network: bool,
}

pub(super) enum Outcome {
    /// With the files that the check has accepted although they have lost their content.
    Passed(Vec<Damage>),
    Failed(Problem),
    /// Only a check could tell whether this matters.
    Doubtful(Damage),
}

pub(super) enum Problem {
    Check(Ended),
    Files(Vec<Damage>),
}

impl<'a> Judge<'a> {
    /// # Errors
    /// A check that fails without a crash.
    pub(super) async fn new(program: &'a Program<'a>, jobs: usize) -> Result<Self, SearchError> {
        let Some(command) = &program.test.check else {
            return Self::by_contents(program, jobs).await;
        };
        let slot = program.sandbox.slot("job-0")?;
        let mut check = Check {
            program,
            command,
            timeout: program.test.limit,
            // On a shared network, a check could ask the server that another check has started.
            has_own_network: jobs > 1,
        };
        let took = match check.pass_intact_files(&slot).await {
            // The check may need the real network. One check at a time can safely use it.
            Err(_) if check.has_own_network => {
                check.has_own_network = false;
                check.pass_intact_files(&slot).await?
            }
            took => took?,
        };
        check.timeout = patience_after(took);
        let has_results = program.files.results().next().is_some();
        let misses_lost_saves = has_results
            && program.test.faults.contains(&CrashFault::LostSaves)
            && check.passes(program.original, &[], true, &slot).await?;
        Ok(Self {
            program,
            jobs: if check.has_own_network { jobs } else { 1 },
            weakness: check.weakness(&slot).await?,
            misses_lost_saves,
            method: Method::Check(check),
        })
    }

    async fn by_contents(program: &'a Program<'a>, jobs: usize) -> Result<Self, SearchError> {
        let files = &program.files;
        let mut successors = Successors::default();
        let removals = program.recorded.moments.iter().filter(|moment| {
            moment.is_after && !matches!(moment.call.call, FileCall::Creates | FileCall::Syncs)
        });
        for moment in removals {
            let state = program.changes(moment.states[0].number).await?;
            if !successors.follow(files, &state) {
                break;
            }
        }
        let created = program.recorded.outside.created.first();
        let weakness = files.deleted().next().zip(created).map(|(deleted, created)| {
            format!(
                "{} deletes {}, and may have moved its content to {}, which the test does not cover; choose a folder for --in that contains both, or add --check",
                program.name,
                deleted.display(),
                created.display()
            )
        });
        Ok(Self {
            program,
            method: Method::Contents(successors),
            jobs,
            weakness,
            misses_lost_saves: false,
        })
    }

    /// Whether judging a state takes almost no time.
    pub(super) fn is_quick(&self) -> bool {
        matches!(self.method, Method::Contents(_))
    }

    pub(super) async fn judge(
        &self,
        subject: &Subject,
        slot: &Slot,
    ) -> Result<Outcome, SearchError> {
        let program = self.program;
        match &self.method {
            Method::Check(check) => {
                program.place(subject.state, &slot.copy).await?;
                let ended = check.run(slot, subject.has_succeeded, subject.has_lost_power());
                let ended = ended.await?;
                if !ended.is_success() {
                    return Ok(Outcome::Failed(Problem::Check(ended)));
                }
                let state = program.changes(subject.state).await?;
                Ok(
                    match program.files.judge(&state, &Successors::default(), false) {
                        Judgement::Damaged(files) => Outcome::Passed(files),
                        _ => Outcome::Passed(Vec::new()),
                    },
                )
            }
            Method::Contents(successors) => {
                let state = program.changes(subject.state).await?;
                let judgement = program
                    .files
                    .judge(&state, successors, subject.has_succeeded);
                Ok(match judgement {
                    Judgement::Intact => Outcome::Passed(Vec::new()),
                    Judgement::Damaged(files) => Outcome::Failed(Problem::Files(files)),
                    Judgement::Doubtful(damage) => Outcome::Doubtful(damage),
                })
            }
        }
    }

    /// Fails if the check no longer passes on intact files, as when a service that it needs is down.
    pub(super) async fn require_working_check(&self, slot: &Slot) -> Result<(), SearchError> {
        match &self.method {
            Method::Check(check) => check.pass_intact_files(slot).await.map(drop),
            Method::Contents(_) => Ok(()),
        }
    }
}

impl Check<'_> {
    /// Runs the check on the files after and before the program. Returns the longer of its times.
    async fn pass_intact_files(&self, slot: &Slot) -> Result<Duration, SearchError> {
        let program = self.program;
        let mut longest = Duration::ZERO;
        for (state, has_succeeded) in [(program.end[0].number, true), (program.original, false)] {
            let began = Instant::now();
            program.place(state, &slot.copy).await?;
            let ended = self.run(slot, has_succeeded, false).await?;
            longest = longest.max(began.elapsed());
            if ended.is_success() {
                continue;
            }
            let name = &program.name;
            let (when, hint) = if has_succeeded {
                (
                    format!("after {name} has succeeded"),
                    fidelity::new_files(program),
                )
            } else {
                let hint = format!(
                    "a crash can leave those files too, so demand the new ones only if ${SUCCEEDED} is 1"
                );
                (format!("before {name} has run"), Some(hint))
            };
            return Err(SearchError::new(format!(
                "the check {} without any crash, in a copy of {} {when}{}{}",
                ended.describe(),
                program.sandbox.folder.display(),
                ended.quoted(),
                hint.map_or_default(|it| format!("\n{it}"))
            )));
        }
        Ok(longest)
    }

    /// Runs the check on damaged files. Returns an explanation unless it fails there.
    async fn weakness(&self, slot: &Slot) -> Result<Option<String>, SearchError> {
        let program = self.program;
        let results: Vec<&Path> = program.files.results().collect();
        let at_stake: Vec<&Path> = program.files.at_stake().collect();
        // If the program only creates files, or only deletes some, a check has nothing to demand
        // until the program has succeeded.
        let has_succeeded = at_stake.is_empty() || results.is_empty();
        let trials = [
            (program.end[0].number, &results),
            (program.original, &at_stake),
        ];
        for (state, emptied) in trials {
            if !self.passes(state, emptied, has_succeeded, slot).await? {
                return Ok(None);
            }
        }
        // A store that only appends may just be rebuilding an index. A check that protects its data
        // then demands the new files after a success, and the older files at all times.
        let last = program.end[0].number;
        if !has_succeeded && !self.passes(last, &results, true, slot).await? {
            let commands = program.test.command_line();
            let is_data = |path: &&Path| !commands.contains(&*path.to_string_lossy());
            let data = program.files.unchanged().filter(is_data);
            let all: Vec<&Path> = data.chain(at_stake.iter().copied()).collect();
            if !self.passes(program.original, &all, false, slot).await? {
                return Ok(None);
            }
        }
        let emptied = if at_stake.is_empty() {
            results
        } else {
            at_stake
        };
        let damage = match &emptied[..] {
            [] => format!("{} has not done its work", program.name),
            [file] => format!("{} is empty", file.display()),
            files => {
                let files = abridged(files.iter().map(|it| it.display()), ", ", 5);
                format!("these files are all empty: {files}")
            }
        };
        Ok(Some(format!(
            "the check cannot be trusted, because with {SUCCEEDED}={} it passes even if {damage}\n\
            Let it verify the data itself, and exit with an error if that is wrong. Many tools fall back to defaults for an empty file, and a pipe hides the exit code of all but its last command. \
            If the program can rebuild those files, let the check also demand the new data when {SUCCEEDED} is 1.",
            u8::from(has_succeeded)
        )))
    }

    /// Whether the check passes on a state in which some files are `emptied`.
    async fn passes(
        &self,
        state: usize,
        emptied: &[&Path],
        has_succeeded: bool,
        slot: &Slot,
    ) -> Result<bool, SearchError> {
        self.program.place(state, &slot.copy).await?;
        for file in emptied {
            empty(&slot.copy.join(file))?;
        }
        Ok(self.run(slot, has_succeeded, false).await?.is_success())
    }

    async fn run(&self, slot: &Slot, has_succeeded: bool, has_rebooted: bool) -> io::Result<Ended> {
        let mut shell = Command::new("sh");
        shell
            .args(["-c", self.command])
            .env(SUCCEEDED, u8::from(has_succeeded).to_string());
        let setting = Setting {
            slot,
            role: Role::Check {
                has_rebooted,
                has_own_network: self.has_own_network,
            },
            timeout: self.timeout,
        };
        self.program.sandbox.run(shell, setting).await
    }
}

/// Truncates a file of a copy. A symbolic link is removed, since it may lead to a real file.
fn empty(path: &Path) -> io::Result<()> {
    let metadata = path.symlink_metadata()?;
    if metadata.is_symlink() {
        return fs::remove_file(path);
    }
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    fs::write(path, "")?;
    fs::set_permissions(path, metadata.permissions())
}
