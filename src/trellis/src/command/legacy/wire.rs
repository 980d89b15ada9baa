//! `trellis sync-check` of 9009a13 recognized Bitcoin nodes without `--wire`.

use std::{sync::Arc, time::Duration};

use tokio::time::timeout;
use trellis_chain::{ChainSource, SourceErrorKind};

/// The longest delay of the check.
const PROBE_WITHIN: Duration = Duration::from_secs(2);

type Sources = Vec<Arc<dyn ChainSource>>;

/// Whether the first reachable node refuses the Logos interface and answers JSON-RPC. Both lists have the same nodes.
pub(crate) async fn speaks_bitcoin(as_logos: Sources, as_bitcoin: Sources) -> bool {
    let probe = async {
        for (logos, bitcoin) in as_logos.iter().zip(&as_bitcoin) {
            match logos.head().await.map_err(|error| error.kind) {
                Err(SourceErrorKind::Connection(_)) => continue,
                Ok(_) | Err(SourceErrorKind::RateLimited { .. }) => return false,
                Err(_) => {}
            }
            return match bitcoin.head().await.map_err(|error| error.kind) {
                Ok(_) => true,
                // The codes of JSON-RPC are negative, such as that of a starting node.
                Err(SourceErrorKind::Node { code, .. }) => code < 0,
                Err(_) => false,
            };
        }
        false
    };
    timeout(PROBE_WITHIN, probe).await.unwrap_or(false)
}
