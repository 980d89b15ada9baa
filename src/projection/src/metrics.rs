//! Metrics: counters and histograms of the pipeline, and values from the report of the node.

use std::{
    fmt::{Display, Write},
    time::Duration,
};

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
pub(crate) const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

type Labels = Vec<(&'static str, String)>;
type Histograms = Family<Labels, Histogram, fn() -> Histogram>;

/// The metrics that are read from a report, in the text format.
struct ReportWriter<'r> {
    text: String,
    report: &'r Report,
}

impl ReportWriter<'_> {
    fn write_all(&mut self) {
        let report = self.report;
        let version = env!("CARGO_PKG_VERSION");
        let build = format!("{{version=\"{version}\",commit=\"{COMMIT}\"}}");
        self.family("build_info", "gauge", "The version", [(build, 1)]);
        self.gauge("ready", "1 if the node is ready", report.ready.into());
        self.gauge("stream_last", "Last stream sequence", report.stream_last);
        let received = [("_total".to_owned(), report.received)];
        self.family("events_received", "counter", "Events received", received);
        let restarts = report.restarts.iter();
        let restarts = restarts.map(|(reason, n)| (format!("_total{{reason=\"{reason}\"}}"), n));
        self.family("restarts", "counter", "Subscription restarts", restarts);
        self.each("checkpoint", "Last committed sequence", |it| it.checkpoint);
        self.each("lag_events", "Pending events", |it| it.behind);
        self.each(
            "lag_seconds",
            "Age of the checkpoint while events are pending",
            |it| it.lag_seconds,
        );
        self.each("blocked", "1 if the projection has stopped", |it| {
            u8::from(it.blocked.is_some())
        });
        self.each("quarantine_events", "Events in quarantine", |it| {
            it.quarantined
        });
        self.each("parked_views", "Parked views", |it| it.parked);
        self.gauge("store_used_bytes", "Store size", report.store_used_bytes);
        self.gauge("store_limit_bytes", "Store limit", report.store_limit_bytes);
    }

    fn gauge(&mut self, name: &str, help: &str, value: u64) {
        self.family(name, "gauge", help, [(String::new(), value)]);
    }

    /// A gauge for each generation.
    fn each<T: Display>(&mut self, name: &str, help: &str, value: fn(&GenerationReport) -> T) {
        let all = self.report.generations.iter();
        let samples = all.map(|it| (format!("{{projection=\"{}\"}}", it.projection), value(it)));
        self.family(name, "gauge", help, samples);
    }

    /// Each sample has the suffix of its name, with labels, and a value.
    fn family(
        &mut self,
        name: &str,
        kind: &str,
        help: &str,
        samples: impl IntoIterator<Item = (String, impl Display)>,
    ) {
        let _ = writeln!(self.text, "# HELP projection_{name} {help}");
        let _ = writeln!(self.text, "# TYPE projection_{name} {kind}");
        for (suffix, value) in samples {
            let _ = writeln!(self.text, "projection_{name}{suffix} {value}");
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "Prometheus has floats only")]
pub(crate) fn number(value: u64) -> f64 {
    value as f64
}

/// The metrics of folding one generation.
pub(crate) struct Folding {
    pub(crate) events: Counter,
    pub(crate) duplicates: Counter,
    pub(crate) seconds: Histogram,
}

