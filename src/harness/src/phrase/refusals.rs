//! The mistakes that the check reports, and a step too if the check has not seen it.

use trellis_apps::AppFile;
use trellis_domain::NodeName;

/// The error for configuring a node that is already in the cluster.
pub fn already_in_cluster(name: &NodeName) -> String {
    format!(
        "{name} is already in the cluster, with its configuration; move this step before it starts, or restart it with the override"
    )
}

/// Why the nodes of `file` cannot do these steps.
pub fn lacks_stub(file: &AppFile) -> Option<String> {
    (!file.is_stub()).then(|| {
        format!(
            "this step needs a stub, but the node runs {}; add one to the application file, as in needs.payments = \"stub\"",
            file.name
        )
    })
}
