//! The searches of crash states.

use std::cell::Cell;

use crate::{Case, Cost, Project};

pub(crate) const CASES: &[Case] = &[
    Case::new(
        "search until its first state: KiB in a value",
        20,
        "one write",
        first_state,
    ),
    Case::new(
        "search of all states: files",
        4,
        "a bare loop of checks",
        all_states,
    ),
];

/// The standard scenarios of SQLite.
fn first_state(project: &Project, kib: usize) -> [Cost; 2] {
    project.trellis("init sqlite");
    project.shell(&format!(
        "echo 'largest_value_kib = {kib}' >> apps/sqlite.toml"
    ));
    let search = project.start_trellis("explore --app sqlite --seed 1 --jobs 2");
    search.wait_until(|output| output.contains(" states, "));
    let ours = search.interrupt(130);
    [
        ours,
        project.scenario("Given a cluster of 1 node\nWhen I write 1 key"),
    ]
}

fn all_states(project: &Project, files: usize) -> [Cost; 2] {
    project.shell(&format!(
        "mkdir data; for n in $(seq {files}); do seq 1000 > data/$n; done"
    ));
    project.write("check", "test -s 1 || test -s 1.gz");
    project.shell("chmod +x check");
    let search = project.start_trellis(
        "crash-test --in=data --jobs=1 --seed=1 --check ../check -- gzip --synchronous -r .",
    );
    let states = Cell::new(None);
    search.wait_until(|output| {
        let (_, rest) = output.split_once("; checking ").unwrap_or_default();
        states.set(
            rest.split_once(" states")
                .map(|(count, _)| count.to_owned()),
        );
        rest.contains(" states")
    });
    let ours = search.finish(0);
    let states = states.take().expect("the wait has ended");
    let checks = format!("cd data; for _ in $(seq {states}); do sh -c ../check; done");
    [ours, project.shell(&checks)]
}
