//! The rate and the latency of the clients of an attempt, from its values of the kind `operations`.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

use crate::Span;

/// Longer runs have several seconds in each period.
const PERIODS_MAX: usize = 1_000;
/// The rate of a last, short second is taken over at least this time.
const PERIOD_MIN: Duration = Duration::from_millis(100);

#[derive(Deserialize)]
struct Second {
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
    let mut seconds = BTreeMap::<_, Vec<_>>::new();
    for (node, spans) in nodes {
        for second in spans.iter().flat_map(|it| Second::deserialize(&it.value)) {
            seconds
                .entry(second.begin_us)
                .or_default()
                .push((node, second));
        }
    }
    let seconds = Vec::from_iter(seconds);
    let chunks = seconds.chunks(seconds.len() / PERIODS_MAX + 1);
    chunks
        .map(|chunk| {
            let mut period = Period {
                begin_us: chunk[0].0,
                ..Period::default()
            };
            for (node, second) in chunk.iter().flat_map(|it| &it.1) {
                period.end_us = second.end_us;
                for (sum, count) in
                    period
                        .rates
                        .iter_mut()
                        .zip([second.ok, second.failed, second.unknown])
                {
                    *sum += count;
                }
                let highest = period.latencies.entry((*node).clone()).or_default();
                *highest = [highest[0].max(second.p50_us), highest[1].max(second.p99_us)];
            }
            let length = Duration::from_micros(period.end_us.saturating_sub(period.begin_us))
                .max(PERIOD_MIN);
            period.rates = period.rates.map(|it| it / length.as_secs_f64());
            period
        })
        .collect()
}
