//! Reads the events of a trial: its verdict, the symptom of its failure, and the random faults before that.

use std::{collections::BTreeMap, path::Path};

use serde::Deserialize as _;
use serde_json::Value;
use trellis_domain::VerdictKind;
use trellis_harness::{
    FAILED_INNER_STEP, FAILED_START, FORGOTTEN_FAILURE, TRIAL_REPORT,
    phrase::{HELPED_BY_PEERS, VICTIMS},
};
use trellis_report::{ClusterEvent, Event, EventReader, Fact, OperationRecord, Status};
use trellis_runtime::{BLIND_SPOT, FileCalls, Listing, own_words};
use trellis_scenario::{RecordedRound, Schedule, kv::Anomaly};
use trellis_sessions::{LASTING_ERROR, LIKELY_LOSS, Reach};

use crate::{SearchError, scenario::Template, table::Trial};

const ENDS: &str = "a node ends by itself";
/// The kind of the fact for each fault of a timeline.
const FAULT: &str = "fault";
const ALARM: &str = "a node logs an alarm";
/// Comes before the words that a node has logged with either.
const LOGS: &str = ", saying ";
/// Ends a long line of a log. Where it is cut depends on the paths in it, which differ between runs.
const CUT: &str = " ..";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Verdict {
    Passed,
    Failed {
        /// The same for runs that fail in the same way, whatever their nodes, times and numbers are.
        symptom: String,
        is_inconclusive: bool,
        report: String,
    },
    /// It has failed for a reason that says nothing about the system.
    Invalid {
        kind: VerdictKind,
        report: String,
    },
    #[default]
    Interrupted,
}

#[derive(Default)]
pub(crate) struct Record {
    pub(crate) verdict: Verdict,
    /// The number of random faults that it has injected, or of crash points that it has reached.
    pub(crate) injected: usize,
    /// Whether any fault has begun, also one that a step names.
    pub(crate) has_fault: bool,
    /// The words for each node as a victim, and its kind if it has no role.
    pub(crate) victims: BTreeMap<String, (String, Option<String>)>,
    /// Whether the peers of its victim could refill that, although they were to lag.
    pub(crate) was_helped: bool,
    /// The random faults that began before its failure.
    pub(crate) schedule: Schedule,
    /// The parts of these that were nearest to its cause.
    pub(crate) suspects: Vec<Schedule>,
    /// The lists of file calls, each with its node.
    pub(crate) calls: Vec<(String, FileCalls)>,
    /// Whether one of the faults in place of the random ones could not be injected.
    pub(crate) has_failed_fault: bool,
    /// Whether the `Given` steps at its beginning have passed.
    pub(crate) is_set_up: bool,
    /// `None` unless a cluster with clients has started.
    pub(crate) reach: Option<Reach>,
    /// The notes on calls that a supervisor could not follow.
    pub(crate) blind_spots: Vec<String>,
    /// Whether it has got to the second start, if it has one.
    pub(crate) has_restart: bool,
    /// Whether writes have looked lost before the time of their claim was over.
    pub(crate) has_likely_loss: bool,
    /// The words of the error that the store kept giving, in brackets after a space.
    lasting_error: String,
    /// Its failure report, for a feature that cannot be run again.
    pub(crate) report_without_command: String,
}

/// The first failure of a run. Its times are those of the run.
struct Failed {
    symptom: String,
    /// When it showed.
    at_us: u64,
    /// When it was most likely caused.
    cause_us: u64,
}

impl Verdict {
    fn of_failure(failed_as: Option<VerdictKind>, symptom: String, report: String) -> Self {
        match failed_as {
            Some(kind @ (VerdictKind::Environment | VerdictKind::Mistake)) => {
                Self::Invalid { kind, report }
            }
            Some(VerdictKind::Inconclusive) => Self::Failed {
                symptom: format!("{symptom} (inconclusive)"),
                is_inconclusive: true,
                report,
            },
            _ => Self::Failed {
                symptom,
                is_inconclusive: false,
                report,
            },
        }
    }

    pub(crate) fn fails_as(&self, wanted: &str) -> bool {
        matches!(self, Self::Failed { symptom, .. } if is_same_symptom(symptom, wanted))
    }

