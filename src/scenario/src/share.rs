//! Shares of a total, compared without rounding errors.

use std::fmt;

const PARTS_PER_PERCENT: u32 = 10_000_000;

/// A share in billionths. With floating-point numbers, 999 of 1000 would be less than 99.9 %.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Share(u32);

impl Share {
    /// The share of a workload that must succeed, unless an expectation states a lower one.
    pub(crate) const HALF: Self = Self(50 * PARTS_PER_PERCENT);

    /// Never zero, so that nothing is met without a success.
    pub(crate) fn from_percent(percent: f64) -> Self {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the cast saturates"
        )]
        let parts = (percent * f64::from(PARTS_PER_PERCENT)).round() as u32;
        Self(parts.max(1))
    }

    /// The smallest total of which one may miss this share; 0 for 100 %.
    pub(crate) fn resolution(self) -> u64 {
        let whole = 100 * u64::from(PARTS_PER_PERCENT);
        match whole.saturating_sub(self.0.into()) {
            0 => 0,
            rest => whole.div_ceil(rest),
        }
    }

    /// Whether `part` is at least this share of `total`.
    pub(crate) fn is_met(self, part: u64, total: u64) -> bool {
        let whole = 100 * u128::from(PARTS_PER_PERCENT);
        u128::from(part) * whole >= u128::from(total) * u128::from(self.0)
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} %", f64::from(self.0) / f64::from(PARTS_PER_PERCENT))
    }
}

/// `part` of `total` in percent, rounded down, so that a share that was missed is not shown as met.
pub(crate) fn percent(part: u64, total: u64) -> String {
    let hundredths = u128::from(part) * 10_000 / u128::from(total.max(1));
    format!("{}.{:02} %", hundredths / 100, hundredths % 100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_higher_share_needs_more_samples() {
        let needed = [50.0, 97.0, 99.9, 100.0].map(|it| Share::from_percent(it).resolution());
        assert_eq!(needed, [2, 34, 1_000, 0]);
    }

    #[test]
    fn a_share_is_met_exactly_at_its_bound() {
        for (percent, part, total) in [(99.9, 999, 1_000), (100.0, 7, 7), (0.07, 7, 10_000)] {
            let share = Share::from_percent(percent);
            assert!(share.is_met(part, total), "{share}");
            assert!(!share.is_met(part - 1, total), "{share}");
        }
        assert_eq!(Share::from_percent(50.0), Share::HALF);
        assert!(Share::HALF.is_met(u64::MAX, u64::MAX));
    }

    #[test]
    fn no_share_is_met_without_a_success() {
        for percent in [1e-12, 0.0, -1.0, f64::NAN] {
            assert!(!Share::from_percent(percent).is_met(0, 1), "{percent}");
        }
    }

    #[test]
    fn percentages_are_rounded_down() {
        assert_eq!(percent(99_999, 100_000), "99.99 %");
        assert_eq!(percent(1, 20), "5.00 %");
        assert_eq!(percent(0, 0), "0.00 %");
        assert_eq!(Share::from_percent(99.9).to_string(), "99.9 %");
    }
}
