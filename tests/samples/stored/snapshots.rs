//! The snapshots of nodes.

use crate::trellis_in;

#[test]
fn a_chain_continues_from_a_stored_snapshot() {
    let trellis = trellis_in("stored/snapshot/1/0.1.0");
    let printed = trellis.call(&["test", "restore.feature", "--snapshots", "."]);
    printed.assert(0, &["1 passed, 0 failed"]);
}
