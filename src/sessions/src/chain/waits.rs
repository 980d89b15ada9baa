//! Waits and invariants on the observed chain.

use std::{fmt::Write as _, time::Duration};

use trellis_chain::{ChainView, Inclusion, NodeView, Reorg, TxId, Wallet};
use trellis_observation::WaitReason;

use super::{ChainSession, WalletView, describe_chain, describe_reorg, wallets::observed_nodes};
use crate::{Needs, StepError, StepResult};

impl ChainSession {
    /// Waits until a view from after this call satisfies `predicate`.
    ///
    /// # Errors
    /// The goal, the time, and the last view; a node that it `needs` and that is down; or an interruption.
    pub async fn wait_for(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        mut predicate: impl FnMut(&ChainView) -> bool + Send,
    ) -> StepResult {
        self.wait_for_dyn(needs, goal, within, &mut predicate).await
    }

    /// Not generic, so that it is compiled once instead of for each step.
    async fn wait_for_dyn(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        predicate: &mut (dyn FnMut(&ChainView) -> bool + Send),
    ) -> StepResult {
        let wait = self.chain().wait_from_now(goal, within, predicate);
        let seen = || self.last_seen();
        let waiter = self.waiter();
        let waited = waiter.watched(needs, goal, within, seen, wait).await?;
        waited.map_err(|error| StepError::new(error.describe_with(describe_chain)))?;
        Ok(())
    }

    /// Waits as [`ChainSession::wait_for`], and fails as soon as `stall` gives a reason why the goal cannot be reached.
    ///
    /// # Errors
    /// As for [`ChainSession::wait_for`], and that reason.
    pub async fn wait_unless(
        &self,
        mut stall: impl FnMut(&ChainView) -> Option<String> + Send,
        needs: Needs,
        goal: &str,
        within: Duration,
        mut predicate: impl FnMut(&ChainView) -> bool + Send,
    ) -> StepResult {
        let mut reason = None;
        self.wait_for(needs, goal, within, |view| {
            if predicate(view) {
                return true;
            }
            reason = stall(view);
            reason.is_some()
        })
        .await?;
        match reason {
            None => Ok(()),
            Some(reason) => Err(StepError::new(format!(
                "cannot wait for {goal}: {reason}\n{}",
                self.last_seen()
            ))),
        }
    }

    /// Waits until all running nodes answer one poll whose view satisfies `predicate`.
    ///
    /// # Errors
    /// As for [`ChainSession::wait_for`], and a running node that cannot be observed.
    pub async fn wait_for_all(
        &self,
        goal: &str,
        within: Duration,
        mut predicate: impl FnMut(&ChainView) -> bool + Send,
    ) -> StepResult {
        self.check_all_observed()?;
        let all = |view: &ChainView| all_answer(view) && predicate(view);
        self.wait_for(Needs::AnyNode, goal, within, all).await
    }

    /// Checks `within` the time that `breach` never holds. Views can be incomplete, so there is a last one, which all nodes must answer and for which `is_known` must hold.
    ///
    /// # Errors
    /// A breach, or a last view that is incomplete.
    pub async fn must_not_happen(
        &self,
        invariant: &str,
        within: Duration,
        is_known: impl Fn(&ChainView) -> bool + Sync,
        mut breach: impl FnMut(&ChainView) -> bool + Send,
    ) -> StepResult {
        self.check_all_observed()?;
        let wait = self.chain().wait_from_now(invariant, within, &mut breach);
        let seen = || self.last_seen();
        let waiter = self.waiter();
        let waited = waiter.watched(Needs::Nothing, invariant, within, seen, wait);
        let broken = match waited.await? {
            Ok(seen) => Some(seen.snapshot.clone()),
            Err(error) if error.reason == WaitReason::Timeout => {
                let last = waiter.interruptible(self.now()).await??;
                if !all_answer(&last) || !is_known(&last) {
                    return Err(StepError::new(format!(
                        "cannot check {invariant}: not all nodes answered\n{}",
                        self.last_seen()
                    )));
                }
                breach(&last).then_some(last)
            }
            Err(error) => return Err(StepError::new(error.describe_with(describe_chain))),
        };
        match broken {
            None => Ok(()),
            Some(view) => Err(StepError::new(format!(
                "{invariant} did not last\n{}",
                describe_chain(&view)
            ))),
        }
    }

