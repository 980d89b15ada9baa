//! Finds the periods in which a node was running but not scraped.
//!
//! For such a period Prometheus omits the series of the node or repeats their last values, which would hide a breach.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    time::Duration,
};

use trellis_domain::NodeName;

use super::prometheus::Series;

/// The tolerated delay of a scrape.
const DELAY_MAX: Duration = Duration::from_secs(5);
/// The same after the start of a node, whose address Prometheus must discover first.
const FIRST_DELAY_MAX: Duration = Duration::from_secs(20);
/// The default scrape interval of Prometheus.
const DEFAULT_INTERVAL: Duration = Duration::from_mins(1);

/// The times since 1970 at which each node became ready and stopped running, alternately.
pub(super) type Uptimes = BTreeMap<NodeName, Vec<Duration>>;

/// A period in which a scrape of a running node was overdue.
pub(super) struct ScrapeGap {
    pub(super) node: NodeName,
    pub(super) times: RangeInclusive<Duration>,
}

/// The gaps until `end`. The values of `attempts` and `successes` are the times of scrapes.
pub(super) fn find(
    uptimes: &Uptimes,
    attempts: &[Series],
    successes: &[Series],
    end: Duration,
) -> Vec<ScrapeGap> {
    let interval = median_interval(attempts).unwrap_or(DEFAULT_INTERVAL);
    let mut gaps = Vec::new();
    for (node, changes) in uptimes {
        let scrapes = scrape_times(successes, node);
        for period in changes.chunks(2) {
            let (started, stopped) = (period[0], *period.get(1).unwrap_or(&end));
            let scrapes = scrapes.range(started..).take_while(|time| **time < stopped);
            let (mut due, mut delay_max) = (started + interval, FIRST_DELAY_MAX);
            for &time in scrapes.chain([&stopped]) {
                if time > due + delay_max {
                    let (node, times) = (node.clone(), due..=time);
                    gaps.push(ScrapeGap { node, times });
                }
                (due, delay_max) = (time + interval, DELAY_MAX);
            }
        }
    }
    gaps
}

/// Whether each running node has a successful scrape in `last`, or a gap at its end. One of them is true after the tolerated delay at the latest.
pub(super) fn are_final(
    uptimes: &Uptimes,
    successes: &[Series],
    gaps: &[ScrapeGap],
    last: RangeInclusive<Duration>,
) -> bool {
    let mut running = uptimes.iter().filter(|(_, changes)| changes.len() % 2 == 1);
    running.all(|(node, _)| {
        let is_open = |gap: &ScrapeGap| gap.node == *node && gap.times.contains(last.end());
        scrape_times(successes, node).last() >= Some(last.start()) || gaps.iter().any(is_open)
    })
}

/// A node has one series for each address that it had.
fn scrape_times(series: &[Series], node: &NodeName) -> BTreeSet<Duration> {
    series
        .iter()
        .filter(|series| series.metric.get("node").map(String::as_str) == Some(node.as_str()))
        .flat_map(times)
        .collect()
}

fn times(series: &Series) -> BTreeSet<Duration> {
    series
        .numbers()
        .filter_map(|(_, seconds)| Duration::try_from_secs_f64(seconds).ok())
        .collect()
}

/// Measured within each series, because each address has its own offset.
fn median_interval(attempts: &[Series]) -> Option<Duration> {
    let mut intervals = Vec::new();
    for times in attempts.iter().map(times) {
        let pairs = times.iter().zip(times.iter().skip(1));
        intervals.extend(pairs.map(|(one, next)| next.saturating_sub(*one)));
    }
    intervals.sort_unstable();
    intervals.get(intervals.len().checked_sub(1)? / 2).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The gaps in 100 seconds with one scrape per second.
    fn gaps(changes: &[u64], successes: impl Iterator<Item = u64>) -> Vec<(u64, u64)> {
        let series = |times: Vec<u64>| Series {
            metric: [("node".to_owned(), "A".to_owned())].into(),
            values: times.iter().map(|time| (0.0, time.to_string())).collect(),
        };
        let changes = changes.iter().copied().map(Duration::from_secs).collect();
        let uptimes = Uptimes::from([("A".parse().unwrap(), changes)]);
        let (attempts, successes) = (series((0..100).collect()), series(successes.collect()));
        let gaps = find(
            &uptimes,
            &[attempts],
            &[successes],
            Duration::from_secs(100),
        );
        gaps.iter()
            .map(|gap| (gap.times.start().as_secs(), gap.times.end().as_secs()))
            .collect()
    }

    #[test]
    fn missing_scrapes_of_a_running_node_are_gaps() {
        assert_eq!(gaps(&[0], (0..30).chain(40..90)), [(30, 40), (90, 100)]);
        assert_eq!(gaps(&[0], std::iter::empty()), [(1, 100)]);
    }

    #[test]
    fn downtime_and_discovery_are_not_gaps() {
        assert!(gaps(&[0, 30, 60], (10..30).chain(70..100)).is_empty());
    }
}
