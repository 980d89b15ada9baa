//! Waits on the observed chain that return no evidence. Assertions use the `confirm` methods.

use std::time::Duration;

use trellis_chain::{ChainView, Inclusion, Reorg, Wallet};
use trellis_clock::timeout;
use trellis_domain::VerdictKind;
use trellis_observation::{WaitError, WaitReason};

use super::{ChainSession, WalletView, Witnesses, describe_chain, describe_reorg};
use crate::{Needs, StepError, StepResult};

/// In one poll, a head may just be too new. After this many in a row, Trellis is too slow.
const BEHIND_MIN: usize = 3;

/// A condition on a view. Not generic, so that each wait is compiled once instead of for each step.
pub(super) type Condition<'a> = &'a mut (dyn FnMut(&ChainView) -> bool + Send);
/// Gives the reason why a goal cannot be reached.
pub(super) type Stall<'a> = &'a mut (dyn FnMut(&ChainView) -> Option<String> + Send);

impl ChainSession {
    /// Waits until a view from after this call satisfies `predicate`, which also gets views without answers.
    ///
    /// # Errors
    /// The goal, the time, and the last view; a node that it `needs` and that is down; or an interruption.
    pub async fn wait_for(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        predicate: impl FnMut(&ChainView) -> bool + Send,
    ) -> StepResult {
        self.wait_unless(|_| None, needs, goal, within, predicate)
            .await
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
        let reached = self.reach(&mut stall, needs, goal, within, &mut predicate);
        reached.await.map(drop)
    }

    /// [`ChainSession::confirm`] with [`Witnesses::All`], without the evidence.
    ///
    /// # Errors
    /// As for that method.
    pub async fn wait_for_all(
        &self,
        goal: &str,
        within: Duration,
        predicate: impl FnMut(&ChainView) -> bool + Send,
    ) -> StepResult {
        let confirmed = self.confirm(Witnesses::All, goal, within, predicate);
        confirmed.await.map(drop)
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
        let wait = timeout(within, self.reorg(predicate));
        let seen = || self.last_seen();
        let waiter = self.waiter();
        let waited = waiter.watched(Needs::AnyNode, goal, within, seen, wait);
        if let Ok(reorg) = waited.await? {
            return reorg
                .ok_or_else(|| StepError::environment("the observation of the chain has ended"));
        }
        let deepest = match self.deepest_reorg() {
            Some(deepest) => format!("the deepest reorg: {}", describe_reorg(&deepest)),
            None => "there was no reorg".to_owned(),
        };
        let last = self.chain().latest();
        let is_watched = last.is_some_and(|it| self.has_answers(&Needs::AnyNode, &it.snapshot));
        Err(StepError::of(
            VerdictKind::of_unmet(is_watched),
            format!(
                "waited {within:?} for {goal}; {deepest}\n{}",
                self.last_seen(),
                within = readable::rounded(within)
            ),
        ))
    }

    /// [`ChainSession::confirm_wallets`] without the evidence.
    ///
    /// # Errors
    /// As for that method.
    pub async fn wait_for_wallets(
        &self,
        stall: impl FnMut(&ChainView) -> Option<String> + Send,
        goal: &str,
        within: Duration,
        wallets: &[WalletView],
        predicate: impl Fn(&Wallet) -> bool + Sync,
    ) -> StepResult {
        let confirmed = self.confirm_wallets(stall, goal, within, wallets, predicate);
        confirmed.await.map(drop)
    }

    /// [`ChainSession::confirm_transactions`] without the evidence.
    ///
    /// # Errors
    /// As for that method.
    pub async fn wait_for_transactions(
        &self,
        wallet: Option<&WalletView>,
        state: &str,
        within: Duration,
        predicate: impl Fn(&Inclusion) -> bool + Sync,
    ) -> StepResult {
        let confirmed = self.confirm_transactions(wallet, state, within, predicate);
        confirmed.await.map(drop)
    }

