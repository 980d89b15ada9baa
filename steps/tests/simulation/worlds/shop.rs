//! Worlds about effects: a shop counts and logs its orders, and a claim is about those of the last `When` and its `And` steps.
//!
//! Those orders have a path of their own, so the shop knows their effects without any window of time.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use fastrand::Rng;
use serde_json::json;

use super::{Played, draw_stall, pick};
use crate::{
    backend::name,
    play::{Scenario, Verdict},
    system::{Request, Response, System},
};

const METRIC: &str = r#"orders_total{code="201"}"#;
const WAIT: &str = "the cluster runs for 1 second";

#[derive(Debug)]
struct Shop {
    claim: Claim,
    /// The counter appears with its first increment.
    is_lazy: bool,
    latency: Duration,
    /// The orders of each node, and those among them that the claim is about.
    all: Vec<usize>,
    claimed: Vec<usize>,
}

#[derive(Debug, Clone, Copy)]
enum Claim {
    Rises { node: usize, by: usize },
    RisesOnExactly(usize),
    Logs { node: usize },
    NoneLogs,
}

pub(super) fn play(random: &mut Rng) -> Played {
    let nodes = pick(random, &[1, 1, 3]);
    let mut steps = vec![format!("Given a cluster of {nodes} nodes")];
    steps.extend(earlier_steps(random, nodes));
    steps.extend(actions(random, nodes));
    let claim = Claim::draw(random, nodes);
    steps.push(format!("Then {}", claim.text()));
    let mut scenario = Scenario::new(&steps.join("\n"), "");
    if let Some(length) = draw_stall(random) {
        scenario = scenario.with_stall(
            random.usize(2..=steps.len()),
            Duration::from_millis(5),
            length,
        );
    }
    let is_counted = |step: &String| match claim {
        Claim::Rises { node, .. } => step.ends_with(&format!("/orders to {}", name(node))),
        _ => step.contains("/orders"),
    };
    let shop = Arc::new(Mutex::new(Shop {
        claim,
        // A counter that never appears on the nodes of the claim may be misspelt.
        is_lazy: random.bool() && steps.iter().any(is_counted),
        latency: Duration::from_millis(random.u64(..80)),
        all: vec![0; nodes],
        claimed: vec![0; nodes],
    }));
    let outcome = scenario.play_on(shop.clone());

    let shop = shop.lock().unwrap();
    let verdict = if claim.holds(&shop.claimed) {
        Verdict::Pass
    } else {
        Verdict::Violation
    };
    Played {
        subject: "Effects".to_owned(),
        scenario,
        outcome,
        accepted: [verdict].into(),
        has_later_loss: false,
        facts: format!("{shop:?}"),
        requests: Vec::new(),
    }
}

/// An order that the claim is not about.
fn earlier_steps(random: &mut Rng, nodes: usize) -> Vec<String> {
    let node = random.usize(..nodes);
    let order = format!("I send POST /orders/earlier to {}", name(node));
    let claim = pick(
        random,
        &[Claim::Rises { node, by: 1 }, Claim::Logs { node }],
    );
    match random.u8(..4) {
        0 => vec![format!("And {order}")],
        1 => vec![format!("When {order}"), format!("Then {}", claim.text())],
        _ => Vec::new(),
    }
}

/// Requests, with steps between and after them that change nothing.
fn actions(random: &mut Rng, nodes: usize) -> Vec<String> {
    let mut steps = Vec::new();
    for index in 0..random.u8(1..=3) {
        let keyword = if index == 0 { "When" } else { "And" };
        let request = pick(random, &["POST /orders", "GET /basket"]);
        steps.push(format!(
            "{keyword} I send {request} to {}",
            name(random.usize(..nodes))
        ));
        match random.u8(..5) {
            0 | 1 => steps.push(format!("And I record /id of the answer as \"id{index}\"")),
            2 => steps.push(format!("And {WAIT}")),
            _ => {}
        }
    }
    let about_answer = pick(
        random,
        &[None, None, Some("has /id = 7"), Some("contains \"id\"")],
    );
    steps.extend(about_answer.map(|it| format!("Then the answer {it}")));
    steps
}

impl Claim {
    fn draw(random: &mut Rng, nodes: usize) -> Self {
        let node = random.usize(..nodes);
        match random.u8(..5) {
            0 | 1 => Self::Rises {
                node,
                by: random.usize(1..=2),
            },
            2 => Self::RisesOnExactly(random.usize(..2)),
            3 => Self::Logs { node },
            _ => Self::NoneLogs,
        }
    }

    fn text(self) -> String {
        match self {
            Self::Rises { node, by } => format!(
                "metric {METRIC} rises by {by} on {} within 3 seconds",
                name(node)
            ),
            Self::RisesOnExactly(count) => {
                format!("metric {METRIC} rises by 1 on exactly {count} nodes within 3 seconds")
            }
            Self::Logs { node } => format!("{} logs \"order taken\" within 3 seconds", name(node)),
            Self::NoneLogs => "for 3 seconds, no node logs \"order taken\"".to_owned(),
        }
    }

    fn holds(self, orders: &[usize]) -> bool {
        let with_orders = orders.iter().filter(|it| **it > 0).count();
        match self {
            Self::Rises { node, by } => orders[node] >= by,
            Self::RisesOnExactly(count) => with_orders == count,
            Self::Logs { node } => orders[node] > 0,
            Self::NoneLogs => with_orders == 0,
        }
    }
}

impl System for Shop {
    fn on_step(&mut self, step: &str) {
        // After a wait, a claim that nothing happens means that the system has settled.
        if step == WAIT && matches!(self.claim, Claim::NoneLogs | Claim::RisesOnExactly(0)) {
            self.claimed.fill(0);
        }
    }

    fn respond(&mut self, request: &Request) -> Response {
        let Request { node, path, .. } = request;
        if path.starts_with("/orders") {
            self.all[*node] += 1;
            self.claimed[*node] += usize::from(path == "/orders");
            request.log("order taken");
        }
        let response = match (path.as_str(), self.all[*node]) {
            ("/metrics", 0) if self.is_lazy => Response::ok("up 1\n"),
            ("/metrics", orders) => Response::ok(format!("up 1\n{METRIC} {orders}\n")),
            _ => Response::ok(json!({"id": 7})),
        };
        response.after(self.latency)
    }
}
