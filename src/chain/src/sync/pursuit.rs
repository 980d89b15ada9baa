//! Tells a node that is merely late from one that does not get the blocks of another.

use std::{collections::VecDeque, time::Duration};

use tokio::time::Instant;

/// The heights that a node has lacked, and when another one had them.
#[derive(Default)]
pub(super) struct Pursuit(VecDeque<(Instant, u64)>);

impl Pursuit {
    /// Notes that the other node is at `theirs`. Returns whether this one, at `own`, has reached a height that was noted `within` this time.
    pub(super) fn keeps_up(&mut self, own: u64, theirs: u64, within: Duration) -> bool {
        self.0.retain(|(at, _)| at.elapsed() <= within);
        self.0.push_back((Instant::now(), theirs));
        self.0.iter().any(|(_, height)| *height <= own)
    }
}
