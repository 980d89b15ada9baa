//! Which steps a claim about an effect counts, and how hanging nodes and stalls change the timing.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use serde_json::json;
use tokio::time::Instant;
use trellis_harness::world::TrellisWorld;
use trellis_sessions::StepResult;

use crate::{
    play::{
        Outcome, Scenario,
        Verdict::{self, Environment, Inconclusive, Pass, Violation},
    },
    system::{Process, Request, Response, System},
};

const APP: &str = r#"
watch.status = "GET /status"
phrases."I order twice" = ["I send POST /orders to NODE_1", "the answer has /id", "I send POST /orders to NODE_1"]
"#;
/// The abbreviations in the tables.
const WORDS: &[(&str, &str)] = &[
    ("; ", "\n"),
    ("ORDER", "I send POST /orders to NODE_1"),
    ("RECORD", "I record /id of the answer as 'id'"),
    ("HANG", "I send POST /hang to NODE_3"),
    ("WAIT", "the cluster runs for 1 second"),
    ("BROWSE", "I send GET /other to NODE_1"),
    ("NOWHERE", "exactly 0 nodes log 'sold' within 1 second"),
    ("ONCE", "metric orders RISES"),
    (
        "TWICE",
        "metric orders rises by 2 on NODE_1 within 5 seconds",
    ),
    ("NEVER", "metric orders RESTS"),
    ("RISES", "rises by 1 on NODE_1 within 5 seconds"),
    ("RESTS", "rises by 1 on exactly 0 nodes within 5 seconds"),
    ("LOGS", "NODE_1 logs 'sold' within 5 seconds"),
    ("QUIET", "for 2 seconds, no node logs 'sold'"),
    (
        "ONE_LEADER",
        "from now on, at most 1 node has status/leads = true",
    ),
];

#[derive(Default)]
struct Shop([Node; 3]);

#[derive(Default)]
struct Node {
    orders: u32,
    /// It grows with each poll until the node is halted.
    height: u32,
    is_halted: bool,
    latency: Duration,
    order_due: Option<Instant>,
    hangs_until: Option<Instant>,
    leads_until: Option<Instant>,
}

impl System for Shop {
    fn respond(&mut self, request: &Request) -> Response {
        let node = &mut self.0[request.node];
        let now = Instant::now();
        node.orders += u32::from(node.order_due.take_if(|it| *it <= now).is_some());
        let delay = node.hangs_until.map_or(node.latency, |it| it - now);
        match request.path.as_str() {
            "/orders" => {
                node.orders += 1;
                request.log("sold");
            }
            "/jump" => node.height += 200,
            "/later" => node.order_due = Some(now + Duration::from_millis(300)),
            "/reset" => node.orders = 0,
            "/halt" => node.is_halted = true,
            "/slow" => node.latency = Duration::from_millis(900),
            "/hang" => node.hangs_until = Some(now + Duration::from_secs(4)),
            "/lead" => node.leads_until = Some(now + Duration::from_secs(1)),
            "/follow" => node.leads_until = None,
            "/metrics" => {
                let text = match node.orders {
                    0 => "orders 0".to_owned(),
                    count => format!("orders {count}\nsales{{code=\"201\"}} {count}"),
                };
                return Response::ok(text).after(delay);
            }
            "/status" => {
                node.height += u32::from(!node.is_halted);
                let status = json!({
                    "height": node.height,
                    "leads": node.leads_until > Some(now),
                    "items": {"7": node.orders},
                    "last": (node.orders > 0).then_some(node.orders),
                });
                return Response::ok(status).after(delay);
            }
            _ => {}
        }
        Response::ok(json!({"id": 7}))
    }

    fn on_process(&mut self, node: usize, process: Process) {
        if process == Process::Down {
            self.0[node] = Node::default();
        }
    }
}

fn scenario(steps: &str) -> Scenario {
    let steps = format!("Given a cluster of 3 nodes; {steps}");
    let steps = WORDS
        .iter()
        .fold(steps, |steps, (short, long)| steps.replace(short, long));
    Scenario::new(&steps, APP)
}

fn play(scenario: &Scenario) -> Outcome {
    scenario.play_on(Arc::new(Mutex::new(Shop::default())))
}

/// Each line of `table` is a scenario.
#[track_caller]
fn check(expected: Verdict, table: &str) {
    let wrong = table.lines().filter_map(|steps| {
        let Outcome {
            verdict, message, ..
        } = play(&scenario(steps));
        (verdict != expected).then(|| format!("{}: {verdict:?} {message}", steps.trim()))
    });
    let wrong: Vec<_> = wrong.collect();
    assert!(wrong.is_empty(), "not {expected:?}:\n{}", wrong.join("\n"));
}

