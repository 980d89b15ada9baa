//! The rate and the latency of the clients of an attempt, from its values of the kind `operations`.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

use crate::Span;

/// Longer runs have several intervals in each period.
const PERIODS_MAX: usize = 1_000;
/// The rate of a last, short interval is taken over at least this time.
const PERIOD_MIN: Duration = Duration::from_millis(100);

#[derive(Deserialize)]
struct Interval {
    begin_us: u64,
    end_us: u64,
    ok: f64,
    failed: f64,
    unknown: f64,
    p50_us: u64,
    p99_us: u64,
}

/// Its times are those of the attempt.
#[derive(Default, Serialize)]
pub(super) struct Period {
    begin_us: u64,
    end_us: u64,
    /// The operations a second on all nodes: ok, failed and unknown.
    rates: [f64; 3],
    /// The highest median and 99th percentile of each node.
    latencies: BTreeMap<String, [u64; 2]>,
}

pub(super) fn periods(nodes: &BTreeMap<String, Vec<Span>>) -> Vec<Period> {
    let mut intervals = BTreeMap::<_, Vec<_>>::new();
    for (node, spans) in nodes {
        for interval in spans.iter().flat_map(|it| Interval::deserialize(&it.value)) {
            intervals
                .entry(interval.begin_us)
                .or_default()
                .push((node, interval));
        }
    }
    let intervals = Vec::from_iter(intervals);
    let chunks = intervals.chunks(intervals.len() / PERIODS_MAX + 1);
    chunks
        .map(|chunk| {
            let mut period = Period {
                begin_us: chunk[0].0,
                ..Period::default()
            };
            for (node, interval) in chunk.iter().flat_map(|it| &it.1) {
                period.end_us = interval.end_us;
                for (sum, count) in
                    period
                        .rates
                        .iter_mut()
                        .zip([interval.ok, interval.failed, interval.unknown])
                {
                    *sum += count;
                }
                let highest = period.latencies.entry((*node).clone()).or_default();
                *highest = [
                    highest[0].max(interval.p50_us),
                    highest[1].max(interval.p99_us),
                ];
            }
            let length = Duration::from_micros(period.end_us.saturating_sub(period.begin_us))
                .max(PERIOD_MIN);
            period.rates = period.rates.map(|it| it / length.as_secs_f64());
            period
        })
        .collect()
}
