//! What the plans of all scenarios share.

use std::{collections::HashMap, rc::Rc, sync::Arc};

use cucumber::gherkin::Step;
use trellis_domain::AppName;

use super::{
    chains::Refusals, dependencies::NeededCluster, overrides::Samples, snapshots::SnapshotStore,
};
use crate::{
    check::{OwnPhrases, SuiteFacts},
    world::{Definitions, Found},
};

/// A cache of steps by text, of configurations by application, and of stored snapshots.
#[derive(Default)]
pub(crate) struct Lookup {
    steps: HashMap<String, Found>,
    /// The phrases of the file of each application.
    pub(in crate::check) own: HashMap<AppName, Arc<OwnPhrases>>,
    /// The dependencies of each application.
    pub(super) needed: HashMap<AppName, Rc<[NeededCluster]>>,
    pub(super) samples: Samples,
    pub(super) refusals: Refusals,
    pub(super) snapshots: SnapshotStore,
}

impl Lookup {
    pub(in crate::check) fn new(facts: &SuiteFacts) -> Self {
        Self {
            snapshots: SnapshotStore::new(facts.snapshots.clone(), facts.confined_by),
            ..Self::default()
        }
    }

    /// Whether `text` is a step with any application.
    pub(in crate::check) fn is_step(&self, text: &str) -> bool {
        let text = crate::world::split_text(text).1;
        !matches!(Definitions::get().find(text), Found::Undefined(_))
            || self.own.values().any(|it| it.has(text))
    }

    pub(super) fn find(&mut self, step: &Step) -> Found {
        if let Some(found) = self.steps.get(&step.value) {
            return found.clone();
        }
        let found = Definitions::get().find(&step.value);
        self.steps.insert(step.value.clone(), found.clone());
        found
    }
}
