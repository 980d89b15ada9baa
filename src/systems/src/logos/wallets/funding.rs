//! Pays out the funds for which the genesis block has no room.

use trellis_chain::{ChainSource as _, ChainView, Owner, Submitted};
use trellis_sessions::{
    Absent, ChainDriver, Input, StepError, StepResult, Unsigned, chain::ChainSession,
    until_admitted,
};

use super::LogosWallets;
use crate::logos::keys::Holder;

impl LogosWallets {
    /// Returns when all running nodes have the outputs.
    pub(in crate::logos) async fn fund(
        &self,
        chain: &ChainSession,
        driver: &dyn ChainDriver,
    ) -> StepResult {
        let nodes = chain.cluster().running();
        let signer = nodes
            .iter()
            .find(|it| it.is_managed())
            .ok_or_else(|| StepError::inconclusive("no node runs"))?;
        let (source, mut ids) = (self.app.source(signer)?, Vec::new());
        for (index, outputs) in self.generated.paid_later.iter().enumerate() {
            let key = self.generated.keys.public(&Holder::reserve(index))?;
            let owner = Owner::from(key);
            let notes = source.outputs(&owner, source.info().await?.tip).await?;
            let worth: u64 = notes.iter().map(|(_, value)| value).sum();
            let inputs = notes.into_iter().map(|(id, value)| Input {
                id,
                value,
                owner: owner.clone(),
                account: None,
            });
            let transfer = Unsigned {
                inputs: inputs.collect(),
                outputs: outputs
                    .iter()
                    .map(|it| (it.pk.as_str().into(), it.value))
                    .collect(),
                fee: worth.saturating_sub(outputs.iter().map(|it| it.value).sum()),
                ..Unsigned::default()
            };
            let built = driver.sign(signer, transfer).await?;
            // The nodes may not be connected yet, or at all.
            for node in nodes.iter().filter(|it| it.is_managed()) {
                let source = chain.source(node)?;
                until_admitted(|| source.submit(&built.signed)).await?;
            }
            ids.push(built.effect.id);
            chain.update_spent(Submitted::complete_genesis);
        }
        let are_included = |view: &ChainView| {
            view.running().all(|node| {
                ids.iter().all(|id| {
                    view.inclusion(id, &[&node.name])
                        .is_some_and(|it| it.is_included())
                })
            })
        };
        let within = chain.included_within();
        chain
            .wait_for_all("their transfers to be in blocks", within, are_included)
            .await
            .map_err(|error| Absent::Transactions(&ids).blame(chain, error))
    }
}
