//! The forms that a kind of random fault can take, such as the offsets of a clock.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use trellis_apps::AppFile;

/// One form of a kind of fault. The default stands for a kind with only one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Variant {
    /// Its words in a step.
    pub(super) text: String,
    /// Whether it is over at once, and needs no healing.
    pub(super) is_instant: bool,
    /// Its delay or offset.
    amount_ms: i64,
}

impl Variant {
    pub(super) fn declared(file: &AppFile) -> Vec<Self> {
        let variant = |(name, is_lasting): (&str, bool)| Self {
            is_instant: !is_lasting,
            ..Self::of(name.to_owned(), 0)
        };
        file.faults().into_iter().map(variant).collect()
    }

    /// From a busy disk to one that outlasts usual election timeouts.
    pub(super) fn delays() -> Vec<Self> {
        [50, 500, 2_000].map(Self::of_ms).into()
    }

    /// From a neighbouring region to a round trip near usual election timeouts.
    pub(super) fn latencies() -> Vec<Self> {
        [20, 100, 400].map(Self::of_ms).into()
    }

    fn of_ms(ms: i64) -> Self {
        Self::of(format!("{ms} ms"), ms)
    }

    /// From beyond usual limits of skew to beyond usual leases and expiry times.
    pub(super) fn offsets() -> Vec<Self> {
        let both = |seconds: i64| {
            [("ahead", 1_000), ("behind", -1_000)]
                .map(|(side, ms)| Self::of(format!("{seconds} s {side}"), seconds * ms))
        };
        [2, 60, 7_200].into_iter().flat_map(both).collect()
    }

    fn of(text: String, amount_ms: i64) -> Self {
        Self {
            text,
            is_instant: false,
            amount_ms,
        }
    }

    pub(super) fn duration(&self) -> Duration {
        Duration::from_millis(self.amount_ms.unsigned_abs())
    }

    pub(super) fn is_negative(&self) -> bool {
        self.amount_ms < 0
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}
