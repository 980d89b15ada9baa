//! The credentials in the query and the body of a received request are in no output.

use super::bodies::{assert_after, post};
use crate::texts_below;

const COUNTED: &str = "Then NODE_1 has received 1 or more requests for POST /a within 30 seconds";

#[test]
fn a_credential_is_masked_by_its_name_in_any_part_of_a_request() {
    let form = "content-type: application/x-www-form-urlencoded\r\n";
    let multipart = "content-type: multipart/form-data; boundary=x\r\n";
    let part =
        "--x\r\ncontent-disposition: form-data; name=\"apiKey\"\r\n\r\nk3y-4711\r\n--x--\r\n";
    let requests = [
        b"POST /a?api%5Fkey=k3y%2D4711 HTTP/1.1\r\n\r\n".to_vec(),
        post("", br#"{"a": [{"b": {"client_secret": "k3y-4711"}}]}"#),
        post("", br#"{"\u0074oken": "k3y\u002d4711"}"#),
        post(form, b"user%5Baccess_token%5D=k3y-4711"),
        post(multipart, part.as_bytes()),
    ];
    for request in requests {
        for value in ["`[.query, .body]`", "`.requests | [.. | strings]`"] {
            let steps = format!(
                "{COUNTED}
                And the answer has `tojson | test(\"k3y-[4]711\")`
                And the answer has {value} = []"
            );
            let failure = ["= []; it is", "***", "kind: violation"];
            let trellis = assert_after(std::slice::from_ref(&request), &steps, 1, &failure);
            let stored = texts_below(&trellis.path("target"));
            for spelling in ["k3y-4711", "k3y%2D4711", "002d4711"] {
                assert!(!stored.contains(spelling), "{spelling} after {value}");
            }
        }
    }
}

#[test]
fn the_earlier_requests_of_a_list_are_masked_too() {
    let requests =
        ["k3y-first", "k3y-second"].map(|key| post("", format!("token={key}").as_bytes()));
    let steps = "Then NODE_1 has received 2 or more requests for POST /a within 30 seconds
        And the answer has `.requests | map(.body)` = []";
    let trellis = assert_after(&requests, steps, 1, &[r#"["token=***","token=***"]"#]);
    assert!(!texts_below(&trellis.path("target")).contains("k3y-"));
}

#[test]
fn the_record_of_a_killed_stub_is_not_copied_into_the_folder_of_the_run() {
    let steps = format!(
        "{COUNTED}
        When I kill NODE_1
        And I start NODE_1
        Then NODE_1 has received 2 or more requests for POST /a within 1 second"
    );
    let request = post("", br#"{"password": "k3y-4711"}"#);
    let trellis = assert_after(&[request], &steps, 1, &["kind: violation"]);
    assert!(!texts_below(&trellis.path("target")).contains("k3y-4711"));
}

#[test]
fn ordinary_values_are_shown_in_other_output() {
    let body = br#"{"author": "Melville", "max_tokens": 5, "token_type": "Bearer", "token": "a"}"#;
    let steps = format!(
        "{COUNTED}
        And the answer has /body/token = a
        When I run \"echo Melville has a Bearer and max_tokens=5\" on NODE_1
        Then the answer is \"nothing\""
    );
    let shown = "\"Melville has a Bearer and max_tokens=5";
    assert_after(&[post("", body)], &steps, 1, &[shown]);
}
