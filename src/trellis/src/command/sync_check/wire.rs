//! Recognizes Bitcoin nodes, so that they need no `--wire`.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt as _, stream::FuturesOrdered};
use tokio::time::timeout;
use trellis_chain::{ChainSource, SourceErrorKind};

/// The longest delay of the check.
const PROBE_WITHIN: Duration = Duration::from_secs(2);

type Sources = Vec<Arc<dyn ChainSource>>;

/// Whether the first node that responds refuses the Logos interface and answers JSON-RPC. Both lists have the same nodes.
pub(super) async fn speaks_bitcoin(as_logos: Sources, as_bitcoin: Sources) -> bool {
    // All are asked at once, so that one that hangs does not use up the time of the others.
    let mut probes: FuturesOrdered<_> = as_logos
        .iter()
        .zip(&as_bitcoin)
        .map(|(logos, bitcoin)| timeout(PROBE_WITHIN, probe(&**logos, &**bitcoin)))
        .collect();
    while let Some(probed) = probes.next().await {
        if let Ok(Some(is_bitcoin)) = probed {
            return is_bitcoin;
        }
    }
    false
}

/// `None` if the node does not respond.
async fn probe(logos: &dyn ChainSource, bitcoin: &dyn ChainSource) -> Option<bool> {
    match logos.head().await.map_err(|error| error.kind) {
        Err(SourceErrorKind::Connection(_) | SourceErrorKind::TimedOut { .. }) => return None,
        Ok(_) | Err(SourceErrorKind::RateLimited { .. }) => return Some(false),
        Err(_) => {}
    }
    Some(match bitcoin.head().await.map_err(|error| error.kind) {
        Ok(_) => true,
        // The codes of JSON-RPC are negative, such as that of a starting node.
        Err(SourceErrorKind::Node { code, .. }) => code < 0,
        Err(_) => false,
    })
}
