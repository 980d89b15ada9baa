//! The harness's own lateness: how long its senders have stalled, and the requests that they skipped.
//!
//! A stall delays the requests that are due, and the reading of the answers that arrive. Neither is the latency of a node.

use std::time::Duration;

use tokio::time::Instant;

/// The lateness of a timer on an idle machine. It counts against neither the harness nor a node.
const TIMER_PRECISION: Duration = Duration::from_millis(3);
/// How long after a stall a node may still work off the burst of overdue requests.
const BURST_LASTS: Duration = Duration::from_secs(1);

/// The stalls of all senders of a scenario.
#[derive(Debug, Default)]
pub(super) struct Lag {
    /// The end and the length of each stall that was longer than all later ones.
    stalls: Vec<(Instant, Duration)>,
    /// For each sender, when it should run next; `None` when it has ended.
    turns: Vec<Option<Instant>>,
    /// The time in which any sender has stalled, up to the end of the last stall.
    stalled: Duration,
}

/// When a request was due, and how long the senders had stalled when it was entered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mark {
    pub(super) due: Instant,
    stalled: Duration,
}

impl Lag {
    /// Adds a sender, and returns its index.
    pub(super) fn add_sender(&mut self) -> usize {
        self.turns.push(None);
        self.turns.len() - 1
    }

    /// A sender runs `now`, and should run again at `next`.
    pub(super) fn turn(&mut self, sender: usize, now: Instant, next: Option<Instant>) {
        if let Some(stall) = self.turns[sender].and_then(|expected| stall(expected, now)) {
            self.stalled = self.stalled_by(now);
            while self.stalls.pop_if(|(_, it)| *it <= stall).is_some() {}
            self.stalls.push((now, stall));
        }
        self.turns[sender] = next;
    }

    pub(super) fn mark(&self, due: Instant, now: Instant) -> Mark {
        let stalled = self.stalled_by(now);
        Mark { due, stalled }
    }

    /// The longest stall of all.
    pub(super) fn longest(&self, now: Instant) -> Duration {
        self.longest_from(0, now)
    }

    /// The most that stalls until `now` can have added to the latency of a request: all since its `mark`, and the longest once more for the burst after it.
    pub(super) fn excuse(&self, mark: Mark, now: Instant) -> Duration {
        let first = (self.stalls).partition_point(|(end, _)| *end + BURST_LASTS < mark.due);
        self.stalled_by(now).saturating_sub(mark.stalled) + self.longest_from(first, now)
    }

    fn longest_from(&self, first: usize, now: Instant) -> Duration {
        let ended = self.stalls.get(first).map(|(_, stall)| *stall);
        self.lasting(now).max(ended.unwrap_or_default())
    }

    /// Stalls overlap if there are several senders, or one that stays behind.
    fn stalled_by(&self, now: Instant) -> Duration {
        let uncounted = self.stalls.last().map(|(end, _)| now - *end);
        self.stalled + self.lasting(now).min(uncounted.unwrap_or(Duration::MAX))
    }

    /// After a stall, answers may be read before the sender has had its turn.
    fn lasting(&self, now: Instant) -> Duration {
        let stalls = self.turns.iter().filter_map(|it| stall((*it)?, now));
        stalls.max().unwrap_or_default()
    }
}

/// The times of a request that was answered with a success.
#[derive(Debug, Clone, Copy)]
pub(super) struct Timing {
    /// From when it left until its answer was read.
    pub(super) latency: Duration,
    /// Proves that a node was fast. It includes a late departure, during which the node may have hung unseen.
    pub(super) at_most: Duration,
    /// Proves that a node was slow.
    pub(super) at_least: Duration,
}

impl Timing {
    pub(super) fn new(lag: &Lag, mark: Mark, left: Instant, answered: Instant) -> Self {
        let latency = answered - left;
        Self {
            latency,
            at_most: latency + (left - mark.due).saturating_sub(TIMER_PRECISION),
            at_least: latency.saturating_sub(lag.excuse(mark, answered)),
        }
    }
}

/// Says that of the requests that were `due` at `per_second`, `skipped` were not sent.
pub(crate) fn missed_rate(per_second: u64, skipped: u64, due: u64) -> String {
    let reached = u128::from(per_second) * u128::from(due - skipped) / u128::from(due.max(1));
    format!(
        "Trellis could not keep the rate: it sent {reached} of {per_second} requests a second, and skipped {skipped} of {due}"
    )
}

/// What to try when the harness has fallen behind.
pub(crate) const REMEDY: &str =
    "lower the rate, or give Trellis a core that the nodes and other programs leave free";

fn stall(expected: Instant, now: Instant) -> Option<Duration> {
    Some(now - expected).filter(|late| *late > TIMER_PRECISION)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_excused_by_its_stalls_and_the_burst_after_the_longest() {
        let (mut lag, start) = (Lag::default(), Instant::now());
        let at = |millis| start + Duration::from_millis(millis);
        let (sender, first) = (lag.add_sender(), lag.mark(start, start));
        for (expected, ran) in [(0, 10), (100, 150), (2_000, 2_020), (5_000, 5_003)] {
            lag.turn(sender, at(expected), Some(at(expected)));
            lag.turn(sender, at(ran), None);
        }
        let excuse = |lag: &Lag, mark, now| lag.excuse(mark, at(now)).as_millis();
        assert_eq!(excuse(&lag, first, 6_000), 10 + 50 + 20 + 50);
        for (due, burst) in [(1_150, 50), (1_151, 20), (3_021, 0)] {
            assert_eq!(excuse(&lag, lag.mark(at(due), at(6_000)), 6_000), burst);
        }
        lag.turn(sender, at(6_000), Some(at(6_001)));
        let last = lag.mark(at(6_000), at(6_000));
        assert_eq!(excuse(&lag, last, 6_004), 0);
        assert_eq!(excuse(&lag, last, 6_101), 100 + 100);
        assert_eq!(lag.stalls.len(), 2);
    }

    #[test]
    fn stalls_that_overlap_count_once() {
        let (mut lag, start) = (Lag::default(), Instant::now());
        let senders = [lag.add_sender(), lag.add_sender()];
        for now in [0, 10, 20].map(|millis| start + Duration::from_millis(millis)) {
            for sender in senders {
                lag.turn(sender, now, Some(start));
            }
            assert_eq!(lag.stalled_by(now), now - start);
        }
    }
}