    pub(crate) fn is_inconclusive(&self) -> bool {
        matches!(
            self,
            Self::Failed {
                is_inconclusive: true,
                ..
            }
        )
    }

    /// Empty unless it is a failure.
    pub(crate) fn report(&self) -> &str {
        match self {
            Self::Failed { report, .. } | Self::Invalid { report, .. } => report,
            Self::Passed | Self::Interrupted => "",
        }
    }
}

/// Of a node that logs an alarm and ends, either can be seen first. Its words may be missing, as in all tables of 0.1.3.
pub(crate) fn is_same_symptom(one: &str, other: &str) -> bool {
    fn parts(symptom: &str) -> Option<(&str, Option<&str>)> {
        let is_incident = symptom.starts_with(ENDS) || symptom.starts_with(ALARM);
        let parts = symptom.split_once(LOGS);
        is_incident.then(|| parts.map_or((symptom, None), |(event, words)| (event, Some(words))))
    }
    let Some(((event, words), (other_event, other_words))) = parts(one).zip(parts(other)) else {
        return one == other;
    };
    let is_same_event = event == other_event || event == ALARM || other_event == ALARM;
    let begins = |one: &str, other: &str| {
        let kept = one.trim_end_matches('"').strip_suffix(CUT);
        kept.is_some_and(|it| other.starts_with(it))
    };
    let agree = |(one, other)| one == other || begins(one, other) || begins(other, one);
    is_same_event && words.zip(other_words).is_none_or(agree)
}

impl Failed {
    fn at(symptom: String, at_us: u64) -> Self {
        Self {
            symptom,
            at_us,
            cause_us: at_us,
        }
    }

    /// An anomaly of a history. `origin_us` is the time from which those of its operations count.
    fn anomaly(symptom: String, operations: &[OperationRecord], origin_us: u64) -> Self {
        // A slow operation shows only with its answer.
        let ends = || operations.iter().map(|it| it.end_us.unwrap_or(it.begin_us));
        // A loss shows only in the final read, long after its write.
        let is_loss = matches!(
            symptom.parse(),
            Ok(Anomaly::LostWrite | Anomaly::VanishedMessage)
        );
        let cause_us = if is_loss { ends().min() } else { ends().max() };
        Self {
            symptom,
            at_us: origin_us + ends().max().unwrap_or_default(),
            cause_us: origin_us + cause_us.unwrap_or_default(),
        }
    }
}

impl Record {
    /// Its failure report. Only a seed has a command in it, since the feature of any other `trial` is gone by now.
    pub(crate) fn report_of(&self, trial: &Trial) -> &str {
        match trial {
            Trial::Seed(_) => self.verdict.report(),
            _ => &self.report_without_command,
        }
    }

    /// Whether a node has not got to its crash point.
    pub(crate) fn has_missed_point(&self) -> bool {
        self.calls
            .iter()
            .any(|(_, listed)| listed.cause == Listing::Missed)
    }

    /// Keeps a fact that says something about the whole run.
    fn note(&mut self, fact: Fact) -> serde_json::Result<()> {
        match &*fact.kind {
            FileCalls::KIND => {
                let listed = serde_json::from_value(fact.value).ok();
                self.calls.extend(fact.node.zip(listed));
            }
            VICTIMS => self.victims = serde_json::from_value(fact.value)?,
            TRIAL_REPORT => self.report_without_command = serde_json::from_value(fact.value)?,
            HELPED_BY_PEERS => self.was_helped = true,
            LASTING_ERROR => {
                let words = wording(fact.value.as_str().unwrap_or_default());
                self.lasting_error = format!(" ({words})");
            }
            BLIND_SPOT => self.blind_spots.push(serde_json::from_value(fact.value)?),
            Reach::NO_WRITES => self.reach.get_or_insert_default().is_empty = true,
            Reach::KIND => {
                let is_empty = self.reach.is_some_and(|it| it.is_empty);
                let counted = serde_json::from_value(fact.value)?;
                self.reach = Some(Reach {
                    is_empty,
                    ..counted
                });
            }
            FAULT => self.has_fault = true,
            LIKELY_LOSS => self.has_likely_loss = true,
            _ => {}
        }
        Ok(())
    }

    fn reached_points(&self) -> usize {
        let lists = self.calls.iter();
        lists.filter(|(_, it)| it.cause == Listing::Reached).count()
    }

