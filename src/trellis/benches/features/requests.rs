//! Requests as steps, and waits, against one nginx.

use crate::{Case, Cost, Project, numbered};

pub(crate) const CASES: &[Case] = &[
    Case::new("requests with two assertions", 1_000, "hurl", beside_hurl),
    Case::new(
        "requests with two assertions",
        1_000,
        CURL,
        |project, count| beside_curl(project, count, STEPS),
    ),
    Case::new("waits", 1_000, CURL, |project, count| {
        beside_curl(project, count, WAIT)
    }),
];

const CURL: &str = "curl, which checks nothing";
const BODY: &str = r#"{"id": 7, "items": [-2, -1, 0]}"#;
/// Each request has a filter of its own.
const STEPS: &str = "When I send GET /o/# to PEER
    Then the answer has /id = 7
    And the answer has `[.items[] | select(. < #)] | length` = 3\n";
const WAIT: &str = "Then PEER answers GET /o/# with /id = 7 within 10 seconds\n";

fn beside_hurl(project: &Project, count: usize) -> [Cost; 2] {
    let (_nginx, address) = project.nginx(BODY);
    let entry = format!(
        "GET http://{address}/o/#\nHTTP 200\n[Asserts]\njsonpath \"$.id\" == 7\njsonpath \"$.items[?(@ < #)]\" count == 3\n"
    );
    project.write("a.hurl", &numbered(count, &entry));
    let ours = project.scenario_with_peer(address, &numbered(count, STEPS));
    [ours, project.shell("hurl --test a.hurl")]
}

fn beside_curl(project: &Project, count: usize, steps: &str) -> [Cost; 2] {
    let (_nginx, address) = project.nginx(BODY);
    let ours = project.scenario_with_peer(address, &numbered(count, steps));
    let curl = format!("curl -fsS 'http://{address}/o/[1-{count}]'");
    [ours, project.shell(&curl)]
}
