//! Finds out that nodes have another interface than the one that was chosen.

use std::sync::Arc;

use futures::future::join_all;
use trellis_chain::{ChainSource, NO_BLOCK, SourceErrorKind};

type Source = Arc<dyn ChainSource>;

/// The shipped applications with different interfaces, each with the option that selects it.
pub(super) const KNOWN: [(&str, &str); 5] = [
    ("devchain", "--wire logos"),
    ("litecoin", "--wire bitcoin"),
    ("ethereum", "--app ethereum"),
    ("cometbft", "--app cometbft"),
    ("substrate", "--app substrate"),
];

/// The advice, if a local node or most peers have another interface. The first `locals` nodes are the local ones.
/// `others` makes the clients of all nodes for each option; it is called only if a node refuses the chosen interface.
pub(super) async fn mismatch(
    chosen: &[Source],
    locals: usize,
    others: impl Fn() -> Vec<(&'static str, Vec<Source>)>,
) -> Option<String> {
    let others = &std::cell::LazyCell::new(others);
    let peers = chosen.len() - locals;
    let advice = |index: usize| async move {
        let node = &chosen[index];
        let error = node.tip_position().await.err()?;
        // A busy gateway says nothing about the interface.
        if let SourceErrorKind::Node { code, .. } = error.kind
            && !matches!(code, 200 | 400..=406 | 415 | 501 | -32700 | -32602..=-32600)
        {
            return None;
        }
        let lacks_call = matches!(error.kind, SourceErrorKind::Unsupported);
        let needs_password = matches!(error.kind, SourceErrorKind::Unauthorised { .. });
        if needs_password || !(lacks_call || error.is_answer()) {
            return None;
        }
        for (option, sources) in &**others {
            let tip = sources[index].tip_position().await;
            let needs = match tip.map_err(|error| error.kind) {
                Ok(tip) if tip.id != NO_BLOCK => "",
                // Bitcoin nodes ask for a password before they read a call.
                Err(SourceErrorKind::Unauthorised { status: 401 })
                    if lacks_call && option.ends_with("bitcoin") =>
                {
                    ", with a valid user and password (see --local-user-env and --public-user-env)"
                }
                _ => continue,
            };
            // It may have been starting.
            node.tip_position().await.err()?;
            let (name, call, kind) = (node.name(), &error.call, &error.kind);
            return Some(format!(
                "{name} has another interface ({call}: {kind}); use {option}{needs}"
            ));
        }
        None
    };
    let mut found = join_all((0..chosen.len()).map(advice)).await;
    let of_peers: Vec<String> = found.split_off(locals).into_iter().flatten().collect();
    let is_majority = 2 * of_peers.len() > peers;
    let of_peers = of_peers.into_iter().filter(|_| is_majority);
    found.into_iter().flatten().chain(of_peers).next()
}
