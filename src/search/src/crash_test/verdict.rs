//! Turns the outcomes of all cases into a verdict.
//!
//! A pass needs every state to have been checked, by a check that is known to fail on damage.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use readable::{abridged, counted};
use trellis_bootstrap::{FileCall, SUCCEEDED};

use super::{
    CrashFault, checking::Tally, judge::Judge, program::Program, report::Report, results::Results,
    sandbox::explain_full_disk,
};
use crate::{Ending, SearchError};

pub(super) enum Verdict {
    /// With the last line.
    Passed(String),
    Failed {
        /// The text of the first failure of each fault that is reported.
        findings: BTreeMap<CrashFault, String>,
        /// The faults whose states have all passed.
        passed: BTreeSet<CrashFault>,
        summary: String,
    },
    /// With the reason.
    Unknown(String),
}

impl Verdict {
    /// Also writes the report of each finding.
    pub(super) async fn new(
        program: &Program<'_>,
        judge: &Judge<'_>,
        tally: Tally,
        results: &Results<'_>,
    ) -> Self {
        let states = format!("{} of {}", tally.judged, counted(tally.all, "state"));
        let gap = unrecorded(program).or_else(|| judge.weakness.clone());
        if tally.findings.is_empty() {
            if let Some(reason) = gap.or_else(|| unchecked(&tally, &states)) {
                return Self::Unknown(reason);
            }
            let mut summary = format!("no failure in {states} (100 %)");
            let has_fault = |fault| program.test.faults.contains(&fault);
            if has_fault(CrashFault::PowerLosses) && !has_fault(CrashFault::LostSaves) {
                summary += "; lost saves were not tested, because --faults leaves them out";
            }
            if program.test.check.is_none() {
                summary += "; without a check, only the bytes of the files were compared";
            } else if judge.misses_lost_saves {
                summary = format!(
                    "{summary}; lost saves were not tested, because the check accepts the old files when {SUCCEEDED} is 1"
                );
            }
            if !tally.accepted.is_empty() {
                let files = abridged(tally.accepted.iter().map(|it| it.display()), ", ", 5);
                summary = format!(
                    "note: a crash can empty or remove {files}, and the check accepts that\n{summary}"
                );
            }
            return Self::Passed(summary);
        }

        let shown = if program.test.keep_going {
            usize::MAX
        } else {
            1
        };
        let mut findings = BTreeMap::new();
        for (fault, finding) in tally.findings.iter().take(shown) {
            let damaged = tally
                .damaged
                .get(fault)
                .into_iter()
                .flat_map(|it| it.values());
            let report = Report::new(program, finding, damaged.cloned().collect());
            findings.insert(*fault, report.publish(results).await);
        }
        // Power losses share some of their states with kills.
        let has_passed = |fault: &CrashFault| {
            let is_open = |it| tally.not_passed.get(it).is_some_and(|count| *count > 0);
            let shares_open = *fault == CrashFault::PowerLosses && is_open(&CrashFault::Kills);
            gap.is_none() && !is_open(fault) && !shares_open
        };
        let faults = program.test.faults.iter().copied();
        let limit = if tally.is_out_of_time {
            " before the time was over"
        } else {
            ""
        };
        Self::Failed {
            findings,
            passed: faults.filter(has_passed).collect(),
            summary: format!(
                "checked {states}{limit}, and {} of them failed",
                tally.failed
            ),
        }
    }

    pub(super) fn into_ending(self) -> Result<Ending, SearchError> {
        match self {
            Self::Passed(summary) => Ok(Ending::Clean(summary)),
            Self::Failed {
                findings, summary, ..
            } => {
                let findings = readable::joined(findings.values(), "\n\n");
                Ok(Ending::Found(format!("\n{findings}\n\n{summary}")))
            }
            Self::Unknown(reason) => Err(SearchError::new(format!("no verdict: {reason}"))),
        }
    }
}

/// Why some states of the program were never saved.
fn unrecorded(program: &Program<'_>) -> Option<String> {
    let recorded = &program.recorded;
    let has_fault = |fault| program.test.faults.contains(&fault);
    let has_crashes = has_fault(CrashFault::Kills) || has_fault(CrashFault::PowerLosses);
    let named_calls: u64 = recorded.calls.iter().map(|it| it.count).sum();
    if let Some(obstacle) = &recorded.obstacle {
        let obstacle = explain_full_disk(obstacle.clone());
        Some(format!("not all states could be saved: {obstacle}"))
    } else if has_crashes && recorded.sampled_calls < recorded.total_calls {
        Some(format!(
            "the time was too short to save the states of more than {} of the program's {}; raise --for, or give the program less to do",
            recorded.sampled_calls,
            program.describe_calls()
        ))
    } else if has_fault(CrashFault::FailingDisks) && named_calls < recorded.total_calls {
        Some(
            "the program uses too many files to let each of its calls fail; give it less to do"
                .to_owned(),
        )
    } else if has_fault(CrashFault::Kills) {
        mapped_data(program).map(|file| {
            format!(
                "the program stores its data in {} through a memory mapping, and Trellis cannot kill it between two stores; to test the other faults, pass --faults power-losses,lost-saves",
                file.display()
            )
        })
    } else {
        None
    }
}

/// A file with data that the program has mapped for writing.
///
/// Many stores map a lock file or an index in shared memory. They never sync that file, and write
/// their real data with ordinary calls.
fn mapped_data<'a>(program: &'a Program<'_>) -> Option<&'a Path> {
    let calls = &program.recorded.calls;
    let has_writes = calls.iter().any(|it| it.call == FileCall::Writes);
    let is_synced = |file: &Path| {
        let mut moments = program.recorded.moments.iter();
        moments.any(|it| it.call.call == FileCall::Syncs && it.call.example == file)
    };
    program
        .files
        .results()
        .find(|file| program.recorded.mapped.contains(*file) && (!has_writes || is_synced(file)))
}

/// Why some of the cases have no result.
fn unchecked(tally: &Tally, states: &str) -> Option<String> {
    if let Some(reason) = tally.unknown.values().next() {
        let count = counted(tally.unknown.len(), "state");
        Some(format!(
            "{count} could not be judged; for example, {reason}"
        ))
    } else if tally.all == 0 {
        Some("the program makes no file call that these faults could affect".to_owned())
    } else if tally.judged < tally.all {
        Some(format!(
            "the time was over after {states}; raise --for, or give the program less to do"
        ))
    } else {
        None
    }
}
