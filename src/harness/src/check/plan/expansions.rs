//! Phrases of the application file and of `expands!` in a plan: each is checked as the steps that it stands for.

use std::sync::Arc;

use cucumber::gherkin::Step;

use super::{Defined, Lookup, Planner};
use crate::{
    check::{OwnPhrases, own_phrases::composite_phrase, undefined::Vocabulary},
    phrase::{CHAIN, SnapshotEffect},
    world::{Expansion, aimed_text, split_step},
};

impl Planner<'_> {
    /// Applies the steps that `step` stands for, and returns them. `None` if its phrase stands for no other steps.
    pub(super) fn plan_own_phrase(
        &mut self,
        step: &Step,
        lookup: &mut Lookup,
    ) -> Option<Vec<(Defined, Step)>> {
        let own = self.own_phrases(lookup);
        if self.loaded.unfilled.contains(&step.position.line) {
            return None;
        }
        let expansion = expansion_of(step, &own).or_else(|| self.aimed_expansion(step, &own))?;
        Some(match expansion {
            Ok(expansion) => self.follow(expansion, lookup),
            Err(message) => {
                self.uncertain = true;
                self.follow_snapshot(SnapshotEffect::Unknown, step);
                self.problem(step, message);
                Vec::new()
            }
        })
    }

    /// That of a step which begins with a cluster. The phrases of that cluster's file come before the scenario's `own`.
    fn aimed_expansion(
        &mut self,
        step: &Step,
        own: &OwnPhrases,
    ) -> Option<Result<Expansion, String>> {
        let (name, step) = split_step(step);
        let name = name?;
        let needed = self.clusters.find(&name)?;
        self.problems.extend(needed.mistakes.take());
        let expansion =
            expansion_of(&step, &needed.phrases).or_else(|| expansion_of(&step, own))?;
        Some(expansion.map(|mut expansion| {
            for inner in &mut expansion.steps {
                inner.step.value = aimed_text(&name, &inner.step.value);
            }
            expansion
        }))
    }

    fn follow(&mut self, expansion: Expansion, lookup: &mut Lookup) -> Vec<(Defined, Step)> {
        let ((file, line), mut defined) = (&expansion.place, Vec::new());
        for inner in &expansion.steps {
            self.origin = (!inner.is_outer).then(|| format!("{} ({file}:{line})", inner.origin()));
            for variable in &inner.arguments {
                self.record_argument(variable, &inner.step);
            }
            let definition =
                self.with_lent(&inner.lent, &inner.step, |it| it.step(&inner.step, lookup));
            defined.extend(definition.map(|it| (it, inner.step.clone())));
        }
        self.origin = None;
        self.plan
            .expansions
            .insert(self.step_number, Arc::new(expansion));
        defined
    }

    /// Reports a step without a phrase, or with one of another application.
    pub(super) fn undefined(&mut self, phrase: Arc<str>, step: &Step, lookup: &Lookup) {
        let mut needed = self.clusters.needed.iter();
        if let Some(needed) = needed.find(|it| it.phrases.has(&step.value)) {
            let name = &needed.nodes.cluster;
            let message = format!("{:?} is a phrase of the dependency {name}", step.value);
            return self.advise(step, message, format!("begin the step with `in {name},`"));
        }
        let mut apps = self.facts.apps.iter().map(|it| &it.name);
        let defines = |name: &&_| lookup.own.get(*name).is_some_and(|it| it.has(&step.value));
        if let Some(other) = apps.find(defines) {
            let message = format!("{:?} is a phrase of the application {other}", step.value);
            let help = format!("write `the application is \"{other}\"` before it");
            return self.advise(step, message, help);
        }
        let app = self.app_facts();
        let vocabulary = Vocabulary {
            app: app.map(|it| it.name.clone()),
            own: self.own_phrases(lookup),
            has_chain: app.is_none_or(|it| it.subjects.contains(&CHAIN)),
        };
        self.problems
            .undefined
            .add(phrase, step, &self.loaded.text, vocabulary);
    }

    fn own_phrases(&self, lookup: &Lookup) -> Arc<OwnPhrases> {
        let own = self.app_facts().and_then(|app| lookup.own.get(&app.name));
        own.cloned().unwrap_or_default()
    }
}

/// The steps that `step` stands for, if it has a phrase among `own` or one of `expands!`.
fn expansion_of(step: &Step, own: &OwnPhrases) -> Option<Result<Expansion, String>> {
    let found = own.find(&step.value).transpose();
    let found = found.or_else(|| composite_phrase(&step.value).transpose())?;
    Some(found.and_then(|phrase| {
        let failed = |it| format!("the phrase {:?} {it}", phrase.written.expression);
        own.expand(phrase, step).map_err(failed)
    }))
}
