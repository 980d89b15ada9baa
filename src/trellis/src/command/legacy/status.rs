//! Members that `trellis status --json` had in 9009a13.

use std::path::Path;

use serde_json::{Value, json};
use trellis_manual::{ClusterStatus, known_clusters};

/// Adds `supervisor`, and the `origin` of each node, to the JSON of a cluster.
pub(crate) fn complete_status(state: &Path, status: &ClusterStatus, shown: &mut Value) {
    let mut up = known_clusters(state).unwrap_or_default().up.into_iter();
    let run = up.find_map(|(name, run)| (name == status.name).then_some(run));
    shown["supervisor"] = json!({"run": run, "pid": status.pid});
    // Supervisors send origins only in the table, as its second column.
    for (index, line) in status.table.lines().skip(1).enumerate() {
        let mut cells = line.split("  ").filter(|cell| !cell.is_empty());
        if let Some(node) = shown["nodes"].get_mut(index) {
            node["origin"] = json!(cells.nth(1).map(str::trim));
        }
    }
}
