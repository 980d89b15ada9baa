//! Decides whether missing payments count against the nodes.
//!
//! A correct node may accept a badly signed transaction and drop it later. Only a block shows that a program can sign.

use trellis_chain::{Owner, TxId};
use trellis_domain::VerdictKind;

use crate::{StepError, chain::ChainSession, error::fail_in_background};

/// The transactions on whose absence a failure rests.
#[derive(Clone, Copy)]
pub enum Absent<'a> {
    /// Those with these ids.
    Transactions(&'a [TxId]),
    /// Those that would change the balances of these owners.
    PaymentsOf(&'a [Owner]),
    /// Any that the wallets have sent.
    Payments,
}

impl Absent<'_> {
    /// Makes a violation inconclusive if the program of `[chain_driver]` may have caused it.
    pub fn blame(self, chain: &ChainSession, error: StepError) -> StepError {
        let failures = chain.cluster().journal().failures();
        // A fork or a crash ends a wait too.
        let has_other_cause = failures
            .iter()
            .any(|(kind, _)| *kind == VerdictKind::Violation);
        if has_other_cause || error.kind() != Some(VerdictKind::Violation) {
            return error;
        }
        self.explain(chain, error)
    }

    /// Puts the doubt about that program before `error`, if there is any.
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
