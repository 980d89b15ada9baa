//! What the nodes have reported so far. A missing value means "no" only if its name is known to be right.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use trellis_requests::{NoAnswer, Spelling, ValueReader, json::Value};

use crate::view::{NodeAnswers, Reading};

/// What some node has reported. Cheap to clone; the claims on one cluster share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reported {
    /// The labels of the readings that found a value, each with the key of its request.
    labels: Arc<Mutex<BTreeMap<String, String>>>,
    reader: Arc<ValueReader>,
}

impl Reported {
    /// Reads the value of `node`, and remembers that it exists.
    pub(super) fn read(
        &self,
        reading: &Reading,
        node: &NodeAnswers,
    ) -> Result<Option<Value>, NoAnswer> {
        let value = reading.value.as_ref().ok_or(NoAnswer)?;
        let answer = node.answer(reading).ok_or(NoAnswer)?;
        let found = self.reader.read(&reading.key, value, answer)?;
        if found.is_some() {
            self.add(reading);
        }
        Ok(found)
    }

    pub(super) fn add(&self, reading: &Reading) {
        let mut labels = self.labels.lock();
        if !labels.contains_key(&reading.label) {
            labels.insert(reading.label.clone(), reading.request.key());
        }
    }

    pub(crate) fn spelling(&self) -> &Spelling {
        &self.reader.spelling
    }

    pub(super) fn has(&self, reading: &Reading) -> bool {
        let is_found = self.labels.lock().contains_key(&reading.label);
        is_found && self.misspelling(reading).is_none()
    }

    /// The reason why it does not have `reading`.
    pub(crate) fn doubt(&self, reading: &Reading) -> String {
        let label = &reading.label;
        self.misspelling(reading)
            .unwrap_or_else(|| format!("no node has ever reported {label}, so check its spelling"))
    }

    fn misspelling(&self, reading: &Reading) -> Option<String> {
        let (labels, label) = (self.labels.lock(), &reading.label);
        self.spelling()
            .doubt(labels.get(label)?, reading.value.as_ref()?, label)
    }
}
