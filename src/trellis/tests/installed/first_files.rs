//! What the author of a first application file meets: ports, scripts, headers, labels and tracebacks.

use std::{fs, os::unix::fs::PermissionsExt as _};

use test_support::{
    machine::{has, has_namespaces},
    trellis_command::TrellisCommand,
};

use super::{SLEEPER, assert_steps, trellis, with_file};

/// Serves HTTP at its port, and takes the same number for UDP.
const SERVER: &str = r#"
import http.server, json, signal, socket, sys
address = (sys.argv[1], int(sys.argv[2]))
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps(self.headers.get_all("user"))
        self.send_response(200)
        self.send_header("Tag", "a")
        self.send_header("Tag", "b")
        self.end_headers()
        self.wfile.write(b'calls{route="/cart/{id} x"} 10\n' if self.path == "/metrics" else body.encode())
    def log_message(self, *_):
        pass
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(address)
signal.signal(signal.SIGTERM, lambda *_: sys.exit("ERROR: shutting down"))
print("up", flush=True)
http.server.HTTPServer(address, Handler).serve_forever()
"#;

const FILE: &str = r#"
program = "python3"
args = ["{{ app.dir }}/server.py", "{{ node.http.listen_ip }}", "{{ node.http.port }}"]
ports = { http = 8080, gossip = "8080/udp" }
ready = ["GET /"]
stop = { signal = "TERM" }
requests.user = { request = "GET /", headers = { User = "admin" } }
"#;

fn with_server(file: &str) -> Option<TrellisCommand> {
    has(&["python3", "--version"], "apt-get install python3").then(|| {
        let trellis = with_file(file);
        trellis.write("apps/server.py", SERVER);
        trellis
    })
}

#[test]
fn a_tcp_and_a_udp_port_with_one_number_stay_one() {
    let Some(trellis) = with_server(FILE) else {
        return;
    };
    let steps = r#"Given a cluster of 2 nodes
        When I run "test {{ node.http.port }} = {{ node.gossip.port }}" on NODE_1"#;
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    if has_namespaces() {
        // The fault gives the nodes addresses of their own; it never runs.
        let steps = format!("{steps}\nThen NODE_2 is stopped\nWhen I isolate NODE_1");
        assert_steps(&trellis, &steps, 1, &["at Then NODE_2 is stopped"]);
    }
}

#[test]
fn a_header_replaces_one_in_any_case_and_a_label_may_have_braces() {
    let Some(trellis) = with_server(FILE) else {
        return;
    };
    let steps = r#"Given a cluster of 1 node
        And requests carry these headers:
          | header | value |
          | user   | guest |
        When I send user to NODE_1
        Then the answer has / = ["guest"]
        And the header "tag" of the answer is "a, b"
        And every node has metric calls{route="/cart/{id} x"} = 10"#;
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    let twice = steps.replace("| guest |", "| guest |\n| USER | other |");
    assert_steps(&trellis, &twice, 2, &["has the header USER twice"]);
}

#[test]
fn the_log_line_of_a_failure_is_from_before_the_teardown() {
    let Some(trellis) = with_server(FILE) else {
        return;
    };
    let steps = "Given a cluster of 1 node\nThen NODE_1 is stopped";
    assert_steps(&trellis, steps, 1, &["NODE_1 (last line): up"]);
}

#[test]
fn a_script_of_the_project_runs_and_a_missing_one_is_named_with_its_path() {
    let trellis = with_file(SLEEPER);
    trellis.write("scripts/probe.sh", "#!/bin/sh\n");
    fs::set_permissions(
        trellis.path("scripts/probe.sh"),
        fs::Permissions::from_mode(0o755),
    )
    .unwrap();
    let steps = r#"Given a cluster of 1 node
        When I run "scripts/probe.sh" on NODE_1
        And I run "scripts/none.sh" on NODE_1"#;
    assert_steps(&trellis, steps, 1, &["apps/scripts/none.sh"]);
}

#[test]
fn a_file_without_nodes_names_the_key() {
    let trellis = trellis();
    trellis.write("demo.toml", "app = 'openraft-kv'");
    trellis
        .call(&["up", "demo.toml"])
        .assert(2, &["add `nodes = 3`"]);
}

#[test]
fn one_traceback_can_be_allowed_and_another_is_shown_with_its_message() {
    let file = |error: &str| {
        let log = format!(r"Traceback (most recent call last):\n  File x\n{error}\nup\n");
        format!(
            "program = 'sh'\nargs = ['-c', 'printf \"{log}\"; exec sleep 1000']\nready = ['log up']\nalarms.fail = ['Traceback']\nalarms.allow = ['KeyError: benign']"
        )
    };
    let steps = "Given a cluster of 1 node";
    assert_steps(
        &with_file(&file("KeyError: benign")),
        steps,
        0,
        &["1 passed"],
    );
    assert_steps(
        &with_file(&file("KeyError: real")),
        steps,
        1,
        &["(first error): KeyError: real"],
    );
}
