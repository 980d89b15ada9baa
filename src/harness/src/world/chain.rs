//! The chain of a cluster: its own, one that it joins, or that of a snapshot, and the public peers that it is compared with.

use std::sync::Arc;

use trellis_chain::sync::SyncRules;
use trellis_domain::ExternalNode;
use trellis_sessions::{
    StepResult,
    chain::{ChainApp, ChainDeployment, ChainOptions, PublicPeers},
};

use super::TrellisWorld;

impl TrellisWorld {
    /// The deployment of `app` for the draft, and its options.
    pub(super) async fn deploy_chain(
        &mut self,
        app: &dyn ChainApp,
    ) -> StepResult<(Arc<dyn ChainDeployment>, ChainOptions)> {
        self.draft.chain.nodes.clone_from(&self.attempt.plan.nodes);
        let restored = self.draft.restored_chain.take();
        let restored = restored.filter(|chain| chain.settings.is_some());
        let mut has_own_chain = self.public_chain.is_none();
        if self.draft.chain.joins_existing && has_own_chain {
            let peers = self.draft.public_peers.iter();
            let known: Vec<ExternalNode> = peers.chain(&self.draft.external).cloned().collect();
            if restored.is_none() || !known.is_empty() {
                let mut joined = self.draft.chain.clone();
                self.interruptible(joined.join(app, &known)).await??;
                has_own_chain = joined.existing_deployment.is_none();
                self.draft.chain = joined;
            }
        }
        let mut options = self.draft.chain.clone();
        if let Some(restored) = restored.filter(|_| has_own_chain) {
            self.report(&format!(
                "the cluster continues {restored} from a snapshot; steps that describe a genesis have no effect on it"
            ));
            // A value such as `now_plus_seconds(60)` must not be evaluated again.
            let overrides = &mut options.deployment_overrides;
            overrides.retain(|path, value| restored.overrides.get(path) != Some(value));
            options.existing_deployment = restored.settings;
        }
        Ok((app.deploy(&options)?, options))
    }

    /// Tells the chain of the cluster, if there is one yet, what the steps have said about its public peers.
    #[doc(hidden)]
    pub fn update_public_peers(&self) -> StepResult {
        let Some((chain, app)) = self.chain().ok().zip(self.app()?.chain()) else {
            return Ok(());
        };
        let listed = self.draft.public_peers.clone();
        let clients: StepResult<_> = match &self.public_chain {
            Some(public) => {
                let deployment = public.chain()?.deployment();
                let direct = public.cluster()?.inventory().snapshot();
                let nodes = self.draft.rough_peers.as_ref().unwrap_or(&direct).nodes();
                nodes.map(|node| deployment.source(node)).collect()
            }
            None => listed.iter().map(|peer| app.public_source(peer)).collect(),
        };
        let clients = clients?;
        let rules = SyncRules {
            stall_after: self.draft.stall_after,
            is_steady: app.is_steady(),
            ..SyncRules::default()
        };
        chain.set_public_peers(PublicPeers { clients, listed }, rules);
        Ok(())
    }
}
