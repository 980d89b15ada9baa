//! The observed values of an attempt, as the rows and charts of its time axis.

use std::collections::BTreeMap;

use serde::{Deserialize as _, Serialize};

use super::clients::{Period, periods};
use crate::{AttemptHistory, FaultFact, Finding, Span};

/// The maximum number of points of one line in a chart.
const POINTS_MAX: u64 = 1_000;

/// A time and the value that was true from then on.
type Point = (u64, f64);

#[derive(Default, Serialize)]
pub(super) struct Observed {
    /// Texts over time, by title and node.
    states: BTreeMap<&'static str, BTreeMap<String, Vec<Span>>>,
    /// The kinds that each node has had, in their order.
    kinds: BTreeMap<String, Vec<String>>,
    /// Numbers over time, by title and node.
    charts: BTreeMap<String, BTreeMap<String, Vec<Point>>>,
    /// The time of the run from which those of the fields below count.
    origin_us: u64,
    faults: Vec<FaultFact>,
    clients: Vec<Period>,
    finding: Option<Finding>,
    /// What was tested, in lines.
    versions: Vec<String>,
}

impl Observed {
    /// The values of an attempt that began at `from_us`.
    pub(super) fn new(history: AttemptHistory, from_us: u64) -> Self {
        let gap_us = history.until_us.saturating_sub(from_us) / POINTS_MAX;
        let mut observed = Self::default();
        for (kind, nodes) in history.facts {
            if !observed.add_timed(&kind, &nodes) {
                for (node, spans) in nodes {
                    observed.add(&kind, &node, spans, gap_us);
                }
            }
        }
        observed
    }

    /// Returns whether these values have times of their own. An application may use the same kinds for others.
    fn add_timed(&mut self, kind: &str, nodes: &BTreeMap<String, Vec<Span>>) -> bool {
        let spans = nodes.values().flatten();
        let origins = spans
            .clone()
            .filter_map(|it| Some(it.from_us.saturating_sub(it.value["attempt_us"].as_u64()?)));
        let Some(origin_us) = origins.min() else {
            return false;
        };
        match kind {
            "operations" => self.clients = periods(nodes),
            "failure" => self.finding = spans.flat_map(|it| Finding::deserialize(&it.value)).next(),
            "tested" => {
                self.versions = spans
                    .flat_map(|it| Vec::<String>::deserialize(&it.value["versions"]))
                    .flatten()
                    .collect();
            }
            "fault" => {
                let latest: BTreeMap<_, _> = spans
                    .flat_map(|it| FaultFact::deserialize(&it.value))
                    .map(|it| ((it.begin_us, it.number), it))
                    .collect();
                self.faults = latest.into_values().collect();
            }
            _ => return false,
        }
        self.origin_us = origin_us;
        true
    }

    fn add(&mut self, kind: &str, node: &str, spans: Vec<Span>, gap_us: u64) {
        if kind == "node" {
            let kinds = spans.iter().filter_map(|it| it.value["kind"].as_str());
            let mut kinds: Vec<String> = kinds.map(str::to_owned).collect();
            kinds.dedup();
            self.kinds.insert(node.to_owned(), kinds);
        }
        let state = match kind {
            "node" => Some(("Nodes", "state")),
            "leader" => Some(("Leader", "leader")),
            "network" | "disk" => Some(("Network", "faults")),
            "faults" => Some(("Faults", "faults")),
            _ => None,
        };
        if let Some((title, field)) = state {
            // A store without leaders has nothing to draw.
            if kind != "leader"
                || spans
                    .iter()
                    .any(|it| it.value.get(field) != Some(&serde_json::Value::Null))
            {
                let rows = self.states.entry(title).or_default();
                rows.insert(node.to_owned(), texts(spans, field));
            }
            return;
        }
        let keeps_peaks = matches!(kind, "requests" | "latency" | "sync");
        for (field, points) in numbers(&spans, gap_us, keeps_peaks) {
            let chart = self.charts.entry(format!("{kind} {field}")).or_default();
            chart.insert(node.to_owned(), points);
        }
    }
}

/// One field of the values over time, without changes of other fields.
fn texts(spans: Vec<Span>, field: &str) -> Vec<Span> {
    let mut texts: Vec<Span> = Vec::new();
    for mut span in spans {
        span.value = span.value[field].clone();
        match texts.last_mut() {
            Some(last) if last.value == span.value => last.to_us = span.to_us,
            _ => texts.push(span),
        }
    }
    texts
}

/// The numeric fields of the values over time, with at least `gap_us` between two points. A point has the last of its values, or the highest if it `keeps_peaks`.
fn numbers(spans: &[Span], gap_us: u64, keeps_peaks: bool) -> BTreeMap<&str, Vec<Point>> {
    let mut lines: BTreeMap<&str, Vec<Point>> = BTreeMap::new();
    for span in spans {
        let fields = span.value.as_object().into_iter().flatten();
        for (field, value) in fields.filter_map(|(field, value)| Some((field, value.as_f64()?))) {
            let points = lines.entry(field).or_default();
            match points.last_mut() {
                Some(last) if span.from_us.saturating_sub(last.0) < gap_us => {
                    last.1 = if keeps_peaks {
                        last.1.max(value)
                    } else {
                        value
                    };
                }
                _ => points.push((span.from_us, value)),
            }
        }
    }
    lines
}
