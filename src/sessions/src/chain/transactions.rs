//! Transactions: submits them, and records the submitted ones.

use std::time::Duration;

use trellis_chain::{Inclusion, Owner, Submitted, TxId};
use trellis_domain::NodeHandle;

use super::{
    AccountRef, BuiltTransaction, ChainSession, NamedWallet, WalletView,
    resending::{is_shed, until_admitted},
    sent::{Payload, SentTransaction},
    wallets::observed_nodes,
};
use crate::{StepError, StepResult};

impl ChainSession {
    /// Submits a transaction of `wallet` through its home node, or another one of its group if that is down.
    /// A node that limits the rate gets it again after its pause.
    ///
    /// # Errors
    /// A node that does not accept it.
    pub async fn submit(&self, wallet: &WalletView, built: &BuiltTransaction) -> StepResult {
        let node = self.gateway(wallet)?;
        let name = &wallet.wallet.name;
        let source = self.source(&node)?;
        let Err(error) = until_admitted(|| source.submit(&built.signed)).await else {
            self.record_sent(name, built);
            return Ok(());
        };
        // Without an answer the node may have accepted it, and its coins would be spent twice.
        if error.is_answer() || is_shed(&error) {
            self.give_up(&built.effect.id);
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

    /// Changes the transactions whose inputs count as [spent](ChainSession::spent).
    pub fn update_spent(&self, change: impl FnOnce(&mut Submitted)) {
        change(&mut self.state().spent);
    }

    /// Resubmits transactions that no running node has. A node loses its mempool when it restarts. One that was ever final is left out, since that would hide its loss.
    ///
    /// # Errors
    /// The poll timed out.
    pub async fn resubmit(&self) -> StepResult {
        let view = self.now().await?;
        let nodes = observed_nodes(&view);
        let is_lost = |sent: &SentTransaction| {
            let inclusion = view.inclusion(&sent.id, &nodes);
            // The bytes of a transaction that a node has built are not known.
            matches!(inclusion, Some(Inclusion::Unseen))
                && !sent.signed.is_empty()
                && !view.was_final(&sent.id)
        };
        let Some(node) = self.running().into_iter().next() else {
            return Ok(());
        };
        let source = self.source(&node)?;
        let lost: Vec<SentTransaction> = self.sent().into_iter().filter(is_lost).collect();
        for sent in lost {
            // The caller's wait reports a transaction that stays missing.
            let answer = until_admitted(|| source.submit(&sent.signed)).await;
            if answer.is_err_and(|error| is_shed(&error)) {
                break;
            }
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

    /// Makes the inputs of a built transaction available again.
    pub fn give_up(&self, transaction: &TxId) {
        self.state().spent.give_up(transaction);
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
        let running = self.running().into_iter();
        let mut group =
            running.filter(|node| wallet.group.is_empty() || wallet.group.contains(node.name()));
        group.next().ok_or_else(|| {
            StepError::inconclusive(format!(
                "{} cannot submit transactions: {} is {}, and no other node of its group is running",
                wallet.wallet.name,
                home.name(),
                home.state
            ))
        })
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
        let line = |wallet| format!("\n  {}", self.describe_wallet(wallet));
        format!("wallets:{}", wallets.iter().map(line).collect::<String>())
    }
}
