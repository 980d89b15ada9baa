//! Runs the check before boot on one scenario at a time, because a suite shows a repeated problem only once.

use std::{collections::BTreeSet, fs, iter, sync::Arc};

use tempfile::TempDir;
use trellis::{
    Capability, CapabilitySet, ScenarioApp,
    settings::Settings,
    steps::check::{AppFacts, Selection, SuiteFacts, check},
};

pub(super) const CLUSTER: &str = "a cluster of 3 nodes";

/// The check for a suite with one application, which is called `sample`.
pub(super) struct Checker {
    pub(super) facts: SuiteFacts,
    folder: TempDir,
}

/// Messages, each with the index of its step. Tests compare them only with each other, so their wording may change.
pub(super) type Problems = BTreeSet<(usize, String)>;

impl Checker {
    /// For an application that supports every step.
    pub(super) fn universal() -> Self {
        let all: CapabilitySet = Capability::ALL.into_iter().collect();
        let app = AppFacts {
            name: "sample".parse().unwrap(),
            capabilities: all,
            subjects: vec!["key-value", "chain", "faucet"],
            missing: Vec::new(),
            registered: None,
        };
        let mut settings = Settings::empty(|_| Some("http://127.0.0.1:1".into()));
        settings.run.metrics_query_url = "http://127.0.0.1:1".parse().ok();
        let facts = SuiteFacts {
            apps: vec![app],
            backend: all,
            attach: vec![("static", CapabilitySet::NONE)],
            cluster_files: None,
            settings: Arc::new(settings),
            budget: 100,
            missing_is_error: false,
        };
        let folder = tempfile::tempdir().unwrap();
        Self { facts, folder }
    }

    /// For `app`, as if its program were installed.
    pub(super) fn of(app: ScenarioApp) -> Self {
        let mut checker = Self::universal();
        let facts = &mut checker.facts.apps[0];
        facts.capabilities = app.application().capabilities();
        facts.subjects.retain(|subject| match *subject {
            "key-value" => app.kv.is_some(),
            "chain" => app.chain.is_some(),
            _ => app.chain.as_ref().is_some_and(|it| it.faucet().is_some()),
        });
        facts.registered = Some(app.into());
        checker
    }

    pub(super) fn problems(&self, steps: &[&str]) -> Problems {
        let (mut text, mut first_lines) = ("Feature: F\nScenario: S\n".to_owned(), Vec::new());
        for step in steps {
            first_lines.push(text.lines().count() + 1);
            text.extend(["Given ", *step, "\n"]);
        }
        let file = self.folder.path().join("a.feature");
        fs::write(&file, text).unwrap();
        let selection = Selection {
            inputs: vec![file.display().to_string()],
            ..Selection::default()
        };
        let checked = check(self.folder.path(), &selection, &self.facts).unwrap();
        // Overwriting it would make some file systems flush it each time.
        fs::remove_file(file).unwrap();
        let problems = checked.problems.iter().flat_map(|problem| {
            let brief = problem.brief();
            let (location, message) = brief.split_once(": ").expect(&brief);
            let line: usize = location.rsplit(':').next().unwrap().parse().expect(&brief);
            let step = first_lines
                .iter()
                .position(|first| *first == line)
                .expect(&brief);
            // Further occurrences have no location, and get indexes behind the last step.
            let indexes = iter::once(step).chain(steps.len()..).take(problem.count());
            indexes
                .map(|index| (index, message.to_owned()))
                .collect::<Vec<_>>()
        });
        problems.collect()
    }
}
