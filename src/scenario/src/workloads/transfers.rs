//! Transfers: payments between wallets at a constant rate.

mod conflicts;

use std::{
    fmt,
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use futures::FutureExt as _;
use tokio::time::{Instant, timeout_at};
use trellis_macros::async_trait;
use trellis_sessions::Absent;
use trellis_settings::Limit;

use super::{
    delivery::{Delivery, Recovery},
    schedule::Schedule,
};
use crate::{
    Context, Plan, StepError, StepResult, Workload,
    chain::{AccountRef, ChainFeature, ChainSession, NamedWallet, WalletResource, WalletView},
    share::Share,
};

/// How long a payment may wait for pending coins after the stop, when another wallet can take its turn.
const TURN: Duration = Duration::from_secs(5);
/// The number of outputs of each wallet in the genesis block, if that has room, so that it can pay again before its change is in a block.
const OUTPUTS: u64 = 10;
/// How long a payment waits for pending coins among conflicts, where faults often hold up one wallet.
const CONTESTED_WITHIN: Duration = Duration::from_secs(1);
/// The number of failed payments whose reasons are recorded. More would displace the other events of a failure.
const REASONS_MAX: u64 = 20;

/// Payments between random wallets.
///
/// It fails if more than half of its payments fail or are not sent. Failures that a fault explains do not count. A payment must also be accepted after the last fault.
#[derive(Debug, Clone, Copy)]
pub struct Transfers {
    rate: Rate,
    wallets: u64,
    funds: u64,
    /// The value of each payment.
    value: u64,
    has_conflicts: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Rate {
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
            value: 1,
            has_conflicts: false,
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

    /// Sets the value of each payment; 1 by default.
    #[must_use]
    pub fn paying(mut self, value: u64) -> Self {
        self.value = value;
        self
    }

    /// With conflicts, the last wallet makes no ordinary payments. Each second it gives every node another payment out of the same coin, so both sides of a partition get one.
    #[must_use]
    pub fn with_conflicts(mut self, has_conflicts: bool) -> Self {
        self.has_conflicts = has_conflicts;
        self
    }

    async fn wallets(&self, context: &Context) -> StepResult<Vec<WalletView>> {
        let chain = context.chain()?;
        let nodes = chain.running();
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
        plan.require_feature(self, ChainFeature::Wallets);
        let (Rate::PerSecond(rate) | Rate::PerBlock(rate)) = self.rate;
        if rate == 0 || self.value == 0 || self.wallets < 2 || self.funds < OUTPUTS {
            plan.refuse(format!("{self}: it needs a rate, two wallets, and funds"));
        }
        plan.require_limit(self, Limit::RATE, rate);
        if !plan.require_limit(self, Limit::WALLETS, self.wallets) {
            return;
        }
        if let Some(funded) = plan.wallets.filter(|funded| *funded < self.wallets) {
            plan.refuse(format!("{self}: the scenario funds only {funded} wallets"));
        }
        let taken = plan.chain.resources.iter().map(|it| it.token_count);
        let taken = taken.chain(plan.chain.sponsor.map(|it| it.tokens));
        let room = taken.fold(plan.genesis_outputs_max, u64::saturating_sub);
        let outputs = (room / self.wallets.max(1)).clamp(1, OUTPUTS);
        let resources = (1..=self.wallets).map(|account_index| WalletResource {
            account_index,
            token_count: outputs,
            token_amount: self.funds / outputs,
        });
        plan.chain.resources.extend(resources);
    }

    async fn run(&self, context: &Context) -> StepResult {
        self.run_between(context, &self.wallets(context).await?)
            .await
    }
}

impl Transfers {
    /// Runs between these two or more wallets, in place of its own.
    ///
    /// # Errors
    /// As for [`Workload::run`].
    #[doc(hidden)]
    pub async fn run_between(&self, context: &Context, wallets: &[WalletView]) -> StepResult {
        let (spender, payers) = match wallets.split_last() {
            Some((last, others)) if self.has_conflicts => (Some(last), others),
            _ => (None, wallets),
        };
        let conflicts = async {
            match spender {
                Some(wallet) => conflicts::spend_until_stopped(context, wallet, self.value).await,
                None => Ok(()),
            }
        };
        let resubmitted = context
            .stop
            .run_until_cancelled(resubmit_after_faults(context));
        let paid = self.pay_and_judge(context, wallets, payers.len());
        let (paid, conflicts, _) = tokio::join!(paid, conflicts, resubmitted);
        paid.and(conflicts)
    }

    /// The first `payers` of the wallets pay.
    async fn pay_and_judge(
        &self,
        context: &Context,
        wallets: &[WalletView],
        payers: usize,
    ) -> StepResult {
        let delivery = Delivery::begin(context);
        let chain = context.chain()?;
        let turn = AtomicUsize::new(0);
        // Unless a payment was accepted after the last fault, the wallets try in turn until one is.
        let pay = |_| {
            let from = turn.fetch_add(1, Ordering::Relaxed) % payers;
            let to = (from + 1) % wallets.len();
            let output = [(wallets[to].owner.clone(), self.value)];
            async move { chain.pay(&wallets[from], &output, TURN).await }
        };
        let recovery = Recovery {
            within: chain.included_within(),
            ..Recovery::since(0)
        };
        let paid = Box::pin(self.pay_until_stopped(context, wallets, payers, &delivery));
        let (paid, _attending) = tokio::join!(paid, delivery.attend(context, |_| recovery, pay));
        let Payments {
            accepted,
            failed,
            unsent,
            last_error,
        } = paid?;
        let counts = format!("{accepted} accepted, {failed} failed, {unsent} not sent");
        let reason = last_error
            .as_ref()
            .map_or_default(|it| format!("; the last error: {it}"));
        context.note(format!("{self}: {counts}{reason}"));
        let problem = match accepted {
            0 if failed == 0 => "no transfer was sent: there was no new block".to_owned(),
            0 => "no transfer was accepted".to_owned(),
            _ if delivery.is_met(Share::HALF) => {
                // The wallets run out of coins if their change never arrives.
                let confirmed = delivery.confirm(context, recovery, pay).await;
                return confirmed.map_err(|error| Absent::Payments.blame(chain, error));
            }
            _ => format!(
                "more than half of the transfers failed or were not sent, and no fault explains it ({counts}); lower the rate, or add wallets"
            ),
        };
        Err(match last_error {
            Some(error) => error.within(problem),
            None => StepError::inconclusive(problem),
        })
    }
}

/// A node loses its mempool when it restarts, and the coins of those payments would never be free again.
async fn resubmit_after_faults(context: &Context) -> StepResult {
    let (chain, mut changes) = (context.chain()?, context.cluster.timeline().watch());
    while changes.changed().await.is_ok() {
        let is_healed = changes.borrow_and_update().open().next().is_none();
        if is_healed {
            // The next payment reports a chain that cannot be observed.
            drop(chain.resubmit().await);
        }
    }
    Ok(())
}

#[derive(Default)]
struct Payments {
    accepted: u64,
    failed: u64,
    /// Those that were due at the stop, behind slower ones.
    unsent: u64,
    last_error: Option<StepError>,
}

impl Transfers {
    /// A payment that fails is counted: its node may be down.
    async fn pay_until_stopped(
        &self,
        context: &Context,
        wallets: &[WalletView],
        payers: usize,
        delivery: &Delivery,
    ) -> StepResult<Payments> {
        let chain = context.chain()?;
        let within = if self.has_conflicts {
            CONTESTED_WITHIN
        } else {
            chain.included_within()
        };
        let mut random = context.random(self);
        let mut payments = Payments::default();
        let mut queue = Queue::new(self.rate);
        let paying = async {
            while let Some(due) = queue.next(context, chain).await {
                let from = random.usize(..payers);
                let to = (from + random.usize(1..wallets.len())) % wallets.len();
                let output = [(wallets[to].owner.clone(), self.value)];
                match chain.pay(&wallets[from], &output, within).await {
                    Ok(()) => {
                        payments.accepted += 1;
                        delivery.succeed(None, 1, due);
                    }
                    Err(error) => {
                        payments.failed += 1;
                        if payments.failed <= REASONS_MAX {
                            context.note(format!("a transfer failed: {error}"));
                        }
                        payments.last_error = Some(error);
                        delivery.fail(None, 1, due);
                    }
                }
            }
        };
        // The last payment may end long after the stop.
        let stopped = context.stop.cancelled().map(|()| Instant::now());
        let ((), stopped) = tokio::join!(paying, stopped);
        let (unsent, since) = queue.backlog(stopped);
        delivery.fail(None, unsent, since);
        Ok(Payments { unsent, ..payments })
    }
}

/// The payments that are due.
pub(super) enum Queue {
    PerSecond(Schedule),
    PerBlock {
        rate: u32,
        /// The last block that triggered payments: its height, when it was seen, and the payments that remain for it.
        height: u64,
        seen: Instant,
        remaining: u32,
        /// Whether the first block came after the stop.
        is_late: bool,
    },
}

impl Queue {
    pub(super) fn new(rate: Rate) -> Self {
        match rate {
            Rate::PerSecond(rate) => Self::PerSecond(Schedule::new(rate)),
            Rate::PerBlock(rate) => Self::PerBlock {
                rate,
                height: 0,
                seen: Instant::now(),
                remaining: 0,
                is_late: false,
            },
        }
    }

    /// Waits for the next payment, and returns when it was due; `None` after the stop.
    pub(super) async fn next(
        &mut self,
        context: &Context,
        chain: &ChainSession,
    ) -> Option<Instant> {
        match self {
            Self::PerSecond(schedule) => {
                let stopped = timeout_at(schedule.next_due(), context.stop.cancelled()).await;
                stopped.is_err().then(|| schedule.take(1))
            }
            Self::PerBlock {
                rate,
                height,
                seen,
                remaining,
                is_late,
            } => {
                if *height == 0 {
                    // A short run can end before the first block of a slow chain, which then still gets its payments.
                    let overdue = async {
                        context.stop.cancelled().await;
                        trellis_clock::sleep(chain.blocks_within(1, Duration::ZERO)).await;
                    };
                    *height = tokio::select! {
                        first = height_above(chain, 0) => first,
                        () = overdue => return None,
                        () = context.interrupt.cancelled() => return None,
                    };
                    (*seen, *remaining, *is_late) =
                        (Instant::now(), *rate, context.stop.is_cancelled());
                }
                if *remaining == 0 {
                    let grown = height_above(chain, *height);
                    *height = context.stop.run_until_cancelled(grown).await?;
                    (*seen, *remaining) = (Instant::now(), *rate);
                }
                if context.stop.is_cancelled() && !*is_late {
                    return None;
                }
                *remaining -= 1;
                Some(*seen)
            }
        }
    }

    /// The number of payments that were due at `stopped` and were not taken, and since when.
    pub(super) fn backlog(&self, stopped: Instant) -> (u64, Instant) {
        match self {
            Self::PerSecond(schedule) => (schedule.backlog(stopped), schedule.next_due()),
            Self::PerBlock {
                seen, remaining, ..
            } => ((*remaining).into(), *seen),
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
