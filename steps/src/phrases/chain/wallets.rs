//! Wallets: These steps check balances and unspent outputs.
//! Trellis reads a wallet from the *majority chain*, which is the chain that a majority of the nodes has.
//! If you have defined groups of nodes, only the group of the wallet's node counts.
//!
//! A *user wallet* is a wallet that the scenario has named, and a *funding wallet* belongs to a node.
//! `LGO` stands for the unit of value on any chain.

use std::{fmt, slice, str::FromStr, time::Duration};

use trellis_chain::{ChainView, Inclusion, Submitted, Wallet};
use trellis_clock::Instant;
use trellis_harness::{
    phrase::{Amount, Declaration, Effect::UsesWallet, Topic, Within},
    plain_argument,
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{
    StepError, StepResult,
    chain::{ChainFeature, PaymentStall, WalletView},
};
use trellis_settings::Dialect;

use super::faucet::FaucetEndpoint;

/// How long the balance of the sponsor may be unknown; the phrase has no deadline that a user could shorten.
const SPONSOR_UNKNOWN_MAX: Duration = Duration::from_secs(10);

plain_argument!(OutputState);

const PHRASE: Declaration = Topic::Chains.phrase().needs_chain(&[ChainFeature::Wallets]);

/// Which outputs of a wallet count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OutputState {
    OnChain,
    Encumbered,
    Available,
}

impl OutputState {
    /// The number and the value of these outputs, if they are known.
    pub(super) fn of(self, wallet: &Wallet) -> Option<(u128, u128)> {
        let (count, value) = match self {
            Self::OnChain => (wallet.outputs_count(), wallet.balance()),
            _ if wallet.has_unknown_spends() => return None,
            Self::Encumbered => (
                wallet.encumbered.len(),
                wallet.balance() - wallet.available_balance(),
            ),
            Self::Available => (wallet.available().count(), wallet.available_balance()),
        };
        Some((count as u128, value))
    }
}

impl FromStr for OutputState {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut all = [Self::OnChain, Self::Encumbered, Self::Available].into_iter();
        all.find(|state| state.to_string() == text).ok_or_else(|| {
            format!("unknown state of outputs {text:?}; expected on-chain, encumbered or available")
        })
    }
}

impl fmt::Display for OutputState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::OnChain => "on-chain",
            Self::Encumbered => "encumbered",
            Self::Available => "available",
        })
    }
}

/// Waits until the wallet has this many outputs on the majority chain.
/// Outputs that a pending transaction spends still count.
///
/// ```gherkin
/// Then wallet "ALICE" has exactly 10 outputs in 30 seconds
/// ```
#[phrase(effect = UsesWallet(name))]
#[then(expr = "wallet {string} has {amount} outputs in {duration}")]
async fn has_outputs(
    world: &mut TrellisWorld,
    name: String,
    outputs: Amount,
    within: Within,
) -> Verdict {
    let goal = format!("{outputs} outputs");
    let holds = |wallet: &Wallet| outputs.holds(wallet.outputs_count() as u128);
    await_wallet(world, &name, &goal, *within, &holds).await
}

/// Waits until the wallet has this balance on the majority chain.
///
/// ```gherkin
/// When I send 3 transactions of 100 LGO each from wallet "ALICE" to wallet "BOB"
/// Then wallet "BOB" has 10300 or more LGO in 60 seconds
/// ```
#[phrase(effect = UsesWallet(name))]
#[then(expr = "wallet {string} has {amount} LGO in {duration}")]
async fn has_value(
    world: &mut TrellisWorld,
    name: String,
    value: Amount,
    within: Within,
) -> Verdict {
    let goal = format!("{value} LGO");
    let holds = |wallet: &Wallet| value.holds(wallet.balance());
    await_wallet(world, &name, &goal, *within, &holds).await
}

