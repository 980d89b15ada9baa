//! Judges the cases, several at a time, and counts the outcomes.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::Instant,
};

use futures::future::try_join_all;
use tokio::sync::RwLock;

use super::{
    CrashFault,
    cases::{Case, Subject},
    contents::Damage,
    judge::{Judge, Outcome, Problem},
    program::Program,
    progress::{Progress, Stage},
    sandbox::Slot,
};
use crate::SearchError;

pub(super) struct Checking<'a> {
    program: &'a Program<'a>,
    judge: &'a Judge<'a>,
    cases: &'a [Case],
    progress: &'a Progress,
    began: Instant,
    /// The index of the next case.
    next: Cell<usize>,
    /// Held by each check, and exclusively by one that confirms a failure.
    turn: RwLock<()>,
    tally: RefCell<Tally>,
}

/// The outcomes of all cases.
#[derive(Default)]
pub(super) struct Tally {
    pub(super) all: usize,
    /// The cases that have passed or failed.
    pub(super) judged: usize,
    pub(super) failed: usize,
    pub(super) is_out_of_time: bool,
    /// Why a case has no result, by its index.
    pub(super) unknown: BTreeMap<usize, String>,
    /// The first failure of each fault.
    pub(super) findings: BTreeMap<CrashFault, Finding>,
    /// For each fault, the number of its cases that have not passed.
    pub(super) not_passed: BTreeMap<CrashFault, usize>,
    /// The files that have lost their content in a state that the check has accepted.
    pub(super) accepted: BTreeSet<PathBuf>,
    /// Without a check, each file that some case of a fault has damaged.
    pub(super) damaged: BTreeMap<CrashFault, BTreeMap<PathBuf, Damage>>,
}

pub(super) struct Finding {
    /// The index of its case.
    index: usize,
    pub(super) subject: Subject,
    pub(super) problem: Problem,
}

impl<'a> Checking<'a> {
    pub(super) fn new(
        program: &'a Program<'a>,
        judge: &'a Judge<'a>,
        cases: &'a [Case],
        progress: &'a Progress,
    ) -> Self {
        let mut tally = Tally {
            all: cases.len(),
            ..Tally::default()
        };
        for case in cases {
            *tally.not_passed.entry(case.fault()).or_default() += 1;
        }
        Self {
            program,
            judge,
            cases,
            progress,
            began: Instant::now(),
            next: Cell::new(0),
            turn: RwLock::default(),
            tally: RefCell::new(tally),
        }
    }

    pub(super) async fn run(self) -> Result<Tally, SearchError> {
        self.show_progress();
        let work = async |job: usize| {
            let slot = self.program.sandbox.slot(&format!("job-{job}"))?;
            while let Some(index) = self.next_case() {
                self.check_case(index, &slot).await?;
                self.show_progress();
            }
            Ok::<_, SearchError>(())
        };
        try_join_all((0..self.judge.jobs).map(work)).await?;
        Ok(self.tally.into_inner())
    }

    fn next_case(&self) -> Option<usize> {
        let test = self.program.test;
        let index = self.next.replace(self.next.get() + 1);
        let case = self.cases.get(index)?;
        // After a lost save, the test goes on, because damage would be the graver finding.
        let mut tally = self.tally.borrow_mut();
        let has_damage = tally.findings.keys().any(|it| *it != CrashFault::LostSaves);
        // Comparing all saved states costs nothing, and finds every file that can be damaged.
        let is_free = self.judge.is_quick() && matches!(case, Case::Saved(_));
        let is_over = has_damage && !test.keep_going && !is_free;
        tally.is_out_of_time |= !is_over && self.began.elapsed() > test.limit;
        (!is_over && !tally.is_out_of_time).then_some(index)
    }

    async fn check_case(&self, index: usize, slot: &Slot) -> Result<(), SearchError> {
        let fault = self.cases[index].fault();
        let beside_others = self.turn.read().await;
        let subject = match &self.cases[index] {
            Case::Saved(subject) => Some(subject.clone()),
            Case::FailingCall(call, nth) => self.program.disturb(*call, *nth, slot).await?,
        };
        let Some(subject) = subject else {
            let reason =
                "the program did not repeat a call that was to fail, or did not end after it";
            self.tally.borrow_mut().unknown.insert(index, reason.into());
            return Ok(());
        };
        let mut outcome = self.judge.judge(&subject, slot).await?;
        drop(beside_others);
        if matches!(outcome, Outcome::Failed(Problem::Check(_))) && self.is_first(index, fault) {
            // A check may have failed only because the others kept the machine busy.
            let _alone = self.turn.write().await;
            if self.is_first(index, fault) {
                self.judge.require_working_check(slot).await?;
                outcome = self.judge.judge(&subject, slot).await?;
            }
        }

        let is_first = self.is_first(index, fault);
        let mut tally = self.tally.borrow_mut();
        match outcome {
            Outcome::Doubtful(damage) => {
                let cause = subject.describe(&self.program.recorded);
                let reason = format!(
                    "{damage}, following {cause}. The program may be able to repair that, so add --check, or --ignore if the file does not matter"
                );
                tally.unknown.insert(index, reason);
                return Ok(());
            }
            Outcome::Passed(accepted) => {
                *tally.not_passed.entry(fault).or_default() -= 1;
                tally
                    .accepted
                    .extend(accepted.into_iter().map(|it| it.file));
            }
            Outcome::Failed(problem) => {
                tally.failed += 1;
                if let Problem::Files(files) = &problem {
                    let damaged = tally.damaged.entry(fault).or_default();
                    for damage in files {
                        let known = damaged.entry(damage.file.clone());
                        known.or_insert_with(|| damage.clone());
                    }
                }
                if is_first {
                    let finding = Finding {
                        index,
                        subject,
                        problem,
                    };
                    tally.findings.insert(fault, finding);
                }
            }
        }
        tally.judged += 1;
        Ok(())
    }

    /// Whether no earlier case of `fault` has failed. Which check ends first is luck, so the order
    /// of the cases decides.
    fn is_first(&self, index: usize, fault: CrashFault) -> bool {
        let findings = &self.tally.borrow().findings;
        findings.get(&fault).is_none_or(|first| index < first.index)
    }

    fn show_progress(&self) {
        let tally = self.tally.borrow();
        self.progress.enter(Stage::Checking {
            began: self.began,
            done: tally.judged + tally.unknown.len(),
            all: tally.all,
        });
    }
}
