//! The values that nodes have reported. A missing value means "no" only if its name is known to be right.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use serde_json::Value;

use crate::view::Reading;

/// The values that some node has reported. Cheap to clone; the claims on one cluster share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reported(Arc<Mutex<BTreeSet<String>>>);

impl Reported {
    /// Records what a node has for `reading`.
    pub(super) fn note(&self, reading: &Reading, found: Option<&Value>) {
        if found.is_some() && !self.has(reading) {
            self.values().insert(reading.label.clone());
        }
    }

    pub(super) fn has(&self, reading: &Reading) -> bool {
        self.values().contains(&reading.label)
    }

    fn values(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
