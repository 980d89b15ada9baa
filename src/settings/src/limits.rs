//! Limits on the size of a scenario. Features, scenario files, Rust and `trellis up` check them before they allocate anything.

use thiserror::Error;

/// An upper bound on a number that a user chooses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limit {
    max: u64,
    unit: &'static str,
}

/// A number above its [`Limit`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("too many {}: {found}; the limit is at most {}", limit.unit, limit.max)]
pub struct LimitError {
    limit: Limit,
    found: u64,
}

impl Limit {
    /// The nodes that Trellis starts for one cluster.
    pub const NODES: Self = Self::new(1_000, "nodes in a cluster");
    /// The requests or transfers of one workload, each second or each block.
    pub const RATE: Self = Self::new(1_000_000, "operations a second or a block");
    /// The clients of one workload.
    pub const CLIENTS: Self = Self::new(10_000, "clients in a workload");
    /// The keys that the clients of a history share.
    pub const KEYS: Self = Self::new(10_000, "keys that clients share");
    /// The wallets of one workload.
    pub const WALLETS: Self = Self::new(10_000, "wallets in a workload");

    const fn new(max: u64, unit: &'static str) -> Self {
        Self { max, unit }
    }

    /// Returns `count` if it is within the limit.
    ///
    /// # Errors
    /// A larger number.
    pub fn check<N: Copy + TryInto<u64>>(self, count: N) -> Result<N, LimitError> {
        let found = count.try_into().unwrap_or(u64::MAX);
        if found > self.max {
            return Err(LimitError { limit: self, found });
        }
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_admits_its_maximum_and_names_it_above() {
        assert_eq!(Limit::NODES.check(1_000_usize), Ok(1_000));
        assert_eq!(
            Limit::NODES.check(1_001_u32).unwrap_err().to_string(),
            "too many nodes in a cluster: 1001; the limit is at most 1000"
        );
        assert!(Limit::RATE.check(u128::MAX).is_err());
    }
}
