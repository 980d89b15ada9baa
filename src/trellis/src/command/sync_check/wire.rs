//! Recognizes Bitcoin nodes, so that they need no `--wire`.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt as _, stream::FuturesOrdered};
use tokio::time::timeout;
use trellis_chain::{ChainSource, SourceErrorKind};

use super::nodes::Wire;

/// The longest delay of the check.
const PROBE_WITHIN: Duration = Duration::from_secs(2);

type Sources = Vec<Arc<dyn ChainSource>>;

/// Bitcoin if the first node that responds refuses the Logos interface and answers JSON-RPC, and Logos otherwise.
/// Both lists have the same nodes.
pub(super) async fn wire_of(as_logos: Sources, as_bitcoin: Sources) -> Wire {
    // All are asked at once, so that one that hangs does not use up the time of the others.
    let mut probes: FuturesOrdered<_> = as_logos
        .iter()
        .zip(&as_bitcoin)
        .map(|(logos, bitcoin)| timeout(PROBE_WITHIN, probe(&**logos, &**bitcoin)))
        .collect();
    while let Some(probed) = probes.next().await {
        if let Ok(Some(wire)) = probed {
            return wire;
        }
    }
    Wire::Logos
}

/// `None` if the node does not respond.
async fn probe(logos: &dyn ChainSource, bitcoin: &dyn ChainSource) -> Option<Wire> {
    match logos.head().await.map_err(|error| error.kind) {
        Err(SourceErrorKind::Connection(_) | SourceErrorKind::TimedOut { .. }) => return None,
        Ok(_) | Err(SourceErrorKind::RateLimited { .. }) => return Some(Wire::Logos),
        Err(_) => {}
    }
    Some(match bitcoin.head().await.map_err(|error| error.kind) {
        Ok(_) => Wire::Bitcoin,
        // The codes of JSON-RPC are negative, such as that of a starting node.
        Err(SourceErrorKind::Node { code, .. }) if code < 0 => Wire::Bitcoin,
        Err(_) => Wire::Logos,
    })
}
