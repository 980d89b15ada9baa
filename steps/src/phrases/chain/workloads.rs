//! Workloads: These steps send many transactions, in cycles.

use std::time::Duration;

use trellis_clock::timeout;
use trellis_harness::{
    phrase::{Declaration, Topic},
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_sessions::{
    Absent, StepError, StepResult,
    chain::{ChainFeature, FeeTerms, WalletView},
};

use super::{
    transactions::pay,
    wallets::{Wallets, settled},
};

/// The deadline of phrases without a timeout.
const DONE_WITHIN: Duration = Duration::from_mins(10);

const PHRASE: Declaration = Topic::Chains
    .phrase()
    .needs_chain(&[ChainFeature::Wallets, ChainFeature::Finality]);

/// Runs cycles in which each user wallet first splits its coins, and then sends payments to the next wallet.
/// The step then waits until all submitted transactions are final or, with the dialect `logos-qa`, included in a block.
/// The timeout for the whole step is 10 minutes, or longer on a slow chain.
///
/// ```gherkin
/// When I perform continuous transactions on user wallets with 5 coin split outputs of 100 LGO, 5 transactions of 10 LGO each for 3 cycles
/// ```
#[phrase]
#[when(
    expr = "I perform continuous transactions on user wallets with {int} coin split outputs of {int} LGO, {int} transactions of {int} LGO each for {int} cycles"
)]
async fn continuous(
    world: &mut TrellisWorld,
    outputs: usize,
    output_value: u64,
    transactions: usize,
    value: u64,
    cycles: usize,
) -> StepResult {
    continuous_with_headroom(world, outputs, output_value, transactions, value, cycles, 0).await
}

/// Runs cycles of coin splits and payments, with fees that are high enough for this many epochs of rising prices.
/// The headroom may be at most 255 epochs, and has no effect on a chain with fixed fees.
///
/// ```gherkin
/// When I perform continuous transactions on user wallets with 5 coin split outputs of 100 LGO, 5 transactions of 10 LGO each for 3 cycles with 2 epochs headroom
/// ```
#[phrase]
#[when(
    expr = "I perform continuous transactions on user wallets with {int} coin split outputs of {int} LGO, {int} transactions of {int} LGO each for {int} cycles with {int} epochs headroom"
)]
async fn continuous_with_headroom(
    world: &mut TrellisWorld,
    outputs: usize,
    output_value: u64,
    transactions: usize,
    value: u64,
    cycles: usize,
    headroom_epochs: u8,
) -> StepResult {
    let cycle = Cycle {
        split: Some((outputs, output_value)),
        payments: (transactions, value),
        headroom_epochs,
    };
    perform(world, Wallets::User, cycle, cycles, None).await
}

/// Runs cycles of coin splits and payments, with this timeout for the whole step.
///
/// ```gherkin
/// When I perform continuous transactions on user wallets with 5 coin split outputs of 100 LGO, 5 transactions of 10 LGO each for 3 cycles and timeout of 300 seconds
/// ```
#[phrase]
#[when(
    expr = "I perform continuous transactions on user wallets with {int} coin split outputs of {int} LGO, {int} transactions of {int} LGO each for {int} cycles and timeout of {int} seconds"
)]
async fn continuous_within(
    world: &mut TrellisWorld,
    outputs: usize,
    output_value: u64,
    transactions: usize,
    value: u64,
    cycles: usize,
    seconds: u64,
) -> StepResult {
    continuous_within_with_headroom(
        world,
        outputs,
        output_value,
        transactions,
        value,
        cycles,
        seconds,
        0,
    )
    .await
}

/// Runs cycles of coin splits and payments, with both a timeout for the whole step and headroom for rising fees.
///
/// ```gherkin
/// When I perform continuous transactions on user wallets with 5 coin split outputs of 100 LGO, 5 transactions of 10 LGO each for 3 cycles and timeout of 300 seconds with 2 epochs headroom
/// ```
#[phrase]
#[when(
    expr = "I perform continuous transactions on user wallets with {int} coin split outputs of {int} LGO, {int} transactions of {int} LGO each for {int} cycles and timeout of {int} seconds with {int} epochs headroom"
)]
#[expect(clippy::too_many_arguments, reason = "the phrase has them")]
async fn continuous_within_with_headroom(
    world: &mut TrellisWorld,
    outputs: usize,
    output_value: u64,
    transactions: usize,
    value: u64,
    cycles: usize,
    seconds: u64,
    headroom_epochs: u8,
) -> StepResult {
    let cycle = Cycle {
        split: Some((outputs, output_value)),
        payments: (transactions, value),
        headroom_epochs,
    };
    let within = Duration::from_secs(seconds);
    perform(world, Wallets::User, cycle, cycles, Some(within)).await
}

