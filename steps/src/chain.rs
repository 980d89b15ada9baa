//! Chain steps: phrases about nodes that keep one chain, for every application with a [`ChainApp`].

mod branches;
mod declared;
mod faucet;
mod genesis;
mod manual_control;
mod mining;
mod network;
mod nodes;
mod public;
mod records;
mod starting;
mod transactions;
mod wallets;
mod workloads;

use std::sync::Arc;

use async_trait::async_trait;
use cucumber::codegen::submit;
use trellis_bootstrap::Application;
use trellis_domain::ExternalNode;
use trellis_runtime::Cluster;
use trellis_sessions::chain::{ChainApp, ChainDeployment, ChainOptions, ChainSession};

use crate::{Extension, Port, StepResult, Subject, TrellisWorld};

use public::PublicPeers;
use records::ChainRecords;

pub(crate) use declared::Declared;
pub(crate) use genesis::plan as plan_genesis;
pub(crate) use public::rough::read as read_roughness;
pub(crate) use starting::await_online;

pub(crate) const SUBJECT: Subject = Subject {
    name: "chain",
    file: file!(),
};

submit!(SUBJECT);

impl TrellisWorld {
    /// Polls the chain, if there is one, before nodes go down. Returns the nodes whose final blocks could not be checked.
    pub(crate) async fn check_finality(&self) -> StepResult<Vec<String>> {
        match self.chain() {
            Ok(chain) => self.interruptible(chain.check_finality()).await,
            Err(_) => Ok(Vec::new()),
        }
    }
}

/// Connects chain steps to an application.
pub(crate) struct ChainPort(pub(crate) Arc<dyn ChainApp>);

/// The application of the cluster that is about to start, and its options.
struct Deployed(Arc<dyn ChainDeployment>, ChainOptions);

impl Extension for Deployed {}

impl Extension for ChainSession {}

#[async_trait]
impl Port for ChainPort {
    fn subjects(&self) -> Vec<&'static str> {
        let faucet = self.0.faucet().map(|_| faucet::SUBJECT.name);
        [SUBJECT.name].into_iter().chain(faucet).collect()
    }

    async fn application(
        &self,
        world: &mut TrellisWorld,
    ) -> StepResult<Option<Arc<dyn Application>>> {
        let nodes = world.plan.nodes.clone();
        world.draft.chain.nodes = nodes;
        let restored = world.draft.restored_chain.take();
        let restored = restored.filter(|chain| chain.settings.is_some());
        let mut has_own_chain = world.public_chain.is_none();
        if world.draft.chain.joins_existing && has_own_chain {
            let peers = world.extension::<PublicPeers>();
            let peers = peers.into_iter().flat_map(|peers| &peers.nodes);
            let known: Vec<ExternalNode> = peers.chain(&world.draft.external).cloned().collect();
            if restored.is_none() || !known.is_empty() {
                let mut joined = world.draft.chain.clone();
                world.interruptible(joined.join(&*self.0, &known)).await??;
                has_own_chain = joined.existing_deployment.is_none();
                world.draft.chain = joined;
            }
        }
        let mut options = world.draft.chain.clone();
        if let Some(restored) = restored.filter(|_| has_own_chain) {
            world.report(&format!(
                "the cluster continues {restored} from a snapshot; steps that describe a genesis have no effect on it"
            ));
            // A value such as `now_plus_seconds(60)` must not be evaluated again.
            let overrides = &mut options.deployment_overrides;
            overrides.retain(|path, value| restored.overrides.get(path) != Some(value));
            options.existing_deployment = restored.settings;
        }
        let deployment = self.0.deploy(&options)?;
        let application = deployment.application();
        world.add_session(Deployed(deployment, options));
        Ok(Some(application))
    }

    fn connect(&self, world: &mut TrellisWorld, cluster: &Cluster) {
        let deployed = world.session::<Deployed>(SUBJECT.name);
        let Deployed(deployment, options) = deployed.expect("the cluster runs this application");
        let (deployment, options) = (Arc::clone(deployment), options.clone());
        let wallets = std::mem::take(&mut world.draft.wallets);
        let session = ChainSession::new(deployment, cluster.clone(), options, wallets);
        world.add_session(session);
        world.add_session(ChainRecords::default());
    }
}
