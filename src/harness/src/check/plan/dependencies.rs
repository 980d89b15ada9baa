//! The dependencies of an application, as the check knows them.

use std::{cell::RefCell, rc::Rc, sync::Arc};

use trellis_apps::NeededNodes;
use trellis_sessions::Needed;

use super::{Lookup, Planner, chains::Refusals, overrides::Samples};
use crate::{
    check::{AppFacts, OwnPhrases, problem::Problem},
    world::SuiteApp,
};

/// One dependency. All scenarios of its application share this.
pub(crate) struct NeededCluster {
    pub(super) nodes: NeededNodes,
    pub(super) facts: AppFacts,
    /// The phrases of its file.
    pub(super) phrases: Arc<OwnPhrases>,
    /// The mistakes in those, until a step has reported them.
    pub(super) mistakes: RefCell<Vec<Problem>>,
    /// Those of a [`Lookup`] are by the name of an application, which another one may have too.
    pub(super) caches: RefCell<(Samples, Refusals)>,
}

impl NeededCluster {
    fn new(needed: Needed<'_>, dependent: &AppFacts) -> Self {
        let app = SuiteApp::from(needed.app.clone());
        let file = needed.app.file.as_ref();
        let (phrases, mistakes) = file.map_or_default(|it| OwnPhrases::of(it.file()));
        Self {
            nodes: needed.nodes,
            facts: AppFacts {
                name: app.name().clone(),
                capabilities: app.inner.application().capabilities(),
                subjects: app.subjects(),
                missing: dependent.missing.clone(),
                registered: Some(app),
            },
            phrases: Arc::new(phrases),
            mistakes: RefCell::new(mistakes),
            caches: RefCell::default(),
        }
    }
}

impl Planner<'_> {
    /// The dependencies of the scenario's application, directly or not.
    pub(super) fn needed_clusters(&self, lookup: &mut Lookup) -> Rc<[NeededCluster]> {
        let Some(facts) = self.app_facts() else {
            return Rc::default();
        };
        let needed = lookup.needed.entry(facts.name.clone()).or_insert_with(|| {
            let all = facts.registered.iter().flat_map(|it| it.inner.all_needed());
            all.map(|it| NeededCluster::new(it, facts)).collect()
        });
        Rc::clone(needed)
    }
}
