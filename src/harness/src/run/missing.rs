//! Missing programs: with `--missing skip`, scenarios whose application lacks one on this machine are skipped with the reason. The check finds them, and cucumber never gets them.

use std::collections::BTreeMap;

use cucumber::gherkin::Feature;
use trellis_sessions::Program;

use crate::world::{Plans, retain_scenarios};

/// How many scenarios lack each program.
pub(crate) fn count(plans: &Plans) -> BTreeMap<Program, usize> {
    let mut counts = BTreeMap::new();
    for program in plans.values().flat_map(|plan| &plan.missing) {
        *counts.entry(program.clone()).or_default() += 1;
    }
    counts
}

/// The features without the scenarios that lack a program.
pub(crate) fn runnable(mut features: Vec<Feature>, plans: &Plans) -> Vec<Feature> {
    retain_scenarios(&mut features, |key| {
        plans.get(key).is_none_or(|plan| plan.missing.is_empty())
    });
    features
}

#[cfg(test)]
mod tests {
    use cucumber::gherkin::GherkinEnv;

    use super::*;
    use crate::world::{ScenarioKey, ScenarioPlan};

    #[test]
    fn scenarios_that_lack_a_program_are_not_run() {
        let text = "Feature: F\n  Scenario: here\n  Scenario: there\n  Rule: R\n    Scenario: there, too\n";
        let mut feature = Feature::parse(text, GherkinEnv::default()).unwrap();
        feature.path = Some("f.feature".into());
        let plan = ScenarioPlan {
            missing: vec![Program::named("etcd", "apt-get install etcd-server")],
            ..ScenarioPlan::default()
        };
        let runnable = |lines: &[usize]| {
            let key = |line: &usize| ScenarioKey {
                feature: "f.feature".into(),
                line: *line,
            };
            let plans = lines.iter().map(|line| (key(line), plan.clone()));
            runnable(vec![feature.clone()], &plans.collect())
        };
        assert_eq!(runnable(&[]), std::slice::from_ref(&feature));
        let [left] = &runnable(&[3, 5])[..] else {
            panic!("one feature is left");
        };
        assert_eq!((left.scenarios.len(), left.rules.len()), (1, 0));
        assert_eq!(left.scenarios[0].name, "here");
        assert_eq!(runnable(&[2, 3, 5]), []);
    }
}
