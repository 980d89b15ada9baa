//! Key-value steps: phrases about keys, leaders and voters, for every application with a [`ReplicatedKv`].

use std::sync::Arc;

use cucumber::codegen::submit;
use trellis_domain::NodeHandle;
use trellis_runtime::Cluster;
use trellis_sessions::kv::{KvSession, ReplicatedKv};

use crate::{Extension, Port, StepError, StepResult, Subject, TrellisWorld, roles::FormerLeader};

mod keys;
mod leaders;

pub(crate) const SUBJECT: Subject = Subject {
    name: "key-value",
    file: file!(),
};

submit!(SUBJECT);

/// Connects key-value steps to an application.
pub(crate) struct KvPort(pub(crate) Arc<dyn ReplicatedKv>);

impl Extension for KvSession {}

impl Port for KvPort {
    fn subjects(&self) -> Vec<&'static str> {
        vec![SUBJECT.name]
    }

    fn connect(&self, world: &mut TrellisWorld, cluster: &Cluster) {
        world.add_session(KvSession::new(Arc::clone(&self.0), cluster.clone()));
        world.add_session(FormerLeader::default());
    }
}

/// The running nodes. Fails if there are none, since any claim about all of them would pass.
fn running_nodes(world: &TrellisWorld) -> StepResult<Vec<NodeHandle>> {
    let running = world.cluster()?.running();
    if running.is_empty() {
        return Err(StepError::new("no node is running"));
    }
    Ok(running)
}
