//! Requests and commands of application files: time limits, input, plain text, and messages.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    thread,
};

use super::{SLEEPER, assert_steps, with_file};

const ONE: &str = "Given a cluster of 1 node";
const WEB: &str = "image = 'none'\nports.http = 80\nready = ['GET /']";

#[test]
fn a_watch_has_its_own_time_limit() {
    let file = r#"
        watch.slow = { request = "run sh -c 'sleep 5.5; echo done'", answer_within = "20s" }
        watch.strict = { request = "run sleep 2", answer_within = "100ms" }
    "#;
    let trellis = with_file(&format!("{file}\n{SLEEPER}"));
    let steps = format!("{ONE}\nThen NODE_1 has slow = done\nAnd NODE_1 has strict");
    let parts = ["✔ Then NODE_1 has slow", "no answer within 100ms"];
    assert_steps(&trellis, &steps, 1, &parts);
}

#[test]
fn a_probe_may_be_slow_and_its_failure_names_the_port() {
    let file =
        "program = 'sleep'\nargs = ['1000']\nenv.A = '{{ node.http.port }}'\nports.http = 80\n";
    let slow = format!("{file}ready = ['run sleep 2.5']\nanswer_within = '20s'");
    assert_steps(&with_file(&slow), ONE, 0, &[]);
    let closed = with_file(&format!("{file}ready = ['GET /health']"));
    let steps = format!("Given nodes must be ready within 500 ms\n{ONE}");
    assert_steps(&closed, &steps, 1, &["GET /health at port http (127."]);
}

#[test]
fn plain_text_can_be_checked_as_it_is() {
    let file =
        r#"watch.text = { request = "run cat", body = "state: {{ node.name }}", text = true }"#;
    let trellis = with_file(&format!("{file}\n{SLEEPER}"));
    let run = format!("{ONE}\nWhen I run \"echo order: paid\" on NODE_1");
    let steps = format!(
        "{run}\nThen the answer contains \": paid\"\nAnd the answer does not contain \"open\"
        And the answer is \"order: paid\"\nAnd NODE_1 has text containing \"e: NODE_1\""
    );
    assert_steps(&trellis, &steps, 0, &[]);
    for claim in [
        "contains \"open\"",
        "does not contain \"paid\"",
        "is \"paid\"",
    ] {
        let steps = format!("{run}\nThen the answer {claim}");
        assert_steps(&trellis, &steps, 1, &["the answer was \"order: paid\""]);
    }
}

#[test]
fn a_failed_command_is_shown_as_it_ran() {
    let steps = format!("{ONE}\nWhen I run \"test {{{{ node.index }}}} = 2\" on NODE_1");
    assert_steps(
        &with_file(SLEEPER),
        &steps,
        1,
        &["\"test 1 = 2\" on NODE_1"],
    );
}

#[test]
fn a_failed_readiness_command_does_not_show_that_a_node_runs() {
    let file = "program = 'sleep'\nargs = ['1000']\nready = ['run test ! -e {{ node.data }}/gone']";
    let steps = format!(
        "{ONE}\nThen NODE_1 is running\nWhen I run \"touch {{{{ node.data }}}}/gone\" on NODE_1
        Then NODE_1 is running"
    );
    let parts = [
        "✔ Then NODE_1 is running",
        "for an answer to the readiness probe",
    ];
    assert_steps(&with_file(file), &steps, 1, &parts);
}

