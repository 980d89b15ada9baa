//! Building: selects coins of a wallet for a payload and its fee, and signs the transaction.

use std::{cmp::Reverse, slice, time::Duration};

use futures::future::join_all;
use trellis_chain::{ChainView, OutputId, Owner, TxId};

use super::{
    BuiltTransaction, ChainSession, Payload, WalletView, describe_chain, driver::Absent,
    resending::until_admitted,
};
use crate::{Needs, StepError, StepResult};

/// The most coins that one transaction of a drain spends.
const DRAINED_MAX: usize = 200;

/// Unspent outputs with their values.
type Coins = Vec<(OutputId, u64)>;

/// How the fee of a transaction differs from the lowest one at present prices.
#[derive(Debug, Clone, Copy, Default)]
pub struct FeeTerms {
    /// It suffices for this many epochs of rising prices.
    pub headroom_epochs: u32,
    /// It is too low by this much.
    pub shortfall: u64,
    /// The wallet pays it, even if the chain has a sponsor.
    pub is_unsponsored: bool,
}

impl Payload<'_> {
    fn value(&self) -> StepResult<u128> {
        let Self::Payment(outputs) = self else {
            return Ok(0);
        };
        let mut values = outputs.iter().map(|(_, value)| *value);
        let value = values.try_fold(0u64, u64::checked_add);
        value
            .map(u128::from)
            .ok_or_else(|| StepError::mistake("the sum of the outputs does not fit in 64 bits"))
    }
}

impl ChainSession {
    /// Builds a transaction of `wallet` out of unspent coins, which count as spent from then on. Waits for pending coins.
    ///
    /// # Errors
    /// Insufficient funds at the deadline, with the last balance.
    pub async fn build(
        &self,
        wallet: &WalletView,
        payload: Payload<'_>,
        within: Duration,
    ) -> StepResult<BuiltTransaction> {
        self.build_on(FeeTerms::default(), wallet, payload, within)
            .await
    }

    /// As [`ChainSession::build`], with another fee.
    ///
    /// # Errors
    /// As for that method.
    pub async fn build_on(
        &self,
        terms: FeeTerms,
        wallet: &WalletView,
        payload: Payload<'_>,
        within: Duration,
    ) -> StepResult<BuiltTransaction> {
        let _selecting = self.selecting().await;
        let value = payload.value()?;
        if self.options().sponsor.is_some() && !terms.is_unsponsored {
            // An inscription needs no coin of its own then.
            let coins = match value {
                0 => Coins::new(),
                value => self.coins(wallet, &|_| value, within).await?,
            };
            return self.sponsored(terms, wallet, &coins, payload, within).await;
        }
        let (signer, gateway) = (self.signer()?, self.gateway(wallet)?);
        let fee = signer.fee(&gateway, payload, 1, terms.headroom_epochs);
        let fee = fee.await?;
        let needed = |inputs| value + u128::from(fee(inputs));
        let coins = self.coins(wallet, &needed, within).await?;
        let fee = fee(coins.len()).saturating_sub(terms.shortfall);
        self.sign(wallet, &coins, payload, &[], fee).await
    }

    /// Submits transactions that move all that `wallet` has to `to`, less their fees, once its earlier ones are in blocks. Returns the value that they pay. Coins that cannot pay their fee stay.
    ///
    /// # Errors
    /// Transactions that stay pending, or a node that does not accept the new ones.
    pub async fn drain(
        &self,
        wallet: &WalletView,
        to: &Owner,
        within: Duration,
    ) -> StepResult<u128> {
        let _selecting = self.selecting().await;
        let (spent, mut all) = (self.spent(), Coins::new());
        let is_idle = |view: &ChainView| {
            let held = wallet.read(view, &spent).ok();
            let idle = held.filter(trellis_chain::Wallet::is_idle);
            let coins = idle.iter().flat_map(trellis_chain::Wallet::available);
            all = coins.map(|(id, value)| (id.clone(), value)).collect();
            idle.is_some()
        };
        let goal = format!("{} to have no encumbered outputs", wallet.wallet.name);
        let idle = self.wait_for(Needs::AnyNode, &goal, within, is_idle).await;
        if idle.is_err() {
            self.refuse_prepared(wallet).await?;
        }
        idle.map_err(|error| {
            let error = error.with_text(format!("{error}\n{}", self.describe_wallet(wallet)));
            Absent::PaymentsOf(slice::from_ref(&wallet.owner)).blame(self, error)
        })?;
        let (signer, gateway) = (self.signer()?, self.gateway(wallet)?);
        let is_sponsored = self.options().sponsor.is_some();
        let mut outputs = [(to.clone(), 0)];
        let fee = signer
            .fee(&gateway, Payload::Payment(&outputs), 0, 0)
            .await?;
        let fee = |inputs| if is_sponsored { 0 } else { fee(inputs) };
        let mut moved = 0;
        while let Some((coins, value)) = take_batch(&mut all, fee) {
            outputs[0].1 = u64::try_from(value)
                .map_err(|_| StepError::mistake("the balance does not fit in 64 bits"))?;
            let payment = Payload::Payment(&outputs);
            let built = if is_sponsored {
                self.sponsored(FeeTerms::default(), wallet, &coins, payment, within)
                    .await?
            } else {
                self.sign(wallet, &coins, payment, &[], fee(coins.len()))
                    .await?
            };
            self.submit(wallet, &built).await?;
            moved += value;
        }
        if !all.is_empty() {
            let text = format!(
                "{} keeps {} outputs with {} LGO, which cannot pay their fee",
                wallet.wallet.name,
                all.len(),
                worth(&all)
            );
            self.cluster().progress().note(&format!("note: {text}"));
            self.cluster().journal().note(text);
        }
        Ok(moved)
    }

