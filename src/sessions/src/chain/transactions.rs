//! Transactions: selects coins of a wallet, signs, submits, and records the submitted transactions.

use std::{fmt::Write as _, time::Duration};

use trellis_chain::{ChainView, Inclusion, OutputId, Owner, Submitted, TxId};
use trellis_domain::NodeHandle;

use super::{
    AccountRef, BuiltTransaction, ChainSession, NamedWallet, WalletView, describe_chain,
    wallets::observed_nodes,
};
use crate::{StepError, StepResult};

/// Unspent outputs with their values.
type Coins = Vec<(OutputId, u64)>;

/// The content of a transaction.
#[derive(Debug, Clone, Copy)]
pub enum Payload<'a> {
    /// It pays these outputs.
    Payment(&'a [(Owner, u64)]),
    /// It writes these bytes into the chain.
    Inscription(&'a [u8]),
}

/// A submitted transaction.
#[derive(Debug, Clone)]
pub struct SentTransaction {
    /// Its id.
    pub id: TxId,
    /// The signed bytes, in the form that nodes take.
    pub signed: String,
    /// The name of the wallet that submitted it.
    pub wallet: String,
    /// Its fee.
    pub fee: u64,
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
            .ok_or_else(|| StepError::new("the sum of the outputs does not fit in 64 bits"))
    }

    /// The number of outputs and of inscribed bytes.
    fn size(&self) -> (usize, usize) {
        match self {
            Self::Payment(outputs) => (outputs.len(), 0),
            Self::Inscription(bytes) => (0, bytes.len()),
        }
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
        let selecting = self.selecting().await;
        let signer = self.signer()?;
        let (outputs, bytes) = payload.size();
        let fee = u128::from(signer.fee_max(outputs, bytes));
        let value = payload.value()?;
        let (coins, fee_coins) = if self.options().sponsor.is_some() {
            let sponsor = self.sponsor(wallet).await?;
            // An inscription needs no coin of its own then.
            let coins = match value {
                0 => Coins::new(),
                value => self.coins(wallet, value, within).await?,
            };
            (coins, self.coins(&sponsor, fee, within).await?)
        } else {
            let coins = self.coins(wallet, value + fee, within).await?;
            (coins, Coins::new())
        };
        let gateway = self.gateway(wallet)?;
        let account = &wallet.wallet.account;
        let built = match payload {
            Payload::Payment(outputs) => signer.pay(account, &gateway, &coins, outputs, &fee_coins),
            Payload::Inscription(bytes) => {
                signer.inscribe(account, &gateway, &coins, bytes.to_vec(), &fee_coins)
            }
        };
        let built = built.await?;
        self.state().spent.add(built.effect.clone());
        drop(selecting);
        Ok(built)
    }

    /// Submits a transaction of `wallet` through its home node, or another one of its group if that is down.
    ///
    /// # Errors
    /// A node that does not accept it.
    pub async fn submit(&self, wallet: &WalletView, built: &BuiltTransaction) -> StepResult {
        let node = self.gateway(wallet)?;
        let name = &wallet.wallet.name;
        let Err(error) = self.source(&node)?.submit(&built.signed).await else {
            self.record_sent(name, built);
            return Ok(());
        };
        // Without an answer the node may have accepted it, and its coins would be spent twice.
        if error.is_answer() {
            self.state().spent.give_up(&built.effect.id);
        }
        let context = format!("{} did not accept a transaction of {name}", node.name());
        Err(StepError::from(error).within(context))
    }

    /// Builds and submits a payment.
    ///
    /// # Errors
    /// As for [`ChainSession::build`] and [`ChainSession::submit`].
    pub async fn pay(
        &self,
        wallet: &WalletView,
        outputs: &[(Owner, u64)],
        within: Duration,
    ) -> StepResult {
        let payment = Payload::Payment(outputs);
        let built = self.build(wallet, payment, within).await?;
        self.submit(wallet, &built).await
    }

    /// Remembers that the wallet of this name submitted a transaction.
    pub fn record_sent(&self, wallet: &str, built: &BuiltTransaction) {
        self.state().sent.push(SentTransaction {
            id: built.effect.id,
            signed: built.signed.clone(),
            wallet: wallet.to_owned(),
            fee: built.fee,
        });
    }

    /// Resubmits transactions that no running node has. A node loses its mempool when it restarts.
    ///
    /// # Errors
    /// The poll timed out.
    pub async fn resubmit(&self) -> StepResult {
        let view = self.now().await?;
        let nodes = observed_nodes(&view);
        let is_lost = |sent: &SentTransaction| {
            let inclusion = view.inclusion(&sent.id, &nodes);
            matches!(inclusion, Some(Inclusion::Unseen))
        };
        let Some(node) = self.cluster().running().into_iter().next() else {
            return Ok(());
        };
        let source = self.source(&node)?;
        let lost: Vec<SentTransaction> = self.sent().into_iter().filter(is_lost).collect();
        for sent in lost {
            // The caller's wait reports a transaction that stays missing.
            let _ = source.submit(&sent.signed).await;
        }
        Ok(())
    }

    /// Makes the outputs available again that the pending transactions of `wallet` spend. Those that are in no block are no longer awaited.
    ///
    /// # Errors
    /// The poll timed out.
    pub async fn clear_encumbrances(&self, wallet: &WalletView) -> StepResult {
        let view = self.now().await?;
        let is_pending = |sent: &mut SentTransaction| {
            let inclusion = wallet.inclusion(&view, &sent.id);
            sent.wallet == wallet.wallet.name && !inclusion.is_some_and(|it| it.is_included())
        };
        let state = &mut *self.state();
        for sent in state.sent.extract_if(.., is_pending) {
            state.spent.give_up(&sent.id);
        }
        Ok(())
    }

    /// All submitted transactions, in that order.
    pub fn sent(&self) -> Vec<SentTransaction> {
        self.state().sent.clone()
    }

    /// The transactions whose inputs count as spent before they are in a block.
    pub fn spent(&self) -> Submitted {
        self.state().spent.clone()
    }

    /// The account that pays fees, read from the chain of the group of `payer`.
    ///
    /// # Errors
    /// The home node does not return the owner.
    pub async fn sponsor(&self, payer: &WalletView) -> StepResult<WalletView> {
        self.open(NamedWallet {
            name: "the sponsor".to_owned(),
            account: AccountRef::Sponsor,
            home: payer.wallet.home.clone(),
        })
        .await
    }

    /// The node through which `wallet` submits.
    ///
    /// # Errors
    /// No running node in its group.
    pub fn gateway(&self, wallet: &WalletView) -> StepResult<NodeHandle> {
        let home = self.cluster().node(&wallet.wallet.home)?;
        if home.state.is_running() {
            return Ok(home);
        }
        let running = self.cluster().running().into_iter();
        let mut group =
            running.filter(|node| wallet.group.is_empty() || wallet.group.contains(node.name()));
        group.next().ok_or_else(|| {
            StepError::new(format!(
                "{} cannot submit transactions: {} is {}, and no other node of its group is running",
                wallet.wallet.name,
                home.name(),
                home.state
            ))
        })
    }

    /// Unspent coins of a wallet that are worth `needed`, once there are enough.
    async fn coins(
        &self,
        wallet: &WalletView,
        needed: u128,
        within: Duration,
    ) -> StepResult<Coins> {
        let spent = self.spent();
        let goal = format!("{} to have {needed} LGO to spend", wallet.wallet.name);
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
            StepError::new(format!("{text}\n{}", self.describe_wallet(wallet)))
        })?;
        Ok(coins.unwrap_or_default())
    }

    /// The balance of a wallet in the last view, as text.
    pub fn describe_wallet(&self, wallet: &WalletView) -> String {
        match self.chain().latest() {
            Some(seen) => wallet.describe(&self.with_unpolled(&seen.snapshot), &self.spent()),
            None => "the chain was not observed yet".to_owned(),
        }
    }

    /// One line for each wallet.
    pub fn describe_wallets(&self, wallets: &[WalletView]) -> String {
        let mut text = String::from("wallets:");
        for wallet in wallets {
            let line = self.describe_wallet(wallet);
            write!(text, "\n  {line}").expect("a String takes any text");
        }
        text
    }
}

/// The fewest coins, largest first, that are worth `needed`; `None` if all of them are worth less.
fn select_coins(coins: impl IntoIterator<Item = (OutputId, u64)>, needed: u128) -> Option<Coins> {
    let mut coins: Coins = coins.into_iter().collect();
    coins.sort_by(|(left_id, left), (right_id, right)| {
        right.cmp(left).then_with(|| left_id.cmp(right_id))
    });
    let mut sum = 0;
    let mut selected = Vec::new();
    for (id, value) in coins {
        if sum >= needed && !selected.is_empty() {
            break;
        }
        sum += u128::from(value);
        selected.push((id, value));
    }
    (sum >= needed && !selected.is_empty()).then_some(selected)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(values: &[u64], needed: u128) -> Option<Vec<u64>> {
        let coin = |(n, value): (usize, &u64)| (OutputId::from(format!("coin-{n}")), *value);
        let selected = select_coins(values.iter().enumerate().map(coin), needed)?;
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
}
