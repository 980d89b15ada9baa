//! Claims about nodes that are silent, restart or change.

use std::{sync::Arc, time::Instant};

use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::{client::Answer, view::LastResult};

/// A view in which each node answers `{"x": ..}`, `{}` for `Null`, or nothing for `None`.
fn view(values: &[Option<Value>]) -> ValuesView {
    view_of_incarnation(1, values)
}

fn view_of_incarnation(incarnation: u32, values: &[Option<Value>]) -> ValuesView {
    let nodes = values.iter().enumerate().map(|(index, value)| {
        let answer = value.as_ref().map(|value| {
            let value = if value.is_null() {
                json!({})
            } else {
                json!({"x": value})
            };
            let text = value.to_string();
            let answer = Answer {
                status: 200,
                is_success: true,
                value,
                text,
            };
            (Arc::new(answer), Instant::now())
        });
        let error = answer.is_none().then(|| "connection refused".to_owned());
        let answers = BTreeMap::from([(reading().request.key(), LastResult { answer, error })]);
        let name = format!("NODE_{}", index + 1).parse().unwrap();
        (
            name,
            NodeAnswers {
                incarnation,
                answers,
            },
        )
    });
    ValuesView {
        nodes: nodes.collect(),
    }
}

fn reading() -> Reading {
    Reading {
        request: Request::parse("GET /x").unwrap(),
        variables: Variables::new(),
        value: Some("/x".parse().unwrap()),
    }
}

fn has(nodes: &str, condition: &str) -> Claim {
    let kind = Kind::Has(nodes.parse().unwrap(), vec![condition.parse().unwrap()]);
    Claim::new(String::new(), kind, vec![reading()], 3)
}

fn compares(comparison: Comparison) -> Claim {
    Claim::new(
        String::new(),
        Kind::Compares(comparison),
        vec![reading()],
        3,
    )
}

#[test]
fn nodes_without_an_answer_count_as_unknown() {
    let some = view(&[Some(json!(1)), Some(json!(2)), None]);
    for (nodes, condition, expected) in [
        ("every node", "/x = 1", Some(false)),
        ("every node", "/x > 0", None),
        ("at least 1 node", "/x = 1", Some(true)),
        ("no node", "/x = 3", None),
        ("exactly 1 node", "/x = 1", None),
        ("NODE_1", "/x = 1", Some(true)),
        ("NODE_3", "/x = 1", None),
        ("NODE_4", "/x = 1", None),
    ] {
        assert_eq!(
            has(nodes, condition).evaluate(&some),
            expected,
            "{nodes} {condition}"
        );
    }
    assert_eq!(
        has("every node", "/x").evaluate(&ValuesView::default()),
        None
    );
    assert_eq!(
        has("exactly 0 nodes", "/x").evaluate(&ValuesView::default()),
        Some(true)
    );
}

#[test]
fn values_are_compared_with_earlier_polls() {
    let mut rises = compares(Comparison::RisesBy(2, Quantifier::Every));
    assert_eq!(
        rises.evaluate(&view(&[Some(json!("9")), Some(json!(1))])),
        Some(false)
    );
    assert_eq!(
        rises.evaluate(&view(&[Some(json!("11")), Some(json!(2))])),
        Some(false)
    );
    assert_eq!(
        rises.evaluate(&view(&[Some(json!("11")), Some(json!(3))])),
        Some(true)
    );

    let mut falls = compares(Comparison::NeverFalls);
    assert_eq!(falls.evaluate(&view(&[])), None);
    assert_eq!(falls.evaluate(&view(&[Some(json!(5)), None])), None);
    assert_eq!(
        falls.evaluate(&view(&[Some(json!(5)), Some(json!(1))])),
        Some(true)
    );
    assert_eq!(falls.evaluate(&view(&[None, Some(json!(1))])), None);
    assert_eq!(
        falls.evaluate(&view_of_incarnation(2, &[Some(json!(4)), Some(json!(1))])),
        Some(false)
    );
}

proptest! {
    /// A verdict with silent nodes still holds when they answer.
    #[test]
    fn late_answers_cannot_change_a_verdict(
        values in prop::collection::vec((0..4_u8, any::<bool>()), 1..5),
    ) {
        let value = |number: u8| if number == 0 { Value::Null } else { json!(number) };
        let complete: Vec<_> = values.iter().map(|(number, _)| Some(value(*number))).collect();
        let partial: Vec<_> = values.iter().map(|(number, known)| known.then(|| value(*number))).collect();
        for kind in [Comparison::Same, Comparison::Different, Comparison::Within(1), Comparison::AddsUpTo(4)] {
            let early = compares(kind.clone()).evaluate(&view(&partial));
            if early.is_some() {
                prop_assert_eq!(early, compares(kind.clone()).evaluate(&view(&complete)), "{:?}", kind);
            }
        }
    }
}
