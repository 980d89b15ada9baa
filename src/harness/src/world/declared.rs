//! A scenario whose first steps only declare its nodes, its load and its expectations.

use std::{sync::Arc, time::Duration};

use trellis_domain::Evidence;
use trellis_scenario::{
    Convergence, Liveness, Load, Plan, Transfers,
    chain::{ChainApp, ChainOptions, ChainSession},
};

use super::{Draft, Extension};

/// The longest time without a new block that counts as liveness.
const BLOCK_WITHIN: Duration = Duration::from_secs(30);
/// How long all nodes may take to be on one chain after the transactions.
const CONVERGED_WITHIN: Duration = Duration::from_mins(1);
/// How many blocks a node may be behind by default.
const LAG: u64 = 5;

/// A scenario that is declared by phrases, and its result.
#[derive(Clone, Default)]
pub struct Declared {
    /// The size of its cluster.
    pub nodes: usize,
    /// How many of the nodes, the last ones, are executors.
    pub executors: usize,
    /// How long its load runs.
    pub run_for: Duration,
    /// The funds of all wallets together.
    pub funds: Option<u64>,
    /// The number of wallets that send transfers.
    pub users: Option<u64>,
    /// The number of transfers in each block.
    pub per_block: u32,
    /// Whether the chain must grow and converge.
    pub expects_liveness: bool,
    /// How many blocks a node may be behind.
    pub lag: Option<u64>,
    /// The observations on which it succeeded.
    pub evidence: Option<Evidence>,
}

impl Extension for Declared {}

impl Declared {
    /// For the check, which needs only what changes the options.
    pub(crate) fn add_transfers(&mut self, users: Option<u64>) {
        self.users = users.or(self.users);
        self.per_block = 1;
    }

    /// The plan of its load on a chain of `app`.
    pub fn planned(&self, options: ChainOptions, app: Option<&dyn ChainApp>) -> Plan {
        let nodes = Draft::checked_names(self.nodes).unwrap_or_default();
        let mut plan = Plan::new(nodes, options, false, true);
        if let Some(app) = app {
            plan.genesis_outputs_max = app.genesis_outputs_max(self.nodes);
        }
        self.load(None).plan(&mut plan);
        plan
    }

    /// Its limits follow the pace of a running `chain`.
    pub fn load(&self, chain: Option<&ChainSession>) -> Load {
        let within = |blocks, least| chain.map_or(least, |it| it.blocks_within(blocks, least));
        let mut load = Load {
            run_for: self.run_for,
            ..Load::default()
        };
        if self.per_block > 0 {
            let mut transfers = Transfers::per_block(self.per_block);
            if let Some(funds) = self.funds {
                transfers = transfers.funded_with(funds);
            }
            if let Some(users) = self.users {
                transfers = transfers.between(users);
            }
            load.workloads.push(Arc::new(transfers));
        }
        if self.expects_liveness {
            let converged = Convergence::to(self.lag.unwrap_or(LAG), within(2, CONVERGED_WITHIN));
            load.expectations
                .push(Arc::new(Liveness::blocks_every(within(1, BLOCK_WITHIN))));
            load.expectations.push(Arc::new(converged));
        }
        load
    }
}
