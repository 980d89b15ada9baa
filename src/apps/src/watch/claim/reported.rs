//! What the nodes have reported so far. A missing value means "no" only if its name is known to be right.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use serde_json::Value;

use crate::{
    request::reader::{NoAnswer, ValueReader, suspect_key},
    watch::view::{NodeAnswers, Reading},
};

/// What some node has reported. Cheap to clone; the claims on one cluster share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reported {
    /// The labels of the readings that found a value, each with the key of its filter that no answer has had.
    labels: Arc<Mutex<BTreeMap<String, Option<String>>>>,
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
        let mut labels = self.labels();
        if found.is_some() && labels.get(&reading.label) != Some(&None) {
            let suspect = suspect_key(&reading.request, value, answer);
            labels.insert(reading.label.clone(), suspect.map(str::to_owned));
        }
        Ok(found)
    }

    pub(super) fn has(&self, reading: &Reading) -> bool {
        self.labels().get(&reading.label) == Some(&None)
    }

    /// The reason why it does not have `reading`.
    pub(crate) fn doubt(&self, reading: &Reading) -> String {
        let label = &reading.label;
        match self.labels().get(label) {
            Some(Some(key)) => format!(
                "no node has ever reported `.{key}`, from which {label} is computed, so check its spelling, or give it a default with `//`"
            ),
            _ => format!("no node has ever reported {label}, so check its spelling"),
        }
    }

    fn labels(&self) -> MutexGuard<'_, BTreeMap<String, Option<String>>> {
        self.labels.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
