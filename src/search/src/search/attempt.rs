//! Runs one trial or checks one saved state, and decides its outcome.

use std::{ops::ControlFlow, time::Duration};

use tokio_util::sync::CancellationToken;
use trellis_domain::VerdictKind;
use trellis_harness::{Offer, keeps_trials};
use trellis_sessions::Trial as Phase;

use super::Planned;
use crate::{
    SearchError,
    error::Extent,
    points::{Aim, calls_of, offered_calls},
    table::{Outcome, Peers, Row, Trial},
    tags::NO_FAULT,
    trial::{Job, Passed, Reply, Run, Trials},
    verdict::{Record, Verdict},
};

const INTERRUPTED: &str = "it was interrupted";

/// How an entry of the search has ended.
pub(super) enum Ended {
    /// With the end of the job that has decided nothing before it.
    Trial(Outcome, Box<Run>, Option<JobEnd>),
    /// A worker has run a profile and saved its states, or has checked one of those.
    Passed(Passed),
    /// The symptom of a saved state, and the run of the worker, which has ended with it.
    FailedState(String, Box<Run>),
}

/// What has become of a worker.
pub(crate) enum JobEnd {
    /// It waits for its next job.
    Passed(Offer),
    /// The same, but a trial has decided on its state.
    Refused,
    /// It has ended, because its state has failed.
    Failed,
    /// It has ended without a verdict on a state.
    Lost,
}

/// Why the job of a worker has decided nothing.
enum Undecided {
    /// The worker cannot restore that state at present.
    Refused,
    /// Any state would fail by now.
    Spoilt,
    /// The scenario of the worker has ended, but not because of a state.
    Failed(Box<Run>),
    /// The worker could not be run.
    Error(SearchError),
}

impl Ended {
    /// Its row in the table, so far without a folder.
    pub(super) fn row(&self, planned: &Planned, trials: &Trials) -> Row {
        let trial = &planned.trial;
        let row = |outcome, seed, took: Duration| Row {
            trial: trial.clone(),
            seed,
            outcome,
            faults: 0,
            took_ms: u64::try_from(took.as_millis()).unwrap_or(u64::MAX),
            peers: planned.peers,
            reach: None,
            folder: None,
            calls: Vec::new(),
            same: None,
        };
        let mut row = match self {
            Self::Trial(outcome, run, _) => {
                let record = &run.record;
                let helped = planned.peers.filter(|_| record.was_helped);
                Row {
                    faults: faults_of(trial, record, trials),
                    peers: helped.map(|_| Peers::Healthy).or(planned.peers),
                    reach: record.reach,
                    calls: calls_of(trial, record, Aim::of(trials).as_ref()),
                    ..row(outcome.clone(), run.seed, run.took)
                }
            }
            Self::Passed(passed) => Row {
                calls: offered_calls(trial, &passed.offer, &trials.system),
                ..row(Outcome::Passed, passed.seed, passed.took)
            },
            // It has no calls, since the lists of its worker are those of the recording.
            Self::FailedState(symptom, run) => {
                let symptom = symptom.clone();
                Row {
                    reach: run.record.reach,
                    ..row(Outcome::Failed { symptom }, run.seed, run.took)
                }
            }
        };
        if let (Trial::Crashes(crashes), Some(Job::Check(.., same))) = (trial, &planned.job)
            && !matches!(self, Self::Trial(..))
        {
            row.faults = crashes.count();
            row.same = Some(same.clone());
        }
        row
    }
}

/// Runs the job of an entry, or its trial unless that job passes or shows a violation.
pub(super) async fn attempt(
    trials: &Trials,
    planned: &Planned,
    stop: &CancellationToken,
) -> Result<Ended, SearchError> {
    let undecided = match &planned.job {
        Some(job) => match trials.run_job(job, planned.seed, stop).await {
            Ok(reply) => match judge(job, reply) {
                ControlFlow::Break(ended) => return Ok(ended),
                ControlFlow::Continue(undecided) => Some(undecided),
            },
            // A trial will meet an error again, unless only the worker had it.
            Err(error) => Some(Undecided::Error(error)),
        },
        None => None,
    };
    let (outcome, run) = run_trial(trials, planned, stop).await?;
    let job_end = undecided.as_ref().map(|it| match it {
        Undecided::Refused => JobEnd::Refused,
        _ => JobEnd::Lost,
    });
    if matches!(planned.job, Some(Job::Record(..))) && outcome == Outcome::Passed {
        trials.say_once(&keeps_trials(
            "the run that was to save its states has failed",
        ));
        match undecided {
            Some(Undecided::Error(error)) => trials.say(error),
            Some(Undecided::Failed(mut run)) => {
                let folder = run.keep();
                let report = run.record.report_of(&planned.trial);
                trials.say(format_args!(
                    "{report}\nthat run is in {}",
                    folder.display()
                ));
            }
            _ => {}
        }
    }
    Ok(Ended::Trial(outcome, Box::new(run), job_end))
}

