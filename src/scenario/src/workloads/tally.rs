//! What became of the requests of a workload, with those that confirm it at a checkpoint or in the end.

use std::sync::{
    OnceLock,
    atomic::{AtomicU64, Ordering},
};

use parking_lot::Mutex;
use trellis_apps::Items;

/// The requests of a workload so far.
#[derive(Debug, Default)]
pub(super) struct Tally {
    sent: AtomicU64,
    /// Those that no node could take.
    unsent: AtomicU64,
    successes: Mutex<Successes>,
    /// Why a part of some successful response could not be decoded.
    undecoded: OnceLock<String>,
}

#[derive(Debug, Default)]
struct Successes {
    count: u64,
    /// The size of their responses as a list.
    bytes: usize,
    /// Empty beyond the limit of such a list.
    responses: Vec<Box<str>>,
}

/// The requests of workloads that have stopped.
#[derive(Debug, Default)]
pub struct LoadOutcome {
    /// Those that a node could take.
    pub sent: u64,
    /// Those that have succeeded.
    pub succeeded: u64,
    /// The others, also those that were not sent.
    pub failed: u64,
    responses: Vec<Box<str>>,
    undecoded: Option<String>,
}

impl Tally {
    pub(super) fn send(&self) {
        self.sent.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn succeed(&self, response: String) {
        let mut successes = self.successes.lock();
        successes.count += 1;
        // Even an empty response takes its quotes and a comma.
        successes.bytes += response.len().max(2) + 1;
        if successes.bytes > Items::BYTES_MAX {
            successes.responses = Vec::new();
        } else {
            successes.responses.push(response.into());
        }
    }

    pub(super) fn note_undecoded(&self, reason: String) {
        self.undecoded.get_or_init(|| reason);
    }

    pub(super) fn leave_unsent(&self, count: u64) {
        self.unsent.fetch_add(count, Ordering::Relaxed);
    }

    /// Moves it into `all`.
    pub(super) fn add_to(&self, all: &mut LoadOutcome) {
        let mut successes = self.successes.lock();
        let sent = self.sent.load(Ordering::Relaxed);
        all.sent += sent;
        all.succeeded += successes.count;
        all.failed += sent - successes.count + self.unsent.load(Ordering::Relaxed);
        all.responses.append(&mut successes.responses);
        if let Some(reason) = self.undecoded.get() {
            all.undecoded = Some(reason.clone());
        }
    }
}

impl LoadOutcome {
    /// The responses of the successes.
    ///
    /// # Errors
    /// They exceed the limit of a list.
    pub fn responses(&self) -> Result<Items, String> {
        let advice = |problem| {
            format!(
                "{problem}; send a named request whose filter keeps only what you compare, as in `POST /orders | .id`"
            )
        };
        if (self.responses.len() as u64) < self.succeeded {
            return Err(advice(Items::too_large()));
        }
        let mut items = Items::default();
        for response in &self.responses {
            items.push(response).map_err(advice)?;
        }
        if let Some(reason) = &self.undecoded {
            items.note_undecoded(reason);
        }
        Ok(items)
    }
}
