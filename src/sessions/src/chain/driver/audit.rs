//! Compares what a program was asked to sign with what the nodes show.
//!
//! Trellis cannot read a signed transaction. With a wrong id or a wrong amount in it, a correct node would seem to lose payments.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    hash::{BuildHasher as _, RandomState},
    sync::{Mutex, MutexGuard, PoisonError},
};

use trellis_chain::{BlockId, ChainView, OutputId, Transaction, TxId};

use crate::{StepError, StepResult, chain::BuiltTransaction};

#[derive(Default)]
pub(super) struct SigningAudit(Mutex<Known>);

#[derive(Default)]
struct Known {
    asked: HashMap<TxId, Transaction>,
    by_input: HashMap<OutputId, Vec<TxId>>,
    /// By a hash of the signed form, which can be large.
    by_text: HashMap<u64, TxId>,
    hasher: RandomState,
    checked: HashSet<BlockId>,
}

impl SigningAudit {
    /// Remembers a transaction, and refuses an id that belongs to another one.
    pub(super) fn add(&self, built: &BuiltTransaction) -> StepResult {
        let known = &mut *self.known();
        let asked = &built.effect;
        if known
            .asked
            .get(&asked.id)
            .is_some_and(|earlier| difference(earlier, asked).is_some())
        {
            return Err(StepError::mistake(format!(
                "the chain driver gave two different transactions the id {}",
                asked.id
            )));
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

    /// Checks the id with which a node has accepted the `signed` transaction.
    pub(super) fn check_id(&self, signed: &str, of_node: TxId) -> StepResult {
        let known = self.known();
        match known.by_text.get(&known.hasher.hash_one(signed)) {
            Some(of_driver) if *of_driver != of_node => Err(wrong_id(*of_driver, of_node)),
            _ => Ok(()),
        }
    }

    /// Checks the blocks that are new in `view`.
    pub(super) fn check_blocks(&self, view: &ChainView) -> StepResult {
        let mut known = self.known();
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

    fn known(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Known {
    fn check(&self, shown: &Transaction) -> StepResult {
        if let Some(asked) = self.asked.get(&shown.id) {
            // The driver makes up the input of a forgery that was asked for without one.
            let difference = difference(asked, shown).filter(|_| !asked.inputs.is_empty());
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
    let [wanted, spent] = [asked, shown].map(|it| {
        it.inputs
            .iter()
            .map(OutputId::as_str)
            .collect::<BTreeSet<_>>()
    });
    if wanted != spent {
        let [wanted, spent] = [wanted, spent].map(|ids| listed(ids.into_iter().map(str::to_owned)));
        return Some(format!("it spends {spent} instead of {wanted}"));
    }
    let mut unmatched: Vec<_> = shown.outputs.iter().collect();
    for output in &asked.outputs {
        let Some(index) = unmatched
            .iter()
            .position(|it| it.owner == output.owner && it.value == output.value)
        else {
            let paid = listed(
                unmatched
                    .iter()
                    .map(|it| format!("{} to {}", it.value, it.owner)),
            );
            return Some(format!(
                "it pays {paid} instead of {} to {}",
                output.value, output.owner
            ));
        };
        unmatched.swap_remove(index);
    }
    None
}

fn listed(mut items: impl Iterator<Item = String>) -> String {
    const SHOWN_MAX: usize = 3;
    let shown: Vec<String> = items.by_ref().take(SHOWN_MAX).collect();
    match items.count() {
        0 if shown.is_empty() => "nothing".to_owned(),
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

fn wrong_id(of_driver: TxId, of_node: TxId) -> StepError {
    StepError::mistake(format!(
        "the chain driver gave a transaction the id {of_driver}, but the nodes call it {of_node}; check the hash and its byte order in the driver"
    ))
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
            let error = audit.known().check(&shown.effect).err();
            assert_eq!(error.and_then(|it| it.kind()), expected, "{shown:?}");
        }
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
