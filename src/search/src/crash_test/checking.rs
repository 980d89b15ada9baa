//! Checks the states, several at a time, and sums up the results.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::try_join_all;
use readable::{counted, joined};
use tokio::{process::Command, sync::RwLock, task::spawn_blocking};
use trellis_bootstrap::SUCCEEDED;

use super::{
    CrashTest, Fault,
    cases::{Case, Origin, cases},
    contents::{Contents, Damage, Judgement},
    program::{Program, patience_after},
    report::{Finding, Problem, Subject},
    sandbox::{Sandbox, Setting},
};
use crate::{Ending, SearchError, Surroundings};

/// The time between two lines of progress.
const SHOWN_EVERY: Duration = Duration::from_secs(5);

pub(super) struct Checking<'a> {
    test: &'a CrashTest,
    sandbox: &'a Sandbox,
    surroundings: &'a Surroundings,
    pub(super) program: Program<'a>,
    pub(super) cases: Vec<Case>,
    judge: Judge<'a>,
    /// Held by each check, and exclusively by one that confirms a failure.
    turn: RwLock<()>,
    progress: RefCell<Progress>,
}

enum Judge<'a> {
    Check { command: &'a str, within: Duration },
    Contents(Arc<Contents>),
}

enum Outcome {
    Passed,
    Failed(Problem),
    /// A failure only if the fault can damage all files that the program changes.
    Damaged(Vec<Damage>),
    /// With the reason.
    Unknown(String),
}

#[derive(Default)]
struct Progress {
    begun: usize,
    /// The cases that have passed or failed.
    judged: usize,
    failed: usize,
    faults: BTreeSet<Fault>,
    /// Why each of the others has no result.
    unknown: Vec<String>,
    /// The first failure of each fault, with the index of its case.
    findings: BTreeMap<Fault, (usize, Finding)>,
    /// Without a check, the files that each fault has damaged.
    damaged: BTreeMap<Fault, BTreeSet<PathBuf>>,
    /// The time of the last line of progress.
    shown: Duration,
}

impl<'a> Checking<'a> {
    /// # Errors
    /// A check that fails without a crash.
    pub(super) async fn new(
        test: &'a CrashTest,
        sandbox: &'a Sandbox,
        program: Program<'a>,
        surroundings: &'a Surroundings,
    ) -> Result<Self, SearchError> {
        let judge = match &test.check {
            Some(command) => Judge::Check {
                command,
                within: test.limit,
            },
            None => Judge::Contents(Arc::new(Contents::of(&sandbox.folder, &program.result)?)),
        };
        let mut checking = Self {
            cases: cases(&program.recorded, &program.end, &test.faults),
            turn: RwLock::default(),
            progress: RefCell::default(),
            test,
            sandbox,
            surroundings,
            program,
            judge,
        };
        if let Judge::Check { command, .. } = checking.judge {
            let within = patience_after(checking.try_check().await?);
            checking.judge = Judge::Check { command, within };
        }
        Ok(checking)
    }

    pub(super) async fn run(&self, jobs: usize) -> Result<(), SearchError> {
        let began = Instant::now();
        let work = async |job: usize| {
            let copy = self.sandbox.place_for(&format!("job-{job}"))?;
            while let Some(index) = self.next_case(began.elapsed()) {
                self.check_case(index, &copy).await?;
            }
            Ok::<_, SearchError>(())
        };
        // Comparing contents is quick, and its verdict depends on the order.
        let jobs = if self.test.check.is_some() { jobs } else { 1 };
        try_join_all((0..jobs).map(work)).await.map(drop)
    }