/// Runs cycles in which each user wallet sends payments to the next wallet.
/// The step then waits until all submitted transactions are final or, with the dialect `logos-qa`, included in a block.
/// The timeout for the whole step is 10 minutes, or longer on a slow chain.
///
/// ```gherkin
/// When I perform 3 stress continuous cycles with 5 transactions of 10 LGO to the next user wallet
/// ```
#[phrase]
#[when(
    expr = "I perform {int} stress continuous cycles with {int} transactions of {int} LGO to the next user wallet"
)]
async fn stress(
    world: &mut TrellisWorld,
    cycles: usize,
    transactions: usize,
    value: u64,
) -> StepResult {
    stress_with_headroom(world, cycles, transactions, value, 0).await
}

/// Runs cycles of payments to the next wallet, with fees that are high enough for this many epochs of rising prices.
/// The headroom may be at most 255 epochs, and has no effect on a chain with fixed fees.
///
/// ```gherkin
/// When I perform 3 stress continuous cycles with 5 transactions of 10 LGO to the next user wallet with 2 epochs headroom
/// ```
#[phrase]
#[when(
    expr = "I perform {int} stress continuous cycles with {int} transactions of {int} LGO to the next user wallet with {int} epochs headroom"
)]
async fn stress_with_headroom(
    world: &mut TrellisWorld,
    cycles: usize,
    transactions: usize,
    value: u64,
    headroom_epochs: u8,
) -> StepResult {
    let cycle = Cycle {
        split: None,
        payments: (transactions, value),
        headroom_epochs,
    };
    perform(world, Wallets::User, cycle, cycles, None).await
}

/// The transactions of each wallet in one cycle.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cycle {
    /// The number of outputs of a coin split, and the value of each.
    pub(super) split: Option<(usize, u64)>,
    /// The number of payments to the next wallet, and the value of each.
    pub(super) payments: (usize, u64),
    /// The epochs of rising prices for which fees suffice.
    pub(super) headroom_epochs: u8,
}

pub(super) async fn perform(
    world: &TrellisWorld,
    wallets: Wallets,
    cycle: Cycle,
    cycles: usize,
    within: Option<Duration>,
) -> StepResult {
    let wallets = &wallets.open(world).await?;
    let session = world.chain()?;
    // Each transaction may need the change of the one before.
    let of_wallet = cycle.payments.0.saturating_add(1).saturating_mul(cycles);
    let blocks = of_wallet.saturating_mul(wallets.len());
    let blocks = u32::try_from(blocks)
        .unwrap_or(u32::MAX)
        .saturating_add(session.final_depth());
    let within = within.unwrap_or_else(|| session.blocks_within(blocks, DONE_WITHIN));
    let chain = world.app()?.chain();
    let is_fixed = chain.and_then(|chain| chain.lacks(ChainFeature::RisingFees));
    if let Some(why) = is_fixed.filter(|_| cycle.headroom_epochs > 0) {
        world.no_effect("the headroom for fees", &why);
    }
    let work = async {
        for number in 1..=cycles {
            let done = perform_cycle(world, wallets, cycle).await;
            done.map_err(|error| error.within(format!("cycle {number} of {cycles}")))?;
        }
        // Each group may have a chain of its own.
        let grouped = wallets.iter().filter(|it| !it.group.is_empty()).map(Some);
        let others = wallets.iter().any(|it| it.group.is_empty()).then_some(None);
        for wallet in grouped.chain(others) {
            let settled = session.wait_for_transactions(wallet, "settled", within, settled(world));
            settled.await?;
        }
        Ok(())
    };
    let done = timeout(within, work).await;
    done.unwrap_or_else(|_| {
        let wallets = session.describe_wallets(wallets);
        let text = format!("not done within {within:?}\n{wallets}");
        Err(Absent::Payments.blame(session, StepError::violation(text)))
    })
}

async fn perform_cycle(world: &TrellisWorld, wallets: &[WalletView], cycle: Cycle) -> StepResult {
    let terms = FeeTerms {
        headroom_epochs: cycle.headroom_epochs.into(),
        ..FeeTerms::default()
    };
    if let Some((outputs, value)) = cycle.split {
        for wallet in wallets {
            pay(world, terms, wallet, wallet, outputs, value).await?;
        }
    }
    let (transactions, value) = cycle.payments;
    let next = wallets.iter().cycle().skip(1);
    for (from, to) in wallets.iter().zip(next) {
        for _ in 0..transactions {
            pay(world, terms, from, to, 1, value).await?;
        }
    }
    Ok(())
}