    /// The record of the run in `folder`; `None` unless exactly one scenario has passed or failed in it.
    pub(crate) fn read(folder: &Path, template: &Template) -> Result<Option<Self>, SearchError> {
        let mut events = EventReader::open(folder)?;
        let (mut rounds, mut ends) = (Vec::new(), Vec::new());
        let (mut anomaly, mut failure) = (None, None);
        let (mut failed_as, mut has_failed_fault) = (None, false);
        // Those before a step has failed, and the symptoms of those that no fault or step allows.
        let (mut incidents, mut unexpected) = (Vec::new(), Vec::new());
        let mut has_failed_start = false;
        let mut inner_step = None;
        let mut skipped = 0;
        let mut record = Self::default();
        while let Some(recorded) = events.next_event()? {
            let at_us = recorded.at_us;
            skipped += usize::from(is_skipped(&recorded.event));
            match recorded.event {
                Event::Observed(fact) if fact.kind == RecordedRound::KIND => {
                    rounds.push((at_us, fact.value));
                }
                Event::Observed(fact) if fact.kind == FORGOTTEN_FAILURE => {
                    (anomaly, inner_step, has_failed_start) = (None, None, false);
                    record.lasting_error.clear();
                }
                Event::Observed(fact) if fact.kind == FAILED_START => has_failed_start = true,
                Event::Observed(fact) if fact.kind == FAILED_INNER_STEP => {
                    inner_step = serde_json::from_value(fact.value)?;
                }
                Event::Observed(fact) if fact.kind == Fact::INCIDENTS => {
                    let events: Vec<ClusterEvent> = serde_json::from_value(fact.value)?;
                    unexpected.extend(events.iter().filter_map(incident));
                }
                Event::Observed(fact) => record.note(fact)?,
                Event::Cluster(ClusterEvent::Anomaly {
                    anomaly: name,
                    operations,
                    attempt_us,
                    ..
                }) => {
                    let origin_us = at_us.saturating_sub(attempt_us);
                    anomaly.get_or_insert_with(|| Failed::anomaly(name, &operations, origin_us));
                }
                // `the history shows ..` has expected it.
                Event::Cluster(ClusterEvent::Passed { .. }) => anomaly = None,
                Event::Cluster(event) if failure.is_none() => {
                    incidents.extend(incident(&event).map(|it| Failed::at(it, at_us)));
                }
                Event::StepFinished(step) if step.status == Status::Failed => {
                    // The actions of a directed scenario are its faults.
                    let is_action = template.is_directed() && !template.has_claim(&step.text);
                    has_failed_fault |= is_action && !has_failed_start;
                    let symptom =
                        if template.has_step(&step.text) && !(is_action && has_failed_start) {
                            // An own phrase begins all of its errors with its words, so its failed step tells them apart.
                            let reason = inner_step.take().or(step.error).unwrap_or_default();
                            format!(
                                "`{}` fails: {}{}",
                                step.text,
                                beginning(&reason),
                                record.lasting_error
                            )
                        } else if has_failed_start {
                            "a node does not start again".to_owned()
                        } else {
                            has_failed_fault = true;
                            "a fault cannot be injected or healed".to_owned()
                        };
                    failure = failure
                        .or(anomaly.take())
                        .or(Some(Failed::at(symptom, at_us)));
                }
                Event::AttemptFailed { kind, .. } => failed_as = Some(kind),
                Event::AttemptFinished { status, reason, .. } => ends.push((status, reason)),
                _ => {}
            }
        }
        incidents.retain(|it| unexpected.contains(&it.symptom));
        let failure = most_telling(incidents, has_failed_start).or(failure);
        let (verdict, failed_us, cause_us) = match &ends[..] {
            [(Status::Passed, _)] => (Verdict::Passed, u64::MAX, u64::MAX),
            [(Status::Failed, Some(reason))] => {
                let at_the_end = || Failed::at(beginning(&reason.message), u64::MAX);
                let first = failure.unwrap_or_else(at_the_end);
                let verdict = Verdict::of_failure(failed_as, first.symptom, reason.details.clone());
                (verdict, first.at_us, first.cause_us)
            }
            _ => return Ok(None),
        };
        let until = |until_us| schedule_until(&rounds, until_us);
        let schedule = until(failed_us)?;
        let begun_us: Vec<u64> = rounds.iter().map(|(at_us, _)| *at_us).collect();
        Ok(Some(Self {
            verdict,
            injected: until(u64::MAX)?.faults() + record.reached_points(),
            suspects: schedule.suspects(&begun_us, cause_us),
            schedule,
            has_failed_fault,
            is_set_up: skipped < template.steps_after_setup(),
            // Only the repeated claims follow it.
            has_restart: skipped <= template.repeated_claims().len(),
            ..record
        }))
    }
}

