//! The chain of a cluster of `trellis up`: a new one, or that of its external nodes and initial peers.

use trellis_bootstrap::Progress;
use trellis_domain::{ExternalNode, ScenarioSpec};
use trellis_sessions::{ScenarioApp, chain::ChainOptions};
use trellis_settings::{process_variable, resolve_cell};
use trellis_up::UpSpec;

use crate::command::{
    block_on,
    exit::{FAILED, Failure},
};

/// The options of the chain. Asks the external nodes for its genesis, if the application can.
pub(super) fn options(
    app: &ScenarioApp,
    file: &UpSpec,
    spec: &ScenarioSpec,
    progress: &dyn Progress,
) -> Result<ChainOptions, Failure> {
    let (managed, external) = (spec.sources.managed(), spec.sources.external());
    let mut options = ChainOptions {
        nodes: managed.iter().map(|node| node.name.clone()).collect(),
        initial_peers: initial_peers(file)?,
        ..ChainOptions::default()
    };
    let has_peers = !options.initial_peers.is_empty();
    let Some(chain) = app.chain.as_deref().filter(|_| !managed.is_empty()) else {
        if has_peers {
            return Err(Failure::usage(format!(
                "{} has initial_peers, but starts no nodes of a chain; remove that key",
                file.file.display()
            )));
        }
        return Ok(options);
    };
    if external.is_empty() && !has_peers {
        return Ok(options);
    }
    let joined = block_on(options.join(chain, external))?;
    joined.map_err(|error| Failure::new(FAILED, error.to_string()))?;
    if !has_peers && !external.iter().any(is_peer) {
        progress.note(
            "the nodes get no peer in the external network; give an external node the endpoint p2p, or add initial_peers",
        );
    }
    Ok(options)
}

fn initial_peers(file: &UpSpec) -> Result<Vec<String>, Failure> {
    let resolve = |peer: &String| match resolve_cell(peer, process_variable) {
        Ok(peer) => Ok(peer.text().to_owned()),
        Err(error) => Err(Failure::usage(format!(
            "initial_peers of {}: {error}",
            file.file.display()
        ))),
    };
    file.initial_peers.iter().map(resolve).collect()
}

/// Whether the address of `node` for its peers is known.
fn is_peer(node: &ExternalNode) -> bool {
    node.endpoints.iter().any(|it| it.name().as_str() == "p2p")
}
