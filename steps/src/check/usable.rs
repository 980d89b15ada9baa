//! Whether an application can use a phrase at all, whatever its arguments.

use super::{chains, definitions::Definition};
use crate::{SuiteApp, kv, subject::Subject};

impl Definition {
    /// Whether `app` has the subjects, the features and the kinds of nodes that this phrase needs.
    pub(crate) fn is_usable_with(&self, app: &SuiteApp) -> bool {
        let (path, subjects) = (self.location.path, app.subjects());
        let has_kinds = || app.file().kinds().next().is_some();
        Subject::of(path).all(|subject| subjects.contains(&subject.name))
            && kv::require(app, kv::features_of(path, &self.expression)).is_ok()
            && chains::lacking(self, app).is_none()
            && (!self.expression.contains("{node_kind") || has_kinds())
    }
}
