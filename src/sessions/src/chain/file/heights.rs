//! Heights for a chain whose blocks have only slots. All its nodes share them, so that they count from a common block.

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;
use trellis_chain::BlockId;

use super::headers::Header;

/// The number of heights below a head that are kept.
const KEPT: usize = 4_096;

/// The heights that were given to blocks. Clones share them.
#[derive(Clone, Default)]
pub(super) struct CountedHeights(Arc<Mutex<HashMap<BlockId, u64>>>);

impl CountedHeights {
    pub(super) fn contains(&self, id: &BlockId) -> bool {
        self.0.lock().contains_key(id)
    }

    /// Counts the blocks of `chain`, which is newest first, and returns the height of the newest.
    /// If none has a height yet, the oldest gets the height `lowest`.
    pub(super) fn count(&self, chain: &[Arc<Header>], lowest: u64) -> u64 {
        let mut heights = self.0.lock();
        let ids = chain.iter().map(|header| header.block.id);
        let mut depths = (0_u64..).zip(ids.clone());
        let known = depths.find_map(|(depth, id)| Some((depth, *heights.get(&id)?)));
        let (depth, height) = known.unwrap_or((chain.len() as u64 - 1, lowest));
        let top = height.saturating_add(depth);
        for (id, height) in ids.zip((0..=top).rev()) {
            heights.entry(id).or_insert(height);
        }
        if heights.len() > 2 * KEPT {
            heights.retain(|_, height| top.saturating_sub(*height) < KEPT as u64);
        }
        top
    }
}
