//! What the nodes have reported so far. A missing value means "no" only if its name is known to be right.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use serde_json::Value;

use crate::{
    request::reader::{NoAnswer, ValueReader},
    watch::view::{NodeAnswers, Reading},
};

/// What some node has reported. Cheap to clone; the claims on one cluster share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reported {
    /// The labels of the readings that found a value.
    labels: Arc<Mutex<BTreeSet<String>>>,
    reader: Arc<ValueReader>,
}

impl Reported {
    /// Reads the value of `node`, and remembers that it exists.
    pub(super) fn read(
        &self,
        reading: &Reading,
        node: &NodeAnswers,
    ) -> Result<Option<Value>, NoAnswer> {
        let (value, answer) = reading
            .value
            .as_ref()
            .zip(node.answer(reading))
            .ok_or(NoAnswer)?;
        let found = self.reader.read(&reading.key, value, answer)?;
        if found.is_some() {
            self.labels().insert(reading.label.clone());
        }
        Ok(found)
    }

    pub(super) fn has(&self, reading: &Reading) -> bool {
        self.labels().contains(&reading.label)
    }

    fn labels(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.labels.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
