//! Tests of loops over lists.

use super::*;

#[test]
fn loops_read_their_elements_and_outer_variables() {
    let rows = json!({"const": [{"n": 1, "in": [10, 20]}, {"n": 2, "in": [30]}]});
    check(
        json!({"map": {"over": {"view": "list"}, "as": "x", "give": {"mul": [{"local": "x"}, 10]}}}),
        json!([10, 20]),
    );
    check(
        json!({"filter": {"over": rows, "as": "row", "keep": {"gt": [{"local": "row.n"}, 1]}}}),
        json!([{"n": 2, "in": [30]}]),
    );
    let inner = json!({"fold": {"over": {"local": "row.in"}, "as": "x", "into": "sum", "from": {"local": "row.n"},
        "give": {"add": [{"local": "sum"}, {"mul": [{"local": "x"}, {"local": "row.n"}]}]}}});
    check(
        json!({"map": {"over": rows, "as": "row", "give": inner}}),
        json!([31, 62]),
    );
    let nothing = json!({"map": {"over": {"view": "nothing"}, "as": "x", "give": 1}});
    check(nothing, json!([]));
}

/// A named step that is first used within a loop has its own variables.
#[test]
fn a_named_step_is_evaluated_once_inside_a_loop() {
    let source = json!({
        "language": "dag/v1", "key": "k",
        "let": {"total": {"fold": {"over": {"event": "payload"}, "as": "x", "into": "sum", "from": 0,
            "give": {"add": [{"local": "sum"}, {"local": "x"}]}}}},
        "view": {"map": {"over": {"event": "payload"}, "as": "part",
            "give": {"sub": [{"ref": "total"}, {"local": "part"}]}}},
    });
    let program = Program::compile(&source, 1_000).unwrap();
    let outcome = project(&program, None, &event("E", json!([1, 2, 3]))).unwrap();
    assert_eq!(outcome, Outcome::View(json!([5, 4, 3])));
}

#[test]
fn each_iteration_costs_its_step_plus_one() {
    let source = json!({"language": "dag/v1", "key": "k", "view": {"fold": {"over": {"event": "payload"},
        "as": "x", "into": "sum", "from": 0, "give": {"add": [{"local": "sum"}, {"local": "x"}]}}}});
    let program = Program::compile(&source, 1_000).unwrap();
    let gas = |elements: usize| {
        let event = event("E", json!(vec![1; elements]));
        metered(&program, None, &event).1
    };
    // The loop, the list and where it begins; then the element, the sum and its two parts.
    assert_eq!([gas(0), gas(1), gas(100)], [3, 7, 403]);
    let many = event("E", json!(vec![1; 1_000]));
    assert_eq!(
        project(&program, None, &many),
        Err(ProgramError::Gas { gas_max: 1_000 })
    );
}

/// A program with all operations whose gas depends on their values.
fn busy() -> Program {
    let amounts = json!({"map": {"over": {"event": "payload"}, "as": "line", "give": {"decimal_mul": [{"local": "line.price"}, {"local": "line.count"}]}}});
    let sum = json!({"fold": {"over": {"ref": "amounts"}, "as": "x", "into": "sum", "from": "0.00", "give": {"decimal_add": [{"local": "sum"}, {"local": "x"}]}}});
    let many = json!({"filter": {"over": {"event": "payload"}, "as": "line", "keep": {"gt": [{"local": "line.count"}, 2]}}});
    let source = json!({"language": "dag/v1", "key": "k", "let": {"amounts": amounts}, "view": {"object": {
        "total": {"decimal_add": [{"coalesce": [{"view": "total"}, 0]}, sum]},
        "seen": {"append": {"to": {"view": "seen"}, "value": {"concat": [{"hash": sum}, {"len": many}]}, "cap": 5}},
        "many": {"merge": [{"view": "many"}, {"object": {"last": many}}]},
    }}});
    Program::compile(&source, 2_000).unwrap()
}

proptest! {
    #[test]
    fn the_same_input_costs_the_same_gas_and_gives_the_same_bytes(
        events in proptest::collection::vec(proptest::collection::vec((-9_999_i64..9_999, -9_i64..9), 0..40), 1..6),
    ) {
        let (one, other) = (busy(), busy());
        let mut views = (None, None);
        for lines in events {
            let lines: Vec<_> = lines.into_iter()
                .map(|(price, count)| json!({"price": format!("{}.{:02}", price / 100, price.abs() % 100), "count": count}))
                .collect();
            let event = event("Ordered", json!(lines));
            let (made, gas) = metered(&one, views.0.as_ref(), &event);
            let (made_again, gas_again) = metered(&other, views.1.as_ref(), &event);
            prop_assert_eq!(gas, gas_again);
            prop_assert!(made.is_some() || gas == 2_000, "{} gas", gas);
            let bytes = serde_json::to_vec(&made).unwrap();
            prop_assert_eq!(&bytes, &serde_json::to_vec(&made_again).unwrap());
            // One uses the view in memory, the other the stored one.
            views = (made.or(views.0), serde_json::from_slice::<Option<Value>>(&bytes).unwrap().or(views.1));
        }
    }
}
