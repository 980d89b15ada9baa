//! Recorded values in requests, filters and assertions.

use super::{READ_CART, check};
use crate::{
    play::{
        Verdict::{Inconclusive, Mistake, Pass, Violation},
        play,
    },
    system::Response,
};

#[test]
fn a_recorded_link_is_polled_and_its_response_is_kept() {
    let steps = r#"When I send POST /cart to NODE_1
        And I record the header "location" of the answer as "job"
        Then NODE_2 answers GET {{ job }} with /state = done within 5 seconds
        And the answer has /result = 5"#;
    check("", steps, Violation, "it is 4");
}

#[test]
fn a_parameter_with_a_colon_can_follow_a_recorded_link() {
    let steps = r#"When I send POST /cart to NODE_1
        And I record the header "location" of the answer as "job"
        And I send PUT {{ job }}0?digest=sha256:5f to NODE_1
        Then the answer has /body"#;
    check("", steps, Pass, "");
}

#[test]
fn a_slice_of_a_recorded_value_is_inserted() {
    for (claim, verdict) in [
        (r#"contains "{{ sku[:2] }}""#, Pass),
        (r#"contains "{{ (sku | lower)[1:][:id] }}""#, Pass),
        (r#"does not contain "{{ sku[:2] }}""#, Violation),
        (r#"does not contain "{{ sku [:2] }}""#, Violation),
        (r#"does not contain "{{ sku[::-1] }}""#, Pass),
    ] {
        let record = r#"And I record /items/1/sku of the answer as "sku""#;
        let steps = format!("{READ_CART}\n{record}\nThen the answer {claim}");
        check("", &steps, verdict, "");
    }
}

#[test]
fn a_misspelt_name_in_an_expression_proves_no_absence() {
    let app = r#"phrases.'the page lacks {string}' = ['the answer does not contain "{string}"']"#;
    for claim in [
        r#"the answer does not contain "{{ NAME | lower }}""#,
        r#"the page lacks "{{ NAME | lower }}""#,
        "the answer has:\n| /note != \"{{ NAME[0:] }}\" |",
    ] {
        for (name, verdict, text) in [
            ("note", Violation, ""),
            ("ntoe", Mistake, "\"ntoe\"; known: id, note"),
            ("NOTE", Mistake, "known: id, note"),
            ("later", Mistake, "\"later\""),
            ("title", Mistake, "{% raw %}"),
        ] {
            let claim = claim.replace("NAME", name);
            let late = r#"When I record /id of the answer as "later""#;
            check(
                app,
                &format!("{READ_CART}\nThen {claim}\n{late}"),
                verdict,
                text,
            );
        }
    }
}

#[test]
fn each_way_to_claim_an_absence_refuses_a_misspelt_name() {
    for claim in [
        r#"no node has logged "TEXT""#,
        r#"at most 1 node has logged "TEXT""#,
        r#"for 1 second, no node logs "TEXT""#,
        r#"NODE_1 has logged 2 or less lines matching "TEXT""#,
    ] {
        let claim = claim.replace("TEXT", "{{ ntoe | lower }}");
        check(
            "",
            &format!("{READ_CART}\nThen {claim}"),
            Mistake,
            "\"ntoe\"",
        );
    }
}

#[test]
fn a_claim_of_absence_can_use_a_field_of_a_recorded_value() {
    for claim in ["does not contain", "has /note !="] {
        for (absent, verdict, text) in [
            ("{{ cart.note }}zzz", Pass, ""),
            ("{{ cart.note }}", Violation, ""),
            ("{{ basket.note }}", Mistake, "known: cart"),
            ("{{ cart.nothing }}", Mistake, "cannot compute"),
            ("{{ cart.note ~ node.name }}", Mistake, "only in requests"),
        ] {
            let record = r#"And I record / of the answer as "cart""#;
            let steps = format!("{READ_CART}\n{record}\nThen the answer {claim} \"{absent}\"");
            check("", &steps, verdict, text);
        }
    }
}

#[test]
fn the_filter_of_a_step_needs_each_of_its_names() {
    for claim in [
        "Then the answer has FILTER = false",
        "And I record FILTER of the answer as \"same\"\nThen the answer has `false` = {{ same }}",
    ] {
        for (name, verdict, text) in [
            ("cart", Violation, ""),
            ("crat", Mistake, "\"crat\""),
            ("basket", Mistake, "\"basket\""),
        ] {
            let filter = format!(r#"`.note == "{{{{ {name}.note }}}}"`"#);
            let claim = claim.replace("FILTER", &filter);
            let steps = format!("{READ_CART}\nAnd I record / of the answer as \"cart\"\n{claim}");
            check("", &steps, verdict, text);
        }
    }
}

#[test]
fn only_a_raw_block_looks_for_a_template_that_was_not_rendered() {
    let unrendered = "Dear {{ user | upper }}";
    let raw = "{% raw %}{{ user | upper }}{% endraw %}";
    for (claim, text, page, verdict) in [
        ("does not contain", raw, "ANN", Pass),
        ("does not contain", raw, unrendered, Violation),
        ("does not contain", "{{ customer | upper }}", "ANN", Mistake),
        ("does not contain", "{{ user name }}", "ANN", Mistake),
        ("contains", "{{ user | upper }}", unrendered, Mistake),
    ] {
        let steps = format!(
            r#"Given a cluster of 1 node
            When I send GET /page to NODE_1
            Then the answer {claim} "{text}""#
        );
        let outcome = play(&steps, "", move |_| Response::ok(page));
        assert_eq!(outcome.verdict, verdict, "{steps}: {}", outcome.message);
    }
}

#[test]
fn a_misspelt_name_in_the_filter_of_a_named_request_proves_no_absence() {
    let steps = format!("{READ_CART}\nAnd I send noted to NODE_1\nThen the answer has / = false");
    for (name, verdict, text) in [
        ("note", Violation, "it is true"),
        ("ntoe", Mistake, "\"ntoe\""),
        ("ntoe.text", Mistake, "\"ntoe\""),
        ("customer", Mistake, "\"customer\""),
    ] {
        let app = format!(r#"requests.noted = 'GET /cart | .note == "{{{{ {name} }}}}"'"#);
        check(&app, &steps, verdict, text);
    }
    let late = r#"requests.noted = 'GET /cart | .note == "{{ later }}"'"#;
    let steps_and_late = format!("{steps}\nWhen I record / of the answer as \"later\"");
    check(late, &steps_and_late, Mistake, "\"later\"");
    let bare = r#"requests.noted = 'GET /cart | .id != ("{{ id }}" | tonumber)'"#;
    check(bare, &steps, Pass, "");
    let raw = r#"requests.noted = 'GET /cart | "{% raw %}{{ a }}{% endraw %}" | length != 7'"#;
    check(raw, &steps, Pass, "");
}

#[test]
fn the_name_of_a_watch_or_a_request_records_its_body() {
    for (path, value, expected) in [
        ("/cart", "status", "/ = {{ it }}"),
        ("/cart", "status/id", "/id = {{ it }}"),
        ("/cart", "status`.`", "status = {{ it }}"),
        ("/stuck", "status", "status = {{ it }}"),
    ] {
        let steps = format!(
            "When I send GET {path} to NODE_1
            And I record {value} of the answer as \"it\"
            Then the answer has {expected}"
        );
        check("watch.status = 'GET /cart'", &steps, Pass, "");
        check("requests.status = 'GET /cart'", &steps, Pass, "");
    }
}

#[test]
fn the_result_of_tojson_is_json_except_inside_a_string() {
    let app = r"phrases.'the cart has no {sku:string}' = ['the answer has `all(.items[]; .sku != {{ sku | tojson }})`']";
    for (claim, verdict) in [
        ("the answer has `.note != {{ note | tojson }}`", Violation),
        ("the answer has /note = {{ note | tojson }}", Pass),
        ("the answer has `.id == {{ id | tojson }}`", Pass),
        (
            r#"the answer has `.note == ("{{ note | tojson }}" | fromjson)`"#,
            Pass,
        ),
        (r#"the cart has no "tea""#, Violation),
        (r#"the cart has no "ham""#, Pass),
    ] {
        check(app, &format!("{READ_CART}\nThen {claim}"), verdict, "");
    }
}

#[test]
fn digits_in_a_filter_must_give_one_result() {
    for (filter, verdict, text) in [
        (
            "[.items[].count] | index({word}) == null",
            Mistake,
            "a number or a string",
        ),
        (
            "[.items[].count] | index({{ word | int }}) == null",
            Violation,
            "",
        ),
        (r#"[.items[].count] | index("{word}") == null"#, Pass, ""),
        ("[.items[].sku] | index({word}) == null", Pass, ""),
        (".note | contains({word}) | not", Pass, ""),
        (
            ".items[].count | select([.] == [{word}])",
            Mistake,
            "a number or a string",
        ),
    ] {
        let app = format!("phrases.'it lacks {{word}}' = ['the answer has `{filter}`']");
        check(
            &app,
            &format!("{READ_CART}\nThen it lacks 2"),
            verdict,
            text,
        );
    }
}

#[test]
fn a_null_that_a_filter_has_computed_blames_no_node() {
    for (claim, verdict) in [
        ("`[.items[].count] | index(3)` = null", Inconclusive),
        ("`[.items[].count] | index(3) == null`", Pass),
        ("`[.items[].count] | index(2)` = null", Violation),
    ] {
        check(
            "",
            &format!("{READ_CART}\nThen the answer has {claim}"),
            verdict,
            "",
        );
    }
}

#[test]
fn a_lost_id_is_shown_near_the_beginning_of_a_long_list() {
    let steps = r#"Given a cluster of 1 node
        When I send GET /placed to NODE_1
        And I record `map(.id)` of the answer as "placed"
        And I send GET /stored to NODE_1
        Then the answer has `{{ placed }} - map(.id)` = []"#;
    let outcome = play(steps, "", |request| {
        let count = if request.path == "/placed" {
            5_000
        } else {
            4_999
        };
        let orders = (0..count).map(|it| serde_json::json!({"id": format!("order-{it}")}));
        Response::ok(orders.collect::<serde_json::Value>())
    });
    let message = outcome.message;
    assert_eq!(outcome.verdict, Violation, "{message}");
    let lost = message.find(r#"it is ["order-4999"]"#);
    assert!(lost.is_some_and(|at| at < 250), "{message}");
}
