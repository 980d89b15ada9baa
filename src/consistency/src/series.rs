//! The rate and the latency of the operations of a history over time.

use serde::Serialize;

use crate::{
    History, Outcome,
    history::{Call, NEVER},
};

/// Intervals last up to a second. A short history has shorter ones, so that a short outage shows.
const TENTH_US: u64 = 100_000;

/// The operations that ended on one node in one interval. The last interval is shorter.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Interval {
    /// Its begin.
    pub begin_us: u64,
    /// Its end.
    pub end_us: u64,
    /// The successes.
    pub ok: usize,
    /// Those that did not take effect.
    pub failed: usize,
    /// Those without a definite result.
    pub unknown: usize,
    /// The median latency of the successes; 0 without any.
    pub p50_us: u64,
    /// Their 99th percentile.
    pub p99_us: u64,
}

impl History {
    /// Each interval from its first operation to its last, for each node.
    pub fn intervals(&self) -> impl Iterator<Item = (&str, Interval)> {
        let time_us = |it: Call| match it.end_us {
            NEVER => it.begin_us,
            end_us => end_us,
        };
        let first_us = self.calls().map(|it| it.begin_us).min().unwrap_or(0);
        let last_us = self.calls().map(time_us).max().unwrap_or(0);
        let length_us = ((last_us - first_us) / 100 / TENTH_US).clamp(1, 10) * TENTH_US;
        let mut intervals = foldhash::HashMap::<_, (Interval, Vec<u64>)>::default();
        for call in self.calls() {
            let (interval, latencies) = intervals
                .entry((call.node as usize, (time_us(call) - first_us) / length_us))
                .or_default();
            match call.outcome {
                Outcome::Ok => latencies.push(call.end_us - call.begin_us),
                Outcome::Failed => interval.failed += 1,
                Outcome::Unknown => interval.unknown += 1,
            }
        }
        let all = (0..=(last_us - first_us) / length_us)
            .flat_map(|number| (0..self.nodes.len()).map(move |node| (node, number)));
        all.map(move |(node, number)| {
            let (interval, mut latencies) = intervals.remove(&(node, number)).unwrap_or_default();
            latencies.sort_unstable();
            let percentile = |percent: usize| {
                let rank = latencies.len() * percent / 100;
                latencies.get(rank).copied().unwrap_or(0)
            };
            let begin_us = first_us + number * length_us;
            let interval = Interval {
                begin_us,
                end_us: last_us.min(begin_us + length_us),
                ok: latencies.len(),
                p50_us: percentile(50),
                p99_us: percentile(99),
                ..interval
            };
            (self.nodes[node].as_str(), interval)
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::linearizable::tests::history;

    #[test]
    fn an_outage_has_intervals_of_its_own() {
        let history = history("w a 5 15, r a 20 40, r a 20 90, w! b 30 31, w? c 50 200009");
        let intervals: Vec<_> = history
            .intervals()
            .map(|(_, it)| (it.ok, it.failed, it.unknown, it.p50_us, it.p99_us))
            .collect();
        assert_eq!(
            intervals,
            [(3, 1, 0, 20, 70), (0, 0, 0, 0, 0), (0, 0, 1, 0, 0)]
        );
    }
}
