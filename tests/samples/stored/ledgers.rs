//! The ledgers of killed runs. Only dry runs, because the tests do not own what a ledger names.

use crate::{read, trellis_in};

#[test]
fn clean_lists_the_leftovers_in_a_ledger() {
    for release in ["0.0.2", "0.1.0"] {
        let trellis = trellis_in(&format!("stored/run-ledger/1/{release}"));
        let printed = trellis.call(&["clean", "--dry-run"]);
        let stored = read(&trellis.path("clean.txt"));
        printed.assert(0, &stored.lines().map(str::trim).collect::<Vec<_>>());
        let known = trellis_bootstrap::known_runs(&trellis.state()).unwrap();
        assert_eq!(known.abandoned[0].left().len(), stored.lines().count() - 1);
    }
}

#[test]
fn clean_lists_the_leftovers_of_a_killed_recording() {
    let trellis = trellis_in("stored/run-ledger/1/0.0.1");
    let stored = read(&trellis.path("clean.txt"))
        .replace(" of the local backend", " (local)")
        .replace(" 1 things", "")
        .replace(" 2 things", "");
    assert_eq!(trellis.ok(&["clean", "--dry-run"]), stored);
}
