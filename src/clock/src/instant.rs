//! Instants of watched time.

use std::{
    ops::{Add, Sub},
    time::Duration,
};

use crate::stalls::{self, Stalls};

/// Stands for any longer time, which an instant may not be able to hold.
const FOREVER: Duration = Duration::from_hours(30 * 365 * 24);

/// An instant of watched time. Only those of one runtime can be compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant(pub(crate) tokio::time::Instant);

impl Instant {
    /// The present one.
    pub fn now() -> Self {
        stalls::read(Stalls::watched)
    }

    /// The watched time at an instant of tokio.
    pub fn from_real(real: tokio::time::Instant) -> Self {
        stalls::read(|stalls| {
            let later = stalls.list.iter().rev().take_while(|it| it.end > real);
            let later: Duration = later.map(|it| it.length.min(it.end - real)).sum();
            Self(real + later - stalls.total)
        })
    }

    /// For rules that are given their time. The result must not be compared with the real clock.
    pub fn into_std(self) -> std::time::Instant {
        self.0.into_std()
    }

    /// The watched time since then.
    pub fn elapsed(&self) -> Duration {
        Self::now() - *self
    }

    /// For how long the harness has stalled since then.
    pub fn stalled(self) -> Duration {
        stalls::read(|it| it.since(self).iter().map(|it| it.length).sum())
    }

    /// The watched time since `earlier`, or zero.
    pub fn saturating_duration_since(self, earlier: Self) -> Duration {
        self - earlier
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0 + duration.min(FOREVER))
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0 - earlier.0
    }
}
