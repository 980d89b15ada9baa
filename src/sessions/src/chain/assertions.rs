//! Assertions on the observed chain: waits that pass only on fresh answers, and return them as evidence.

use std::{fmt::Write as _, slice, time::Duration};

use trellis_chain::{ChainView, Inclusion, TxId, Wallet};
use trellis_domain::{Evidence, VerdictKind};

use super::{
    ChainSession, WalletView, Witnesses, describe_chain,
    driver::Absent,
    waits::{Condition, Stall},
    wallets::observed_nodes,
    witnesses::answering,
};
use crate::{StepError, StepResult, tally::Tally};

impl ChainSession {
    /// Waits until the `witnesses` answer a poll from after this call whose view satisfies `predicate`. It gets no other views.
    ///
    /// # Errors
    /// The goal, the time, and the last view; witnesses that are down or cannot be observed; or an interruption.
    pub async fn confirm(
        &self,
        witnesses: Witnesses,
        goal: &str,
        within: Duration,
        predicate: impl FnMut(&ChainView) -> bool + Send,
    ) -> StepResult<Evidence> {
        self.confirm_unless(|_| None, witnesses, goal, within, predicate)
            .await
    }

    /// Waits as [`ChainSession::confirm`], and fails as soon as `stall` gives a reason why the goal cannot be reached.
    ///
    /// # Errors
    /// As for [`ChainSession::confirm`], and that reason.
    pub async fn confirm_unless(
        &self,
        mut stall: impl FnMut(&ChainView) -> Option<String> + Send,
        witnesses: Witnesses,
        goal: &str,
        within: Duration,
        mut predicate: impl FnMut(&ChainView) -> bool + Send,
    ) -> StepResult<Evidence> {
        self.confirm_dyn(&mut stall, &witnesses, goal, within, &mut predicate)
            .await
    }

    async fn confirm_dyn(
        &self,
        stall: Stall<'_>,
        witnesses: &Witnesses,
        goal: &str,
        within: Duration,
        predicate: Condition<'_>,
    ) -> StepResult<Evidence> {
        if *witnesses == Witnesses::All {
            self.check_all_observed()?;
        }
        let mut tally = Tally::begin();
        let mut is_reached = |view: &ChainView| {
            if !witnesses.have_answered(view) {
                return false;
            }
            tally.count(answering(view));
            predicate(view)
        };
        let reached = self.reach(stall, witnesses.needs(), goal, within, &mut is_reached);
        let last = reached.await?;
        witnesses.evidence(&tally, &last, self)
    }

    /// Checks the view of one new poll, which the `witnesses` must answer. `problem` says why the claim is not true in it.
    ///
    /// # Errors
    /// That problem, or a witness that does not answer; both with the view.
    pub async fn confirm_now(
        &self,
        witnesses: Witnesses,
        problem: impl FnOnce(&ChainView) -> Option<String> + Send,
    ) -> StepResult<Evidence> {
        let mut tally = Tally::begin();
        let view = self.waiter().interruptible(self.now()).await??;
        let problem = if witnesses.have_answered(&view) {
            problem(&view)
        } else {
            Some("the result is unknown: a node did not answer".to_owned())
        };
        if let Some(problem) = problem {
            let seen = describe_chain(&view);
            let kind = VerdictKind::of_unmet(witnesses.have_answered(&view));
            return Err(StepError::of(kind, format!("{problem}\n{seen}")));
        }
        tally.count(answering(&view));
        witnesses.evidence(&tally, &view, self)
    }

    /// Waits until `predicate` holds for all `wallets` in one view. `stall` is as for [`ChainSession::confirm_unless`].
    ///
    /// # Errors
    /// As for [`ChainSession::confirm_unless`], with the last balances.
    pub async fn confirm_wallets(
        &self,
        stall: impl FnMut(&ChainView) -> Option<String> + Send,
        goal: &str,
        within: Duration,
        wallets: &[WalletView],
        predicate: impl Fn(&Wallet) -> bool + Sync,
    ) -> StepResult<Evidence> {
        let spent = self.spent();
        let mut is_refuted = true;
        let mut wrong = Vec::new();
        let all = |view: &ChainView| {
            wrong.clear();
            let mut are_known = true;
            for wallet in wallets {
                match wallet.read(view, &spent) {
                    Ok(held) if predicate(&held) => {}
                    Ok(_) => wrong.push(wallet.owner.clone()),
                    Err(_) => are_known = false,
                }
            }
            is_refuted = !wrong.is_empty();
            !is_refuted && are_known
        };
        let waited = self.confirm_unless(stall, voters(wallets), goal, within, all);
        waited.await.map_err(|error| {
            let error = error.with_text(format!("{error}\n{}", self.describe_wallets(wallets)));
            if !is_refuted {
                return error.without_blame();
            }
            Absent::PaymentsOf(&wrong).blame(self, error)
        })
    }

    /// Waits until `predicate` holds for every transaction that was submitted so far, by `wallet` or by all. `state` is the end of "all transactions to be ..".
    ///
    /// # Errors
    /// No transaction at all, or those for which it did not hold in time.
    pub async fn confirm_transactions(
        &self,
        wallet: Option<&WalletView>,
        state: &str,
        within: Duration,
        predicate: impl Fn(&Inclusion) -> bool + Sync,
    ) -> StepResult<Evidence> {
        let name = wallet.map(|wallet| &wallet.wallet.name);
        let owner = name.map_or("the scenario".to_owned(), |name| format!("wallet {name}"));
        let sent = self.sent().into_iter();
        let sent = sent.filter(|sent| name.is_none_or(|name| sent.wallet == *name));
        let ids: Vec<TxId> = sent.map(|sent| sent.id).collect();
        if ids.is_empty() {
            return Err(StepError::inconclusive(format!(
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
        let witnesses = wallet.map_or(Witnesses::Any, |wallet| voters(slice::from_ref(wallet)));
        let error = match self.confirm(witnesses, &goal, within, all).await {
            Ok(evidence) => return Ok(evidence),
            Err(error) => error,
        };
        let mut text = format!("{error}\nnot {state}:");
        let mut missing = Vec::new();
        if let Some(seen) = self.chain().latest() {
            let view = self.for_step(&seen.snapshot);
            for id in ids.iter().filter(|id| !holds(&view, id)) {
                missing.push(*id);
                let inclusion = inclusion(&view, id);
                let inclusion = inclusion.map_or_else(|| "unknown".to_owned(), |it| it.to_string());
                write!(text, "\n  {id}: {inclusion}")?;
            }
        }
        Err(Absent::Transactions(&missing).blame(self, error.with_text(text)))
    }
}

/// The nodes whose chains count for `wallets`.
fn voters(wallets: &[WalletView]) -> Witnesses {
    if wallets.iter().any(|wallet| wallet.group.is_empty()) {
        return Witnesses::Any;
    }
    let groups = wallets.iter().flat_map(|wallet| wallet.group.clone());
    Witnesses::AnyOf(groups.collect())
}