    pub(super) async fn conclude(&self) -> Result<Ending, SearchError> {
        let progress = self.progress.take();
        let covered = self.covered(&progress);
        if !progress.findings.is_empty() {
            // Which check ends first is luck, so the order of the cases decides.
            let mut findings: Vec<_> = progress.findings.values().collect();
            findings.sort_by_key(|(index, _)| index);
            if !self.test.keep_going {
                findings.truncate(1);
            }
            let mut texts = Vec::new();
            for (_, finding) in findings {
                let text = finding.write(&self.program, &self.surroundings.out);
                texts.push(text.await?);
            }
            let texts = texts.join("\n\n");
            let failed = counted(progress.failed, "failure");
            return Ok(Ending::Found(format!("\n{texts}\n\n{failed} in {covered}")));
        }
        if self.surroundings.interrupt.is_cancelled() {
            return Ok(Ending::Clean(format!("interrupted after {covered}")));
        }
        let obstacle = self.program.recorded.obstacle.as_ref();
        let is_untried = |it: &Case| !progress.faults.contains(&it.fault());
        // Unlike a kill at a call, a power loss leaves some of the pages that were stored to.
        let misses_stores =
            self.program.recorded.has_mapping && !self.test.faults.contains(&Fault::PowerLosses);
        let reason = match (obstacle, progress.unknown.first()) {
            (Some(obstacle), _) => format!("not all states could be saved: {obstacle}"),
            (_, Some(reason)) => {
                let count = counted(progress.unknown.len(), "state");
                format!("{count} without a result; after {reason}")
            }
            _ if self.cases.is_empty() => "none of these faults can meet its file calls".to_owned(),
            _ if misses_stores && self.test.faults.contains(&Fault::Kills) => {
                "the program stores to a mapped file, and no state lies between two stores; add power-losses to --faults".to_owned()
            }
            _ if progress.judged * 100 < self.cases.len() || self.cases.iter().any(is_untried) => {
                "the time was too short to check 1 % of the states, and one of each fault; raise --for"
                    .to_owned()
            }
            _ => return Ok(Ending::Clean(format!("no failure in {covered}"))),
        };
        Err(SearchError::new(format!(
            "{reason}\nno verdict after {covered}"
        )))
    }

    /// Such as `12 of 12 states (100 %)`.
    fn covered(&self, progress: &Progress) -> String {
        let all = self.cases.len();
        let percent = progress.judged * 100 / all.max(1);
        let mut text = format!(
            "{} of {} ({percent} %)",
            progress.judged,
            counted(all, "state")
        );
        let recorded = &self.program.recorded;
        if recorded.sampled_calls < recorded.total_calls {
            let calls = self.program.describe_calls();
            text = format!("{text}, at {} of its {calls}", recorded.sampled_calls);
        }
        let untried = self
            .test
            .faults
            .iter()
            .filter(|it| !progress.faults.contains(it));
        let untried = joined(untried.map(|it| it.noun()), " or a ");
        if !untried.is_empty() && progress.findings.is_empty() {
            text = format!("{text}; none of them is that of a {untried}");
        }
        text
    }

    /// Runs the check on the files before and after the program. Returns the longer of its times.
    async fn try_check(&self) -> Result<Duration, SearchError> {
        let copy = self.sandbox.place_for("job-0")?;
        let name = &self.program.name;
        let controls = [
            (
                self.program.end[0].number,
                true,
                format!("after {name} has succeeded"),
            ),
            (
                self.program.original,
                false,
                format!(
                    "before {name} has run; a crash can leave those files too, so demand the new ones only if ${SUCCEEDED} is 1"
                ),
            ),
        ];
        let mut longest = Duration::ZERO;
        for (state, has_succeeded, when) in controls {
            let began = Instant::now();
            self.program.place(state, &copy).await?;
            let outcome = self.judge(&copy, has_succeeded, false).await?;
            if let Outcome::Failed(Problem::Check(ended)) = outcome {
                return Err(SearchError::new(format!(
                    "the check {} without any crash, in a copy of {} {when}{}",
                    ended.describe(),
                    self.sandbox.folder.display(),
                    ended.quoted()
                )));
            }
            longest = longest.max(began.elapsed());
        }
        Ok(longest)
    }

    fn next_case(&self, spent: Duration) -> Option<usize> {
        let mut progress = self.progress.borrow_mut();
        if spent > self.test.limit || progress.failed > 0 && !self.test.keep_going {
            return None;
        }
        if spent > progress.shown + SHOWN_EVERY {
            progress.shown = spent;
            let states = counted(self.cases.len(), "state");
            (self.surroundings.progress)(&format!("{} of {states}", progress.judged));
        }
        progress.begun += 1;
        Some(progress.begun - 1).filter(|it| *it < self.cases.len())
    }

