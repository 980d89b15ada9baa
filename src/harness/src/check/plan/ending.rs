//! What the check asks of a scenario as a whole, after its last step: an application, programs, and room for its nodes.

use trellis_sessions::{FindError, Program};

use super::Planner;
use crate::{
    check::{AppFacts, problem::Problem},
    world::ScenarioPlan,
};

impl Planner<'_> {
    /// The plan, after the steps.
    pub(super) fn finish(mut self) -> ScenarioPlan {
        self.check_configured();
        self.check_opt_in_names();
        let line = self.target.scenario.position.line;
        let at = |message: String| Problem::new(&self.loaded.text, line, message);
        // A background does not count: it is for the steps that follow it.
        if self.target.scenario.steps.is_empty() {
            let message = "the scenario has no steps, so it would pass without doing anything";
            self.problems.add(at(message.to_owned()));
        }
        self.plan.nodes_max = self.plan.nodes_max.max(self.cluster.managed.len());
        self.plan.nodes.extend(self.cluster.managed.iter().cloned());
        self.plan.app.clone_from(&self.cluster.app);
        if self.lacks_app() {
            let first = self.facts.apps.first();
            let error = first.and_then(|it| it.registered.as_ref()?.ambiguity());
            if let Some(error) = error.or((!self.uncertain).then_some(FindError::NoDefault)) {
                let help = "or name one with `the application is \"..\"`".to_owned();
                self.problems.add(at(error.to_string()).with_help(help));
            }
        }
        if let Some(name) = self.app_without_program() {
            let message = format!(
                "the scenario starts nodes, but the file of {name} has neither `program` nor `image`"
            );
            let help = "set one of them, or name running nodes with `external nodes:`".to_owned();
            self.problems.add(at(message).with_help(help));
        }
        self.plan.missing = self.missing();
        if self.kept.is_some() {
            // Its owner has prepared for them.
            self.plan.faults = trellis_bootstrap::FaultSupport::default();
        }
        if self.plan.nodes_max > self.facts.budget {
            let message = format!(
                "the scenario has {} nodes, and at most {} may run at one time",
                self.plan.nodes_max, self.facts.budget
            );
            let help = "raise the node budget with --nodes, or use fewer nodes".to_owned();
            self.problems.add(at(message).with_help(help));
        }
        if self.facts.missing_is_error {
            for program in &self.plan.missing {
                let install = Some(program.install()).filter(|it| !it.is_empty());
                let install = install.unwrap_or("install it");
                let help = format!("{install}; or skip the scenario with --missing skip");
                self.problems
                    .add(at(program.missing_message()).with_help(help));
            }
        }
        self.plan
    }

    /// Whether the scenario names no application, and no default one can run its nodes.
    fn lacks_app(&self) -> bool {
        let is_unfit = |app: &AppFacts| self.starts_nodes_of_app() && self.facts.needs_file(app);
        self.cluster.app.is_none() && self.app_facts().is_none_or(is_unfit)
    }

    fn starts_nodes_of_app(&self) -> bool {
        !self.cluster.managed.is_empty() && self.cluster.described.is_none()
    }

    /// The name of its application, if it starts nodes from a file that only describes running ones.
    fn app_without_program(&self) -> Option<String> {
        let file = self.step_app()?.inner.file.as_ref()?.file();
        let has_only_chain =
            file.chain().is_some() && file.program.is_none() && file.image.is_none();
        (self.starts_nodes_of_app() && has_only_chain).then(|| file.name.to_string())
    }

    /// The programs that it needs and that this machine lacks.
    fn missing(&self) -> Vec<Program> {
        let starts_nodes = !self.cluster.managed.is_empty() || self.borrowed.foreign > 0;
        let app = self.app_facts().filter(|_| starts_nodes);
        let missing = app.into_iter().flat_map(|app| &app.missing);
        missing.chain(&self.lacks).cloned().collect()
    }
}