#[test]
fn load_varies_by_sequence_and_takes_a_body_and_a_status() {
    let file = r#"
        requests.note = "run sh -c 'echo {{ sequence }} $(cat) >>notes; exit 3'"
        watch.notes = "run grep -c . notes"
    "#;
    let trellis = with_file(&format!("{file}\n{SLEEPER}"));
    let load =
        "When I keep sending note 5 times a second, expecting 3:\n```\n{{ sequence % 3 }}\n```";
    let steps = format!("{ONE}\n{load}\n{load}\nThen NODE_1 has notes >= 12 within 1 minute");
    assert_steps(&trellis, &steps, 0, &[]);
    let mut seen = std::collections::BTreeSet::new();
    for line in super::texts_below(&trellis.path("notes")).lines().take(12) {
        let numbers: Vec<u64> = line.split(' ').flat_map(str::parse).collect();
        assert!(
            seen.insert(numbers[0]) && numbers[1] == numbers[0] % 3,
            "{line}"
        );
    }
    assert_steps(
        &trellis,
        &steps.replace("expecting 3", "expecting 0"),
        1,
        &["answered 3"],
    );
    assert_steps(
        &trellis,
        &steps.replace("sequence % 3", "guid()"),
        2,
        &["unknown function `guid`"],
    );
}

#[test]
fn the_event_log_has_every_request_of_a_load() {
    let trellis = with_file(&format!(
        "requests.note = 'run sh -c \"echo >>notes\"'\n{SLEEPER}"
    ));
    let steps = "When I keep sending note 10 times a second\nAnd the cluster runs for 1500 ms";
    assert_steps(&trellis, &format!("{ONE}\n{steps}"), 0, &[]);
    let events = std::fs::read_to_string(trellis.path("target/trellis/latest/events.ndjson"));
    let events = events.unwrap();
    let seconds = events
        .lines()
        .filter(|it| it.contains(r#""kind":"requests""#));
    let answered = |line| {
        serde_json::from_str::<serde_json::Value>(line).unwrap()["value"]["answered"].as_u64()
    };
    let sent = std::fs::read_to_string(trellis.path("notes"))
        .unwrap()
        .len();
    assert_eq!(
        seconds.map(answered).sum::<Option<u64>>(),
        Some(sent as u64)
    );
}

#[test]
fn commands_of_a_load_do_not_pile_up_on_a_node() {
    // The second of two commands that overlap fails.
    let request =
        "requests.slow = \"run sh -c 'mkdir $0/busy && sleep 1 && rmdir $0/busy' {{ node.data }}\"";
    let steps = "Given a cluster of 2 nodes
        When I keep sending slow 10 times a second
        And the cluster runs for 3 seconds";
    let failure = ["the previous command to its node", "kind: environment"];
    assert_steps(
        &with_file(&format!("{request}\n{SLEEPER}")),
        steps,
        1,
        &failure,
    );
}

#[test]
fn a_slow_first_command_of_a_load_is_no_violation() {
    let steps = "Given a cluster of 1 node\nWhen I keep sending slow 1 times a second";
    for (request, place) in [
        ("'run sleep 1000'", "waited 10s for a success"),
        (
            "{ request = 'run sleep 11', answer_within = '1m' }",
            "could not keep the rate",
        ),
    ] {
        let trellis = with_file(&format!("requests.slow = {request}\n{SLEEPER}"));
        let failure = ["kind: environment", place];
        assert_steps(&trellis, steps, 1, &failure);
    }
}

#[test]
fn commands_that_hang_during_a_fault_are_not_skipped() {
    let file = r#"
        requests.ask = "run sh -c 'while test -e $0/held; do sleep 0.1; done' {{ node.data }}"
        faults.hold = { inject = "run touch {{ node.data }}/held", heal = "run rm {{ node.data }}/held" }
    "#;
    let steps = "Given a cluster of 1 node
        When I keep sending ask 2 times a second
        And I inject hold on NODE_1
        And the cluster runs for 4 seconds
        And I heal hold on NODE_1
        Then no request has failed";
    assert_steps(&with_file(&format!("{file}\n{SLEEPER}")), steps, 0, &[]);
}

#[test]
fn each_node_gets_even_and_odd_numbers() {
    let file = r#"
        requests.note = "run touch {{ node.data }}/{{ sequence % 2 }}"
        watch.seen = "run sh -c 'ls $0 | wc -l' {{ node.data }}"
    "#;
    let steps = "Given a cluster of 2 nodes
        When I keep sending note 5 times a second
        Then NODE_1 has seen = 2 within 30 seconds
        And NODE_2 has seen = 2 within 30 seconds";
    assert_steps(&with_file(&format!("{file}\n{SLEEPER}")), steps, 0, &[]);
}

#[test]
fn varying_load_that_cannot_be_judged_blames_no_node() {
    for (text, expected) in [
        ("10 // (sequence % 3)", "kind: mistake"),
        ("1 if sequence % 3 else '<html>'", "kind: inconclusive"),
    ] {
        let trellis = with_file(&format!(
            "{SLEEPER}requests.ask = \"run echo {{{{ {text} }}}}\""
        ));
        let steps = format!(
            "{ONE}\nWhen I keep sending ask 5 times a second\nAnd the cluster runs for 5 seconds\nThen the slowest of 95 % of answers took less than 5 seconds"
        );
        assert_steps(&trellis, &steps, 1, &[expected]);
    }
}

#[test]
fn a_command_reads_a_doc_string_or_a_file() {
    let trellis = with_file(&format!(
        "{SLEEPER}requests.seed = {{ request = 'run cat', body = {{ from = 'seed.sql' }} }}"
    ));
    trellis.write("apps/seed.sql", "{% raw");
    let steps = format!(
        "{ONE}\nWhen I send seed to NODE_1\nThen the answer is \"{{% raw\"
        When I run \"wc -l\" on NODE_1:\n```\none\ntwo\n```\nThen the answer has / = 3"
    );
    assert_steps(&trellis, &steps, 1, &["expected / = 3; it is 2"]);
}

/// The steps that name a server as WEB. It responds to everything with these headers and this body.
fn serving(headers: String, body: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().take(100).flatten() {
            BufReader::new(&stream)
                .lines()
                .map_while(Result::ok)
                .find(String::is_empty);
            let _ = write!(stream, "HTTP/1.0 200 OK\r\n{headers}\r\n\r\n{body}");
        }
    });
    format!(
        "Given external nodes:\n| node | url |\n| WEB | http://{address} |\nAnd the nodes are ready"
    )
}

