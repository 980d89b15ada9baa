//! The identity of a scenario, and the steps and tags that it inherits.

use std::{fmt, path::PathBuf};

use cucumber::gherkin::{Feature, Rule, Scenario, Step};

/// Identifies a scenario in the suite. Displayed as `file:line`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ScenarioKey {
    pub(crate) feature: PathBuf,
    /// The line of its `Scenario:`, or of its row in `Examples:`.
    pub line: usize,
}

impl fmt::Display for ScenarioKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.feature.display(), self.line)
    }
}

/// A scenario with its rule and feature.
#[derive(Clone, Copy)]
pub struct ScenarioRef<'a> {
    pub(crate) feature: &'a Feature,
    pub(crate) rule: Option<&'a Rule>,
    /// The scenario itself.
    pub scenario: &'a Scenario,
}

impl<'a> ScenarioRef<'a> {
    pub(crate) fn new(
        feature: &'a Feature,
        rule: Option<&'a Rule>,
        scenario: &'a Scenario,
    ) -> Self {
        Self {
            feature,
            rule,
            scenario,
        }
    }

    /// All scenarios of `feature`, in order.
    pub fn all(feature: &'a Feature) -> Vec<Self> {
        let plain = feature.scenarios.iter();
        let mut all: Vec<Self> = plain.map(|it| Self::new(feature, None, it)).collect();
        for rule in &feature.rules {
            let scenarios = rule.scenarios.iter();
            all.extend(scenarios.map(|it| Self::new(feature, Some(rule), it)));
        }
        all
    }

    pub(crate) fn key(self) -> ScenarioKey {
        ScenarioKey {
            feature: self.feature.path.clone().unwrap_or_default(),
            line: self.scenario.position.line,
        }
    }

    /// Its unique name in lists, filters and reports.
    pub(crate) fn full_name(self) -> String {
        format!("{}: {}", self.key(), self.scenario.name)
    }

    /// All steps in running order, each with whether it belongs to a background.
    pub(crate) fn steps(self) -> impl Iterator<Item = (bool, &'a Step)> {
        let rule = self.rule.and_then(|rule| rule.background.as_ref());
        let backgrounds = self.feature.background.iter().chain(rule);
        let background = backgrounds.flat_map(|background| &background.steps);
        let own = self.scenario.steps.iter().map(|step| (false, step));
        background.map(|step| (true, step)).chain(own)
    }

    /// Its own tags and those of its rule and feature, without `@`.
    pub(crate) fn tags(self) -> impl Iterator<Item = &'a str> {
        let rule = self.rule.into_iter().flat_map(|rule| &rule.tags);
        let inherited = self.feature.tags.iter().chain(rule);
        inherited.chain(&self.scenario.tags).map(String::as_str)
    }
}

/// Removes the scenarios for which `keep` is false, and the rules and features that are empty then.
pub(crate) fn retain_scenarios(features: &mut Vec<Feature>, keep: impl Fn(&ScenarioKey) -> bool) {
    features.retain_mut(|feature| {
        let file = feature.path.clone().unwrap_or_default();
        let keep = |scenario: &Scenario| {
            keep(&ScenarioKey {
                feature: file.clone(),
                line: scenario.position.line,
            })
        };
        feature.scenarios.retain(keep);
        for rule in &mut feature.rules {
            rule.scenarios.retain(keep);
        }
        feature.rules.retain(|rule| !rule.scenarios.is_empty());
        !feature.scenarios.is_empty() || !feature.rules.is_empty()
    });
}
