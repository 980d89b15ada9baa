//! Whether an application can use a phrase at all, whatever its arguments.

use trellis_sessions::chain::ChainFeature;

use crate::{
    phrase::KEY_VALUE,
    world::{Definition, SuiteApp},
};

impl Definition {
    /// Whether `app` has the subjects, the features and the kinds of nodes that this phrase needs.
    pub(crate) fn is_usable_with(&self, app: &SuiteApp) -> bool {
        let subjects = app.subjects();
        let is_kind = |parameter| matches!(parameter, "node_kind" | "node_kinds");
        // A phrase of another topic may need a leader too.
        let needs_store = self
            .declaration
            .is_some_and(|it| !it.kv_features.is_empty());
        self.subjects().iter().all(|it| subjects.contains(it))
            && (!needs_store || subjects.contains(&KEY_VALUE))
            && self.lacking_in(app).is_none()
            && (!self.parameters().any(is_kind) || app.file().kinds().next().is_some())
    }

    /// Why the key-value store or the chain of `app` cannot run it.
    pub(crate) fn lacking_in(&self, app: &SuiteApp) -> Option<String> {
        let declaration = self.declaration?;
        app.lacking_kv_for(declaration).or_else(|| {
            let (chain, name) = (app.chain()?, app.name());
            // Wallets need transactions, even if the binding refuses every feature that it does not list.
            let is_implied = |it| {
                it == ChainFeature::Transactions && chain.lacks(ChainFeature::Wallets).is_none()
            };
            let mut features = declaration
                .chain_features
                .iter()
                .filter(|it| !is_implied(**it));
            let why = features.find_map(|feature| chain.lacks(*feature))?;
            Some(format!(
                "the application {name} cannot run this step: {why}"
            ))
        })
    }
}
