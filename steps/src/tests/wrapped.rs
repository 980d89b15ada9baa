//! The plan of a step depends neither on its words nor on an own phrase around it.

use std::{collections::BTreeMap, fmt::Write as _};

use trellis_apps::{AppFile, FileApp};

use super::*;

/// The plan of each scenario of `feature` by its line, and the problems.
fn planned(feature: &str, facts: &SuiteFacts) -> (BTreeMap<usize, String>, Vec<String>) {
    let features = Features::new(&[("a.feature", feature)]);
    let checked = check(&features.root(), &Selection::default(), facts).unwrap();
    let root = features.root().display().to_string();
    let plans = checked.plans.into_iter().map(|(key, mut plan)| {
        plan.expansions.clear();
        (key.line, format!("{plan:?}").replace(&root, ""))
    });
    let problems = checked
        .problems
        .iter()
        .map(|it| it.brief().replace(&root, ""));
    (plans.collect(), problems.collect())
}

#[test]
fn each_shipped_step_gets_the_same_plan_inside_an_own_phrase() {
    let mut file =
        "image = 'none'\nports.http = 80\nwatch.status = 'GET /'\n[phrases]\n".to_owned();
    let mut direct = "Feature: F\n".to_owned();
    let mut wrapped = direct.clone();
    // The claims show what the step does to their windows.
    let scenario = |step: &str| {
        format!(
            "Scenario: S\nGiven a cluster of 3 nodes\nWhen I restart NODE_3\nAnd {step}\nThen status/term rises by 1 on NODE_3 within 1 second\nAnd NODE_3 logs \"up\" within 1 second\n"
        )
    };
    for (number, definition) in shipped().enumerate() {
        let step = definition.example().unwrap();
        writeln!(
            file,
            "'job {number}' = [{}]",
            serde_json::Value::from(&*step)
        )
        .unwrap();
        direct += &scenario(&step);
        wrapped += &scenario(&format!(
            "job {number}{}",
            "\n".repeat(step.lines().count() - 1)
        ));
    }
    let file = AppFile::parse("store.toml".as_ref(), &file).unwrap();
    let mut facts = facts();
    facts.apps.truncate(1);
    facts.apps[0].registered = Some(SuiteApp::described(FileApp::new(file)));

    let (plans, problems) = planned(&direct, &facts);
    let (wrapped_plans, wrapped_problems) = planned(&wrapped, &facts);

    assert_eq!(plans.len(), shipped().count());
    for (line, plan) in &plans {
        assert_eq!(&wrapped_plans[line], plan);
    }
    assert_eq!(wrapped_problems, problems);
}

#[test]
fn each_random_phrase_ends_the_window_of_a_rise() {
    for scope in ["", ", only on NODE_1", " including DB"] {
        let feature = format!(
            "Feature: F\nScenario: S\nGiven a cluster of 3 nodes\nWhen I inject random kills for 5 seconds{scope}\nThen a rises by 1 on NODE_1 within 1 second"
        );
        let (plans, _) = planned(&feature, &facts());
        assert!(plans[&2].contains("rising: {}"), "{}", plans[&2]);
    }
}