/// The metrics of a node.
#[derive(Debug)]
pub(crate) struct Metrics {
    registry: Registry,
    commit_seconds: Histogram,
    commit_views: Histogram,
    commit_bytes: Histogram,
    commit_failures: Counter,
    latency: Histograms,
    gas: Histograms,
    quarantine: Family<Labels, Counter>,
    folded: Family<Labels, Counter>,
    duplicates: Family<Labels, Counter>,
    fold_seconds: Histograms,
    batch_events: Histogram,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("projection");
        let r = &mut registry;
        let durations = || Histograms::new_with_constructor(seconds);
        Self {
            commit_seconds: add(r, "commit_seconds", "Duration of a commit", seconds()),
            commit_views: add(r, "commit_views", "Views in a commit", amounts()),
            commit_bytes: add(r, "commit_bytes", "Bytes in a commit", amounts()),
            commit_failures: add(r, "commit_failures", "Failed commits", Counter::default()),
            latency: add(
                r,
                "latency_seconds",
                "From publication until the last event of a commit is in the views",
                durations(),
            ),
            gas: add(
                r,
                "gas",
                "Gas that an event used",
                Histograms::new_with_constructor(amounts),
            ),
            quarantine: add(
                r,
                "events_set_aside",
                "Events that were put into quarantine",
                Family::default(),
            ),
            folded: add(r, "events_folded", "Events folded", Family::default()),
            duplicates: add(
                r,
                "events_duplicate",
                "Events that were read again and skipped",
                Family::default(),
            ),
            fold_seconds: add(
                r,
                "fold_seconds",
                "Time to fold a chunk of events",
                durations(),
            ),
            batch_events: add(r, "batch_events", "Events in a batch", amounts()),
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
    pub(crate) fn text(&self, report: &Report) -> String {
        let text = String::new();
        let mut output = ReportWriter { text, report };
        output.write_all();
        encode(&mut output.text, &self.registry).expect("writing to a string cannot fail");
        output.text
    }

    /// Records a batch that is handed to the committer.
    pub(crate) fn closed(&self, events: usize) {
        self.batch_events.observe(number(events as u64));
    }

    /// The metrics that the fold thread updates for a generation.
    pub(crate) fn folding(&self, table: &ViewTable) -> Folding {
        let labels = of(table);
        Folding {
            events: self.folded.get_or_create_owned(&labels),
            duplicates: self.duplicates.get_or_create_owned(&labels),
            seconds: self.fold_seconds.get_or_create_owned(&labels),
        }
    }

    /// Records a commit.
    pub(crate) fn committed(&self, views: usize, bytes: usize, took: Duration) {
        self.commit_seconds.observe(took.as_secs_f64());
        self.commit_views.observe(number(views as u64));
        self.commit_bytes.observe(number(bytes as u64));
    }

    /// Records a commit that failed.
    pub(crate) fn commit_failed(&self) {
        self.commit_failures.inc();
    }

    /// Records the age of an event when it was in the views.
    pub(crate) fn visible(&self, table: &ViewTable, after: Duration) {
        let latency = self.latency.get_or_create_owned(&of(table));
        latency.observe(after.as_secs_f64());
    }

    /// The histogram of gas per event.
    pub(crate) fn gas(&self, table: &ViewTable) -> Histogram {
        self.gas.get_or_create_owned(&of(table))
    }

    /// Records an event that was put into quarantine.
    pub(crate) fn quarantine(&self, table: &ViewTable, fault: Fault) {
        let mut labels = of(table);
        labels.push(("fault", fault.name().to_owned()));
        self.quarantine.get_or_create(&labels).inc();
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
        let table = ViewTable::new(&"account".into(), 1);
        // Families without samples are omitted.
        metrics.visible(&table, Duration::ZERO);
        metrics.gas(&table).observe(1.0);
        metrics.quarantine(&table, Fault::Contract);
        metrics.folding(&table).events.inc();
        let text = metrics.text(&Report::default());
        let names = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
        let names: Vec<_> = names.filter_map(|line| line.split(' ').next()).collect();
        let manual = include_str!("../../../docs/src/projection/operations.md");
        let rows = manual
            .lines()
            .filter_map(|line| line.strip_prefix("| `projection_"));
        let listed = rows.filter_map(|row| row.split('`').next());
        let listed: Vec<_> = listed.map(|name| format!("projection_{name}")).collect();
        assert_eq!(listed, names);
        assert!(text.ends_with("# EOF\n"), "{text}");
    }
}
