//! Claims about nodes that are silent, restart or change.

use std::sync::Arc;

use proptest::prelude::*;
use trellis_clock::Instant;
use trellis_requests::{Answer, json, value};

use super::*;
use crate::view::Sample;

impl Claim {
    /// Whether the claim holds in `view`; `None` if that is unknown.
    pub(crate) fn evaluate(&mut self, view: &ValuesView) -> Option<bool> {
        let mut findings = Vec::new();
        for (name, node) in &view.nodes {
            if self.concerns(name) {
                findings.push(self.read(name, node));
            }
        }
        match self.judge(&findings.iter().collect::<Vec<_>>()) {
            Truth::True => Some(true),
            Truth::False => Some(false),
            Truth::Unknown(_) => None,
        }
    }
}

/// The name of a node, numbered from 0.
pub(crate) fn name(node: usize) -> NodeName {
    format!("NODE_{}", node + 1).parse().unwrap()
}

/// A node answers `{"x": ..}`, `{}` for `Null`, or nothing for `None`.
pub(crate) fn sample(node: usize, incarnation: u32, x: Option<&Value>) -> Sample {
    let body = x.map(|x| {
        if x.is_null() {
            value!({})
        } else {
            Value::Object([("x".to_owned(), x.clone())].into_iter().collect())
        }
    });
    let answer = body.map(answer);
    Sample {
        node: name(node),
        incarnation,
        key: reading().key,
        asked: Instant::now(),
        answered: Instant::now(),
        undecoded: None,
        answer: answer.ok_or_else(|| {
            (
                trellis_domain::VerdictKind::Inconclusive,
                "connection refused".to_owned(),
            )
        }),
    }
}

fn answer(value: Value) -> Arc<Answer> {
    Arc::new(Answer {
        status: 200,
        is_success: true,
        text: value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned),
        value,
    })
}

fn view(values: &[Option<Value>]) -> ValuesView {
    view_of_incarnation(1, values)
}

fn view_of_incarnation(incarnation: u32, values: &[Option<Value>]) -> ValuesView {
    let mut view = ValuesView::default();
    for (node, x) in values.iter().enumerate() {
        let answers = view.nodes.entry(name(node)).or_default();
        answers.record(sample(node, incarnation, x.as_ref()));
    }
    view
}

/// A view of one node, which answers the first reading of `claim` with `body`.
fn view_of_body(claim: &Claim, incarnation: u32, body: Value) -> ValuesView {
    let mut view = ValuesView::default();
    view.nodes.entry(name(0)).or_default().record(Sample {
        key: Arc::clone(&claim.readings[0].key),
        answer: Ok(answer(body)),
        ..sample(0, incarnation, None)
    });
    view
}

fn reading() -> Reading {
    reading_of("GET /x", "/x")
}

fn reading_of(request: &str, value: &str) -> Reading {
    let request = Request::parse(request).unwrap();
    Reading::new(request, Variables::new(), Some(value.parse().unwrap()))
}

pub(crate) fn has(nodes: &str, condition: &str) -> Claim {
    let kind = Kind::Has(nodes.parse().unwrap(), vec![condition.parse().unwrap()]);
    Claim::new(String::new(), kind, vec![reading()], 3)
}

pub(crate) fn compares(comparison: Comparison) -> Claim {
    Claim::new(
        String::new(),
        Kind::Compares(comparison),
        vec![reading()],
        3,
    )
}

#[test]
fn nodes_without_an_answer_count_as_unknown() {
    let some = view(&[Some(value!(1)), Some(value!(2)), None]);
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
        None
    );
}

#[test]
fn a_missing_value_is_a_no_only_after_some_node_has_reported_it() {
    let missing = view(&[Some(Value::Null), Some(Value::Null)]);
    assert_eq!(has("no node", "/x").evaluate(&missing), Some(true));
    assert_eq!(has("every node", "/x = 1").evaluate(&missing), Some(false));
    let mut rises = compares(Comparison::RisesBy {
        by: 1,
        is_limit: false,
        nodes: Quantifier::Exactly(0),
    });
    assert_eq!(rises.evaluate(&missing), None);
    assert_eq!(rises.evaluate(&view(&[Some(value!(0))])), Some(true));
    assert_eq!(rises.evaluate(&view(&[Some(value!(1))])), Some(false));
    let mut claim = has("no node", "/x = 1");
    assert_eq!(claim.evaluate(&missing), None);
    let one = view(&[Some(Value::Null), Some(value!(2))]);
    assert_eq!(claim.evaluate(&one), Some(true));
    assert_eq!(claim.evaluate(&missing), Some(true));
}

