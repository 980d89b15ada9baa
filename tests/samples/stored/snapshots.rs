//! The snapshots of nodes.

use super::subfolders;
use crate::trellis_in;

#[test]
fn a_chain_continues_from_a_stored_snapshot() {
    for folder in subfolders("stored/snapshot/1") {
        let trellis = trellis_in(&folder);
        let printed = trellis.call(&["test", "restore.feature", "--snapshots", "."]);
        printed.assert(0, &["1 passed, 0 failed"]);
    }
}
