//! Compares what a driver was asked to sign with what the nodes show.
//!
//! Trellis cannot read a signed transaction. With a wrong id or a wrong amount in it, a correct node would seem to lose payments.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    hash::{BuildHasher as _, RandomState},
    sync::OnceLock,
};

use parking_lot::Mutex;
use trellis_chain::{BlockId, ChainView, Output, OutputId, Owner, Transaction, TxId};
use trellis_runtime::Journal;

use crate::{StepError, StepResult, chain::BuiltTransaction, error::fail_in_background};

/// The transactions of a driver that may not fit the nodes: a program, or code that was written for another release.
#[derive(Default)]
pub struct SigningAudit {
    known: Mutex<Known>,
    pub(super) journal: OnceLock<Journal>,
    reported: OnceLock<()>,
}

#[derive(Default)]
struct Known {
    asked: HashMap<TxId, Transaction>,
    by_input: HashMap<OutputId, Vec<TxId>>,
    /// By a hash of the signed form, which can be large.
    by_text: HashMap<u64, TxId>,
    hasher: RandomState,
    checked: HashSet<BlockId>,
    /// The transactions that are not forgeries, and the owners whose balances they change.
    payments: HashSet<TxId>,
    parties: HashSet<Owner>,
    /// Whether a block has shown one of those payments.
    is_proven: bool,
}

impl SigningAudit {
    /// Also fails the scenario, since a workload would count `error` as a payment that a node has failed.
    pub(super) fn fail(&self, error: StepError) -> StepError {
        if let Some(journal) = self.journal.get() {
            self.reported
                .get_or_init(|| fail_in_background(journal, &error));
        }
        error
    }

    /// Remembers a transaction.
    ///
    /// # Errors
    /// An id that belongs to another one.
    pub fn add(&self, built: &BuiltTransaction) -> StepResult {
        let known = &mut *self.known.lock();
        let asked = &built.effect;
        if let Some(earlier) = known.asked.get(&asked.id)
            && difference(earlier, asked).is_some()
        {
            return Err(self.fail(StepError::mistake(format!(
                "the chain driver gave two different transactions the id {}",
                asked.id
            ))));
        }
        known
            .by_text
            .insert(known.hasher.hash_one(&built.signed), asked.id);
        for input in &asked.inputs {
            known
                .by_input
                .entry(input.clone())
                .or_default()
                .push(asked.id);
        }
        known.asked.insert(asked.id, asked.clone());
        Ok(())
    }

    /// As [`SigningAudit::add`], for a transaction of `payers` that is meant to be valid.
    ///
    /// # Errors
    /// The same.
    pub fn add_payment(&self, built: &BuiltTransaction, payers: Vec<Owner>) -> StepResult {
        self.add(built)?;
        let mut known = self.known.lock();
        known.payments.insert(built.effect.id);
        let payees = built.effect.outputs.iter().map(|it| it.owner.clone());
        known.parties.extend(payees.chain(payers));
        Ok(())
    }

    /// Whether the driver has given a transaction this `id`.
    pub(super) fn has_made(&self, id: &TxId) -> bool {
        self.known.lock().asked.contains_key(id)
    }

    /// Whether a block has shown a payment of the driver.
    pub(super) fn is_proven(&self) -> bool {
        self.known.lock().is_proven
    }

    /// Whether invalid signatures could explain all that is `absent`.
    pub(super) fn may_explain(&self, absent: Absent<'_>) -> bool {
        let known = self.known.lock();
        if known.is_proven || known.payments.is_empty() {
            return false;
        }
        match absent {
            Absent::Transactions(ids) => ids.iter().all(|id| known.payments.contains(id)),
            Absent::PaymentsOf(owners) => owners.iter().all(|it| known.parties.contains(it)),
            Absent::Payments => true,
        }
    }

    /// Checks the id with which a node has accepted the `signed` transaction.
    pub(super) fn check_id(&self, signed: &str, of_node: TxId) -> StepResult {
        let known = self.known.lock();
        match known.by_text.get(&known.hasher.hash_one(signed)) {
            Some(of_driver) if *of_driver != of_node => Err(wrong_id(*of_driver, of_node)),
            _ => Ok(()),
        }
    }

    /// Checks the blocks that are new in `view`.
    pub(super) fn check_blocks(&self, view: &ChainView) -> StepResult {
        let mut known = self.known.lock();
        for node in view.nodes.values() {
            let mut next = node.head.map(|head| head.id);
            while let Some(entry) = next.and_then(|id| view.graph.entry(&id))
                && known.checked.insert(entry.block.id)
            {
                let mut transactions = entry.block.transactions.iter().flatten();
                transactions.try_for_each(|it| known.check(it))?;
                next = entry.block.parent;
            }
        }
        Ok(())
    }
}

