//! Kinds and roles in a plan: refuses those that the application does not have, and upgrades that it cannot apply.

use std::sync::Arc;

use cucumber::gherkin::Step;
use trellis_apps::AppFile;
use trellis_domain::{KindName, NodeName};
use trellis_settings::suggest;
use trellis_watch::Quantifier;

use super::Planner;
use crate::{
    phrase::{CHAIN, KindEffect, KindList, KindRef, NodeRef, RoleRef},
    world::Definition,
};

impl Planner<'_> {
    /// Checks the kinds among the `values` of a step, and notes their missing programs.
    pub(super) fn check_kinds(&mut self, phrase: &Definition, values: &[String], step: &Step) {
        for (parameter, value) in phrase.parameters().zip(values) {
            let kinds = match parameter {
                "node_kind" => match value.parse() {
                    Ok(KindRef(kind)) => vec![kind],
                    Err(error) => return self.problem(step, error.to_string()),
                },
                "node_kinds" if let Ok(KindList(counts)) = value.parse() => {
                    counts.kinds().cloned().collect()
                }
                "nodes" => Quantifier::split_kind(value).1.into_iter().collect(),
                "node" if phrase.is_assertion && phrase.subjects().contains(&CHAIN) => {
                    self.require_chain_of(value, step);
                    Vec::new()
                }
                _ => Vec::new(),
            };
            for kind in kinds {
                self.use_kind(&kind, step);
            }
        }
    }

    /// Refuses a claim about the chain of a `node` whose kind has none.
    fn require_chain_of(&mut self, node: &str, step: &Step) {
        let Ok(NodeRef::Named(name)) = node.parse() else {
            return;
        };
        let kind = self.cluster.kinds.get(&name).cloned().flatten();
        if let Some((file, kind)) = self.app_file().zip(kind)
            && file.is_beside_chain(Some(&kind))
        {
            let message = format!(
                "{name} serves no chain, since the kind {kind} lacks the port of the chain"
            );
            self.problem(step, message);
        }
    }

    /// Follows the kinds of the nodes.
    pub(super) fn plan_kinds(&mut self, effect: KindEffect, step: &Step) {
        let kind_of = |node: &NodeName| self.cluster.kinds.get(node).cloned().flatten();
        let is_known = |node: &NodeName| self.cluster.kinds.contains_key(node);
        let is_certain = self.cluster.managed.iter().all(is_known);
        let (nodes, to) = match effect {
            KindEffect::Founds(kinds) => {
                self.plan.has_kinds = true;
                let kinds = kinds.into_iter().map(|(node, kind)| (node, Some(kind)));
                return self.cluster.kinds.extend(kinds);
            }
            KindEffect::Starts(NodeRef::Named(node), to)
                if kind_of(&node).is_none_or(|kind| kind == to) =>
            {
                // A new node, or a plain start.
                self.cluster.kinds.insert(node, Some(to));
                return;
            }
            KindEffect::Starts(NodeRef::Named(node), to)
            | KindEffect::Upgrades(NodeRef::Named(node), to) => (vec![node], to),
            KindEffect::UpgradesAll(from, to) if is_certain => {
                let nodes = self.cluster.managed.iter().cloned();
                let nodes = nodes.filter(|node| from.is_none() || kind_of(node) == from);
                (nodes.collect(), to)
            }
            _ => return self.cluster.kinds.clear(),
        };
        let from = nodes.into_iter();
        let from = from.filter_map(|node| self.cluster.kinds.insert(node, Some(to.clone())));
        let from: Vec<Option<KindName>> = from.collect();
        let file = self.app_file().filter(|file| file.kind(&to).is_ok());
        let wrong = file.and_then(|file| file.check_upgrade(&from, &to).err());
        self.refuse_if_certain(step, wrong);
    }

    /// Refuses a word that is neither a role nor a kind.
    pub(super) fn check_role(&mut self, role: &RoleRef, step: &Step) {
        let Some(file) = self.app_file() else { return };
        let known = || file.roles().chain(file.kinds().map(KindName::as_str));
        if known().all(|known| known != role.word) {
            let (app, word) = (&file.name, role.word);
            let message = format!("the application {app} has no role or kind {word:?}");
            self.advise(step, message, suggest(word, known()));
        }
    }

    pub(super) fn use_kind(&mut self, kind: &KindName, step: &Step) {
        self.cluster.uses_kinds = true;
        if let Some(Err(error)) = self.app_file().map(|file| file.kind(kind).map(drop)) {
            return self.problem(step, error);
        }
        self.cluster.chain.add_kind(kind, step);
        let app = self.step_app();
        let missing = app.and_then(|app| app.missing_of_kinds.get(kind).cloned());
        for program in missing.into_iter().flatten() {
            if !self.lacks.contains(&program) {
                self.lacks.push(program);
            }
        }
    }

    pub(super) fn app_file(&self) -> Option<Arc<AppFile>> {
        Some(self.step_app()?.file())
    }
}