    async fn check_case(&self, index: usize, copy: &Path) -> Result<(), SearchError> {
        let case = &self.cases[index];
        let beside_others = self.turn.read().await;
        let Some(mut subject) = self.subject_of(case, copy).await? else {
            let reason = "a failed call that the program has not made again, or after which it has not ended";
            self.progress.borrow_mut().unknown.push(reason.to_owned());
            return Ok(());
        };
        let mut outcome = self.check_state(&mut subject, copy).await?;
        drop(beside_others);
        if matches!(outcome, Outcome::Failed(Problem::Check(_))) && self.is_first(index) {
            // Checks may disturb each other, as by one port or one temporary file, and may stop working.
            let _alone = self.turn.write().await;
            self.try_check().await?;
            outcome = self.check_state(&mut subject, copy).await?;
        }
        let problem = match outcome {
            Outcome::Passed => Ok(None),
            Outcome::Failed(problem) => Ok(Some(problem)),
            Outcome::Damaged(files) => self.weigh(case.fault(), files).map(Some),
            Outcome::Unknown(reason) => Err(reason),
        };
        let is_first = self.is_first(index);
        let mut progress = self.progress.borrow_mut();
        match problem {
            Err(reason) => {
                let reason = format!("{}, {reason}", subject.cause);
                progress.unknown.push(reason);
                return Ok(());
            }
            Ok(Some(problem)) => {
                if is_first {
                    let finding = Finding { subject, problem };
                    progress.findings.insert(case.fault(), (index, finding));
                }
                progress.failed += 1;
            }
            Ok(None) => {}
        }
        progress.judged += 1;
        progress.faults.extend(&case.faults);
        Ok(())
    }

    /// The failure that these damaged `files` are, or why they may not matter.
    fn weigh(&self, fault: Fault, mut files: Vec<Damage>) -> Result<Problem, String> {
        let mut progress = self.progress.borrow_mut();
        let damaged = progress.damaged.entry(fault).or_default();
        damaged.extend(files.iter().map(|it| it.file.clone()));
        let damage = files.swap_remove(0);
        let spared = match &self.judge {
            Judge::Contents(contents) => contents.at_stake().find(|it| !damaged.contains(*it)),
            Judge::Check { .. } => None,
        };
        match spared {
            None => Ok(Problem::File(damage)),
            Some(other) => Err(format!(
                "{damage}; that may be a mere cache, since the program also changes {}; add --check",
                other.display()
            )),
        }
    }

    /// Whether no earlier case of the same fault has failed.
    fn is_first(&self, index: usize) -> bool {
        let findings = &self.progress.borrow().findings;
        let known = findings.get(&self.cases[index].fault());
        known.is_none_or(|(first, _)| index < *first)
    }

    async fn subject_of(&self, case: &Case, copy: &Path) -> Result<Option<Subject>, SearchError> {
        Ok(match &case.origin {
            Origin::Crash {
                state,
                text,
                has_succeeded,
            } => Some(Subject {
                state: state.number,
                cause: text.clone(),
                has_succeeded: *has_succeeded,
                aftermath: None,
            }),
            Origin::FailedCall(call, nth) => self.program.disturb(*call, *nth, copy).await?,
        })
    }

    async fn check_state(
        &self,
        subject: &mut Subject,
        copy: &Path,
    ) -> Result<Outcome, SearchError> {
        let saved = self.program.place(subject.state, copy).await?;
        let has_rebooted = subject.aftermath.get_or_insert(saved).undone.is_some();
        self.judge(copy, subject.has_succeeded, has_rebooted).await
    }

    async fn judge(
        &self,
        copy: &Path,
        has_succeeded: bool,
        has_rebooted: bool,
    ) -> Result<Outcome, SearchError> {
        match &self.judge {
            Judge::Check { command, within } => {
                let mut shell = Command::new("sh");
                shell
                    .args(["-c", command])
                    .env(SUCCEEDED, u8::from(has_succeeded).to_string());
                let setting = Setting {
                    copy,
                    supervisor: None,
                    has_rebooted,
                    input: Stdio::null(),
                    within: *within,
                };
                let ended = self.sandbox.run(shell, setting).await?;
                Ok(if ended.is_success() {
                    Outcome::Passed
                } else {
                    Outcome::Failed(Problem::Check(ended))
                })
            }
            Judge::Contents(contents) => {
                let contents = Arc::clone(contents);
                let copy = copy.to_owned();
                let judged = spawn_blocking(move || contents.judge(&copy, has_succeeded));
                Ok(match judged.await.map_err(std::io::Error::other)?? {
                    Judgement::Intact => Outcome::Passed,
                    Judgement::Damaged(files) => Outcome::Damaged(files),
                    Judgement::Undone(damage) => Outcome::Failed(Problem::File(damage)),
                    Judgement::Doubtful(damage) => Outcome::Unknown(format!(
                        "{damage}, which the program may be able to repair; add --check"
                    )),
                })
            }
        }
    }
}
