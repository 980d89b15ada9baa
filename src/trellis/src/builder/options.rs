//! The arguments of the closures of the builder.

use std::time::Duration;

use trellis_scenario::Shape;

const MIN_DELAY: Duration = Duration::from_secs(10);
const MAX_DELAY: Duration = Duration::from_secs(30);

/// The nodes of a scenario, validators first. By default there are none, and all are connected with each other.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct TopologyOptions {
    pub(super) validators: usize,
    pub(super) executors: usize,
    pub(super) shape: Shape,
}

impl TopologyOptions {
    /// Connects the first node with all others, and no others with each other.
    pub fn network_star(mut self) -> Self {
        self.shape = Shape::Star;
        self
    }

    /// Sets the number of validators.
    pub fn validators(mut self, count: usize) -> Self {
        self.validators = count;
        self
    }

    /// Sets the number of executors. The application needs the kinds `validator` and `executor` then.
    pub fn executors(mut self, count: usize) -> Self {
        self.executors = count;
        self
    }
}

/// Payments between wallets; by default one after each block, between two wallets.
#[derive(Debug, Clone)]
#[must_use]
pub struct TransactionOptions {
    pub(super) rate: u64,
    pub(super) users: usize,
}

impl Default for TransactionOptions {
    fn default() -> Self {
        Self { rate: 1, users: 2 }
    }
}

impl TransactionOptions {
    /// Sets the number of payments after each block.
    pub fn rate(mut self, per_block: u64) -> Self {
        self.rate = per_block;
        self
    }

    /// Sets the number of wallets that pay each other.
    pub fn users(mut self, wallets: usize) -> Self {
        self.users = wallets;
        self
    }
}

/// Data that executors write into the chain; by default none.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct DataOptions {
    pub(super) channel: u64,
    pub(super) blobs: u64,
}

impl DataOptions {
    /// Sets the number of channel inscriptions after each block.
    pub fn channel_rate(mut self, per_block: u64) -> Self {
        self.channel = per_block;
        self
    }

    /// Sets the number of blobs after each block.
    pub fn blob_rate(mut self, per_block: u64) -> Self {
        self.blobs = per_block;
        self
    }
}

/// The faults of a scenario.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct ChaosOptions {
    pub(super) restarts: Vec<RestartOptions>,
}

impl ChaosOptions {
    /// Begins restarts of random nodes, by default every 10 to 30 seconds. [`RestartOptions::apply`] adds them.
    pub fn restart(self) -> RestartOptions {
        RestartOptions {
            earlier: self,
            min_delay: None,
            max_delay: None,
            cooldown: Duration::ZERO,
        }
    }
}

/// Restarts of random nodes.
#[derive(Debug, Clone)]
#[must_use]
pub struct RestartOptions {
    earlier: ChaosOptions,
    min_delay: Option<Duration>,
    max_delay: Option<Duration>,
    pub(super) cooldown: Duration,
}

impl RestartOptions {
    /// Sets the shortest time before each restart.
    pub fn min_delay(mut self, delay: Duration) -> Self {
        self.min_delay = Some(delay);
        self
    }

    /// Sets the longest time before each restart, which must be shorter than the run.
    pub fn max_delay(mut self, delay: Duration) -> Self {
        self.max_delay = Some(delay);
        self
    }

    /// Sets how long a restarted node is spared.
    pub fn target_cooldown(mut self, cooldown: Duration) -> Self {
        self.cooldown = cooldown;
        self
    }

    /// Adds these restarts.
    pub fn apply(mut self) -> ChaosOptions {
        let mut chaos = std::mem::take(&mut self.earlier);
        chaos.restarts.push(self);
        chaos
    }

    /// The shortest and the longest delay. A default gives way to the other one.
    pub(super) fn delays(&self) -> (Duration, Duration) {
        let max = self.max_delay;
        let min = self
            .min_delay
            .unwrap_or(MIN_DELAY.min(max.unwrap_or(MIN_DELAY)));
        (min, max.unwrap_or(MAX_DELAY.max(min)))
    }
}