/// Waits until the wallet has both this many outputs and this balance, at the same block.
///
/// ```gherkin
/// When I send 3 transactions of 100 LGO each from wallet "ALICE" to wallet "BOB"
/// Then wallet "BOB" has 13 or more outputs and 10300 or more LGO in 60 seconds
/// ```
#[phrase(effect = UsesWallet(name))]
#[then(expr = "wallet {string} has {amount} outputs and {amount} LGO in {duration}")]
async fn has_both(
    world: &mut TrellisWorld,
    name: String,
    outputs: Amount,
    value: Amount,
    within: Within,
) -> Verdict {
    let goal = format!("{outputs} outputs and {value} LGO");
    let holds = |wallet: &Wallet| {
        outputs.holds(wallet.outputs_count() as u128) && value.holds(wallet.balance())
    };
    await_wallet(world, &name, &goal, *within, &holds).await
}

/// Waits until the wallet has exactly this many outputs and exactly this balance, at the same block.
///
/// ```gherkin
/// Then wallet "ALICE" has exactly 10 outputs and 10000 LGO in 30 seconds
/// ```
#[phrase(variant, effect = UsesWallet(name))]
#[then(expr = "wallet {string} has exactly {int} outputs and {int} LGO in {duration}")]
async fn has_exactly(
    world: &mut TrellisWorld,
    name: String,
    outputs: u128,
    value: u128,
    within: Within,
) -> Verdict {
    let (outputs, value) = (Amount::Exactly(outputs), Amount::Exactly(value));
    has_both(world, name, outputs, value, within).await
}

/// Waits until this many outputs of the wallet are encumbered.
/// An output is encumbered while a prepared or submitted transaction spends it, but is not yet in a block of the majority chain.
/// If a node has chosen the outputs to spend from among several, their number is unknown until the transaction is in a block.
///
/// ```gherkin
/// When I prepare transfer transaction "TX_1" of 100 LGO from wallet "ALICE" to wallet "BOB"
/// Then wallet "ALICE" has 1 or more encumbered outputs in 10 seconds
/// ```
#[phrase(effect = UsesWallet(name))]
#[then(expr = "wallet {string} has {amount} encumbered outputs in {duration}")]
async fn has_encumbered(
    world: &mut TrellisWorld,
    name: String,
    outputs: Amount,
    within: Within,
) -> Verdict {
    let goal = format!("{outputs} encumbered outputs");
    let holds = |wallet: &Wallet| {
        OutputState::Encumbered
            .of(wallet)
            .is_some_and(|it| outputs.holds(it.0))
    };
    await_wallet(world, &name, &goal, *within, &holds).await
}

/// Waits until every submitted transaction of the wallet is in a block that is final on all running nodes.
/// If you have defined groups, only the group of the wallet's node counts.
///
/// ```gherkin
/// When I send 3 transactions of 100 LGO each from wallet "ALICE" to wallet "BOB"
/// Then wallet "ALICE" has all submitted transactions finalized in 2 minutes
/// ```
#[phrase(needs_chain(&[ChainFeature::Wallets, ChainFeature::Finality]), effect = UsesWallet(name))]
#[then(expr = "wallet {string} has all submitted transactions finalized in {duration}")]
async fn all_finalized(world: &mut TrellisWorld, name: String, within: Within) -> Verdict {
    await_transactions(world, &name, "finalized", within, is_final).await
}

/// Waits until every submitted transaction of the wallet is final, as with `finalized`.
/// With the dialect `logos-qa`, the transactions only have to be included in a block.
///
/// ```gherkin
/// When I send 3 transactions of 100 LGO each from wallet "ALICE" to wallet "BOB"
/// Then wallet "ALICE" has all submitted transactions settled in 2 minutes
/// ```
#[phrase(needs_chain(&[ChainFeature::Wallets, ChainFeature::Finality]), effect = UsesWallet(name))]
#[then(expr = "wallet {string} has all submitted transactions settled in {duration}")]
async fn all_settled(world: &mut TrellisWorld, name: String, within: Within) -> Verdict {
    await_transactions(world, &name, "settled", within, settled(world)).await
}

/// Whether a transaction is settled, in the dialect of the suite.
pub(super) fn settled(world: &TrellisWorld) -> fn(&Inclusion) -> bool {
    match world.suite.settings.dialect() {
        Dialect::LogosQa => Inclusion::is_included,
        Dialect::Trellis => is_final,
    }
}

