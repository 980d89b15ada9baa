//! The arguments and cells of own phrases, and other text without a type.

use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use super::{READ_CART, cells::awkward_cell, check};
use crate::{
    play::{
        Verdict::{Inconclusive, Mistake, Pass, Violation},
        play,
    },
    system::Response,
};

const EVERYWHERE: &str = r#"
[phrases."I send each:"]
columns = ["text"]
each_row = [
  "requests carry these headers:\n| header | value |\n| X-Text | {text} |",
  "I send POST /{text} to NODE_1:\n| field | value |\n| a | {text} |",
  "I send POST /{{ text }} to NODE_1:\n```\n[{text}, \"{{ text }}\"]\n```",
  "the answer has /0 = {text}",
]
"#;

#[test]
fn any_text_of_a_cell_arrives_unchanged() {
    let decoded = |text: &str| {
        let url = reqwest::Url::parse(&format!("http://node/?{text}")).unwrap();
        url.query_pairs().next().unwrap().1.into_owned()
    };
    for seed in 0..40 {
        let (text, cell) = awkward_cell(seed);
        let seen = Arc::new(Mutex::new(Vec::new()));
        let requests = Arc::clone(&seen);
        let steps = format!("Given a cluster of 1 node\nThen I send each:\n| text |\n| {cell} |");

        let outcome = play(&steps, EVERYWHERE, move |request| {
            requests.lock().unwrap().push(request.clone());
            Response::ok(&request.body)
        });

        assert_eq!(outcome.verdict, Pass, "{text}: {}", outcome.message);
        let seen = seen.lock().unwrap();
        let [.., form, json] = &seen[..] else {
            panic!("{text}")
        };
        for request in [form, json] {
            assert_eq!(decoded(&request.path.replacen('/', "a=", 1)), text);
            assert_eq!(request.headers["x-text"].as_bytes(), text.as_bytes());
        }
        assert_eq!(decoded(&form.body), text);
        assert_eq!(json.body.parse::<Value>().unwrap(), json!([text, text]));
    }
}

