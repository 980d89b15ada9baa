//! Dependencies in a plan: a step that names the node of one is checked against the file of that node.

use trellis_domain::NodeName;
use trellis_sessions::ScenarioApp;

use super::Planner;
use crate::{
    phrase::Reach,
    world::{Definition, SuiteApp},
};

/// How the current step treats dependencies.
#[derive(Default)]
pub(super) struct Focus {
    pub(super) accepts_dependencies: bool,
    /// The dependency in whose cluster it runs.
    pub(super) app: Option<SuiteApp>,
}

impl Planner<'_> {
    pub(super) fn focus_of(&self, phrase: &Definition, values: &[String]) -> Focus {
        let has_cluster = !self.managed.is_empty() || self.borrowed.is_attached();
        let node = phrase.focus(values).filter(|_| has_cluster);
        let app = node.and_then(|node| self.dependency(node.name()?));
        Focus {
            accepts_dependencies: !self.managed.is_empty() && phrase.reach() != Reach::Members,
            app: app.cloned().map(SuiteApp::from),
        }
    }

    /// The application that the current step uses.
    pub(super) fn step_app(&self) -> Option<&SuiteApp> {
        self.focus
            .app
            .as_ref()
            .or_else(|| self.app_facts()?.registered.as_ref())
    }

    /// The application of `name`, if that is the node of a dependency. The scenario's own nodes take precedence.
    pub(super) fn dependency(&self, name: &NodeName) -> Option<&ScenarioApp> {
        let mut nodes = self.dependencies().into_iter();
        nodes
            .find(|(node, _)| node == name && !self.knows(name))
            .map(|(_, app)| app)
    }

    pub(super) fn dependencies(&self) -> Vec<(NodeName, &ScenarioApp)> {
        let app = self.app_facts().and_then(|app| app.registered.as_ref());
        app.map_or_default(|app| app.inner.needed_nodes())
    }

    /// Why the current step cannot name this dependency.
    pub(super) fn refusal_of_dependency(&self, name: &NodeName) -> Option<String> {
        if self.managed.is_empty() {
            return Some(format!(
                "the dependency {name} starts with the first managed node, and the scenario has none so far"
            ));
        }
        (!self.focus.accepts_dependencies).then(|| {
            format!("{name} is a dependency, and this step is only for the members of the cluster")
        })
    }
}