fn is_final(inclusion: &Inclusion) -> bool {
    matches!(inclusion, Inclusion::Finalised { .. })
}

/// Waits until every submitted transaction of the wallet is in a block of the majority chain.
///
/// ```gherkin
/// When I send 3 transactions of 100 LGO each from wallet "ALICE" to wallet "BOB"
/// Then wallet "ALICE" has all submitted transactions included in 60 seconds
/// ```
#[phrase(effect = UsesWallet(name))]
#[then(expr = "wallet {string} has all submitted transactions included in {duration}")]
async fn all_included(world: &mut TrellisWorld, name: String, within: Within) -> Verdict {
    await_transactions(world, &name, "included", within, Inclusion::is_included).await
}

async fn await_transactions(
    world: &TrellisWorld,
    name: &str,
    state: &str,
    within: Within,
    predicate: fn(&Inclusion) -> bool,
) -> Verdict {
    let chain = world.chain()?;
    let wallet = wallet(world, name).await?;
    let reached = chain.confirm_transactions(Some(&wallet), state, *within, predicate);
    world.passed(reached.await?)
}

/// Waits until all user wallets have at least this many outputs in the given state, at the same time.
/// The state is `on-chain`, `encumbered` (spent by a pending transaction) or `available` (not spent).
///
/// ```gherkin
/// Then I verify each wallet has minimum 5 outputs "available" in 30 seconds
/// ```
#[phrase]
#[then(expr = "I verify each wallet has minimum {int} outputs {string} in {duration}")]
async fn each_has(
    world: &mut TrellisWorld,
    least: usize,
    state: OutputState,
    within: Within,
) -> Verdict {
    let wallets = Wallets::User.open(world).await?;
    let goal = format!("each wallet to have {least} {state} outputs or more");
    let holds = |wallet: &Wallet| state.of(wallet).is_some_and(|it| it.0 >= least as u128);
    await_wallets(world, &goal, *within, &wallets, &holds).await
}

/// Prints and records the balances of all wallets, including the funding wallets of the nodes.
///
/// ```gherkin
/// When I log wallet balances for all wallets
/// ```
#[phrase]
#[when(expr = "I log wallet balances for all wallets")]
async fn log_balances(world: &mut TrellisWorld) -> StepResult {
    log_wallets(world, &Wallets::All.open(world).await?).await
}

pub(super) async fn log_wallets(world: &TrellisWorld, wallets: &[WalletView]) -> StepResult {
    let chain = world.chain()?;
    chain.now().await?;
    let text = chain.describe_wallets(wallets);
    world.report(&text);
    Ok(())
}

/// Asserts that the sponsored fee account has spent exactly the fees of all submitted transactions.
/// The step waits up to 60 seconds or 14 block times for the transactions to be included.
/// It gives up if the balance of the account is unknown for 10 seconds.
///
/// ```gherkin
/// Given we have a sponsored genesis fee account with 10 tokens of 10000 value each
/// And the genesis block has the following wallet resources:
///   | account_index | token_count | token_amount |
///   | 1             | 10          | 1000         |
/// And I start nodes with wallet resources:
///   | node_name | account_index | wallet_name | connected_to |
///   | NODE_1    | 1             | ALICE       |              |
///   | NODE_2    | 2             | BOB         | NODE_1       |
/// When I send 3 transactions of 100 LGO each from wallet "ALICE" to wallet "BOB"
/// Then tracked wallet fees equal sponsored fee account spent fees
/// ```
#[phrase]
#[then(expr = "tracked wallet fees equal sponsored fee account spent fees")]
async fn fees_equal(world: &mut TrellisWorld) -> Verdict {
    let chain = world.chain()?;
    let Some(sponsor) = chain.options().sponsor else {
        return Err(StepError::mistake(
            "no account pays fees for others; add the step `we have a sponsored genesis fee account ..` first",
        ));
    };
    let wallets = Wallets::All.open(world).await?;
    let account = world.interruptible(chain.sponsor(&wallets[0])).await??;
    let sent = chain.sent();
    let fees: u128 = sent.iter().map(|sent| u128::from(sent.fee)).sum();
    let had = u128::from(sponsor.tokens) * u128::from(sponsor.value);
    let goal = format!("the sponsor to have spent {fees} LGO of {had}");
    let mut known_at = Instant::now();
    let stall = |view: &ChainView| {
        if let Err(error) = account.read(view, &Submitted::default()) {
            return (known_at.elapsed() > SPONSOR_UNKNOWN_MAX)
                .then(|| format!("its balance was unknown for {SPONSOR_UNKNOWN_MAX:?}: {error}"));
        }
        known_at = Instant::now();
        let mut states = sent.iter().map(|sent| account.inclusion(view, &sent.id));
        let all_included = states.all(|state| state.is_some_and(|it| it.is_included()));
        all_included.then(|| "all submitted transactions are in blocks".to_owned())
    };
    let has_paid = |wallet: &Wallet| had.checked_sub(wallet.balance()) == Some(fees);
    let within = chain.included_within();
    let paid = chain.confirm_wallets(stall, &goal, within, slice::from_ref(&account), has_paid);
    world.passed(paid.await?)
}