    /// Fails if outputs of `wallet` wait for a transaction that no node has got.
    async fn refuse_prepared(&self, wallet: &WalletView) -> StepResult {
        let mut unsent = self.spent();
        for sent in self.sent() {
            unsent.give_up(&sent.id);
        }
        match wallet.read(&self.now().await?, &unsent) {
            Ok(held) if !held.is_idle() => Err(StepError::mistake(format!(
                "{} has outputs for a transaction that was prepared, and not submitted; submit it before the drain",
                wallet.wallet.name
            ))),
            _ => Ok(()),
        }
    }

    /// Gives each running node another payment of about `value`, from `wallet` to itself and all out of the same coins. Returns how many nodes accepted theirs.
    ///
    /// At most one can become final, so none counts as submitted. They are added to `built`, and the coins count as spent until these are [given up](ChainSession::give_up).
    ///
    /// # Errors
    /// No coins `within` the time, or a payment that cannot be signed.
    #[doc(hidden)]
    pub async fn spend_on_each_node(
        &self,
        wallet: &WalletView,
        value: u64,
        within: Duration,
        built: &mut Vec<TxId>,
    ) -> StepResult<usize> {
        let nodes = self.running();
        let outputs = |index: usize| [(wallet.owner.clone(), value.saturating_add(index as u64))];
        let (largest, gateway) = (outputs(nodes.len()), self.gateway(wallet)?);
        let fee = self
            .signer()?
            .fee(&gateway, Payload::Payment(&largest), 1, 0);
        let fee = fee.await?;
        let needed = |inputs| u128::from(largest[0].1) + u128::from(fee(inputs));
        let coins = self.coins(wallet, &needed, within).await?;
        let mut submissions = Vec::new();
        for (index, node) in nodes.iter().enumerate() {
            let (outputs, source) = (outputs(index), self.source(node)?);
            let payment = Payload::Payment(&outputs);
            let signed = self.sign(wallet, &coins, payment, &[], fee(coins.len()));
            let BuiltTransaction { signed, effect, .. } = signed.await?;
            built.push(effect.id);
            submissions.push(async move { until_admitted(|| source.submit(&signed)).await });
        }
        Ok(join_all(submissions).await.iter().flatten().count())
    }

    /// Signs `payload` out of `coins`, with coins of the sponsor for the fee.
    async fn sponsored(
        &self,
        terms: FeeTerms,
        wallet: &WalletView,
        coins: &[(OutputId, u64)],
        payload: Payload<'_>,
        within: Duration,
    ) -> StepResult<BuiltTransaction> {
        let (signer, gateway) = (self.signer()?, self.gateway(wallet)?);

        let changes = 1 + usize::from(worth(coins) > payload.value()?);
        let fee = signer.fee(&gateway, payload, changes, terms.headroom_epochs);
        let (fee, sponsor) = (fee.await?, self.sponsor(wallet).await?);
        let needed = |inputs| u128::from(fee(coins.len() + inputs));
        let fee_coins = self.coins(&sponsor, &needed, within).await?;
        let fee = fee(coins.len() + fee_coins.len()).saturating_sub(terms.shortfall);
        self.sign(wallet, coins, payload, &fee_coins, fee).await
    }

    async fn sign(
        &self,
        wallet: &WalletView,
        coins: &[(OutputId, u64)],
        payload: Payload<'_>,
        fee_coins: &[(OutputId, u64)],
        fee: u64,
    ) -> StepResult<BuiltTransaction> {
        let (account, gateway) = (&wallet.wallet.account, self.gateway(wallet)?);
        let built = self
            .signer()?
            .sign(account, &gateway, coins, payload, fee_coins, fee);
        let built = built.await?;
        self.state().spent.add(built.effect.clone());
        Ok(built)
    }

