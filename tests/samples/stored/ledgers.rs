//! The ledgers of killed runs. Only dry runs, because the tests do not own what a ledger names.

use test_support::trellis_command::TrellisCommand;

use super::subfolders;
use crate::{read, trellis_in};

#[test]
fn clean_lists_the_leftovers_in_a_ledger() {
    for folder in subfolders("stored/run-ledger/1") {
        assert_lists_stored_leftovers(&trellis_in(&folder));
    }
}

/// Checks that `trellis clean --dry-run` prints the `clean.txt` of the sample.
pub(super) fn assert_lists_stored_leftovers(trellis: &TrellisCommand) {
    // 0.0.1 printed the same facts in other words.
    let stored = read(&trellis.path("clean.txt"))
        .replace(" of the local backend", " (local)")
        .replace(" 1 things", "")
        .replace(" 2 things", "");
    assert_eq!(trellis.ok(&["clean", "--dry-run"]), stored);
}
