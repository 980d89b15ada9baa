//! The different states of a run, in the order in which they are checked.

use std::{
    collections::{HashMap, HashSet},
    mem::discriminant,
    path::PathBuf,
};

use trellis_bootstrap::{Aftermath, FileCall, Loss, Recorded, State};

use super::CrashFault;
use crate::order::{self, Turns};

/// One state, or the run that will give one.
pub(super) enum Case {
    Saved(Subject),
    /// The call with this number among those of its kind fails.
    FailingCall(FileCall, u32),
}

/// A saved state, and how it has come about.
#[derive(Clone)]
pub(super) struct Subject {
    pub(super) state: usize,
    pub(super) cause: Cause,
    /// Whether the work of the program must be complete in this state.
    pub(super) has_succeeded: bool,
}

#[derive(Clone)]
pub(super) enum Cause {
    Crash {
        /// The index of a recorded moment, or `None` after the end of the program.
        moment: Option<usize>,
        state: State,
    },
    FailedCall {
        call: FileCall,
        path: PathBuf,
        aftermath: Box<Aftermath>,
    },
}

/// The cases of these `faults`. `end` has the states after the program's success.
///
/// The lost saves come first, because there are few of them and they are the most common loss.
pub(super) fn in_order(recorded: &Recorded, end: &[State], faults: &[CrashFault]) -> Vec<Case> {
    let crash = |moment, state: &State, has_succeeded| Subject {
        state: state.number,
        cause: Cause::Crash {
            moment,
            state: *state,
        },
        has_succeeded,
    };
    let losses_at_end = end.iter().filter(|it| it.loss.is_some());
    let mut during_run = Vec::new();
    let mut turns = Turns::default();
    for (index, moment) in recorded.moments.iter().enumerate() {
        let point = (moment.call.call, &moment.call.pattern, moment.is_after);
        for state in &moment.states {
            let fault = (state.is_cut, state.loss.as_ref().map(discriminant));
            let cause = order::Cause {
                point: &point,
                fault,
                call: moment.call.call,
                is_after: moment.is_after,
            };
            let due = turns.due(&[cause]).expect("the state has a cause");
            turns.take(point, fault);
            // A failure ends the test, so the plainest crashes of each turn come first.
            let is_partial = matches!(state.loss, Some(Loss::Torn(_) | Loss::Reordered(_)));
            let rank = (
                due.turn,
                state.loss.is_some(),
                is_partial || state.is_cut,
                due.call,
            );
            during_run.push((rank, crash(Some(index), state, false), state.content));
        }
    }
    during_run.sort_by_key(|(rank, ..)| *rank);

    let at_end = |has_succeeded| {
        let states = losses_at_end.clone();
        states.map(move |state| (crash(None, state, has_succeeded), state.content))
    };
    let during_run = during_run.into_iter().map(|(_, it, content)| (it, content));
    let mut subjects: Vec<(Subject, u64)> = at_end(true)
        .chain(during_run)
        .chain(at_end(false))
        .filter(|(subject, _)| faults.contains(&subject.fault()))
        .collect();

    // Many crashes leave the same files. The gravest fault, at its earliest moment, stands for them.
    let mut chosen: HashMap<(u64, bool), Subject> = HashMap::new();
    for (subject, content) in &subjects {
        let known = chosen.entry((*content, subject.has_succeeded));
        let known = known.or_insert_with(|| subject.clone());
        if (subject.fault(), subject.state) < (known.fault(), known.state) {
            *known = subject.clone();
        }
    }
    let chosen: HashSet<_> = chosen
        .values()
        .map(|it| (it.state, it.has_succeeded))
        .collect();
    subjects.retain(|(it, _)| chosen.contains(&(it.state, it.has_succeeded)));

    let mut cases: Vec<Case> = subjects
        .into_iter()
        .map(|(it, _)| Case::Saved(it))
        .collect();
    if faults.contains(&CrashFault::FailingDisks) {
        cases.extend(failing_calls(recorded));
    }
    cases
}

/// Writes and syncs take turns, so that a test that runs out of time has tried both.
fn failing_calls(recorded: &Recorded) -> impl Iterator<Item = Case> {
    let mut calls = Vec::new();
    for call in [FileCall::Writes, FileCall::Syncs] {
        let total = count_calls(recorded, call).try_into().unwrap_or(u32::MAX);
        calls.extend((1..=total).map(|nth| (nth, call)));
    }
    calls.sort_by_key(|(nth, _)| *nth);
    calls
        .into_iter()
        .map(|(nth, call)| Case::FailingCall(call, nth))
}

pub(super) fn count_calls(recorded: &Recorded, call: FileCall) -> u64 {
    let names = recorded.calls.iter().filter(|it| it.call == call);
    names.map(|it| it.count).sum()
}

impl Case {
    pub(super) fn fault(&self) -> CrashFault {
        match self {
            Self::Saved(subject) => subject.fault(),
            Self::FailingCall(..) => CrashFault::FailingDisks,
        }
    }
}

impl Subject {
    pub(super) fn fault(&self) -> CrashFault {
        match &self.cause {
            Cause::FailedCall { .. } => CrashFault::FailingDisks,
            Cause::Crash { .. } if self.has_succeeded => CrashFault::LostSaves,
            Cause::Crash { .. } if self.has_lost_power() => CrashFault::PowerLosses,
            Cause::Crash { .. } => CrashFault::Kills,
        }
    }

    pub(super) fn has_lost_power(&self) -> bool {
        match &self.cause {
            Cause::Crash { state, .. } => state.loss.is_some(),
            Cause::FailedCall { aftermath, .. } => aftermath.undone.is_some(),
        }
    }

    /// Such as `a kill after it renames notes.tmp`.
    pub(super) fn describe(&self, recorded: &Recorded) -> String {
        match &self.cause {
            Cause::Crash { moment, state } => {
                let crash = state.loss.map_or("a kill".to_owned(), |loss| {
                    format!("a power loss{}", loss.qualifier())
                });
                let place = moment.map_or("after it has succeeded".to_owned(), |index| {
                    recorded.moments[index].place_of(state)
                });
                format!("{crash} {place}")
            }
            Cause::FailedCall { call, path, .. } => {
                let path = path.display();
                let cause = match call {
                    FileCall::Syncs => format!("a failed sync of {path}, and a power loss"),
                    _ => format!("a write to {path} that finds the disk full"),
                };
                if self.has_succeeded {
                    format!("{cause}, although it has reported success")
                } else {
                    cause
                }
            }
        }
    }
}
