//! Runs one trial or checks one saved state, and decides its outcome.

use tokio_util::sync::CancellationToken;
use trellis_domain::VerdictKind;
use trellis_harness::keeps_trials;
use trellis_sessions::Trial as Phase;

use super::Planned;
use crate::{
    Arguments, SearchError,
    error::Extent,
    table::{Outcome, Trial},
    tags::NO_FAULT,
    trial::{Ended, Job, JobEnd, Trials},
    verdict::{Record, Verdict},
};

const INTERRUPTED: &str = "it was interrupted";

/// How a trial has ended.
pub(super) struct Attempt {
    pub(super) outcome: Outcome,
    pub(super) ended: Ended,
    pub(super) job: Option<JobEnd>,
}

/// Runs the job of a trial, or the trial itself unless that job passes or shows a violation.
pub(super) async fn attempt(
    trials: &Trials,
    arguments: &Arguments,
    planned: &Planned,
    stop: &CancellationToken,
) -> Result<Attempt, SearchError> {
    let mut job_end = None;
    if let Some(job) = &planned.job {
        // A trial will meet an error again, unless only the worker had it.
        let (end, ended) = match trials.run_job(job, planned.seed, stop).await {
            Ok((end, ended)) => (end, Some(ended)),
            Err(_) => (JobEnd::Ended, None),
        };
        if let Some(mut ended) = ended {
            if let Trial::Crashes(crashes) = &planned.trial {
                ended.record.injected = crashes.count();
            }
            if let Some(outcome) = outcome_of_job(job, &end, &ended.record.verdict) {
                let job = Some(end);
                return Ok(Attempt {
                    outcome,
                    ended,
                    job,
                });
            }
        }
        job_end = Some(end);
    }
    let (outcome, ended) = run_trial(trials, arguments, planned, stop).await?;
    if matches!(planned.job, Some(Job::Record(..))) && outcome == Outcome::Passed {
        let reason = "the run that was to save its states has failed, as it does on a full disk";
        trials.say_once(&keeps_trials(reason));
    }
    let job = job_end;
    Ok(Attempt {
        outcome,
        ended,
        job,
    })
}

/// `None` if a trial must decide.
fn outcome_of_job(job: &Job, end: &JobEnd, verdict: &Verdict) -> Option<Outcome> {
    match (job, end, verdict) {
        // A worker without any state to offer is a plain profile.
        (_, JobEnd::Passed(_), _) | (Job::Record(..), _, Verdict::Passed) => Some(Outcome::Passed),
        (
            Job::Check(..),
            _,
            Verdict::Failed {
                symptom,
                is_inconclusive: false,
                ..
            },
        ) => {
            let symptom = symptom.clone();
            Some(Outcome::Failed { symptom })
        }
        (.., Verdict::Interrupted) => {
            let reason = INTERRUPTED.to_owned();
            Some(Outcome::NoResult { reason })
        }
        _ => None,
    }
}

/// Runs a trial, and once more at once if its claims had too little evidence. A fault that does so twice has broken something.
async fn run_trial(
    trials: &Trials,
    arguments: &Arguments,
    planned: &Planned,
    stop: &CancellationToken,
) -> Result<(Outcome, Ended), SearchError> {
    let mut doubted = None;
    loop {
        let mut ended = match &planned.feature {
            Some(feature) => {
                trials
                    .run_feature(feature, planned.seed, Phase::Searching, stop)
                    .await?
            }
            None => trials.run_seed(planned.seed, stop).await?,
        };
        let faults = faults_of(&planned.trial, &ended.record, trials);
        // The kill that makes a node fall behind is a fault too.
        let has_fault = faults > 0 || arguments.catches_up && ended.record.has_fault;
        let outcome = if trials.template.has_tag(NO_FAULT) {
            outcome_without_fault(&ended.record)
        } else {
            outcome_of(&planned.trial, &ended, has_fault)
        };
        let outcome = match outcome.inspect_err(|_| drop(ended.keep()))? {
            Outcome::Failed { symptom } if ended.record.verdict.is_inconclusive() => match &doubted
            {
                None => {
                    doubted = Some(symptom);
                    continue;
                }
                Some(first) if *first == symptom => Outcome::Failed { symptom },
                Some(_) => Outcome::NoResult { reason: symptom },
            },
            outcome => outcome,
        };
        return Ok((outcome, ended));
    }
}

/// The number of the faults of a trial that have happened. Those that its steps name count as one.
pub(super) fn faults_of(trial: &Trial, record: &Record, trials: &Trials) -> usize {
    if matches!(trial, Trial::Outage(_)) || trials.template.is_directed() {
        return record.has_fault.into();
    }
    record.injected
}

/// A violation is a finding, unless it comes from the `Given` steps, which only try the application file.
fn outcome_without_fault(record: &Record) -> Result<Outcome, SearchError> {
    let extent = match &record.verdict {
        Verdict::Passed => return Ok(Outcome::Passed),
        Verdict::Interrupted => {
            let reason = INTERRUPTED.to_owned();
            return Ok(Outcome::NoResult { reason });
        }
        _ if record.reach.is_none() && !record.is_set_up => Extent::Series,
        _ if !record.is_set_up => Extent::Clients,
        Verdict::Invalid { .. } => Extent::Series,
        Verdict::Failed {
            is_inconclusive: true,
            ..
        } => Extent::Scenario,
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
fn outcome_of(trial: &Trial, ended: &Ended, has_fault: bool) -> Result<Outcome, SearchError> {
    let record = &ended.record;
    let no_result = |reason: &str| {
        let reason = reason.to_owned();
        Ok(Outcome::NoResult { reason })
    };
    let without_fault = |report: &str| {
        // The feature of any other trial is gone by now, so it cannot be run again.
        let is_seed = matches!(trial, Trial::Seed(_));
        let report = if is_seed {
            report
        } else {
            &record.report_without_command
        };
        Err(SearchError::new(match trial {
            Trial::Seed(_) | Trial::Outage(_) => {
                format!("the scenario fails before its first random fault:\n{report}")
            }
            Trial::Profile(_) => {
                format!("the scenario fails without any fault:\n{report}")
            }
            Trial::Crashes(_) => format!(
                "the scenario fails in a run in which no node has crashed at its point:\n{report}"
            ),
        }))
    };
    match &record.verdict {
        Verdict::Passed => Ok(Outcome::Passed),
        Verdict::Interrupted => no_result(INTERRUPTED),
        Verdict::Failed { report, .. } | Verdict::Invalid { report, .. }
            if matches!(trial, Trial::Profile(_)) && !has_fault =>
        {
            without_fault(report)
        }
        Verdict::Invalid {
            kind: kind @ VerdictKind::Environment,
            ..
        } => no_result(kind.meaning()),
        Verdict::Invalid { kind, report } => Err(SearchError::new(format!(
            "cannot go on after seed {}, since {}:\n{report}",
            ended.seed,
            kind.meaning()
        ))),
        Verdict::Failed {
            symptom,
            is_inconclusive: true,
            ..
        } if record.has_failed_fault || !has_fault => match trial {
            Trial::Crashes(_) if record.has_missed_point() => Ok(Outcome::NotReached),
            _ => no_result(symptom),
        },
        Verdict::Failed { report, .. } if !has_fault => without_fault(report),
        Verdict::Failed { symptom, .. } => Ok(Outcome::Failed {
            symptom: symptom.clone(),
        }),
    }
}
