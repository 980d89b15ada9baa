//! Decides the fate of each packet on one link. No I/O.

use std::time::{Duration, Instant};

use crate::{LinkCounters, Rule};

/// The most that a rate limit holds a packet back; later ones are dropped, as by the buffer of a real link.
const QUEUE_MAX: Duration = Duration::from_millis(100);
/// A slow link still queues this much, because TCP needs several packets in flight.
const QUEUE_BYTES_MIN: usize = 6_000;
/// A packet that a rate limit holds back for less is no evidence of the limit.
const PACED_FROM: Duration = Duration::from_millis(1);

/// The fate of a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Forward,
    ForwardAt(Instant),
    Drop,
}

impl Fate {
    /// The fate after a second shaper, which `admits` the packet at the time when the first passes it on.
    pub(crate) fn then(self, now: Instant, admits: impl FnOnce(Instant) -> Self) -> Self {
        let next = match self {
            Self::Forward => admits(now),
            Self::ForwardAt(due) => admits(due),
            Self::Drop => Self::Drop,
        };
        if next == Self::Forward { self } else { next }
    }
}

/// The state of one directed link, or of one of its ports.
#[derive(Debug)]
pub(crate) struct Shaper {
    pub(crate) rule: Rule,
    pub(crate) counters: LinkCounters,
    /// When the rate limit has sent all earlier packets.
    free_at: Instant,
    /// When the previous packet is due; no packet overtakes it.
    last_due: Instant,
}

impl Shaper {
    pub(crate) fn new(rule: Rule, now: Instant) -> Self {
        Self {
            rule,
            counters: LinkCounters::default(),
            free_at: now,
            last_due: now,
        }
    }

    /// Sets the rule for later packets. Returns whether it differs; then the caller must not keep earlier packets back.
    pub(crate) fn set_rule(&mut self, rule: Rule, now: Instant) -> bool {
        let differs = self.rule != rule;
        if differs {
            (self.rule, self.free_at, self.last_due) = (rule, now, now);
        }
        differs
    }

    /// Counts a packet of `bytes` that arrives `now`, and decides on it.
    pub(crate) fn admit(&mut self, bytes: usize, now: Instant, random: &mut fastrand::Rng) -> Fate {
        let (rule, counters) = (&self.rule, &mut self.counters);
        counters.sent += 1;
        if rule.is_clear() {
            return Fate::Forward;
        }
        if rule.is_cut {
            counters.cut += 1;
            return Fate::Drop;
        }
        if rule.loss.is_some_and(|loss| loss.strikes(random)) {
            counters.lost += 1;
            return Fate::Drop;
        }
        let mut due = now;
        if let Some(rate) = rule.rate {
            let queue_max = QUEUE_MAX.max(rate.time_for(QUEUE_BYTES_MIN));
            if self.free_at > now + queue_max {
                counters.overflowed += 1;
                return Fate::Drop;
            }
            self.free_at = self.free_at.max(now) + rate.time_for(bytes);
            due = self.free_at;
            counters.paced += u64::from(due >= now + PACED_FROM);
        }
        if !rule.delay.is_zero() {
            due += rule.delay.saturating_sub(rule.jitter) + rule.jitter.mul_f64(2.0 * random.f64());
            counters.delayed += 1;
        }
        self.last_due = self.last_due.max(due);
        if self.last_due > now {
            Fate::ForwardAt(self.last_due)
        } else {
            Fate::Forward
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    /// Sends `count` packets of 1,250 bytes, one each `gap`. Returns their counters, and when each was sent and forwarded.
    fn send(rule: Rule, count: u32, gap: Duration) -> (LinkCounters, Vec<(Duration, Duration)>) {
        let (start, mut random) = (Instant::now(), fastrand::Rng::with_seed(7));
        let mut shaper = Shaper::new(rule, start);
        let times = (0..count).filter_map(|number| {
            let sent = gap * number;
            match shaper.admit(1_250, start + sent, &mut random) {
                Fate::Forward => Some((sent, sent)),
                Fate::ForwardAt(due) => Some((sent, due - start)),
                Fate::Drop => None,
            }
        });
        let times = times.collect();
        (shaper.counters, times)
    }

    #[test]
    fn a_cut_comes_before_all_other_rules() {
        let rule = Rule {
            is_cut: true,
            delay: ms(5),
            ..Rule::default()
        };
        let (counters, times) = send(rule, 10, ms(1));
        assert_eq!(counters.to_string(), "10 sent, 10 cut");
        assert_eq!(times, []);
    }

    #[test]
    fn a_loss_drops_its_share_and_counts_each_packet() {
        let rule = Rule {
            loss: "30 %".parse().ok(),
            ..Rule::default()
        };
        let (counters, times) = send(rule, 10_000, ms(1));
        assert!((2_850..3_150).contains(&counters.lost), "{counters}");
        assert_eq!(times.len() as u64, 10_000 - counters.lost);
        assert!(times.iter().all(|(sent, forwarded)| sent == forwarded));
    }

    #[test]
    fn jitter_stays_in_its_range_and_keeps_the_order() {
        let rule = Rule {
            delay: ms(50),
            jitter: ms(10),
            ..Rule::default()
        };
        for gap in [ms(1), ms(100)] {
            let (_, times) = send(rule, 1_000, gap);
            assert!(times.is_sorted_by_key(|(_, forwarded)| *forwarded));
            let delays = times.iter().map(|(sent, at)| at.saturating_sub(*sent));
            let (least, most) = (delays.clone().min().unwrap(), delays.max().unwrap());
            assert!(least >= ms(40) && most <= ms(60), "{least:?} to {most:?}");
            assert!(most > ms(59) && (gap == ms(1) || least < ms(41)));
        }
    }

    #[test]
    fn a_rate_limit_paces_packets_and_drops_those_beyond_its_queue() {
        let rule = Rule {
            rate: "1 Mbit/s".parse().ok(),
            ..Rule::default()
        };
        // Ten times the rate, for a second.
        let (counters, times) = send(rule, 1_000, ms(1));
        assert!(times.windows(2).all(|two| two[1].1 == two[0].1 + ms(10)));
        assert!(times.iter().all(|(sent, at)| *at <= *sent + ms(110)));
        assert_eq!(counters.to_string(), "1000 sent, 110 paced, 890 overflowed");
    }

    #[test]
    fn a_rate_limit_far_above_the_load_counts_no_packet() {
        let rule = Rule {
            rate: "100 Mbit/s".parse().ok(),
            ..Rule::default()
        };
        assert_eq!(send(rule, 100, ms(1)).0.to_string(), "100 sent");
    }
}
