//! Metrics of release 9009a13: earlier names of current metrics, and gauges from the state of the node.
//!
//! | Earlier metric | Meaning |
//! | --- | --- |
//! | `projection_floor` | `projection_checkpoint` |
//! | `projection_stream_last_sequence` | `projection_stream_last` |
//! | `projection_parked_keys` | `projection_parked_views` |
//! | `projection_set_aside` | `projection_events_set_aside` |
//! | `projection_nats_connected` | 1 while connected to NATS |
//! | `projection_stalled` | 1 if events have waited for 30 s without progress |
//! | `projection_committer_heartbeat_age_seconds` | Age of the commit in progress; 0 if there is none |
//! | `projection_quarantine_oldest_seconds` | Age of the oldest event in quarantine |
//! | `projection_rebuild_progress_ratio` | Progress of a generation that is not served yet, from 0 to 1 |

use crate::{
    health::{Report, age},
    metrics::ReportWriter,
    node::{Node, Role},
    types::ViewTable,
};

/// Current names, each with the earlier one.
const RENAMED: [(&str, &str); 4] = [
    ("projection_checkpoint", "projection_floor"),
    ("projection_events_set_aside", "projection_set_aside"),
    ("projection_parked_views", "projection_parked_keys"),
    ("projection_stream_last", "projection_stream_last_sequence"),
];

/// `current` with the earlier metrics before it, since it ends in `# EOF`.
pub(crate) fn add(current: &str, node: &Node, report: &Report) -> String {
    let text = String::new();
    let mut output = ReportWriter { text, report };
    for (name, earlier) in RENAMED {
        for line in current.lines().filter(|line| family(line) == name) {
            output.text.push_str(&line.replacen(name, earlier, 1));
            output.text.push('\n');
        }
    }
    let passes = |name| report.checks.iter().any(|it| it.name == name && it.ok);
    output.gauge("nats_connected", "1 if connected", passes("nats").into());
    output.gauge(
        "stalled",
        "1 if events wait without progress",
        (!passes("progress")).into(),
    );
    output.family(
        "committer_heartbeat_age_seconds",
        "gauge",
        "Age of the commit in progress",
        [(String::new(), node.metrics.commit_age().as_secs_f64())],
    );
    let label = |table: &str| format!("{{projection=\"{table}\"}}");
    let generations = || report.generations.iter();
    let oldest = generations().filter_map(|it| {
        let seconds = oldest_record(node, &it.projection)?;
        Some((label(&it.projection), seconds))
    });
    output.family(
        "quarantine_oldest_seconds",
        "gauge",
        "Age of the oldest event in quarantine",
        oldest,
    );
    let built = generations().filter(|it| it.role == Role::New);
    output.family(
        "rebuild_progress_ratio",
        "gauge",
        "Progress of a new generation, from 0 to 1",
        built.map(|it| {
            (
                label(&it.projection),
                ratio(it.checkpoint, report.stream_last),
            )
        }),
    );
    output.text + current
}

/// The name of the metric that a line describes or samples.
fn family(line: &str) -> &str {
    let line = line.trim_start_matches("# HELP ");
    let line = line.trim_start_matches("# TYPE ");
    let name = line.split([' ', '{']).next().unwrap_or_default();
    name.trim_end_matches("_total")
}

/// The age in seconds, or 0 without records; `None` if the store cannot be read.
fn oldest_record(node: &Node, table: &str) -> Option<f64> {
    let (view_type, generation) = table.rsplit_once('@')?;
    let table = ViewTable::new(&view_type.into(), generation.parse().ok()?);
    let first = node.read_store(|it| it.first_record(&table)).ok()?;
    Some(first.map_or(0.0, |record| age(record.published).as_secs_f64()))
}

#[expect(clippy::cast_precision_loss, reason = "Prometheus has floats only")]
fn ratio(done: u64, total: u64) -> f64 {
    if done >= total {
        return 1.0;
    }
    done as f64 / total as f64
}
