//! Scenarios whose only node is a shell, on new nodes and on a kept cluster.

use crate::{Case, Cost, Project, numbered};

pub(crate) const CASES: &[Case] = &[
    Case::new("scenarios", 50, BARE, alone),
    Case::new("scenarios among 1,500 processes", 50, BARE, crowded),
    Case::new("scenarios on a kept cluster", 50, BARE, kept),
];

const BARE: &str = "a bare start, probe and kill for each";
const NODE: &str = "echo up; exec sleep 1000";

/// Writes `count` scenarios with these `steps`.
pub(crate) fn write_suite(project: &Project, count: usize, steps: &str) {
    let application = format!("program = 'sh'\nargs = ['-c', '{NODE}']\nready = ['log up']");
    project.write("apps/shell.toml", &application);
    let scenario = format!("Scenario: number #\nGiven a cluster of 1 node\n{steps}\n");
    let feature = format!("Feature: F\n{}", numbered(count, &scenario));
    project.write("features/a.feature", &feature);
}

fn alone(project: &Project, count: usize) -> [Cost; 2] {
    write_suite(project, count, "Then NODE_1 is running");
    [
        project.trellis("test --concurrency 1"),
        bare(project, count),
    ]
}

fn crowded(project: &Project, count: usize) -> [Cost; 2] {
    let _crowd = Vec::from_iter((0..1_500).map(|_| project.start_shell("exec sleep 1000")));
    alone(project, count)
}

/// The cost includes that of `trellis up`.
fn kept(project: &Project, count: usize) -> [Cost; 2] {
    write_suite(project, count, "Then NODE_1 is running");
    let up = project.start_trellis("up shell --nodes 1");
    up.wait_until(|output| output.contains(" is up"));
    let run = project.trellis("test --against up:shell");
    [run + up.interrupt(0), bare(project, count)]
}

fn bare(project: &Project, count: usize) -> Cost {
    project.shell(&format!(
        "mkfifo log; for _ in $(seq {count}); do sh -c '{NODE}' > log & read line < log; kill $!; wait; done"
    ))
}
