//! The order of lines, and the status.

use super::*;
use crate::{run::screen::tests::screen, world::ScenarioKey};

fn begin(board: &Board, line: usize) -> AttemptKey {
    let feature = "features/a.feature".into();
    let key = AttemptKey {
        scenario: ScenarioKey { feature, line },
        attempt: 1,
    };
    board.begin(key.clone(), vec!["F".into()], format!("S{line}"));
    key
}

fn totals(not_run: usize) -> Totals {
    Totals {
        failed: 1,
        skipped: 5,
        not_run,
        ..Totals::default()
    }
}

#[test]
fn a_scenario_that_runs_alone_is_printed_at_once_and_others_wait_for_its_end() {
    let (screen, text) = screen(false);
    let board = Board::new(screen);
    let first = begin(&board, 1);
    board.add(&first, "a".into());
    assert_eq!(text(), "F\nS1\na\n");
    let second = begin(&board, 2);
    board.add(&second, "x".into());
    board.end(&second, false);
    board.add(&first, "b".into());
    board.end(&first, false);
    assert_eq!(text(), "F\nS1\na\nb\nS2\nx\n");
}

#[test]
fn a_scenario_that_never_ends_is_printed_last() {
    let (screen, text) = screen(false);
    let board = Board::new(screen);
    let (first, second) = (begin(&board, 1), begin(&board, 2));
    board.add(&first, "a".into());
    board.add(&second, "x".into());
    board.end(&second, false);
    assert_eq!(text(), "F\nS2\nx\n");
    board.close();
    assert_eq!(text(), "F\nS2\nx\nS1\na\n");
}

#[test]
fn a_log_reports_a_long_wait_every_five_seconds() {
    let (screen, text) = screen(false);
    let board = Board::new(screen);
    let (key, begun) = (begin(&board, 1), Instant::now());
    for second in [0, 1, 2, 3, 4, 5, 6, 7, 8, 30] {
        let wait = ("x", "none", Duration::from_secs(40 - second));
        board.waiting(&key, wait, begun + Duration::from_secs(second));
    }
    let line = |left| format!("      waiting for x, {left}s left; last seen: none\n");
    assert_eq!(text(), format!("F\nS1\n{}{}", line(38), line(33)));
}

#[test]
fn a_silent_log_lists_what_each_scenario_does() {
    let (screen, text) = screen(false);
    let board = Board::new(screen);
    let (first, second) = (begin(&board, 1), begin(&board, 2));
    let later = Instant::now() + SILENT_FOR;
    board.set_step(&first, "When I stop NODE_1".into());
    board.waiting(&second, ("a leader", "none\nmore", SILENT_FOR), later);
    board.refresh(&totals(3), None, Instant::now());
    assert_eq!(text(), "");
    board.refresh(&totals(3), None, later);
    board.refresh(&totals(3), None, later);
    let text = text();
    let lines: Vec<&str> = text.lines().map(|line| line[7..].trim()).collect();
    let expected = [
        "1 of 4 done, 1 failed, 2 running",
        "a.feature:1  When I stop NODE_1",
        "a.feature:2  waiting for a leader, 30s left; last seen: none",
    ];
    assert_eq!(lines, expected);
}
