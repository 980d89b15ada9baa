//! A short way to describe a chain scenario: validators and executors, their load, and restarts.
//!
//! Each method adds workloads and expectations of [`scenario`](crate::scenario) to its [`ScenarioBuilder`], whose own methods can be mixed in.

mod options;

use std::time::Duration;

use trellis_domain::Operation;
use trellis_scenario::{
    AllSubmitted, Convergence, Inscriptions, Liveness, Restarts, Scenario, ScenarioBuilder,
    Topology, Transfers,
};

pub use options::{ChaosOptions, DataOptions, RestartOptions, TopologyOptions, TransactionOptions};

/// The longest time without a new block.
const BLOCK_WITHIN: Duration = Duration::from_mins(1);
/// How far a node may be behind the best head in the end.
const BLOCKS_BEHIND_MAX: u64 = 2;
/// The deadline for transactions to be final, from the end of the workloads.
const SETTLED_WITHIN: Duration = Duration::from_mins(5);

/// The chain vocabulary of [`ScenarioBuilder`]. Mistakes are reported by [`ScenarioBuilder::build`].
pub trait ScenarioBuilderExt: Sized {
    /// Begins a scenario of these nodes on devchain; [`ScenarioBuilder::application`] selects another chain.
    ///
    /// The nodes of devchain run this program if it has called [`serve_as_node`](crate::systems::serve_as_node), and the command `trellis` on the search path otherwise.
    #[track_caller]
    fn topology_with(topology: impl FnOnce(TopologyOptions) -> TopologyOptions) -> Self;

    /// Funds this many wallets in the genesis block. Transactions may not use more.
    #[must_use]
    fn wallets(self, count: usize) -> Self;

    /// Adds [`Transfers`] after each block, all of which must be final within 5 minutes after the workloads.
    #[must_use]
    fn transactions_with(self, load: impl FnOnce(TransactionOptions) -> TransactionOptions)
    -> Self;

    /// Adds load for data availability: [`Inscriptions`] and blobs after each block, through the executors.
    #[must_use]
    fn da_with(self, load: impl FnOnce(DataOptions) -> DataOptions) -> Self;

    /// Refuses an application or a backend that cannot restart nodes, for workloads of your own that do. Faults require that by themselves.
    #[must_use]
    fn enable_node_control(self) -> Self;

    /// Adds [`Restarts`] of random nodes.
    #[must_use]
    fn chaos_with(self, faults: impl FnOnce(ChaosOptions) -> ChaosOptions) -> Self;

    /// Expects a new block at least once a minute, and all nodes on one chain within 2 blocks in the end.
    #[must_use]
    fn expect_consensus_liveness(self) -> Self;

    /// Sets how long the workloads run, as [`ScenarioBuilder::run_for`] does.
    #[must_use]
    fn with_run_duration(self, duration: Duration) -> Self;
}

impl ScenarioBuilderExt for ScenarioBuilder {
    fn topology_with(topology: impl FnOnce(TopologyOptions) -> TopologyOptions) -> Self {
        let TopologyOptions {
            validators,
            executors,
            shape,
        } = topology(TopologyOptions::default());
        let nodes = validators.saturating_add(executors);
        let name = format!("{validators} validators and {executors} executors");
        let builder = Scenario::builder(name).topology(Topology { nodes, shape });
        let builder = match (validators, executors) {
            // An application without kinds has only validators.
            (_, 0) => builder,
            (0, _) => builder.kinds(&format!("{executors} executor")),
            _ => builder.kinds(&format!("{validators} validator and {executors} executor")),
        };
        match crate::applications().find("devchain") {
            Ok(devchain) => builder.application(devchain),
            Err(error) => builder.refuse(error.to_string()),
        }
    }

    fn wallets(self, count: usize) -> Self {
        self.fund_wallets(count as u64)
    }

    fn transactions_with(
        self,
        load: impl FnOnce(TransactionOptions) -> TransactionOptions,
    ) -> Self {
        let TransactionOptions { rate, users } = load(TransactionOptions::default());
        self.workload(Transfers::per_block(narrowed(rate)).between(users as u64))
            .expect(AllSubmitted::settled_within(SETTLED_WITHIN))
    }

    fn da_with(self, load: impl FnOnce(DataOptions) -> DataOptions) -> Self {
        let DataOptions { channel, blobs } = load(DataOptions::default());
        self.workload(Inscriptions::per_block(narrowed(channel)).with_blobs(narrowed(blobs)))
    }

    fn enable_node_control(self) -> Self {
        self.require(Operation::Restart)
    }

    fn chaos_with(self, faults: impl FnOnce(ChaosOptions) -> ChaosOptions) -> Self {
        let restarts = faults(ChaosOptions::default()).restarts;
        if restarts.is_empty() {
            return self.refuse("chaos_with: there is no fault; add one with `restart().apply()`");
        }
        restarts.into_iter().fold(self, |builder, restart| {
            let (min, max) = restart.delays();
            if min > max {
                return builder.refuse(format!(
                    "chaos_with: min_delay {min:?} is above max_delay {max:?}"
                ));
            }
            builder.workload(Restarts::every(min..max).with_cooldown(restart.cooldown))
        })
    }

    fn expect_consensus_liveness(self) -> Self {
        self.expect(Liveness::blocks_every(BLOCK_WITHIN))
            .expect(Convergence::to(BLOCKS_BEHIND_MAX, BLOCK_WITHIN))
    }

    fn with_run_duration(self, duration: Duration) -> Self {
        self.run_for(duration)
    }
}

/// A rate that is too high stays too high.
fn narrowed(rate: u64) -> u32 {
    u32::try_from(rate).unwrap_or(u32::MAX)
}
