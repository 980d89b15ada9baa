//! Searches for anomalies, which a system does not show in every run.
//!
//! A search that missed is tried again. With `TRELLIS_TEST_ROUNDS=10` it runs ten times instead, and must hit in 9 of 10.
//! A failed control, or a failure for another reason, is a panic, and so is never tried again.

use std::fs;

use serde_json::Value;
use test_support::trellis_command::{Printed, TrellisCommand};

use super::{histories::copy, number};

const TRIES_MAX: usize = 3;

/// The output of a run in which the anomaly did not happen.
pub(super) struct Miss(pub(super) String);

/// `run` gets the number of earlier runs.
#[track_caller]
pub(super) fn assert_found(name: &str, run: impl FnMut(usize) -> Result<(), Miss>) {
    match search(number("TRELLIS_TEST_ROUNDS"), run) {
        Ok(rate) => println!("search {name}: {rate}"),
        Err(rate) => panic!("search {name}: {rate}"),
    }
}

/// Runs a feature of `fixtures/anomalies`, whose weak examples claim their anomalies.
#[track_caller]
pub(super) fn assert_shown_and_controls_clean(
    trellis: &TrellisCommand,
    name: &str,
    parts: &[&str],
) {
    copy(trellis, &format!("features/{name}.feature"));
    assert_found(name, |_| {
        let control = trellis.call(&["test", "--tags", "@control"]);
        control.assert(0, &[" passed, 0 failed, 0 skipped"]);
        let weak = trellis.call(&["test", "--tags", "@weak"]);
        trellis.assert_clean();
        if weak.code == Some(0) {
            weak.assert(0, &[parts, &[" passed, 0 failed, 0 skipped"]].concat());
            return Ok(());
        }
        // The miss of one example must not excuse the failure of another.
        weak.assert(
            1,
            &[&format!(" passed, {} failed, 0 skipped", misses(trellis))],
        );
        Err(Miss(weak.out))
    });
}

/// Judges a run that claims a correct system. It missed if it passed; otherwise it must show all parts of one of `failures`.
#[track_caller]
pub(super) fn refuted(printed: Printed, failures: &[&[&str]]) -> Result<(), Miss> {
    let text = printed.out + &printed.err;
    if printed.code == Some(0) {
        return Err(Miss(text));
    }
    let is_printed = |parts: &&[&str]| parts.iter().all(|part| text.contains(part));
    let is_expected = printed.code == Some(1) && failures.iter().any(is_printed);
    assert!(is_expected, "it failed with none of {failures:?}:\n{text}");
    Ok(())
}

/// The number of steps of the last run that did not see the anomaly which they claim.
fn misses(trellis: &TrellisCommand) -> usize {
    let events = fs::read_to_string(trellis.path("target/trellis/latest/events.ndjson")).unwrap();
    let events = events.lines().map(|line| line.parse::<Value>().unwrap());
    let steps = events.filter(|event| event["type"] == "step_finished");
    let errors = steps.map(|step| step["error"].to_string());
    errors
        .filter(|it| it.contains("the history does not show"))
        .count()
}

fn search(
    rounds: Option<usize>,
    mut run: impl FnMut(usize) -> Result<(), Miss>,
) -> Result<String, String> {
    let mut runs = 0;
    let mut hits = 0;
    while rounds.map_or(hits == 0 && runs < TRIES_MAX, |rounds| runs < rounds) {
        match run(runs) {
            Ok(()) => hits += 1,
            Err(Miss(output)) => println!("missed:\n{output}"),
        }
        runs += 1;
    }
    let rate = format!("found in {hits} of {runs} runs");
    let is_found = hits > 0 && (rounds.is_none() || runs - hits <= runs / 10);
    if is_found { Ok(rate) } else { Err(rate) }
}

#[test]
fn a_search_has_three_tries_or_must_hit_in_nine_of_ten_rounds() {
    for (rounds, misses, expected) in [
        (None, 0, Ok("found in 1 of 1 runs")),
        (None, 2, Ok("found in 1 of 3 runs")),
        (None, 3, Err("found in 0 of 3 runs")),
        (Some(10), 1, Ok("found in 9 of 10 runs")),
        (Some(10), 2, Err("found in 8 of 10 runs")),
        (Some(0), 0, Err("found in 0 of 0 runs")),
    ] {
        let run = |earlier| (earlier >= misses).ok_or(Miss(String::new()));
        assert_eq!(
            search(rounds, run).as_deref().map_err(String::as_str),
            expected
        );
    }
}

#[test]
#[should_panic(expected = "it failed with none of")]
fn a_failure_for_another_reason_is_no_miss() {
    let printed = Printed {
        code: Some(1),
        out: "NODE_1 ended by itself".to_owned(),
        err: String::new(),
    };
    let _ = refuted(printed, &[&["the history shows a lost write"]]);
}
