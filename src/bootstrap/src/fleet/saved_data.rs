//! Saved data that comes from another cluster, or leaves this one.

use std::{fs::File, sync::Arc};

use trellis_domain::{NodeName, NodeState, Operation, OptIns, Permit};

use super::Fleet;
use crate::{BootstrapError, InitOutputs, NodeAction, SharedInventory};

/// The data that a node of another cluster saved.
#[derive(Debug, Clone)]
pub struct SavedData {
    /// The label under which it was saved.
    pub label: String,
    /// The node that saved it.
    pub source: NodeName,
    /// The outputs of the initialisation of that node.
    pub outputs: InitOutputs,
    archive: Arc<File>,
    offset: u64,
}

impl SavedData {
    /// The data that [`NodeControl::export_data`](crate::NodeControl::export_data) wrote to `archive` from `offset` on. Imports move the position of the file, so they must not overlap.
    pub fn new(label: String, source: NodeName, archive: Arc<File>, offset: u64) -> Self {
        Self {
            label,
            source,
            outputs: InitOutputs::new(),
            archive,
            offset,
        }
    }

    fn reader(&self) -> std::io::Result<File> {
        use std::io::{Seek as _, SeekFrom};
        let mut archive = self.archive.try_clone()?;
        archive.seek(SeekFrom::Start(self.offset))?;
        Ok(archive)
    }
}

impl Fleet {
    /// Makes `data` a saved copy of this cluster, with its label and its node.
    ///
    /// # Errors
    /// A backend that cannot import data, or an unreadable archive.
    pub async fn import(&self, data: &SavedData) -> Result<(), BootstrapError> {
        let (label, source) = (&data.label, &data.source);
        let failed = |error| NodeAction::Operate(Operation::RestoreData).failed(source, error);
        let archive = data.reader().map_err(failed)?;
        self.control.import_data(label, source, archive).await?;
        let key = (label.clone(), source.clone());
        self.imported.lock().insert(key, data.outputs.clone());
        Ok(())
    }

    /// Records that `node` has saved its own data as `label`, in place of any imported data.
    pub fn saved(&self, label: &str, node: &NodeName) {
        let key = (label.to_owned(), node.clone());
        self.imported.lock().remove(&key);
    }

    /// The outputs of the initialisation of `node`.
    pub fn outputs(&self, node: &NodeName) -> InitOutputs {
        self.provisioning().map_or_default(|it| it.outputs(node))
    }

    /// Takes the place of the initialisation, for a node that begins with the data that `source` saved as `label`.
    pub(crate) fn inherit(&self, node: &NodeName, label: &str, source: &NodeName) {
        let Some(provisioning) = self.provisioning() else {
            return;
        };
        let key = (label.to_owned(), source.clone());
        match self.imported.lock().get(&key) {
            Some(outputs) => provisioning.inherit_outputs(node, outputs),
            None => provisioning.inherit(node, source),
        }
    }

    /// Gives a placed node the data that `source` saved as `label`.
    pub(crate) async fn begin_with(
        &self,
        node: &NodeName,
        (label, source): (&str, &NodeName),
        inventory: &SharedInventory,
        opt_ins: &OptIns,
    ) -> Result<(), BootstrapError> {
        // Data can be replaced only while the node has no process.
        inventory.update(|nodes| nodes.set_state(node, NodeState::Stopped))?;
        let permit = Permit::check(&inventory.node(node)?, Operation::RestoreData, opt_ins)?;
        Ok(self.control.restore_data(&permit, label, source).await?)
    }
}
