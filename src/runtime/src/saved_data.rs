//! Moves the saved data of managed nodes between clusters.

use std::fs::File;

use trellis_bootstrap::{BootstrapError, Fleet, InitOutputs, NodeAction, ProviderError, SavedData};
use trellis_domain::{NodeName, Operation};

use crate::Cluster;

impl Cluster {
    /// Appends the data that `source` saved as `label` to `archive`.
    ///
    /// # Errors
    /// An unknown copy, a failed write, or a backend whose copies cannot leave their cluster.
    pub async fn export_data(
        &self,
        label: &str,
        source: &NodeName,
        archive: File,
    ) -> Result<(), ProviderError> {
        let failed = |error| NodeAction::Operate(Operation::SaveData).failed(source, error);
        let control = self.fleet_for(source).map_err(failed)?.control();
        control.export_data(label, source, archive).await
    }

    /// Makes the data of another cluster available to [`Cluster::restore_data`] and [`Cluster::join_with_data`].
    ///
    /// # Errors
    /// An invalid archive, a failed write, or a backend whose copies cannot leave their cluster.
    pub async fn import_data(&self, data: &SavedData) -> Result<(), BootstrapError> {
        self.fleet_for(&data.source)?.import(data).await
    }

    /// The outputs of the initialisation of `node`, which belong to its data.
    pub fn init_outputs(&self, node: &NodeName) -> InitOutputs {
        let outputs = self.inner.fleet.as_ref().map(|fleet| fleet.outputs(node));
        outputs.unwrap_or_default()
    }

    fn fleet_for(&self, node: &NodeName) -> Result<&Fleet, BootstrapError> {
        let fleet = self.inner.fleet.as_deref();
        fleet.ok_or_else(|| BootstrapError::NoFleet { node: node.clone() })
    }
}
