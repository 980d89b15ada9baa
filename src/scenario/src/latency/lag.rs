//! The harness's own lateness: how long its senders have stalled, and the requests that they skipped.
//!
//! A stall delays the requests that are due, and the reading of the answers that arrive. Neither is the latency of a node.

use std::time::Duration;

use tokio::time::Instant;

/// The lateness of a timer on an idle machine. It counts against neither the harness nor a node.
const TIMER_PRECISION: Duration = Duration::from_millis(3);
/// How many stalls can delay one request: three for its connection, its sending and its answer, and one for the burst of overdue requests ahead of it.
const STALLS_PER_REQUEST: u32 = 4;
/// How long after a stall a node may still work off that burst.
const BURST_LASTS: Duration = Duration::from_secs(1);

/// The stalls of all senders of a scenario.
#[derive(Debug, Default)]
pub(super) struct Lag {
    /// The end and the length of each stall that was longer than all later ones.
    stalls: Vec<(Instant, Duration)>,
    /// For each sender, when it should run next; `None` when it has ended.
    turns: Vec<Option<Instant>>,
}

impl Lag {
    /// Adds a sender, and returns its index.
    pub(super) fn add_sender(&mut self) -> usize {
        self.turns.push(None);
        self.turns.len() - 1
    }

    /// A sender runs `now`, and should run again at `next`.
    pub(super) fn turn(&mut self, sender: usize, now: Instant, next: Option<Instant>) {
        let expected = std::mem::replace(&mut self.turns[sender], next);
        if let Some(stall) = expected.and_then(|expected| stall(expected, now)) {
            while self.stalls.pop_if(|(_, it)| *it <= stall).is_some() {}
            self.stalls.push((now, stall));
        }
    }

    /// The longest stall of all.
    pub(super) fn longest(&self, now: Instant) -> Duration {
        self.longest_from(0, now)
    }

    /// The most that stalls until `now` can have added to the latency of a request that was due at `due`.
    pub(super) fn excuse(&self, due: Instant, now: Instant) -> Duration {
        let first = (self.stalls).partition_point(|(end, _)| *end + BURST_LASTS < due);
        self.longest_from(first, now) * STALLS_PER_REQUEST
    }

    /// After a stall, answers may be read before the sender has had its turn.
    fn longest_from(&self, first: usize, now: Instant) -> Duration {
        let ended = self.stalls.get(first).map(|(_, stall)| *stall);
        let lasting = self.turns.iter().filter_map(|it| stall((*it)?, now));
        lasting.chain(ended).max().unwrap_or_default()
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
    pub(super) fn new(lag: &Lag, due: Instant, left: Instant, answered: Instant) -> Self {
        let latency = answered - left;
        Self {
            latency,
            at_most: latency + (left - due).saturating_sub(TIMER_PRECISION),
            at_least: latency.saturating_sub(lag.excuse(due, answered)),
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
    fn the_longest_stall_around_a_request_excuses_it() {
        let (mut lag, start) = (Lag::default(), Instant::now());
        let at = |millis| start + Duration::from_millis(millis);
        let sender = lag.add_sender();
        for (expected, ran) in [(0, 10), (100, 150), (2_000, 2_020), (5_000, 5_003)] {
            lag.turn(sender, at(expected), Some(at(expected)));
            lag.turn(sender, at(ran), None);
        }
        let excuse = |lag: &Lag, due, now| lag.excuse(at(due), at(now)).as_millis();
        assert_eq!(excuse(&lag, 0, 6_000), 4 * 50);
        assert_eq!(excuse(&lag, 1_150, 6_000), 4 * 50);
        assert_eq!(excuse(&lag, 1_151, 6_000), 4 * 20);
        assert_eq!(excuse(&lag, 3_021, 6_000), 0);
        lag.turn(sender, at(6_000), Some(at(6_001)));
        assert_eq!(excuse(&lag, 6_000, 6_004), 0);
        assert_eq!(excuse(&lag, 6_000, 6_101), 4 * 100);
        assert_eq!(lag.stalls.len(), 2);
    }
}