    /// Waits for a reorg that satisfies `predicate`; earlier ones count.
    ///
    /// # Errors
    /// The goal, the time, and the deepest reorg.
    pub async fn wait_for_reorg(
        &self,
        goal: &str,
        within: Duration,
        predicate: impl Fn(&Reorg) -> bool + Sync,
    ) -> StepResult<Reorg> {
        let wait = tokio::time::timeout(within, self.reorg(predicate));
        let seen = || self.last_seen();
        let waiter = self.waiter();
        let waited = waiter.watched(Needs::AnyNode, goal, within, seen, wait);
        if let Ok(reorg) = waited.await? {
            return reorg.ok_or_else(|| StepError::new("the observation of the chain has ended"));
        }
        let deepest = match self.deepest_reorg() {
            Some(deepest) => format!("the deepest reorg: {}", describe_reorg(&deepest)),
            None => "there was no reorg".to_owned(),
        };
        Err(StepError::new(format!(
            "waited {within:?} for {goal}; {deepest}\n{}",
            self.last_seen()
        )))
    }

    /// Waits until `predicate` holds for all `wallets` in one view. `stall` is as for [`ChainSession::wait_unless`].
    ///
    /// # Errors
    /// As for [`ChainSession::wait_unless`], with the last balances.
    pub async fn wait_for_wallets(
        &self,
        stall: impl FnMut(&ChainView) -> Option<String> + Send,
        goal: &str,
        within: Duration,
        wallets: &[WalletView],
        predicate: impl Fn(&Wallet) -> bool + Sync,
    ) -> StepResult {
        let spent = self.spent();
        let all = |view: &ChainView| {
            let holds = |wallet: &WalletView| {
                let held = wallet.read(view, &spent);
                held.is_ok_and(|held| predicate(&held))
            };
            wallets.iter().all(holds)
        };
        let waited = self.wait_unless(stall, Needs::AnyNode, goal, within, all);
        waited
            .await
            .map_err(|error| StepError::new(format!("{error}\n{}", self.describe_wallets(wallets))))
    }

    /// Waits until `predicate` holds for every transaction that was submitted so far, by `wallet` or by all. `state` is the end of "all transactions to be ..".
    ///
    /// # Errors
    /// No transaction at all, or those for which it did not hold in time.
    pub async fn wait_for_transactions(
        &self,
        wallet: Option<&WalletView>,
        state: &str,
        within: Duration,
        predicate: impl Fn(&Inclusion) -> bool + Sync,
    ) -> StepResult {
        let name = wallet.map(|wallet| &wallet.wallet.name);
        let owner = name.map_or_else(
            || "the scenario".to_owned(),
            |name| format!("wallet {name}"),
        );
        let sent = self.sent().into_iter();
        let sent = sent.filter(|sent| name.is_none_or(|name| sent.wallet == *name));
        let ids: Vec<TxId> = sent.map(|sent| sent.id).collect();
        if ids.is_empty() {
            return Err(StepError::new(format!(
                "{owner} has submitted no transaction that could be {state}"
            )));
        }
        let inclusion = |view: &ChainView, id: &TxId| match wallet {
            Some(wallet) => wallet.inclusion(view, id),
            None => view.inclusion(id, &observed_nodes(view)),
        };
        let holds =
            |view: &ChainView, id: &TxId| inclusion(view, id).is_some_and(|it| predicate(&it));
        let goal = format!("all {} transactions of {owner} to be {state}", ids.len());
        let all = |view: &ChainView| ids.iter().all(|id| holds(view, id));
        let Err(error) = self.wait_for(Needs::AnyNode, &goal, within, all).await else {
            return Ok(());
        };
        let mut text = format!("{error}\nnot {state}:");
        if let Some(seen) = self.chain().latest() {
            for id in ids.iter().filter(|id| !holds(&seen.snapshot, id)) {
                let inclusion = inclusion(&seen.snapshot, id);
                let inclusion = inclusion.map_or_else(|| "unknown".to_owned(), |it| it.to_string());
                write!(text, "\n  {id}: {inclusion}")?;
            }
        }
        Err(StepError::new(text))
    }
}

/// Whether there are nodes, and all of them answered in this view.
pub fn all_answer(view: &ChainView) -> bool {
    let mut observed = view.nodes.values().filter(|node| node.observed);
    observed.clone().next().is_some() && observed.all(NodeView::is_running)
}
