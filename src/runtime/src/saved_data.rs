//! Saves and restores the data of nodes, and moves it between clusters.

use std::fs::File;

use trellis_bootstrap::{BootstrapError, InitOutputs, NodeAction, ProviderError, SavedData};
use trellis_domain::{NodeName, Operation};

use crate::{Cluster, OperationError};

/// Saves and restores the data folders of the nodes of a cluster.
#[derive(Clone, Copy)]
pub struct DataCopies<'a> {
    cluster: &'a Cluster,
}

impl Cluster {
    /// The saved copies of the data of its nodes.
    #[doc(hidden)]
    pub fn data_copies(&self) -> DataCopies<'_> {
        DataCopies { cluster: self }
    }
}

impl DataCopies<'_> {
    /// Saves the data folder of a stopped node as `label`.
    ///
    /// # Errors
    /// A refusal, or a failed copy.
    pub async fn save_data(self, name: &NodeName, label: &str) -> Result<(), OperationError> {
        let cluster = self.cluster;
        let permit = cluster.permit(name, Operation::SaveData)?;
        let ((), took) = cluster
            .execute(&permit, |node| node.save_data(&permit, label))
            .await?;
        if let Some(fleet) = &cluster.inner.fleet {
            fleet.saved(label, name);
        }
        cluster.record_operation(&permit, took, &format!("as {label:?}"));
        Ok(())
    }

    /// Replaces the data folder of a stopped node with the copy that `source` saved as `label`.
    ///
    /// # Errors
    /// A refusal, or an unknown copy.
    pub async fn restore_data(
        self,
        name: &NodeName,
        label: &str,
        source: &NodeName,
    ) -> Result<(), OperationError> {
        let cluster = self.cluster;
        let permit = cluster.permit(name, Operation::RestoreData)?;
        let ((), took) = cluster
            .execute(&permit, |node| node.restore_data(&permit, label, source))
            .await?;
        if let Some(fleet) = &cluster.inner.fleet {
            fleet.set_wiped(permit.name(), false);
        }
        cluster.timeline().explain_downtime(name, "restore");
        cluster.record_operation(&permit, took, &format!("{label:?} of {source}"));
        Ok(())
    }

    /// Appends the data that `source` saved as `label` to `archive`.
    ///
    /// # Errors
    /// An unknown copy, a failed write, or a backend whose copies cannot leave their cluster.
    pub async fn export_data(
        self,
        label: &str,
        source: &NodeName,
        archive: File,
    ) -> Result<(), ProviderError> {
        let failed = |error| NodeAction::Operate(Operation::SaveData).failed(source, error);
        let control = self.cluster.fleet_for(source).map_err(failed)?.control();
        control.export_data(label, source, archive).await
    }

    /// Makes the data of another cluster available to [`DataCopies::restore_data`] and [`Cluster::join_with_data`].
    ///
    /// # Errors
    /// An invalid archive, a failed write, or a backend whose copies cannot leave their cluster.
    pub async fn import_data(self, data: &SavedData) -> Result<(), BootstrapError> {
        self.cluster.fleet_for(&data.source)?.import(data).await
    }

    /// The outputs of the initialisation of `node`, which belong to its data.
    pub fn init_outputs(self, node: &NodeName) -> InitOutputs {
        let fleet = self.cluster.inner.fleet.as_ref();
        fleet.map_or_default(|fleet| fleet.outputs(node))
    }
}