/// The first of the `incidents`. A node that ends, or fails to start, often logs an alarm too, which may or may not be seen before that.
fn most_telling(incidents: Vec<Failed>, has_failed_start: bool) -> Option<Failed> {
    let has_ended = has_failed_start || incidents.iter().any(|it| it.symptom.starts_with(ENDS));
    let is_telling = |it: &Failed| !(has_ended && it.symptom.starts_with(ALARM));
    incidents.into_iter().find(is_telling)
}

fn is_skipped(event: &Event) -> bool {
    matches!(event, Event::StepFinished(step) if step.status == Status::Skipped)
}

/// The `rounds` of random faults, each with its time, that began by `until_us`.
fn schedule_until(rounds: &[(u64, Value)], until_us: u64) -> serde_json::Result<Schedule> {
    let begun = rounds.iter().filter(|(at_us, _)| *at_us <= until_us);
    begun
        .map(|(_, round)| RecordedRound::deserialize(round))
        .collect()
}

/// The symptom of an event that fails a scenario by itself.
fn incident(event: &ClusterEvent) -> Option<String> {
    let words = own_words(event).map(|it| match it.strip_suffix(CUT) {
        // Its last word may be a part of one.
        Some(kept) => wording(kept.rsplit_once(' ').map_or("", |it| it.0)) + CUT,
        None => wording(&it),
    });
    let words = words.filter(|it| !it.is_empty());
    let words = words.map_or_default(|it| format!("{LOGS}\"{it}\""));
    Some(match event {
        ClusterEvent::NodeEnded { status, .. } => format!("{ENDS}: {status}{words}"),
        ClusterEvent::StopCrashed { .. } => "a node crashes when it is stopped".to_owned(),
        ClusterEvent::Alarm { .. } => format!("{ALARM}{words}"),
        ClusterEvent::Violated { text, .. } => beginning(text),
        _ => return None,
    })
}

/// The first clause of a message, with `..` for each word that has a digit.
fn beginning(message: &str) -> String {
    let clause = message.split([':', ';', '\n']).next().unwrap_or_default();
    let words = clause.split_whitespace().map(|word| {
        let varies = word.contains(|it: char| it.is_ascii_digit());
        if varies { ".." } else { word }
    });
    words.collect::<Vec<_>>().join(" ")
}

/// The words of an error, without its keys, ids, numbers and paths.
fn wording(error: &str) -> String {
    const WORDS_MAX: usize = 30;
    let parts = error.split(|it: char| it.is_whitespace() || "\"'`,:;()[]{}".contains(it));
    let words = parts.map(|it| it.trim_end_matches('.'));
    let words = words.filter(|it| !it.is_empty() && it.chars().all(char::is_alphabetic));
    let words: Vec<_> = words.collect();
    // The cause is usually at the end.
    let last = &words[words.len().saturating_sub(WORDS_MAX)..];
    last.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_words_are_another_symptom() {
        let end = |code: u8, words: &str| format!("{ENDS}: exit code {code}{LOGS}{words:?}");
        for (other, is_same) in [
            (end(1, "torn"), true),
            (end(1, "locked"), false),
            (end(1, "to .."), true),
            (end(1, "to"), false),
            (end(2, "torn"), false),
            (format!("{ENDS}: exit code 1"), true),
            (format!("{ALARM}{LOGS}\"torn\""), true),
            (format!("{ALARM}{LOGS}\"locked\""), false),
            ("a lost write".to_owned(), false),
        ] {
            assert_eq!(is_same_symptom(&end(1, "torn"), &other), is_same, "{other}");
            assert_eq!(is_same_symptom(&other, &end(1, "torn")), is_same, "{other}");
        }
    }
}
