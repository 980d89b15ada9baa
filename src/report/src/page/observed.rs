//! The observed values of an attempt, as the rows and charts of its time axis.

use std::collections::BTreeMap;

use serde::{Deserialize as _, Serialize};
use serde_json::Value;

use super::clients::{Period, periods};
use crate::{AttemptHistory, FaultFact, Finding, Span};

/// The maximum number of points of one line in a chart.
const POINTS_MAX: u64 = 1_000;

/// Each value of a load describes this time before its event.
const WINDOW_US: u64 = 1_000_000;

/// A time and the value that was true from then on; none where the line has a gap, or ends.
type Point = (u64, Option<f64>);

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

    /// When the first of the operations began that contradict each other.
    pub(super) fn first_operation_us(&self) -> Option<u64> {
        let finding = self.finding.as_ref().filter(|it| !it.operations.is_empty());
        finding.map(|it| self.origin_us + it.begin_us)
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
        // An event is recorded a little after its time was taken, so the earliest origin is the most exact.
        if self.origin_us == 0 || origin_us < self.origin_us {
            self.origin_us = origin_us;
        }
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
            let is_known = |span: &Span| span.value.get(field) != Some(&Value::Null);
            if kind != "leader" || spans.iter().any(is_known) {
                let rows = self.states.entry(title).or_default();
                rows.insert(node.to_owned(), texts(spans, field));
            }
            return;
        }
        let is_of_load = matches!(kind, "requests" | "latency");
        let spans = if is_of_load {
            windows(spans, gap_us)
        } else {
            spans
        };
        let keeps_peaks = is_of_load || kind == "sync";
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

/// Moves the values of a load to the seconds that they describe, and adds null wherever no value follows.
fn windows(spans: Vec<Span>, gap_us: u64) -> Vec<Span> {
    // The events of a load that keeps running are a little more or less than a second apart.
    let pause_us = gap_us.max(WINDOW_US * 3 / 2);
    let mut windows = Vec::new();
    let mut last_end_us = 0;
    for mut span in spans {
        let end_us = span.from_us;
        let is_last = span
            .to_us
            .is_none_or(|next_us| next_us.saturating_sub(end_us) > pause_us);
        // The last one of a load is shorter.
        span.from_us = end_us.saturating_sub(WINDOW_US).max(last_end_us);
        last_end_us = end_us;
        if let Some(fields) = span.value.as_object_mut() {
            fields.remove("attempt_us");
            // A second without answers has no latency.
            if fields.get("answered") == Some(&0.into()) {
                fields.extend(["p50_us", "p99_us"].map(|it| (it.to_owned(), Value::Null)));
            }
        }
        windows.push(span);
        windows.extend(is_last.then_some(Span {
            from_us: end_us,
            to_us: None,
            value: Value::Null,
        }));
    }
    windows
}

/// The numeric fields of the values over time. A line has a gap where its field is no number.
///
/// Two numbers are at least `gap_us` apart. A point has the last of its values, or the highest if it `keeps_peaks`.
fn numbers(spans: &[Span], gap_us: u64, keeps_peaks: bool) -> BTreeMap<&str, Vec<Point>> {
    let mut lines: BTreeMap<&str, Vec<Point>> = BTreeMap::new();
    for span in spans {
        let fields = span.value.as_object().into_iter().flatten();
        for (field, _) in fields.filter(|(_, value)| value.is_number()) {
            lines.entry(field).or_default();
        }
        for (field, points) in &mut lines {
            match (points.last_mut(), span.value[*field].as_f64()) {
                (Some((_, None)), None) => {}
                (Some((at_us, Some(last))), Some(value))
                    if span.from_us.saturating_sub(*at_us) < gap_us =>
                {
                    *last = if keeps_peaks { last.max(value) } else { value };
                }
                (_, value) => points.push((span.from_us, value)),
            }
        }
    }
    lines
}