#[test]
fn nan_and_incomplete_filter_results_prove_nothing() {
    for value in [json::number(json::NAN), Value::from_iter([Value::Missing])] {
        let view = view(&[Some(value.clone()), Some(value)]);
        for mut claim in [
            has("no node", "/x > 1"),
            has("no node", "/x = 1"),
            has("no node", "/x = [1]"),
            has("every node", "/x != null"),
            has("no node", "/x containing 1"),
            has("no node", "/x matching 1"),
            compares(Comparison::Different),
        ] {
            assert_eq!(claim.evaluate(&view), None, "{:?}", claim.kind);
        }
    }
}

#[test]
fn nodes_do_not_agree_on_null() {
    let mut claim = compares(Comparison::Same);
    let view = view_of_body(&claim, 1, value!({"x": null}));
    assert_eq!(claim.evaluate(&view), Some(false));
}

#[test]
fn an_answer_without_fields_or_metrics_does_not_show_that_one_is_absent() {
    for (value, body, expected) in [
        ("/x", value!("<html>"), None),
        ("/x", value!(null), None),
        ("/x", value!([]), Some(true)),
        ("/", value!("PONG"), Some(false)),
        ("metric m", value!("<p>out of order</p>"), None),
        ("metric m", value!(""), None),
        ("metric m", value!("# TYPE m counter"), Some(true)),
        ("metric m", value!("other 1"), Some(true)),
    ] {
        let mut claim = has("no node", value);
        claim.readings = vec![reading_of("GET /x", value)];
        let view = view_of_body(&claim, 1, body.clone());
        assert_eq!(claim.evaluate(&view), expected, "{value} of {body}");
        let shown = view.describe(claim.readings());
        assert_eq!(
            shown.contains("not readable"),
            expected.is_none(),
            "{shown}"
        );
    }
}

#[test]
fn an_error_text_in_place_of_json_is_unknown() {
    let mut error = Answer::clone(&answer(value!({"error": "no disk"})));
    error.text = "error: no disk".to_owned();
    let mut failing = view(&[None]);
    failing.nodes.entry(name(0)).or_default().record(Sample {
        answer: Ok(Arc::new(error)),
        ..sample(0, 1, None)
    });
    let mut claim = has("no node", "/x");
    assert_eq!(claim.evaluate(&failing), Some(true), "it may be a table");
    assert_eq!(claim.evaluate(&view(&[Some(Value::Null)])), Some(true));
    assert_eq!(claim.evaluate(&failing), None);
}

#[test]
fn all_conditions_must_hold_on_a_node() {
    for (conditions, expected) in [
        (["/x > 0", "/x < 2"], Some(true)),
        (["/x > 0", "/x > 2"], Some(false)),
        (["/x = a", "/x > 2"], Some(false)),
        (["/x > 2", "/x = a"], Some(false)),
        (["/x = a", "/x > 0"], None),
        (["/x > 0", "/x = a"], None),
    ] {
        let parsed = conditions.map(|it| it.parse().unwrap()).to_vec();
        let kind = Kind::Has(Quantifier::Every, parsed);
        let mut claim = Claim::new(String::new(), kind, vec![reading(); 2], 1);
        let result = claim.evaluate(&view(&[Some(value!(1))]));
        assert_eq!(result, expected, "{conditions:?}");
    }
}

#[test]
fn only_a_metric_may_start_again_with_its_node() {
    let metric = |comparison| {
        let mut claim = compares(comparison);
        claim.readings = vec![reading_of("GET /metrics", "metric m")];
        claim
    };
    let evaluate = |claim: &mut Claim, incarnation, value: u8| {
        claim.evaluate(&view_of_body(
            claim,
            incarnation,
            value!(format!("m {value}\n")),
        ))
    };
    let mut falls = metric(Comparison::NeverFalls);
    assert_eq!(evaluate(&mut falls, 1, 5), Some(true));
    assert_eq!(evaluate(&mut falls, 2, 3), Some(true));
    assert_eq!(evaluate(&mut falls, 2, 3), Some(true));
    assert_eq!(evaluate(&mut falls, 2, 2), Some(false));
    let mut rises = metric(Comparison::RisesBy {
        by: 2,
        is_limit: false,
        nodes: Quantifier::Every,
    });
    assert_eq!(evaluate(&mut rises, 1, 5), Some(false));
    assert_eq!(evaluate(&mut rises, 2, 7), Some(true));
}

