//! Histories from event files.

use std::fs;

use super::*;

const BEGIN: &str = r#"{"seq":0,"at_us":0,"type":"run_started","version":1,"run":"run-1","started_at":"2026-01-02T03:04:05.000Z","backend":"local"}
{"seq":1,"at_us":0,"type":"scenario_selected","file":"a.feature","line":3,"keyword":"Scenario","name":"S"}
{"seq":2,"at_us":0,"scenario":"a.feature:3","attempt":1,"type":"attempt_started"}
"#;
const END: &str = r#"{"seq":9,"at_us":30000000,"scenario":"a.feature:3","attempt":1,"type":"attempt_finished","status":"passed","duration_us":1}
"#;

fn observed(second: u64, kind: &str, node: &str, value: &str) -> String {
    let at_us = second * 1_000_000;
    format!(
        r#"{{"seq":3,"at_us":{at_us},"scenario":"a.feature:3","attempt":1,"type":"observed","kind":"{kind}","node":"{node}","value":{value}}}"#
    ) + "\n"
}

fn history(events: &[&str]) -> History {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("events.ndjson"), events.concat()).unwrap();
    History::read(folder.path()).unwrap()
}

#[test]
fn the_last_leader_leads_until_the_end() {
    let led = |second, leader, term| {
        let value = format!(r#"{{"leader":{leader},"term":{term}}}"#);
        observed(second, "leader", "", &value)
    };
    let events = [
        &led(10, "\"NODE_1\"", "1"),
        &led(15, "null", "null"),
        &led(17, "\"NODE_1\"", "1"),
        &led(20, "\"NODE_3\"", "2"),
    ];
    let events = events.map(String::as_str).concat();
    let expected = "\
run-1, began at 2026-01-02 03:04:05.000Z

a.feature:3: S: passed
TERM  LEADER  FROM                      TO                        LED
1     NODE_1  2026-01-02 03:04:15.000Z  2026-01-02 03:04:20.000Z  5.0s
1     NODE_1  2026-01-02 03:04:22.000Z  2026-01-02 03:04:25.000Z  3.0s
2     NODE_3  2026-01-02 03:04:25.000Z  -                         10.0s";
    assert_eq!(history(&[BEGIN, &events, END]).to_string(), expected);
}

#[test]
fn uptime_begins_with_the_first_running_state() {
    let node = |second, state: &str, starts| {
        let value = format!(r#"{{"state":"{state}","starts":{starts},"instance":null}}"#);
        observed(second, "node", "A", &value)
    };
    let events = [
        node(0, "starting", 1),
        node(5, "running", 1),
        node(15, "exited (signal 9)", 1),
        node(18, "starting", 2),
        node(20, "running", 2),
        node(29, "stopped", 2),
    ];
    let text = history(&[BEGIN, &events.concat(), END]).to_string();
    let expected = "\
NODE  STATE    UP     DOWN  OUTAGES  STARTS  AVAILABLE
A     stopped  19.0s  6.0s  2        2       76.00 %
  A was down for 5.0s from 2026-01-02 03:04:20.000Z: exited (signal 9)
  A is down for 1.0s from 2026-01-02 03:04:34.000Z: stopped";
    assert!(text.ends_with(expected), "{text}");
}

#[test]
fn chains_have_heads_lag_and_reorgs() {
    let chain = |second, height, lag| {
        let value = format!(
            r#"{{"height":{height},"block":"b{height}","final_height":1,"lag":{lag},"mode":"online"}}"#
        );
        observed(second, "chain", "A", &value)
    };
    let reorg = r#"{"depth":2,"from":[6,"b6"],"to":[7,"c7"],"common_ancestor":[4,"b4"]}"#;
    let events = [
        chain(1, 4, 0),
        chain(2, 4, 3),
        chain(6, 6, 1),
        chain(7, 7, 0),
        observed(7, "reorg", "A", reorg),
        observed(8, "weather", "A", "7"),
    ];
    let text = history(&[BEGIN, &events.concat(), END]).to_string();
    let expected = "\
NODE  HEIGHT  BLOCK  SINCE                     FINAL  HEADS  LAG  LAG MAX  BEHIND  MODE    ERROR
A     7       b7     2026-01-02 03:04:12.000Z  1      3      0    3        5.0s    online  -

REORG AT                  NODE  DEPTH  FROM  TO    COMMON ANCESTOR
2026-01-02 03:04:12.000Z  A     2      6 b6  7 c7  4 b4";
    assert!(text.ends_with(expected), "{text}");
}

#[test]
fn the_lag_behind_the_public_chain_is_shown_over_time() {
    let sync = |second, state, lag| {
        observed(
            second,
            "sync",
            "A",
            &format!(r#"{{"state":"{state}","lag":{lag}}}"#),
        )
    };
    let events = [
        sync(6, "synced", 0),
        sync(10, "behind", 3),
        sync(13, "behind", 9),
        sync(16, "synced", 0),
    ];
    let text = history(&[BEGIN, &events.concat(), END]).to_string();
    let expected = "\
NODE  PUBLIC CHAIN  LAG  LAG MAX  LAG EVERY 2.0s
A     synced        0    9        0 0 3 9 9 0 0 0 0 0 0 0";
    assert!(text.ends_with(expected), "{text}");
}

#[test]
fn passed_assertions_do_not_change_the_tables() {
    let up = observed(1, "node", "A", r#"{"state":"running","starts":1}"#);
    let passed = r#"{"seq":4,"at_us":2000000,"scenario":"a.feature:3","attempt":1,"type":"cluster","what":"passed","assertion":"Then x","evidence":{"sources":["A"],"samples":2,"duration_us":0}}"#;
    let with = history(&[BEGIN, &up, passed, "\n", END]).to_string();
    assert!(with.contains("A     running  29.0s"), "{with}");
    assert_eq!(with, history(&[BEGIN, &up, END]).to_string());
}

#[test]
fn a_killed_run_has_a_history_up_to_its_last_complete_event() {
    let up = r#"{"state":"running","starts":1,"instance":null}"#;
    let (first, last) = (observed(1, "node", "A", up), observed(9, "node", "B", up));
    let history = history(&[BEGIN, &first, &last, &last[..40]]);
    let text = history.to_string();
    assert!(text.contains("a.feature:3: S: not finished"), "{text}");
    assert!(text.contains("A     running  8.0s"), "{text}");
}
