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
    let mut periods = Vec::new();
    for chunk in intervals.chunks(intervals.len() / PERIODS_MAX + 1) {
        let mut period = Period {
            begin_us: chunk[0].0,
            ..Period::default()
        };
        for (node, interval) in chunk.iter().flat_map(|it| &it.1) {
            period.end_us = interval.end_us;
            period.rates[0] += interval.ok;
            period.rates[1] += interval.failed;
            period.rates[2] += interval.unknown;
            let [p50_us, p99_us] = period.latencies.entry((*node).clone()).or_default();
            *p50_us = interval.p50_us.max(*p50_us);
            *p99_us = interval.p99_us.max(*p99_us);
        }
        let length = Duration::from_micros(period.end_us.saturating_sub(period.begin_us));
        period.rates = period
            .rates
            .map(|it| it / length.max(PERIOD_MIN).as_secs_f64());
        periods.push(period);
    }
    periods
}
