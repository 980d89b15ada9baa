//! Decides whether missing payments count against the nodes, and missing forgeries for them.
//!
//! A correct node may accept a badly signed transaction and drop it later. Only a block shows that a driver can sign.

use std::sync::Arc;

use trellis_chain::{ChainView, TxId};
use trellis_domain::VerdictKind;

use super::{SigningAudit, audit::Absent};
use crate::{
    Needs, StepError, StepResult,
    chain::{ChainSession, search::Reception},
    error::fail_in_background,
};

impl SigningAudit {
    /// Checks the blocks of `session` from now on.
    pub fn attach(self: &Arc<Self>, session: &ChainSession) {
        let cluster = session.cluster();
        self.journal.get_or_init(|| cluster.journal().clone());
        session.state().audit = Some(Arc::clone(self));
        let audit = Arc::clone(self);
        let mut snapshots = session.chain().snapshots();
        cluster.tasks().spawn_to_end("chain driver", async move {
            while let Some(seen) = snapshots.changed().await {
                if let Err(error) = audit.check_blocks(&seen.snapshot) {
                    audit.fail(error);
                    return;
                }
            }
        });
    }
}

impl Absent<'_> {
    /// Makes a violation inconclusive if the chain driver may have caused it.
    pub fn blame(self, chain: &ChainSession, error: StepError) -> StepError {
        let failures = chain.cluster().journal().failures();
        // A fork or a crash ends a wait too.
        let has_other_cause = failures
            .iter()
            .any(|(kind, _)| *kind == VerdictKind::Violation);
        if has_other_cause || !error.is_violation() {
            return error;
        }
        self.explain(chain, error)
    }

    /// Puts the doubt about that driver before `error`, if there is any.
    pub(in crate::chain) fn explain(self, chain: &ChainSession, error: StepError) -> StepError {
        let Some(audit) = chain.state().audit.clone() else {
            return error;
        };
        // The task of the audit may not have seen the last view yet.
        if let Some(seen) = chain.chain().latest()
            && let Err(wrong) = audit.check_blocks(&seen.snapshot)
        {
            fail_in_background(chain.cluster().journal(), &wrong);
            return wrong;
        }
        if !audit.may_explain(self) {
            return error;
        }
        StepError::inconclusive(format!(
            "no transaction of the chain driver has been seen in a block, so its signatures or fees may be invalid; \
             look for the reason in the log of the node, or wait for one payment to be included earlier in the scenario\n{error}"
        ))
    }
}

/// Checks that the driver that has made the transaction `id`, if any, can make one that nodes take.
///
/// # Errors
/// A payment that a node refuses, or that gets into no block.
pub(in crate::chain) async fn confirm_signing(
    chain: &ChainSession,
    id: &TxId,
    reception: Reception,
) -> StepResult {
    let audit = chain.state().audit.clone();
    let Some(audit) = audit.filter(|it| it.has_made(id) && !it.is_proven()) else {
        return Ok(());
    };
    let proof = async {
        // The bytes of a transaction that a node has built are not known.
        if chain.sent().iter().all(|it| it.signed.is_empty()) {
            pay_to_itself(chain).await?;
        }
        // Nodes that did not take `id`, but took a payment, have told the two apart.
        if reception != Reception::Accepted {
            return Ok(());
        }
        // The chain may also make blocks by itself, so only the wait decides.
        drop(mine_last_payment(chain).await);
        let mut checked = Ok(());
        let is_over = |view: &ChainView| {
            checked = audit.check_blocks(view);
            checked.is_err() || audit.is_proven()
        };
        let goal = "a payment of the chain driver to be in a block";
        chain
            .wait_for(Needs::AnyNode, goal, chain.included_within(), is_over)
            .await?;
        checked
    };
    let context = "the chain driver has not shown that it can sign a valid payment";
    proof
        .await
        .map_err(|error: StepError| error.within(context).without_blame())
}

/// Mines a block on the node that took the last payment, if that node can, and is not borrowed.
async fn mine_last_payment(chain: &ChainSession) -> StepResult {
    let deployment = chain.deployment();
    let Some(last) = chain.sent().pop().filter(|_| deployment.mines_on_request()) else {
        return Ok(());
    };
    let node = chain.gateway(&chain.wallet(&last.wallet).await?)?;
    if node.is_managed() {
        let owner = chain.miner(node.name()).await?;
        deployment.mine(&node, 1, &owner).await?;
    }
    Ok(())
}

/// Submits a payment in which the first wallet with coins pays only the fee.
async fn pay_to_itself(chain: &ChainSession) -> StepResult {
    let view = chain.now().await?;
    // The owner of a funding wallet may be known only to its node, which may be down.
    for is_named in [true, false] {
        for wallet in chain.wallets(is_named, !is_named).await? {
            let held = wallet.read(&view, &chain.spent());
            // No step has asked for this payment, so it must not change a borrowed node.
            let is_own = chain.gateway(&wallet).is_ok_and(|it| it.is_managed());
            if is_own && held.is_ok_and(|it| it.available_balance() > 0) {
                return chain.pay(&wallet, &[], chain.included_within()).await;
            }
        }
    }
    Err(StepError::inconclusive(
        "no wallet has a coin for one on a running node that Trellis has started; wait for a payment to be included earlier in the scenario",
    ))
}
