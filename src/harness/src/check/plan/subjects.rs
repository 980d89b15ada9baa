//! Subjects in a plan: refuses steps that the application of the scenario does not support, such as key-value steps on a chain.

use std::path::Path;

use cucumber::gherkin::Step;
use trellis_sessions::kv::KvFeature;

use super::Planner;
use crate::{
    check::AppFacts,
    phrase::{KEY_VALUE, Reads, Recorded, unsupported},
    world::{Definition, SuiteApp},
};

impl Planner<'_> {
    /// Refuses a step whose subject the application does not support.
    pub(super) fn check_subjects(&mut self, definition: &Definition, step: &Step) {
        for subject in definition.subjects() {
            self.check_subject(subject, step);
        }
        self.check_app(|app| definition.lacking_in(app), step);
    }

    /// The same for a step that calls a node by its role.
    pub(super) fn check_leaders(&mut self, step: &Step) {
        self.check_subject(KEY_VALUE, step);
        self.check_app(|app| app.lacking_kv(&[KvFeature::Leader]), step);
    }

    pub(super) fn check_app(
        &mut self,
        lacking: impl FnOnce(&SuiteApp) -> Option<String>,
        step: &Step,
    ) {
        self.refuse(step, self.step_app().and_then(lacking));
    }

    /// Refuses a value or a request that the application does not have.
    pub(super) fn check_reads(&mut self, reads: &Reads, step: &Step) {
        let sampled = match reads {
            Reads::Command(command) => Some(Reads::Command(self.with_samples(command))),
            _ => None,
        };
        let reads = sampled.as_ref().unwrap_or(reads);
        let mut named = None;
        let lacking = |app: &SuiteApp| {
            named = reads.named_request(&app.file());
            reads.missing_in(&app.file())
        };
        self.check_app(lacking, step);
        if let Reads::Command(command) = reads {
            self.plan.file_texts.insert(format!("run {command}"));
        }
        self.may_have_files |= named.is_some() || matches!(reads, Reads::Command(_));
        let Some(request) = named else { return };
        for credential in request.credentials() {
            self.authorize(credential);
        }
        for name in request.recalled() {
            self.recall(Recorded::Value, &name, step);
        }
    }

    /// Refuses a file that is missing, unless an earlier step or a node may write it.
    pub(super) fn check_upload(&mut self, path: &str, step: &Step) {
        self.plan.file_texts.insert(path.to_owned());
        if !self.may_have_files && !self.uncertain && Path::new(path).is_relative() {
            self.check_app(|app| app.file().check_beside(path).err(), step);
        }
    }

    fn check_subject(&mut self, subject: &'static str, step: &Step) {
        self.plan.uses_keys |= subject == KEY_VALUE;
        let Some(app) = self.app_facts() else {
            return;
        };
        if app.subjects.contains(&subject) {
            return;
        }
        let message = unsupported(&app.name, subject);
        let supporting = self.facts.apps.iter();
        let supporting = supporting.filter(|app| app.subjects.contains(&subject));
        let names: Vec<&str> = supporting.map(|app| app.name.as_str()).collect();
        let has_file = self.step_app().is_some_and(|app| app.inner.file.is_some());
        let mut needed = self.clusters.needed.iter();
        let help = if let Some(other) = needed.find(|it| it.facts.subjects.contains(&subject)) {
            let name = &other.nodes.cluster;
            format!("if you mean the dependency, begin the step with `in {name},`")
        } else if has_file && subject == KEY_VALUE {
            "add `roles.leader` or a [client] table to its file".to_owned()
        } else if names.is_empty() {
            "no application of this suite supports them".to_owned()
        } else {
            let names = names.join(", ");
            format!(
                "choose another one with `the application is \"..\"`; these support them: {names}"
            )
        };
        self.advise(step, message, help);
    }

    /// The application that the current step uses.
    pub(super) fn step_app(&self) -> Option<&SuiteApp> {
        self.app_facts()?.registered.as_ref()
    }

    /// The application of the step, unless one of its programs is missing.
    pub(super) fn installed_app(&self) -> Option<SuiteApp> {
        let app = self.app_facts().filter(|app| app.missing.is_empty());
        app?.registered.clone()
    }

    /// The application of the current cluster, if the suite has it.
    pub(super) fn app_facts(&self) -> Option<&AppFacts> {
        if let Some(needed) = self.clusters.dependency() {
            return Some(&needed.facts);
        }
        let described = self.cluster.described.as_ref().map(|it| &it.app);
        if let Some(wanted) = self.cluster.app.as_ref().or(described) {
            return self.facts.apps.iter().find(|app| app.name == *wanted);
        }
        let first = self.facts.apps.first()?;
        let needs_name = |app: &SuiteApp| app.must_be_named || app.ambiguity().is_some();
        let is_default =
            !self.facts.needs_file(first) && !first.registered.as_ref().is_some_and(needs_name);
        is_default.then_some(first)
    }
}
