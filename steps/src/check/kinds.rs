//! Kinds and roles in a plan: refuses those that the application does not have.

use std::sync::Arc;

use cucumber::gherkin::Step;
use trellis_apps::{AppFile, Quantifier};
use trellis_domain::KindName;
use trellis_settings::suggest;

use super::plan::Planner;
use crate::{
    kinds::{KindList, KindRef},
    roles::RoleRef,
};

impl Planner<'_> {
    /// Checks the kinds among the `values` of a step, and notes their missing programs.
    pub(super) fn check_kinds(&mut self, expression: &str, values: &[String], step: &Step) {
        let parameters = expression.split('{').skip(1);
        let parameters = parameters.filter_map(|rest| Some(rest.split_once('}')?.0));
        for (parameter, value) in parameters.zip(values) {
            let kinds = match parameter {
                "node_kind" => match value.parse() {
                    Ok(KindRef(kind)) => vec![kind],
                    Err(error) => return self.problem(step, error.to_string(), None),
                },
                "node_kinds" => {
                    let counts = value.parse::<KindList>().into_iter();
                    counts
                        .flat_map(|it| it.0.kinds().cloned().collect::<Vec<_>>())
                        .collect()
                }
                "nodes" => Quantifier::split_kind(value).1.into_iter().collect(),
                _ => Vec::new(),
            };
            for kind in kinds {
                self.use_kind(&kind, step);
            }
        }
    }

    /// Refuses a word that is neither a role nor a kind.
    pub(super) fn check_role(&mut self, role: &RoleRef, step: &Step) {
        let Some(file) = self.app_file() else { return };
        let known = || file.roles().chain(file.kinds().map(KindName::as_str));
        if known().all(|known| known != role.word) {
            let (app, word) = (&file.name, role.word);
            let message = format!("the application {app} has no role or kind {word:?}");
            self.problem(step, message, Some(suggest(word, known())));
        }
    }

    fn use_kind(&mut self, kind: &KindName, step: &Step) {
        self.uses_kinds = true;
        if let Some(Err(error)) = self.app_file().map(|file| file.kind(kind).map(drop)) {
            return self.problem(step, error, None);
        }
        let app = self.app_facts().and_then(|app| app.registered.as_ref());
        let missing = app.and_then(|app| app.missing_of_kinds.get(kind).cloned());
        for program in missing.into_iter().flatten() {
            if !self.lacks.contains(&program) {
                self.lacks.push(program);
            }
        }
    }

    fn app_file(&self) -> Option<Arc<AppFile>> {
        Some(self.app_facts()?.registered.as_ref()?.file())
    }
}
