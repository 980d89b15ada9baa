//! Metrics: counters and histograms of the pipeline, and values from the report of the node.

use std::{fmt::Write, time::Duration};

use prometheus_client::{
    encoding::text::encode,
    metrics::{
        counter::Counter,
        family::Family,
        histogram::{Histogram, exponential_buckets},
    },
    registry::{Metric, Registry},
};

use crate::{
    health::{COMMIT, GenerationReport, Report},
    quarantine::Fault,
    types::ViewTable,
};

/// The format of [`Metrics::text`].
pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

type Labels = Vec<(&'static str, String)>;
type Histograms = Family<Labels, Histogram, fn() -> Histogram>;
/// The labels and values of a metric in a report.
type Samples = Vec<(String, f64)>;

/// Metrics that are read from the report: name, type, help, values.
type FromReport = (
    &'static str,
    &'static str,
    &'static str,
    fn(&Report) -> Samples,
);
const FROM_REPORT: &[FromReport] = &[
    ("ready", "gauge", "1 if the node is ready", |report| {
        one(report.ready.into())
    }),
    (
        "stream_last",
        "gauge",
        "The last sequence of the stream",
        |report| one(number(report.stream_last)),
    ),
    ("events_received", "counter", "Events received", |report| {
        one(number(report.received))
    }),
    (
        "restarts",
        "counter",
        "How often reading began again",
        |report| {
            let restarts = report.restarts.iter();
            let label = |reason| format!("{{reason=\"{reason}\"}}");
            restarts
                .map(|(reason, times)| (label(reason), number(*times)))
                .collect()
        },
    ),
    (
        "checkpoint",
        "gauge",
        "All events up to this sequence are in the views",
        |report| each(report, |of| number(of.checkpoint)),
    ),
    (
        "lag_events",
        "gauge",
        "Events that are not in the views",
        |report| each(report, |of| number(of.behind)),
    ),
    (
        "lag_seconds",
        "gauge",
        "Age of the event at the checkpoint while others wait",
        |report| each(report, |of| of.lag_seconds),
    ),
    (
        "blocked",
        "gauge",
        "1 if the projection has stopped",
        |report| each(report, |of| of.blocked.is_some().into()),
    ),
    (
        "quarantine_events",
        "gauge",
        "Events in quarantine",
        |report| each(report, |of| number(of.quarantined as u64)),
    ),
    (
        "parked_views",
        "gauge",
        "Views that wait for an operator",
        |report| each(report, |of| number(of.parked as u64)),
    ),
    (
        "store_used_bytes",
        "gauge",
        "The size of the store",
        |report| one(number(report.store_used_bytes)),
    ),
    (
        "store_limit_bytes",
        "gauge",
        "The size up to which it may grow",
        |report| one(number(report.store_limit_bytes)),
    ),
];

fn one(value: f64) -> Samples {
    vec![(String::new(), value)]
}

fn each(report: &Report, value: fn(&GenerationReport) -> f64) -> Samples {
    let label = |of: &GenerationReport| format!("{{projection=\"{}\"}}", of.projection);
    let generations = report.generations.iter();
    generations.map(|of| (label(of), value(of))).collect()
}

#[expect(clippy::cast_precision_loss, reason = "Prometheus has floats only")]
fn number(value: u64) -> f64 {
    value as f64
}

/// The metrics of a node.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    commit_seconds: Histogram,
    commit_views: Histogram,
    commit_bytes: Histogram,
    commit_failures: Counter,
    latency: Histograms,
    gas: Histograms,
    set_aside: Family<Labels, Counter>,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("projection");
        let r = &mut registry;
        Self {
            commit_seconds: add(r, "commit_seconds", "Duration of a commit", seconds()),
            commit_views: add(r, "commit_views", "Views in a commit", amounts()),
            commit_bytes: add(r, "commit_bytes", "Bytes in a commit", amounts()),
            commit_failures: add(r, "commit_failures", "Failed commits", Counter::default()),
            latency: add(
                r,
                "latency_seconds",
                "From publication until the last event of a commit is in the views",
                Histograms::new_with_constructor(seconds),
            ),
            gas: add(
                r,
                "gas",
                "Gas that an event used",
                Histograms::new_with_constructor(amounts),
            ),
            set_aside: add(
                r,
                "events_set_aside",
                "Events that were put into quarantine",
                Family::default(),
            ),
            registry,
        }
    }
}