#[test]
fn cookies_tokens_and_recorded_headers_stay_out_of_reports() {
    let secrets @ [cookie, header, _] = ["c00kie-value", "h3ader-value", "t0ken-value"];
    let headers = format!("Set-Cookie: id={cookie}\r\nX-Csrf: {header}");
    let web = serving(headers, format!("{secrets:?}"));
    let trellis = with_file(WEB);
    let steps = format!(
        r#"{web}
        And requests keep cookies
        When I send POST /login to WEB
        And I record the header "X-Csrf" of the answer as "csrf"
        And I record `last` of the answer as secret "token"
        And I send GET /{{{{ csrf }}}}/{{{{ token | upper }}}} to WEB
        Then the answer has cookies/id = other"#
    );
    assert_steps(
        &trellis,
        &steps,
        1,
        &[r#"it is "***""#, r#"["***","***","***"]"#],
    );
    let reports = super::texts_below(&trellis.path("")).to_lowercase();
    assert!(reports.contains("get /***/***"));
    for secret in secrets {
        assert!(!reports.contains(secret), "{secret}");
    }
}

#[test]
fn short_and_lowercase_values_are_masked_where_they_stand() {
    let headers = "Set-Cookie: lang=en\r\nSet-Cookie: sid=q-z\r\nSet-Cookie: word=opensesame\r\nSet-Cookie: server=1\r\nX-Pin: z-q";
    let body = r#"{"count": 1, "seen": ["q-z", "z-q"]}"#;
    let web = serving(headers.to_owned(), body.to_owned());
    let trellis = with_file(WEB);
    let steps = format!(
        r#"{web}
        When I send GET /en/green to WEB
        And I record the header "X-Pin" of the answer as "pin"
        And I send GET /pins/{{{{ pin }}}} to WEB:
        | field | value |
        | code | {{{{ pin }}}} |
        Then the answer has:
        | cookies/lang = de |
        | cookies/server > 5 |
        | cookies = {{}} |
        | headers/set-cookie = none |
        | headers/x-pin != {{{{ pin }}}} |
        | /seen/0 = none |
        | / = {{{{ pin }}}} |
        | /count = 2 |"#
    );
    let parts = [
        r#"= de; it is "***""#,
        r#"> 5; it is "***""#,
        "lang=***, sid=***, word=***, server=***",
        "/count = 2; it is 1",
        "GET /en/green",
    ];
    assert_steps(&trellis, &steps, 1, &parts);
    let reports = super::texts_below(&trellis.path("target/trellis"));
    assert!(reports.contains("GET /pins/***"));
    for secret in ["lang=en", "q-z", "z-q", "opensesame"] {
        let line = reports.lines().find(|line| line.contains(secret));
        assert_eq!(line, None, "{secret}");
    }
}

#[test]
fn the_target_of_a_recorded_link_and_the_cookies_of_load_are_masked() {
    let link = "Location: http://shop.invalid/reset?sig=s1gned";
    for (headers, steps) in [
        (
            link,
            "When I send GET / to WEB\nAnd I record the header \"Location\" of the answer as \"link\"",
        ),
        (
            link,
            "When I send GET / to WEB\nAnd I record headers/location of the answer as secret \"link\"",
        ),
        (
            "Set-Cookie: sig=s1gned",
            "When I keep sending GET / 5 times a second to WEB",
        ),
    ] {
        let web = serving(headers.to_owned(), "{}".to_owned());
        let trellis = with_file(WEB);
        // It stands for a log in which a node repeats the value.
        trellis.write("seen", "/reset?sig=s1gned");
        let shown = "When I run \"cat seen\" on WEB\nThen the answer is \"none\"";
        assert_steps(&trellis, &format!("{web}\n{steps}\n{shown}"), 1, &["***\""]);
        let events =
            std::fs::read_to_string(trellis.path("target/trellis/latest/events.ndjson")).unwrap();
        assert!(!events.contains("s1gned"), "{events}");
    }
}

#[test]
fn a_cookie_hides_no_title_path_or_word_of_trellis() {
    let headers = "Set-Cookie: a=feature\r\nSet-Cookie: b=system\r\nSet-Cookie: c=s3ssion";
    let web = serving(headers.to_owned(), "s3ssion".to_owned());
    let trellis = with_file(WEB);
    let steps = format!("{web}\nWhen I send GET / to WEB\nThen the answer is \"none\"");
    let parts = [
        "FAILED my.feature:2",
        "was \"***\"",
        "the system broke a claim",
        "run again: trellis test my.feature:2",
    ];
    assert_steps(&trellis, &steps, 1, &parts);
}

#[test]
fn a_command_in_the_background_needs_a_sign_before_a_fault() {
    let job = "run sh -c 'touch begun; until rm go; do sleep 0.1; done'";
    let trellis = with_file(&format!("{SLEEPER}requests.job = \"{job}\""));
    let sign = "Then \"rm begun\" succeeds on NODE_1 within 30 seconds";
    let fault = "When I restart NODE_1";
    let open = "Then no answer arrives for 100 ms";
    for (steps, code, text) in [
        (&[sign, open, fault][..], 0, "1 passed"),
        (&[], 0, "1 passed"),
        (&[fault, sign], 1, "a fault began or ended, but"),
        (&[open], 1, "kind: inconclusive"),
    ] {
        let steps = format!(
            "{ONE}\nWhen I begin sending job to NODE_1\n{}
            When I run \"touch go\" on NODE_1\nThen the answer arrives within 30 seconds",
            steps.join("\n")
        );
        let _ = fs::remove_file(trellis.path("go"));
        assert_steps(&trellis, &steps, code, &[text]);
    }
}