/// A selection of the scenario's wallets.
#[derive(Debug)]
pub(super) enum Wallets {
    Named(String),
    All,
    /// Those that the scenario named.
    User,
    /// Those of the nodes.
    Funding,
}

impl Wallets {
    /// The selected wallets; an empty selection is an error.
    pub(super) async fn open(&self, world: &TrellisWorld) -> StepResult<Vec<WalletView>> {
        let (user, funding, kind) = match self {
            Self::Named(name) => return Ok(vec![wallet(world, name).await?]),
            Self::All => (true, true, "wallet"),
            Self::User => (true, false, "named wallet"),
            Self::Funding => (false, true, "funding wallet"),
        };
        let wallets = world.chain()?.wallets(user, funding);
        let wallets = world.interruptible(wallets).await??;
        if wallets.is_empty() {
            return Err(StepError::mistake(format!("the scenario has no {kind}")));
        }
        Ok(wallets)
    }
}

pub(super) async fn wallet(world: &TrellisWorld, name: &str) -> StepResult<WalletView> {
    world.interruptible(world.chain()?.wallet(name)).await?
}

pub(super) async fn await_wallet(
    world: &TrellisWorld,
    name: &str,
    what: &str,
    within: Duration,
    predicate: &(dyn Fn(&Wallet) -> bool + Sync),
) -> Verdict {
    let wallet = wallet(world, name).await?;
    let goal = format!("wallet {name} to have {what}");
    await_wallets(world, &goal, within, &[wallet], predicate).await
}

async fn await_wallets(
    world: &TrellisWorld,
    goal: &str,
    within: Duration,
    wallets: &[WalletView],
    predicate: &(dyn Fn(&Wallet) -> bool + Sync),
) -> Verdict {
    let chain = world.chain()?;
    // A faucet, or a background task of the user, may still pay.
    let may_be_paid =
        world.extension::<FaucetEndpoint>().is_some() || world.attempt.has_other_senders;
    let mut stall = PaymentStall::detect(chain).filter(|_| !may_be_paid);
    let stall = |view: &ChainView| stall.as_mut()?.reason(wallets, view);
    let reached = chain.confirm_wallets(stall, goal, within, wallets, predicate);
    world.passed(reached.await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_amount_is_a_minimum_a_maximum_or_exact() {
        for (text, below, at, above) in [
            ("3 or more", false, true, true),
            ("3 or less", true, true, false),
            ("exactly 3", false, true, false),
        ] {
            let amount: Amount = text.parse().unwrap();
            assert_eq!(amount.to_string(), text);
            assert_eq!(
                (amount.holds(2), amount.holds(3), amount.holds(4)),
                (below, at, above)
            );
        }
        assert!("3".repeat(60).parse::<Amount>().is_err());
    }
}
