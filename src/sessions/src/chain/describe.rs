//! Descriptions of an observed chain, for error messages and progress.

use trellis_chain::{ChainView, NO_BLOCK, NodeView, Reorg};

/// The heads of all nodes, one line for each.
pub fn describe_chain(view: &ChainView) -> String {
    let mut text = match view.best_head() {
        Some(best) => format!("best head {best}"),
        None => "no head is known".to_owned(),
    };
    if let Some(common) = &view.common_final {
        text = format!("{text}, final for all {common}");
    }
    let line = |node: &NodeView| format!("\n  {}: {}", node.name, describe_node(view, node));
    text.extend(view.nodes.values().map(line));
    text
}

fn describe_node(view: &ChainView, node: &NodeView) -> String {
    if !node.observed {
        return "not running".to_owned();
    }
    if let Some(error) = &node.failing {
        return format!("no answer ({error})");
    }
    let Some(head) = &node.reported else {
        return "no answer yet".to_owned();
    };
    if head.tip == NO_BLOCK {
        return format!("{}, no block yet", head.mode);
    }
    let last = match &node.finalised {
        Some(last) if last.id != head.finalised => {
            format!("an unknown final block (earlier {last})")
        }
        Some(last) => format!("final {last}"),
        None => "nothing final".to_owned(),
    };
    let (mode, tip, height) = (&head.mode, head.tip.short(), head.height);
    let missing = match (node.current_tip(), view.fetch_failure(&node.name)) {
        (Some(_), _) => String::new(),
        (None, Some(why)) => format!("; cannot fetch its blocks: {why}"),
        (None, None) => match view.other_genesis(node) {
            Some(genesis) => format!(
                "; its genesis block {} is not that of the observed chain, so check that it keeps its data and its genesis settings",
                genesis.short()
            ),
            None => "; the head is not fetched yet".to_owned(),
        },
    };
    format!("{mode}, head {tip} (height {height}), {last}{missing}")
}

/// The blocks that a node left, and its heads before and after.
pub fn describe_reorg(reorg: &Reorg) -> String {
    if !reorg.is_to_other_branch() {
        return format!(
            "{} fell back from {} to {}, without another branch",
            reorg.node, reorg.from, reorg.to
        );
    }
    format!(
        "{} left {} blocks: its head moved from {} to {}, above {}",
        reorg.node,
        reorg.depth(),
        reorg.from,
        reorg.to,
        reorg.common_ancestor
    )
}
