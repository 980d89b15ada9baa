//! A misspelt path, or a misspelt key of a filter, proves nothing.

use crate::{
    play::{
        Verdict::{self, Inconclusive, Pass, Violation},
        play,
    },
    system::Response,
};

const STATE: &str = r#"{"role": "follower", "lag": 1, "peers": [{"state": "up"}]}"#;

/// The last step must decide, with `text` in its message.
#[track_caller]
fn check(app: &str, steps: &str, expected: Verdict, text: &str) {
    let steps = format!("Given a cluster of 1 node\n{steps}");
    let outcome = play(&steps, app, |_| Response::ok(STATE));
    let case = format!("{app}\n{steps}\n{}", outcome.message);
    assert_eq!(outcome.verdict, expected, "{case}");
    assert_eq!(
        outcome.steps.len(),
        steps.lines().filter(|it| !it.starts_with('|')).count(),
        "{case}"
    );
    assert!(outcome.message.contains(text), "{case}");
}

#[test]
fn a_claim_about_an_unknown_value_fails_with_the_reason() {
    let app = "watch.state = 'GET /'";
    for (steps, reason) in [
        ("Then NODE_1 has /rol = leader", "/rol"),
        ("Then the nodes agree on /rol within 2 seconds", "/rol"),
        ("Then no node has /rol = leader", "has ever reported /rol"),
        (
            "Then from now on, no node has /rol = leader",
            "has ever reported /rol",
        ),
        ("Then no node has /role = 1", "the value is a string"),
        (
            "When I stop all nodes\nThen no node has /role",
            "no node to ask",
        ),
    ] {
        check(app, steps, Inconclusive, reason);
    }
    let both = "Then NODE_1 has all of these within 3 seconds:\n| /rol = a |\n| /role = b |";
    check(app, both, Violation, "follower");
}

#[test]
fn a_selection_does_not_hide_a_wrong_key() {
    for (key, expected, text) in [
        ("state", Pass, ""),
        ("mode", Inconclusive, "reported `.mode`"),
    ] {
        let app =
            format!(r#"watch.down = 'GET / | .peers | map(select(.{key} == "down")) | length'"#);
        check(&app, "Then every node has down = 0", expected, text);
    }
}

#[test]
fn steps_and_load_do_not_trust_a_misspelt_key() {
    for (key, expected, text) in [
        ("lag", Pass, ""),
        ("delay", Inconclusive, "reported `.delay`"),
    ] {
        let app = format!(
            "requests.s = 'GET / | {{late: (.{key} > 5), leader}}'\nrequests.load = 'GET / | .{key} < 5'"
        );
        for steps in [
            "When I send s to NODE_1\nThen the answer has /late = false",
            "When I send s to NODE_1\nAnd I record /late of the answer as \"late\"",
            "When I keep sending load 5 times a second",
        ] {
            check(&app, steps, expected, text);
        }
    }
}