impl Known {
    fn check(&mut self, shown: &Transaction) -> StepResult {
        if let Some(asked) = self.asked.get(&shown.id) {
            // The driver makes up the input of a forgery that was asked for without one.
            let difference = difference(asked, shown).filter(|_| !asked.inputs.is_empty());
            self.is_proven |= difference.is_none() && self.payments.contains(&shown.id);
            return difference.map_or(Ok(()), |difference| {
                Err(StepError::inconclusive(format!(
                    "transaction {} in a block is not what the chain driver was asked to sign: {difference}; check that the driver keeps all inputs and outputs, and that blocks spell ids, owners and values as the driver does",
                    shown.id.short()
                )))
            });
        }
        let rivals = shown.inputs.first().and_then(|it| self.by_input.get(it));
        let mut rivals = rivals.into_iter().flatten().map(|id| &self.asked[id]);
        let twin =
            rivals.find(|asked| !asked.outputs.is_empty() && difference(asked, shown).is_none());
        twin.map_or(Ok(()), |asked| Err(wrong_id(asked.id, shown.id)))
    }
}

/// What `shown` lacks. A format may reorder inputs and outputs, and add outputs for data or for the fee.
fn difference(asked: &Transaction, shown: &Transaction) -> Option<String> {
    let inputs = [asked, shown].map(|it| it.inputs.iter().map(OutputId::as_str));
    let [wanted, spent] = inputs.map(BTreeSet::from_iter);
    if wanted != spent {
        let [wanted, spent] = [wanted, spent].map(|ids| listed(ids.into_iter()));
        return Some(format!("it spends {spent} instead of {wanted}"));
    }
    let mut unmatched: Vec<_> = shown.outputs.iter().collect();
    for output in &asked.outputs {
        let is_same = |it: &&Output| it.owner == output.owner && it.value == output.value;
        let Some(index) = unmatched.iter().position(is_same) else {
            let payment = |it: &&Output| format!("{} to {}", it.value, it.owner);
            let paid = listed(unmatched.iter().map(payment));
            return Some(format!("it pays {paid} instead of {}", payment(&output)));
        };
        unmatched.swap_remove(index);
    }
    None
}

fn listed(items: impl ExactSizeIterator<Item: ToString>) -> String {
    const SHOWN_MAX: usize = 3;
    match items.len() {
        0 => "nothing".to_owned(),
        _ => readable::abridged(items, ", ", SHOWN_MAX),
    }
}

fn wrong_id(of_driver: TxId, of_node: TxId) -> StepError {
    StepError::mistake(format!(
        "the chain driver gave a transaction the id {of_driver}, but the nodes call it {of_node}; check the hash and its byte order in the driver"
    ))
}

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

#[cfg(test)]
mod tests {
    use trellis_domain::VerdictKind::{Inconclusive, Mistake};

    use super::*;
    use crate::chain::driver::Unsigned;

    fn built(id: u8, input: &str, values: &[u64]) -> BuiltTransaction {
        let unsigned = Unsigned {
            outputs: values.iter().map(|it| ("bob".into(), *it)).collect(),
            ..Unsigned::default()
        };
        let mut built = unsigned.into_built(TxId::from_bytes([id; 32]), "signed".to_owned(), 0);
        built.effect.inputs.push(input.into());
        built
    }

    #[test]
    fn a_block_must_show_a_signed_transaction_with_its_id_and_its_payments() {
        let audit = SigningAudit::default();
        audit.add(&built(1, "coin", &[5, 5, 7])).unwrap();
        for (shown, expected) in [
            (built(1, "coin", &[7, 5, 0, 5]), None),
            (built(2, "coin", &[17]), None),
            (built(2, "other", &[5, 5, 7]), None),
            (built(2, "coin", &[5, 5, 7]), Some(Mistake)),
            (built(1, "coin", &[5, 7]), Some(Inconclusive)),
            (built(1, "other", &[5, 5, 7]), Some(Inconclusive)),
        ] {
            let error = audit.known.lock().check(&shown.effect).err();
            assert_eq!(error.and_then(|it| it.kind()), expected, "{shown:?}");
        }
    }

    #[test]
    fn a_driver_explains_only_its_own_payments_and_only_until_one_is_in_a_block() {
        let audit = SigningAudit::default();
        let forged = built(1, "first", &[5]);
        let payment = built(2, "second", &[5]);
        audit.add(&forged).unwrap();
        assert!(!audit.may_explain(Absent::Payments));
        audit.add_payment(&payment, vec!["alice".into()]).unwrap();
        audit.known.lock().check(&forged.effect).unwrap();
        let ids = [payment.effect.id, forged.effect.id];
        assert!(audit.may_explain(Absent::Transactions(&ids[..1])));
        assert!(!audit.may_explain(Absent::Transactions(&ids)));
        let owners = ["alice", "bob", "carol"].map(Owner::from);
        assert!(audit.may_explain(Absent::PaymentsOf(&owners[..2])));
        assert!(!audit.may_explain(Absent::PaymentsOf(&owners)));
        audit.known.lock().check(&payment.effect).unwrap();
        assert!(!audit.may_explain(Absent::Payments));
    }

    #[test]
    fn an_id_belongs_to_one_transaction() {
        let audit = SigningAudit::default();
        audit.add(&built(1, "coin", &[5])).unwrap();
        audit.add(&built(1, "coin", &[5])).unwrap();
        audit.add(&built(1, "other", &[5])).unwrap_err();
        audit.check_id("signed", TxId::from_bytes([1; 32])).unwrap();
        audit
            .check_id("signed", TxId::from_bytes([2; 32]))
            .unwrap_err();
    }
}
