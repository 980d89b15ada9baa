//! The saved data of stopped nodes.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use readable::joined;
use trellis_domain::NodeName;

use crate::ProviderError;

/// The copies of a cluster by label and node. `C` is the location of a copy.
#[derive(Debug)]
pub struct SavedCopies<C>(Mutex<BTreeMap<String, BTreeMap<NodeName, C>>>);

impl<C> Default for SavedCopies<C> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<C: Clone> SavedCopies<C> {
    /// Adds a copy and returns the replaced one.
    pub fn insert(&self, label: &str, node: &NodeName, copy: C) -> Option<C> {
        let mut all = self.0.lock();
        let of_label = all.entry(label.to_owned()).or_default();
        of_label.insert(node.clone(), copy)
    }

    /// The data that `source` saved as `label`.
    ///
    /// # Errors
    /// An unknown copy; the error lists the known ones.
    pub fn find(&self, label: &str, source: &NodeName) -> Result<C, ProviderError> {
        let all = self.0.lock();
        let found = all.get(label).and_then(|nodes| nodes.get(source));
        found.cloned().ok_or_else(|| {
            let saved = all.iter();
            let saved =
                saved.map(|(label, nodes)| format!("{label:?} of {}", joined(nodes.keys(), ", ")));
            let known = if all.is_empty() {
                "nothing was saved yet".to_owned()
            } else {
                format!("saved copies: {}", joined(saved, "; "))
            };
            ProviderError::UnknownCopy {
                source_node: source.clone(),
                label: label.to_owned(),
                known,
            }
        })
    }
}
