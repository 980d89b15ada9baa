//! Writes `junit.xml`: a test suite for each feature, a test case for each scenario.
//!
//! A scenario that passed at a later attempt is a passed test case with a `flakyFailure` for each failed attempt, as Maven Surefire writes it.

use std::{collections::HashMap, iter, time::Duration};

use quick_junit::{
    NonSuccessKind::{self, Failure},
    Report, TestCase, TestCaseStatus, TestRerun, TestSuite, XmlString,
};

use crate::{
    FinishedStep,
    results::{AttemptResult, FeatureResult, RunResults, ScenarioResult, ScenarioStatus},
};

/// The length of the `message` of a failure.
const MESSAGE_CHARS_MAX: usize = 1_000;

pub(crate) fn document(results: &RunResults) -> String {
    let titles = results.features.iter().map(|it| &it.selected);
    let classes = unique(titles.map(|it| (it.name.clone(), it.file.clone())));
    let mut report = Report::new(attribute(&results.run));
    for (feature, class) in iter::zip(&results.features, &classes) {
        let mut suite = suite(feature, class);
        suite.timestamp = results.started_at.to_string().parse().ok();
        report.add_test_suite(suite);
    }
    report.set_time(report.test_suites.iter().filter_map(|it| it.time).sum());
    report.to_string().expect("writing to memory cannot fail")
}

/// The result of a test case that is not a scenario, with the text that explains it.
#[derive(Debug, Clone, Copy)]
pub enum CaseResult<'a> {
    /// The test has passed.
    Passed,
    /// The test has found a failure.
    Failed(&'a str),
    /// The test could not tell.
    Error(&'a str),
    /// The test has not run to its end.
    Skipped(&'a str),
}

/// A document with one test suite, for a command that runs no scenarios.
pub fn plain_junit<'a>(
    name: &str,
    took: Duration,
    cases: impl Iterator<Item = (String, CaseResult<'a>)>,
) -> String {
    let name = attribute(&readable::masked(name));
    let mut suite = TestSuite::new(name.clone());
    for (title, result) in cases {
        let (mut status, details) = match result {
            CaseResult::Passed => (TestCaseStatus::success(), ""),
            CaseResult::Failed(details) => (TestCaseStatus::non_success(Failure), details),
            CaseResult::Error(details) => {
                (TestCaseStatus::non_success(NonSuccessKind::Error), details)
            }
            CaseResult::Skipped(details) => (TestCaseStatus::skipped(), details),
        };
        // A success ignores these.
        let details = readable::masked(details);
        status
            .set_message(attribute(&one_line(&details)))
            .set_description(text(&details));
        let mut case = TestCase::new(attribute(&title), status);
        case.set_classname(name.clone());
        suite.add_test_case(case);
    }
    suite.set_time(took);
    let mut report = Report::new(name);
    report.add_test_suite(suite).set_time(took);
    report.to_string().expect("writing to memory cannot fail")
}

/// Titles as names, since tools merge test cases of the same name. The place of a title is added if another has the same, and replaces an empty one.
fn unique(titles: impl Iterator<Item = (String, String)>) -> Vec<String> {
    let titles: Vec<(String, String)> = titles.collect();
    let mut counts: HashMap<String, usize> = HashMap::new();
    for (title, _) in &titles {
        *counts.entry(attribute(title).into_string()).or_default() += 1;
    }
    let name = |(title, place): (String, String)| match attribute(&title).into_string() {
        shown if shown.is_empty() => place,
        shown if counts[&shown] > 1 => format!("{title} ({place})"),
        _ => title,
    };
    titles.into_iter().map(name).collect()
}

fn suite(feature: &FeatureResult, class: &str) -> TestSuite {
    let titles = feature.scenarios.iter();
    let names = unique(titles.map(|it| (it.name(), format!("line {}", it.selected.line))));
    let cases = iter::zip(&feature.scenarios, &names);
    let mut suite = TestSuite::new(attribute(class));
    suite.add_test_cases(cases.map(|(scenario, name)| test_case(scenario, name, class)));
    suite.set_time(suite.test_cases.iter().filter_map(|it| it.time).sum());
    suite
        .extra
        .insert("file".into(), attribute(&feature.selected.file));
    suite
}

fn test_case(scenario: &ScenarioResult, name: &str, feature: &str) -> TestCase {
    let mut case = TestCase::new(attribute(name), status(scenario));
    case.set_classname(attribute(feature));
    case.set_time(Duration::from_micros(scenario.duration_us()));
    case.extra
        .insert("file".into(), attribute(&scenario.selected.file));
    case.extra
        .insert("line".into(), scenario.selected.line.to_string().into());
    let steps = scenario.deciding().into_iter().flat_map(|last| &last.steps);
    let steps = readable::joined(steps.map(step_line), "\n");
    case.system_out = (!steps.is_empty()).then(|| text(&steps));
    case
}

fn status(scenario: &ScenarioResult) -> TestCaseStatus {
    let mut status = match scenario.status() {
        ScenarioStatus::Passed => return TestCaseStatus::success(),
        ScenarioStatus::Flaky => TestCaseStatus::success(),
        ScenarioStatus::Failed => TestCaseStatus::non_success(Failure),
        ScenarioStatus::NotRun | ScenarioStatus::Skipped | ScenarioStatus::Interrupted => {
            let mut skipped = TestCaseStatus::skipped();
            skipped.set_message(attribute(scenario.skip_reason()));
            return skipped;
        }
    };
    // A success ignores these.
    if let Some([message, kind, details]) = scenario.deciding().map(failure_of) {
        status
            .set_message(message)
            .set_type(kind)
            .set_description(details);
    }
    status.add_reruns(scenario.earlier().map(|(_, attempt)| {
        let [message, kind, details] = failure_of(attempt);
        let mut rerun = TestRerun::new(Failure);
        rerun
            .set_message(message)
            .set_type(kind)
            .set_stack_trace(details);
        rerun
    }));
    status
}

/// The message, the kind and the details of a failed attempt.
fn failure_of(attempt: &AttemptResult) -> [XmlString; 3] {
    let kind = attempt
        .kind
        .map_or("failed".to_owned(), |it| it.to_string());
    let message = attribute(&one_line(&attempt.reason.message));
    [message, kind.into(), text(attempt.reason.text())]
}

/// The beginning of an error in one line, since some tools show nothing else.
fn one_line(error: &str) -> String {
    let lines = error.lines().map(str::trim).filter(|it| !it.is_empty());
    readable::shortened(&readable::joined(lines, " | "), MESSAGE_CHARS_MAX)
}

fn step_line(step: &FinishedStep) -> String {
    let seconds = Duration::from_micros(step.duration_us).as_secs_f64();
    format!(
        "{:<11} {seconds:.3}s  {} {}",
        step.status, step.keyword, step.text
    )
}

/// The library would drop tabs, lone carriage returns and whatever follows an escape, and keep two characters that XML does not allow.
fn text(raw: &str) -> XmlString {
    let lines = raw.replace("\r\n", "\n").replace('\r', "\n");
    let is_unfit =
        |it: char| it.is_control() && it != '\n' || matches!(it, '\u{fffe}' | '\u{ffff}');
    lines.replace('\t', " ").replace(is_unfit, "").into()
}

/// The same without line breaks.
fn attribute(raw: &str) -> XmlString {
    text(raw).trim_end().replace('\n', " ").into()
}
