//! Key-value steps: phrases about keys, leaders and voters, for every application with a [`ReplicatedKv`].

use std::sync::Arc;

use cucumber::codegen::submit;
use trellis_domain::NodeHandle;
use trellis_runtime::Cluster;
// Public, because 9009a13 had the port at this path.
pub use trellis_sessions::kv::*;

use crate::{
    Extension, Port, StepError, StepResult, Subject, SuiteApp, TrellisWorld,
    cluster::require_reachable,
};

mod histories;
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
    }
}

/// The features that the step `expression` of the source file `path` depends on.
pub(crate) fn features_of(path: &str, expression: &str) -> &'static [KvFeature] {
    use KvFeature::{Followers, Keys, Leader, Membership, Progress, Voters};
    let has = |words| expression.contains(words);
    if !Subject::of(path).any(|subject| subject.name == SUBJECT.name) || has("every node answers") {
        &[]
    } else if has("to the voters") {
        &[Membership]
    } else if path.ends_with("keys.rs") || path.ends_with("histories.rs") {
        &[Keys]
    } else if has("follows the leader") {
        &[Leader, Followers]
    } else if has("has caught up") {
        &[Leader, Progress]
    } else if has("a vote") {
        &[Voters]
    } else {
        &[Leader]
    }
}

/// Refuses a key-value port that lacks one of `features`.
pub(crate) fn require(app: &SuiteApp, features: &[KvFeature]) -> StepResult {
    let lacks = |feature: &KvFeature| app.inner.kv.as_ref()?.lacks(*feature);
    features.iter().find_map(lacks).map_or(Ok(()), |needed| {
        Err(StepError::new(format!(
            "for this step, the application {} needs {needed}",
            app.name()
        )))
    })
}

/// The nodes of a claim about all running nodes. Fails if there are none, since any claim would pass, and if one is unreachable.
fn running_nodes(world: &TrellisWorld) -> StepResult<Vec<NodeHandle>> {
    require_reachable(world.cluster()?)?;
    let running = world.kv()?.running();
    if running.is_empty() {
        return Err(StepError::new("no node is running"));
    }
    Ok(running)
}