fn add<M: Metric + Clone>(registry: &mut Registry, name: &str, help: &str, metric: M) -> M {
    registry.register(name, help, metric.clone());
    metric
}

/// From a tenth of a millisecond to about a minute.
fn seconds() -> Histogram {
    Histogram::new(exponential_buckets(0.000_1, 2.0, 20))
}

/// From 1 to about a billion.
fn amounts() -> Histogram {
    Histogram::new(exponential_buckets(1.0, 4.0, 16))
}

impl Metrics {
    /// All metrics, with those of `report`.
    pub fn text(&self, report: &Report) -> String {
        let version = env!("CARGO_PKG_VERSION");
        let mut text = format!(
            "# HELP projection_build_info The version\n# TYPE projection_build_info gauge\nprojection_build_info{{version=\"{version}\",commit=\"{COMMIT}\"}} 1\n"
        );
        for (name, kind, help, samples) in FROM_REPORT {
            let total = if *kind == "counter" { "_total" } else { "" };
            let _ = writeln!(
                text,
                "# HELP projection_{name} {help}\n# TYPE projection_{name} {kind}"
            );
            for (labels, value) in samples(report) {
                let _ = writeln!(text, "projection_{name}{total}{labels} {value}");
            }
        }
        encode(&mut text, &self.registry).expect("a text takes what is written to it");
        text
    }

    /// Notes a commit.
    pub(crate) fn committed(&self, views: usize, bytes: usize, took: Duration) {
        self.commit_seconds.observe(took.as_secs_f64());
        self.commit_views.observe(number(views as u64));
        self.commit_bytes.observe(number(bytes as u64));
    }

    /// Notes a commit that failed.
    pub(crate) fn commit_failed(&self) {
        self.commit_failures.inc();
    }

    /// Notes the age of an event when it was in the views.
    pub(crate) fn visible(&self, table: &ViewTable, after: Duration) {
        let latency = self.latency.get_or_create_owned(&of(table));
        latency.observe(after.as_secs_f64());
    }

    /// Where the gas of each event is noted.
    pub(crate) fn gas(&self, table: &ViewTable) -> Histogram {
        self.gas.get_or_create_owned(&of(table))
    }

    /// Notes an event that was put into quarantine.
    pub(crate) fn set_aside(&self, table: &ViewTable, fault: Fault) {
        let mut labels = of(table);
        labels.push(("fault", fault.name().to_owned()));
        self.set_aside.get_or_create(&labels).inc();
    }
}

fn of(table: &ViewTable) -> Labels {
    vec![("projection", table.to_string())]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The manual lists every metric.
    #[test]
    fn the_manual_lists_all_metrics() {
        let metrics = Metrics::default();
        let table = ViewTable {
            view_type: "account".into(),
            generation: 1,
        };
        // What was never counted is not shown.
        metrics.visible(&table, Duration::ZERO);
        metrics.gas(&table).observe(1.0);
        metrics.set_aside(&table, Fault::Contract);
        let text = metrics.text(&Report::default());
        let names = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
        let names: Vec<_> = names.filter_map(|line| line.split(' ').next()).collect();
        let manual = include_str!("../../../docs/src/reference/projection-operations.md");
        let rows = manual
            .lines()
            .filter_map(|line| line.strip_prefix("| `projection_"));
        let listed = rows.filter_map(|row| row.split('`').next());
        let listed: Vec<_> = listed.map(|name| format!("projection_{name}")).collect();
        assert_eq!(listed, names);
        assert!(text.ends_with("# EOF\n"), "{text}");
    }
}
