//! A stub reports what was sent, whatever the client does.

use std::{fs, io::Write as _};

use flate2::{Compression, write::GzEncoder};
use test_support::trellis_command::TrellisCommand;

use super::ONE;
use crate::{assert_steps, texts_below, trellis};

const COUNTED: &str = "Then NODE_1 has received 1 or more requests for POST /a within 30 seconds";
const LACKS_CARD: &str = r#"the answer does not contain "4242""#;

pub(super) fn post(headers: &str, body: &[u8]) -> Vec<u8> {
    let length = body.len();
    let head = format!("POST /a HTTP/1.1\r\n{headers}content-length: {length}\r\n\r\n");
    [head.as_bytes(), body].concat()
}

/// Sends each of `requests` on a connection of its own, and waits for no response.
pub(super) fn assert_after(
    requests: &[Vec<u8>],
    steps: &str,
    code: i32,
    parts: &[&str],
) -> TrellisCommand {
    let trellis = trellis();
    let mut sending = format!("Given the application is \"stub\"\n{ONE}\n");
    for (index, request) in requests.iter().enumerate() {
        let file = trellis.path(&format!("request-{index}"));
        fs::write(file.with_extension("http"), request).unwrap();
        let socket = "/dev/tcp/127.0.0.1/{{ node.http.port }}";
        // The folder of a failure would get a copy of a file that the command names in full.
        let step = format!(
            "When I run \"bash -c 'cat {}.* >{socket}'\" on NODE_1\n",
            file.display()
        );
        sending += &step;
    }
    assert_steps(&trellis, &(sending + steps), code, parts);
    trellis
}

#[test]
fn a_compressed_body_is_read_with_all_its_digits() {
    let mut gzip = GzEncoder::new(Vec::new(), Compression::best());
    let body = r#"{"wei": 1000000000000000000001, "card": "4242-4242-4242-4242"}"#;
    gzip.write_all(body.as_bytes()).unwrap();
    let request = post("content-encoding: gzip\r\n", &gzip.finish().unwrap());
    let steps = format!(
        "{COUNTED}
        And the answer has /body/wei = 1000000000000000000001
        And the answer has `.requests[0].body.wei` != 1000000000000000000000
        And {LACKS_CARD}"
    );
    let failure = [&format!("at And {LACKS_CARD}"), "kind: violation"];
    assert_after(&[request], &steps, 1, &failure);
}

#[test]
fn a_body_that_is_not_kept_is_counted_and_proves_nothing() {
    let mut cut = post("", b"4242 and more");
    cut.pop();
    for (request, reason) in [
        (
            post("", &vec![b'x'; (16 << 20) + 1]),
            "larger than the limit",
        ),
        (post("content-encoding: br\r\n", b"x"), "compressed with br"),
        (cut, "ended before it was complete"),
    ] {
        for claim in [
            LACKS_CARD,
            "the answer has `.body.card == null`",
            "the answer has `.requests | any(.body.card) | not`",
        ] {
            let steps = format!("{COUNTED}\nAnd the answer has /path = \"/a\"\nAnd {claim}");
            let failure = [&format!("at And {claim}"), reason, "kind: inconclusive"];
            assert_after(std::slice::from_ref(&request), &steps, 1, &failure);
        }
    }
}

#[test]
fn a_body_with_too_many_values_can_be_searched_and_filtered() {
    let body = format!("[{}4242]", "{},".repeat(120_000));
    let steps = format!(
        "{COUNTED}
        And the answer contains \"4242\"
        And the answer has `.body | last` = 4242
        And the answer has /body/0"
    );
    let failure = ["at And the answer has /body/0", "kind: inconclusive"];
    assert_after(&[post("", body.as_bytes())], &steps, 1, &failure);
}

#[test]
fn another_protocol_proves_no_absence() {
    let steps = "Then NODE_1 has received exactly 0 requests for POST /a within 1 second";
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    let failure = ["only plain HTTP/1.1", "kind: inconclusive"];
    assert_after(&[preface], steps, 1, &failure);
}

#[test]
fn all_requests_are_a_list_whose_credentials_are_not_shown() {
    let with_key = |key| {
        post(
            &format!("x-api-key: s3cr3t-{key}-0123456789\r\nkey: {key}\r\n"),
            b"",
        )
    };
    let steps = r#"Then NODE_1 has received 2 or more requests for POST /a within 30 seconds
        And the answer has `.requests | map(.headers.key) | sort` = ["a","b"]
        And the answer has `.requests | all(.headers | has("X-Api-Key"))`
        And the answer has /requests/0/headers/Key
        And the answer has /requests/1/path = "/a"
        And the answer has `.requests | map(.headers)` = []"#;
    let failure = ["map(.headers)` = []; it is", "kind: violation"];
    let trellis = assert_after(&[with_key("a"), with_key("b")], steps, 1, &failure);
    assert!(!texts_below(&trellis.path("target")).contains("s3cr3t"));
}