#[test]
fn a_cell_keeps_its_type_and_takes_filters() {
    for (column, body, cell, sent) in [
        ("a:json", "{a}", "false", "false"),
        ("a:json", "{a}", "null", "null"),
        ("a:json", "{a}", "1.10", "1.10"),
        ("a:json", "{a}", "[1, 2]", "[1,2]"),
        ("a:word", "{a}", "false", r#""false""#),
        ("a", "{a}", "12", r#""12""#),
        ("a", "{{ a * 2 }}", "12", "24"),
        ("a", "{{ a * 3 }}", "1.50", "4.5"),
        (
            "a",
            "{{ 'gold' if a == '1' else 'basic' }}",
            "1",
            r#""gold""#,
        ),
        ("a", "{{ a | default('none', true) }}", "0", r#""0""#),
        ("a", "{{ a ~ id }}", "007", r#""0077""#),
        ("a:int", "{{ a + id }}", "1", "8"),
        ("a", r#"{{ a | replace("'", "''") }}"#, "O'B", r#""O''B""#),
        ("id", "{{ id }}", "own", r#""own""#),
    ] {
        let step = json!(format!("I send POST /echo to NODE_1:\n```\n[{body}]\n```"));
        let app = format!("phrases.'I post:' = {{ columns = ['{column}'], each_row = [{step}] }}");
        let heading = column.split(':').next().unwrap();
        let expected = json!(format!("[{sent}]"));
        let steps = format!(
            "{READ_CART}\nAnd I post:\n| {heading} |\n| {cell} |\nThen the answer has:\n| /body = {expected} |"
        );
        check(&app, &steps, Pass, "");
    }
    let app = "phrases.'it is {a:json}' = ['the answer has /paid = {a}']";
    check(app, &format!("{READ_CART}\nThen it is false"), Pass, "");
    check(
        app,
        &format!("{READ_CART}\nThen it is False"),
        Mistake,
        "expects JSON",
    );
}

#[test]
fn digits_without_a_type_fit_a_number_and_a_string() {
    let app = r#"
        phrases.'it has:' = { columns = ['field:word', 'value'], steps = ["the answer has:\n| /{field} = {value} |"] }
        phrases.'the id is {string}' = ['the answer has /id = {string}']
        phrases.'the ids are:' = { columns = ['id'], each_row = ['the id is {id}'] }"#;
    for (claim, verdict) in [
        ("it has:\n| field | value |\n| id | 7 |", Pass),
        ("it has:\n| field | value |\n| id | 8 |", Violation),
        ("it has:\n| field | value |\n| note | 7 |", Violation),
        ("the ids are:\n| id |\n| 7 |", Pass),
        (r#"the id is "7""#, Inconclusive),
        ("the answer has /id = {{ left - 34 }}", Pass),
        ("the answer has /id = {{ left + left - 75 }}", Pass),
        ("the answer has `.id + 34` = {{ left }}", Pass),
        ("the answer has `[.id + 34]` != [{{ left }}]", Violation),
        ("the answer has `.id + 34 == {{ left | int }}`", Pass),
        (
            "the answer has `any(.items[]; .count + 39 == {{ left }}) and {{ left }} > .id` = true",
            Pass,
        ),
        (
            "the answer has `(.id | . + 34 | tostring) == {{ left }} and .note != \"< {{ left }}\"`",
            Pass,
        ),
        (
            "the answer has `if .id * 10 <= {{ left }} then 1 else 0 end` = 1",
            Violation,
        ),
        ("the answer has headers/remaining = {{ left }}", Pass),
        (
            "the answer includes:\n```\n{\"id\": {{ left }}}\n```",
            Violation,
        ),
    ] {
        let record = r#"And I record headers/remaining of the answer as "left""#;
        check(
            app,
            &format!("{READ_CART}\n{record}\nThen {claim}"),
            verdict,
            "",
        );
    }
}

#[test]
fn a_filter_in_a_cell_uses_its_parameter() {
    let app = r#"phrases.'I am {user:string}' = ["requests carry these headers:\n| header | value |\n| Cookie | {{ user \\| upper }} |"]"#;
    let steps =
        "When I am \"ann\"\nAnd I send GET /echo to NODE_1\nThen the answer has /cookie = ANN";
    check(app, steps, Pass, "");
}

#[test]
fn the_check_reads_the_tables_of_requests() {
    let form = "I send POST /echo to NODE_1:\n| field | value |";
    for (step, verdict, text) in [
        (
            "requests carry these headers:\n| header | value |\n| A | {{ ntoe }} |".to_owned(),
            Mistake,
            "world.feature",
        ),
        (
            format!("{form}\n| a | file(phtoo.png) |"),
            Mistake,
            "world.feature",
        ),
        (format!("{form}\n| a | b |\n| | |"), Mistake, "empty row"),
        (format!("{form}\n| a | getenv(UNSET) |"), Pass, ""),
        (
            "I send GET /echo?q=a b c to NODE_1".to_owned(),
            Mistake,
            "q=a%20b%20c",
        ),
    ] {
        check("", &format!("{READ_CART}\nAnd {step}"), verdict, text);
    }
}

#[test]
fn a_plain_response_is_recorded_as_its_text() {
    for body in ["dG9rZW4=", "2027-01-03T02:32:11Z", "user:7", "1.10"] {
        let steps = r#"Given a cluster of 1 node
            When I send GET /token to NODE_1
            And I record / of the answer as "token"
            And I record token of NODE_1 as "watched"
            Then NODE_1 has token = {{ watched }}
            And no node has logged "issued {{ token }}.""#;
        let outcome = play(steps, "watch.token = 'GET /token'", move |request| {
            request.log(&format!("issued {body}."));
            Response::ok(body)
        });
        assert_eq!(outcome.verdict, Violation, "{body}: {}", outcome.message);
        assert!(
            outcome
                .message
                .contains(&format!("to log \"issued {body}.\"")),
            "{}",
            outcome.message
        );
    }
}

#[test]
fn nodes_agree_on_lines_in_any_order() {
    let steps = "Given a cluster of 2 nodes\nThen the nodes agree on info within 1 second\nAnd every node has info/a = 1";
    for (second, verdict) in [("b:2\na:1", Pass), ("a:1\nb:3", Violation)] {
        let outcome = play(steps, "watch.info = 'GET /info'", move |request| {
            Response::ok(["a:1\nb:2", second][request.node])
        });
        assert_eq!(outcome.verdict, verdict, "{}", outcome.message);
    }
}
