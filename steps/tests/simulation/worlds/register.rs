//! Worlds about single responses: one node with one key, which declines some requests in the words of its dialect.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use fastrand::Rng;
use serde_json::json;

use super::{Played, bodies::Dialect, pick};
use crate::{
    play::{Scenario, Verdict},
    system::{Request, Response, System},
};

#[derive(Debug)]
struct Register {
    dialect: Dialect,
    habit: Habit,
    values: BTreeMap<String, String>,
    writes: u8,
    is_claimed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Habit {
    /// It responds to the write with this number with an error, and ignores it.
    DeclinesWrite(u8),
    /// It acknowledges the write with this number, and ignores it.
    LosesWrite(u8),
    /// It responds with an error to the reads of the claim.
    DeclinesReads,
}

pub(super) fn play(random: &mut Rng) -> Played {
    let dialect = Dialect::draw(random);
    let writes = random.u8(1..=3);
    let habit = pick(
        random,
        &[
            Habit::DeclinesWrite(writes),
            Habit::LosesWrite(writes),
            Habit::DeclinesReads,
        ],
    );
    let mut steps = vec!["Given a cluster of 1 node".to_owned()];
    steps.extend((1..=writes).map(|it| format!("When I write \"v{it}\" to key \"k\"")));
    let (key, claims_value) = pick(
        random,
        &[
            ("k", true),
            ("k", true),
            ("k", true),
            ("k", false),
            ("other", false),
        ],
    );
    let claimed = if claims_value {
        format!("\"v{writes}\"")
    } else {
        "nothing".to_owned()
    };
    steps.push(format!("Then key \"{key}\" reads {claimed} on NODE_1"));
    let app = r#"client.write = { request = "PUT /{{ key }}", body = "{{ value }}" }
client.read = "GET /{{ key }}FILTER""#;
    let app = dialect.declaration() + &app.replace("FILTER", dialect.filter());
    let scenario = Scenario::new(&steps.join("\n"), &app);
    let register = Arc::new(Mutex::new(Register {
        dialect,
        habit,
        values: BTreeMap::new(),
        writes: 0,
        is_claimed: false,
    }));
    let outcome = scenario.play_on(register.clone());

    let register = register.lock().unwrap();
    let stored = register.values.get(key).cloned();
    // A step must repeat a write that was declined, so only one that was lost may be absent.
    let expected = match habit {
        Habit::DeclinesWrite(_) if key == "k" => Some(format!("v{writes}")),
        _ => stored,
    };
    let verdict = match habit {
        Habit::DeclinesReads => Verdict::Inconclusive,
        _ if expected == claims_value.then(|| format!("v{writes}")) => Verdict::Pass,
        _ => Verdict::Violation,
    };
    Played {
        subject: "Register".to_owned(),
        scenario,
        outcome,
        accepted: [verdict].into(),
        has_later_loss: false,
        facts: format!("{register:?}"),
        requests: Vec::new(),
    }
}

impl System for Register {
    fn respond(&mut self, request: &Request) -> Response {
        let key = &request.path[1..];
        if key == "ready" {
            return Response::ok("");
        }
        let is_of_steps = ["k", "other"].contains(&key);
        if request.method == "GET" {
            if is_of_steps && self.is_claimed && self.habit == Habit::DeclinesReads {
                return self.dialect.error();
            }
            return self
                .dialect
                .read(key, self.values.get(key).map(String::as_str));
        }
        self.writes += u8::from(is_of_steps);
        if is_of_steps && self.habit == Habit::DeclinesWrite(self.writes) {
            return self.dialect.error();
        }
        if !(is_of_steps && self.habit == Habit::LosesWrite(self.writes)) {
            self.values.insert(key.to_owned(), request.body.clone());
        }
        self.dialect.result(json!(true))
    }

    fn on_step(&mut self, step: &str) {
        self.is_claimed = step.starts_with("key ");
    }
}
