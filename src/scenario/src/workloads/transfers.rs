//! Transfers: payments between wallets at a constant rate.

use std::{fmt, time::Duration};

use async_trait::async_trait;
use tokio::time::{Instant, timeout_at};

use crate::{
    Context, Plan, StepError, StepResult, Workload,
    chain::{AccountRef, ChainSession, NamedWallet, WalletResource, WalletView},
};

/// How long a payment may wait for pending coins.
const PAID_WITHIN: Duration = Duration::from_mins(1);
/// The number of outputs of each wallet in the genesis block, so that it can pay again before its change is in a block.
const OUTPUTS: u64 = 10;
/// The value of each payment.
const VALUE: u64 = 1;

/// Payments between random wallets.
#[derive(Debug, Clone, Copy)]
pub struct Transfers {
    rate: Rate,
    wallets: u64,
    funds: u64,
}

#[derive(Debug, Clone, Copy)]
enum Rate {
    PerSecond(u32),
    PerBlock(u32),
}

impl Transfers {
    /// `rate` payments a second, between two wallets with 1,000,000 each. The rate is lower while no wallet has coins.
    pub fn per_second(rate: u32) -> Self {
        Self::new(Rate::PerSecond(rate))
    }

    /// `rate` payments after each new block, between two wallets with 1,000,000 each.
    pub fn per_block(rate: u32) -> Self {
        Self::new(Rate::PerBlock(rate))
    }

    fn new(rate: Rate) -> Self {
        Self {
            rate,
            wallets: 2,
            funds: 1_000_000,
        }
    }

    /// Sets the number of wallets.
    #[must_use]
    pub fn between(mut self, wallets: u64) -> Self {
        self.wallets = wallets;
        self
    }

    /// Sets the balance of each wallet in the genesis block.
    #[must_use]
    pub fn funded_with(mut self, funds: u64) -> Self {
        self.funds = funds;
        self
    }

    async fn wallets(&self, context: &Context) -> StepResult<Vec<WalletView>> {
        let (chain, nodes) = (context.chain()?, context.cluster.running());
        let mut wallets = Vec::new();
        for (index, home) in (1..=self.wallets).zip(nodes.iter().cycle()) {
            let wallet = NamedWallet {
                name: format!("WALLET_{index}"),
                account: AccountRef::Index(index),
                home: home.name().clone(),
            };
            wallets.push(chain.open(wallet).await?);
        }
        Ok(wallets)
    }
}

impl fmt::Display for Transfers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (rate, interval) = match self.rate {
            Rate::PerSecond(rate) => (rate, "second"),
            Rate::PerBlock(rate) => (rate, "block"),
        };
        let wallets = self.wallets;
        write!(f, "{rate} transfers a {interval} between {wallets} wallets")
    }
}

#[async_trait]
impl Workload for Transfers {
    fn plan(&self, plan: &mut Plan) {
        plan.require_chain(self);
        let (Rate::PerSecond(rate) | Rate::PerBlock(rate)) = self.rate;
        if rate == 0 || self.wallets < 2 || self.funds < OUTPUTS {
            plan.refuse(format!("{self}: it needs a rate, two wallets, and funds"));
        }
        let resources = (1..=self.wallets).map(|account_index| WalletResource {
            account_index,
            token_count: OUTPUTS,
            token_amount: self.funds / OUTPUTS,
        });
        plan.chain.resources.extend(resources);
    }

    /// A payment that fails is counted: its node may be down.
    async fn run(&self, context: &Context) -> StepResult {
        let chain = context.chain()?;
        let wallets = self.wallets(context).await?;
        let mut random = context.random(self);
        let (mut accepted, mut failed, mut last_error) = (0u64, 0u64, None);
        let mut schedule = Schedule::new(self.rate);
        while schedule.next(context, chain).await {
            let from = random.usize(..wallets.len());
            let to = (from + random.usize(1..wallets.len())) % wallets.len();
            let output = [(wallets[to].owner.clone(), VALUE)];
            match chain.pay(&wallets[from], &output, PAID_WITHIN).await {
                Ok(()) => accepted += 1,
                Err(error) => {
                    failed += 1;
                    last_error = Some(error);
                }
            }
        }
        let journal = context.cluster.journal();
        journal.note(format!("{self}: {accepted} accepted, {failed} failed"));
        match last_error {
            Some(error) if accepted == 0 => Err(error.within("no transfer was accepted")),
            None if accepted == 0 => Err(StepError::new(
                "no transfer was sent: there was no new block",
            )),
            _ => Ok(()),
        }
    }
}

/// The times of payments.
struct Schedule {
    rate: Rate,
    next: Instant,
    /// The height of the last block that triggered payments.
    height: u64,
    /// The number of payments that remain for that block.
    remaining: u32,
}

impl Schedule {
    fn new(rate: Rate) -> Self {
        Self {
            rate,
            next: Instant::now(),
            height: 0,
            remaining: 0,
        }
    }

    /// Waits for the next payment; returns whether there is one.
    async fn next(&mut self, context: &Context, chain: &ChainSession) -> bool {
        match self.rate {
            Rate::PerSecond(rate) => {
                let stopped = timeout_at(self.next, context.stop.cancelled()).await;
                self.next += Duration::from_secs(1) / rate;
                stopped.is_err()
            }
            Rate::PerBlock(rate) => {
                if self.remaining == 0 {
                    let grown = height_above(chain, self.height);
                    let Some(height) = context.stop.run_until_cancelled(grown).await else {
                        return false;
                    };
                    (self.height, self.remaining) = (height, rate);
                }
                self.remaining -= 1;
                !context.stop.is_cancelled()
            }
        }
    }
}

/// Waits until the best head is above `height`, and returns its height.
async fn height_above(chain: &ChainSession, height: u64) -> u64 {
    let mut views = chain.chain().snapshots();
    while let Some(seen) = views.changed().await {
        if let Some(best) = seen.snapshot.best_head().filter(|it| it.height > height) {
            return best.height;
        }
    }
    std::future::pending().await
}
