//! The summary: lines before and after a run, around those of its scenarios.

use std::{collections::BTreeSet, path::Path};

use readable::counted;
use serde_json::{Value, json};
use trellis_bootstrap::{LedgerError, Resource, RunLedger, in_one_line, known_runs};

use super::{
    missing,
    options::HarnessOptions,
    screen::Screen,
    tracker::{FailureRate, Outcome},
};
use crate::{
    check::{Problem, SuiteCheck},
    world::{Plans, ScenarioRef},
};

/// Lists the scenarios as `cargo test` and its tools list tests. Returns whether the list is complete: a file that cannot be read may have more.
pub(crate) fn list(checked: &SuiteCheck, options: &HarnessOptions, screen: &Screen) -> bool {
    let ignored = options.only_ignored();
    let scenarios = checked.features.iter().flat_map(ScenarioRef::all);
    let scenarios: Vec<ScenarioRef> = scenarios.filter(|_| !ignored).collect();
    if options.list_format() == "json" {
        let mut list: Value = scenarios.iter().copied().map(listed).collect();
        readable::mask_json(&mut list);
        screen.totals(readable::json(&format!("{list:#}")));
    } else {
        for scenario in &scenarios {
            screen.line(format_args!("{}: test", scenario.full_name()));
        }
    }
    if options.list_format() == "pretty" {
        screen.line(format_args!("\n{} tests, 0 benchmarks", scenarios.len()));
    }
    let problems = checked.problems.iter();
    let unreadable: Vec<&Problem> = problems.filter(|problem| problem.is_unreadable()).collect();
    for problem in &unreadable {
        screen.error_line(problem.brief());
    }
    unreadable.is_empty()
}

/// A scenario in the list for programs. Its `id` selects it on the command line.
fn listed(target: ScenarioRef<'_>) -> Value {
    let key = target.key();
    json!({
        "id": key.to_string(),
        "file": key.feature.to_string_lossy(),
        "line": key.line,
        "feature": target.feature.name,
        "rule": target.rule.map(|rule| &rule.name),
        "name": target.scenario.name,
        "tags": target.tags().collect::<BTreeSet<_>>(),
    })
}

/// The problems that the check found.
pub(crate) fn problems(checked: &SuiteCheck, options: &HarnessOptions, screen: &Screen) {
    for problem in &checked.problems {
        screen.error_line(problem.render(options.run.is_colored()));
    }
    let count = checked.problems.iter().map(Problem::count).sum();
    let problems = counted(count, "problem");
    let place = match checked.scenarios() {
        // None could be read.
        0 => String::new(),
        scenarios => format!(" in {}", counted(scenarios, "scenario")),
    };
    screen.error_line(format_args!("{problems}{place}; nothing was started"));
}

/// Says how many scenarios do not match the `filters`, since a green run could otherwise be taken for the whole suite.
pub(crate) fn left_out(count: usize, filters: &str, screen: &Screen) {
    if count > 0 {
        let scenarios = counted(count, "scenario");
        let text = format!("{scenarios} left out by {filters}");
        screen.line(readable::line(&text));
    }
}

/// Prints the number of killed runs with leftovers. An unreadable ledger does not prevent the run.
pub(crate) fn abandoned(state: &Path, screen: &Screen) {
    let known = match known_runs(state) {
        Ok(known) => known,
        Err(error) => {
            let error = in_one_line(&error);
            return screen.error_line(format_args!(
                "note: cannot read the ledgers of earlier runs: {error}"
            ));
        }
    };
    // An empty ledger may belong to a run that is starting.
    let runs = known.abandoned.iter();
    let left_behind = runs.filter(|run| !run.left().is_empty()).count();
    if left_behind > 0 {
        let runs = counted(left_behind, "killed run");
        screen.line(format_args!(
            "note: {runs} left resources behind; `trellis clean` removes them"
        ));
    }
}

/// Closes the ledger and lists leaked resources.
pub(crate) fn left(ledger: &RunLedger, screen: &Screen) -> Result<(), LedgerError> {
    let left = ledger.close()?;
    for Resource { backend, kind, id } in &left {
        screen.line(format_args!("left behind: {kind} {id} ({backend})"));
    }
    if !left.is_empty() {
        screen.line("`trellis clean` removes these resources");
    }
    Ok(())
}

/// The programs that are missing, and how many scenarios are skipped because of each.
pub(crate) fn missing(plans: &Plans, screen: &Screen) {
    for (program, count) in missing::count(plans) {
        screen.line(format_args!(
            "skipped: {}, because {}; {}",
            counted(count, "scenario"),
            program.missing_message(),
            program.advice()
        ));
    }
}

/// The last lines of a run; the very last one is for programs.
pub(crate) fn outcome(outcome: &Outcome, folder: &Path, screen: &Screen) {
    for report in &outcome.flaky {
        let why = report.error.lines().next().unwrap_or_default();
        screen.line(format_args!(
            "flaky: {} failed before: {why} ({})",
            report.title,
            report.bundle.display()
        ));
    }
    for expected in outcome.expected.values() {
        screen.line(readable::line(&expected.line));
    }
    for FailureRate { title, failed, all } in outcome.rates.values() {
        // Rounded up, so that a rare failure is not 0 %.
        let (percent, title) = ((failed * 100).div_ceil(*all), readable::line(title));
        screen.line(format_args!(
            "{failed} of {all} failed ({percent} %): {title}"
        ));
    }
    let totals = &outcome.totals;
    if totals.interrupted > 0 {
        screen.line(format_args!("{} interrupted", totals.interrupted));
    }
    if totals.not_run > 0 {
        screen.line(format_args!("{} not run", totals.not_run));
    }
    screen.line(format_args!("run folder: {}", folder.display()));
    let page = folder.join("run.html");
    if page.is_file() {
        screen.line(format_args!("report: {}", page.display()));
    }
    let flaky = match totals.flaky {
        0 => String::new(),
        flaky => format!(" ({flaky} flaky)"),
    };
    let known = match outcome.known_failures() {
        0 => String::new(),
        count => format!(" ({})", counted(count, "known failure")),
    };
    screen.totals(format_args!(
        "{} passed{flaky}, {} failed, {} skipped{known}",
        totals.passed + totals.flaky,
        totals.failed,
        totals.without_result()
    ));
}
