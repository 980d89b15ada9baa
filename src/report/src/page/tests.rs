//! The data of the page. A browser tests the page itself, with the installed command.

use std::fs;

use serde_json::Value;

use super::*;

/// The data of the page for these events.
fn page(events: &str) -> Value {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("events.ndjson"), events).unwrap();
    let text = fs::read_to_string(write_page(folder.path()).unwrap()).unwrap();
    let (_, data) = text.split_once("id=\"run\">").unwrap();
    let (data, _) = data.split_once("</script>").unwrap();
    serde_json::from_str(data).unwrap()
}

const BEGIN: &str = r#"{"seq":0,"at_us":0,"type":"run_started","version":1,"run":"run-1","started_at":"2026-01-02T03:04:05.000Z","backend":"local"}
{"seq":1,"at_us":0,"type":"feature_selected","file":"a.feature","line":1,"keyword":"Feature","name":"F"}
{"seq":1,"at_us":0,"type":"scenario_selected","file":"a.feature","line":3,"keyword":"Scenario","name":"</script>"}
{"seq":2,"at_us":10,"scenario":"a.feature:3","attempt":1,"type":"attempt_started"}
"#;

#[test]
fn text_cannot_end_the_data() {
    let page = page(BEGIN);
    assert_eq!(page["scenarios"][0]["name"], "</script>");
}

#[test]
fn a_leader_fact_of_another_format_is_not_drawn() {
    let fact = r#"{"seq":3,"at_us":20,"scenario":"a.feature:3","attempt":1,"type":"observed","kind":"leader","value":"A"}"#;
    let page = page(&format!("{BEGIN}{fact}\n"));
    let span = &page["scenarios"][0]["attempts"][0]["states"]["Leader"][""][0];
    assert!(span["from_us"] == 20 && span["value"].is_null(), "{span}");
}

#[test]
fn a_passed_assertion_is_drawn_with_its_evidence_and_not_as_a_failure() {
    let passed = r#"{"seq":3,"at_us":20,"scenario":"a.feature:3","attempt":1,"type":"cluster","what":"passed","assertion":"Then x","evidence":{"sources":["A"],"samples":2,"duration_us":0}}"#;
    let page = page(&format!("{BEGIN}{passed}\n"));
    let mark = &page["scenarios"][0]["attempts"][0]["events"][0];
    assert_eq!(mark["text"], "passed: Then x: 2 samples of A over 0.0 s");
    assert_eq!(mark["kind"], "evidence");
}

#[test]
fn an_hour_of_ten_nodes_is_below_2_mb() {
    let mut events = BEGIN.to_owned();
    for second in 0..3_600_u64 {
        for node in 0..10 {
            let at_us = second * 1_000_000;
            let line = format!(
                r#"{{"seq":3,"at_us":{at_us},"scenario":"a.feature:3","attempt":1,"type":"observed","kind":"chain","node":"NODE_{node}","value":{{"height":{second},"block":"{second:064x}","final_height":{second},"lag":0}}}}"#
            );
            events += &line;
            events.push('\n');
        }
    }
    let page = page(&events);
    let line = &page["scenarios"][0]["attempts"][0]["charts"]["chain height"]["NODE_3"];
    assert_eq!(line.as_array().unwrap().last().unwrap()[1], 3_599.0);
    let length = page.to_string().len();
    assert!(length < 2_000_000, "{length} bytes");
}

/// An event of the attempt in [`BEGIN`].
fn event(at_us: u64, fields: &str) -> String {
    format!("{{\"seq\":3,\"at_us\":{at_us},\"scenario\":\"a.feature:3\",\"attempt\":1,{fields}}}\n")
}

#[test]
fn an_event_belongs_to_its_step_even_if_results_are_recorded_later() {
    let finished = r#""type":"step_finished","keyword":"When","text":"x","line":4,"status":"passed","duration_us":1"#;
    let events = [
        r#""type":"cluster","what":"step_began","step":1"#,
        r#""type":"cluster","what":"step_ended","step":1"#,
        r#""type":"cluster","what":"step_began","step":2"#,
        r#""type":"cluster","what":"note","text":"of the second""#,
        finished,
        r#""type":"cluster","what":"step_ended","step":2"#,
        r#""type":"cluster","what":"note","text":"of the cleanup""#,
        finished,
    ];
    let events: String = (20..).zip(events).map(|(at, it)| event(at, it)).collect();
    let page = page(&format!("{BEGIN}{events}"));
    let attempt = &page["scenarios"][0]["attempts"][0];
    assert_eq!(attempt["events"][0]["step"], 1);
    assert_eq!(attempt["events"][1]["step"], 2);
    assert_eq!(attempt["steps"][0]["to_us"], 21);
}

#[test]
fn a_peak_of_latency_is_drawn_in_a_long_run() {
    let fact = |(second, p99): (u64, u64)| {
        let fields = format!(r#""type":"observed","kind":"requests","value":{{"p99_us":{p99}}}"#);
        event(second * 1_000_000, &fields)
    };
    let events = [(1, 5), (2, 900), (3, 5), (9_000, 6)].map(fact).concat();
    let page = page(&format!("{BEGIN}{events}"));
    let line = &page["scenarios"][0]["attempts"][0]["charts"]["requests p99_us"][""];
    assert_eq!(line[0][1], 900.0);
}

#[test]
fn a_log_outside_of_the_run_folder_is_neither_read_nor_linked() {
    for file in ["../node.log", "/tmp/node.log"] {
        let log = format!(r#""type":"cluster","what":"log","node":"A","file":"{file}""#);
        let page = page(&format!("{BEGIN}{}", event(20, &log)));
        let logs = &page["scenarios"][0]["attempts"][0]["logs"];
        assert_eq!(logs.as_array().unwrap().len(), 0);
    }
}
