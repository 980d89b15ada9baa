//! Reads the minimum stake and the gas costs of each era from a deployment file.

use std::collections::BTreeMap;

use trellis_bootstrap::Document;

use super::eras;

/// What one era demands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Costs {
    /// The value of the note that the declaration of a provider locks.
    pub(super) min_stake: u64,
    pub(super) transfer_gas: u64,
    pub(super) inscription_gas: u64,
    /// The largest share by which the price of storage rises in one epoch, as numerator and denominator.
    storage_rise: (u64, u64),
}

/// The costs of a chain, by the first epoch of each era.
#[derive(Default)]
pub(super) struct CostSchedule(BTreeMap<u64, Costs>);

/// The constants of the releases whose files do not state them.
impl Default for Costs {
    fn default() -> Self {
        Self {
            min_stake: 1,
            transfer_gas: 590,
            // Nodes demand 56, but the exact balances in existing suites include 59.
            inscription_gas: 59,
            storage_rise: (1, 8),
        }
    }
}

impl Costs {
    /// Costs that satisfy both.
    pub(super) fn covering(self, other: Self) -> Self {
        let rises_faster = other.rise(u32::MAX.into()) > self.rise(u32::MAX.into());
        Self {
            min_stake: self.min_stake.max(other.min_stake),
            transfer_gas: self.transfer_gas.max(other.transfer_gas),
            inscription_gas: self.inscription_gas.max(other.inscription_gas),
            storage_rise: if rises_faster {
                other.storage_rise
            } else {
                self.storage_rise
            },
        }
    }

    /// The most by which this `price` of storage rises in one epoch.
    pub(super) fn rise(self, price: u64) -> u64 {
        let (numerator, denominator) = self.storage_rise;
        price.saturating_mul(numerator).div_ceil(denominator.max(1))
    }

    fn of_era(file: &Document<'_>, era: &str) -> Self {
        let usual = Self::default();
        let number = |path: &str| eras::number::<u64>(file, &format!("{era}cryptarchia.{path}"));
        let rise = |part| number(&format!("storage_market.max_adjustment_factor.{part}"));
        Self {
            // No note has the value 0.
            min_stake: number("sdp_config.min_stake.threshold")
                .unwrap_or_default()
                .max(usual.min_stake),
            transfer_gas: number("gas_profile.transfer").unwrap_or(usual.transfer_gas),
            inscription_gas: number("gas_profile.channel_inscribe")
                .unwrap_or(usual.inscription_gas),
            storage_rise: rise("numerator")
                .zip(rise("denominator"))
                .unwrap_or(usual.storage_rise),
        }
    }
}

impl CostSchedule {
    pub(super) fn of(file: &Document<'_>) -> Self {
        let eras = eras::prefixes(file).into_iter();
        Self(
            eras.map(|(epoch, era)| (epoch, Costs::of_era(file, &era)))
                .collect(),
        )
    }

    /// Whether the costs depend on the epoch.
    pub(super) fn varies(&self) -> bool {
        self.0.values().any(|costs| *costs != self.during(0, 0))
    }

    /// Costs that suffice from the epoch `first` to the epoch `last`.
    pub(super) fn during(&self, first: u64, last: u64) -> Costs {
        let current = self.0.range(..=first).next_back();
        let eras = current.into_iter().chain(self.0.range(first..=last));
        eras.map(|(_, costs)| *costs)
            .reduce(Costs::covering)
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn costs_cover_each_era_that_the_epochs_touch() {
        let file = "eras:
          0: !V1 {cryptarchia: {sdp_config: {min_stake: {threshold: 5000}}}}
          4: !V2
            cryptarchia:
              gas_profile: {transfer: 700, channel_inscribe: 40}
              storage_market: {max_adjustment_factor: {numerator: 1, denominator: 2}}";
        let schedule = CostSchedule::of(&Document::parse(file).unwrap());
        let during = |first, last| {
            let costs = schedule.during(first, last);
            [costs.transfer_gas, costs.inscription_gas, costs.rise(16)]
        };
        assert!(schedule.varies());
        assert_eq!(schedule.during(0, 0).min_stake, 5000);
        assert_eq!(during(0, 3), [590, 59, 2]);
        assert_eq!(during(3, 4), [700, 59, 8]);
        assert_eq!(during(9, 9), [700, 40, 8]);
    }
}