/// Continues if a trial must decide.
fn judge(job: &Job, reply: Reply) -> ControlFlow<Ended, Undecided> {
    let is_check = matches!(job, Job::Check(..));
    ControlFlow::Break(match reply {
        Reply::Passed(passed) => Ended::Passed(passed),
        Reply::Refused => return ControlFlow::Continue(Undecided::Refused),
        Reply::Spoilt => return ControlFlow::Continue(Undecided::Spoilt),
        Reply::Ended(run) => match &run.record.verdict {
            // A worker without any state to offer is a plain profile.
            Verdict::Passed if !is_check => Ended::Trial(Outcome::Passed, run, Some(JobEnd::Lost)),
            Verdict::Failed {
                symptom,
                is_inconclusive: false,
                ..
            } if is_check => Ended::FailedState(symptom.clone(), run),
            Verdict::Interrupted => Ended::Trial(no_result(INTERRUPTED), run, Some(JobEnd::Lost)),
            _ => return ControlFlow::Continue(Undecided::Failed(run)),
        },
    })
}

/// Runs a trial, and once more at once if its claims had too little evidence. A fault that does so twice has broken something.
pub(super) async fn run_trial(
    trials: &Trials,
    planned: &Planned,
    stop: &CancellationToken,
) -> Result<(Outcome, Run), SearchError> {
    let mut doubted = None;
    loop {
        let mut run = match &planned.feature {
            Some(feature) => {
                trials
                    .run_feature(feature, planned.seed, Phase::Searching, stop)
                    .await?
            }
            None => trials.run_seed(planned.seed, stop).await?,
        };
        let faults = faults_of(&planned.trial, &run.record, trials);
        // The kill that makes a node fall behind is a fault too.
        let has_fault = faults > 0 || trials.arguments.catches_up && run.record.has_fault;
        let outcome = if trials.template.has_tag(NO_FAULT) {
            outcome_without_fault(&run.record)
        } else {
            outcome_of(&planned.trial, &run, has_fault)
        };
        let outcome = match outcome.inspect_err(|_| drop(run.keep()))? {
            Outcome::Failed { symptom } if run.record.verdict.is_inconclusive() => match &doubted {
                None => {
                    doubted = Some(symptom);
                    continue;
                }
                Some(first) if *first == symptom => Outcome::Failed { symptom },
                Some(_) => Outcome::NoResult { reason: symptom },
            },
            outcome => outcome,
        };
        return Ok((outcome, run));
    }
}

/// The number of the faults of a trial that have happened. Those that its steps name count as one.
fn faults_of(trial: &Trial, record: &Record, trials: &Trials) -> usize {
    if matches!(trial, Trial::Outage(_)) || trials.template.is_directed() {
        return record.has_fault.into();
    }
    record.injected
}

/// A violation is a finding, unless it comes from the `Given` steps, which only try the application file.
fn outcome_without_fault(record: &Record) -> Result<Outcome, SearchError> {
    let extent = match &record.verdict {
        Verdict::Passed => return Ok(Outcome::Passed),
        Verdict::Interrupted => return Ok(no_result(INTERRUPTED)),
        _ if record.reach.is_none() && !record.is_set_up => Extent::Series,
        _ if !record.is_set_up => Extent::Clients,
        Verdict::Invalid { .. } => Extent::Series,
        verdict if verdict.is_inconclusive() => Extent::Scenario,
        Verdict::Failed { symptom, .. } => {
            let symptom = symptom.clone();
            return Ok(Outcome::Failed { symptom });
        }
    };
    let report = record.verdict.report();
    let text = format!("the scenario fails without any fault:\n{report}");
    Err(SearchError::new(text).affecting(extent))
}

/// Decides first whether the faults have happened, and only then what the verdict means.
fn outcome_of(trial: &Trial, run: &Run, has_fault: bool) -> Result<Outcome, SearchError> {
    let record = &run.record;
    let without_fault = || {
        let problem = match trial {
            Trial::Seed(_) | Trial::Outage(_) => "the scenario fails before its first random fault",
            Trial::Profile(_) => "the scenario fails without any fault",
            Trial::Crashes(_) => {
                "the scenario fails in a run in which no node has crashed at its point"
            }
        };
        let report = record.report_of(trial);
        Err(SearchError::new(format!("{problem}:\n{report}")))
    };
    match &record.verdict {
        Verdict::Passed => Ok(Outcome::Passed),
        Verdict::Interrupted => Ok(no_result(INTERRUPTED)),
        _ if matches!(trial, Trial::Profile(_)) && !has_fault => without_fault(),
        Verdict::Invalid {
            kind: kind @ VerdictKind::Environment,
            ..
        } => Ok(no_result(kind.meaning())),
        Verdict::Invalid { kind, report } => Err(SearchError::new(format!(
            "cannot go on after seed {}, since {}:\n{report}",
            run.seed,
            kind.meaning()
        ))),
        Verdict::Failed {
            symptom,
            is_inconclusive: true,
            ..
        } if record.has_failed_fault || !has_fault => match trial {
            Trial::Crashes(_) if record.has_missed_point() => Ok(Outcome::NotReached),
            _ => Ok(no_result(symptom)),
        },
        Verdict::Failed { .. } if !has_fault => without_fault(),
        Verdict::Failed { symptom, .. } => Ok(Outcome::Failed {
            symptom: symptom.clone(),
        }),
    }
}

fn no_result(reason: &str) -> Outcome {
    let reason = reason.to_owned();
    Outcome::NoResult { reason }
}
