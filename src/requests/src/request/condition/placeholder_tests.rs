//! Values that are inserted into conditions stay data.

use proptest::prelude::*;
use serde_json::{Value, json};

use super::Condition;
use crate::{
    DONE_WITHIN, Request, TextForm,
    data::{fill_condition, fill_json, json, placeholder},
};

fn holds(condition: &str, value: &Value, answer: &Value) -> bool {
    let text = fill_condition(&condition.replace('§', &placeholder(value)));
    let condition: Condition = text.parse().unwrap();
    condition.holds(condition.value.find(answer).as_ref())
}

#[test]
fn a_value_in_a_condition_is_never_syntax() {
    assert!(!holds("/a matching §", &json!(".*"), &json!({"a": "b"})));
    assert!(!holds("/§", &json!("a/b"), &json!({"a": {"b": 1}})));
    assert!(!holds("/a = §", &json!("3"), &json!({"a": 3})));
    assert!(holds("/a = -§", &json!(3), &json!({"a": -3})));
    let large = json::number("18446744073709551617");
    assert!(holds("/a = §", &large, &json!({"a": large})));
    let mistake = format!("/a != {0} or {0}", placeholder(&json!("b")));
    assert!(fill_condition(&mistake).parse::<Condition>().is_err());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_string_arrives_unchanged(text in r#"([ -~\n\x00ü]|["\\{}~/ ]|~u0041){1,10}"#) {
        let value = json!(text);
        let body = fill_json(&r#"[§, "\"§", {"§": §}]"#.replace('§', &placeholder(&value)));
        prop_assert_eq!(json::parse_json(&body), Ok(json!([text, format!("\"{text}"), {&text: text}])));

        let answer = json!({"a": text, "b": format!("v{text}"), "c": [text], "d": {&text: 1}});
        for condition in ["/a = §", "/b = v§", "/b = \"v§\"", "/c = [§]", "/d/§ = 1", "/b matching ^v§$", "/a matching \"^§$\""] {
            prop_assert!(holds(condition, &value, &answer), "{}", condition);
        }
        let label = text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        let metrics = json!(format!("m{{l=\"{label}\"}} 1\nm 2"));
        prop_assert!(holds("metric m{l=\"§\"} = 1", &value, &metrics), "in a label");
    }
}

#[tokio::test]
async fn a_long_list_reaches_a_filter_as_data() {
    let ids: Vec<String> = (0..100_000).map(|it| format!("order-\"{it}")).collect();
    let text = format!("`{} - map(.id)` = []", placeholder(&json!(ids)));
    let condition = Condition::with_values(&text).unwrap();
    let request = Request::parse("GET /orders | .orders").unwrap();
    let request = request.narrowed_to(&condition.value).unwrap();

    let orders: Vec<Value> = ids[1..].iter().map(|id| json!({"id": id})).collect();
    let answer = json!({"orders": orders}).to_string();
    let filter = request.filter.as_ref().unwrap();
    let lost = filter.apply(&answer, TextForm::String, DONE_WITHIN).await;
    assert_eq!(lost, Ok(json!([ids[0]])));

    for shown in [&condition.to_string(), request.text()] {
        assert!(shown.len() < 150, "{} bytes", shown.len());
        assert!(shown.contains(" ..] - map(.id)"), "{shown}");
    }
}

#[test]
fn filters_differ_by_the_end_of_a_long_list() {
    let key = |length: u32| {
        let text = format!("`{} - .`", placeholder(&(0..length).collect()));
        let value = Condition::with_values(&text).unwrap().value;
        Request::parse("GET /")
            .unwrap()
            .narrowed_to(&value)
            .unwrap()
            .key()
    };
    assert_ne!(key(100), key(101));
}