    /// The first view from after this call in which the goal `is_reached`.
    pub(super) async fn reach(
        &self,
        stall: Stall<'_>,
        needs: Needs,
        goal: &str,
        within: Duration,
        is_reached: Condition<'_>,
    ) -> StepResult<ChainView> {
        let mut reason = None;
        let mut was_polled = false;
        let mut polls_behind = 0;
        let mut is_over = |view: &ChainView| {
            was_polled = true;
            polls_behind = if is_behind_nodes(view) {
                polls_behind + 1
            } else {
                0
            };
            if is_reached(view) {
                return true;
            }
            reason = stall(view);
            reason.is_some()
        };
        let ended = self
            .follow(needs.clone(), goal, within, &mut is_over)
            .await?;
        let is_complete = |view: &ChainView| self.has_answers(&needs, view);
        let error = match (ended, reason) {
            (Ok(view), None) => return Ok(view),
            (Ok(view), Some(reason)) => {
                let seen = describe_chain(&view);
                let kind = VerdictKind::of_unmet(is_complete(&view));
                StepError::of(kind, format!("cannot wait for {goal}: {reason}\n{seen}"))
            }
            // A silent node delays the poll, and the view from before would show it as healthy.
            (Err(error), _) if error.reason == WaitReason::Timeout && !was_polled => {
                let next = self.waiter().interruptible(self.now()).await?;
                let seen = next.map_or_else(|error| error.to_string(), |it| describe_chain(&it));
                StepError::inconclusive(format!(
                    "waited {within:?} for {goal}; no poll ended in that time; the next one: {seen}",
                    within = readable::rounded(within)
                ))
            }
            (Err(error), _)
                if error.reason == WaitReason::Timeout && polls_behind >= BEHIND_MIN =>
            {
                StepError::inconclusive(format!(
                    "Trellis has not kept up with the blocks of the nodes; a [chain] table with `at_height` lets it fetch many at a time\n{}",
                    self.describe_failure(&error)
                ))
            }
            (Err(error), _) => {
                let describe = |view: &_| describe_chain(&self.with_unpolled(view));
                StepError::of_wait(&error, describe, is_complete)
            }
        };
        Err(error)
    }

    /// Whether the nodes that a wait `needs` have answered in `view`.
    fn has_answers(&self, needs: &Needs, view: &ChainView) -> bool {
        let view = self.with_unpolled(view);
        let asked = view.nodes.values().filter(|it| it.observed);
        needs.have_answered(self.cluster(), asked.map(|it| (&*it.name, it.is_running())))
    }

    /// Passes each view from after this call to `is_over`, and returns the one that ends the wait. The inner error is that of the observation.
    pub(super) async fn follow(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        is_over: Condition<'_>,
    ) -> StepResult<Result<ChainView, WaitError<ChainView>>> {
        let mut last = None;
        let wait = self.chain().wait_from_now(goal, within, |view| {
            is_over(last.insert(self.for_step(view)))
        });
        let seen = || self.last_seen();
        let waiter = self.waiter();
        let waited = waiter.watched(needs, goal, within, seen, wait).await?;
        Ok(waited.map(|_| last.expect("a view has ended the wait")))
    }

    pub(super) fn describe_failure(&self, error: &WaitError<ChainView>) -> String {
        error.describe_with(|view| describe_chain(&self.with_unpolled(view)))
    }
}

/// Whether a node serves blocks above all that Trellis has fetched.
fn is_behind_nodes(view: &ChainView) -> bool {
    let fetched = view.best_head().map_or(0, |it| it.height);
    view.running().any(|node| {
        node.current_tip().is_none()
            && node.reported.as_ref().is_some_and(|it| it.height > fetched)
            && view.fetch_failure(&node.name).is_none()
            && view.other_genesis(node).is_none()
    })
}

impl ChainSession {
    /// How long so many `blocks` may take at the pace of the chain; at least `least`.
    pub fn blocks_within(&self, blocks: u32, least: Duration) -> Duration {
        // Nodes that do not run take their share of the blocks with them.
        let slowdown = self
            .options()
            .nodes
            .len()
            .div_ceil(self.running().len().max(1));
        let slowdown = u32::try_from(slowdown.max(1)).unwrap_or(u32::MAX);
        self.pace().map_or(least, |it| {
            it.limit(blocks).saturating_mul(slowdown).max(least)
        })
    }

    /// The number of blocks on top of a final one; 0 if the chain does not state its pace.
    pub fn final_depth(&self) -> u32 {
        self.pace().map_or(0, |it| it.final_depth)
    }

    /// How long a submitted transaction may take to get into a block, also on a chain that has yet to begin.
    pub fn included_within(&self) -> Duration {
        let best = self.chain().latest().and_then(|it| it.snapshot.best_head());
        let has_blocks = best.is_some_and(|it| it.height > 0);
        let delays = [self.options().begins_in, self.options().prolonged_bootstrap];
        let delays = delays.into_iter().flatten().filter(|_| !has_blocks);
        let one_block = self.blocks_within(1, Duration::from_mins(1));
        delays.fold(one_block, Duration::saturating_add)
    }
}
