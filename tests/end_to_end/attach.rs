//! Managed and foreign nodes in one scenario: identity, permissions and peers.

mod foreign;

mod discovery;
mod identity;
mod mixed;
mod permissions;
mod readiness;

use std::{sync::Arc, time::Duration};

use openraft_kv::OpenRaftKv;
use test_support::test_folder::TestFolder;
use trellis_bootstrap::{BootstrapError, BootstrapRequest, bootstrap, in_one_line};
use trellis_domain::{AttachSpec, ExternalNode, ManagedNode, NodeName, ScenarioSources};
use trellis_static::StaticProvider;

/// The deadline for nodes to become ready on a busy machine.
const READY_WITHIN: Duration = Duration::from_secs(20);

fn name(text: &str) -> NodeName {
    text.parse().unwrap()
}

/// A request for these sources of openraft-kv, with the provider `static`.
fn request(test_folder: &TestFolder, sources: ScenarioSources) -> BootstrapRequest {
    let app = OpenRaftKv::new(env!("CARGO_BIN_EXE_openraft-kv-node"));
    let mut request = test_folder.request(app, Vec::new());
    request.spec.sources = sources;
    request.spec.ready_within = READY_WITHIN;
    request.attach = vec![Arc::new(StaticProvider)];
    request
}

fn external_only(external: Vec<ExternalNode>) -> ScenarioSources {
    ScenarioSources::ExternalOnly { external }
}

fn mixed(nodes: Vec<ManagedNode>, external: Vec<ExternalNode>) -> ScenarioSources {
    ScenarioSources::Managed { nodes, external }
}

fn attached(provider: &str, cluster: &str, external: Vec<ExternalNode>) -> ScenarioSources {
    ScenarioSources::Attached {
        attach: AttachSpec {
            provider: provider.to_owned(),
            cluster: cluster.to_owned(),
        },
        external,
    }
}

/// The error of a cluster that does not start, also as one line.
async fn failure(request: BootstrapRequest) -> (BootstrapError, String) {
    match bootstrap(request).await {
        Err(error) => {
            let text = in_one_line(&error);
            (error, text)
        }
        Ok(_) => panic!("the cluster came up"),
    }
}
