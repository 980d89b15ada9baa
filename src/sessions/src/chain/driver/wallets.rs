//! The wallets of a chain with a driver: turns coins and a payload into the inputs and outputs of a transaction.

use std::sync::Arc;

use trellis_chain::{OutputId, Owner};
use trellis_domain::NodeHandle;
use trellis_macros::async_trait;

use super::{Accounts, ChainDriver, Input, Unsigned};
use crate::{
    StepError, StepResult,
    chain::{
        AccountRef, BuiltTransaction, ChainSession, ChainWallets, Defect, FeeByInputs, Payload,
    },
};

/// The wallets of one chain.
pub struct DriverWallets {
    /// Their owners.
    pub accounts: Arc<dyn Accounts>,
    /// The format of their transactions.
    pub driver: Arc<dyn ChainDriver>,
}

impl DriverWallets {
    async fn inputs(
        &self,
        account: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
    ) -> StepResult<Vec<Input>> {
        let owner = self.owner(account, node).await?;
        let inputs = coins.iter().map(|(id, value)| Input {
            id: id.clone(),
            value: *value,
            owner: owner.clone(),
            account: Some(account.clone()),
        });
        Ok(inputs.collect())
    }

    /// Signs `payload` with the lowest fee.
    async fn sign_cheapest(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        payload: Payload<'_>,
        sponsor: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction> {
        let changes = usize::from(!coins.is_empty()) + usize::from(!sponsor.is_empty());
        let fee = self.fee(node, payload, changes, 0).await?;
        let fee = fee(coins.len() + sponsor.len());
        self.sign(from, node, coins, payload, sponsor, fee).await
    }
}

impl Unsigned {
    /// Adds the `inputs` of one owner, who gets back what `spent` leaves.
    fn spend(&mut self, inputs: Vec<Input>, spent: u128, smallest_output: u64) -> StepResult {
        let worth: u128 = inputs.iter().map(|it| u128::from(it.value)).sum();
        let change = worth.checked_sub(spent).ok_or_else(|| {
            StepError::mistake(format!(
                "the coins are worth {worth}, but {spent} are needed"
            ))
        })?;
        let change = u64::try_from(change)?;
        match inputs.first() {
            Some(input) if change >= smallest_output => {
                self.outputs.push((input.owner.clone(), change));
            }
            _ => self.fee = self.fee.saturating_add(change),
        }
        self.inputs.extend(inputs);
        Ok(())
    }
}

#[async_trait]
impl ChainWallets for DriverWallets {
    async fn owner(&self, account: &AccountRef, node: &NodeHandle) -> StepResult<Owner> {
        self.accounts.owner_of(account, node).await
    }

    async fn pay(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        outputs: &[(Owner, u64)],
        sponsor: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction> {
        let payment = Payload::Payment(outputs);
        self.sign_cheapest(from, node, coins, payment, sponsor)
            .await
    }

    async fn inscribe(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        bytes: Vec<u8>,
        sponsor: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction> {
        let inscription = Payload::Inscription(&bytes);
        self.sign_cheapest(from, node, coins, inscription, sponsor)
            .await
    }

    async fn defective(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        to: &Owner,
        defect: Defect,
    ) -> StepResult<BuiltTransaction> {
        let (defect, coins) = match (defect, coins) {
            (Defect::NoInputs, _) => (defect, &[][..]),
            (Defect::UnknownInput, _) | (_, []) => (Defect::UnknownInput, &[][..]),
            _ => (defect, &coins[..1]),
        };
        let worth = coins.first().map_or(0, |(_, value)| *value);
        let paid = match defect {
            // With any other fee, a node that checks no signatures might still refuse it.
            Defect::BadSignature => {
                let fee = self.driver.fee(node, 1, None, 0).await?;
                worth.saturating_sub(fee(1))
            }
            _ => worth.saturating_mul(2),
        };
        let paid = paid.max(self.driver.smallest_output());
        let transaction = Unsigned {
            inputs: self.inputs(from, node, coins).await?,
            outputs: vec![(to.clone(), paid)],
            fee: worth.saturating_sub(paid),
            ..Unsigned::default()
        };
        self.driver.forge(node, transaction, defect).await
    }

    fn fee_max(&self, _: usize, _: usize) -> u64 {
        self.driver.fee_max()
    }

    async fn fee(
        &self,
        node: &NodeHandle,
        payload: Payload<'_>,
        changes: usize,
        epochs: u32,
    ) -> StepResult<FeeByInputs> {
        let (outputs, inscribed) = match payload {
            Payload::Payment(outputs) => (outputs.len() + changes, None),
            Payload::Inscription(bytes) => (changes, Some(bytes.len())),
        };
        self.driver.fee(node, outputs, inscribed, epochs).await
    }

    async fn sign(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        payload: Payload<'_>,
        sponsor: &[(OutputId, u64)],
        fee: u64,
    ) -> StepResult<BuiltTransaction> {
        let mut transaction = Unsigned {
            author: Some(from.clone()),
            fee,
            ..Unsigned::default()
        };
        match payload {
            Payload::Inscription(bytes) => transaction.inscription = Some(bytes.to_vec()),
            Payload::Payment(outputs) => transaction.outputs = outputs.to_vec(),
        }
        let paid: u128 = transaction
            .outputs
            .iter()
            .map(|(_, value)| u128::from(*value))
            .sum();
        let smallest = self.driver.smallest_output();
        let own = self.inputs(from, node, coins).await?;
        if sponsor.is_empty() {
            transaction.spend(own, paid + u128::from(fee), smallest)?;
        } else {
            transaction.spend(own, paid, smallest)?;
            let sponsored = self.inputs(&AccountRef::Sponsor, node, sponsor).await?;
            transaction.spend(sponsored, fee.into(), smallest)?;
        }
        self.driver.sign(node, transaction).await
    }

    fn attach(&self, session: &ChainSession) {
        self.driver.attach(session);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_below_the_smallest_output_is_added_to_the_fee() {
        for (spent, change, fee) in [(90, Some(10), 0), (91, None, 9), (100, None, 0)] {
            let input = Input {
                id: "coin".into(),
                value: 100,
                owner: "alice".into(),
                account: None,
            };
            let mut transaction = Unsigned::default();
            transaction.spend(vec![input], spent, 10).unwrap();
            assert_eq!(
                transaction.outputs.pop(),
                change.map(|it| ("alice".into(), it))
            );
            assert_eq!(transaction.fee, fee);
        }
    }
}
