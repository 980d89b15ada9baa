//! What the nodes have reported so far. A missing value means "no" only if its name is known to be right.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use serde_json::Value;

use crate::watch::view::{NoAnswer, NodeAnswers, Reading};

/// What some node has reported. Cheap to clone; the claims on one cluster share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reported(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The labels of the readings that found a value.
    values: BTreeSet<String>,
    /// The keys of the requests that were answered with JSON.
    json: BTreeSet<Arc<str>>,
}

impl Reported {
    /// Reads the value of `node`, and remembers that it exists.
    ///
    /// # Errors
    /// No readable answer. Text such as `error: no disk` is none where nodes otherwise answer JSON.
    pub(super) fn read(
        &self,
        reading: &Reading,
        node: &NodeAnswers,
    ) -> Result<Option<Value>, NoAnswer> {
        let found = node.read(reading)?;
        let answer = node.answer(reading).ok_or(NoAnswer)?;
        let mut state = self.state();
        if answer.text.trim_start().starts_with(['{', '[']) {
            state.json.insert(Arc::clone(&reading.key));
        } else if found.is_none() && state.json.contains(&reading.key) {
            return Err(NoAnswer);
        }
        if found.is_some() {
            state.values.insert(reading.label.clone());
        }
        Ok(found)
    }

    pub(super) fn has(&self, reading: &Reading) -> bool {
        self.state().values.contains(&reading.label)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
