//! What a node shows of how current its chain is.

use std::time::Duration;

/// A head is old after so many usual intervals between blocks.
const OLD_AFTER_INTERVALS: u32 = 20;
/// Clocks may always differ by this much.
const CLOCK_SKEW: Duration = Duration::from_mins(1);

/// What a node shows of how current its tip is. By default nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Freshness {
    /// The time since the tip was made.
    pub age: Option<Duration>,
    /// The usual time between the blocks before it. Without it, only a tip of a steady chain can be old, as soon as it is not recent.
    pub interval: Option<Duration>,
    /// The chain makes blocks all the time, so that an old tip is not its newest block.
    pub is_steady: bool,
    /// The times of blocks may be those of another clock, so that a new block can look old.
    pub has_own_clock: bool,
    /// The number of blocks that it says it has yet to download; `u64::MAX` if it gives no number.
    pub blocks_to_download: u64,
    /// The slots since the tip show that the next block is not due yet, although their length, and so its age, is unknown.
    #[doc(hidden)]
    pub is_early_in_slots: bool,
    /// How far the time of the tip is in the future, if that leaves it without an age.
    pub(crate) dated_ahead: Option<Duration>,
}

impl Freshness {
    /// Sets the age of a tip that was `made` at this time, which may be after `now` by the `tolerance`.
    ///
    /// A later time gives no age, because a halted chain would look new until that time has come.
    #[doc(hidden)]
    pub fn date_tip(&mut self, made: Duration, now: Duration, tolerance: Duration) {
        let ahead = made.saturating_sub(now);
        if ahead > tolerance.max(CLOCK_SKEW) {
            self.dated_ahead = Some(ahead);
        } else {
            self.age = Some(now.saturating_sub(made));
        }
    }

    /// Whether it shows how old the tip is.
    pub(crate) fn is_dated(&self) -> bool {
        self.age.is_some() || self.is_early_in_slots
    }

    /// The age of the tip, if that exceeds `least` and the usual gaps between blocks.
    pub(crate) fn old_age(&self, least: Duration) -> Option<Duration> {
        let interval = self.interval.or(self.is_steady.then_some(Duration::ZERO))?;
        let usual = interval.saturating_mul(OLD_AFTER_INTERVALS);
        self.age.filter(|age| *age > least.max(usual))
    }

    /// Whether the tip was already old when the `other` one was made.
    pub(crate) fn is_much_older_than(&self, other: &Self) -> bool {
        let age = self.age.zip(other.age);
        let then = Self {
            age: age.map(|(own, other)| own.saturating_sub(other)),
            // Times rise with the height on any chain.
            is_steady: true,
            ..*self
        };
        then.old_age(CLOCK_SKEW).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_in_the_future_gives_an_age_only_within_the_tolerance() {
        for (made, tolerance, age) in [
            (990, 2, Some(10)),
            (1_060, 2, Some(0)),
            (1_061, 2, None),
            (1_061, 100, Some(0)),
        ] {
            let [made, now, tolerance] = [made, 1_000, tolerance].map(Duration::from_secs);
            let mut freshness = Freshness::default();
            freshness.date_tip(made, now, tolerance);
            assert_eq!(freshness.age, age.map(Duration::from_secs));
        }
    }

    #[test]
    fn an_unknown_pace_keeps_no_head_of_a_steady_chain_current() {
        let freshness = Freshness {
            age: Some(Duration::from_hours(1)),
            is_steady: true,
            ..Freshness::default()
        };
        assert_eq!(freshness.old_age(Duration::from_mins(1)), freshness.age);
    }
}
