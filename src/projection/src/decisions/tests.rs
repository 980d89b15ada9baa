//! Tests of plans and decisions.

use super::*;
use crate::manifest::ProjectionManifest;

fn projection(generation: u32, program: &str) -> Projection {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("manifest.yaml");
    let text = format!(
        "projections:\n- view_type: account\n  generation: {generation}\n  program: {{language: dag/v1, key: {{event: aggregate_id}}, view: {program}}}\n"
    );
    std::fs::write(&file, text).unwrap();
    let manifest = ProjectionManifest::load(&file).unwrap();
    manifest.projections()[0].clone()
}

fn decided(
    plan: &ViewPlan,
    decision: &Decision,
    is_complete: bool,
) -> Result<ViewPlan, DecisionError> {
    let projection = projection(1, "1");
    let known = DecisionContext {
        projection: Some(&projection),
        last: 500,
        is_complete: &|_| is_complete,
    };
    plan.decided(decision, &known)
}

#[test]
fn only_a_new_program_or_a_higher_number_starts_a_generation() {
    let (one, two) = (projection(1, "1"), projection(1, "2"));
    let first = ViewPlan::first(&one);
    assert_eq!(first.with(&one), None);
    let second = first.with(&two).unwrap();
    assert_eq!((second.served, second.newest()), (1, 2));
    // A node that is not updated yet, or an old manifest.
    assert_eq!(second.with(&one), None);
    let third = second.with(&projection(7, "2")).unwrap();
    assert_eq!(third.newest(), 7);
}

#[test]
fn a_complete_generation_is_served_and_can_be_rolled_back_until_retirement() {
    let plan = ViewPlan::first(&projection(1, "1"));
    let mut plan = plan.with(&projection(1, "2")).unwrap();
    let serve = |generation| Decision::Serve {
        projection: "account".into(),
        generation,
    };
    let refused = decided(&plan, &serve(2), false);
    std::assert_matches!(refused, Err(DecisionError::NotComplete(..)));
    plan = decided(&plan, &serve(2), true).unwrap();
    plan = decided(&plan, &serve(1), true).unwrap();
    assert_eq!(plan.served, 1);
    assert_eq!(plan.generations[&1].state, GenerationState::Kept);
    plan.retire_old(3_600);
    assert_ne!(plan.generations[&2].state, GenerationState::Retired);
    plan.retire_old(0);
    let gone = decided(&plan, &serve(2), true);
    std::assert_matches!(gone, Err(DecisionError::NoGeneration(..)));
    let retire = Decision::Retire {
        projection: "account".into(),
        generation: 1,
    };
    let served = decided(&plan, &retire, true);
    std::assert_matches!(served, Err(DecisionError::Served(..)));
}

#[test]
fn decisions_and_plans_are_read_back_as_they_were_written() {
    let text = r#"{"decision":"rebuild","projection":"account"}"#;
    let decision: Decision = serde_json::from_str(text).unwrap();
    let plan = ViewPlan::first(&projection(1, "1"));
    let mut plan = decided(&plan, &decision, true).unwrap();
    assert_eq!(plan.generations[&2].from, 1);
    for decision in [
        Decision::Drop {
            projection: "account".into(),
            sequence: 7,
        },
        Decision::AcceptGap {
            projection: "account".into(),
        },
    ] {
        plan = decided(&plan, &decision, true).unwrap();
    }
    assert_eq!((plan.dropped.contains(&7), plan.gap), (true, 501));
    let read = serde_json::from_slice(&serde_json::to_vec(&plan).unwrap());
    assert_eq!(read.ok(), Some(plan));
}

#[test]
fn another_poison_policy_starts_a_generation() {
    let mut projection = projection(1, "1");
    let first = ViewPlan::first(&projection);
    projection.policy = PoisonPolicy::Skip;
    let second = first.with(&projection).unwrap();
    assert_eq!(second.generations[&2].policy, PoisonPolicy::Skip);
    assert_eq!(second.with(&projection), None);
}