    /// Unspent coins of a wallet that are worth what is `needed` with that many coins, once there are enough.
    pub(super) async fn coins(
        &self,
        wallet: &WalletView,
        needed: &(dyn Fn(usize) -> u128 + Sync),
        within: Duration,
    ) -> StepResult<Coins> {
        let spent = self.spent();
        let goal = format!("{} to have {} LGO to spend", wallet.wallet.name, needed(1));
        let mut coins = None;
        let enough = |view: &ChainView| {
            let held = wallet.read(view, &spent).ok();
            coins = held.and_then(|held| {
                let available = held.available().map(|(id, value)| (id.clone(), value));
                select_coins(available, needed)
            });
            coins.is_some()
        };
        // A stale view is sufficient, because only this session spends the coins.
        let waited = self.chain().wait_for(&*goal, within, enough).await;
        waited.map_err(|error| {
            let text = error.describe_with(describe_chain);
            let error =
                StepError::inconclusive(format!("{text}\n{}", self.describe_wallet(wallet)));
            Absent::PaymentsOf(slice::from_ref(&wallet.owner)).explain(self, error)
        })?;
        Ok(coins.unwrap_or_default())
    }
}

/// The fewest coins, largest first, that are worth what is `needed` with that many; `None` if all of them are worth less.
fn select_coins(
    coins: impl IntoIterator<Item = (OutputId, u64)>,
    needed: impl Fn(usize) -> u128,
) -> Option<Coins> {
    let mut coins: Coins = coins.into_iter().collect();
    coins.sort_by(|(left_id, left), (right_id, right)| (right, left_id).cmp(&(left, right_id)));
    let mut sum = 0;
    let count = (1..=coins.len()).find(|count| {
        sum += u128::from(coins[count - 1].1);
        sum >= needed(*count)
    })?;
    coins.truncate(count);
    Some(coins)
}

fn worth(coins: &[(OutputId, u64)]) -> u128 {
    coins.iter().map(|(_, value)| u128::from(*value)).sum()
}

/// Takes the coins of the next transaction of a drain, with what they leave after the `fee` for that many.
///
/// The largest coin pays for the smallest ones. If it cannot, the large ones go alone.
fn take_batch(coins: &mut Coins, fee: impl Fn(usize) -> u64) -> Option<(Coins, u128)> {
    coins.sort_by_key(|(_, value)| Reverse(*value));
    let left = |batch: &[_]| worth(batch).saturating_sub(fee(batch.len()).into());
    let (largest, others) = coins.split_first()?;
    // Equal sizes, since a small last transaction might not pay its fee.
    let size = coins.len().div_ceil(coins.len().div_ceil(DRAINED_MAX));
    let mut batch: Coins = others
        .iter()
        .rev()
        .take(size - 1)
        .chain([largest])
        .cloned()
        .collect();
    if left(&batch) == 0 {
        batch = (1..=batch.len())
            .map(|count| &coins[..count])
            .max_by_key(|it| left(it))?
            .to_vec();
    }
    let value = Some(left(&batch)).filter(|it| *it > 0)?;
    coins.retain(|it| !batch.contains(it));
    Some((batch, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(values: &[u64], needed: u128) -> Option<Vec<u64>> {
        let coin = |(n, value): (usize, &u64)| (OutputId::from(format!("coin-{n}")), *value);
        let selected = select_coins(values.iter().enumerate().map(coin), |_| needed)?;
        Some(selected.into_iter().map(|(_, value)| value).collect())
    }

    #[test]
    fn the_fewest_coins_are_selected_and_none_if_all_are_worth_too_little() {
        assert_eq!(selected(&[1, 7, 5], 7), Some(vec![7]));
        assert_eq!(selected(&[1, 7, 5], 8), Some(vec![7, 5]));
        assert_eq!(selected(&[1, 7, 5], 13), Some(vec![7, 5, 1]));
        assert_eq!(selected(&[1, 7, 5], 14), None);
        assert_eq!(selected(&[], 0), None);
        assert_eq!(selected(&[3], 0), Some(vec![3]));
        assert_eq!(
            selected(&[u64::MAX, u64::MAX], u128::from(u64::MAX) * 2),
            Some(vec![u64::MAX; 2])
        );
    }

    #[test]
    fn each_further_coin_adds_to_the_fee() {
        let coins = || (0..4).map(|n| (OutputId::from(format!("coin-{n}")), 10));
        let count = |each| Some(select_coins(coins(), |n| 20 + each * n as u128)?.len());
        assert_eq!([0, 3, 5, 6].map(count), [Some(2), Some(3), Some(4), None]);
    }

    #[test]
    fn large_coins_of_a_drain_pay_for_small_ones_and_the_rest_stays() {
        for (large, expected, kept) in [
            (&[5_000, 4_000, 3_000][..], &[3_387, 2_387, 1_396][..], 0),
            (&[5_000], &[3_396], 334),
            (&[300, 200], &[380], 500),
            (&[110], &[], 501),
        ] {
            let values = [1; 500].iter().chain(large).enumerate();
            let mut coins: Coins = values
                .map(|(id, value)| (id.to_string().into(), *value))
                .collect();
            let batches =
                std::iter::from_fn(|| take_batch(&mut coins, |inputs| 100 + 10 * inputs as u64));
            assert_eq!(batches.map(|it| it.1).collect::<Vec<_>>(), expected);
            assert_eq!(coins.len(), kept);
        }
    }
}
