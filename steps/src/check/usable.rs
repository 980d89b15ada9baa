//! Whether an application can use a phrase at all, whatever its arguments.

use crate::world::{Definition, SuiteApp};

impl Definition {
    /// Whether `app` has the subjects, the features and the kinds of nodes that this phrase needs.
    pub(crate) fn is_usable_with(&self, app: &SuiteApp) -> bool {
        let subjects = app.subjects();
        let is_kind = |parameter| matches!(parameter, "node_kind" | "node_kinds");
        self.subjects().iter().all(|it| subjects.contains(it))
            && self.lacking_in(app).is_none()
            && (!self.parameters().any(is_kind) || app.file().kinds().next().is_some())
    }

    /// Why the key-value store or the chain of `app` cannot run it.
    pub(crate) fn lacking_in(&self, app: &SuiteApp) -> Option<String> {
        let declaration = self.declaration?;
        app.lacking_kv_for(declaration).or_else(|| {
            let (chain, name) = (app.chain()?, app.name());
            let mut features = declaration.chain_features.iter();
            let why = features.find_map(|feature| chain.lacks(*feature))?;
            Some(format!(
                "the application {name} cannot run this step: {why}"
            ))
        })
    }
}
