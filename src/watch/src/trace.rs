//! The values that a wait has polled. They tell a system that is slow from one that is stuck.

use std::{collections::BTreeMap, fmt::Write as _, sync::Arc, time::Duration};

use trellis_clock::Instant;
use trellis_domain::NodeName;

use crate::watcher::{WatchHost, Watcher};

/// A value that changes more often than so many times in a wait is sampled.
const CHANGES_MAX: u32 = 200;
/// The number of characters of a value in a trace.
pub(crate) const TRACED_CHARS_MAX: usize = 60;

/// When a value was first seen, and its text; none while the node gave no usable answer.
pub type Change = (Instant, Option<String>);

/// The changes of the values of one wait. Dropping it gives them to the host, since a wait also fails by being dropped.
pub struct Trace {
    host: Arc<dyn WatchHost>,
    resolution: Duration,
    /// By the name of the value, and the node.
    changes: BTreeMap<(String, NodeName), Vec<Change>>,
}

impl Trace {
    /// The trace of a wait of up to `within` on the cluster of `watcher`.
    pub fn new(watcher: &Watcher, within: Duration) -> Self {
        Self {
            host: Arc::clone(watcher.sampler.host()),
            resolution: within / CHANGES_MAX,
            changes: BTreeMap::new(),
        }
    }

    /// Enters the `text` that `value` has on `node` now.
    pub fn add(&mut self, value: &str, node: &NodeName, text: Option<String>) {
        let changes = self.changes.entry((value.to_owned(), node.clone()));
        let changes = changes.or_default();
        if changes.last().is_some_and(|(_, last)| *last == text) {
            return;
        }
        if let [.., (before, _), (last, _)] = changes[..]
            && last - before < self.resolution
        {
            changes.pop();
        }
        changes.push((Instant::now(), text));
    }

    /// Ends the values of a node that is no longer asked.
    pub(crate) fn leave_out(&mut self, node: &NodeName) {
        for ((_, name), changes) in &mut self.changes {
            if name == node && matches!(changes.last(), Some((_, Some(_)))) {
                changes.push((Instant::now(), None));
            }
        }
    }

    /// Forgets the values, after a success.
    pub fn discard(mut self) {
        self.changes.clear();
    }

    /// A line for each value that has changed.
    pub(crate) fn describe(&self) -> String {
        let mut text = String::new();
        for ((value, node), changes) in &self.changes {
            let known = changes.iter();
            let mut known: Vec<_> = known
                .filter_map(|(at, it)| Some((at, it.as_ref()?)))
                .collect();
            known.dedup_by_key(|(_, text)| *text);
            if let [(_, first), .., (changed, _)] = known[..] {
                let age = changed.elapsed().as_secs_f64();
                let _ = write!(
                    text,
                    "\n  {node}: {value} was {first} at first, and last changed {age:.1} s ago"
                );
            }
        }
        text
    }
}

impl Drop for Trace {
    fn drop(&mut self) {
        for ((value, node), changes) in std::mem::take(&mut self.changes) {
            self.host.keep_trace(value, node, changes);
        }
    }
}