#[test]
fn values_are_compared_with_earlier_polls() {
    let mut rises = compares(Comparison::RisesBy {
        by: 2,
        is_limit: false,
        nodes: Quantifier::Every,
    });
    assert_eq!(
        rises.evaluate(&view(&[Some(value!("9")), Some(value!(1))])),
        Some(false)
    );
    assert_eq!(
        rises.evaluate(&view(&[Some(value!("11")), Some(value!(2))])),
        Some(false)
    );
    assert_eq!(
        rises.evaluate(&view(&[Some(value!("11")), Some(value!(3))])),
        Some(true)
    );

    let mut falls = compares(Comparison::NeverFalls);
    assert_eq!(falls.evaluate(&view(&[])), None);
    assert_eq!(falls.evaluate(&view(&[Some(value!(5)), None])), None);
    assert_eq!(
        falls.evaluate(&view(&[Some(value!(5)), Some(value!(1))])),
        Some(true)
    );
    assert_eq!(falls.evaluate(&view(&[None, Some(value!(1))])), None);
    assert_eq!(
        falls.evaluate(&view_of_incarnation(2, &[Some(value!(4)), Some(value!(1))])),
        Some(false)
    );
}

/// What the harness sees of a node's value.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Seen {
    Value,
    WrongType,
    Nothing,
}

/// A claim, and its meaning for known values.
type Modelled = (fn() -> Claim, fn(&[u8]) -> bool);

fn ones(values: &[u8]) -> usize {
    values.iter().map(|value| usize::from(*value == 1)).sum()
}

fn spread(values: &[u8]) -> u8 {
    values.iter().max().unwrap() - values.iter().min().unwrap()
}

const MODEL: [Modelled; 12] = [
    (|| has("every node", "/x = 1"), |it| ones(it) == 3),
    (|| has("no node", "/x = 1"), |it| ones(it) == 0),
    (|| has("every node", "/x != 1"), |it| ones(it) == 0),
    (|| has("at most 1 node", "/x = 1"), |it| ones(it) <= 1),
    (|| has("exactly 1 node", "/x = 1"), |it| ones(it) == 1),
    (
        || has("a majority of the nodes", "/x = 1"),
        |it| ones(it) >= 2,
    ),
    (|| has("at least 1 node", "/x > 1"), |it| it.contains(&2)),
    (|| has("NODE_2", "/x <= 1"), |it| it[1] <= 1),
    (|| compares(Comparison::Same), |it| spread(it) == 0),
    (
        || compares(Comparison::Different),
        |it| [0, 1, 2].iter().all(|value| it.contains(value)),
    ),
    (|| compares(Comparison::Within(1)), |it| spread(it) <= 1),
    (
        || compares(Comparison::AddsUpTo(3)),
        |it| it.iter().sum::<u8>() == 3,
    ),
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn a_pass_holds_for_every_way_to_fill_in_unknown_values(
        nodes in prop::collection::vec(
            (0..3_u8, prop::sample::select(vec![Seen::Value, Seen::Value, Seen::Value, Seen::WrongType, Seen::Nothing])),
            3,
        ),
    ) {
        let answers = nodes.iter().map(|(value, seen)| match seen {
            Seen::Value => Some(value!(value)),
            Seen::WrongType => Some(value!([value])),
            Seen::Nothing => None,
        });
        let view = view(&answers.collect::<Vec<_>>());
        let has_wrong_type = nodes.iter().any(|(_, seen)| *seen == Seen::WrongType);
        let fillings = (0..27_u8).map(|it| [it % 3, it / 3 % 3, it / 9]).filter(|values| {
            values.iter().zip(&nodes).all(|(filled, (value, seen))| *seen != Seen::Value || filled == value)
        });
        for (index, (claim, model)) in MODEL.into_iter().enumerate() {
            let mut claim = claim();
            // Lists are values like any other when nodes are compared with each other.
            let are_lists_values = matches!(claim.kind, Kind::Compares(Comparison::Same | Comparison::Different));
            if are_lists_values && has_wrong_type {
                continue;
            }
            match claim.evaluate(&view) {
                Some(result) => prop_assert!(fillings.clone().all(|it| model(&it) == result), "claim {}", index),
                None => prop_assert!(fillings.clone().count() > 1, "claim {} is unknown", index),
            }
        }
    }
}

#[test]
fn known_values_can_refute_a_comparison_but_not_prove_it() {
    let (one, two, four) = (Some(value!(1)), Some(value!(2)), Some(value!(4)));
    for (comparison, values, expected) in [
        (Comparison::Same, [&one, &two, &None], Some(false)),
        (Comparison::Different, [&one, &None, &one], Some(false)),
        (
            Comparison::Different,
            [&one, &two, &Some(Value::Null)],
            Some(false),
        ),
        (
            Comparison::Different,
            [&one, &two, &Some(value!("1"))],
            None,
        ),
        (Comparison::Within(2), [&one, &four, &None], Some(false)),
        (
            Comparison::Within(2),
            [&one, &two, &Some(Value::Null)],
            None,
        ),
    ] {
        let result = compares(comparison.clone()).evaluate(&view(&values.map(Clone::clone)));
        assert_eq!(result, expected, "{comparison:?} of {values:?}");
    }
}
