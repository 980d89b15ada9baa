//! No output and no file of a run shows a secret, wherever the user has put it.

use test_support::trellis_command::Printed;

use super::{texts_below, trellis};

/// A node that logs its arguments, its environment and its file, with a stub that returns what it gets.
const APP: &str = r#"
program = "sh"
args = ["-c", "echo $0 $1 $PLAIN $HIDDEN; cat $2 $3; echo up; exec sleep 1000", "--password={{ env('ARGUMENT') }}", "{{ env('WHOLE') }}", "{{ node.files }}/plain.conf", "{{ node.files }}/hidden.conf", "--pin", "{{ env('PIN') }}"]
ready = ["log up"]
needs.api = "stub"
secrets = { hidden = "env(SECRET)" }
env = { PLAIN = "{{ env('VARIABLE') }}", HIDDEN = "{{ secrets.hidden }}" }
files = { "plain.conf" = "key = {{ env('FILE') | tojson }}\n", "hidden.conf" = "{{ secrets.hidden | base64 }}\n" }
"#;

const STEPS: &str = r#"Feature: F
Scenario: S
Given a cluster of 1 node
When I run "cat token" on NODE_1
And I record / of the answer as "token"
And requests carry these headers:
  | header        | value              |
  | Authorization | Bearer {{ token }} |
  | X-Key         | env(HEADER)        |
And I send POST /a?key={{ env('QUERY') }} to API:
  """
  {"password": "{{ env('BODY') }}"}
  """
And I send POST /a to API:
  | field    | value     |
  | password | env(FORM) |
Then API has received 1 or more requests for POST /a within 10 seconds
When I run "echo 'Authorization: Token WRITTEN' {{ env('COMMAND') }}" on NODE_1
Then LAST
"#;

const VARIABLES: [&str; 10] = [
    "ARGUMENT", "WHOLE", "SECRET", "VARIABLE", "FILE", "HEADER", "QUERY", "BODY", "FORM", "COMMAND",
];

#[test]
fn a_secret_in_any_place_is_in_no_output() {
    for (seed, last, code) in [
        (1_u8, "the answer is \"nothing\"", 1),
        (2, "the answer has status = 0", 0),
        (3, "NODE_1 logs \"nothing\" within 100 ms", 1),
    ] {
        let mut random = fastrand::Rng::with_seed(seed.into());
        let mut word = |length| {
            (0..length)
                .map(|_| random.alphanumeric())
                .collect::<String>()
        };
        // Each format escapes the middle in its own way, so the search is for the two ends.
        let middles = ["-", "/+=", "&<%"];
        let ends: Vec<[String; 2]> = (0..12).map(|_| [word(8), word(8)]).collect();
        let secret = |index: usize| ends[index].join(middles[(index + usize::from(seed)) % 3]);
        let pin = word(5);

        let trellis = trellis();
        trellis.write("apps/mine.toml", APP);
        trellis.write("token", &secret(10));
        let steps = STEPS.replace("LAST", last).replace("WRITTEN", &secret(11));
        trellis.write("features/a.feature", &steps);
        let mut command = trellis.command(&["test", "-vv", "--keep"]);
        let values = (0..).map(secret);
        command
            .envs(VARIABLES.into_iter().zip(values))
            .env("PIN", &pin);
        let printed = Printed::from(command.output().unwrap());
        printed.assert(code, &["echo"]);

        let kept = texts_below(&trellis.path("target/trellis/latest"));
        assert!(kept.contains("--password=${ARGUMENT}"));
        let all = [kept, printed.out, printed.err].concat();
        for part in ends.iter().flatten().chain([&pin]) {
            let line = all.lines().find(|it| it.contains(part));
            assert_eq!(line, None, "seed {seed}: {part}");
        }
    }
}

#[test]
fn an_external_node_gets_only_its_own_cookies() {
    let owner = trellis();
    let up = owner.up(&["stub", "--nodes", "1"]);
    let status = owner.ok(&["status"]);
    let port = status.split("127.0.0.1:").nth(1).unwrap();
    let port = port.split(|it: char| !it.is_ascii_digit()).next().unwrap();
    let login = |node: &str, cookie: &str| {
        format!(
            r#"When I send PUT /_stub/responses to {node}:
            """
            {{"like": "GET /login", "status": 200, "headers": {{"set-cookie": "{cookie}"}}}}
            """
            And I send GET /login to {node}"#
        )
    };
    let sees = |node: &str, cookie: &str| {
        format!(
            r#"When I send GET /page to {node}
            Then {node} has received 1 or more requests for GET /page within 30 seconds
            And the answer has headers/cookie = "{cookie}""#
        )
    };
    let steps = [
        format!(
            "Given the application is \"stub\"\nAnd external nodes:\n| node | url |\n| OUT | http://127.0.0.1:{port} |"
        ),
        "And a cluster of 1 node\nAnd requests keep cookies".to_owned(),
        login("NODE_1", "inner=first"),
        login("OUT", "outer=second"),
        sees("NODE_1", "inner=first"),
        sees("OUT", "outer=second"),
    ];
    super::assert_steps(&trellis(), &steps.join("\n"), 0, &["1 passed"]);
    owner.ok(&["down"]);
    up.wait();
}
