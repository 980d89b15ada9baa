//! Detects reorgs from the moves of heads.
//!
//! Some nodes remove their blocks one by one before they add the other branch. Each such step is measured from the head before the first one, so that the depth does not depend on the moments of polls.

use std::{collections::BTreeMap, sync::Arc};

use super::event::Reorg;
use crate::graph::{BlockRef, Graph};

/// For each node whose last move only removed blocks, its head before it began to remove them.
#[derive(Debug, Default)]
pub(super) struct Retreats(BTreeMap<Arc<str>, BlockRef>);

impl Retreats {
    /// The reorg by which the head of `node` moved from `last` to `to`; `None` if it neither removed a block nor replaced a removed one.
    pub(super) fn moved(
        &mut self,
        graph: &Graph,
        node: &Arc<str>,
        last: BlockRef,
        to: BlockRef,
    ) -> Option<Reorg> {
        if last == to {
            return None;
        }
        let before = self.0.remove(node).filter(|it| graph.contains(&it.id));
        let common_ancestor = graph.common_ancestor(&last.id, &to.id)?;
        // After a retreat, it may get the same blocks back, or go on to another branch.
        let common_ancestor = match before {
            _ if common_ancestor != last => common_ancestor,
            Some(before) => graph
                .common_ancestor(&before.id, &to.id)
                .filter(|it| *it != before && *it != to)?,
            None => return None,
        };
        let from = before.unwrap_or(last);
        if common_ancestor == to {
            self.0.insert(Arc::clone(node), from);
        }
        Some(Reorg {
            node: Arc::clone(node),
            from,
            to,
            common_ancestor,
            blocks_out: graph.path(&common_ancestor, &from.id),
        })
    }
}
