//! Worlds about the responses to load: one node serves reports, and may break without any fault.

use fastrand::Rng;
use serde_json::json;

use super::{Played, bodies::Dialect};
use crate::{
    play::{Scenario, Verdict},
    system::Response,
};

const STEPS: &str = "
    Given a cluster of 1 node
    When I keep sending GET /work 2 times a second
    And the cluster runs for 5 seconds";

pub(super) fn play(random: &mut Rng) -> Played {
    let dialect = Dialect::draw(random);
    let first_error = random.u32(2..5);
    let recovers = random.u8(..3) == 0;
    let verdict = match (recovers, dialect.needs_guess()) {
        (true, _) => Verdict::Pass,
        (false, true) => Verdict::Inconclusive,
        (false, false) => Verdict::Violation,
    };
    let facts = format!("{dialect:?}\nfirst error: request {first_error}; recovers: {recovers}");
    let scenario = Scenario::new(STEPS, &dialect.declaration());
    let mut requests = 0;
    let outcome = scenario.play(move |request| {
        if request.path == "/ready" {
            return Response::ok("");
        }
        requests += 1;
        if requests == first_error || requests > first_error && !recovers {
            dialect.error()
        } else {
            dialect.report(json!({"done": requests}))
        }
    });
    Played {
        subject: "Service".to_owned(),
        scenario,
        outcome,
        accepted: [verdict].into(),
        has_later_loss: false,
        facts,
        requests: Vec::new(),
    }
}
