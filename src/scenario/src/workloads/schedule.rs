//! The times of operations at a constant rate.

use std::time::Duration;

use tokio::time::Instant;

const NANOS_PER_SECOND: u128 = 1_000_000_000;
/// See [`Schedule::overdue`].
const BURST_MAX: u64 = 100;

/// Operations that are due at a constant rate, from now on. Times are computed from the start, so that rounding errors do not add up.
#[derive(Debug)]
pub(super) struct Schedule {
    start: Instant,
    per_second: u32,
    /// The number of operations that were taken.
    pub(super) taken: u64,
}

impl Schedule {
    /// `per_second` is not zero.
    pub(super) fn new(per_second: u32) -> Self {
        Self {
            start: Instant::now(),
            per_second,
            taken: 0,
        }
    }

    /// When the first operation that was not taken is due.
    pub(super) fn next_due(&self) -> Instant {
        let nanos = (u128::from(self.taken) * NANOS_PER_SECOND).div_ceil(self.per_second.into());
        self.start + Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }

    /// The number of operations that are due at `now` and were not taken.
    pub(super) fn backlog(&self, now: Instant) -> u64 {
        let elapsed = (now - self.start).as_nanos();
        let due = elapsed * u128::from(self.per_second) / NANOS_PER_SECOND + 1;
        let due = u64::try_from(due).unwrap_or(u64::MAX);
        due.saturating_sub(self.taken)
    }

    /// The part of the backlog at `now` that is too old to catch up on, because the burst would overload a node.
    ///
    /// That is after the time of 100 operations, but no less than 0.1 and no more than 1 second.
    pub(super) fn overdue(&self, now: Instant) -> u64 {
        let rate = u64::from(self.per_second);
        let burst_max = BURST_MAX.clamp(rate / 10, rate);
        self.backlog(now).saturating_sub(burst_max)
    }

    /// Takes `count` operations, and returns when the first of them was due.
    pub(super) fn take(&mut self, count: u64) -> Instant {
        let due = self.next_due();
        self.taken += count;
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_is_in_the_backlog_from_the_moment_it_is_due() {
        for rate in [1, 3, 7, 999_983, 1_000_000] {
            let mut schedule = Schedule::new(rate);
            assert_eq!(schedule.take(1), schedule.start);
            for _ in 0..20 {
                let due = schedule.next_due();
                assert_eq!(schedule.backlog(due - Duration::from_nanos(1)), 0, "{rate}");
                assert_eq!(schedule.backlog(due), 1, "{rate}");
                assert_eq!(schedule.take(1), due);
            }
        }
    }

    #[test]
    fn a_burst_is_limited_by_its_size_and_its_age() {
        for (rate, burst) in [(1, 1), (30, 30), (500, 100), (20_000, 2_000)] {
            let schedule = Schedule::new(rate);
            assert_eq!(schedule.overdue(schedule.start), 0);
            let later = schedule.start + Duration::from_secs(5);
            assert_eq!(schedule.backlog(later) - schedule.overdue(later), burst);
        }
    }

    #[test]
    fn the_rate_does_not_drift() {
        let mut schedule = Schedule::new(3);
        let later = schedule.start + Duration::from_hours(1_000);
        assert_eq!(schedule.backlog(later), 10_800_001);
        schedule.take(10_800_000);
        assert_eq!(schedule.next_due(), later);
    }
}
