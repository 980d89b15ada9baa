//! The kinds of an application file. Each is an application file of its own.

use std::{collections::BTreeSet, sync::Arc};

use trellis_domain::{KindName, NodeKinds, NodeName};
use trellis_requests::{Condition, Request, Variables, template};
use trellis_settings::suggest;

use super::AppFile;

impl AppFile {
    /// The names of its kinds.
    pub fn kinds(&self) -> impl Iterator<Item = &KindName> {
        self.kinds.keys()
    }

    /// The file with the fields of `kind` in place of its own.
    ///
    /// # Errors
    /// An unknown kind, with the nearest known one; or an inherited kind that would ignore a field
    /// of this file.
    pub fn kind(&self, kind: &KindName) -> Result<&Arc<Self>, String> {
        let file = self.kinds.get(kind).ok_or_else(|| {
            let help = if self.roles().any(|role| role == kind.as_str()) {
                format!("it is a role, for `the {kind} node` and `a {kind} node`")
            } else {
                suggest(kind.as_str(), self.kinds().map(KindName::as_str))
            };
            let (app, kind) = (&self.name, kind.as_str());
            format!("the application {app} has no kind {kind:?}; {help}")
        })?;
        file.refusal.clone().map_or(Ok(file), Err)
    }

    /// Checks that nodes can have these `kinds`, such as the nodes of a dependency.
    ///
    /// # Errors
    /// See [`AppFile::kind`].
    #[doc(hidden)]
    pub fn check_kinds(&self, kinds: &NodeKinds) -> Result<(), String> {
        kinds.values().try_for_each(|it| self.kind(it).map(drop))
    }

    /// Checks that an upgrade of nodes of the kinds `from` changes one of them, and leaves out no part of the kind `to`.
    ///
    /// # Errors
    /// What it would not do, with advice.
    #[doc(hidden)]
    pub fn check_upgrade(&self, from: &[Option<KindName>], to: &KindName) -> Result<(), String> {
        let new = self.kind(to)?;
        let file = |kind: &Option<KindName>| {
            let own = kind.as_ref().and_then(|kind| self.kinds.get(kind));
            own.map_or(self, |own| &**own)
        };
        for old in from.iter().map(file) {
            let has_run = |text: &String| old.init.iter().any(|it| it.text == *text);
            if let Some(command) = new.init.iter().find(|it| !has_run(&it.text)) {
                return Err(format!(
                    "an upgrade to \"{to}\" cannot run `{}` of its `init`, which is for empty data; move a migration to `migrate`, or give both kinds the same `init`, and their differences as `values`",
                    command.text
                ));
            }
        }
        let is_unchanged =
            |kind: &Option<KindName>| kind.as_ref() == Some(to) || file(kind).runs_like(new);
        if from.is_empty() || !from.iter().all(is_unchanged) {
            return Ok(());
        }
        let why = if from.iter().all(|kind| kind.as_ref() == Some(to)) {
            "each node has that kind already; for a restart, leave out the kind"
        } else {
            "the old kind has the same fields; give the new one another `program` or `image`"
        };
        Err(format!(
            "an upgrade to \"{to}\" would change nothing: {why}"
        ))
    }

    /// The names of the roles of all its kinds, each once.
    pub fn roles(&self) -> impl Iterator<Item = &str> {
        let roles = self
            .all_kinds()
            .flat_map(|file| file.roles.keys().map(String::as_str));
        roles.collect::<BTreeSet<_>>().into_iter()
    }

    /// The condition under which `node` has `role`, if a kind defines that.
    pub fn role_condition(&self, role: &str, node: &NodeName) -> Option<Condition> {
        let template = self.all_kinds().find_map(|it| it.roles.get(role))?;
        leader_condition(node.as_str(), template)
    }

    /// Whether a node of this kind would be the same as one of the `other`.
    #[doc(hidden)]
    pub fn runs_like(&self, other: &Self) -> bool {
        self.program == other.program
            && self.image == other.image
            && self.written.is_same(&other.written)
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
    #[doc(hidden)]
    pub fn with_kinds(&self) -> impl Iterator<Item = (Option<&KindName>, &Self)> {
        let kinds = self.kinds.iter().map(|(kind, file)| (Some(kind), &**file));
        std::iter::once((None, self)).chain(kinds)
    }

    /// The same without the names of the kinds.
    pub(crate) fn all_kinds(&self) -> impl Iterator<Item = &Self> {
        self.with_kinds().map(|(_, file)| file)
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

/// The condition of a template that can use `node.name`.
pub fn leader_condition(name: &str, template: &str) -> Option<Condition> {
    let node = Variables::from([("name".to_owned(), name.into())]);
    let variables = Variables::from([("node".to_owned(), node.into())]);
    template::render(template, &variables).ok()?.parse().ok()
}
