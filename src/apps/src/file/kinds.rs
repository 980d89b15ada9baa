//! The kinds of an application file. Each is an application file of its own.

use std::sync::Arc;

use trellis_domain::{KindName, NodeName};
use trellis_settings::suggest;

use super::AppFile;
use crate::{Condition, Request, claim::leader_condition};

impl AppFile {
    /// The names of its kinds.
    pub fn kinds(&self) -> impl Iterator<Item = &KindName> {
        self.kinds.keys()
    }

    /// The file with the fields of `kind` in place of its own.
    ///
    /// # Errors
    /// An unknown kind, with the nearest known one.
    pub fn kind(&self, kind: &KindName) -> Result<&Arc<Self>, String> {
        self.kinds.get(kind).ok_or_else(|| {
            let help = if self.roles().any(|role| role == kind.as_str()) {
                format!("it is a role, for `the {kind} node` and `a {kind} node`")
            } else {
                suggest(kind.as_str(), self.kinds().map(KindName::as_str))
            };
            let (app, kind) = (&self.name, kind.as_str());
            format!("the application {app} has no kind {kind:?}; {help}")
        })
    }

    /// The names of the roles of all its kinds.
    pub fn roles(&self) -> impl Iterator<Item = &str> {
        let files = self.with_kinds();
        files.flat_map(|(_, file)| file.roles.keys().map(String::as_str))
    }

    /// The condition under which `node` has `role`, if a kind defines that.
    pub fn role_condition(&self, role: &str, node: &NodeName) -> Option<Condition> {
        let template = self.with_kinds().find_map(|(_, it)| it.roles.get(role))?;
        leader_condition(node.as_str(), template)
    }

    /// Passes a `program` or `image` that a caller has replaced on to the kinds that inherit it.
    pub(crate) fn update_kinds(&mut self) {
        for kind in self.kinds.values_mut().map(Arc::make_mut) {
            let (program, image) = kind.inherits;
            // A template may give each kind another value.
            if program && kind.program_template.is_none() {
                kind.program.clone_from(&self.program);
            }
            if image && kind.image_template.is_none() {
                kind.image.clone_from(&self.image);
            }
        }
    }

    /// The file of the nodes of `kind`.
    pub(crate) fn of_kind<'a>(self: &'a Arc<Self>, kind: Option<&KindName>) -> &'a Arc<Self> {
        kind.and_then(|kind| self.kinds.get(kind)).unwrap_or(self)
    }

    /// The file itself, then that of each kind.
    pub(crate) fn with_kinds(&self) -> impl Iterator<Item = (Option<&KindName>, &Self)> {
        let kinds = self.kinds.iter().map(|(kind, file)| (Some(kind), &**file));
        std::iter::once((None, self)).chain(kinds)
    }

    /// The request that `find` gives, in the form that each kind has. `name` is for messages.
    pub(super) fn request_by_kind(
        &self,
        name: &str,
        find: impl Fn(&Self) -> Option<Request>,
    ) -> Option<Request> {
        if self.kinds.is_empty() {
            return find(self);
        }
        let files = self.with_kinds();
        let variants = files.filter_map(|(kind, file)| Some((kind.cloned(), find(file)?)));
        Request::of_variants(name, variants.collect())
    }
}
