//! The commands that read what a run has stored.

use crate::{Case, Cost, Project, numbered, scenarios::write_suite};

pub(crate) const CASES: &[Case] = &[
    Case::new(
        "reports: scenarios in run.html",
        40,
        JQ,
        |project, count| of_run(project, count, "history --html"),
    ),
    Case::new("history: scenarios", 40, JQ, |project, count| {
        of_run(project, count, "history")
    }),
    Case::new("check-history: operations", 30_000, "sort", operations),
];

const JQ: &str = "jq, which only parses the events";

fn of_run(project: &Project, count: usize, arguments: &str) -> [Cost; 2] {
    write_suite(project, count, "When I restart NODE_1");
    project.trellis("test --keep");
    let jq = "jq empty target/trellis/latest/events.ndjson";
    [project.trellis(arguments), project.shell(jq)]
}

/// Each read overlaps the write whose value it returns.
fn operations(project: &Project, count: usize) -> [Cost; 2] {
    let pair = "{:process 0, :type :invoke, :f :write, :value #}
        {:process 1, :type :invoke, :f :read, :value nil}
        {:process 1, :type :ok, :f :read, :value #}
        {:process 0, :type :ok, :f :write, :value #}\n";
    project.write("history.edn", &numbered(count / 2, pair));
    let ours = project.trellis("check-history history.edn");
    [ours, project.shell("LC_ALL=C sort -o sorted history.edn")]
}