#[test]
fn claims_count_a_when_and_its_ands() {
    check(Pass, "When ORDER; And RECORD; Then ONCE; And LOGS
        When ORDER; Then the answer has /id; When RECORD; Then LOGS; And ONCE
        When ORDER; And ORDER; Then TWICE
        When ORDER; * ORDER; Then TWICE
        When I order twice; Then TWICE
        When ORDER; And I restart NODE_2; And WAIT; Then ONCE; And LOGS
        When ORDER; Then NODE_1 is running; And ONCE; And status/items/7 RISES
        When ORDER; And RECORD; Then status/items/{{id}} RISES
        When ORDER; And I send POST /orders to NODE_2; Then ONCE; And metric orders rises by 1 on NODE_2 within 1 second");
}

#[test]
fn a_step_between_hides_no_effect() {
    check(
        Violation,
        "When ORDER; And RECORD; Then NEVER
        When ORDER; Then the answer has /id; And QUIET
        When ORDER; And RECORD; Then exactly 0 nodes log 'sold' within 1 second
        When ORDER; Then ONCE; And exactly 0 nodes log 'sold' within 1 second
        When ORDER; Then for 1 second, no node logs 'other'; And QUIET
        When ORDER; Then status/items/7 RISES; And NEVER
        Then NODE_1 is running; And ORDER; And QUIET",
    );
}

#[test]
fn an_effect_counts_once_and_only_in_its_window() {
    check(
        Violation,
        "When ORDER; Then TWICE
        When ORDER; Then ONCE; And ONCE
        When ORDER; Then NODE_1 has metric orders = 1; And ONCE
        And ORDER; When ORDER; Then TWICE
        When ORDER; When I restart NODE_2; Then LOGS
        When ORDER; And LOGS; And I restart NODE_2; Then LOGS
        When I send POST /halt to NODE_1; Then status/height RISES",
    );
}

#[test]
fn a_claim_that_nothing_happens_does_not_reach_across_a_fault() {
    for claim in ["QUIET", "NEVER", "NOWHERE"] {
        check(
            Pass,
            &format!(
                "When I stop NODE_2; And ORDER; And I start NODE_2; Then {claim}
            When ORDER; And I stop NODE_2; Then {claim}
            When ORDER; And I restart NODE_1; Then {claim}
            When ORDER; And my own code restarts a node; Then {claim}
            When I pause NODE_2; And ORDER; And I resume NODE_2; And BROWSE; Then {claim}"
            ),
        );
        check(
            Violation,
            &format!("When I restart NODE_2; And ORDER; And BROWSE; Then {claim}"),
        );
    }
}

#[cucumber::when("my own code restarts a node")]
async fn restart(world: &mut TrellisWorld) -> StepResult {
    world.run("When I restart NODE_2").await
}

#[test]
fn a_log_claim_that_is_repeated_after_an_action_needs_a_new_line() {
    check(
        Violation,
        "When ORDER; Then LOGS; And BROWSE; And LOGS
        And ORDER; And LOGS; And BROWSE; Then LOGS",
    );
    check(Pass, "When ORDER; Then LOGS; And ORDER; And BROWSE; And LOGS
        When ORDER; Then LOGS; And RECORD; And WAIT; And LOGS
        When ORDER; Then NODE_1 logs 'so' within 1 second; And BROWSE; And LOGS
        When ORDER; And I send POST /orders to NODE_2; Then LOGS; And BROWSE; And NODE_2 logs 'sold' within 1 second");
}

#[test]
fn claims_after_random_faults_are_about_the_time_after_them() {
    for scope in ["", ", only on NODE_2"] {
        let faults = format!("When ORDER; And I inject random pauses for 5 seconds{scope}");
        check(Violation, &format!("{faults}; Then ONCE"));
        check(
            Pass,
            &format!("{faults}; And ORDER; Then ONCE\n{faults}; Then QUIET"),
        );
    }
}

#[test]
fn true_claims_of_earlier_releases_still_pass() {
    check(Pass, "And ORDER; Then QUIET; And NEVER; And LOGS
        When ORDER; Then ONCE; And NEVER
        When ORDER; Then LOGS; And QUIET
        When ORDER; Then NODE_1 is running; And QUIET
        When ORDER; And WAIT; Then QUIET; And NEVER; And exactly 0 nodes log 'sold' within 1 second
        When ORDER; When I restart NODE_2; Then QUIET; And NEVER
        When ORDER; Then the answer has /id; And I send GET /other to NODE_1; And NEVER; And LOGS
        And ORDER; When I send POST /reset to NODE_1; And ORDER; Then ONCE
        And ORDER; When I restart NODE_1; And ORDER; Then ONCE
        And ORDER; When I restart NODE_1; Then NEVER
        And I stop NODE_1; When I start NODE_1; And ORDER; Then ONCE
        And I stop NODE_2 and NODE_3; When I send POST /halt to NODE_1; Then status/height RESTS
        And I send POST /slow to NODE_3; When ORDER; Then metric orders rises by 1 on exactly 1 node within 5 seconds");
}

#[test]
fn a_rise_that_a_restart_or_a_pause_hides_is_unknown() {
    check(Inconclusive, "When ORDER; And I restart NODE_1; Then ONCE
        And I send POST /later to NODE_1; And I pause NODE_1; And WAIT; When I resume NODE_1; Then ONCE");
}

#[test]
fn an_effect_counts_on_a_value_that_was_changing() {
    check(Pass, "When I send POST /jump to NODE_1; Then status/height rises by 200 on NODE_1 within 2 seconds
        And I send POST /later to NODE_1; When ORDER; Then ONCE");
    check(Violation, "When I send POST /jump to NODE_1; Then status/height rises by 200 on exactly 0 nodes within 2 seconds
        And I send POST /later to NODE_1; When ORDER; Then NEVER");
    check(
        Inconclusive,
        "When WAIT; And I send POST /halt to NODE_1; Then status/height RISES",
    );
}

#[test]
fn a_stop_does_not_undo_a_rise() {
    check(
        Pass,
        "When ORDER; And I stop NODE_1; Then metric orders rises by 1 on exactly 1 nodes within 2 seconds",
    );
}

#[test]
fn several_claims_can_describe_one_rise() {
    check(
        Pass,
        "When ORDER; Then ONCE; And metric orders rises by 1 on exactly 1 nodes within 2 seconds; And metric orders rises by 2 on exactly 0 nodes within 2 seconds",
    );
    check(
        Violation,
        "When ORDER; And ORDER; Then ONCE; And metric orders rises by 2 on exactly 0 nodes within 2 seconds
        When ORDER; And I restart NODE_2; And ORDER; Then ONCE; And metric orders rises by 2 on exactly 0 nodes within 2 seconds",
    );
}

#[test]
fn a_counter_that_appears_has_risen_from_zero() {
    check(Pass, r#"When ORDER; Then metric sales{code="201"} RISES"#);
    check(
        Violation,
        r#"When ORDER; Then metric sales{code="201"} RESTS"#,
    );
    check(
        Inconclusive,
        r#"When ORDER; Then metric sales{code="210"} RESTS"#,
    );
}

#[test]
fn a_rise_without_a_mark_is_unknown() {
    check(
        Inconclusive,
        "When ORDER; Then status/last RISES
        When ORDER; Then status/last RESTS
        And HANG; When ORDER; Then metric orders rises by 1 on at least 2 nodes within 9 seconds",
    );
}

#[test]
fn a_hanging_node_hides_no_race() {
    check(
        Violation,
        "And ONE_LEADER; When HANG; And I send POST /lead to NODE_1; And I send POST /lead to NODE_2; And WAIT",
    );
}

#[test]
fn a_breach_between_two_requests_is_seen() {
    check(Violation, "And ONE_LEADER; When I send POST /lead to NODE_1; And I send POST /lead to NODE_2; And I send POST /follow to NODE_1
        And from now on, every node has metric orders = 0; When I send POST /slow to NODE_1; And ORDER; And I send POST /reset to NODE_1");
}

#[test]
fn a_hanging_node_holds_up_only_its_own_steps() {
    let invariant = "And from now on, every node has status/leads = false; When HANG";
    for (steps, is_late) in [
        (format!("{invariant}; And ORDER"), false),
        (format!("{invariant}; And I restart NODE_1"), false),
        (format!("{invariant}; And I kill NODE_1"), false),
        (format!("{invariant}; And I kill NODE_3"), true),
        (
            "And HANG; When ORDER; And ORDER; Then TWICE".to_owned(),
            false,
        ),
    ] {
        let outcome = play(&scenario(&steps));
        assert_eq!(outcome.verdict, Pass, "{steps}: {}", outcome.message);
        let longest = outcome.steps.iter().map(|(_, it)| it.end - it.start).max();
        assert_eq!(
            longest > Some(Duration::from_secs(1)),
            is_late,
            "{steps}: {longest:?}"
        );
        let is_noted = outcome.events.iter().any(|it| it.contains("s late"));
        assert_eq!(is_noted, is_late, "{steps}");
    }
}

#[test]
fn a_stall_may_take_a_share_of_the_stated_time() {
    for (silence, seconds, stall_ms, expected) in [
        (5, 6, 900, Pass),
        (5, 6, 2_300, Environment),
        (5, 15, 1_400, Pass),
        (5, 15, 1_700, Environment),
        (5, 30, 2_300, Pass),
        (5, 60, 3_000, Environment),
        (20, 6, 2_300, Pass),
    ] {
        let steps = format!(
            "And nodes may be silent for {silence} seconds; Then for {seconds} seconds, no node has status/leads = true"
        );
        let stalled =
            scenario(&steps).with_stall(3, Duration::from_secs(1), Duration::from_millis(stall_ms));
        assert_eq!(play(&stalled).verdict, expected, "{steps}: {stall_ms} ms");
    }
}

#[test]
fn an_exact_rise_is_neither_smaller_nor_larger() {
    let claim = "Then metric orders rises by exactly 2 on NODE_1 within 3 seconds";
    check(Pass, &format!("When ORDER; And ORDER; {claim}"));
    check(Violation, &format!("When ORDER; {claim}"));
    check(
        Violation,
        &format!("When ORDER; And ORDER; And ORDER; {claim}"),
    );
    // The height passes that number, and goes on.
    let passing = "Then status/height rises by exactly 1 on NODE_1 within 9 seconds";
    check(Violation, passing);
}
